//! The partitions of a fetch, in the order in which they are answered, and the last answer for
//! each. A fetch session (KIP-227) keeps them between requests. A partition is never answered twice.
//!
//! A fetch reads only the partitions that are *due*. A partition stops being due when a read finds
//! it idle. It is due again when a request names it, when it wakes its waiters, or when all
//! partitions are reviewed.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_probe::always;
use milena_runtime::Runtime;
use milena_types::{LeaderEpoch, Offset, TopicId, TopicName};
use milena_wire::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use milena_wire::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use milena_wire::{Records, Str};

use crate::fetch::ahead_tags;
use crate::fetch::changes::Changes;
use crate::fetch::review::Review;
use crate::fetch::waiters::{Kind, Waiters, Watch};

/// The topic of a fetch request: a name up to version 12, an id later.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct NamedTopic {
    pub name: Str,
    pub id: TopicId,
}

/// The parameters for one partition. They do not refer to the memory of the request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PartitionFetch {
    pub partition: i32,
    /// The leader epoch that the client knows; -1: unknown.
    pub leader_epoch: LeaderEpoch,
    pub from: Offset,
    /// The end of the log of a follower. It is after `from` while the follower is still syncing.
    pub received_end: Offset,
    /// The epoch of the last record that the client has; -1: none.
    pub last_fetched: LeaderEpoch,
    /// The high watermark that a follower knows (KIP-1166); the largest offset if it sent none, -1
    /// if it knows none.
    pub high_watermark: Offset,
    /// The log start of a follower; -1: unknown.
    pub log_start: Offset,
    pub max_bytes: i32,
}

/// The offsets in the last answer for a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct LastAnswer {
    high_watermark: i64,
    log_start: i64,
}

/// A partition of a fetch.
pub(crate) struct Entry {
    pub topic: Arc<NamedTopic>,
    pub params: PartitionFetch,
    /// The name of the topic, once a read has found it.
    pub known_name: Option<TopicName>,
    /// `None` if it was not answered yet, or with an error.
    last_answer: Option<LastAnswer>,
    /// Its place in responses: the partition that was answered with records last comes last.
    position: u64,
    /// The number of the last request that is counted in the metrics of its topic.
    counted: u64,
    watch: Option<Watch>,
}

/// The index is compared first, because a name can be as long as a request and belong to a million
/// partitions.
type Key = (i32, Arc<NamedTopic>);

/// The partitions of a fetch, each once.
#[derive(Default)]
pub(crate) struct SessionPartitions {
    /// By a number that a partition keeps while it is in the session.
    entries: BTreeMap<u64, Entry>,
    numbers: BTreeMap<Key, u64>,
    /// The numbers of the partitions that are due, by position.
    due: BTreeMap<u64, u64>,
    /// The next number or position.
    next: u64,
    /// The number of requests so far.
    requests: u64,
    /// The numbers of the partitions that woke the session; `None` until it watches one.
    changes: Option<Arc<Changes<u64>>>,
    /// When and how all partitions were read last.
    last_review: Option<Review>,
    /// A name was too long for a topic.
    has_invalid_names: bool,
}

/// The length of the longest topic name.
const NAME_MAX: usize = 249;

impl From<&FetchPartition> for PartitionFetch {
    fn from(requested: &FetchPartition) -> PartitionFetch {
        PartitionFetch {
            partition: requested.partition,
            leader_epoch: LeaderEpoch(requested.current_leader_epoch),
            from: Offset(requested.fetch_offset),
            received_end: ahead_tags::log_end(&requested.unknown_tagged_fields)
                .unwrap_or(Offset(requested.fetch_offset)),
            last_fetched: LeaderEpoch(requested.last_fetched_epoch),
            high_watermark: Offset(requested.high_watermark),
            log_start: Offset(requested.log_start_offset),
            max_bytes: requested.partition_max_bytes,
        }
    }
}

impl SessionPartitions {
    /// The number of partitions.
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether a session may keep them: names that no topic can have would only take memory.
    pub(crate) fn is_worth_keeping(&self) -> bool {
        !self.has_invalid_names && self.len() > 0
    }

