//! The rules for the maintenance of a running cluster. Pure.
//!
//! [`check_stop`] says whether a node may stop now. It needs only what any Kafka tells its clients,
//! so a node, the command line and the simulator all decide by the same rule.

mod safe_stop;

pub use safe_stop::{PartitionState, Risk, StopVerdict, Voter, check_stop, summarize};
