//! Applies the answers of a leader to the log of a follower. Steps, with the writer locked:
//! 1. the core checks whether the answer fits the current state;
//! 2. append or truncate; before a truncation all appended records must be synced;
//! 3. show the log to readers, tell the core, and submit the new records to the group commit.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use milena_log::deletion::move_aside_files;
use milena_log::names::{STRAY_DIR_SUFFIX, last_name_of, rescue_id};
use milena_log::{AppendError, Log, LogError, OFFSET_MAX, Removal};
use milena_probe::{always, expensive, reachable, sometimes};
use milena_replica::{
    EpochEnd, Event, FetchAnswer, FollowerLog, NextFetch, Reset, Verdict, may_hide_divergence,
    reset, truncation_point,
};
use milena_tier::EndState;
use milena_types::{HighWatermark, LeaderEpoch, LogEndOffset, Offset};

use crate::partition::Partition;
use crate::partition::batch_chunks::chunks;
use crate::partition::deposition::lone_end_in;
use crate::partition::traffic::Count;

/// The position of a follower, as it is sent to the leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FetchPosition {
    /// The next fetch, from the core.
    pub next: NextFetch,
    /// The end of the records that the leader may count as replicated.
    pub acknowledged: Offset,
    /// The newest leader epoch in the log; -1: none.
    pub last_fetched: LeaderEpoch,
    /// The log start.
    pub log_start: Offset,
    /// The high watermark.
    pub high_watermark: Offset,
}

impl FetchPosition {
    /// Whether the follower is still syncing records below this position.
    pub(crate) fn is_ahead(&self) -> bool {
        self.acknowledged < self.next.from
    }
}

/// The answer of a leader for one partition.
#[derive(Clone, Debug)]
pub(crate) struct LeaderAnswer {
    /// The error, and the point where the logs differ.
    pub answer: FetchAnswer,
    /// Batches; the last one may be incomplete.
    pub records: Bytes,
    /// The high watermark of the leader.
    pub high_watermark: Offset,
    /// The log start of the leader.
    pub log_start: Offset,
}

/// What to do after an answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum NextStep {
    /// Fetch again: the answer was used, or does not fit the current state.
    Fetch,
    /// Fetch again after a delay.
    BackOff,
    /// Ask the leader for the start and the end of its log.
    FindLogBounds,
    /// Continue the log after a segment in the object store.
    StartFromTier,
}

impl Partition {
    /// The position to fetch from; `None` if there is nothing to fetch now.
    pub(crate) async fn fetch_position(&self) -> Option<FetchPosition> {
        if self.directory().has_failed() {
            return None;
        }

        self.state
            .with(|state| {
                let next = state.replica.fetch_ahead()?;
                let view = &state.view;
                Some(FetchPosition {
                    next,
                    acknowledged: state.replica.own_end().offset(),
                    last_fetched: view.latest_epoch().unwrap_or(LeaderEpoch::UNKNOWN),
                    log_start: view.log_start_offset.offset(),
                    high_watermark: state.replica.high_watermark().offset(),
                })
            })
            .await
    }

    /// Whether fetches are throttled (KIP-73). Followers that are not behind never are.
    pub(crate) async fn is_throttled(&self) -> bool {
        self.state
            .with(|state| state.throttled.as_follower && state.completeness.is_behind())
            .await
    }

    /// Whether this follower has records below `end` that it will acknowledge after a sync.
    pub(crate) fn is_syncing(&self, end: Offset) -> bool {
        let is_behind = self
            .state
            .with_now(|state| !state.replica.is_synced() && state.replica.own_end().offset() < end);
        is_behind && !self.directory().has_failed()
    }

    /// Applies the leader's answer to `fetch`.
    pub(crate) async fn apply_answer(
        self: &Arc<Partition>,
        fetch: NextFetch,
        response: LeaderAnswer,
    ) -> NextStep {
        let mut writer = self.writer.lock().await;
        let Some(log) = writer.as_mut() else {
            return NextStep::Fetch;
        };
        if self.directory().has_failed() {
            return NextStep::BackOff;
        }

        let verdict = self
            .state
            .with(|state| state.replica.check_answer(fetch, response.answer))
            .await;
        match verdict {
            Verdict::Stale => NextStep::Fetch,
            Verdict::Retry => NextStep::BackOff,
            Verdict::OutOfRange => NextStep::FindLogBounds,
            Verdict::MovedToTier => NextStep::StartFromTier,
            Verdict::Diverges(leader) => {
                let own = log
                    .end_offset_for_epoch(leader.epoch)
                    .map(|(epoch, end)| EpochEnd { epoch, end });
                let to = truncation_point(leader, own, log.log_end_offset());
                let may_be_last_copy = !self.is_explained_by_compaction(log, leader, &response);
                // The rare steps are boxed, so that the future of every append is small.
                Box::pin(self.truncate(&mut writer, to, response.log_start, may_be_last_copy)).await
            }
            Verdict::Append if self.is_in_doubt(log, response.log_start) => {
                if !Box::pin(self.discard_records(log)).await {
                    return NextStep::BackOff;
                }
                self.show_restarted(log, response.log_start).await;
                NextStep::Fetch
            }
            Verdict::Append => self.append_as_follower(log, fetch, response).await,
        }
    }

