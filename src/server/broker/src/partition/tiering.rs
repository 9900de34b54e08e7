//! The changes that tiered storage makes to the log of a partition. Errors are sentences for the
//! operator.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use milena_batch::EndMarker;
use milena_log::epochs::LeaderEpochs;
use milena_log::producers::NewMarker;
use milena_log::{LocalRetention, Log, LogError, LogView, OFFSET_MAX};
use milena_probe::{audit, sometimes};
use milena_replica::{Acks, Event};
use milena_tiering::{Catalogue, History};
use milena_types::{ErrorCode, LeaderEpoch, LogEndOffset, Offset};

use crate::partition::Partition;
use crate::partition::append::Origin;
use crate::partition::audit::PartitionStep;
use crate::partition::transactions::marker_batch;

const CLOSED: &str = "its log is closed";

/// The offsets and leader epochs of a log.
pub(crate) fn history_of(view: &LogView) -> History {
    let epochs = view.epochs().entries().iter();
    History {
        start: view.log_start_offset.offset(),
        end: view.log_end_offset.offset(),
        epochs: epochs.map(|entry| (entry.epoch, entry.start)).collect(),
    }
}

impl Partition {
    /// Deletes local segments. `retention_of` sees the log while nothing can truncate it.
    pub(crate) async fn retain_locally(
        self: &Arc<Partition>,
        retention_of: impl FnOnce(&LogView) -> LocalRetention,
    ) {
        let mut writer = self.writer.lock().await;
        let Some(log) = writer.as_mut() else { return };
        let Ok(committed) = self.committed_here().await else {
            return;
        };

        let retention = retention_of(&log.view());
        let bound = committed.high_watermark.offset();
        let now = self.runtime.clock.wall();
        audit!(&self.id, PartitionStep::Offloads(retention.copied_to));
        match log.retain_locally(retention, bound, now).await {
            Ok(done) if done.plan.delete > 0 || done.plan.roll_active => {
                sometimes!("tier: local segments were deleted", done.plan.delete > 0);
                sometimes!("tier: an idle segment was rolled", done.plan.roll_active);
                self.show(log).await;
                self.sync_later(log).await;
            }
            Ok(_) => {}
            Err(error) => {
                self.deletion_failed(&error);
            }
        }
    }

    /// Takes the leader epochs of the remote records from `catalogue`, if the log has lost them.
    pub(crate) async fn recover_epochs(&self, catalogue: &Catalogue) {
        let recovered =
            |view: &LogView| catalogue.recovered_epochs(&history_of(view), view.local_start());

        // appends do not wait for the usual case
        let view = self.state.with(|state| state.view()).await;
        if recovered(&view).is_none() {
            return;
        }

        let mut writer = self.writer.lock().await;
        let Some(log) = writer.as_mut() else { return };
        let Some(entries) = recovered(&log.view()) else {
            return;
        };

        let mut epochs = LeaderEpochs::default();
        for (epoch, start) in entries {
            epochs.assign(epoch, start);
        }
        log.set_remote_epochs(epochs);
        self.show(log).await;
        tracing::warn!(
            partition = %self.name,
            "the leader epochs of remote records were missing, and were taken from their metadata"
        );
    }

    /// Whether the local segments with `offsets` are as old as the view says. Otherwise their time
    /// index was wrong, and the caller must decide again with the new view.
    pub(crate) async fn confirm_ages(&self, offsets: Range<Offset>) -> Result<bool, String> {
        let mut writer = self.writer.lock().await;
        let log = writer.as_mut().ok_or(CLOSED)?;

        let corrected = log.correct_ages(offsets).await;
        let was_wrong = corrected.map_err(|error| error.to_string())?;
        if was_wrong {
            self.show(log).await;
        }
        Ok(!was_wrong)
    }

    /// Lets the log start at `local_start`, because its topic has switched tiering off.
    pub(crate) async fn give_up_remote_part(
        &self,
        epoch: LeaderEpoch,
        local_start: Offset,
    ) -> Result<(), String> {
        audit!(&self.id, PartitionStep::Deletes(local_start));
        self.raise_start_in_epoch(epoch, local_start).await
    }

