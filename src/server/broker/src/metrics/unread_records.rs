//! The oldest unread record of each group in each partition. Its timestamp stays the same while the
//! group does not move, so it is remembered. A scrape waits only for the places to which groups have moved,
//! and only for as long as memory and the page cache take. Slower reads happen between two scrapes.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_runtime::sync::Mutex;
use milena_runtime::{BoxFuture, Runtime, Shared};
use milena_security::acl::Access;
use milena_types::{Instant, NodeId, Offset, PartitionIndex, TopicId};
use milena_wire::Str;
use milena_wire::record_times::{self, NextRecord, Position};

use super::questions::{Questions, Target, Turns};
use crate::coordinators::broker_connections::BrokerConnections;
use crate::record_times::{READING_MAX, RecordTimes};
use crate::snapshot::Snapshot;

/// A record may be deleted, so its leader is asked again after this time. That costs it no read.
const REMEMBERED_FOR: Duration = Duration::from_secs(30);

/// How long a leader may read while a scrape waits.
const QUICK_READING: Duration = Duration::from_millis(10);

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

impl Known {
    pub(super) fn record_at(&self, place: Place) -> NextRecord {
        self.get(place)
            .map_or(NextRecord::Unknown, |entry| entry.record)
    }

    fn get(&self, place: Place) -> Option<&Entry> {
        self.index_of(place).map(|index| &self.0[index])
    }

    fn index_of(&self, place: Place) -> Option<usize> {
        let found = self.0.binary_search_by_key(&place, |entry| entry.place);
        found.ok()
    }
}

/// How a scrape reaches the leaders of partitions.
pub(super) struct Leaders<'a> {
    pub(super) runtime: &'a Runtime,
    pub(super) node_id: NodeId,
    pub(super) snapshot: &'a Arc<Snapshot>,
    pub(super) connections: &'a Arc<BrokerConnections>,
    pub(super) turns: &'a Turns,
}

/// The memory of one broker's scrapes.
pub(crate) struct UnreadRecords {
    own_logs: RecordTimes,
    known: Shared<Arc<Known>>,
    /// The answers that have come since the last scrape.
    late_answers: Shared<BTreeMap<Place, Entry>>,
    /// Locked while leaders read between scrapes.
    slow_reading: Arc<Mutex<()>>,
}

impl UnreadRecords {
    pub(crate) fn new(runtime: &Runtime, own_logs: RecordTimes) -> UnreadRecords {
        UnreadRecords {
            own_logs,
            known: runtime.shared(Arc::new(Known(Vec::new()))),
            late_answers: runtime.shared(BTreeMap::new()),
            slow_reading: Arc::default(),
        }
    }

    /// The next record at each of `places`, which come with the end of their partition.
    pub(super) async fn at(
        &self,
        leaders: &Leaders<'_>,
        mut places: Vec<(Place, Offset)>,
        series_max: usize,
    ) -> Arc<Known> {
        places.sort_unstable();
        places.dedup();
        let earlier = self.known.with(|known| known.clone()).await;
        let late_answers = self.late_answers.with(std::mem::take).await;
        let now = leaders.runtime.clock.now();

        let mut known = Known(Vec::with_capacity(places.len()));
        let mut moved = Vec::new();
        let mut standing = Vec::new();
        for (place, end) in places {
            let remembered = late_answers.get(&place).or_else(|| earlier.get(place));
            let valid =
                remembered.filter(|entry| entry.record != NextRecord::Nothing || entry.end == end);

            let new = Entry {
                place,
                record: NextRecord::Unknown,
                end,
                asked_at: now,
            };
            let entry = valid.map_or(new, |entry| Entry { end, ..*entry });
            if valid.is_none() {
                moved.push(entry);
            } else if entry.record == NextRecord::Unknown
                || now.since(entry.asked_at) > REMEMBERED_FOR
            {
                standing.push(entry);
            }
            known.0.push(entry);
        }

        // The report has no room for the others. They get their turn once they stand still.
        moved.sort_by_key(|entry| Reverse(entry.end.get().saturating_sub(entry.place.2.get())));
        moved.truncate(series_max);
        let questions = Questions::new(leaders.runtime);
        for (leader, question) in self.questions(leaders, moved, QUICK_READING) {
            let question = async move { Some(question.await) };
            questions.ask(leaders.turns, Target::Broker(leader), Box::pin(question));
        }
        for answer in questions.answers().await.into_iter().flatten() {
            let index = known.index_of(answer.place).expect("it was asked for");
            known.0[index] = answer;
        }

        self.ask_for_next_scrape(leaders, standing);
        let known = Arc::new(known);
        self.known.with(|last| *last = known.clone()).await;
        known
    }

    fn ask_for_next_scrape(&self, leaders: &Leaders<'_>, mut entries: Vec<Entry>) {
        let Ok(turn) = self.slow_reading.clone().try_lock_owned() else {
            return;
        };
        let turn = Arc::new(turn);

        // A leader may not have the time for all.
        entries.sort_by_key(|entry| entry.asked_at);
        let questions = Questions::<()>::new(leaders.runtime);
        for (leader, question) in self.questions(leaders, entries, READING_MAX) {
            let late_answers = self.late_answers.clone();
            let turn = turn.clone();
            let question = async move {
                let answers = question.await.into_iter().map(|entry| (entry.place, entry));
                late_answers.with(|all| all.extend(answers)).await;
                drop(turn);
                None
            };
            questions.ask(leaders.turns, Target::Broker(leader), Box::pin(question));
        }
    }

    /// For each leader, the question about its `entries`. It gives those that have got an answer.
    fn questions(
        &self,
        leaders: &Leaders<'_>,
        entries: Vec<Entry>,
        reading: Duration,
    ) -> Vec<(NodeId, BoxFuture<'static, Vec<Entry>>)> {
        let mut by_leader: BTreeMap<NodeId, (Vec<Entry>, Vec<Position>)> = BTreeMap::new();
        for entry in entries {
            if let Some((leader, position)) = locate(leaders.snapshot, entry.place) {
                let (entries, positions) = by_leader.entry(leader).or_default();
                entries.push(entry);
                positions.push(position);
            }
        }

        let asked_at = leaders.runtime.clock.now();
        let mut questions: Vec<(NodeId, BoxFuture<'static, _>)> = Vec::new();
        for (leader, (entries, positions)) in by_leader {
            let own_logs = (leader == leaders.node_id).then(|| self.own_logs.clone());
            let snapshot = leaders.snapshot.clone();
            let connections = leaders.connections.clone();

            let question = async move {
                let records = match own_logs {
                    Some(logs) => {
                        logs.find(&snapshot, &Access::OPEN, &positions, reading)
                            .await
                    }
                    None => ask_leader(&connections, leader, &positions, reading).await,
                };

                let mut answered = Vec::new();
                for (entry, record) in entries.into_iter().zip(records) {
                    if record != NextRecord::Unknown {
                        answered.push(Entry {
                            record,
                            asked_at,
                            ..entry
                        });
                    }
                }
                answered
            };
            questions.push((leader, Box::pin(question)));
        }
        questions
    }
}

/// No records if `leader` does not answer.
async fn ask_leader(
    connections: &BrokerConnections,
    leader: NodeId,
    positions: &[Position],
    reading: Duration,
) -> Vec<NextRecord> {
    let mut request = record_times::request(positions);
    request.timeout_ms = i32::try_from(reading.as_millis()).unwrap_or(i32::MAX);

    let response = connections.call(leader, &request).await.ok();
    let records = response.as_ref().and_then(record_times::records);
    records.unwrap_or_default()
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
