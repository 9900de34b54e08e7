//! The interface to the partition's log, which tests replace. A [`Log`] belongs to one leader
//! epoch.

use bytes::Bytes;
use milena_batch::Batch;
use milena_probe::contain;
use milena_runtime::BoxFuture;
use milena_types::Offset;

/// The log cannot be used by this coordinator.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LogError {
    /// Another leader epoch has begun. This is final.
    #[error("this node no longer leads in the leader epoch of this coordinator")]
    Fenced,
    /// This node does not lead yet.
    #[error("this node does not lead the partition yet")]
    NotLeading,
    /// The log cannot be read or written now.
    #[error("{0}")]
    Unavailable(String),
}

/// The log of a partition that this node leads, in one leader epoch.
pub trait Log: Send + Sync + 'static {
    /// All records at this moment, committed or not. Fails if an append would fail.
    fn history(&self) -> BoxFuture<'_, Result<Box<dyn History>, LogError>>;

    /// Appends `batches`, all or none, and returns the offset of the first record.
    fn append(&self, batches: Vec<Batch>) -> BoxFuture<'_, Result<Offset, LogError>>;

    /// The high watermark.
    fn committed(&self) -> Result<Offset, LogError>;

    /// Waits until the results of the other methods may have changed since this future completed
    /// last. Dropping the future misses no change.
    fn changed(&self) -> BoxFuture<'_, ()>;
}

/// The records of a log at one moment. Compaction does not change them.
pub trait History: Send + Sync {
    /// The offset of the first record.
    fn start(&self) -> Offset;

    /// The offset after the last record.
    fn end(&self) -> Offset;

    /// Some complete batches, starting with the one that contains `from` or the next one. Empty if
    /// there are none. Fails with a sentence.
    fn read(&self, from: Offset) -> BoxFuture<'_, Result<Bytes, String>>;

    /// The batch at or after `offset` was damaged. Another replica may be able to take over.
    fn report_damage(&self, _offset: Offset) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    /// Where a load goes on, if the records at `offset` are damaged and it must do without them.
    fn skip_damage(&self, _offset: Offset) -> Option<Offset> {
        None
    }
}

/// Runs a `step` of the core. A broken invariant is an error, so the state is dropped before any
/// record of that step is appended.
pub(crate) fn contained<T>(step: impl FnOnce() -> Result<T, LogError>) -> Result<T, LogError> {
    match contain(step) {
        (result, None) => result,
        (_, Some(violation)) => Err(LogError::Unavailable(violation.to_string())),
    }
}