    /// Resolves a fetch that was out of range in the leader's log: see [`Reset`].
    pub(crate) async fn reset(
        self: &Arc<Partition>,
        fetch: NextFetch,
        leader_start: Offset,
        leader_end: Offset,
    ) -> NextStep {
        let mut writer = self.writer.lock().await;
        let Some(log) = writer.as_mut() else {
            return NextStep::Fetch;
        };

        let is_current = self
            .state
            .with(|state| state.replica.fetch_ahead() == Some(fetch))
            .await;
        let are_bounds_valid = leader_start <= leader_end && leader_start <= OFFSET_MAX;
        if !is_current || self.directory().has_failed() || !are_bounds_valid {
            return NextStep::BackOff;
        }

        match reset(leader_start, leader_end, log.log_end_offset()) {
            Reset::Keep => NextStep::BackOff,
            Reset::Truncate(to) => self.truncate(&mut writer, to, leader_start, true).await,
            Reset::RestartAt(at) => {
                sometimes!("a follower restarted its log at its leader's start");
                self.until_synced().await;
                if let Err(error) = log.restart_at(at).await {
                    return self.truncation_failed(&error);
                }

                self.show_restarted(log, at).await;
                NextStep::Fetch
            }
        }
    }

    /// Empties the log and continues it at `at`, where a segment of the leader's log ends in the
    /// object store. Does nothing if the follower's state has changed since `fetch`.
    pub(crate) async fn restart_from_tier(
        &self,
        fetch: NextFetch,
        log_start: Offset,
        at: Offset,
        state: EndState,
    ) {
        let mut writer = self.writer.lock().await;
        let Some(log) = writer.as_mut() else {
            return;
        };

        let is_current = self
            .state
            .with(|state| state.replica.fetch_ahead() == Some(fetch))
            .await;
        let is_ahead = log.log_end_offset().offset() < at && at <= OFFSET_MAX;
        if !is_current || !is_ahead || self.directory().has_failed() {
            return;
        }

        self.until_synced().await;
        let now = self.runtime.clock.wall();
        let restart =
            log.restart_from_tier(at, log_start, state.epochs, state.producer_snapshot, now);
        if let Err(error) = restart.await {
            self.truncation_failed(&error);
            return;
        }

        reachable!("tier: a follower started from the store");
        tracing::info!(
            partition = %self.name,
            %log_start,
            local_start = %at,
            "the replica continues after the records in the object store"
        );
        self.show_restarted(log, at).await;
    }

    /// Whether `log` may have other records than those that the leader has deleted: see
    /// [`may_hide_divergence`].
    fn is_in_doubt(&self, log: &Log, leader_start: Offset) -> bool {
        let end = log.log_end_offset().offset();
        self.state.with_now(|state| {
            let own = FollowerLog {
                start: log.log_start_offset().offset(),
                end,
                high_watermark: state.replica.high_watermark().offset(),
                last_epoch: log.epochs().epoch_at(end.plus(-1)),
            };
            may_hide_divergence(own, state.replica.leader_epoch(), leader_start)
        })
    }

