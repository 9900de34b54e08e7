//! Applies the answers of a leader to the log of a follower. Steps, with the writer locked:
//! 1. the core says what the answer means;
//! 2. append, or truncate (`truncation.rs`);
//! 3. publish the change, and submit the new records to the group commit.

use std::sync::Arc;

use bytes::Bytes;
use milena_log::{AppendError, Log, OFFSET_MAX};
use milena_probe::{always, reachable, sometimes};
use milena_replica::{Event, FetchAnswer, NextFetch, Reset, Verdict, reset};
use milena_tier::EndState;
use milena_types::{ErrorCode, HighWatermark, LeaderEpoch, Offset};

use crate::partition::batch_chunks::chunks;
use crate::partition::deposition::lone_end_in;
use crate::partition::fetcher_link::FetcherChanges;
use crate::partition::next_step::NextStep;
use crate::partition::traffic::Count;
use crate::partition::truncation::{LeaderBounds, is_in_doubt};
use crate::partition::writer::Change;
use crate::partition::{Partition, State};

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

    /// Lets `fetcher` claim the partition (`fetcher_link.rs`). Returns whether that is new.
    pub(crate) async fn assign_fetcher(&self, fetcher: &FetcherChanges) -> bool {
        self.state.with(|state| state.fetcher.assign(fetcher)).await
    }

    /// Assigns the partition to the fetcher `to` if it is assigned to `from`. Returns whether it did.
    pub(crate) async fn pass_fetcher(&self, from: &FetcherChanges, to: &FetcherChanges) -> bool {
        self.state.with(|state| state.fetcher.pass(from, to)).await
    }

    /// Hands the partition over if it is assigned to `fetcher`. Returns whether `fetcher` has it.
    pub(crate) async fn claim_for(&self, fetcher: &FetcherChanges) -> bool {
        self.state.with(|state| state.fetcher.claim(fetcher)).await
    }

    /// Whether `fetcher` has the partition.
    pub(crate) async fn is_fetched_by(&self, fetcher: &FetcherChanges) -> bool {
        self.state
            .with(|state| state.fetcher.is_active(fetcher))
            .await
    }

    /// Takes the partition from all fetchers.
    pub(crate) async fn release_fetcher(&self) {
        self.state.with(|state| state.fetcher.release()).await;
    }

    /// Whether fetches are throttled (KIP-73). Followers that are not behind never are.
    pub(crate) async fn is_throttled(&self) -> bool {
        self.state
            .with(|state| state.throttled.as_follower && state.condition.completeness.is_behind())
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
        let (mut writer, verdict) = match self.as_follower(fetch, response.answer).await {
            Ok(judged) => judged,
            Err(unavailable) => return unavailable.into(),
        };
        let leader = LeaderBounds {
            log_start: response.log_start,
            high_watermark: response.high_watermark,
        };

        let doubt = |state: &mut State| is_in_doubt(&state.replica, &writer, leader.log_start);

        // The rare steps are boxed, so that the future of every append is small.
        match verdict {
            Verdict::Stale => NextStep::Fetch,
            Verdict::Retry => NextStep::BackOff,
            Verdict::OutOfRange => NextStep::FindLogBounds,
            Verdict::MovedToTier => NextStep::StartFromTier,
            Verdict::Diverges(diverging) => {
                Box::pin(self.end_divergence(&mut writer, diverging, leader)).await
            }
            Verdict::Append if self.state.with(doubt).await => {
                if !Box::pin(self.discard_records(&mut writer)).await {
                    return NextStep::BackOff;
                }
                self.publish(&writer, Change::Restarted(leader.log_start))
                    .await;
                NextStep::Fetch
            }
            Verdict::Append => self.append_as_follower(&mut writer, fetch, response).await,
        }
    }

    /// Resolves a fetch that was out of range in the leader's log: see [`Reset`].
    pub(crate) async fn reset(
        self: &Arc<Partition>,
        fetch: NextFetch,
        leader_start: Offset,
        leader_end: Offset,
    ) -> NextStep {
        let answer = failed_with(ErrorCode::OffsetOutOfRange);
        let Ok((log, _)) = &mut self.as_follower(fetch, answer).await else {
            return NextStep::BackOff;
        };
        if leader_start > leader_end || leader_start > OFFSET_MAX {
            return NextStep::BackOff;
        }

        match reset(leader_start, leader_end, log.log_end_offset()) {
            Reset::Keep => NextStep::BackOff,
            Reset::Truncate(to) => self.truncate(log, to, leader_start, true).await,
            Reset::RestartAt(at) => {
                sometimes!("a follower restarted its log at its leader's start");
                self.until_synced().await;
                if let Err(error) = log.restart_at(at).await {
                    return self.truncation_failed(&error);
                }

                self.publish(log, Change::Restarted(at)).await;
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
        let answer = failed_with(ErrorCode::OffsetMovedToTieredStorage);
        let Ok((log, _)) = &mut self.as_follower(fetch, answer).await else {
            return;
        };
        if at <= log.log_end_offset().offset() || at > OFFSET_MAX {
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
        self.publish(log, Change::Restarted(at)).await;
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
                state.handover.inherit(lone_end.min(log_end.offset()));

                let before = state.condition.completeness;
                let reaches_leader = response.high_watermark <= log_end.offset();
                state.condition.completeness.appended(reaches_leader);

                // If the append has moved the log start, neither log has records below it.
                if log_start > start_before {
                    self.publish_in(state, log, Change::Restarted(log_start.offset()));
                }
                // Many answers bring only a high watermark.
                if received > 0 {
                    self.publish_in(state, log, Change::Appended);
                }

                let leader_epoch = fetch.leader_epoch;
                self.react(
                    state,
                    Event::LeaderHighWatermark {
                        leader_epoch,
                        high_watermark,
                    },
                );

                let has_all_again =
                    before.has_lost_records() && !state.condition.completeness.has_lost_records();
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
    pub(super) async fn append_chunks(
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
                self.publish(log, Change::Rearranged).await;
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

fn failed_with(error: ErrorCode) -> FetchAnswer {
    FetchAnswer {
        error,
        diverging: None,
    }
}
