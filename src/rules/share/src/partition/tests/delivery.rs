//! Acquiring and acknowledging on one leader.

use std::time::Duration;

use milena_types::{ErrorCode, Offset};

use super::rig::*;
use crate::partition::{AcquireMode, Event, MAX_WINDOW, Settings};

const TEN: &str = "..........";

fn with_locks(max_record_locks: u32) -> Settings {
    Settings {
        max_record_locks,
        ..DEFAULTS
    }
}

#[test]
fn only_a_batch_optimized_fetch_gets_the_rest_of_its_last_batch() {
    let mut rig = Rig::new(DEFAULTS, &[TEN, TEN, TEN, TEN]);
    assert_eq!(rig.fetch("a", 13), [(0, 12, 1)]);

    rig.mode = AcquireMode::BatchOptimized;
    assert_eq!(rig.fetch("b", 9), [(13, 29, 1)]);
    assert_eq!(rig.partition.range_count(), 2);
}

#[test]
fn a_range_ends_with_the_batch_in_which_it_reaches_the_batch_size() {
    let mut rig = Rig::new(DEFAULTS, &["..", "..", ".", ".", ".", "...", "."]);
    rig.batch_size = 2;
    assert_eq!(rig.fetch("a", 4), [(0, 3, 1)]);

    rig.mode = AcquireMode::BatchOptimized;
    assert_eq!(rig.fetch("b", 100), [(4, 5, 1), (6, 9, 1), (10, 10, 1)]);
}

#[test]
fn a_read_reaches_past_the_records_that_are_taken() {
    for (locks, end_for_five) in [(100, 12), (10, 7)] {
        let mut rig = Rig::new(with_locks(locks), &[TEN, TEN]);
        rig.fetch("a", 10);
        rig.acknowledge("a", 0, 0, RELEASE);
        rig.acknowledge("a", 5, 6, RELEASE);

        let ends = [1, 2, 5].map(|wanted| rig.partition.read_end(Offset::ZERO, wanted).get());
        assert_eq!(ends, [1, 6, end_for_five]);
    }
}

#[test]
fn each_record_can_have_a_verdict_of_its_own() {
    let mut rig = Rig::new(DEFAULTS, &["......"]);
    rig.fetch("a", 6);

    let verdicts = [ACCEPT, RELEASE, ACCEPT, REJECT, GAP, RENEW];
    rig.try_acknowledge("a", &[(0, 5, &verdicts)]).unwrap();
    let write = rig.complete_write();

    assert_eq!(write.start_offset, Offset(1));
    assert_eq!(write.delivery_complete_count, 3);
    assert_eq!(
        write.batches,
        [
            batch(1, 1, AVAILABLE, 1),
            batch(2, 2, ACKNOWLEDGED, 1),
            batch(3, 4, ARCHIVED, 1)
        ]
    );
    assert_eq!(rig.fetch("b", 6), [(1, 1, 2)]);
}

#[test]
fn a_bad_acknowledgement_gets_kafkas_error_and_changes_nothing() {
    let mut rig = Rig::new(DEFAULTS, &[TEN]);
    let early = rig.try_acknowledge("a", &[(0, 0, &[ACCEPT])]);
    assert_eq!(early, Err(ErrorCode::InvalidRecordState));

    rig.fetch("a", 4);
    rig.fetch("b", 4);
    let cases: [(i64, i64, &[i8], ErrorCode); 10] = [
        (3, 4, &[ACCEPT], ErrorCode::InvalidRecordState),
        (8, 8, &[ACCEPT], ErrorCode::InvalidRecordState),
        (2, 10, &[ACCEPT], ErrorCode::InvalidRequest),
        (2, i64::MAX, &[ACCEPT], ErrorCode::InvalidRequest),
        (i64::MIN, 2, &[ACCEPT], ErrorCode::InvalidRequest),
        (1, 2, &[ACCEPT], ErrorCode::InvalidRequest),
        (3, 2, &[ACCEPT], ErrorCode::InvalidRequest),
        (2, 3, &[], ErrorCode::InvalidRequest),
        (2, 3, &[ACCEPT; 3], ErrorCode::InvalidRequest),
        (2, 3, &[ACCEPT, 5], ErrorCode::InvalidRequest),
    ];
    for (first, last, types, code) in cases {
        let outcome = rig.try_acknowledge("a", &[(0, 1, &[ACCEPT]), (first, last, types)]);
        assert_eq!(outcome, Err(code), "{first} to {last}: {types:?}");
        assert_eq!(rig.partition.acquired_count(), 8);
        assert_eq!(rig.write, None);
    }
}

#[test]
fn a_lock_expires_unless_it_is_renewed() {
    let mut rig = Rig::new(DEFAULTS, &["...."]);
    rig.fetch("a", 4);
    rig.wait(29_999);
    assert_eq!(rig.try_acknowledge("a", &[(0, 1, &[RENEW])]), Ok(None));

    rig.wait(1);
    rig.complete_writes();
    assert_eq!(rig.expired_locks, 2);
    let late = rig.try_acknowledge("a", &[(2, 3, &[ACCEPT])]);
    assert_eq!(late, Err(ErrorCode::InvalidRecordState));
    assert_eq!(rig.fetch("b", 4), [(2, 3, 2)]);

    rig.wait(29_999);
    rig.complete_writes();
    assert_eq!(rig.fetch("b", 4), [(0, 1, 2)]);
}

#[test]
fn a_repeated_acceptance_waits_for_the_write_even_beside_a_renewal() {
    let mut rig = Rig::new(DEFAULTS, &[".."]);
    rig.fetch("a", 2);
    let write = rig.try_acknowledge("a", &[(0, 0, &[ACCEPT])]);
    assert!(matches!(write, Ok(Some(_))));

    let repeated = rig.try_acknowledge("a", &[(0, 1, &[ACCEPT, RENEW])]);
    assert_eq!(repeated, write);
}

