//! The share coordinator, over a log that is encoded, pruned and replayed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_machine::{Decide, Now};
use milena_types::{ErrorCode, Instant, Offset, PartitionIndex, Timestamp};
use milena_wire::KeyValue;
use milena_wire::messages::read_share_group_state_request::ReadShareGroupStateRequest;
use milena_wire::messages::write_share_group_state_request::WriteShareGroupStateRequest;
use milena_wire::share_record::ShareRecord;
use proptest::prelude::*;

use super::batches::normalize;
use super::entry::BATCHES_MAX;
use super::*;

const INTERVAL: Duration = Duration::from_secs(300);
const SETTINGS: Settings = Settings {
    updates_per_snapshot: 3,
    cold_snapshot_interval: INTERVAL,
    prune_interval: INTERVAL,
};

struct World {
    core: ShareStates,
    log: Vec<KeyValue>,
    log_start: usize,
    checked_topics: usize,
    /// The first offset and the end of each reported loss.
    losses: Vec<(i64, i64)>,
    now: Now,
}

impl World {
    fn new() -> World {
        let now = Now {
            monotonic: Instant(0),
            wall: Timestamp(1_000),
        };
        let mut core = ShareStates::new(SETTINGS);
        core.activate(now);
        World {
            core,
            log: Vec::new(),
            log_start: 0,
            checked_topics: 0,
            losses: Vec::new(),
            now,
        }
    }

    /// With partition 0 initialized in state epoch 1, at offset 0.
    fn initialized() -> World {
        let mut world = World::new();
        world.initialize(0, 1, 0).unwrap();
        world
    }

    fn ask(&mut self, partition: i32, operation: Operation) -> Result<StoredState, ErrorCode> {
        let request = Request::Operate(key(partition), operation);
        let mut outcome = self.core.decide(0, request, self.now);
        let (_, answer) = outcome.replies.remove(0);
        self.commit(outcome);
        answer.map_err(|error| error.code)
    }

    fn initialize(&mut self, partition: i32, epoch: i32, start: i64) -> Result<(), ErrorCode> {
        let operation = Operation::Initialize {
            state_epoch: epoch,
            start_offset: start,
            leader_epoch: None,
        };
        self.ask(partition, operation).map(drop)
    }

    fn read(&mut self, leader_epoch: i32) -> Result<StoredState, ErrorCode> {
        self.ask(0, read(leader_epoch, &[]))
    }

    fn write(&mut self, write: StateWrite) -> Result<(), ErrorCode> {
        self.ask(0, Operation::Write(write)).map(drop)
    }

    /// The newest leader of a log reads the state, and finishes all records below `end`.
    fn work_until(&mut self, log_epochs: &[(i32, i64)], end: i64) {
        let (leader_epoch, _) = *log_epochs.last().unwrap();
        self.ask(0, read(leader_epoch, log_epochs)).unwrap();
        let progress = StateWrite {
            leader_epoch,
            ..write(end, &[])
        };
        self.write(progress).unwrap();
        self.fail_over();
    }

    fn wait_an_interval(&mut self) {
        self.now.monotonic = self.now.monotonic.after(INTERVAL);
        while self.core.next_deadline().unwrap() <= self.now.monotonic {
            let outcome = self.core.expire(self.now);
            self.commit(outcome);
        }
    }

    fn commit(&mut self, outcome: StatesOutcome) {
        for record in outcome.records {
            self.core.apply(&record, Offset(self.log.len() as i64));
            self.log.push(record.encode(0).unwrap());
        }

        for job in outcome.jobs {
            match job {
                Job::Prune(offset) => self.log_start = offset.get() as usize,
                Job::CheckTopics(topics) => self.checked_topics += topics.len(),
                Job::ReportLoss(_, offsets) => self.losses.push((offsets.start, offsets.end)),
            }
        }
    }

    /// Replaces the core by one that has replayed the log, and checks that nothing is lost.
    fn fail_over(&mut self) {
        let mut replayed = ShareStates::new(SETTINGS);
        for (offset, stored) in self.log.iter().enumerate().skip(self.log_start) {
            let record = ShareRecord::decode(&stored.key, stored.value.as_ref()).unwrap();
            replayed.apply(&record, Offset(offset as i64));
        }
        assert_eq!(self.core.compare(&replayed), Ok(()));

        replayed.activate(self.now);
        self.core = replayed;
    }

    fn record_names(&self) -> Vec<&'static str> {
        let name = |stored: &KeyValue| ShareRecord::decode(&stored.key, None).unwrap().name();
        self.log[self.log_start..].iter().map(name).collect()
    }
}