    /// Raises the log start offset to `to`, if this broker still leads in `epoch`.
    pub async fn raise_start_in_epoch(&self, epoch: LeaderEpoch, to: Offset) -> Result<(), String> {
        let mut writer = self.writer.lock().await;
        let log = writer.as_mut().ok_or(CLOSED)?;
        let high_watermark = self.committed_in_epoch(epoch).map_err(name_of)?;
        if to <= log.log_start_offset().offset() {
            return Ok(());
        }

        let raised = log.raise_start(to, high_watermark.offset()).await;
        raised.map_err(|error| self.change_failed(&error))?;
        self.show(log).await;

        // waiting followers learn the new log start
        self.waiters.wake_all();
        Ok(())
    }

    /// The log and its producer snapshot at `offset`, if this broker still leads in `epoch`.
    pub(crate) async fn snapshot_at(
        &self,
        epoch: LeaderEpoch,
        offset: Offset,
    ) -> Result<(Arc<LogView>, Bytes), String> {
        let mut writer = self.writer.lock().await;
        let log = writer.as_mut().ok_or(CLOSED)?;
        self.committed_in_epoch(epoch).map_err(name_of)?;

        let snapshot = log.snapshot_at(offset).await;
        Ok((log.view(), snapshot.map_err(|error| error.to_string())?))
    }

    /// Whether the topic is restored, and this replica may not have the result yet.
    pub(crate) async fn awaits_restore(&self) -> bool {
        self.state.with(|state| state.awaits_restore()).await
    }

    /// Fails with a retriable error while the partition awaits its restore.
    pub(crate) fn check_restored(&self) -> Result<(), ErrorCode> {
        self.state.with_now(|state| state.check_restored())
    }

    /// Notes that the log is rightly empty: there is nothing to restore, or it has expired since.
    pub(crate) async fn restore_nothing(&self) {
        self.state
            .with(|state| state.has_nothing_to_restore = true)
            .await;
    }

    /// Starts the empty log of the leader in `epoch` after the restored `offsets`.
    pub(crate) async fn restore(
        self: &Arc<Partition>,
        epoch: LeaderEpoch,
        offsets: Range<Offset>,
        epochs: LeaderEpochs,
        snapshot: Bytes,
    ) -> Result<(), String> {
        let mut writer = self.writer.lock().await;
        let log = writer.as_mut().ok_or(CLOSED)?;
        self.committed_in_epoch(epoch).map_err(name_of)?;
        let end = log.log_end_offset().offset();
        if end > log.log_start_offset().offset() || end >= offsets.end {
            return Err("its log is not empty".to_owned());
        }
        if offsets.end > OFFSET_MAX {
            return Err(format!("no log can continue at offset {}", offsets.end));
        }

        self.until_synced().await;
        let at = offsets.end;
        let now = self.runtime.clock.wall();
        let restarted = log.restart_from_tier(at, offsets.start, epochs, snapshot, now);
        restarted
            .await
            .map_err(|error| self.change_failed(&error))?;
        log.assign_epoch(epoch);

        self.state
            .with(|state| {
                state.flush.truncated(LogEndOffset(at));
                state.show(log);
                self.react(state, Event::Restored { at });
            })
            .await;
        self.abort_restored(log, epoch, at).await
    }

    /// Does the last step of a restore up to `end`, in case a crash came before it.
    pub(crate) async fn finish_restore(
        self: &Arc<Partition>,
        epoch: LeaderEpoch,
        end: Offset,
    ) -> Result<(), String> {
        let mut writer = self.writer.lock().await;
        let log = writer.as_mut().ok_or(CLOSED)?;
        self.abort_restored(log, epoch, end).await
    }

    /// Aborts the open transactions that began below `end`. The store does not have their markers,
    /// and no coordinator of this cluster knows them.
    async fn abort_restored(
        self: &Arc<Partition>,
        log: &mut Log,
        epoch: LeaderEpoch,
        end: Offset,
    ) -> Result<(), String> {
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
            appended.await.map_err(|refused| name_of(refused.code))?;
        }
        Ok(())
    }

    fn change_failed(&self, error: &LogError) -> String {
        self.deletion_failed(error);
        error.to_string()
    }
}

fn name_of(code: ErrorCode) -> String {
    code.name().to_owned()
}
