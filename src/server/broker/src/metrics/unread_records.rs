//! The oldest unread record of each group in each partition. Its timestamp stays the same while the
//! group does not move, so it is remembered. A scrape waits only for the places to which groups have moved,
//! and only for as long as memory and the page cache take. Slower reads happen between two scrapes.

use std::cell::OnceCell;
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

#[derive(Clone, Copy)]
struct Entry {
    /// Its index among the places of its scrape.
    index: usize,
    place: Place,
    record: NextRecord,
    /// The end of the partition when its leader was asked.
    end: Offset,
    asked_at: Instant,
}

/// Finds the entries of the last scrape. Places nearly always come in the same order as then.
struct Earlier {
    entries: Vec<Entry>,
    indexes: OnceCell<BTreeMap<Place, usize>>,
}

impl Earlier {
    fn get(&self, index: usize, place: Place) -> Option<&Entry> {
        if let Some(entry) = self.entries.get(index)
            && entry.place == place
        {
            return Some(entry);
        }

        let by_place = |entry: &Entry| (entry.place, entry.index);
        let indexes = self
            .indexes
            .get_or_init(|| self.entries.iter().map(by_place).collect());
        indexes.get(&place).map(|index| &self.entries[*index])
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
    known: Shared<Vec<Entry>>,
    /// The answers that have come since the last scrape.
    late_answers: Shared<BTreeMap<Place, Entry>>,
    /// Locked while leaders read between scrapes.
    slow_reading: Arc<Mutex<()>>,
}

impl UnreadRecords {
    pub(crate) fn new(runtime: &Runtime, own_logs: RecordTimes) -> UnreadRecords {
        UnreadRecords {
            own_logs,
            known: runtime.shared(Vec::new()),
            late_answers: runtime.shared(BTreeMap::new()),
            slow_reading: Arc::default(),
        }
    }

    /// The next record at each of `places`, which come with the end of their partition.
    pub(super) async fn at(
        &self,
        leaders: &Leaders<'_>,
        places: Vec<(Place, Offset)>,
        series_max: usize,
    ) -> Vec<NextRecord> {
        let earlier = Earlier {
            entries: self.known.with(|known| known.clone()).await,
            indexes: OnceCell::new(),
        };
        let late_answers = self.late_answers.with(std::mem::take).await;
        let now = leaders.runtime.clock.now();

        let mut known = Vec::with_capacity(places.len());
        let mut moved = Vec::new();
        let mut standing = Vec::new();
        for (index, (place, end)) in places.into_iter().enumerate() {
            let remembered = late_answers
                .get(&place)
                .or_else(|| earlier.get(index, place));
            let valid =
                remembered.filter(|entry| entry.record != NextRecord::Nothing || entry.end == end);

            let new = Entry {
                index,
                place,
                record: NextRecord::Unknown,
                end,
                asked_at: now,
            };
            let entry = valid.map_or(new, |entry| Entry {
                index,
                end,
                ..*entry
            });
            if valid.is_none() {
                moved.push(entry);
            } else if entry.record == NextRecord::Unknown
                || now.since(entry.asked_at) > REMEMBERED_FOR
            {
                standing.push(entry);
            }
            known.push(entry);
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
            known[answer.index] = answer;
        }

        self.ask_for_next_scrape(leaders, standing);
        let records = known.iter().map(|entry| entry.record).collect();
        self.known.with(|last| *last = known).await;
        records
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
