//! What a leader copies, retains and removes.

use std::collections::BTreeSet;

use milena_tiering::{CopyLag, Reason, Record, Removal, Replica, Retention, SegmentState};
use milena_types::{Offset, Timestamp};
use proptest::prelude::*;

use crate::support::{
    METADATA_OFFSET, catalogue, change, epochs, in_epochs, number_of, replica, segment, unfinished,
};

const NOW: Timestamp = Timestamp(100);
const AT_ONCE: CopyLag = CopyLag { ms: 0, bytes: -1 };

fn next_copy(replica: &Replica<'_>, lag: CopyLag) -> Option<i64> {
    replica
        .due_copies(lag, NOW)
        .first()
        .map(|next| next.base.get())
}

fn start(replica: &Replica<'_>, ms: i64, bytes: i64) -> i64 {
    replica.retained_start(Retention { ms, bytes }, NOW).get()
}

fn removed(replica: &Replica<'_>) -> Vec<(u8, Reason)> {
    let removals = replica.removals(METADATA_OFFSET, Retention::NONE, NOW);
    let describe = |removal: &Removal| (number_of(&removal.segment), removal.reason);
    removals.iter().map(describe).collect()
}

#[test]
fn a_backlog_is_due_up_to_what_the_store_has() {
    let catalogue = catalogue([segment(1, 30..40)]);
    let leader = replica(&catalogue, &[0, 10, 20, 30, 40, 50, 60]);
    let due = |lag| Vec::from_iter(leader.due_copies(lag, NOW).iter().map(|due| due.base.get()));

    assert_eq!(due(AT_ONCE), [0, 10, 20]);
    assert_eq!(due(CopyLag { ms: -1, bytes: 40 }), [0, 10]);
}

#[test]
fn the_first_closed_segment_that_the_store_lacks_is_copied_once_it_is_stable() {
    let catalogue = catalogue([segment(1, 0..15), unfinished(segment(2, 10..20))]);
    let mut leader = replica(&catalogue, &[0, 10, 20, 30]);
    assert_eq!(next_copy(&leader, AT_ONCE), Some(10));

    leader.last_stable = Offset(19);
    assert_eq!(next_copy(&leader, AT_ONCE), None);
    assert_eq!(next_copy(&replica(&catalogue, &[0, 10, 30]), AT_ONCE), None);
}

#[test]
fn a_copy_waits_for_either_lag() {
    let catalogue = catalogue([]);
    let mut leader = replica(&catalogue, &[0, 10, 20, 30]);
    let is_due =
        |leader: &Replica<'_>, ms, bytes| next_copy(leader, CopyLag { ms, bytes }).is_some();

    assert!(!is_due(&leader, 92, 21) && !is_due(&leader, 92, -1));
    assert!(is_due(&leader, 91, 21) && is_due(&leader, 92, 20));
    assert!(is_due(&leader, -1, -1));

    leader.local[0].newest = Timestamp(9_000);
    assert!(is_due(&leader, 91, -1), "whatever its timestamps are");
}

#[test]
fn segments_in_both_tiers_and_failed_uploads_count_once() {
    // KAFKA-20732 and KAFKA-17062
    let catalogue = catalogue([
        segment(1, 0..10),
        segment(2, 10..20),
        unfinished(segment(3, 20..30)),
        unfinished(segment(4, 20..30)),
    ]);
    let leader = replica(&catalogue, &[0, 10, 20, 30, 35]);

    assert_eq!(start(&leader, -1, 35), 0);
    assert_eq!(start(&leader, -1, 26), 0);
    assert_eq!(start(&leader, -1, 25), 10);
    assert_eq!(start(&leader, -1, 0), 35);
}

#[test]
fn time_retention_passes_through_both_tiers_and_skips_no_segment() {
    let remote = catalogue([segment(1, 0..10), segment(2, 10..20)]);
    let mut leader = replica(&remote, &[20, 30, 40]);
    assert_eq!(start(&leader, 91, -1), 0);
    assert_eq!(start(&leader, 90, -1), 10);
    assert_eq!(start(&leader, 0, -1), 40);

    leader.high_watermark = Offset(39);
    assert_eq!(start(&leader, 0, 0), 30);

    let mut young = segment(1, 0..10);
    young.max_timestamp = NOW;
    let remote = catalogue([young, segment(2, 10..20)]);
    assert_eq!(start(&replica(&remote, &[20, 30]), 5, -1), 0);
}