    /// Begins a read under the circumstances `current`. Returns the numbers of the partitions that are due,
    /// in the order in which they are answered.
    pub(crate) fn begin_read(&mut self, current: Review) -> Vec<u64> {
        if let Some(changes) = &self.changes {
            for number in changes.take() {
                // The client may have removed the partition since.
                if let Some(entry) = self.entries.get(&number) {
                    self.due.insert(entry.position, number);
                }
            }
        }

        if !self
            .last_review
            .as_ref()
            .is_some_and(|last| last.covers(&current))
        {
            self.last_review = Some(current);
            for (number, entry) in &self.entries {
                self.due.insert(entry.position, *number);
            }
        }

        self.due.values().copied().collect()
    }

    /// The partition with a number from [`SessionPartitions::begin_read`].
    pub(crate) fn entry(&self, number: u64) -> &Entry {
        &self.entries[&number]
    }

    /// Notes the name that the topic of a partition has.
    pub(crate) fn note_name(&mut self, number: u64, name: &TopicName) {
        self.entry_mut(number)
            .known_name
            .get_or_insert_with(|| name.clone());
    }

    /// Makes a partition due at its next change. Call it before each read: a change between the
    /// read and a later call would be missed.
    pub(crate) fn watch(&mut self, runtime: &Runtime, number: u64, kind: Kind, waiters: &Waiters) {
        let changes = self
            .changes
            .get_or_insert_with(|| Arc::new(Changes::new(runtime)));
        let watch = waiters.add_session(kind, changes, number);
        self.entry_mut(number).watch = Some(watch);
    }

    /// Notes that another read of a partition would have no result and no effect.
    pub(crate) fn set_idle(&mut self, number: u64) {
        let entry = &self.entries[&number];
        always!(entry.watch.is_some(), "an idle partition is watched");
        self.due.remove(&entry.position);
    }

    /// The number of requests since the last call for a partition, including those that skipped it.
    pub(crate) fn take_uncounted_requests(&mut self, number: u64) -> u64 {
        let requests = self.requests;
        let counted = std::mem::replace(&mut self.entry_mut(number).counted, requests);
        requests - counted
    }

    /// Waits until a partition has changed since the last read began.
    pub(crate) async fn until_changed(&self) {
        match &self.changes {
            Some(changes) => changes.until_any().await,
            None => std::future::pending().await,
        }
    }

    /// All partitions in the order in which they are answered.
    #[cfg(test)]
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Entry> {
        let mut entries: Vec<&Entry> = self.entries.values().collect();
        entries.sort_by_key(|entry| entry.position);
        entries.into_iter()
    }

    /// Adds or updates the partitions in `topics` and removes those in `forgotten`.
    pub(crate) fn update(&mut self, topics: &[FetchTopic], forgotten: &[ForgottenTopic]) {
        for topic in topics {
            self.has_invalid_names |= topic.topic.len() > NAME_MAX;

            // the name is copied, because it is a small part of the request
            let named = Arc::new(NamedTopic {
                name: topic.topic.detached(),
                id: topic.topic_id,
            });
            for partition in &topic.partitions {
                self.insert((partition.partition, named.clone()), partition.into());
            }
        }

        for topic in forgotten {
            let named = Arc::new(NamedTopic {
                name: topic.topic.clone(),
                id: topic.topic_id,
            });

            for partition in &topic.partitions {
                if let Some(number) = self.numbers.remove(&(*partition, named.clone()))
                    && let Some(entry) = self.entries.remove(&number)
                {
                    self.due.remove(&entry.position);
                }
            }
        }

        self.requests += 1;
    }

    /// Adds a partition at the end. One that is known keeps its place, and gets the new parameters.
    fn insert(&mut self, key: Key, params: PartitionFetch) {
        if let Some(&number) = self.numbers.get(&key) {
            let entry = self.entry_mut(number);
            entry.params = params;
            let position = entry.position;
            self.due.insert(position, number);
            return;
        }

        let number = self.next;
        self.next += 1;

        let (_, topic) = &key;
        let entry = Entry {
            topic: topic.clone(),
            params,
            known_name: None,
            last_answer: None,
            position: number,
            counted: self.requests,
            watch: None,
        };
        self.due.insert(entry.position, number);
        self.entries.insert(number, entry);
        self.numbers.insert(key, number);
    }

