//! What can be read of a partition. Consumers must never see records at or above the high
//! watermark.

use std::sync::Arc;

use milena_log::LogView;
use milena_metadata::Image;
use milena_probe::verify;
use milena_replica::{Candidate, nearest};
use milena_types::{
    ErrorCode, HighWatermark, Isolation, LastStableOffset, LeaderEpoch, LogStartOffset, NodeId,
    Offset,
};

use crate::partition::{Partition, State};

/// A consistent view of the log for one reader.
pub struct Readable {
    /// The log.
    pub view: Arc<LogView>,
    /// Consumers see only records below it.
    pub high_watermark: HighWatermark,
    /// The newest leader epoch.
    pub leader_epoch: LeaderEpoch,
}

impl Readable {
    /// The end of what a consumer with this isolation level can read.
    pub fn limit(&self, isolation: Isolation) -> Offset {
        match isolation {
            Isolation::ReadUncommitted => self.high_watermark.offset(),
            Isolation::ReadCommitted => self.last_stable_offset().offset(),
        }
    }

    /// The start of the oldest transaction that is open, or whose end is not replicated yet;
    /// without one the high watermark.
    pub fn last_stable_offset(&self) -> LastStableOffset {
        self.view.last_stable_offset(self.high_watermark)
    }
}

impl Partition {
    /// What a request can read that names `current` as the leader epoch (-1: none). Fails unless
    /// this broker leads.
    pub async fn readable(&self, current: LeaderEpoch) -> Result<Readable, ErrorCode> {
        self.as_reader(|state| {
            state.replica.check_leader(current)?;
            Ok(self.committed(state))
        })
        .await
    }

    /// As [`Partition::readable`], for consumers that can read from followers too (KIP-392).
    pub(crate) async fn readable_at_any_replica(
        &self,
        current: LeaderEpoch,
    ) -> Result<Readable, ErrorCode> {
        self.as_reader(|state| {
            state.may_read(current)?;
            Ok(self.committed(state))
        })
        .await
    }

    /// What is committed as far as this replica knows, whether it leads or not. For work on the
    /// replica's own log.
    pub(crate) async fn committed_here(&self) -> Result<Readable, ErrorCode> {
        self.as_reader(|state| Ok(self.committed(state))).await
    }

    /// The whole log, also what is not committed. It is not for clients.
    pub(crate) async fn view(&self) -> Arc<LogView> {
        self.state.with(|state| state.view()).await
    }

    /// As [`Partition::view`], for callers that cannot await.
    pub(crate) fn view_now(&self) -> Arc<LogView> {
        self.state.with_now(|state| state.view())
    }

    fn committed(&self, state: &State) -> Readable {
        let high_watermark = state.replica.high_watermark();
        let view = state.view();
        verify!(
            high_watermark.offset() <= view.log_end_offset.offset(),
            "{}: {high_watermark:?} is past the end that readers see",
            self.name
        );
        verify!(
            view.log_start_offset.offset() <= high_watermark.offset(),
            "L17: {} starts above its high watermark",
            self.name
        );

        Readable {
            view,
            high_watermark,
            leader_epoch: state.replica.leader_epoch(),
        }
    }

    /// The high watermark, while this broker leads in `leader_epoch`.
    pub(crate) fn committed_in_epoch(
        &self,
        leader_epoch: LeaderEpoch,
    ) -> Result<HighWatermark, ErrorCode> {
        if self.directory().has_failed() {
            return Err(ErrorCode::KafkaStorageError);
        }

        self.state.with_now(|state| {
            self.in_service(state, |state| {
                state.replica.check_leader(leader_epoch)?;
                Ok(state.replica.high_watermark())
            })
        })
    }

    /// The follower from which a consumer in `rack` should read records from `from` on; `None` for
    /// this broker itself.
    pub(crate) async fn nearest(
        &self,
        from: Offset,
        rack: &str,
        image: &Image,
        node: NodeId,
    ) -> Option<NodeId> {
        let rack_of = |id| {
            let broker = image.broker(id).filter(|broker| broker.is_active())?;
            broker.rack.as_deref()
        };

        let followers = self
            .state
            .with(|state| state.replica.in_sync_at(from))
            .await;
        let candidates = followers.into_iter().map(|(replica, log_end)| Candidate {
            replica,
            rack: rack_of(replica),
            log_end,
        });
        nearest(rack, rack_of(node), candidates)
    }

    /// The answer to ListOffsets for the latest offset (KIP-207).
    pub async fn latest(&self) -> Result<HighWatermark, ErrorCode> {
        self.state.with(|state| state.latest_for_client()).await
    }

    /// The log start offset.
    pub(crate) async fn log_start(&self) -> LogStartOffset {
        self.state.with(|state| state.view().log_start_offset).await
    }
}
