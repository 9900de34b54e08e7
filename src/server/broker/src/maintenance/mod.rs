//! Background work on the logs of this node: compaction, retention, scrubbing, checkpoints and the
//! expiry of producers. Each log directory has its own tasks, so that a disk that hangs holds up no
//! other.

pub(crate) mod checkpoints;
pub(crate) mod cleaner;
pub(crate) mod cleaning_schedule;
pub(crate) mod producer_expiry;
pub(crate) mod retention;
pub(crate) mod scrubber;