    /// Deletes all records of `log` with their producer state. Returns false after an error; the
    /// next answer has the same log start, so it is tried again.
    async fn discard_records(&self, log: &mut Log) -> bool {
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

    /// Tells readers and the core that the log was emptied, and continues at `at`.
    async fn show_restarted(&self, log: &mut Log, at: Offset) {
        self.state
            .with(|state| {
                state.flush.truncated(LogEndOffset(at));
                state.show(log);
                self.react(state, Event::LogReset { at });
            })
            .await;
    }

    /// Whether the leader seems to have all committed offsets of `log`, and only lacks an epoch
    /// whose records compaction has removed. If it has no earlier epoch, it names its log start.
    fn is_explained_by_compaction(
        &self,
        log: &Log,
        diverging: EpochEnd,
        response: &LeaderAnswer,
    ) -> bool {
        let leader_reach = if diverging.end == response.log_start {
            response.high_watermark
        } else {
            diverging.end
        };
        let high_watermark = self.state.with_now(|state| state.replica.high_watermark());
        log.config().compacted && leader_reach >= high_watermark.offset()
    }

    /// Truncates the log to `to`. The leader's log starts at `leader_start`. Committed records are
    /// set aside if this log `may_be_last_copy` of them.
    async fn truncate(
        self: &Arc<Partition>,
        writer: &mut Option<Log>,
        to: Offset,
        leader_start: Offset,
        may_be_last_copy: bool,
    ) -> NextStep {
        let Some(log) = writer.as_mut() else {
            return NextStep::BackOff;
        };

        // Afterwards nothing would report the remaining records as durable.
        self.sync_everything(log).await;
        if self.directory().has_failed() {
            return NextStep::BackOff;
        }

        // A leader has all committed records that it has not deleted, unless it was elected
        // uncleanly or its disk has gone back in time. Then this log may have the last copy.
        let high_watermark = self
            .state
            .with(|state| state.replica.high_watermark())
            .await;
        let first = to.max(leader_start).max(log.local_start());
        let removal = if may_be_last_copy && first < high_watermark.offset() {
            Removal::SetAside
        } else {
            Removal::Delete
        };

        let next = if to < log.local_start() {
            self.replace_log(writer, removal).await
        } else {
            self.truncate_log(log, to, leader_start, removal).await
        };

        if removal == Removal::SetAside && next == NextStep::Fetch {
            self.rescue_aside_files().await;
            self.report_set_aside(first..high_watermark.offset());
        }
        next
    }

    /// Call this before the log is removed because its replica has moved away. It takes out the records
    /// that only this log has. If it cannot, as on a full disk, the whole log must be set aside.
    pub(crate) async fn rescue_before_move(self: &Arc<Partition>) -> Removal {
        self.stop_leading().await;

        // A crash or a full disk may have left records inside the log's directory.
        let dir = self.name.to_string();
        if self.directory().has_rescue(&dir).await {
            self.rescue_aside_files().await;
        }
        if self.directory().has_rescue(&dir).await {
            Removal::SetAside
        } else {
            Removal::Delete
        }
    }

    /// Takes the set-aside files out of the log's directory, which a move of the replica deletes.
    async fn rescue_aside_files(&self) {
        let directory = self.directory();
        let dir = self.name.to_string();
        let to = last_name_of(
            &dir,
            rescue_id(self.runtime.entropy.uuid()),
            STRAY_DIR_SUFFIX,
        );

        match move_aside_files(directory.disk(), &dir, &to).await {
            Ok(_) => {}
            Err(error) if milena_log::is_no_space(&error) => {
                tracing::warn!(
                    partition = %self.name,
                    %error,
                    "the records that were set aside stay in the log's directory, and can be deleted with it"
                );
                directory.note_rescue(dir);
            }
            Err(error) => directory.fail(&format!("{dir}: {error}")),
        }
        directory.note_rescue(to);
    }

    fn report_set_aside(&self, offsets: Range<Offset>) {
        sometimes!("a follower set committed records aside");

        let count = offsets.end.get().abs_diff(offsets.start.get());
        self.services.counters.set_aside_records.inc_by(count);

        tracing::error!(
            partition = %self.name,
            first = %offsets.start,
            last = %offsets.end.plus(-1),
            directory = self.directory().disk().path(),
            "acknowledged records were set aside, because the leader's log does not confirm them: \
             `milena cluster aside` finds and prints them"
        );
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
        if self.is_in_doubt(log, leader_start) {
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
                    state.completeness.truncated_damage();
                }

                state.flush.truncated(log_end);
                state.show(log);
                self.react(state, Event::Truncated { log_end });

                if is_empty {
                    // everything below a log start is committed
                    let at = log_end.offset();
                    self.react(state, Event::LogReset { at });
                }
            })
            .await;

