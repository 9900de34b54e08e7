//! Operators who move replicas and voters.

pub(super) mod move_directory;
pub(super) mod reassign;
pub(super) mod voters;
