//! The answers of a leader whose records a follower has appended, and is still syncing.
//!
//! If a fetcher waited for each sync, a new record would wait for the sync of its predecessors
//! before it was even sent. So the fetcher goes on a few times during a sync. These fetches do not
//! wait at the leader, because the connection must be free to report the end of the sync.
//!
//! A log that takes much longer than usual is left out of the fetches until it is synced, so that
//! the other logs do not wait for it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use milena_probe::{buggify, sometimes};
use milena_runtime::select;
use milena_types::{Instant, Offset, TopicIdPartition};

use crate::partition::Partition;
use crate::replication::alarm::Alarm;

const FETCHES_PER_SYNC: u32 = 4;
/// A disk that syncs faster than this gains nothing from further fetches.
const PAUSE_MIN: Duration = Duration::from_millis(1);
/// A log is slow after this many times the last sync, but no sooner than after [`PATIENCE_MIN`].
const PATIENCE_SYNCS: u32 = 3;
const PATIENCE_MIN: Duration = Duration::from_millis(10);
/// Limits the unsynced bytes of a follower that catches up.
const ANSWERS_MAX: usize = (PATIENCE_SYNCS * FETCHES_PER_SYNC) as usize;
/// A disk that takes longer gets more records only when a sync has ended.
const SYNC_TIME_MAX: Duration = Duration::from_millis(200);

/// The partitions that got records from one answer, and the ends of those records.
pub(crate) type SyncingEnds = BTreeMap<TopicIdPartition, (Arc<Partition>, Offset)>;

#[derive(Default)]
pub(crate) struct SyncingAnswers {
    /// With the time of their appends, the oldest first.
    answers: VecDeque<(Instant, SyncingEnds)>,
    /// How long the last answer took to become durable.
    sync_time: Duration,
    /// The shortest fetch so far.
    round_trip: Option<Duration>,
    /// The partitions that are not fetched until they have appended and synced their records.
    left_out: BTreeSet<TopicIdPartition>,
    /// When the last one was added to them.
    left_out_at: Option<Instant>,
}

impl SyncingAnswers {
    pub(crate) fn add(&mut self, appended: SyncingEnds, now: Instant) {
        if !appended.is_empty() {
            self.answers.push_back((now, appended));
        }
    }

    /// Forgets the answers, because none of their partitions is fetched any more.
    pub(crate) fn clear(&mut self) {
        self.answers.clear();
    }

    /// Notes whether the partition `id` is left out of the next fetch because it is slow.
    pub(crate) fn set_left_out(&mut self, id: TopicIdPartition, is_left_out: bool, now: Instant) {
        if !is_left_out {
            self.left_out.remove(&id);
        } else if self.left_out.insert(id) {
            self.left_out_at = Some(now);
        }
    }

    /// How long the next fetch may wait for records at the leader. Meanwhile no sync can be
    /// reported, so the wait is a small part of the time that a slow log has taken already.
    pub(crate) fn wait_at_leader(&self, longest: Duration, now: Instant) -> Duration {
        if !self.answers.is_empty() {
            return Duration::ZERO;
        }

        match self.left_out_at {
            Some(since) if !self.left_out.is_empty() => {
                // A late report costs only time.
                if buggify!("fetcher: the next request does not wait for the disk") {
                    return longest;
                }
                let share = now.since(since) / FETCHES_PER_SYNC;
                share.max(PAUSE_MIN).min(longest)
            }
            _ => longest,
        }
    }

    /// Whether the partition `id` may be fetched although it is syncing.
    pub(crate) fn contains(&self, id: TopicIdPartition) -> bool {
        let mut answers = self.answers.iter();
        answers.any(|(_, appended)| appended.contains_key(&id))
    }

