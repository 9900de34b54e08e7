//! What all logs of one log directory share: its checkpoints, its reserved space and its queue of
//! deletions.

pub(crate) mod deletion_queue;
pub(crate) mod journal_progress;
pub(crate) mod offset_checkpoint;
pub(crate) mod recovery_points;
pub(crate) mod reserve;
pub(crate) mod submission;
pub(crate) mod tail_space;
