//! How a leader answers the fetches of followers, and checks which of them are behind. A follower
//! never gets records that were read after the leader was replaced: they may have been truncated
//! during the read.

use std::time::Duration;

use bytes::Bytes;
use milena_log::ReadError;
use milena_probe::sometimes;
use milena_replica::{Altered, EpochEnd, Event, FollowerFetch, divergence, epoch_end_for_eligible};
use milena_types::{
    BrokerEpoch, ErrorCode, HighWatermark, Instant, LeaderEpoch, LogEndOffset, LogStartOffset,
    NodeId, Offset, PartitionEpoch,
};

use crate::partition::follower_cache::CachedBatches;
use crate::partition::read::Readable;
use crate::partition::{Partition, State};

/// The fetch of a follower for one partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FollowerRequest {
    /// The follower.
    pub replica: NodeId,
    /// Its broker epoch; -1: unknown.
    pub broker_epoch: BrokerEpoch,
    /// The leader epoch that it knows; -1: unknown.
    pub leader_epoch: LeaderEpoch,
    /// The newest leader epoch in its log; -1: none.
    pub last_fetched: LeaderEpoch,
    /// The end of its log.
    pub from: Offset,
    /// The end of the part that counts as replicated. It is still syncing the rest.
    pub acknowledged: Offset,
    /// The start of its log; -1: unknown.
    pub log_start: LogStartOffset,
    /// Whether the controller keeps it out of the ISR, because it is sick.
    pub is_sidelined: bool,
}

/// The answer to a follower.
pub(crate) struct FollowerAnswer {
    /// The point where the logs differ. Then there are no records.
    pub diverging: Option<EpochEnd>,
    /// Complete batches.
    pub records: Vec<Bytes>,
    /// Whether there are more records.
    pub more: bool,
    /// Whether there are no records because the leader is throttled.
    pub is_throttled: bool,
    /// Whether the same fetch again would change nothing, as long as the partition stays as it is.
    pub is_idle: bool,
    /// The high watermark of the leader.
    pub high_watermark: HighWatermark,
    /// The log start of the leader.
    pub log_start: LogStartOffset,
}

/// The state of the leader after it noted the position of a follower.
struct NotedFetch {
    readable: Readable,
    diverging: Option<EpochEnd>,
    /// Whether the leader is throttled for followers that are not in sync (KIP-73).
    throttles_followers: bool,
    is_in_sync: bool,
    /// Whether this follower and another one are in the ISR, and so need the same records.
    shares_records: bool,
}

impl Partition {
    /// Answers the fetch of a follower with at most `limit` bytes, unless the first batch is larger
    /// and `at_least_one_batch` is set. Notes the follower's position.
    pub(crate) async fn serve_follower(
        &self,
        request: FollowerRequest,
        mut limit: usize,
        at_least_one_batch: bool,
    ) -> Result<FollowerAnswer, ErrorCode> {
        if self.directory().has_failed() {
            return Err(ErrorCode::KafkaStorageError);
        }

        let noted = self
            .state
            .with(|state| self.note_follower(state, request))
            .await?;
        let Readable {
            view,
            high_watermark,
            leader_epoch,
        } = noted.readable;

        // Each fetch of a follower outside the ISR is an attempt to join it. And while records are
        // not committed, each fetch corrects what a late request of an old connection may have noted.
        let end = view.log_end_offset.offset();
        let is_idle =
            noted.is_in_sync && request.acknowledged == end && high_watermark.offset() == end;

        let mut answer = FollowerAnswer {
            diverging: noted.diverging,
            records: Vec::new(),
            more: false,
            is_throttled: false,
            is_idle,
            high_watermark,
            log_start: view.log_start_offset,
        };

        let has_room = limit > 0 || at_least_one_batch;
        if noted.diverging.is_some() || request.from >= end || !has_room {
            return Ok(answer);
        }

        let is_throttled = noted.throttles_followers && !noted.is_in_sync;
        let throttle = &self.services.throttles.leader;
        if is_throttled {
            if throttle.delay().await > Duration::ZERO {
                sometimes!("a follower was throttled by its leader");
                return Ok(FollowerAnswer {
                    is_throttled: true,
                    ..answer
                });
            }

            limit = limit.min(throttle.burst().await);
        }

        let read_failed = |error: ReadError| {
            tracing::warn!(
                partition = %self.name,
                offset = %request.from,
                %error,
                "a follower's fetch could not be read"
            );
            match &error {
                ReadError::Corrupt { .. } => self
                    .state
                    .with_now(|state| state.condition.repair.follower_blocked()),
                ReadError::Io(error) => {
                    self.note_read_error(error);
                    self.state.with_now(|state| {
                        if state.condition.is_unreadable() {
                            state.condition.repair.follower_blocked();
                        }
                    });
                }
                ReadError::OffsetOutOfRange { .. } => {}
            }
            error.code()
        };

        let mut reads = Vec::new();
        let _filling;
        if noted.shares_records {
            _filling = self.cache_fill.lock().await;
            reads = self
                .state
                .with(|state| {
                    state
                        .follower_cache
                        .reads_for(request.replica, request.from)
                })
                .await;
        }
        let cached = CachedBatches::collect(&reads, request.from, limit);
        sometimes!(
            "a follower got records that were read for another",
            cached.len > 0
        );
        answer.records = cached.pieces;

        let mut from_file = None;
        if cached.next < end {
            let needs_batch = at_least_one_batch && cached.len == 0;
            let slice = view
                .read(cached.next, limit - cached.len, end, needs_batch)
                .await
                .map_err(read_failed)?;
            let bytes = slice
                .bytes()
                .await
                .map_err(|error| read_failed(error.into()))?;
            if is_throttled {
                throttle.spend(bytes.len()).await;
            }

            answer.more = slice.more;
            if !bytes.is_empty() {
                answer.records.push(bytes.clone());
                from_file = Some((cached.next..slice.next_offset, bytes));
            }
        }

        if noted.throttles_followers && noted.is_in_sync {
            throttle.spend_in_sync(answer.records.iter().map(Bytes::len).sum());
        }

        // a leader never truncates its log, so the records are valid if this broker still leads
        self.state
            .with(|state| {
                state.replica.check_leader(leader_epoch)?;
                if noted.shares_records
                    && let Some((offsets, bytes)) = from_file
                {
                    state
                        .follower_cache
                        .add(offsets, &bytes, &self.services.cache_memory);
                }
                Ok(answer)
            })
            .await
    }

