//! One partition of a copy, for as long as both leaders and their connection stay the same. It does
//! what its [`Follower`] decides. Any error ends it.

use std::sync::Arc;

use milena_client::{Batch, RpcClient};
use milena_mirror_requests::Error;
use milena_mirror_requests::source::{self, Answer, Route, Wanted, unavailable};
use milena_mirror_rules::follow::{Append, Follower, Local, bridge};
use milena_mirror_rules::{CopyError, Position};
use milena_runtime::Shared;
use milena_types::{ErrorCode, Instant, Offset};

use crate::leader::{LeaderPartition, not_written};
use crate::run::Run;

/// The name that users give in `RUST_LOG`.
const LOGGER: &str = "milena_copier::link";

/// A leader is at most twice this many bytes ahead of its disk and its followers. Otherwise the
/// followers would leave the ISR during a long copy.
const WINDOW_BYTES: usize = 8 << 20;

pub(crate) struct Link {
    pub leader: LeaderPartition,
    pub route: Route,
    run: Arc<Run>,
    /// The shorter `delete.retention.ms` of the two sides, if one of them is compacted.
    tombstone_ms: Option<i64>,
    has_ended: Shared<bool>,
    state: Shared<State>,
}

struct State {
    follower: Follower,
    failure: Option<CopyError>,
    served_at: Instant,
    /// Where the current window began, and the bytes that were appended since.
    window_start: Offset,
    window_bytes: usize,
    /// An end of the source that the copy has not reached yet, and when the source had it.
    milestone: Option<(Offset, i64)>,
}

impl Link {
    pub fn new(
        run: &Arc<Run>,
        leader: &LeaderPartition,
        route: Route,
        tombstone_ms_of_source: Option<i64>,
    ) -> Result<Link, CopyError> {
        let position = leader.position()?;
        let tombstone_ms = shorter(leader.tombstone_ms, tombstone_ms_of_source);
        let stored_ms = run
            .last_known()
            .complete_at(&leader.partition.id.topic_id.to_string());
        run.status.entry(leader, |entry| {
            entry.progress.is_checked = false;
            entry.has_tombstones_at_ms = entry.has_tombstones_at_ms.max(stored_ms);
            entry.tombstone_ms = shorter(entry.tombstone_ms, tombstone_ms);
        });

        let state = State {
            follower: Follower::new(position),
            failure: None,
            served_at: Instant::default(),
            window_start: position.end,
            window_bytes: 0,
            milestone: None,
        };
        Ok(Link {
            leader: leader.clone(),
            route,
            run: run.clone(),
            tombstone_ms,
            has_ended: run.runtime.shared(false),
            state: run.runtime.shared(state),
        })
    }

    pub fn is_live(&self) -> bool {
        self.run.goes_on() && !self.has_ended.with_now(|flag| *flag)
    }

    pub fn failure(&self) -> Option<CopyError> {
        self.state.with_now(|state| state.failure.clone())
    }

    pub fn served_at(&self) -> Instant {
        self.state.with_now(|state| state.served_at)
    }

    /// Ends a link that is replaced.
    pub fn retire(&self) {
        self.has_ended.with_now(|flag| *flag = true);
    }

    pub fn fail(&self, error: CopyError) {
        if self.is_live() {
            self.run.status.set_error(&self.leader, &error);
            self.state.with_now(|state| state.failure = Some(error));
            self.retire();
        }
    }

    /// Where the copy stands, if it can take more records.
    pub fn ready_position(&self) -> Option<Position> {
        let position = self
            .leader
            .position()
            .map_err(|error| self.fail(error))
            .ok()?;
        self.state.with_now(|state| {
            if position.committed >= state.window_start {
                state.window_start = position.end;
                state.window_bytes = 0;
            }
            (state.window_bytes < WINDOW_BYTES).then_some(position)
        })
    }