fn key(partition: i32) -> ShareKey {
    ShareKey::parse(&format!("a:b:AAAAAAAAAAAAAAAAAAAABQ:{partition}")).unwrap()
}

fn batch(first_offset: i64, last_offset: i64, state: i8, count: i16) -> StateBatch {
    StateBatch {
        first_offset,
        last_offset,
        delivery_state: state,
        delivery_count: count,
    }
}

fn read(leader_epoch: i32, log_epochs: &[(i32, i64)]) -> Operation {
    let starts = log_epochs
        .iter()
        .map(|&(epoch, offset)| EpochStart { epoch, offset });
    Operation::Read {
        leader_epoch,
        log_epochs: starts.collect(),
    }
}

fn write(start_offset: i64, batches: &[StateBatch]) -> StateWrite {
    StateWrite {
        state_epoch: 1,
        leader_epoch: 0,
        start_offset,
        delivery_complete_count: 0,
        batches: batches.to_vec(),
    }
}

#[test]
fn a_key_can_have_colons_in_its_group() {
    assert_eq!(&*key(7).group_id, "a:b");
    assert_eq!(key(7).partition, PartitionIndex(7));
    assert_eq!(key(7).to_string(), "a:b:AAAAAAAAAAAAAAAAAAAABQ:7");
}

#[test]
fn only_an_initialized_state_can_be_read_or_written() {
    let mut world = World::new();
    assert_eq!(world.read(0), Err(ErrorCode::InvalidRequest));
    assert_eq!(world.write(write(0, &[])), Err(ErrorCode::InvalidRequest));
    assert_eq!(world.ask(0, Operation::Summary), Ok(StoredState::default()));
    assert!(world.ask(0, Operation::Delete).is_ok());
    assert!(world.log.is_empty());

    world.initialize(0, 1, 5).unwrap();
    assert_eq!(world.read(0).unwrap().start_offset, 5);

    world.ask(0, Operation::Delete).unwrap();
    world.fail_over();
    assert_eq!(world.read(0), Err(ErrorCode::InvalidRequest));
}

#[test]
fn a_read_fences_former_leaders_even_after_a_reset_and_a_pruning() {
    let mut world = World::initialized();
    world.read(7).unwrap();
    assert_eq!(
        world.write(write(1, &[])),
        Err(ErrorCode::FencedLeaderEpoch)
    );

    world.initialize(0, 2, 0).unwrap();
    world.wait_an_interval();
    world.fail_over();
    assert_eq!(world.record_names(), ["ShareSnapshot"]);
    assert_eq!(world.read(6), Err(ErrorCode::FencedLeaderEpoch));
}

#[test]
fn only_a_higher_state_epoch_resets_a_state_that_is_in_use() {
    let mut world = World::initialized();
    world.write(write(9, &[])).unwrap();

    assert_eq!(world.initialize(0, 0, 0), Err(ErrorCode::FencedStateEpoch));
    assert_eq!(world.initialize(0, 1, 0), Ok(()));
    assert_eq!(world.read(0).unwrap().start_offset, 9);

    world.initialize(0, 2, 3).unwrap();
    assert_eq!(world.write(write(9, &[])), Err(ErrorCode::FencedStateEpoch));
    assert_eq!(world.read(0).unwrap().start_offset, 3);
}

#[test]
fn an_unused_state_can_be_reset_in_its_own_epoch() {
    let mut world = World::initialized();
    world.initialize(0, 1, 5).unwrap();
    world.initialize(0, 1, UNKNOWN_OFFSET).unwrap();
    assert_eq!(world.read(0).unwrap().start_offset, 5);

    world.initialize(0, 1, 7).unwrap();
    assert_eq!(world.read(0).unwrap().start_offset, 5);
}

#[test]
fn a_write_for_a_deleted_group_does_not_reach_its_successor() {
    let mut world = World::initialized();
    world.ask(0, Operation::Delete).unwrap();
    world.initialize(0, 0, UNKNOWN_OFFSET).unwrap();
    assert_eq!(world.write(write(9, &[])), Err(ErrorCode::FencedStateEpoch));
}

