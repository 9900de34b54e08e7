//! A topic that begins with records from an object store. Its empty log takes no client until it
//! continues after them (`admission.rs`).

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use milena_batch::EndMarker;
use milena_log::epochs::LeaderEpochs;
use milena_log::producers::NewMarker;
use milena_log::{Log, LogView, OFFSET_MAX};
use milena_replica::Acks;
use milena_types::{LeaderEpoch, Offset};

use crate::partition::Partition;
use crate::partition::append::Origin;
use crate::partition::refused::Refused;
use crate::partition::tiering::NotChanged;
use crate::partition::transactions::marker_batch;
use crate::partition::writer::Change;

/// What a replica knows about the restore of its topic.
pub(super) struct Restore {
    /// Whether the settings of the topic ask for one.
    pub(super) is_asked: bool,
    /// Whether this replica has found, as the leader, that its empty log lacks no restored record.
    has_nothing: bool,
}

impl Restore {
    pub(super) fn new(is_asked: bool) -> Restore {
        Restore {
            is_asked,
            has_nothing: false,
        }
    }

    /// Whether restored records may still have to go in front of the first append.
    pub(super) fn is_awaited(&self, view: &LogView) -> bool {
        let is_empty = view.log_start_offset.offset() == view.log_end_offset.offset();
        self.is_asked && is_empty && !self.has_nothing
    }

    /// Call this before a request deletes records. A restored log that this empties must not be taken
    /// for one that awaits its records.
    pub(super) fn before_deletion(&mut self, view: &LogView) {
        self.has_nothing = !self.is_awaited(view);
    }
}

impl Partition {
    /// Whether the topic is restored, and this replica may not have the result yet.
    pub(crate) async fn awaits_restore(&self) -> bool {
        self.state
            .with(|state| state.restore.is_awaited(&state.view))
            .await
    }

    /// Notes that the log is rightly empty: there is nothing to restore, or it has expired since.
    pub(crate) async fn restore_nothing(&self) {
        self.state
            .with(|state| state.restore.has_nothing = true)
            .await;
    }

    /// Starts the empty log of the leader in `epoch` after the restored `offsets`.
    pub(crate) async fn restore(
        self: &Arc<Partition>,
        epoch: LeaderEpoch,
        offsets: Range<Offset>,
        epochs: LeaderEpochs,
        snapshot: Bytes,
    ) -> Result<(), NotChanged> {
        let log = &mut *self.for_upkeep().await?;
        self.committed_in_epoch(epoch)
            .map_err(NotChanged::Refused)?;
        let end = log.log_end_offset().offset();
        if end > log.log_start_offset().offset() || end >= offsets.end {
            return Err(NotChanged::NotEmpty);
        }
        if offsets.end > OFFSET_MAX {
            return Err(NotChanged::OffsetTooHigh(offsets.end));
        }

        self.until_synced().await;
        let at = offsets.end;
        let now = self.runtime.clock.wall();
        let restarted = log.restart_from_tier(at, offsets.start, epochs, snapshot, now);
        restarted.await.map_err(|error| self.change_failed(error))?;
        log.assign_epoch(epoch);

        self.publish(log, Change::Skipped(at)).await;
        self.abort_restored(log, epoch, at).await
    }

    /// Does the last step of a restore up to `end`, in case a crash came before it.
    pub(crate) async fn finish_restore(
        self: &Arc<Partition>,
        epoch: LeaderEpoch,
        end: Offset,
    ) -> Result<(), NotChanged> {
        let log = &mut *self.for_upkeep().await?;
        self.abort_restored(log, epoch, end).await
    }

    /// Aborts the open transactions that began below `end`. The store does not have their markers,
    /// and no coordinator of this cluster knows them.
    async fn abort_restored(
        self: &Arc<Partition>,
        log: &mut Log,
        epoch: LeaderEpoch,
        end: Offset,
    ) -> Result<(), NotChanged> {
        let now = self.runtime.clock.wall();
        let mut markers = Vec::new();
        for (producer_id, producer) in log.producers().entries() {
            if producer
                .transaction_start()
                .is_some_and(|start| start < end)
            {
                markers.push(NewMarker {
                    producer_id,
                    epoch: producer.epoch(),
                    marker: EndMarker {
                        committed: false,
                        coordinator_epoch: producer.coordinator_epoch().max(0),
                    },
                    raises_epoch: false,
                });
            }
        }

        for marker in markers {
            tracing::warn!(
                partition = %self.name,
                producer = %marker.producer_id,
                "the store lacks the end of a restored transaction, so it is aborted"
            );
            let batches = vec![marker_batch(&marker, now)];
            let appended = self.append_to(log, batches, Acks::Leader, Origin::Coordinator, epoch);
            let appended = appended.await.map_err(Refused::from);
            appended.map_err(|refused| NotChanged::Refused(refused.code))?;
        }
        Ok(())
    }
}