    /// The partitions whose durable end may move. Some may be named more than once.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = TopicIdPartition> {
        let answers = self.answers.iter();
        answers.flat_map(|(_, appended)| appended.keys().copied())
    }

    /// Notes how long a fetch took, with or without a wait at the leader.
    pub(crate) fn note_fetch(&mut self, took: Duration) {
        self.round_trip = Some(self.round_trip.map_or(took, |known| known.min(took)));
    }

    /// Waits until the oldest answer is durable or slow, at most for `longest`. If the leader
    /// `serves_ahead`, it also returns when it is time to ask for more records.
    pub(crate) async fn pause(&mut self, alarm: &mut Alarm, longest: Duration, serves_ahead: bool) {
        let Some((appended_at, oldest)) = self.answers.front() else {
            return;
        };

        let slow_at = appended_at.after(self.patience().min(longest));
        let ends_at = match self.until_next_fetch() {
            Some(pause) if serves_ahead => slow_at.min(alarm.now().after(pause)),
            _ => slow_at,
        };

        let durable = async {
            for (partition, end) in oldest.values() {
                partition.synced.until(|| !partition.is_syncing(*end)).await;
            }
        };
        let is_durable = select! {
            () = durable => true,
            () = alarm.until(ends_at) => false,
        };
        if !is_durable && ends_at < slow_at {
            return;
        }

        self.sync_time = alarm.now().since(*appended_at);
        if let Some((_, oldest)) = self.answers.pop_front()
            && !is_durable
        {
            self.forget_slow(oldest);
        }
        self.answers.retain(|(_, appended)| is_syncing(appended));
    }

    /// Waits no longer for the partitions that still sync the records of `answer`.
    fn forget_slow(&mut self, answer: SyncingEnds) {
        for (id, (partition, end)) in answer {
            if partition.is_syncing(end) {
                sometimes!("a fetcher went on without a partition that the disk was slow with");
                for (_, later) in &mut self.answers {
                    later.remove(&id);
                }
            }
        }
    }

    /// How long a log may sync before it counts as slow. Leaving it out costs it a round trip.
    fn patience(&self) -> Duration {
        let usual = PATIENCE_MIN.max(self.round_trip.unwrap_or_default());
        usual.max(PATIENCE_SYNCS * self.sync_time)
    }

    /// The time to the next fetch; `None` if that fetch waits for the sync.
    fn until_next_fetch(&self) -> Option<Duration> {
        // The report of a sync waits for the fetch that is under way, so that must be much shorter.
        let is_worth_it = self.sync_time > PAUSE_MIN.max(2 * self.round_trip?);
        let has_room = self.answers.len() < ANSWERS_MAX && self.sync_time < SYNC_TIME_MAX;

        (is_worth_it && has_room).then(|| PAUSE_MIN.max(self.sync_time / FETCHES_PER_SYNC))
    }
}

fn is_syncing(appended: &SyncingEnds) -> bool {
    let mut partitions = appended.values();
    partitions.any(|(partition, end)| partition.is_syncing(*end))
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, Uuid};

    use super::*;

    #[test]
    fn a_follower_fetches_during_a_sync_only_if_that_can_help() {
        let ms = Duration::from_millis;
        for (why, sync_time, round_trip, answers, pause, patience) in [
            ("a usual sync", 16, 1, 1, Some(4), 48),
            ("a fast disk", 1, 0, 1, None, 10),
            ("a distant leader", 16, 60, 1, None, 60),
            ("a slow disk", 400, 1, 1, None, 1200),
            ("a backlog", 16, 1, ANSWERS_MAX, None, 48),
        ] {
            let syncing = SyncingAnswers {
                answers: vec![(Instant(0), SyncingEnds::new()); answers].into(),
                sync_time: ms(sync_time),
                round_trip: Some(ms(round_trip)),
                ..SyncingAnswers::default()
            };
            assert_eq!(syncing.until_next_fetch(), pause.map(ms), "{why}");
            assert_eq!(syncing.patience(), ms(patience), "{why}");
        }
    }

    #[test]
    fn fetches_return_in_time_to_report_the_sync_of_a_slow_log() {
        let ms = Duration::from_millis;
        let at = |millis| Instant(0).after(ms(millis));
        let id = TopicIdPartition {
            topic_id: Uuid::ONE,
            partition: PartitionIndex(0),
        };

        let mut syncing = SyncingAnswers::default();
        for (now, is_left_out, wait) in [
            (0, false, 500),
            (100, true, 1),
            (180, true, 20),
            (9_000, true, 500),
            (9_001, false, 500),
            (9_002, true, 1),
            (9_003, false, 500),
        ] {
            syncing.set_left_out(id, is_left_out, at(now));
            assert_eq!(syncing.wait_at_leader(ms(500), at(now)), ms(wait), "{now}");
        }
    }
}