    fn entry_mut(&mut self, number: u64) -> &mut Entry {
        self.entries
            .get_mut(&number)
            .expect("every number has a partition")
    }

    /// Notes the answers. Partitions that were answered with records move to the end, as in Kafka,
    /// so that a partition that always has some does not fill every response.
    pub(crate) fn answered(&mut self, answered: &[FetchableTopicResponse]) {
        for topic in answered {
            let named = Arc::new(NamedTopic {
                name: topic.topic.clone(),
                id: topic.topic_id,
            });

            for data in &topic.partitions {
                let number = *self
                    .numbers
                    .get(&(data.partition_index, named.clone()))
                    .expect("only requested partitions are answered");
                let end = self.next;
                let entry = self.entry_mut(number);
                entry.last_answer = (data.error_code == 0).then_some(LastAnswer::of(data));

                if has_records(data) {
                    let position = std::mem::replace(&mut entry.position, end);
                    self.due.remove(&position);
                    self.due.insert(end, number);
                    self.next += 1;
                }
            }
        }
    }
}

impl Entry {
    /// Whether `data` must be sent: it differs from the last answer, or the client does not know
    /// that answer.
    pub(crate) fn must_send(&self, data: &PartitionData) -> bool {
        let known_high_watermark = self.params.high_watermark;
        let has_newer_high_watermark = known_high_watermark >= Offset::ZERO
            && known_high_watermark.get() < data.high_watermark;

        self.last_answer != Some(LastAnswer::of(data))
            || data.error_code != 0
            || has_records(data)
            || data.diverging_epoch.epoch >= 0
            || data.preferred_read_replica >= 0
            || has_newer_high_watermark
            // the follower may have failed to delete the records when it got the last answer
            || self.has_earlier_start(data)
    }

    /// Whether the log start has grown since the last answer to a follower. Then the fetch does not
    /// wait.
    pub(crate) fn starts_later(&self, data: &PartitionData) -> bool {
        self.has_earlier_start(data)
            && self
                .last_answer
                .is_some_and(|last| last.log_start < data.log_start_offset)
    }

    /// Whether the request is from a follower whose log starts before the one in `data`.
    fn has_earlier_start(&self, data: &PartitionData) -> bool {
        self.params.log_start >= Offset::ZERO && self.params.log_start.get() < data.log_start_offset
    }
}

impl LastAnswer {
    fn of(data: &PartitionData) -> LastAnswer {
        LastAnswer {
            high_watermark: data.high_watermark,
            log_start: data.log_start_offset,
        }
    }
}

