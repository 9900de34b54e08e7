//! State writes, dead letters, and what a new leader makes of stored state.

use std::time::Duration;

use milena_machine::React;
use milena_types::Offset;

use super::rig::*;
use crate::partition::dead_letters::MAX_LETTERS;
use crate::partition::{
    Cause, DeadLetters, Event, InvalidState, MAX_WINDOW, Settings, SharePartition, WriteId,
};

const TEN: &str = "..........";

const WITH_LETTERS: Settings = Settings {
    has_dead_letter_topic: true,
    delivery_count_limit: 2,
    ..DEFAULTS
};

fn letters(first: i64, last: i64, delivery_count: i16, cause: Cause) -> DeadLetters {
    DeadLetters {
        first_offset: Offset(first),
        last_offset: Offset(last),
        delivery_count,
        cause,
    }
}

#[test]
fn a_new_share_partition_stores_its_start_before_it_delivers() {
    let mut rig = Rig::new(DEFAULTS, &[TEN]);
    let mut actions = Vec::new();
    rig.partition = SharePartition::start_at(Offset(7), DEFAULTS, rig.now, &mut actions);
    rig.execute(actions);
    assert_eq!(rig.fetch("a", 10), NOTHING);

    assert_eq!(rig.complete_write().start_offset, Offset(7));
    assert_eq!(rig.fetch("a", 10), [(7, 9, 1)]);
}

#[test]
fn acknowledgements_during_a_write_share_the_next_one() {
    let mut rig = Rig::new(DEFAULTS, &[TEN]);
    rig.fetch("a", 10);

    let mut accept = |offset| rig.try_acknowledge("a", &[(offset, offset, &[ACCEPT])]);
    assert_eq!(accept(0), Ok(Some(WriteId(1))));
    // A repeated acknowledgement is not confirmed before the first one is stored.
    assert_eq!(accept(0), Ok(Some(WriteId(1))));
    assert_eq!(accept(4), Ok(Some(WriteId(2))));
    assert_eq!(accept(5), Ok(Some(WriteId(2))));

    rig.complete_write();
    assert_eq!(rig.complete_write().batches, [batch(4, 5, ACKNOWLEDGED, 1)]);
    assert_eq!(rig.write, None);
}

#[test]
fn a_released_record_waits_until_its_delivery_count_is_stored() {
    let mut rig = Rig::new(DEFAULTS, &["."]);
    rig.fetch("a", 1);
    rig.try_acknowledge("a", &[(0, 0, &[RELEASE])]).unwrap();
    assert_eq!(rig.fetch("a", 1), NOTHING);

    rig.complete_write();
    rig.fail_over();
    assert_eq!(rig.fetch("a", 1), [(0, 0, 2)]);
}

#[test]
fn a_failed_write_pauses_deliveries_and_is_repeated() {
    let mut rig = Rig::new(DEFAULTS, &[TEN]);
    rig.fetch("a", 4);
    rig.try_acknowledge("a", &[(1, 1, &[ACCEPT])]).unwrap();
    rig.fail_write();

    let next = rig.try_acknowledge("a", &[(3, 3, &[REJECT])]);
    assert_eq!(next, Ok(Some(WriteId(2))));
    assert_eq!(rig.write, None);
    assert_eq!(rig.fetch("a", 4), NOTHING);

    rig.wait(100);
    assert_eq!(
        rig.complete_write().batches,
        [batch(1, 1, ACKNOWLEDGED, 1), batch(3, 3, ARCHIVED, 1)]
    );
    assert_eq!(rig.fetch("a", 4), [(4, 7, 1)]);
}

/// KAFKA-19476
#[test]
fn a_lock_that_expires_during_a_failed_write_leaves_no_record_acquired() {
    let mut rig = Rig::new(DEFAULTS, &["...."]);
    rig.fetch("a", 4);
    rig.try_acknowledge("a", &[(0, 1, &[RELEASE])]).unwrap();
    rig.wait(30_000);
    rig.fail_write();

    assert_eq!(rig.partition.acquired_count(), 0);
    assert!(rig.partition.next_deadline().is_some());
    rig.wait(100);
    rig.complete_writes();
    assert_eq!(rig.fetch("b", 4), [(0, 3, 2)]);
}

