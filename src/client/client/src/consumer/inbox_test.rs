//! Tests of the inbox, with a random application, reader and membership.

use milena_batch::Record;
use milena_types::{
    HighWatermark, LastStableOffset, LogStartOffset, Offset, PartitionIndex, Timestamp, TopicName,
};
use proptest::prelude::*;

use super::*;

const SECOND: Duration = Duration::from_secs(1);

fn at(index: i32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new("t").unwrap(),
        partition: PartitionIndex(index),
    }
}

fn set(indexes: &[i32]) -> BTreeSet<TopicPartition> {
    indexes.iter().copied().map(at).collect()
}

fn position(offset: i64) -> Position {
    Position {
        offset: Offset(offset),
        epoch: LeaderEpoch(3),
    }
}

/// The records `from..to`, of which compaction has removed those in `removed`.
fn fetched(from: i64, to: i64, removed: &[i64]) -> Fetched {
    let record = |offset| Record {
        offset: Offset(offset),
        timestamp: Timestamp(0),
        key: None,
        value: None,
        headers: Vec::new(),
    };

    Fetched {
        records: (from..to)
            .filter(|offset| !removed.contains(offset))
            .map(record)
            .collect(),
        next_offset: Offset(to),
        high_watermark: HighWatermark(Offset(100)),
        last_stable_offset: LastStableOffset(Offset(90)),
        log_start_offset: LogStartOffset(Offset(0)),
    }
}

struct Test {
    inbox: Inbox,
    now: Instant,
}

impl Test {
    /// Partitions that start at offset 0, and an application that has seen that.
    fn new(partitions: &[i32]) -> Test {
        let mut test = Test {
            inbox: Inbox::new(1 << 20),
            now: Instant(0),
        };
        test.assign(partitions);
        assert!(matches!(test.event(), ConsumerEvent::Assigned(_)));
        assert!(test.inbox.next_batch(1, test.now).is_none());
        test
    }

    fn assign(&mut self, partitions: &[i32]) {
        self.inbox
            .assign(set(partitions), Start::Committed, self.now);
        for unknown in self.inbox.unknown() {
            self.inbox
                .found(&unknown.topic_partition, unknown.stamp, position(0));
        }
    }

    fn event(&mut self) -> ConsumerEvent {
        match self.inbox.next_batch(100, self.now) {
            Some(Item::Event(event)) => event,
            _ => panic!("expected an event"),
        }
    }

    /// Fetches `count` records for partition `index`.
    fn fetch(&mut self, index: i32, count: i64, removed: &[i64]) {
        let wanted = self
            .inbox
            .wanted()
            .into_iter()
            .find(|wanted| wanted.topic_partition == at(index))
            .unwrap();
        let from = wanted.from.offset.get();
        let epochs = vec![(wanted.from.offset, LeaderEpoch(3))];
        assert!(self.inbox.store(
            &wanted,
            fetched(from, from + count, removed),
            epochs,
            self.now
        ));
    }

    fn record(&mut self) -> Option<(i32, i64)> {
        match self.inbox.next_record(self.now)? {
            Item::Records(record) => Some((record.partition.get(), record.offset.get())),
            _ => panic!("expected a record"),
        }
    }

    fn processed(&mut self, index: i32) -> Option<i64> {
        self.inbox
            .positions_to_commit(UpTo::Processed, Selection::Changed)
            .get(&at(index))
            .map(|position| position.offset.get())
    }
}

#[test]
fn a_record_counts_as_processed_when_the_application_asks_for_the_next_one() {
    let mut test = Test::new(&[0]);
    test.fetch(0, 2, &[]);
    assert_eq!((test.record(), test.processed(0)), (Some((0, 0)), Some(0)));
    assert_eq!((test.record(), test.processed(0)), (Some((0, 1)), Some(1)));
    assert_eq!(
        test.inbox
            .positions_to_commit(UpTo::Received, Selection::Changed)[&at(0)],
        position(2),
        "`commit` includes the last record"
    );
    assert_eq!((test.record(), test.processed(0)), (None, Some(2)));
    test.inbox.committed(&at(0), position(2));
    assert_eq!(test.processed(0), None, "nothing new");
}

#[test]
fn markers_and_compacted_records_are_skipped_and_committed() {
    let mut test = Test::new(&[0]);
    test.fetch(0, 3, &[0, 2]);
    test.fetch(0, 2, &[3, 4]);
    assert_eq!(test.record(), Some((0, 1)));
    assert_eq!((test.record(), test.processed(0)), (None, Some(5)));
}