#[test]
fn a_late_write_takes_nothing_back() {
    let mut world = World::initialized();
    let newer = StateWrite {
        delivery_complete_count: 2,
        ..write(4, &[batch(5, 6, ACKNOWLEDGED, 2)])
    };
    world.write(newer).unwrap();
    world.write(write(0, &[batch(0, 7, AVAILABLE, 1)])).unwrap();

    let state = world.read(0).unwrap();
    assert_eq!(state.start_offset, 4);
    assert_eq!(state.delivery_complete_count, 2);
    assert_eq!(
        state.batches,
        [
            batch(4, 4, AVAILABLE, 1),
            batch(5, 6, ACKNOWLEDGED, 2),
            batch(7, 7, AVAILABLE, 1)
        ]
    );
}

#[test]
fn a_state_forgets_the_records_that_the_log_has_lost() {
    let released = batch(20, 21, AVAILABLE, 1);
    let accepted_until = |last| batch(22, last, ACKNOWLEDGED, 1);

    for (kept, start, finished, batches) in [
        (10, 10, 0, vec![]),
        (22, 20, 0, vec![released]),
        (29, 20, 7, vec![released, accepted_until(28)]),
    ] {
        let mut world = World::initialized();
        let progress = write(20, &[released, accepted_until(29)]);
        world.write(progress.clone()).unwrap();

        // Neither leaders that only read nor snapshots hide the loss.
        for leader_epoch in 1..=5 {
            world.read(leader_epoch).unwrap();
        }
        world.wait_an_interval();
        world.fail_over();

        let reading = read(7, &[(0, 0), (2, kept), (7, 100)]);
        let state = world.ask(0, reading.clone()).unwrap();
        assert_eq!(state.start_offset, start);
        assert_eq!(state.delivery_complete_count, finished);
        assert_eq!(state.batches, batches);

        world.fail_over();
        assert_eq!(world.write(progress), Err(ErrorCode::FencedLeaderEpoch));
        assert_eq!(world.ask(0, reading.clone()), Ok(state));

        // A late copy of the read takes no new progress back.
        let later = StateWrite {
            leader_epoch: 7,
            ..write(40, &[])
        };
        world.write(later).unwrap();
        assert_eq!(world.ask(0, reading).unwrap().start_offset, 40);
        assert_eq!(world.losses, [(kept, 30)]);
    }
}

#[test]
fn a_state_keeps_the_offsets_on_which_two_logs_agree() {
    for (next_log, start) in [
        // A second unclean election brings back what the first one dropped.
        (vec![(0, 0), (3, 25)], 10),
        (vec![(0, 0), (3, 50)], 10),
        (vec![(0, 15), (3, 50)], 15),
        // The last leader wrote nothing; compaction has moved an epoch; retention has passed.
        (vec![(0, 0), (1, 10), (3, 30)], 30),
        (vec![(0, 0), (1, 20), (3, 30)], 30),
        (vec![(3, 40)], 30),
    ] {
        let mut world = World::initialized();
        world.ask(0, read(2, &[(0, 0), (1, 10), (2, 30)])).unwrap();
        let progress = StateWrite {
            leader_epoch: 2,
            ..write(30, &[])
        };
        world.write(progress).unwrap();
        world.wait_an_interval();
        world.fail_over();

        let state = world.ask(0, read(3, &next_log)).unwrap();
        assert_eq!(state.start_offset, start, "{next_log:?}");
    }
}

#[test]
fn records_that_return_after_any_number_of_epochs_are_not_skipped() {
    for (newest, start) in [(40, 10), (255, 10), (256, 0), (5_000, 0)] {
        let mut log = vec![(0, 0)];
        log.extend((1..=newest).map(|epoch| (epoch, 9 + i64::from(epoch))));
        let mut world = World::initialized();
        world.work_until(&log, 10_000);

        log.push((6_000, 10_000));
        let mut without_loss = World::initialized();
        without_loss.work_until(&log[..log.len() - 1], 10_000);
        without_loss.work_until(&log, 10_001);
        assert_eq!(without_loss.losses, []);

        let state = world.ask(0, read(6_000, &[(0, 0), (6_000, 30)])).unwrap();
        assert_eq!(state.start_offset, start, "{newest} epochs");
    }
}

#[test]
fn records_that_return_below_the_last_log_start_are_not_skipped() {
    for (has_seen_epoch_1, next_log, start) in [
        (true, vec![(0, 0), (3, 30)], 10),
        (false, vec![(0, 0), (3, 30)], 10),
        // This replica has the same records, and has not deleted them yet.
        (true, vec![(0, 0), (1, 10), (3, 40)], 40),
    ] {
        let mut world = World::initialized();
        world.work_until(&[(0, 0)], 10);
        if has_seen_epoch_1 {
            world.work_until(&[(0, 0), (1, 10)], 40);
        }
        world.work_until(&[(2, 40)], 40);

        let state = world.ask(0, read(3, &next_log)).unwrap();
        assert_eq!(state.start_offset, start, "{next_log:?}");
    }
}

