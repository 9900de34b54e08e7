//! Makes a new metadata quorum from the nodes that have survived. All of them are stopped.
//!
//! 1. [`Survey::take`] notes what one node has: its metadata, and how far each of its logs reaches.
//! 2. [`Plan::new`] computes the new metadata log from all surveys. It is pure, so every machine
//!    that has the surveys computes the same log.
//! 3. [`apply`] puts that log in the place of a node's own, which it keeps.

mod apply;
mod election;
mod error;
mod members;
mod plan;
mod rewrite;
mod source;
mod survey;
#[cfg(test)]
mod tests;
mod warning;

pub use apply::apply;
pub use error::RecoveryError;
pub use plan::{Choices, Plan};
pub use survey::{Metadata, Survey};
pub use warning::Warning;