#[test]
fn a_position_is_committed_again_if_an_older_commit_may_still_arrive() {
    let mut test = Test::new(&[0, 1]);
    test.inbox.commit_unanswered(&at(1));
    for (at, position) in test
        .inbox
        .positions_to_commit(UpTo::Received, Selection::Changed)
    {
        test.inbox.committed(&at, position);
    }

    assert_eq!(
        test.inbox
            .positions_to_commit(UpTo::Received, Selection::Changed)
            .into_keys()
            .collect::<Vec<_>>(),
        [at(1)]
    );
}

#[test]
fn partitions_take_turns_after_each_fetched_chunk() {
    let mut test = Test::new(&[0, 1]);
    for index in [0, 0, 1] {
        test.fetch(index, 2, &[]);
    }
    let order: Vec<_> = std::iter::from_fn(|| test.record()).collect();
    assert_eq!(order, [(0, 0), (0, 1), (1, 0), (1, 1), (0, 2), (0, 3)]);
}

#[test]
fn a_seek_drops_what_was_fetched_and_what_is_being_fetched() {
    let mut test = Test::new(&[0]);
    test.fetch(0, 5, &[]);
    test.record();
    let late = test.inbox.wanted().remove(0);
    test.inbox.seek(&at(0), Start::At(position(50))).unwrap();
    assert!(
        !test
            .inbox
            .store(&late, fetched(5, 9, &[]), Vec::new(), test.now)
    );
    assert_eq!((test.record(), test.processed(0)), (None, Some(50)));
    test.fetch(0, 1, &[]);
    assert_eq!(test.record(), Some((0, 50)));
    assert!(test.inbox.seek(&at(7), Start::Reset).is_err());
}

#[test]
fn paused_partitions_keep_their_records_and_leave_room_for_others() {
    let mut test = Test::new(&[0, 1]);
    test.inbox.buffer_max = 1;
    test.fetch(0, 3, &[]);
    assert_eq!(test.record(), Some((0, 0)));
    test.inbox.pause(&at(0), true).unwrap();
    assert!(test.inbox.has_room());
    assert_eq!(test.inbox.wanted().len(), 1);
    test.fetch(1, 1, &[]);
    assert!(!test.inbox.has_room());
    assert_eq!((test.record(), test.record()), (Some((1, 0)), None));
    test.inbox.pause(&at(0), false).unwrap();
    assert_eq!(
        (test.record(), test.record(), test.record()),
        (Some((0, 1)), Some((0, 2)), None)
    );
    assert!(test.inbox.has_room());
}

#[test]
fn revoked_partitions_can_be_committed_until_the_application_goes_on() {
    let mut test = Test::new(&[0, 1]);
    test.fetch(0, 3, &[]);
    assert_eq!(test.record(), Some((0, 0)));
    test.inbox.revoke(set(&[0]), test.now);
    assert!(!test.inbox.is_released());
    assert_eq!(test.event(), ConsumerEvent::Revoked(vec![at(0)]));
    assert_eq!(
        (test.processed(0), test.inbox.is_released()),
        (Some(1), false)
    );
    assert!(
        test.inbox.next_batch(1, test.now).is_none(),
        "no more records of the revoked partition"
    );
    assert!(test.inbox.is_released());
    test.inbox.remove_revoked();
    assert_eq!(test.inbox.assigned(), [at(1)]);
}

#[test]
fn lost_partitions_are_told_once_and_cannot_be_committed() {
    let mut test = Test::new(&[0, 1, 2]);
    test.inbox.revoke(set(&[0]), test.now);
    assert_eq!(test.event(), ConsumerEvent::Revoked(vec![at(0)]));
    test.inbox.revoke(set(&[1]), test.now);
    test.inbox.lose(set(&[0, 1, 2]), test.now);
    assert_eq!(
        test.inbox
            .positions_to_commit(UpTo::Received, Selection::Changed),
        BTreeMap::new()
    );
    assert_eq!(test.event(), ConsumerEvent::Lost(vec![at(1), at(2)]));
    assert!(!test.inbox.is_released());
    assert!(test.inbox.next_batch(1, test.now).is_none());
    assert!(test.inbox.is_released());
}

#[test]
fn an_error_of_a_partition_comes_after_its_records() {
    let mut test = Test::new(&[0, 1]);
    test.fetch(0, 1, &[]);
    let wanted = test.inbox.wanted().remove(0);
    test.inbox
        .fault(&at(0), wanted.stamp, ConsumerError::Closed, test.now);
    assert_eq!(
        test.inbox.wanted().len(),
        1,
        "the partition waits for the application"
    );
    assert_eq!(test.record(), Some((0, 0)));
    assert!(matches!(
        test.inbox.next_record(test.now),
        Some(Item::Error(_))
    ));
    assert!(test.inbox.take_request());
    assert_eq!(test.inbox.wanted().len(), 2, "the next call tries again");
}

