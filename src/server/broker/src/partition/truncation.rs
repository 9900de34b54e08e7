//! Removes the records of a follower that its leader does not have. All appended records are synced
//! first. Committed ones are set aside instead of deleted (`set_aside.rs`).

use std::sync::Arc;

use milena_log::names::rescue_id;
use milena_log::{Log, LogError, Removal};
use milena_probe::{expensive, sometimes};
use milena_replica::{EpochEnd, FollowerLog, Replica, may_hide_divergence, truncation_point};
use milena_types::Offset;

use crate::partition::next_step::NextStep;
use crate::partition::writer::{Change, Writer};
use crate::partition::{Partition, State};

/// What an answer says about the leader's log.
#[derive(Clone, Copy)]
pub(super) struct LeaderBounds {
    pub(super) log_start: Offset,
    pub(super) high_watermark: Offset,
}

/// Whether `log` may have other records than those that the leader has deleted: see
/// [`may_hide_divergence`].
pub(super) fn is_in_doubt(replica: &Replica, log: &Log, leader_start: Offset) -> bool {
    let end = log.log_end_offset().offset();
    let own = FollowerLog {
        start: log.log_start_offset().offset(),
        end,
        high_watermark: replica.high_watermark().offset(),
        last_epoch: log.epochs().epoch_at(end.plus(-1)),
    };
    may_hide_divergence(own, replica.leader_epoch(), leader_start)
}

impl Partition {
    /// Truncates the log, because the leader has answered that it differs in the epoch `diverging`.
    pub(super) async fn end_divergence(
        self: &Arc<Partition>,
        writer: &mut Writer,
        diverging: EpochEnd,
        leader: LeaderBounds,
    ) -> NextStep {
        let own = writer
            .end_offset_for_epoch(diverging.epoch)
            .map(|(epoch, end)| EpochEnd { epoch, end });
        let to = truncation_point(diverging, own, writer.log_end_offset());
        let may_be_last_copy = !self.is_explained_by_compaction(writer, diverging, leader);
        self.truncate(writer, to, leader.log_start, may_be_last_copy)
            .await
    }

    /// Deletes all records of `log` with their producer state. Returns false after an error; the
    /// next answer has the same log start, so it is tried again.
    pub(super) async fn discard_records(&self, log: &mut Log) -> bool {
        sometimes!("a follower discarded records that its leader could not confirm");
        self.until_synced().await;
        if let Err(error) = log.discard_records(self.runtime.clock.wall()).await {
            self.deletion_failed(&error);
            return false;
        }

        tracing::info!(
            partition = %self.name,
            log_start = %log.log_start_offset().offset(),
            "the leader has deleted all offsets of this log, so it continues without producer state"
        );
        true
    }

    /// Whether the leader seems to have all committed offsets of `log`, and only lacks an epoch
    /// whose records compaction has removed. If it has no earlier epoch, it names its log start.
    fn is_explained_by_compaction(
        &self,
        log: &Log,
        diverging: EpochEnd,
        leader: LeaderBounds,
    ) -> bool {
        let leader_reach = if diverging.end == leader.log_start {
            leader.high_watermark
        } else {
            diverging.end
        };
        let high_watermark = self.state.with_now(|state| state.replica.high_watermark());
        log.config().compacted && leader_reach >= high_watermark.offset()
    }

    /// Truncates the log to `to`. The leader's log starts at `leader_start`. Committed records are
    /// set aside if this log `may_be_last_copy` of them.
    pub(super) async fn truncate(
        self: &Arc<Partition>,
        writer: &mut Writer,
        to: Offset,
        leader_start: Offset,
        may_be_last_copy: bool,
    ) -> NextStep {
        // Afterwards nothing would report the remaining records as durable.
        self.sync_everything(writer).await;
        if self.directory().has_failed() {
            return NextStep::BackOff;
        }

        // A leader has all committed records that it has not deleted, unless it was elected
        // uncleanly or its disk has gone back in time. Then this log may have the last copy.
        let high_watermark = self
            .state
            .with(|state| state.replica.high_watermark())
            .await;
        let first = to.max(leader_start).max(writer.local_start());
        let removal = if may_be_last_copy && first < high_watermark.offset() {
            Removal::SetAside
        } else {
            Removal::Delete
        };

        let next = if to < writer.local_start() {
            self.replace_log(writer, removal).await
        } else {
            self.truncate_log(writer, to, leader_start, removal).await
        };

        if removal == Removal::SetAside && next == NextStep::Fetch {
            self.rescue_aside_files().await;
            self.report_set_aside(first..high_watermark.offset());
        }
        next
    }

