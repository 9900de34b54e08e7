//! The brokers that all tests talk to.

mod brokers;
mod groups;
mod logs;
mod membership;

pub use brokers::{Brokers, Fault, State};
pub use groups::Group;
