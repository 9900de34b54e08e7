//! The oldest unread record of each group in each partition. Its timestamp stays the same while the
//! group does not move, so it is remembered, and a scrape asks the leaders only for new positions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::{Runtime, Shared};
use milena_security::acl::Access;
use milena_types::{Instant, NodeId, Offset, PartitionIndex, Timestamp, TopicId};
use milena_wire::Str;
use milena_wire::record_times::{self, NextRecord, Position};

use super::lag::LagSource;
use super::questions::{Questions, Target};
use crate::record_times::{ESTIMATE_AGE_MAX_MS, RecordTimes};
use crate::snapshot::Snapshot;

/// Retention or compaction may remove a record, so its leader is asked again after this time.
const REMEMBERED_FOR: Duration = Duration::from_secs(300);

/// Where a group goes on in a partition.
pub(super) type Place = (TopicId, PartitionIndex, Offset);

/// What is known about the places of the last scrape, sorted by place.
pub(super) struct Known(Vec<Entry>);

#[derive(Clone, Copy)]
struct Entry {
    place: Place,
    record: NextRecord,
    /// The end of the partition when its leader was asked.
    end: Offset,
    asked_at: Instant,
}

impl Entry {
    /// Whether its leader must be asked.
    fn is_due(&self, now: Instant, wall: Timestamp) -> bool {
        let Some(age_ms) = self.record.age_ms(wall) else {
            return true;
        };

        // The answer for a young record may have been an estimate.
        let since_answer = now.since(self.asked_at);
        let past_estimates = age_ms.checked_sub(ESTIMATE_AGE_MAX_MS);
        let has_aged = past_estimates.is_some_and(|ms| Duration::from_millis(ms) < since_answer);
        has_aged || since_answer > REMEMBERED_FOR
    }
}

impl Known {
    pub(super) fn record_at(&self, place: Place) -> NextRecord {
        self.get(place)
            .map_or(NextRecord::Unknown, |entry| entry.record)
    }

    fn get(&self, place: Place) -> Option<&Entry> {
        let index = self.0.binary_search_by_key(&place, |entry| entry.place);
        index.ok().map(|index| &self.0[index])
    }
}

/// The memory of one broker's scrapes.
pub(crate) struct UnreadRecords {
    own_logs: RecordTimes,
    known: Shared<Arc<Known>>,
}

impl UnreadRecords {
    pub(crate) fn new(runtime: &Runtime, own_logs: RecordTimes) -> UnreadRecords {
        UnreadRecords {
            own_logs,
            known: runtime.shared(Arc::new(Known(Vec::new()))),
        }
    }

    /// The next record at each of `places`, which come with the end of their partition.
    pub(super) async fn at(
        &self,
        source: &LagSource<'_>,
        mut places: Vec<(Place, Offset)>,
    ) -> Arc<Known> {
        places.sort_unstable();
        places.dedup();
        let earlier = self.known.with_now(|known| known.clone());
        let now = source.runtime.clock.now();
        let wall = source.runtime.clock.wall();

        // A leader may not have the time for all. It answers first for the groups that stand still,
        // and of those for the ones that have waited longest.
        let mut entries = Vec::with_capacity(places.len());
        let mut to_ask = BTreeSet::new();
        for (place, end) in places {
            let new = Entry {
                place,
                record: NextRecord::Unknown,
                end,
                asked_at: now,
            };
            let mut entry = earlier.get(place).copied().unwrap_or(new);
            if entry.record == NextRecord::Nothing && entry.end != end {
                entry = new;
            }

            if entry.is_due(now, wall) {
                entry.end = end;
                to_ask.insert((entry.asked_at, entries.len()));
            }
            entries.push(entry);
        }

        let to_ask = to_ask.into_iter().map(|(_, index)| index);
        for (index, record) in self.ask_leaders(source, &entries, to_ask).await {
            if record != NextRecord::Unknown {
                entries[index].record = record;
                entries[index].asked_at = now;
            }
        }

        let known = Arc::new(Known(entries));
        self.known.with_now(|last| *last = known.clone());
        known
    }

    /// The answers that come in time, each with its index among the `entries`.
    async fn ask_leaders(
        &self,
        source: &LagSource<'_>,
        entries: &[Entry],
        to_ask: impl Iterator<Item = usize>,
    ) -> Vec<(usize, NextRecord)> {
        let mut by_leader: BTreeMap<NodeId, (Vec<usize>, Vec<Position>)> = BTreeMap::new();
        for index in to_ask {
            if let Some((leader, position)) = locate(source.snapshot, entries[index].place) {
                let (indexes, positions) = by_leader.entry(leader).or_default();
                indexes.push(index);
                positions.push(position);
            }
        }

        let own = by_leader.remove(&source.node_id);
        let questions = Questions::new(source.runtime);
        for (leader, (indexes, positions)) in by_leader {
            let connections = source.connections.clone();
            let question = async move {
                let request = record_times::request(&positions);
                let response = connections.call(leader, &request).await.ok()?;
                Some(indexes.into_iter().zip(record_times::records(&response)?))
            };
            questions.ask(source.turns, Target::Broker(leader), Box::pin(question));
        }

        let mut answers = Vec::new();
        if let Some((indexes, positions)) = own {
            let open = Access::OPEN;
            let records = self.own_logs.find(source.snapshot, &open, &positions).await;
            answers.extend(indexes.into_iter().zip(records));
        }
        answers.extend(questions.answers().await.into_iter().flatten());
        answers
    }
}

/// The leader of `place`, and how a request names the place.
fn locate(snapshot: &Snapshot, (topic_id, partition, offset): Place) -> Option<(NodeId, Position)> {
    let topic = snapshot.image.topic_by_id(topic_id)?;
    let position = Position {
        topic: Str::from(&topic.name),
        partition,
        offset,
    };
    Some((topic.partition(partition)?.leader?, position))
}
