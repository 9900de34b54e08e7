//! Resets the offsets of a group, for the command line and the console.
//!
//! A reset has three steps: [`look_up`] asks the leaders about the logs, [`new_offset`] decides on
//! each partition, and [`commit`] stores the result. The caller chooses the partitions, and shows
//! the plan before the last step.
//!
//! [`retention_effects`] uses the same look-up to count what a shorter retention deletes.

mod effect;
mod requests;
mod retention;
mod target;

pub use effect::Effect;
pub use requests::{commit, look_up};
pub use retention::retention_effects;
pub use target::{Adjustment, LogOffsets, NewOffset, NothingToShift, Target, new_offset};