    /// Truncates `log`, which is synced and starts at or below `to`.
    async fn truncate_log(
        &self,
        log: &mut Log,
        to: Offset,
        leader_start: Offset,
        removal: Removal,
    ) -> NextStep {
        let start = log.local_start();
        let end_before = log.log_end_offset();
        let epoch_before = log.latest_epoch();
        let mut truncated = log.truncate_with(to, removal).await;

        let is_damaged = matches!(truncated, Err(LogError::TruncateInDamage { .. }));
        if let Err(LogError::TruncateInDamage { offset, reason, .. }) = &truncated {
            sometimes!("a follower cut its log where it was damaged");

            // A log cannot end in a damaged part. It is truncated where the damage begins, and if
            // that fails too, at its start, which always works. The leader has the additional
            // records.
            let partition = &self.name;
            let at = *offset;
            tracing::warn!(
                %partition,
                wanted = %to,
                %at,
                reason,
                "the log is damaged there, so more of it is truncated"
            );
            truncated = log.truncate_with(at, removal).await;
            if let Err(LogError::TruncateInDamage { .. }) = &truncated {
                truncated = log.truncate_with(start, removal).await;
            }
        }

        let log_end = match truncated {
            Ok(log_end) => log_end,
            Err(error) => return self.truncation_failed(&error),
        };
        expensive!(
            log_end.offset() <= to,
            "L10: {} keeps no record from {to} on, where it diverges",
            self.name
        );

        if log_end == end_before && log.latest_epoch() == epoch_before {
            sometimes!("a follower had nothing to cut");
            return NextStep::BackOff;
        }

        // This comes before the core lowers its high watermark, which would hide an unclean
        // election.
        let doubt = |state: &mut State| is_in_doubt(&state.replica, log, leader_start);
        if self.state.with(doubt).await {
            self.discard_records(log).await;
        }

        let is_empty = log.local_start() == log_end.offset();
        sometimes!("a follower cut its log", log_end < end_before);
        tracing::info!(
            partition = %self.name,
            from = %end_before.offset(),
            to = %log_end.offset(),
            "log truncated where it differs from the leader's"
        );

        self.state
            .with(|state| {
                if is_damaged {
                    state.condition.completeness.truncated_damage();
                }

                self.publish_in(state, log, Change::Truncated);
                if is_empty {
                    // Everything below a log start is committed.
                    self.publish_in(state, log, Change::Restarted(log_end.offset()));
                }
            })
            .await;

        NextStep::Fetch
    }

    /// Replaces the log with an empty one that starts at offset 0. It has no known records in
    /// common with the leader's, which was elected uncleanly, or lost old leader epochs by
    /// compaction.
    async fn replace_log(&self, writer: &mut Writer, removal: Removal) -> NextStep {
        let directory = self.directory();
        let dir = self.name.to_string();
        if let Err(error) = directory.forget_high_watermark(&dir).await {
            self.deletion_failed(&error);
            return NextStep::BackOff;
        }

        let log = writer.take();
        sometimes!("a follower gave up its log, which starts behind its leader's end");
        let partition = &self.name;
        let start = log.log_start_offset().offset();
        tracing::warn!(
            %partition,
            %start,
            "the log has no records in common with the leader's: it is replaced with an empty one"
        );

        let mut unique = self.runtime.entropy.uuid();
        if removal == Removal::SetAside {
            unique = rescue_id(unique);
        }

        let (log, aside) = match log.replace(unique, removal).await {
            Ok(replaced) => replaced,
            Err(error) => {
                directory.fail(&format!("{}: {error}", self.name));
                return NextStep::BackOff;
            }
        };

        if let Some(aside) = aside {
            directory.note_rescue(aside);
        }
        directory.note_log(&dir);
        self.publish(&log, Change::Replaced).await;
        writer.put(log);
        NextStep::Fetch
    }

    pub(super) fn truncation_failed(&self, error: &LogError) -> NextStep {
        match error {
            LogError::Io { .. } | LogError::Fenced { .. } => {
                self.directory().fail(&format!("{}: {error}", self.name));
            }
            _ => {
                tracing::warn!(
                    partition = %self.name,
                    %error,
                    "a follower's log could not be truncated"
                )
            }
        }

        NextStep::BackOff
    }
}
