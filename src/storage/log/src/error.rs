//! The errors of a log, and Kafka's error codes for them.

use milena_batch::BatchError;
use milena_runtime::io;
use milena_types::{ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence};

/// A log could not be created, opened, truncated or closed.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// An I/O error. This process cannot use the log any more.
    #[error("log `{dir}`: {what}: {error}; check the disk, then start the broker again")]
    Io {
        /// The log's directory.
        dir: String,
        /// What was being done.
        what: &'static str,
        /// The I/O error.
        error: io::Error,
    },
    /// A read error. Nothing was changed, and the log can still be used.
    #[error("log `{dir}`: {what}: {error}; nothing was changed, check the disk")]
    ReadFailed {
        /// The log's directory.
        dir: String,
        /// What was being done.
        what: &'static str,
        /// The I/O error.
        error: io::Error,
    },
    /// A truncation to an offset in a damaged section, or after damage that hides its position.
    /// Nothing was changed.
    #[error(
        "log `{dir}` is damaged at offset {offset}: {reason}; nothing was changed; the log can be \
         truncated to that offset"
    )]
    TruncateInDamage {
        /// The log's directory.
        dir: String,
        /// The offset to which the log can be truncated instead.
        offset: Offset,
        /// What is wrong there.
        reason: String,
    },
    /// The disk is full, and nothing was changed.
    #[error("log `{dir}`: no disk space left to truncate it; free some space")]
    NoSpace {
        /// The log's directory.
        dir: String,
    },
    /// Damage that no crash explains: synced data is missing or corrupted, or offsets are missing
    /// between complete batches. Nothing was changed.
    #[error(
        "log `{dir}` is damaged at offset {offset}: {reason}. The log was synced up to offset \
         {recovery_point}, so a crash does not explain this. Nothing was changed. Restore the \
         directory, or delete it to fetch the partition from another replica. If there is no other \
         replica, stop the node and remove the line of this log from \
         `recovery-point-offset-checkpoint`: the log then starts with its intact part, and the \
         rest is set aside"
    )]
    Damaged {
        /// The log's directory.
        dir: String,
        /// The first offset that cannot be read.
        offset: Offset,
        /// Up to where the log was known to be synced.
        recovery_point: Offset,
        /// What is wrong there.
        reason: String,
    },
    /// A small file of the log is not valid.
    #[error("`{path}` is not valid: {reason}")]
    BadFile {
        /// The file.
        path: String,
        /// What is wrong with it.
        reason: String,
    },
    /// The log's creation did not finish, and it has no records.
    #[error(
        "log `{dir}` was never fully created (it has no partition.metadata and no record); create \
         it again"
    )]
    Incomplete {
        /// The log's directory.
        dir: String,
    },
    /// The log already exists.
    #[error("log `{dir}` exists already")]
    Exists {
        /// The log's directory.
        dir: String,
    },
    /// A truncation below the log start offset.
    #[error("log `{dir}` starts at offset {start}: it cannot be truncated to {offset}")]
    TruncateBelowStart {
        /// The log's directory.
        dir: String,
        /// The log start offset.
        start: Offset,
        /// The requested end offset.
        offset: Offset,
    },
    /// A log start offset above the high watermark: uncommitted records cannot be deleted.
    #[error("log `{dir}` has the high watermark {high_watermark}: it cannot start at {offset}")]
    StartAboveHighWatermark {
        /// The log's directory.
        dir: String,
        /// The high watermark.
        high_watermark: Offset,
        /// The requested log start offset.
        offset: Offset,
    },
    /// A sync is still pending.
    #[error("log `{dir}` has a pending sync; wait for the committer first")]
    SyncPending {
        /// The log's directory.
        dir: String,
    },
    /// An earlier error fenced the log.
    #[error(
        "log `{dir}` is fenced because of an earlier error: {cause}; start the broker again to \
         recover it"
    )]
    Fenced {
        /// The log's directory.
        dir: String,
        /// The first error.
        cause: String,
    },
}

impl LogError {
    /// The code that clients get.
    pub fn code(&self) -> ErrorCode {
        match self {
            LogError::StartAboveHighWatermark { .. } => ErrorCode::OffsetOutOfRange,
            _ => ErrorCode::KafkaStorageError,
        }
    }
}