#[test]
fn a_new_leader_starts_after_what_the_old_one_deleted_but_not_after_lost_metadata() {
    let lost = catalogue([segment(2, 10..20)]);
    assert_eq!(start(&replica(&lost, &[20, 30]), -1, -1), 0);

    let mut deleted = catalogue([segment(1, 0..12), segment(2, 10..20)]);
    deleted.apply(Record::Change(change(1, SegmentState::DeleteStarted)));
    assert_eq!(start(&replica(&deleted, &[20, 30]), -1, -1), 10);
    assert_eq!(start(&replica(&deleted, &[0, 30]), -1, -1), 0);
}

#[test]
fn everything_that_the_log_does_not_need_is_removed() {
    let mut catalogue = catalogue([
        segment(1, 0..10),
        segment(2, 4..9),
        segment(3, 10..20),
        segment(4, 10..20),
        segment(5, 15..25),
        unfinished(segment(6, 25..30)),
        segment(7, 25..31),
    ]);
    catalogue.apply(Record::Change(change(7, SegmentState::DeleteStarted)));
    let mut leader = replica(&catalogue, &[25, 40]);
    leader.history.start = Offset(10);

    let expected = [
        (2, Reason::BelowStart),
        (1, Reason::BelowStart),
        (3, Reason::Covered),
        (6, Reason::Unfinished),
        (7, Reason::Interrupted),
    ];
    assert_eq!(removed(&leader), expected);
}

#[test]
fn a_broker_with_older_metadata_than_the_uploader_removes_nothing() {
    let catalogue = catalogue([segment(1, 0..10), unfinished(segment(2, 10..20))]);
    let mut deposed = replica(&catalogue, &[10, 40]);
    deposed.history.start = Offset(10);

    let earlier = METADATA_OFFSET.plus(-1);
    assert_eq!(deposed.removals(earlier, Retention::NONE, NOW), []);
    assert_eq!(catalogue.drop_all(earlier), []);
    assert_eq!(catalogue.drop_all(METADATA_OFFSET).len(), 2);

    let after_recovery = METADATA_OFFSET.plus(milena_tiering::OFFSETS_PER_QUORUM);
    assert_eq!(catalogue.drop_unknown(METADATA_OFFSET).len(), 2);
    assert_eq!(catalogue.drop_unknown(after_recovery), []);
}

#[test]
fn a_recovered_quorum_finishes_only_the_removals_that_have_begun() {
    let mut catalogue = catalogue([segment(1, 0..10), segment(2, 10..20)]);
    catalogue.apply(Record::Change(change(1, SegmentState::DeleteStarted)));

    let after_recovery = METADATA_OFFSET.plus(milena_tiering::OFFSETS_PER_QUORUM);
    let [removal] = &catalogue.drop_unknown(after_recovery)[..] else {
        panic!("one of the two segments is removed");
    };
    assert_eq!(removal.segment.start, Offset(0));
    assert_eq!(removal.reason, Reason::Interrupted);
}

#[test]
fn segments_of_another_history_stay_until_the_log_has_replaced_their_records() {
    let catalogue = catalogue([segment(1, 0..10), in_epochs(segment(2, 10..20), &[(1, 10)])]);
    for (end, expected) in [(19, vec![]), (20, vec![(2, Reason::Unreferenced)])] {
        let mut leader = replica(&catalogue, &[0, end]);
        leader.history.epochs = epochs(&[(0, 0), (2, 10)]);
        assert_eq!(removed(&leader), expected);

        let after_recovery = METADATA_OFFSET.plus(milena_tiering::OFFSETS_PER_QUORUM);
        assert_eq!(leader.removals(after_recovery, Retention::NONE, NOW), []);
    }
}

#[test]
fn missing_or_old_leader_epochs_delete_nothing_and_are_recovered() {
    let mut catalogue = catalogue([
        segment(1, 0..10),
        in_epochs(segment(2, 10..20), &[(1, 10), (2, 15)]),
        in_epochs(segment(3, 20..30), &[(2, 20), (3, 25)]),
        in_epochs(segment(4, 26..30), &[(3, 26)]),
    ]);
    catalogue.apply(Record::Change(change(4, SegmentState::DeleteFinished)));
    let whole = epochs(&[(0, 0), (1, 10), (2, 15), (3, 25)]);

    let mut leader = replica(&catalogue, &[30, 40]);
    for known in [
        &[(3, 30)][..],
        &[(4, 30)],
        &[(0, 0), (3, 30)],
        &[(0, 0), (1, 10), (4, 30)],
    ] {
        leader.history.epochs = epochs(known);
        assert_eq!(start(&leader, -1, -1), 0, "{known:?}");
        assert_eq!(removed(&leader), [], "{known:?}");

        let recovered = catalogue.recovered_epochs(&leader.history, leader.local_start);
        assert_eq!(recovered.as_ref(), Some(&whole), "{known:?}");
    }

    leader.history.epochs = whole;
    assert_eq!(
        catalogue.recovered_epochs(&leader.history, Offset(30)),
        None
    );
}

