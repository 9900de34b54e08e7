//! The procedures that keep a running cluster in shape, for the command line, the console and the
//! simulator. They keep no state: each run asks the cluster, and so continues an interrupted one.
//! Their rules are in `milena_healing_rules::placement`.

pub mod balance;
pub mod brokers;
pub mod cordon;
pub mod disks;
pub mod drain;
mod error;
pub mod features;
pub mod healing;
pub mod moves;
mod operator;
pub mod quorum;
pub mod request;
pub mod roll;
mod throttle;

pub use error::Error;
pub use operator::{Operator, Problem};
