//! Why a cleaning ended early.

use milena_runtime::io;
use milena_types::Offset;

use crate::ReadError;

/// The reason why a cleaning ended early. The log is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum CleanError {
    /// The cleaning was stopped, or the log was truncated in the meantime.
    #[error("the cleaning was stopped: {0}")]
    Stopped(&'static str),
    /// The log was deleted, set aside or replaced in the meantime.
    #[error("the cleaning was stopped: its log is gone")]
    LogGone,
    /// The disk has no space for the new files. The cleaning can be retried later.
    #[error("no space left for the cleaned segment")]
    NoSpace,
    /// A batch cannot be read. The cleaning fails until the batch is replaced.
    #[error("the log cannot be cleaned: at offset {offset}: {reason}")]
    Damaged {
        /// The offset of the batch.
        offset: Offset,
        /// What is wrong.
        reason: String,
    },
    /// The log could not be read. A retry may succeed.
    #[error("reading the log failed while it was cleaned: {0}")]
    Read(io::Error),
    /// A write or sync failed, so its log directory can no longer be trusted.
    #[error("writing failed while a log was cleaned: {0}")]
    Write(io::Error),
}

impl CleanError {
    /// Converts a write or sync error. A full disk is harmless, because the files written so far
    /// are not used.
    pub fn of_write(error: io::Error) -> CleanError {
        if crate::is_no_space(&error) {
            CleanError::NoSpace
        } else {
            CleanError::Write(error)
        }
    }
}

impl From<ReadError> for CleanError {
    fn from(error: ReadError) -> CleanError {
        match error {
            ReadError::Corrupt { offset, reason } => CleanError::Damaged { offset, reason },
            ReadError::Io(error) => CleanError::Read(error),
            ReadError::OffsetOutOfRange { .. } => CleanError::Stopped("the log was truncated"),
        }
    }
}
