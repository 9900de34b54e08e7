//! Replaying records, and finding the segments of a log.

use milena_tiering::{
    Catalogue, Change, History, Record, RemoteSegment, SegmentState, newest_segment, restored_run,
};
use milena_types::{LeaderEpoch, NodeId, Offset, Timestamp};

use crate::support::{
    catalogue, change, epochs, in_epochs, number_of, replica, segment, unfinished,
};

fn states(catalogue: &Catalogue) -> Vec<SegmentState> {
    catalogue.segments().map(|segment| segment.state).collect()
}

#[test]
fn the_order_of_the_records_decides_between_finishing_and_giving_up() {
    let finish = change(1, SegmentState::CopyFinished);
    let give_up = Change {
        only_if_unfinished: true,
        ..change(1, SegmentState::DeleteStarted)
    };

    for (order, expected) in [
        ([&finish, &give_up], SegmentState::CopyFinished),
        ([&give_up, &finish], SegmentState::DeleteStarted),
    ] {
        let mut catalogue = catalogue([unfinished(segment(1, 0..10))]);
        for change in order {
            catalogue.apply(Record::Change(change.clone()));
        }
        assert_eq!(states(&catalogue), [expected]);
    }
}

#[test]
fn a_deleted_segment_is_forgotten_and_a_late_record_does_not_bring_it_back() {
    let mut catalogue = catalogue([segment(1, 0..10)]);
    catalogue.apply(Record::Change(change(1, SegmentState::DeleteStarted)));
    assert_eq!(catalogue.finished().count(), 0);

    catalogue.apply(Record::Change(change(1, SegmentState::DeleteFinished)));
    catalogue.apply(Record::Change(change(1, SegmentState::CopyFinished)));
    assert!(catalogue.is_empty());
}

#[test]
fn overlapping_segments_continue_each_other_up_to_the_first_gap() {
    let catalogue = catalogue([
        segment(1, 0..10),
        segment(2, 7..15),
        segment(3, 10..30),
        unfinished(segment(4, 30..40)),
        segment(5, 40..50),
    ]);
    let history = replica(&catalogue, &[50, 60]).history;

    let parts = catalogue.parts(&history, Offset(3));
    let parts: Vec<u8> = parts.map(|part| number_of(&part.segment)).collect();
    assert_eq!(parts, [1, 3]);
    assert_eq!(catalogue.copied_to(&history, Offset(3)), Offset(30));
    assert_eq!(catalogue.find(&history, Offset(30)), None);
}

#[test]
fn after_an_unclean_election_a_segment_counts_only_as_far_as_the_log_shares_it() {
    let catalogue = catalogue([
        in_epochs(segment(1, 0..20), &[(0, 0), (1, 12)]),
        in_epochs(segment(2, 20..30), &[(1, 20)]),
    ]);
    let mut history = replica(&catalogue, &[0, 40]).history;
    history.epochs = epochs(&[(0, 0), (2, 8)]);

    assert_eq!(catalogue.find(&history, Offset(7)).unwrap().end, Offset(8));
    for offset in [8, 15, 25] {
        assert_eq!(catalogue.find(&history, Offset(offset)), None);
    }

    let in_epoch = |epoch| catalogue.find_in_epoch(LeaderEpoch(epoch), Offset(15));
    assert!(in_epoch(1).is_some() && in_epoch(0).is_none());
}

/// The numbers and end offsets of the restored segments, for a log with the epochs `entries`.
fn run_of(segments: &[RemoteSegment], end: Option<i64>, entries: &[(i32, i64)]) -> Vec<(u8, i64)> {
    let newest = newest_segment(segments, end.map(Offset)).unwrap();
    let history = History {
        start: Offset(entries[0].1),
        end: newest.end,
        epochs: epochs(entries),
    };
    let run = restored_run(segments, newest, &history);
    run.iter()
        .map(|segment| (number_of(segment), segment.end.get()))
        .collect()
}

#[test]
fn a_restore_takes_the_newest_run_without_a_gap() {
    let segments = [
        segment(1, 0..10),
        segment(2, 20..30),
        segment(3, 25..40),
        segment(4, 30..35),
        segment(5, 40..50),
    ];
    assert_eq!(
        run_of(&segments, None, &[(0, 0)]),
        [(5, 50), (3, 40), (2, 30)]
    );
    assert_eq!(run_of(&segments, None, &[(0, 25)]), [(5, 50), (3, 40)]);
    assert_eq!(run_of(&segments, Some(40), &[(0, 0)]), [(3, 40), (2, 30)]);
    assert_eq!(newest_segment(&segments, Some(Offset(45))), None);
}

#[test]
fn a_restore_leaves_out_what_an_unclean_election_has_replaced() {
    let segments = [
        segment(1, 0..10),
        in_epochs(segment(2, 10..20), &[(1, 10)]),
        in_epochs(segment(3, 20..90), &[(1, 20)]),
        in_epochs(segment(4, 10..20), &[(2, 10)]),
        in_epochs(segment(5, 20..30), &[(2, 20)]),
    ];
    assert_eq!(
        run_of(&segments, None, &[(0, 0), (2, 10)]),
        [(5, 30), (4, 20), (1, 10)]
    );
}

#[test]
fn a_restore_takes_the_part_of_a_segment_that_an_unclean_election_has_left() {
    let segments = [
        segment(1, 0..10),
        segment(2, 10..40),
        in_epochs(segment(3, 13..26), &[(0, 13), (1, 15)]),
    ];
    assert_eq!(
        run_of(&segments, None, &[(0, 0), (1, 15)]),
        [(3, 26), (2, 13), (1, 10)]
    );
}

#[test]
fn a_restore_follows_a_second_unclean_election_back_to_the_first_log() {
    let segments = [
        segment(1, 0..20),
        in_epochs(segment(2, 0..20), &[(0, 0), (1, 5)]),
        in_epochs(segment(3, 20..30), &[(2, 20)]),
    ];
    assert_eq!(
        run_of(&segments, None, &[(0, 0), (2, 20)]),
        [(3, 30), (1, 20)]
    );
}

#[test]
fn a_segment_that_was_given_up_too_late_is_recorded_again_for_kafka() {
    let corrections =
        |catalogue: &Catalogue| catalogue.corrections_for_kafka(NodeId(1), Timestamp(0));
    let mut catalogue = catalogue([segment(1, 0..10)]);
    catalogue.apply(Record::Change(Change {
        only_if_unfinished: true,
        ..change(1, SegmentState::DeleteStarted)
    }));

    let mut states = Vec::new();
    for record in corrections(&catalogue) {
        states.push(match &record {
            Record::Segment(segment) => segment.state,
            Record::Change(change) => change.state,
        });
        catalogue.apply(record);
        assert_eq!(catalogue.finished().count(), 1);
    }

    assert_eq!(
        states,
        [
            SegmentState::DeleteFinished,
            SegmentState::CopyStarted,
            SegmentState::CopyFinished
        ]
    );
    assert_eq!(corrections(&catalogue), []);
}