/// KAFKA-19954
#[test]
fn a_start_offset_within_a_batch_gives_no_overlap() {
    let mut rig = Rig::new(DEFAULTS, &[TEN, TEN]);
    rig.load(4, &[batch(0, 5, AVAILABLE, 1), batch(1, 2, ARCHIVED, 1)]);

    assert_eq!(rig.fetch("a", 100), [(4, 5, 2), (6, 19, 1)]);
    assert_eq!(rig.fetch("b", 100), NOTHING);
}

/// KAFKA-18494
#[test]
fn gaps_in_the_stored_state_are_delivered() {
    let mut rig = Rig::new(DEFAULTS, &[TEN, TEN]);
    rig.load(
        0,
        &[batch(12, 13, ARCHIVED, 1), batch(3, 4, ACKNOWLEDGED, 1)],
    );

    assert_eq!(rig.fetch("a", 100), [(0, 2, 1), (5, 11, 1), (14, 19, 1)]);
}

#[test]
fn of_overlapping_stored_batches_the_later_change_wins() {
    let mut rig = Rig::new(DEFAULTS, &["......"]);
    let stored = [
        batch(2, 3, ACKNOWLEDGED, 2),
        batch(1, 4, AVAILABLE, 2),
        batch(0, 5, AVAILABLE, 1),
    ];
    rig.load(0, &stored);

    assert_eq!(
        rig.fetch("a", 6),
        [(0, 0, 2), (1, 1, 3), (4, 4, 3), (5, 5, 2)]
    );
}

#[test]
fn impossible_stored_state_is_refused() {
    let now = Rig::new(DEFAULTS, &[]).now;
    let load = |start, batches: &[_]| {
        SharePartition::load(Offset(start), batches, DEFAULTS, now, &mut Vec::new()).err()
    };

    assert_eq!(load(-2, &[]), Some(InvalidState::StartOffset(Offset(-2))));
    assert_eq!(load(i64::MAX, &[]), None);
    for bad in [
        batch(3, 2, AVAILABLE, 1),
        batch(0, i64::MAX, AVAILABLE, 1),
        batch(0, 1, 5, 1),
        batch(0, 1, AVAILABLE, -1),
    ] {
        assert_eq!(load(0, &[bad]), Some(InvalidState::Batch(bad)));
    }
}

#[test]
fn a_failover_does_not_shorten_a_back_off() {
    let settings = Settings {
        retry_backoff: Duration::from_secs(1),
        ..DEFAULTS
    };
    let mut rig = Rig::new(settings, &["."]);
    rig.fetch("a", 1);
    rig.acknowledge("a", 0, 0, RELEASE);

    rig.fail_over();
    rig.wait(999);
    assert_eq!(rig.fetch("a", 1), NOTHING);
    rig.wait(1);
    assert_eq!(rig.fetch("a", 1), [(0, 0, 2)]);
}

#[test]
fn a_record_is_archived_only_after_its_letter_however_often_that_fails() {
    let mut rig = Rig::new(WITH_LETTERS, &["."]);
    rig.fetch("a", 1);
    rig.try_acknowledge("a", &[(0, 0, &[REJECT])]).unwrap();
    assert_eq!(rig.letters, None);
    rig.complete_write();

    for _ in 0..20 {
        rig.end_letters(Event::DeadLettersFailed);
        rig.wait(5000);
    }
    rig.send(Event::LogStartMoved(Offset(1)));
    rig.fail_over();
    assert_eq!(rig.coordinator.state(0), ARCHIVING);
    assert_eq!(rig.fetch("a", 1), NOTHING);

    let written = rig.end_letters(Event::DeadLettersWritten);
    assert_eq!(written, [letters(0, 0, 1, Cause::Rejected)]);
    assert_eq!(rig.complete_write().start_offset, Offset(1));
}

