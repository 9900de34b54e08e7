//! Where the logs of this node are: placement in log directories, opening, moves, removal, and
//! reports to the controller.

pub(crate) mod assignments;
pub(crate) mod clean_shutdown;
pub(crate) mod damaged_replicas;
pub(crate) mod deferred_logs;
pub(crate) mod interrupted_moves;
pub(crate) mod log_opening;
pub(crate) mod log_placement;
pub(crate) mod log_removal;
mod moves_file;
pub(crate) mod reopen_schedule;
pub(crate) mod replica_moves;
mod second_copies;
pub(crate) mod stopped_logs;
pub(crate) mod stray_logs;
