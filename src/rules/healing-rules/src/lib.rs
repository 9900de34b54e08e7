//! When the active controller starts and cancels the moves that heal a cluster. Pure.
//!
//! Healing works in rounds:
//! 1. [`Attendance`] learns from heartbeats which brokers serve, and how full their disks are.
//! 2. [`Healer::round`] plans from a copy of that and of the image. This grows with the cluster, so
//!    it runs outside the controller's task. The planner is in [`placement`].
//! 3. [`Step::decide`] turns the first moves of the plan into records, in the controller's task,
//!    unless the cluster has changed meanwhile. Moves, their throttle and the ledger that says whose
//!    they are go into one decision, so the next controller finds all of them or none.
//!
//! No plan is stored, and each round makes a new one. Healing never elects a leader uncleanly,
//! lowers the number of replicas, or changes a move that is not in its ledger.

mod attendance;
mod events;
mod ledger;
pub mod placement;
mod progress;
mod round;
mod status;
mod step;
mod survey;
#[cfg(test)]
mod tests;
mod throttle;
mod wording;

pub use attendance::Attendance;
pub use events::MoveEvents;
pub use round::{Healer, Round};
pub use status::{MoveStatus, Problem, Status, StatusItem};
pub use step::Step;
pub use survey::View;
