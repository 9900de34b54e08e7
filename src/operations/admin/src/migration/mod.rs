//! Says in which ways a Kafka cluster can move to Milena, and what would not work there.
//!
//! A [`Survey`] collects facts from a running cluster or from a node's properties, and changes
//! nothing. [`Survey::ways`] judges them.

mod cluster;
mod node_settings;
mod survey;
#[cfg(test)]
mod tests;
mod ways;

pub use survey::{Remarks, Survey};
pub use ways::{Fit, Verdict, Way};
