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
/// A disk that takes longer gets no more records until it has synced all that it has.
const SYNC_TIME_MAX: Duration = Duration::from_millis(200);

/// The partitions that got records from one answer, and the ends of those records.
pub(crate) type Appended = BTreeMap<TopicIdPartition, (Arc<Partition>, Offset)>;

#[derive(Default)]
pub(crate) struct SyncingAnswers {
    /// With the time of their appends, the oldest first.
    answers: VecDeque<(Instant, Appended)>,
    /// How long the last answer took to become durable.
    sync_time: Duration,
}

impl SyncingAnswers {
    pub(crate) fn add(&mut self, appended: Appended, now: Instant) {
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

    /// Waits until the oldest answer is durable, or it is time to ask for more records.
    pub(crate) async fn pause(&mut self, runtime: &Runtime) {
        let Some((appended_at, oldest)) = self.answers.front() else {
            return;
        };

        let age = runtime.clock.now().since(*appended_at);
        let time_left = SYNC_TIME_MAX.saturating_sub(age);
        let pause = if self.answers.len() < ANSWERS_MAX {
            (self.sync_time.max(age) / FETCHES_PER_SYNC).max(PAUSE_MIN)
        } else {
            time_left
        };

        let durable = async {
            for (partition, end) in oldest.values() {
                partition.synced.until(|| !partition.is_syncing(*end)).await;
            }
        };
        if runtime.timeout(pause.min(time_left), durable).await.is_ok() {
            self.sync_time = runtime.clock.now().since(*appended_at);
            self.answers.pop_front();
            self.answers.retain(|(_, appended)| is_syncing(appended));
        } else if pause >= time_left {
            sometimes!("a follower's disk was too slow to fetch ahead");
            self.answers.clear();
        }
    }
}

fn is_syncing(appended: &Appended) -> bool {
    let mut partitions = appended.values();
    partitions.any(|(partition, end)| partition.is_syncing(*end))
}