#[test]
fn a_log_without_a_recorded_start_moves_on_to_its_first_known_record() {
    let catalogue = catalogue([segment(1, 10..20)]);
    let mut leader = replica(&catalogue, &[20, 30]);
    for first_known in [10, 20] {
        leader.history.epochs = epochs(&[(0, first_known)]);
        assert_eq!(start(&leader, -1, -1), 10);
    }
}

#[test]
fn a_deleted_duplicate_does_not_explain_an_older_gap() {
    let mut catalogue = catalogue([segment(1, 0..10), segment(3, 20..30), segment(4, 22..28)]);
    catalogue.apply(Record::Change(change(4, SegmentState::DeleteFinished)));
    assert_eq!(start(&replica(&catalogue, &[30, 40]), -1, -1), 0);
}

#[test]
fn a_leader_that_has_lost_its_disk_leaves_the_old_segments_to_retention() {
    let catalogue = catalogue([segment(1, 0..10)]);
    let mut leader = replica(&catalogue, &[0, 40]);
    leader.history.epochs = epochs(&[(1, 0)]);
    assert_eq!(removed(&leader), []);

    let retention = Retention { ms: 5, bytes: -1 };
    assert_eq!(leader.removals(METADATA_OFFSET, retention, NOW).len(), 1);
}

proptest! {
    /// An earlier leader had raised its log start, and deleted only some segments below it.
    #[test]
    fn a_new_leader_starts_after_the_last_deleted_segment_in_any_order_of_deletions(
        deleted in prop::collection::vec(0u8..8, 1..8),
    ) {
        let offsets_of = |id: u8| i64::from(id) * 10..i64::from(id + 1) * 10;
        let mut catalogue = catalogue((0..8).map(|id| segment(id, offsets_of(id))));

        let mut deleted_to = 0;
        for id in deleted {
            catalogue.apply(Record::Change(change(id, SegmentState::DeleteFinished)));
            deleted_to = deleted_to.max(offsets_of(id).end);
            prop_assert_eq!(start(&replica(&catalogue, &[80, 90]), -1, -1), deleted_to);
        }
    }

    /// Leaders that roll at different offsets have copied a log of 100 records.
    #[test]
    fn retention_keeps_its_limits_and_leaves_every_offset_readable(
        leaders in prop::collection::vec(prop::collection::btree_set(1i64..100, 1..12), 1..4),
        local_from: prop::sample::Index,
        ms in -1i64..110,
        bytes in -1i64..110,
        has_timestamps: bool,
    ) {
        let bounds_of = |rolls: &BTreeSet<i64>| [&[0][..], &Vec::from_iter(rolls.clone())].concat();
        let mut segments = Vec::new();
        for rolls in &leaders {
            for pair in bounds_of(rolls).windows(2) {
                let mut copied = segment(segments.len() as u8, pair[0]..pair[1]);
                if !has_timestamps {
                    copied.event_time = copied.max_timestamp;
                    copied.max_timestamp = Timestamp::NONE;
                }
                segments.push(copied);
            }
        }

        let mut bounds = bounds_of(&leaders[0]);
        bounds.drain(..local_from.index(bounds.len()));
        bounds.push(100);

        let mut catalogue = catalogue(segments);
        let mut leader = replica(&catalogue, &bounds);
        let new_start = start(&leader, ms, bytes);

        let by_size = if bytes < 0 { 0 } else { 100 - bytes };
        let by_time = if ms < 0 { 0 } else { 100 - ms };
        prop_assert!(new_start <= by_size.max(by_time).max(0), "records within retention went");

        leader.history.start = Offset(new_start);
        let history = leader.history.clone();
        for (id, _) in removed(&leader) {
            catalogue.apply(Record::Change(change(id, SegmentState::DeleteFinished)));
        }

        // KAFKA-16890 and KAFKA-16511
        prop_assert!(catalogue.copied_to(&history, history.start) >= Offset(bounds[0]));
        prop_assert!(catalogue.finished().all(|segment| segment.end > history.start));
    }
}