#[test]
fn logs_that_differ_without_a_loss_take_nothing_back() {
    let first = read(2, &[(0, 0), (1, 10), (2, 30)]);
    let compacted = read(4, &[(0, 0), (1, 20), (4, 30)]);
    let of_kafka = read(3, &[]);
    let after_kafka = read(4, &[(0, 0), (4, 30)]);

    for (before, leader_epoch, next) in [
        (vec![first.clone()], 2, compacted),
        (vec![first, of_kafka], 3, after_kafka),
    ] {
        let mut world = World::initialized();
        for reading in before {
            world.ask(0, reading).unwrap();
        }
        let progress = StateWrite {
            leader_epoch,
            ..write(15, &[])
        };
        world.write(progress).unwrap();

        assert_eq!(world.ask(0, next).unwrap().start_offset, 15);
        assert_eq!(world.losses, []);
    }
}

#[test]
fn a_complete_log_and_a_fenced_leader_take_nothing_back() {
    let mut world = World::initialized();
    world.write(write(30, &[])).unwrap();
    world.ask(0, read(2, &[(0, 0), (2, 30)])).unwrap();

    let fenced = world.ask(0, read(1, &[(0, 0), (1, 10)]));
    assert_eq!(fenced, Err(ErrorCode::FencedLeaderEpoch));
    assert_eq!(world.read(2).unwrap().start_offset, 30);
    assert_eq!(world.losses, []);
}

#[test]
fn only_a_loss_after_a_reset_takes_it_back() {
    for (leader_epoch, start) in [(Some(0), 10), (Some(1), 25)] {
        let mut world = World::initialized();
        world.write(write(30, &[])).unwrap();
        let reset = Operation::Initialize {
            state_epoch: 2,
            start_offset: 25,
            leader_epoch,
        };
        world.ask(0, reset).unwrap();

        let state = world.ask(0, read(1, &[(0, 0), (1, 10)])).unwrap();
        assert_eq!(state.start_offset, start);
    }
}

#[test]
fn a_state_without_epochs_goes_back_only_to_the_start_of_the_current_epoch() {
    for (current_start, start) in [(10, 10), (40, 25)] {
        // Its snapshot is like one of Kafka's.
        let mut world = World::new();
        let reset = Operation::Initialize {
            state_epoch: 1,
            start_offset: 25,
            leader_epoch: None,
        };
        world.ask(0, reset).unwrap();

        let log_epochs = [(0, 0), (1, 5), (2, current_start)];
        let state = world.ask(0, read(2, &log_epochs)).unwrap();
        assert_eq!(state.start_offset, start);
    }
}

#[test]
fn invalid_operations_write_nothing() {
    let mut world = World::initialized();
    let too_many: Vec<StateBatch> = (0..=BATCHES_MAX as i64)
        .map(|index| batch(2 * index, 2 * index, ACKNOWLEDGED, 1))
        .collect();

    for batches in [
        &[batch(2, 1, AVAILABLE, 1)][..],
        &[batch(-1, 1, AVAILABLE, 1)],
        &[batch(0, 1, 5, 1)],
        &[batch(0, 1, AVAILABLE, -1)],
        &too_many,
    ] {
        assert_eq!(
            world.write(write(0, batches)),
            Err(ErrorCode::InvalidRequest)
        );
    }
    assert_eq!(world.read(-1), Err(ErrorCode::InvalidRequest));
    assert_eq!(world.initialize(0, -1, 0), Err(ErrorCode::InvalidRequest));
    assert_eq!(world.initialize(0, 2, -2), Err(ErrorCode::InvalidRequest));
    assert_eq!(world.log.len(), 1);

    let endless = batch(0, i64::MAX, ACKNOWLEDGED, 1);
    world.write(write(0, &[endless, endless])).unwrap();
    assert_eq!(world.read(0).unwrap().batches, [endless]);
}

#[test]
fn a_snapshot_follows_so_many_updates() {
    let mut world = World::initialized();
    for start in 1..=5 {
        world.write(write(start, &[])).unwrap();
    }

    let kinds: Vec<&str> = world.record_names().iter().map(|name| &name[5..]).collect();
    assert_eq!(
        kinds.join(" "),
        "Snapshot Update Update Update Snapshot Update"
    );
}

