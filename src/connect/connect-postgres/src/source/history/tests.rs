//! Which logs count as the one from which an offset came.

use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::source::changes::Changes;
use crate::source::events::Events;
use crate::source::slot::SlotState;
use crate::source::start;
use crate::source::stream::warns_of_missing_publication;
use crate::source::tests::settings;

fn stored(commit: Lsn, timeline: u32) -> Stored {
    let anchor = Some(Anchor {
        lsn: commit - 5,
        micros: Some(1),
    });

    Stored {
        position: Position {
            commit,
            anchor,
            ..Position::default()
        },
        bounds_slot: true,
        log: Some(LogId {
            system: u64::MAX,
            timeline: Some(timeline),
        }),
    }
}

#[test]
fn an_offset_must_lie_on_the_way_to_the_servers_timeline() {
    let ancestors = parse_timelines(
        "1\t0/64\tno recovery target specified\n\n# note\n3\t0/C8\tat restore point \"a\"\n",
    );
    let server = Server {
        system: u64::MAX,
        timeline: 4,
        end: 300,
        is_standby: false,
        ancestors,
    };
    let check = |commit, timeline| server.check(&stored(commit, timeline)).unwrap();

    assert_eq!([check(100, 1), check(200, 3), check(300, 4)], [None; 3]);
    assert_eq!(
        [check(101, 1), check(50, 2), check(50, 5)],
        [Some(Loss::OtherTimeline); 3]
    );
    assert_eq!(check(301, 4), Some(Loss::ShortLog));

    let other = Server {
        system: 1,
        ..server.clone()
    };
    assert_eq!(other.check(&stored(100, 4)), Ok(Some(Loss::OtherCluster)));

    let standby = Server {
        is_standby: true,
        ..server
    };
    assert!(matches!(
        standby.check(&stored(301, 4)),
        Err(Error::Retriable(_))
    ));
    assert_eq!(standby.log_id().timeline, None);
}

#[test]
fn an_offset_that_names_no_log_needs_only_a_long_enough_one() {
    let offset = json!({"lsn": 50, "lsn_proc": 50, "lsn_commit": 50, "messageType": "COMMIT", "bounds_slot": true});
    let stored = Stored::from_offset(&offset, "p").unwrap();
    let server = |end| Server {
        system: 1,
        timeline: 7,
        end,
        is_standby: false,
        ancestors: Vec::new(),
    };

    assert_eq!(server(50).check(&stored), Ok(None));
    assert_eq!(server(49).check(&stored), Ok(Some(Loss::ShortLog)));
    assert_eq!(Replay::start(&stored.position), 50);
    assert!(Replay::new(&stored.position, 10).is_over);
}

#[test]
fn an_anchor_holds_only_for_its_offset_and_its_publication() {
    let mut offset = stored(50, 1).to_offset("p");
    assert_eq!(Stored::from_offset(&offset, "p"), Some(stored(50, 1)));
    assert_eq!(
        Stored::from_offset(&offset, "other")
            .unwrap()
            .position
            .anchor,
        None
    );

    offset["lsn_commit"] = 70.into();
    assert_eq!(
        Stored::from_offset(&offset, "p").unwrap().position.anchor,
        None
    );
}

#[test]
fn another_log_needs_a_snapshot_unless_the_checks_are_off() {
    let decide = |line: &str, loss| {
        let slot = SlotState {
            restart: Some(10),
            confirmed: 20,
            is_active: false,
        };
        let start =
            start::decide(&settings(line), Some(stored(50, 1)), Some(slot), Some(loss)).ok()?;
        Some((
            start.takes_snapshot,
            start.position.map(|position| position.commit),
        ))
    };
    let unchecked = "internal.log.position.check.enable=false";

    assert_eq!(decide("", Loss::ShortLog), None);
    assert_eq!(
        decide("snapshot.mode=when_needed", Loss::ShortLog),
        Some((true, None))
    );
    assert_eq!(
        decide("snapshot.mode=always", Loss::ShortLog),
        Some((true, None))
    );
    assert_eq!(decide(unchecked, Loss::ShortLog), Some((false, Some(20))));
    assert_eq!(decide(unchecked, Loss::NoPublication), None);
}