        NextStep::Fetch
    }

    /// Replaces the log with an empty one that starts at offset 0. It has no known records in
    /// common with the leader's, which was elected uncleanly, or lost old leader epochs by
    /// compaction.
    async fn replace_log(&self, writer: &mut Option<Log>, removal: Removal) -> NextStep {
        let directory = self.directory();
        let dir = self.name.to_string();
        if let Err(error) = directory.forget_high_watermark(&dir).await {
            self.deletion_failed(&error);
            return NextStep::BackOff;
        }

        let Some(log) = writer.take() else {
            return NextStep::Fetch;
        };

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
            directory.note_rescue(last_name_of(&dir, unique, STRAY_DIR_SUFFIX));
        }

        let log = match log.replace(unique, removal).await {
            Ok(log) => log,
            Err(error) => {
                directory.fail(&format!("{}: {error}", self.name));
                return NextStep::BackOff;
            }
        };

        directory.note_log(&dir);
        let log_end = log.log_end_offset();
        self.state
            .with(|state| {
                state.flush.truncated(log_end);
                state.show_replacement(&log);
                self.react(state, Event::Truncated { log_end });
            })
            .await;

        *writer = Some(log);
        NextStep::Fetch
    }

    fn truncation_failed(&self, error: &LogError) -> NextStep {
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

    async fn append_as_follower(
        self: &Arc<Partition>,
        log: &mut Log,
        fetch: NextFetch,
        response: LeaderAnswer,
    ) -> NextStep {
        let end_before = log.log_end_offset();
        let start_before = log.log_start_offset();
        let received = response.records.len();
        if received > 0 {
            self.traffic.add(Count::ReplicationBytesIn, received as u64);
        }

        let lone_end = lone_end_in(&response.records);
        let is_full = !response.records.is_empty() && self.is_read_only();
        let appended = if is_full {
            // the remaining space is needed for other files; leaders reject records then, too
            Err(AppendError::NoSpace {
                dir: log.dir().to_owned(),
            })
        } else {
            self.append_chunks(log, response.records, fetch.leader_epoch)
                .await
        };

        let log_end = log.log_end_offset();
        let log_start = log.log_start_offset();
        always!(
            log_end >= end_before,
            "{}: an append does not shorten the log",
            self.name
        );
        sometimes!(
            "a follower took over what its leader's compaction left",
            log_end > end_before && log.config().compacted
        );

        let high_watermark = HighWatermark(response.high_watermark);
        let (is_throttled, was_behind, has_all_again) = self
            .change_and_sync(log, |state, log| {
                // Many answers bring only a high watermark.
                if received > 0 {
                    state.show(log);
                }
                state.inherited_end = state.inherited_end.max(lone_end.min(log_end.offset()));

                let before = state.completeness;
                let reaches_leader = response.high_watermark <= log_end.offset();
                state.completeness.appended(reaches_leader);

                if log_start > start_before {
                    // The append has moved the log start: neither log has records below this
                    // offset.
                    let at = log_start.offset();
                    state.flush.truncated(LogEndOffset(at));
                    self.react(state, Event::LogReset { at });
                }

                self.react(state, Event::Appended { log_end });
                let leader_epoch = fetch.leader_epoch;
                self.react(
                    state,
                    Event::LeaderHighWatermark {
                        leader_epoch,
                        high_watermark,
                    },
                );

                let has_all_again =
                    before.has_lost_records() && !state.completeness.has_lost_records();
                (
                    state.throttled.as_follower,
                    before.is_behind(),
                    has_all_again,
                )
            })
            .await;

        if has_all_again {
            // The replica has its lost records again. It cannot join the ISR before that is
            // reported.
            self.services.directory_reports.add(self.id, ());
        }

        let throttle = &self.services.throttles.follower;
        if is_throttled && was_behind {
            throttle.spend(received).await;
        } else if is_throttled {
            throttle.spend_in_sync(received);
        }

        // A full disk does not stop this step, because a higher log start frees space.
        let is_log_usable = matches!(appended, Ok(()) | Err(AppendError::NoSpace { .. }));
        if is_log_usable && response.log_start > log_start.offset() {
            Box::pin(self.follow_log_start(log, response.log_start)).await;
        }

        self.release_reserve_for(appended.as_ref().err()).await;
        match appended {
            Err(error) => self.append_failed(&error),
            Ok(()) => NextStep::Fetch,
        }
    }

    /// Appends all complete batches, in chunks that fit a segment.
    pub(crate) async fn append_chunks(
        &self,
        log: &mut Log,
        records: Bytes,
        epoch: LeaderEpoch,
    ) -> Result<(), AppendError> {
        let now = self.runtime.clock.wall();
        for chunk in chunks(records, log.config().segment_bytes as usize, epoch)? {
            match log.append_as_follower(chunk.clone(), now).await {
                Ok(_) => {}
                Err(AppendError::SyncPending { .. }) => {
                    self.until_synced().await;
                    log.append_as_follower(chunk, now).await?;
                }
                Err(error) => return Err(error),
            }
        }

        Ok(())
    }

    /// Deletes the records that are deleted on the leader (KIP-107).
    async fn follow_log_start(&self, log: &mut Log, leader_start: Offset) {
        let high_watermark = self
            .state
            .with(|state| state.replica.high_watermark().offset())
            .await;
        let to = leader_start.min(high_watermark);
        if to <= log.log_start_offset().offset() {
            return;
        }

        match log.raise_start(to, high_watermark).await {
            Ok(_) => {
                sometimes!("a follower raised its log start to its leader's");
                self.state.with(|state| state.show(log)).await;
            }
            // the next answer has the same log start, so it is tried again
            Err(error) => {
                self.deletion_failed(&error);
            }
        }
    }

    fn append_failed(&self, error: &AppendError) -> NextStep {
        if let AppendError::Storage { .. } = error {
            self.directory().fail(&format!("{}: {error}", self.name));
        } else {
            sometimes!("what a leader sent could not be appended");
            tracing::warn!(
                partition = %self.name,
                %error,
                "the records from the leader were not appended; fetching again"
            );
        }
        NextStep::BackOff
    }
}
