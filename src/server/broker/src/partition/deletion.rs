//! Deletes old records of a partition: retention and DeleteRecords. It must never delete at or
//! above the high watermark (L17): the bound is read while the writer is locked, so it can only
//! have grown since.

use std::sync::Arc;

use milena_log::LogError;
use milena_probe::{always, audit, sometimes};
use milena_types::{ErrorCode, LeaderEpoch, LogStartOffset, Offset};

use super::audit::PartitionStep;
use crate::partition::Partition;
use crate::partition::writer::Change;

/// DeleteRecords: the offset that stands for the high watermark.
const TO_HIGH_WATERMARK: i64 = -1;

impl Partition {
    /// DeleteRecords: raises the log start to `to`, or to the high watermark for -1, and returns
    /// that offset. The new start is durable on this broker when this returns.
    pub(crate) async fn delete_records(
        self: &Arc<Partition>,
        to: Offset,
    ) -> Result<Offset, ErrorCode> {
        let log = &mut *self.as_leader().await?;

        let high_watermark = self
            .readable(LeaderEpoch::UNKNOWN)
            .await?
            .high_watermark
            .offset();
        self.check_gate().await.map_err(|refused| refused.code)?;

        let to = if to.get() == TO_HIGH_WATERMARK {
            high_watermark
        } else {
            to
        };
        if to < Offset::ZERO {
            return Err(ErrorCode::OffsetOutOfRange);
        }

        sometimes!(
            "records were deleted by request",
            to > log.log_start_offset().offset()
        );

        self.state
            .with(|state| state.restore.before_deletion(&state.view))
            .await;

        audit!(&self.id, PartitionStep::Deletes(to.min(high_watermark)));
        let raised = log.raise_start(to, high_watermark).await;
        let start = raised.map_err(|error| self.deletion_failed(&error))?;
        always!(
            start.offset() >= to,
            "DeleteRecords ends with the log starting there, or later"
        );
        self.publish(log, Change::Rearranged).await;

        // waiting followers learn the new log start
        self.waiters.wake_all();
        Ok(to)
    }

    /// The lowest log start of all live replicas, as the leader knows.
    pub(crate) async fn low_watermark(&self) -> Result<LogStartOffset, ErrorCode> {
        self.state
            .with(|state| state.replica.low_watermark(state.view().log_start_offset))
            .await
    }

    /// Applies the retention settings.
    pub(crate) async fn retain(self: &Arc<Partition>) {
        let Ok(log) = &mut self.for_upkeep().await else {
            return;
        };

        // followers use the high watermark that they know, as in Kafka
        let Ok(committed) = self.committed_here().await else {
            return;
        };

        let high_watermark = committed.high_watermark.offset();
        let bound = self.retention_bound(high_watermark).await;
        match log.retain(bound, self.runtime.clock.wall()).await {
            Ok(done) if done.plan.delete > 0 => {
                sometimes!("retention deleted segments");
                sometimes!("retention rolled the active segment", done.plan.roll_active);
                always!(
                    done.log_start_offset.offset() <= bound,
                    "L17: {}",
                    self.name
                );
                self.publish(log, Change::Rearranged).await;
                self.waiters.wake_all();
                self.sync_later(log).await;
            }
            Ok(_) => {}
            Err(error) => {
                self.deletion_failed(&error);
            }
        }
    }

    /// Handles a failed change of the log start; the error for the client.
    pub(super) fn deletion_failed(&self, error: &LogError) -> ErrorCode {
        match error {
            LogError::Io { error: cause, .. } if milena_log::is_no_space(cause) => {
                sometimes!("there was no space to store a log start offset");
                tracing::warn!(
                    partition = %self.name,
                    %error,
                    "nothing deleted for lack of space; trying again later"
                );
            }
            LogError::Io { .. } | LogError::Fenced { .. } => {
                self.directory().fail(&format!("{}: {error}", self.name));
            }
            LogError::ReadFailed { .. } => {
                tracing::warn!(%error, "nothing deleted; trying again later")
            }
            _ => {}
        }

        error.code()
    }
}