/// The reason why a batch was not appended. The log is unchanged and can still be used, unless the
/// error is [`AppendError::Storage`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    /// A newer epoch of the producer has already appended.
    #[error("producer {producer_id} has epoch {epoch}, but epoch {current} has already appended")]
    InvalidProducerEpoch {
        /// The producer.
        producer_id: ProducerId,
        /// Its epoch.
        epoch: ProducerEpoch,
        /// The newest epoch seen.
        current: ProducerEpoch,
    },
    /// The batch does not follow the producer's last one.
    #[error("producer {producer_id} sent sequence {sequence}, but its last sequence was {last}")]
    OutOfOrderSequence {
        /// The producer.
        producer_id: ProducerId,
        /// The batch's first sequence.
        sequence: Sequence,
        /// The last sequence appended; -1: none in this epoch.
        last: Sequence,
    },
    /// A non-transactional batch from a producer with an open transaction.
    #[error("producer {producer_id} has an open transaction, so its batches must be transactional")]
    InvalidTxnState {
        /// The producer.
        producer_id: ProducerId,
    },
    /// A transaction marker from a transaction coordinator that was replaced.
    #[error(
        "the marker for producer {producer_id} has transaction coordinator epoch {epoch}, but \
         epoch {current} has already written one"
    )]
    CoordinatorFenced {
        /// The producer of the transaction.
        producer_id: ProducerId,
        /// The coordinator's epoch.
        epoch: i32,
        /// The newest coordinator epoch seen.
        current: i32,
    },
    /// The append is larger than a segment.
    #[error(
        "the append of {bytes} bytes is larger than a segment ({limit} bytes); raise segment.bytes \
         or send less at once"
    )]
    TooLarge {
        /// The size of the append.
        bytes: u64,
        /// `segment.bytes`.
        limit: u32,
    },
    /// The leader epoch of the append is older than the newest one in the log.
    #[error("an append has leader epoch {epoch}, but the log already has epoch {latest}")]
    StaleLeaderEpoch {
        /// The epoch of the append.
        epoch: LeaderEpoch,
        /// The newest epoch in the log.
        latest: LeaderEpoch,
    },
    /// A batch that does not have the next offset.
    #[error("a batch at offset {offset} does not follow the log, which ends at {end}")]
    NotContiguous {
        /// The batch's base offset.
        offset: Offset,
        /// The log end offset.
        end: Offset,
    },
    /// An offset that is too far from the segment's base offset.
    #[error("offset {offset} is too large for the segment with base offset {base}")]
    OffsetRange {
        /// The offset of the append's last record.
        offset: Offset,
        /// The base offset of the segment.
        base: Offset,
    },
    /// A sync is still pending, and the log cannot restart at another offset before it ends.
    #[error("log `{dir}` has a pending sync; wait for the committer first")]
    SyncPending {
        /// The log's directory.
        dir: String,
    },
    /// The bytes are not a complete, valid batch.
    #[error("not a valid batch: {0}")]
    Invalid(String),
    /// The disk is full. The append has no effect, not even after a crash. Appends succeed again
    /// when there is space.
    #[error(
        "no space left for log `{dir}`: free space on its disk, or shorten the retention of its \
         topics"
    )]
    NoSpace {
        /// The log's directory.
        dir: String,
    },
    /// The disk failed, now or earlier. The log is fenced.
    #[error("log `{dir}` is fenced: {cause}")]
    Storage {
        /// The log's directory.
        dir: String,
        /// The first error.
        cause: String,
    },
}

impl AppendError {
    /// The code that the client gets.
    pub fn code(&self) -> ErrorCode {
        match self {
            AppendError::InvalidProducerEpoch { .. } => ErrorCode::InvalidProducerEpoch,
            AppendError::OutOfOrderSequence { .. } => ErrorCode::OutOfOrderSequenceNumber,
            AppendError::InvalidTxnState { .. } => ErrorCode::InvalidTxnState,
            AppendError::CoordinatorFenced { .. } => ErrorCode::TransactionCoordinatorFenced,
            AppendError::TooLarge { .. } => ErrorCode::RecordListTooLarge,
            AppendError::StaleLeaderEpoch { .. } => ErrorCode::NotLeaderOrFollower,
            AppendError::NotContiguous { .. }
            | AppendError::OffsetRange { .. }
            | AppendError::SyncPending { .. } => ErrorCode::UnknownServerError,
            AppendError::Invalid(_) => ErrorCode::CorruptMessage,
            AppendError::NoSpace { .. } | AppendError::Storage { .. } => {
                ErrorCode::KafkaStorageError
            }
        }
    }
}

/// A read failed.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The log does not have this offset.
    #[error("offset {offset} is not in the log, which has offsets {start} to {end}")]
    OffsetOutOfRange {
        /// The requested offset.
        offset: Offset,
        /// The log start offset.
        start: Offset,
        /// The log end offset.
        end: Offset,
    },
    /// The bytes there are not a batch, or not the expected one.
    #[error("the log is damaged at or after offset {offset}: {reason}")]
    Corrupt {
        /// The requested offset.
        offset: Offset,
        /// What is wrong.
        reason: String,
    },
    /// The disk failed.
    #[error("reading the log failed: {0}")]
    Io(#[from] io::Error),
}

impl ReadError {
    /// The code that the client gets.
    pub fn code(&self) -> ErrorCode {
        match self {
            ReadError::OffsetOutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            ReadError::Corrupt { .. } => ErrorCode::CorruptMessage,
            ReadError::Io(_) => ErrorCode::KafkaStorageError,
        }
    }

    pub(crate) fn corrupt(offset: Offset, error: BatchError) -> ReadError {
        ReadError::Corrupt {
            offset,
            reason: error.to_string(),
        }
    }
}

/// A sync failed. The log directory stays fenced, because it is unknown which writes reached the
/// disk.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("log directory `{directory}` is fenced: {cause}; start the broker again to recover it")]
pub struct SyncFailed {
    /// The log directory's path.
    pub directory: String,
    /// The first error.
    pub cause: String,
}

/// Adds the log and the failed operation to an I/O error.
pub(crate) fn failed(dir: &str, what: &'static str) -> impl FnOnce(io::Error) -> LogError {
    let dir = dir.to_owned();
    move |error| LogError::Io { dir, what, error }
}

/// Whether the error means that the disk, or this user's quota, is full.
pub fn is_no_space(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}