#[test]
fn an_idle_share_partition_does_not_keep_the_log_and_an_idle_log_rests() {
    let mut world = World::initialized();
    world.initialize(1, 1, 0).unwrap();
    for start in 1..=100 {
        world.write(write(start, &[])).unwrap();
    }

    world.wait_an_interval();
    world.wait_an_interval();
    assert_eq!(world.record_names(), ["ShareSnapshot", "ShareSnapshot"]);

    let written = world.log.len();
    world.fail_over();
    world.wait_an_interval();
    assert_eq!(world.log.len(), written);
}

#[test]
fn the_state_of_deleted_topics_leaves_the_log() {
    let mut world = World::initialized();
    world.wait_an_interval();
    assert_eq!(world.checked_topics, 1);

    let request = Request::TopicsDeleted(BTreeSet::from([key(0).topic_id]));
    let outcome = world.core.decide(0, request, world.now);
    world.commit(outcome);
    world.wait_an_interval();
    assert_eq!(world.core.share_partitions(), 0);
    assert!(world.record_names().is_empty());
}

#[test]
fn operations_and_answers_pass_through_their_messages() {
    let group_id = key(0).group_id;
    let batches = vec![batch(3, 4, ACKNOWLEDGED, 1)];
    let operations = [0, 1].map(|index| (key(index), Operation::Write(write(2, &batches))));
    let request = WriteShareGroupStateRequest::of(&group_id, &operations);
    assert_eq!(request.topics.len(), 1);
    assert_eq!(request.operations().collect::<Vec<_>>(), operations);

    let reads = [(key(0), read(4, &[(1, 0), (4, 1 << 40)]))];
    let request = ReadShareGroupStateRequest::of(&group_id, &reads);
    assert_eq!(request.operations().collect::<Vec<_>>(), reads);

    let state = StoredState {
        state_epoch: 3,
        start_offset: 2,
        batches,
        ..Default::default()
    };
    let error = StateError::new(ErrorCode::InvalidRequest, "No.");
    let answers = [(key(0), Ok(state)), (key(1), Err(error))];
    let response = ReadShareGroupStateRequest::response(&answers);
    assert_eq!(
        ReadShareGroupStateRequest::answers(&group_id, &response),
        answers
    );
}

fn any_batches() -> impl Strategy<Value = Vec<StateBatch>> {
    let one = (0..40i64, 0..10i64, 0..=4i8, 0..3i16)
        .prop_map(|(first, more, state, count)| batch(first, first + more, state, count));
    prop::collection::vec(one, 0..8)
}

/// The delivery count and the state of each offset from `start` on.
fn by_offset(batches: &[StateBatch], start: i64) -> BTreeMap<i64, (i16, i8)> {
    let mut offsets = BTreeMap::new();
    for batch in batches {
        for offset in batch.first_offset.max(start)..=batch.last_offset {
            let known = offsets.entry(offset).or_insert((0, 0));
            *known = (batch.delivery_count, batch.delivery_state).max(*known);
        }
    }
    offsets
}

proptest! {
    #[test]
    fn merged_batches_are_the_fewest_with_the_most_progress(
        batches in any_batches(),
        start in -1..30i64,
    ) {
        let merged = normalize(&batches, start);
        prop_assert_eq!(by_offset(&merged, 0), by_offset(&batches, start));

        for (one, next) in merged.iter().zip(merged.iter().skip(1)) {
            let is_alike = one.delivery_state == next.delivery_state
                && one.delivery_count == next.delivery_count;
            prop_assert!(one.last_offset + i64::from(is_alike) < next.first_offset);
        }
    }

    #[test]
    fn snapshots_prunings_and_failovers_lose_no_write(
        steps in prop::collection::vec((0..3i32, -1..30i64, any_batches(), 0..6u8), 1..40),
    ) {
        let mut world = World::new();
        let mut models = vec![(0, Vec::new()); 3];
        for partition in 0..3 {
            world.initialize(partition, 1, 0).unwrap();
        }

        for (partition, start, batches, then) in steps {
            world.ask(partition, Operation::Write(write(start, &batches))).unwrap();
            let (model_start, written) = &mut models[partition as usize];
            *model_start = start.max(*model_start);
            written.extend(batches);

            match then {
                0 | 1 => world.wait_an_interval(),
                2 => world.fail_over(),
                _ => {}
            }
        }

        world.fail_over();
        for (partition, (start, written)) in (0..).zip(models) {
            let state = world.ask(partition, read(0, &[])).unwrap();
            prop_assert_eq!(state.start_offset, start);
            prop_assert_eq!(by_offset(&state.batches, 0), by_offset(&written, start));
        }
    }
}