#[test]
fn workers_go_on_while_a_letter_cannot_be_written() {
    let mut rig = Rig::new(WITH_LETTERS, &["."]);
    rig.log.append_batch(2 * MAX_WINDOW, true);
    rig.fetch("a", 1);
    rig.acknowledge("a", 0, 0, REJECT);
    rig.end_letters(Event::DeadLettersFailed);

    while let [(first, last, _)] = rig.fetch("a", 2000)[..] {
        rig.acknowledge("a", first, last, ACCEPT);
    }
    assert!(rig.coordinator.is_finished(rig.log.end - 1));

    rig.wait(100);
    let written = rig.end_letters(Event::DeadLettersWritten);
    assert_eq!(written, [letters(0, 0, 1, Cause::Rejected)]);
    assert_eq!(rig.complete_write().start_offset, Offset(rig.log.end));
}

#[test]
fn letters_that_wait_cost_bounded_memory() {
    let mut rig = Rig::new(WITH_LETTERS, &[]);
    rig.log.append_batch(2 * MAX_WINDOW, true);

    let end = MAX_WINDOW - 2;
    let mut stored = Vec::new();
    for offset in (0..end).step_by(2) {
        stored.push(batch(offset, offset, ARCHIVING, 1));
        stored.push(batch(offset + 1, offset + 1, ACKNOWLEDGED, 1));
    }
    rig.load(0, &stored);

    assert_eq!(rig.fetch("a", 10), [(end, end + 1, 1)]);
    assert_eq!(rig.partition.fetch_offset(), None);
}

/// KAFKA-20672
#[test]
fn a_letter_names_its_cause_and_a_new_leader_infers_it() {
    let mut rig = Rig::new(WITH_LETTERS, &["..."]);
    rig.fetch("a", 3);
    rig.acknowledge("a", 0, 2, RELEASE);
    rig.fetch("a", 3);
    rig.try_acknowledge("a", &[(0, 2, &[RELEASE, REJECT, GAP])])
        .unwrap();
    rig.complete_writes();

    let exceeded = Cause::DeliveryCountExceeded;
    assert_eq!(
        rig.letters.take().unwrap(),
        [
            letters(0, 0, 2, exceeded),
            letters(1, 1, 2, Cause::Rejected)
        ]
    );

    rig.load(0, &[batch(0, 0, ARCHIVING, 2), batch(1, 1, ARCHIVING, 1)]);
    assert_eq!(
        rig.letters.unwrap(),
        [
            letters(0, 0, 2, exceeded),
            letters(1, 1, 1, Cause::Rejected)
        ]
    );
}

/// KAFKA-20723 and KAFKA-20771
#[test]
fn letters_neither_replace_each_other_nor_come_all_at_once() {
    let mut rig = Rig::new(WITH_LETTERS, &[&".".repeat(1200)]);
    rig.fetch("a", 1200);
    rig.acknowledge("a", 0, 0, REJECT);
    rig.acknowledge("a", 1, 1, REJECT);
    rig.acknowledge("a", 2, 1199, REJECT);

    let mut written = Vec::new();
    while rig.letters.is_some() {
        let before = written.len();
        for letters in rig.end_letters(Event::DeadLettersWritten) {
            written.extend(letters.first_offset.get()..=letters.last_offset.get());
        }
        assert!(written.len() - before <= MAX_LETTERS as usize);
    }
    assert_eq!(written, Vec::from_iter(0..1200));
}

#[test]
fn removing_the_dead_letter_topic_archives_the_records_that_wait_for_it() {
    let mut rig = Rig::new(WITH_LETTERS, &["."]);
    rig.fetch("a", 1);
    rig.acknowledge("a", 0, 0, REJECT);
    rig.end_letters(Event::DeadLettersFailed);

    rig.send(Event::SettingsChanged(DEFAULTS));
    rig.wait(100);
    assert_eq!(rig.letters, None);
    assert_eq!(rig.complete_write().start_offset, Offset(1));
}