    /// Notes the position of a follower before [`Partition::serve_follower`], which reports any error.
    pub(crate) async fn note_position(&self, request: FollowerRequest) {
        if self.directory().has_failed() {
            return;
        }

        self.state
            .with(|state| _ = self.note_follower(state, request))
            .await;
    }

    /// Notes the position of a follower, unless the logs differ.
    fn note_follower(
        &self,
        state: &mut State,
        request: FollowerRequest,
    ) -> Result<NotedFetch, ErrorCode> {
        state.replica.check_follower(
            request.leader_epoch,
            request.replica,
            request.broker_epoch,
        )?;

        let view = state.view();
        let last_fetched = request.last_fetched;
        let is_eligible =
            state.replica.may_be_in_sync(request.replica) || state.elr.contains(&request.replica);
        let epoch_end = if is_eligible {
            let known = view.end_offset_for_epoch(last_fetched);
            known.map(|(epoch, end)| {
                epoch_end_for_eligible(last_fetched, EpochEnd { epoch, end }, view.local_start())
            })
        } else {
            let known = view.end_offset_for_follower(last_fetched);
            known.map(|(epoch, end)| EpochEnd { epoch, end })
        };
        let diverging = divergence(last_fetched, request.from, epoch_end)?;

        if diverging.is_none() {
            if request.from < view.log_start_offset.offset()
                || request.from > view.log_end_offset.offset()
            {
                sometimes!("a follower's fetch was out of range");
                return Err(ErrorCode::OffsetOutOfRange);
            }
            if request.from < view.local_start() {
                return Err(ErrorCode::OffsetMovedToTieredStorage);
            }

            let fetch = FollowerFetch {
                replica: request.replica,
                broker_epoch: request.broker_epoch,
                log_end: LogEndOffset(request.acknowledged),
                received_end: LogEndOffset(request.from),
                log_start: request.log_start,
            };

            // A log of only deleted records may hide a divergence, which the follower removes when
            // it learns the log start from this answer. Until then it must not join the ISR.
            let has_only_deleted_records = request.from == view.log_start_offset.offset()
                && (Offset::ZERO..request.from).contains(&request.log_start.offset());
            if !has_only_deleted_records || state.replica.may_be_in_sync(request.replica) {
                let event = if request.is_sidelined {
                    Event::SidelinedFetched(fetch)
                } else {
                    Event::Fetched(fetch)
                };
                self.react(state, event);
            }
        }

        sometimes!(
            "a follower was told where its log differs",
            diverging.is_some()
        );

        let is_in_sync = state
            .replica
            .leadership()
            .is_some_and(|leadership| leadership.isr.contains(&request.replica));
        let readable = Readable {
            view,
            high_watermark: state.replica.high_watermark(),
            leader_epoch: state.replica.leader_epoch(),
        };
        Ok(NotedFetch {
            readable,
            diverging,
            throttles_followers: state.throttled.as_leader,
            is_in_sync,
            shares_records: is_in_sync && state.isr_size() > Some(2),
        })
    }

    /// Applies the answer of the controller to an ISR change that was based on the partition epoch
    /// `asked_on`.
    pub(crate) async fn isr_change_answered(
        &self,
        asked_on: PartitionEpoch,
        outcome: Result<Altered, ErrorCode>,
    ) {
        self.state
            .with(|state| {
                self.react(state, Event::Altered { asked_on, outcome });
            })
            .await;
    }

    /// Asks the core to remove the followers from the ISR that are too far behind. Returns the time
    /// after which the next one will be.
    pub(crate) async fn check_follower_lag(&self) -> Option<Instant> {
        self.state
            .with(|state| {
                let leadership = state.replica.leadership();
                if leadership.is_some_and(|leadership| leadership.replicas.len() > 1) {
                    self.react(state, Event::CheckFollowerLag);
                }
                state.replica.lag_deadline()
            })
            .await
    }
}