#[test]
fn a_recreated_topic_is_read_from_its_beginning() {
    let mut test = Test::new(&[0]);
    let old = TopicId::from_entropy(1, 1);
    let new = TopicId::from_entropy(2, 2);
    test.inbox.identify(&at(0), old);
    test.fetch(0, 3, &[]);
    test.inbox.identify(&at(0), old);
    assert_eq!(test.record(), Some((0, 0)));
    test.inbox.identify(&at(0), new);
    assert_eq!(
        (test.record(), test.processed(0)),
        (None, None),
        "the old position means nothing now"
    );
    assert_eq!(
        test.inbox.unknown()[0].start,
        Start::Find(OffsetSpec::Earliest)
    );
}

#[test]
fn an_application_is_overdue_only_while_it_has_something_to_do() {
    let mut test = Test::new(&[0]);
    test.now = test.now.after(SECOND * 9);
    assert_eq!(test.inbox.overdue_at(SECOND), None, "it waits for records");
    test.fetch(0, 2, &[]);
    assert_eq!(test.inbox.overdue_at(SECOND), Some(test.now.after(SECOND)));
    test.now = test.now.after(SECOND / 2);
    test.record();
    assert_eq!(test.inbox.overdue_at(SECOND), Some(test.now.after(SECOND)));
}

#[derive(Clone, Debug)]
enum Step {
    Fetch(i32, i64),
    Record,
    Batch(usize),
    Pause(i32, bool),
    Revoke(i32),
    /// All partitions are lost, and come back at offset 0.
    Lose,
    Look,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..3i32, 0..5i64).prop_map(|(index, count)| Step::Fetch(index, count)),
        6 => Just(Step::Record),
        3 => (1..4usize).prop_map(Step::Batch),
        1 => (0..3i32, any::<bool>()).prop_map(|(index, pause)| Step::Pause(index, pause)),
        1 => (0..3i32).prop_map(Step::Revoke),
        1 => Just(Step::Lose),
        2 => Just(Step::Look),
    ]
}

proptest! {
    #[test]
    fn each_record_comes_once_and_in_order(steps in prop::collection::vec(step(), 1..80)) {
        let mut test = Test::new(&[0, 1, 2]);
        let mut next = [0i64; 3];
        let mut ends = [0i64; 3];
        let mut revoked = [false; 3];
        for step in steps {
            let taken: Vec<(i32, i64)> = match step {
                Step::Fetch(index, count) => {
                    let all_wanted = test.inbox.wanted();
                    if all_wanted.iter().any(|wanted| wanted.topic_partition == at(index)) {
                        test.fetch(index, count, &[]);
                        ends[index as usize] += count;
                    }
                    continue;
                }
                Step::Pause(index, pause) => {
                    drop(test.inbox.pause(&at(index), pause));
                    continue;
                }
                Step::Revoke(index) => {
                    if !revoked[index as usize] {
                        revoked[index as usize] = true;
                        test.inbox.revoke(set(&[index]), test.now);
                    }
                    continue;
                }
                Step::Lose => {
                    test.inbox.lose(set(&[0, 1, 2]), test.now);
                    test.assign(&[0, 1, 2]);
                    next = [0; 3];
                    ends = [0; 3];
                    revoked = [false; 3];
                    continue;
                }
                Step::Look => {
                    let positions =
                        test.inbox.positions_to_commit(UpTo::Received, Selection::Changed);
                    for (at, position) in positions {
                        prop_assert_eq!(position.offset.get(), next[at.partition.get() as usize]);
                    }
                    continue;
                }
                Step::Record => match test.inbox.next_record(test.now) {
                    Some(Item::Records(record)) => {
                        vec![(record.partition.get(), record.offset.get())]
                    }
                    _ => continue,
                },
                Step::Batch(most) => match test.inbox.next_batch(most, test.now) {
                    Some(Item::Records(batch)) => {
                        let index = batch.partition.partition.get();
                        batch.records.iter().map(|record| (index, record.offset.get())).collect()
                    }
                    _ => continue,
                },
            };
            for (index, offset) in taken {
                prop_assert!(!revoked[index as usize], "a record of a revoked partition");
                prop_assert_eq!(offset, next[index as usize]);
                next[index as usize] += 1;
            }
        }
        for index in 0..3 {
            drop(test.inbox.pause(&at(index), false));
        }
        while let Some(item) = test.inbox.next_record(test.now) {
            if let Item::Records(record) = item {
                next[record.partition.get() as usize] += 1;
            }
        }
        for index in 0..3 {
            prop_assert!(revoked[index] || next[index] == ends[index], "no record is left");
        }
        prop_assert_eq!(test.inbox.buffered, 0);
        prop_assert!(test.inbox.is_released());
    }
}
