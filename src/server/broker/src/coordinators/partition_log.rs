//! The log of a partition as a coordinator uses it, in one leader epoch.

use std::sync::Arc;

use bytes::Bytes;
use milena_batch::Batch;
use milena_coordinator::{History, Log, LogError};
use milena_log::{LogView, ReadError};
use milena_runtime::BoxFuture;
use milena_types::internal_topics::CONSUMER_OFFSETS;
use milena_types::{ErrorCode, LeaderEpoch, Offset};

use crate::fetch::purgatory::{FOREVER, WaitingRequest};
use crate::fetch::waiters::Kind;
use crate::partition::Partition;
use crate::partition::refused::Refused;

/// A partition that this broker leads, in one leader epoch.
pub(crate) struct PartitionLog {
    partition: Arc<Partition>,
    leader_epoch: LeaderEpoch,
    /// How many bytes are read at once.
    read_bytes: usize,
    /// Notices every change that can complete a request.
    changes: WaitingRequest,
}

impl PartitionLog {
    pub(crate) async fn new(
        partition: &Arc<Partition>,
        leader_epoch: LeaderEpoch,
        read_bytes: usize,
    ) -> PartitionLog {
        let purgatory = &partition.services.purgatory;
        let changes = purgatory
            .add(Kind::Replication, &[&partition.waiters], FOREVER)
            .await;
        PartitionLog {
            partition: partition.clone(),
            leader_epoch,
            read_bytes,
            changes,
        }
    }
}

impl Log for PartitionLog {
    fn history(&self) -> BoxFuture<'_, Result<Box<dyn History>, LogError>> {
        Box::pin(async {
            // The metadata that would end this coordinator may never arrive.
            if self.partition.was_deposed_in(self.leader_epoch) {
                return Err(LogError::Fenced);
            }

            self.partition
                .check_space()
                .map_err(|refusal| log_error(refusal.into()))?;
            let readable = self
                .partition
                .readable(self.leader_epoch)
                .await
                .map_err(|code| log_error(code.into()))?;

            let history: Box<dyn History> = Box::new(Snapshot {
                partition: self.partition.clone(),
                view: readable.view,
                read_bytes: self.read_bytes,
            });
            Ok(history)
        })
    }

    fn append(&self, batches: Vec<Batch>) -> BoxFuture<'_, Result<Offset, LogError>> {
        Box::pin(async {
            let appended = self
                .partition
                .append_in_epoch(batches, self.leader_epoch)
                .await;
            appended
                .map(|appended| appended.base_offset)
                .map_err(log_error)
        })
    }

    fn committed(&self) -> Result<Offset, LogError> {
        let committed = self.partition.committed_in_epoch(self.leader_epoch);
        committed
            .map(|high_watermark| high_watermark.offset())
            .map_err(|code| log_error(code.into()))
    }

    fn changed(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.changes.next_change())
    }
}

fn log_error(refused: Refused) -> LogError {
    match refused.code {
        ErrorCode::FencedLeaderEpoch => LogError::Fenced,
        // the partition may not have been told of this epoch yet
        ErrorCode::UnknownLeaderEpoch | ErrorCode::NotLeaderOrFollower => LogError::NotLeading,
        code => LogError::Unavailable(match refused.message() {
            Some(message) => message.to_string(),
            None => code.name().to_owned(),
        }),
    }
}

/// An immutable view of the log.
struct Snapshot {
    partition: Arc<Partition>,
    view: Arc<LogView>,
    read_bytes: usize,
}

impl History for Snapshot {
    fn start(&self) -> Offset {
        self.view.log_start_offset.offset()
    }

    fn end(&self) -> Offset {
        self.view.log_end_offset.offset()
    }

    fn read(&self, from: Offset) -> BoxFuture<'_, Result<Bytes, String>> {
        Box::pin(async move {
            let failed = |error: ReadError| {
                if let ReadError::Io(error) = &error {
                    self.partition.note_read_error(error);
                }
                error.to_string()
            };

            let reading = self.view.read(from, self.read_bytes, self.end(), true);
            let slice = reading.await.map_err(failed)?;
            slice.bytes().await.map_err(|error| failed(error.into()))
        })
    }

    fn report_damage(&self, offset: Offset) -> BoxFuture<'_, ()> {
        Box::pin(self.partition.find_damage_from(offset))
    }

    /// Without a record, a group only falls back to its earlier offsets, and its members join again.
    /// A transaction could be aborted after it was committed, so the other coordinators skip nothing.
    fn skip_damage(&self, offset: Offset) -> Option<Offset> {
        let end = self.view.end_of_damage(offset)?;
        let is_of_groups = self.partition.name.topic.as_str() == CONSUMER_OFFSETS;
        if !is_of_groups || !self.partition.is_only_replica() {
            return None;
        }

        tracing::error!(
            partition = %self.partition.name,
            from = %offset,
            upto = %end,
            "the groups are loaded without these damaged records, since there is no other replica; \
             a group whose last commit was among them gets its previous offset, or none"
        );
        Some(end)
    }
}