#[test]
fn a_wait_for_a_standby_is_no_missing_publication() {
    assert!(warns_of_missing_publication(
        b"SWARNUNG\0C55000\0MLaden von Publikation\0Fpgoutput.c\0\0"
    ));
    assert!(!warns_of_missing_publication(
        b"SWARNING\0C55000\0Mslot does not have active_pid\0Fslot.c\0\0"
    ));
}

/// The commits of published transactions, each with its position and time. Every record is 10 long.
type Log = Vec<(Lsn, i64)>;

/// Adds a record for each item: a published transaction, or something else.
fn extend(log: &mut Log, from: Lsn, records: &[bool], micros: i64) -> Lsn {
    let positions = (from..).step_by(10).zip(records);
    log.extend(
        positions
            .filter(|(_, is_published)| **is_published)
            .map(|(lsn, _)| (lsn, micros)),
    );
    from + 10 * records.len() as Lsn
}

/// Streams `log` up to `end`. Returns the delivered transactions and the last position, or `None`
/// if it diverges.
fn stream(log: &Log, end: Lsn, confirmed: Lsn, position: Position) -> Option<(Log, Position)> {
    let start = Replay::start(&position).max(confirmed);
    let mut messages = Vec::new();
    for lsn in (confirmed..=end).step_by(10) {
        messages.push((lsn, Message::Keepalive { wants_reply: false }));
        if let Some(&(commit, micros)) = log
            .iter()
            .find(|(commit, _)| *commit == lsn && lsn >= start && lsn < end)
        {
            messages.push((
                0,
                Message::Begin {
                    commit,
                    micros,
                    xid: 1,
                },
            ));

            messages.push((commit + 10, Message::Commit { end: commit + 10 }));
        }
    }

    let settings = settings("");
    let mut changes = Changes::new(settings.clone(), Events::new(&settings, "run"), position);
    let mut replay = Replay::new(&position, confirmed);
    let mut delivered = Log::new();
    for (lsn, message) in messages {
        match replay.judge(lsn, &message) {
            Verdict::Diverged => return None,
            Verdict::Skip => continue,
            Verdict::Apply => {}
        }

        if let Message::Begin { commit, micros, .. } = message {
            delivered.push((commit, micros));
        }
        changes.apply(lsn, message).unwrap();
    }
    assert!(replay.is_over);
    Some((delivered, changes.position))
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// The disk is copied after `shared`. The original goes on with `lost`, the copy with
    /// `rewritten`.
    #[test]
    fn a_restored_copy_delivers_exactly_its_transactions_or_diverges(
        shared in prop::collection::vec(any::<bool>(), 0..4),
        lost in prop::collection::vec(any::<bool>(), 0..4),
        rewritten in prop::collection::vec(any::<bool>(), 4..7),
        unconfirmed_records in 0..4i64,
    ) {
        let mut original = Log::new();
        let fork = extend(&mut original, 0, &shared, 1);
        let mut copy = original.clone();
        let original_end = extend(&mut original, fork, &lost, 2);
        let copy_end = extend(&mut copy, fork, &rewritten, 3);
        let confirmed = (fork - 10 * unconfirmed_records).max(0);

        let (before, position) = stream(&original, original_end, 0, Position::default()).unwrap();
        let is_continued = copy.iter().filter(|(commit, _)| *commit < position.commit).eq(&before);

        let after = stream(&copy, copy_end, confirmed, position).map(|(after, _)| [before, after].concat());
        prop_assert_eq!(after, is_continued.then_some(copy));
    }

    #[test]
    fn any_history_file_gives_at_most_one_timeline_for_each_line(file in "[0-9A-F/\t\n é-]{0,60}") {
        prop_assert!(parse_timelines(&file).len() <= file.lines().count());
    }
}

#[test]
fn a_transaction_that_is_partly_delivered_must_come_again() {
    let anchor = Some(Anchor {
        lsn: 70,
        micros: Some(1),
    });
    let position = Position {
        commit: 50,
        anchor,
        ..Position::default()
    };
    let judge = |commit, micros| {
        Replay::new(&position, 50).judge(
            0,
            &Message::Begin {
                commit,
                micros,
                xid: 1,
            },
        )
    };

    assert_eq!(Replay::start(&position), 50);
    assert_eq!(
        [judge(70, 1), judge(70, 2), judge(60, 1)],
        [Verdict::Apply, Verdict::Diverged, Verdict::Diverged]
    );
}
