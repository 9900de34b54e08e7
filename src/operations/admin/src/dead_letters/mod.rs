//! Sends dead letters back to their topics, for the command line and the console.
//!
//! The letters stay in their topic. The offsets of the group [`GROUP`] say which of them were sent.
//! [`waiting`] finds the others, [`plan`] reads some of those, and [`send`] carries a plan out. The
//! caller shows the plan before the last step.

mod letter;
mod plan;
mod send;
mod waiting;

pub use letter::{Letter, is_dead_letter_topic};
pub use plan::{Plan, Tally, plan};
pub use send::{SendError, send};
pub use waiting::{GROUP, Waiting, first_record, skip_committed, stored, waiting};