    pub fn wanted(&self, position: Position) -> Wanted<'_> {
        Wanted {
            partition: &self.leader.partition.name,
            route: &self.route,
            offset: self.follower().fetch_offset(position.end),
        }
    }

    /// Takes the answer to the fetch at `position`, which was sent at `asked_at_ms`.
    pub async fn take(
        &self,
        connection: &RpcClient,
        position: Position,
        answer: Result<Answer, Error>,
        asked_at_ms: i64,
    ) {
        let taken = match answer {
            _ if !self.is_live() => return,
            Ok(answer) if answer.offsets.end >= position.end => {
                self.take_records(position, answer, asked_at_ms).await
            }
            Err(error) if error.code() != Some(ErrorCode::OffsetOutOfRange) => {
                Err(unavailable(error))
            }
            _ => Box::pin(self.find_bounds(connection, position)).await,
        };
        if let Err(error) = taken {
            self.fail(error);
        }
    }

    async fn find_bounds(
        &self,
        connection: &RpcClient,
        position: Position,
    ) -> Result<(), CopyError> {
        let bounds = source::bounds(connection, &self.leader.partition.name, &self.route)
            .await
            .map_err(unavailable)?;
        self.note_source_end(bounds.end);

        let mut follower = self.follower();
        follower.out_of_range(self.local(position, None), bounds)?;
        if follower == self.follower() {
            return Err(unavailable("the leader is not ready"));
        }
        self.state.with(|state| state.follower = follower).await;
        Ok(())
    }

    async fn take_records(
        &self,
        position: Position,
        answer: Answer,
        asked_at_ms: i64,
    ) -> Result<(), CopyError> {
        self.note_source_end(answer.offsets.end);
        let batches = answer.batches()?;

        let mut follower = self.follower();
        let mut last = None;
        if follower == Follower::Checking && !batches.is_empty() {
            last = Box::pin(self.last_batch(position.end)).await?;
        }

        // Most partitions of a fetch are idle, so the large futures are boxed.
        let local = self.local(position, last.as_ref());
        let append = follower.fetched(local, batches, answer.offsets.end)?;
        if append != Append::default() {
            Box::pin(self.append(position, append)).await?;
        }
        self.state.with(|state| state.follower = follower).await;
        if follower != Follower::Following {
            return Ok(());
        }

        let position = self.leader.position()?;
        self.note_progress(position.committed, answer.offsets.end, asked_at_ms);
        self.leader
            .partition
            .note_source_start(answer.offsets.start);

        let start = answer.offsets.start.min(position.committed);
        let follows_deletions =
            self.run.mirror.options.follow_deletions && !self.leader.is_protected;
        if follows_deletions && start > position.start {
            let raised = self
                .leader
                .partition
                .raise_start_in_epoch(self.leader.epoch, start);
            let raised = Box::pin(raised).await;
            raised.map_err(|error| CopyError::Unavailable(error.to_string()))?;
        }
        Ok(())
    }

    async fn append(&self, position: Position, append: Append) -> Result<(), CopyError> {
        let partition = &self.leader.partition;
        let mut expected = self.leader.ending_at(position.end);
        let mut batches = Vec::new();

        if let Some(to) = append.skip_to {
            if position.end > Offset::ZERO {
                tracing::warn!(target: LOGGER, partition = %partition.name, from = %position.end, %to, "the copy skips lost records");
            }
            if position.start == position.end {
                partition
                    .start_copy_at(expected, to)
                    .await
                    .map_err(not_written)?;
                expected.end = to;
            } else {
                let open = partition
                    .open_transactions(expected)
                    .await
                    .map_err(not_written)?;
                batches = bridge(position.end..to, &open, self.run.runtime.clock.wall())?;
            }
        }

        batches.extend(append.batches);
        let Some(last) = batches.last() else {
            return Ok(());
        };
        partition
            .append_copied(expected, &batches)
            .await
            .map_err(not_written)?;

        let end = self.leader.position()?.end;
        let now = self.run.runtime.clock.now();
        self.state
            .with(|state| {
                state.served_at = now;
                state.window_bytes += batches.iter().map(|batch| batch.bytes.len()).sum::<usize>();

                // A reset of the producers waits until everything before it is committed.
                if end < last.header.next_offset() {
                    state.window_start = end;
                    state.window_bytes = WINDOW_BYTES;
                }
            })
            .await;
        Ok(())
    }

    /// The batch before `end`, if it is on the disk.
    async fn last_batch(&self, end: Offset) -> Result<Option<Batch>, CopyError> {
        let view = self
            .leader
            .partition
            .readable(self.leader.epoch)
            .await
            .map_err(unreadable)?
            .view;
        if view.local_start() >= end {
            return Ok(None);
        }
        let slice = view
            .read(end.plus(-1), 1, end, true)
            .await
            .map_err(unreadable)?;
        let mut bytes = slice.bytes().await.map_err(unreadable)?;
        Batch::split_first(&mut bytes).map_err(unreadable)
    }

    fn local<'a>(&self, position: Position, last: Option<&'a Batch>) -> Local<'a> {
        let now = self.run.runtime.clock.wall().get();

        // A new leader may not know when the copy was last complete. An empty copy has no key to
        // delete, and another one has all that was written before its last batch.
        let at_least = match last {
            _ if position.start == position.end => now,
            Some(last) => last.header.max_timestamp.get().min(now),
            None => 0,
        };
        let origin = &self.leader.origin;
        let empty_at = if origin.is_adopted {
            0
        } else {
            origin.since_ms
        };
        let may_miss_tombstones = self.run.status.entry(&self.leader, |entry| {
            entry.has_tombstones_at_ms = entry.has_tombstones_at_ms.max(at_least);
            let known_at = entry
                .has_tombstones_at_ms
                .max(entry.progress.complete_at_ms)
                .max(empty_at);
            entry.tombstone_ms.is_some_and(|ms| now - known_at > ms)
        });

        Local {
            position,
            last,
            accepted_below: Offset(self.leader.state.accepted_below),
            may_miss_tombstones,
        }
    }

    fn note_source_end(&self, end: Offset) {
        self.run.status.entry(&self.leader, |entry| {
            entry.progress.source_end = Some(end.get())
        });
    }

    fn note_progress(&self, committed: Offset, source_end: Offset, asked_at_ms: i64) {
        let reached = self.state.with_now(|state| {
            let earlier = state.milestone.take_if(|(offset, _)| *offset <= committed);
            state.milestone.get_or_insert((source_end, asked_at_ms));
            state
                .milestone
                .take_if(|(offset, _)| *offset <= committed)
                .or(earlier)
        });

        let is_live = self.is_live();
        self.run.status.entry(&self.leader, |entry| {
            if let Some((_, time)) = reached {
                entry.progress.complete_at_ms = time;
                entry.tombstone_ms = self.tombstone_ms;
            }
            if is_live {
                entry.progress.is_checked = true;
                entry.progress.error = None;
            }
        });
    }

    fn follower(&self) -> Follower {
        self.state.with_now(|state| state.follower)
    }
}

fn shorter(one: Option<i64>, other: Option<i64>) -> Option<i64> {
    one.into_iter().chain(other).min()
}

fn unreadable(error: impl std::fmt::Display) -> CopyError {
    CopyError::Unavailable(format!("cannot read the copy: {error}"))
}
