//! Order per key.

use milena_types::{ErrorCode, Offset};

use super::rig::*;
use crate::partition::{AcquireMode, Event, Fetch, MAX_WINDOW, Settings};

const ORDERED: Settings = Settings {
    orders_by_key: true,
    ..DEFAULTS
};

#[test]
fn a_record_waits_until_its_predecessor_is_stored_as_finished() {
    let mut rig = Rig::new(ORDERED, &["aab", "..ab"]);
    assert_eq!(rig.fetch("x", 10), [(0, 0, 1), (2, 4, 1)]);

    rig.try_acknowledge("x", &[(0, 0, &[ACCEPT])]).unwrap();
    assert_eq!(rig.fetch("y", 10), NOTHING);

    rig.complete_write();
    assert_eq!(rig.fetch("y", 10), [(1, 1, 1)]);
    assert_eq!(rig.key_reads, 2);
}

#[test]
fn a_released_record_keeps_its_place_and_a_rejected_one_until_its_letter_is_written() {
    let settings = Settings {
        has_dead_letter_topic: true,
        ..ORDERED
    };
    let mut rig = Rig::new(settings, &["aa"]);
    rig.fetch("x", 10);
    rig.acknowledge("x", 0, 0, RELEASE);
    assert_eq!(rig.fetch("x", 10), [(0, 0, 2)]);

    rig.acknowledge("x", 0, 0, REJECT);
    assert_eq!(rig.fetch("x", 10), NOTHING);

    rig.end_letters(Event::DeadLettersWritten);
    rig.complete_writes();
    assert_eq!(rig.fetch("x", 10), [(1, 1, 1)]);
}

#[test]
fn the_order_holds_across_a_failover() {
    let mut rig = Rig::new(ORDERED, &["abab", "ab"]);
    rig.fetch("x", 10);
    rig.acknowledge("x", 1, 1, ACCEPT);
    rig.fetch("x", 10);
    rig.acknowledge("x", 3, 3, RELEASE);

    rig.fail_over();
    assert_eq!(rig.fetch("y", 10), [(0, 0, 1), (3, 3, 2)]);
}

#[test]
fn one_key_with_many_records_costs_bounded_memory() {
    let hundred = "a".repeat(100);
    let mut rig = Rig::new(ORDERED, &[hundred.as_str(); 100]);

    for offset in 0..300 {
        assert_eq!(rig.fetch("x", 10), [(offset, offset, 1)]);
        assert_eq!(rig.partition.fetch_offset(), None);
        assert!(rig.partition.key_order.as_ref().unwrap().len() < 2100);
        rig.acknowledge("x", offset, offset, ACCEPT);
    }
}

#[test]
fn a_slow_record_lets_others_pass_up_to_the_window() {
    let thousand = ".".repeat(1000);
    let mut rig = Rig::new(ORDERED, &[thousand.as_str(); 33]);
    rig.fetch("slow", 1);

    while let [(first, last, _)] = rig.fetch("x", 1000)[..] {
        rig.acknowledge("x", first, last, ACCEPT);
    }
    assert_eq!(rig.partition.end_offset(), Offset(MAX_WINDOW));
    assert_eq!(rig.partition.range_count(), 2);
}

#[test]
fn holes_within_a_batch_are_archived() {
    let mut rig = Rig::new(ORDERED, &["_a_b_"]);
    assert_eq!(rig.fetch("x", 10), [(1, 1, 1), (3, 3, 1)]);

    rig.acknowledge("x", 1, 1, ACCEPT);
    rig.acknowledge("x", 3, 3, ACCEPT);
    assert_eq!(rig.coordinator.start, 5);
}

#[test]
fn the_order_can_be_turned_on_and_off_while_records_are_held() {
    let mut rig = Rig::new(DEFAULTS, &["aaab"]);
    rig.fetch("x", 2);

    rig.send(Event::SettingsChanged(ORDERED));
    rig.acknowledge("x", 1, 1, RELEASE);
    assert_eq!(rig.fetch("y", 10), [(3, 3, 1)]);

    rig.send(Event::SettingsChanged(DEFAULTS));
    assert_eq!(rig.fetch("y", 10), [(1, 1, 2), (2, 2, 1)]);
}

#[test]
fn a_held_record_whose_key_was_deleted_unread_does_not_stay_blocked() {
    let mut rig = Rig::new(DEFAULTS, &["a", "b"]);
    rig.fetch("x", 1);
    rig.send(Event::SettingsChanged(ORDERED));
    rig.log.start = 1;
    assert_eq!(rig.fetch("y", 1), [(1, 1, 1)]);

    rig.acknowledge("x", 0, 0, RELEASE);
    assert_eq!(rig.fetch("y", 1), NOTHING);
    assert_eq!(rig.partition.start_offset(), Offset(1));
}

#[test]
fn a_record_with_an_unreadable_key_keeps_its_place_among_all_keys() {
    let mut rig = Rig::new(ORDERED, &["a", "??", "ab."]);
    assert_eq!(rig.fetch("x", 10), [(0, 0, 1), (5, 5, 1)]);
    rig.acknowledge("x", 0, 0, ACCEPT);

    for delivery in 1..=ORDERED.delivery_count_limit {
        assert_eq!(rig.fetch("x", 10), [(1, 1, delivery)]);
        rig.acknowledge("x", 1, 1, RELEASE);
    }

    assert_eq!(rig.fetch("x", 10), [(2, 2, 1)]);
    rig.acknowledge("x", 2, 2, REJECT);
    assert_eq!(rig.fetch("x", 10), [(3, 4, 1)]);
}

#[test]
fn nothing_passes_a_batch_whose_keys_were_not_read() {
    let mut rig = Rig::new(ORDERED, &["a", "b"]);
    let fetch = Fetch {
        member: "x".into(),
        read_from: Offset::ZERO,
        max_records: 10,
        mode: AcquireMode::RecordLimit,
        batch_size: 0,
    };

    let read_keys = |index| {
        assert_eq!(index, 0);
        Err(ErrorCode::CorruptMessage)
    };
    let batches = &rig.log.batches;
    let outcome = rig
        .partition
        .acquire(&fetch, batches, read_keys, rig.now, &mut Vec::new());

    assert_eq!(outcome, Err(ErrorCode::CorruptMessage));
    assert_eq!(rig.partition.fetch_offset(), Some(Offset::ZERO));
}