#[test]
fn a_group_can_forbid_renewals() {
    let settings = Settings {
        allows_renewal: false,
        ..DEFAULTS
    };
    let mut rig = Rig::new(settings, &["."]);
    rig.fetch("a", 1);

    let renewal = rig.try_acknowledge("a", &[(0, 0, &[RENEW])]);
    assert_eq!(renewal, Err(ErrorCode::InvalidRecordState));
}

#[test]
fn the_end_of_a_session_releases_only_its_records_and_wakes_fetches() {
    let mut rig = Rig::new(DEFAULTS, &["...."]);
    rig.fetch("a", 2);
    rig.fetch("b", 2);

    rig.release_member("a");
    assert_eq!(rig.wakes, 0);
    rig.complete_writes();
    assert_eq!(rig.wakes, 1);
    assert_eq!(rig.fetch("c", 4), [(0, 1, 2)]);
}

#[test]
fn a_poison_record_takes_no_other_record_with_it() {
    const POISON: i64 = 37;
    let settings = Settings {
        delivery_count_limit: 6,
        ..DEFAULTS
    };
    let mut rig = Rig::new(settings, &[&".".repeat(64)]);

    let mut failed_sizes = Vec::new();
    let mut accepted = 0;
    while let [(first, last, _)] = rig.fetch("a", 500)[..] {
        if (first..=last).contains(&POISON) {
            failed_sizes.push(last - first + 1);
            rig.acknowledge("a", first, last, RELEASE);
        } else {
            accepted += last - first + 1;
            rig.acknowledge("a", first, last, ACCEPT);
        }
    }

    assert_eq!(failed_sizes, [64, 64, 64, 32, 16, 1]);
    assert_eq!(accepted, 63);
    assert_eq!(rig.coordinator.start, 64);
}

#[test]
fn suspects_travel_apart_from_other_records() {
    let mut rig = Rig::new(DEFAULTS, &[TEN]);
    rig.mode = AcquireMode::BatchOptimized;
    rig.load(0, &[batch(2, 5, AVAILABLE, 3)]);

    assert_eq!(rig.fetch("a", 10), [(0, 1, 1)]);
    assert_eq!(rig.fetch("a", 10), [(2, 3, 4)]);
    assert_eq!(rig.fetch("a", 10), [(4, 5, 4)]);
    assert_eq!(rig.fetch("a", 10), [(6, 9, 1)]);
}

/// KAFKA-19555
#[test]
fn releases_let_no_more_records_out_than_the_limit() {
    let mut rig = Rig::new(with_locks(15), &[TEN, TEN, TEN]);
    assert_eq!(rig.fetch("a", 100), [(0, 14, 1)]);
    assert_eq!(rig.partition.fetch_offset(), None);

    rig.acknowledge("a", 0, 1, RELEASE);
    assert_eq!(rig.fetch("b", 100), [(0, 1, 2)]);

    rig.acknowledge("b", 0, 1, ACCEPT);
    assert_eq!(rig.fetch("b", 100), [(15, 16, 1)]);
}

#[test]
fn a_huge_batch_is_cut_at_the_window() {
    let mut rig = Rig::new(DEFAULTS, &[]);
    rig.mode = AcquireMode::BatchOptimized;
    rig.log.append_batch(1_000_000, true);

    assert_eq!(rig.fetch("a", 1), [(0, MAX_WINDOW - 1, 1)]);
    assert_eq!(rig.partition.fetch_offset(), None);
}

#[test]
fn gaps_and_aborted_batches_are_archived_without_a_delivery() {
    let mut rig = Rig::new(with_locks(10), &[]);
    rig.log.end = 1_000_000;
    rig.log.append("..");
    rig.log.append_batch(3, false);
    rig.log.append("..");
    rig.log.append_batch(1, false);

    let acquired = rig.fetch("a", 4);
    assert_eq!(
        acquired,
        [(1_000_000, 1_000_001, 1), (1_000_005, 1_000_006, 1)]
    );

    for (first, last, _) in acquired {
        rig.acknowledge("a", first, last, ACCEPT);
    }
    assert_eq!(rig.coordinator.start, rig.log.end);
    assert!(rig.partition.is_idle());
}

#[test]
fn a_new_log_start_archives_all_that_no_member_holds() {
    let mut rig = Rig::new(DEFAULTS, &[TEN, TEN]);
    rig.fetch("a", 4);
    rig.log.start = 12;
    rig.send(Event::LogStartMoved(Offset(12)));
    assert_eq!(rig.fetch("b", 2), [(12, 13, 1)]);

    rig.acknowledge("a", 0, 1, ACCEPT);
    rig.acknowledge("a", 2, 3, RELEASE);
    assert_eq!(rig.fetch("b", 2), [(14, 15, 1)]);
    assert_eq!(rig.partition.start_offset(), Offset(12));
}

#[test]
fn the_back_off_doubles_up_to_its_limit_and_delays_no_other_record() {
    let settings = Settings {
        retry_backoff: Duration::from_millis(100),
        retry_backoff_max: Duration::from_millis(300),
        ..DEFAULTS
    };
    let mut rig = Rig::new(settings, &[TEN]);
    rig.fetch("a", 1);

    for (delivery, backoff) in [(2, 100), (3, 200), (4, 300), (5, 300)] {
        rig.acknowledge("a", 0, 0, RELEASE);
        rig.wait(backoff - 1);
        let other = i64::from(delivery) - 1;
        assert_eq!(rig.fetch("b", 1), [(other, other, 1)]);

        rig.wait(1);
        assert_eq!(rig.fetch("a", 1), [(0, 0, delivery)]);
    }
}