fn has_records(data: &PartitionData) -> bool {
    data.records
        .as_ref()
        .is_some_and(|records| !Records::is_empty(records))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use milena_types::Uuid;
    use milena_world::SteppedWorld;

    use super::*;
    use crate::fetch::review::tests::review_at;

    fn topic(id: TopicId, partitions: &[(i32, i64)]) -> FetchTopic {
        let params = |(partition, from): &(i32, i64)| FetchPartition {
            partition: *partition,
            fetch_offset: *from,
            ..Default::default()
        };
        FetchTopic {
            topic_id: id,
            partitions: partitions.iter().map(params).collect(),
            ..Default::default()
        }
    }

    fn params(partitions: &SessionPartitions) -> Vec<(i32, i64)> {
        partitions
            .iter()
            .map(|entry| (entry.params.partition, entry.params.from.get()))
            .collect()
    }

    fn answer(partition: i32, high_watermark: i64, records: &'static str) -> PartitionData {
        PartitionData {
            partition_index: partition,
            high_watermark,
            log_start_offset: 0,
            records: Some(Records::from(Bytes::from_static(records.as_bytes()))),
            ..Default::default()
        }
    }

    fn note_answer(partitions: &mut SessionPartitions, data: PartitionData) {
        let of = FetchableTopicResponse {
            topic_id: Uuid::ONE,
            partitions: vec![data],
            ..Default::default()
        };
        partitions.answered(&[of]);
    }

    #[test]
    fn each_partition_is_kept_once_and_those_with_records_come_last() {
        let mut partitions = SessionPartitions::default();
        partitions.update(&[topic(Uuid::ONE, &[(0, 1), (1, 1), (2, 1), (0, 7)])], &[]);
        assert_eq!(
            params(&partitions),
            [(0, 7), (1, 1), (2, 1)],
            "the last entry counts, as in Kafka"
        );
        note_answer(&mut partitions, answer(0, 5, "records"));
        note_answer(&mut partitions, answer(1, 5, ""));
        assert_eq!(params(&partitions), [(1, 1), (2, 1), (0, 7)]);

        let forgotten = ForgottenTopic {
            topic_id: Uuid::ONE,
            partitions: vec![2, 9],
            ..Default::default()
        };
        partitions.update(&[topic(Uuid::ONE, &[(0, 8)])], &[forgotten]);
        assert_eq!(
            (params(&partitions), partitions.numbers.len()),
            (vec![(1, 1), (0, 8)], 2)
        );
    }

    #[test]
    fn an_idle_partition_is_read_only_if_it_changes_is_named_or_is_reviewed() {
        let world = SteppedWorld::new();
        let runtime = world.runtime();
        let waiters = [(); 3].map(|()| Waiters::new(&runtime));

        // Returns the partitions that were read, each with the requests that it counted.
        let fetch = |partitions: &mut SessionPartitions, named: &[(i32, i64)], millis| {
            partitions.update(&[topic(Uuid::ONE, named)], &[]);
            let mut read = Vec::new();
            for number in partitions.begin_read(review_at(millis)) {
                let index = partitions.entry(number).params.partition as usize;
                partitions.watch(&runtime, number, Kind::ConsumerFetch, &waiters[index]);
                partitions.set_idle(number);
                read.push((index, partitions.take_uncounted_requests(number)));
            }
            read
        };

        let session = &mut SessionPartitions::default();
        assert_eq!(fetch(session, &[(0, 0), (1, 0), (2, 0)], 0).len(), 3);
        assert!(fetch(session, &[], 1).is_empty());

        waiters[1].wake_all();
        assert_eq!(fetch(session, &[], 2), [(1, 2)]);
        assert_eq!(fetch(session, &[(2, 9)], 3), [(2, 3)]);
        assert_eq!(fetch(session, &[], 1_000), [(0, 4), (1, 2), (2, 1)]);
    }

    #[test]
    fn only_changes_are_sent() {
        let mut partitions = SessionPartitions::default();
        partitions.update(&[topic(Uuid::ONE, &[(0, 1)])], &[]);

        let must_send = |partitions: &SessionPartitions, data: &PartitionData| {
            partitions
                .iter()
                .next()
                .expect("there is one")
                .must_send(data)
        };

        assert!(
            must_send(&partitions, &answer(0, 5, "")),
            "there was no answer yet"
        );
        note_answer(&mut partitions, answer(0, 5, ""));
        assert!(!must_send(&partitions, &answer(0, 5, "")));
        assert!(
            must_send(&partitions, &answer(0, 6, ""))
                && must_send(&partitions, &answer(0, 5, "records"))
        );

        let raised = PartitionData {
            log_start_offset: 1,
            ..answer(0, 5, "")
        };
        assert!(must_send(&partitions, &raised));

        let refused = PartitionData {
            error_code: 6,
            ..answer(0, 5, "")
        };
        assert!(must_send(&partitions, &refused));
        note_answer(&mut partitions, refused);
        assert!(
            must_send(&partitions, &answer(0, 5, "")),
            "the error is gone"
        );
    }

    #[test]
    fn an_answer_that_a_follower_does_not_know_is_repeated() {
        let mut partitions = SessionPartitions::default();
        let mut of = topic(Uuid::ONE, &[(0, 5)]);
        of.partitions[0].high_watermark = 4;
        partitions.update(&[of.clone()], &[]);
        note_answer(&mut partitions, answer(0, 5, ""));
        assert!(
            partitions
                .iter()
                .all(|entry| entry.must_send(&answer(0, 5, "")))
        );
        of.partitions[0].high_watermark = 5;
        of.partitions[0].log_start_offset = 2;
        partitions.update(&[of], &[]);

        let starts_later = PartitionData {
            log_start_offset: 3,
            ..answer(0, 5, "")
        };
        note_answer(&mut partitions, starts_later.clone());
        assert!(
            partitions
                .iter()
                .all(|entry| entry.must_send(&starts_later)),
            "it has not deleted the records yet"
        );
    }
}
