//! The rules for the maintenance of a running cluster. Pure.
//!
//! [`check_stop`] says whether a node may stop now; [`plan_balance`], [`plan_drain`] and
//! [`plan_healing`] say which partitions should move. They need only what any Kafka tells its
//! clients, so a node, the command line and the simulator all decide by the same rules.

mod balance;
mod safe_stop;
pub mod throttle;

pub use balance::healing::{Cause, Condition, Disk, HealingPlan, plan_healing};
pub use balance::{BalancePlan, Broker, Load, Placed, PlannedMove, plan_balance, plan_drain};
pub use safe_stop::{PartitionState, Risk, StopVerdict, Voter, check_stop, summarize};
