//! The answers of a leader whose records a follower has appended, and is still syncing.
//!
//! If a fetcher waited for each sync, a new record would wait for the sync of its predecessors
//! before it was even sent. So the fetcher goes on a few times during a sync. These fetches do not
//! wait at the leader, because the connection must be free to report the end of the sync.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use milena_probe::sometimes;
use milena_runtime::Runtime;
use milena_types::{Instant, Offset, TopicIdPartition};

use crate::partition::Partition;

const FETCHES_PER_SYNC: u32 = 4;
/// A disk that syncs faster than this gains nothing from further fetches.
const PAUSE_MIN: Duration = Duration::from_millis(1);
/// Limits the unsynced bytes of a follower that catches up.
const ANSWERS_MAX: usize = 8;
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
}

impl SyncingAnswers {
    pub(crate) fn add(&mut self, appended: SyncingEnds, now: Instant) {
        if !appended.is_empty() {
            self.answers.push_back((now, appended));
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.answers.is_empty()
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

    /// Waits until the oldest answer is durable, or it is time to ask for more records. Returns false
    /// if it gave up on all answers after `longest`.
    pub(crate) async fn pause(&mut self, runtime: &Runtime, longest: Duration) -> bool {
        let Some((appended_at, oldest)) = self.answers.front() else {
            return true;
        };

        let until_fetch = self.until_next_fetch(runtime.clock.now().since(*appended_at));
        let durable = async {
            for (partition, end) in oldest.values() {
                partition.synced.until(|| !partition.is_syncing(*end)).await;
            }
        };
        let is_durable = runtime
            .timeout(until_fetch.unwrap_or(longest), durable)
            .await
            .is_ok();
        if !is_durable && until_fetch.is_some() {
            return true;
        }

        self.sync_time = runtime.clock.now().since(*appended_at);
        self.answers.pop_front();
        self.answers
            .retain(|(_, appended)| is_durable && is_syncing(appended));
        sometimes!(
            "a fetcher gave up the answers that it was syncing",
            !is_durable
        );
        is_durable
    }

    /// The time to the next fetch, when the oldest answer has been syncing for `age`. `None` if
    /// that fetch waits for the sync.
    fn until_next_fetch(&self, age: Duration) -> Option<Duration> {
        // The report of a sync waits for the fetch that is under way, so that must be much shorter.
        let is_worth_it = self.sync_time > PAUSE_MIN.max(2 * self.round_trip?);
        let expected = self.sync_time.max(age);
        let has_room = self.answers.len() < ANSWERS_MAX && expected < SYNC_TIME_MAX;

        (is_worth_it && has_room).then(|| PAUSE_MIN.max(expected / FETCHES_PER_SYNC))
    }
}

fn is_syncing(appended: &SyncingEnds) -> bool {
    let mut partitions = appended.values();
    partitions.any(|(partition, end)| partition.is_syncing(*end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_fetches_during_a_sync_only_if_that_can_help() {
        let ms = Duration::from_millis;
        for (why, sync_time, round_trip, age, answers, pause) in [
            ("a usual sync", 16, 1, 0, 1, Some(4)),
            ("a late sync", 16, 1, 40, 1, Some(10)),
            ("a fast disk", 1, 0, 0, 1, None),
            ("a distant leader", 16, 20, 0, 1, None),
            ("a slow disk", 400, 1, 0, 1, None),
            ("a disk that hangs", 16, 1, 300, 1, None),
            ("a backlog", 16, 1, 0, ANSWERS_MAX, None),
        ] {
            let syncing = SyncingAnswers {
                answers: vec![(Instant(0), SyncingEnds::new()); answers].into(),
                sync_time: ms(sync_time),
                round_trip: Some(ms(round_trip)),
            };
            assert_eq!(syncing.until_next_fetch(ms(age)), pause.map(ms), "{why}");
        }
    }
}
