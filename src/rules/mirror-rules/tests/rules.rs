//! Properties and examples of the rules.

use std::time::Duration;

use milena_batch::{Batch, BatchBuilder, Compression};
use milena_mirror_rules::cut_over::{self, PRODUCER_ID_RANGE, Step, first_producer_id, next_step};
use milena_mirror_rules::follow::{Follower, Local};
use milena_mirror_rules::offsets::{Facts, Verdict, decide};
use milena_mirror_rules::patterns::Matches;
use milena_mirror_rules::protocol::{decode, encode};
use milena_mirror_rules::settings::{Settings, tombstone_ms, translated};
use milena_mirror_rules::{
    CopyError, FetchSize, LastKnown, Login, OpenTransaction, Origin, Phase, Position, Problem,
};
use milena_types::{Offset, Timestamp};
use proptest::collection::vec;
use proptest::prelude::*;

/// Batches of one record each, from offset 0 on.
fn log(values: &[u8]) -> Vec<Batch> {
    let mut batches = Vec::new();
    for (offset, value) in (0..).zip(values) {
        let mut batch = BatchBuilder::new(Compression::None);
        batch.append(Timestamp(1), None, Some(&[*value]), &[]);
        batches.push(Batch::parse(batch.build(Offset(offset))).unwrap());
    }
    batches
}

fn ending_at(end: usize) -> Position {
    let end = Offset(end as i64);
    Position {
        start: Offset::ZERO,
        committed: end,
        end,
    }
}

/// Copies over one connection, with so many batches in a response.
fn follow(copy: &mut Vec<Batch>, source: &[Batch], at_once: usize) -> Result<(), CopyError> {
    let source_end = Offset(source.len() as i64);
    let mut follower = Follower::new(ending_at(copy.len()));
    for _ in 0..=source.len() {
        let position = ending_at(copy.len());
        let local = Local {
            position,
            last: copy.last(),
            accepted_below: Offset::ZERO,
            may_miss_tombstones: true,
        };
        follower.out_of_range(local, Offset::ZERO..source_end)?;

        let from = follower.fetch_offset(position.end).get() as usize;
        let response = source[from..].iter().take(at_once).cloned().collect();
        let append = follower.fetched(local, response, source_end)?;
        copy.extend(append.batches);
    }
    Ok(())
}

proptest! {
    #[test]
    fn a_copy_never_joins_two_histories(
        copied in 0..8usize, kept in 0..8usize, rewritten in 0..8usize, at_once in 1..4usize,
    ) {
        let before = log(&vec![0; copied]);
        let source = log(&[vec![0; kept], vec![1; rewritten]].concat());

        let mut copy = before.clone();
        let result = follow(&mut copy, &source, at_once);
        prop_assert_eq!(result.is_ok(), kept >= copied);
        prop_assert_eq!(copy, if result.is_ok() { source } else { before });
    }

    #[test]
    fn after_compaction_at_the_source_a_copy_gets_every_batch_that_is_left(
        copied in 1..5usize, is_kept: [bool; 6], knows_last: bool,
    ) {
        let written = log(&[0, 1, 2, 3, 4, 5]);
        let left_from = |from: Offset| {
            let kept = (from.get() as usize..6).filter(|offset| is_kept[*offset]);
            Vec::from_iter(kept.map(|offset| written[offset].clone()))
        };
        let position = ending_at(copied);
        let last = knows_last.then_some(&written[copied - 1]);
        let local = Local { position, last, accepted_below: Offset::ZERO, may_miss_tombstones: false };

        let mut follower = Follower::new(position);
        let response = left_from(follower.fetch_offset(position.end));
        let append = follower.fetched(local, response, Offset(6)).unwrap();
        prop_assert_eq!((append.skip_to, append.batches), (None, left_from(position.end)));
    }

    #[test]
    fn after_retention_at_the_source_a_copy_fetches_what_is_left_or_reports_the_gap(
        copied in 0..5usize, source_start in 0..5i64, accepts_loss: bool,
    ) {
        let source = Offset(source_start)..Offset(5);
        let position = ending_at(copied);
        let accepted_below = if accepts_loss { source.start } else { Offset::ZERO };
        let local = Local { position, last: None, accepted_below, may_miss_tombstones: false };

        let mut follower = Follower::new(position);
        let result = follower.out_of_range(local, source.clone());
        if copied > 0 && position.end < source.start && !accepts_loss {
            prop_assert_eq!(result, Err(CopyError::Gap(source_start)));
        } else {
            prop_assert_eq!(result, Ok(()));
            let last_copied = position.end.plus(-1);
            prop_assert_eq!(follower.fetch_offset(position.end), last_copied.max(source.start));
        }
    }

    #[test]
    fn a_partition_opens_behind_a_reset_however_its_leaders_change(
        copied in 0..9usize, transactions in 0..3i64, elections in vec(any::<bool>(), 0..6),
    ) {
        let transactions = transactions.min(copied as i64);
        let mut open = Vec::from_iter((0..transactions).map(|producer_id| OpenTransaction {
            first_offset: 0, producer_id, producer_epoch: 0, coordinator_epoch: 0,
        }));
        let mut end = copied;
        let mut cut = None;
        let mut has_reset = false;
        let mut reset_end = None;

        for is_new_leader in elections.into_iter().chain([false; 4]) {
            has_reset &= !is_new_leader;
            let position = ending_at(end);
            let facts = cut_over::Facts {
                cut: cut.as_ref(), position, open: &open, has_reset, source_end: None,
            };
            match next_step(facts) {
                Step::Wait => {}
                Step::Store(stored) => cut = Some(stored),
                Step::Abort => end += std::mem::take(&mut open).len(),
                Step::Reset => {
                    prop_assert!(open.is_empty());
                    end += 1;
                    has_reset = true;
                    reset_end = Some(end as i64);
                }
            }
        }

        let cut = cut.unwrap();
        prop_assert_eq!((cut.end, cut.aborted_count as i64), (copied as i64, transactions));
        prop_assert_eq!(cut.opened_at, Some(end as i64));
        // An empty copy knows no producer, and its first record gets offset 0.
        prop_assert_eq!(reset_end, (copied > 0).then_some(end as i64));
    }

    #[test]
    fn a_group_skips_no_copied_record_and_keeps_its_own_progress(
        there in 0..9i64, here in 0..9i64, is_mirrored in any::<bool>(),
        start in 0..4i64, end in 4..9i64,
    ) {
        let facts = Facts {
            there: Some(Offset(there)),
            here: Some(Offset(here)),
            is_mirrored,
            copied: Offset(start)..Offset(end),
        };
        match decide(facts.clone()) {
            Verdict::Set(Offset(set)) => {
                prop_assert_eq!(set, there.clamp(start, end));
                prop_assert!(is_mirrored || set >= here.min(end));
            }
            other => prop_assert!(other == Verdict::Ahead && !is_mirrored && here > there),
        }
        prop_assert_eq!(decide(Facts { there: None, ..facts }) == Verdict::Delete, is_mirrored);
    }

    #[test]
    fn most_fetches_fit_into_a_quota_or_a_link(room in 65_536..8_000_000i32) {
        let mut size = FetchSize::default();
        let mut delivered = 0;
        for _ in 0..100 {
            if size.get() > room {
                size.shrink();
            } else {
                delivered += i64::from(size.get());
                size.answered(size.get() as usize, Duration::ZERO);
            }
        }
        prop_assert!(delivered > 100 * i64::from(room) / 3);
    }

    #[test]
    fn the_stored_lag_fits_into_a_record_and_is_never_too_short(times in vec(0..i64::MAX, 0..300)) {
        let ids = (0..).map(|number| format!("{number:022}"));
        let times = Vec::from_iter(times.into_iter().zip(ids));
        let known = LastKnown::new(times.clone(), &vec![Problem::stuck("\"".repeat(1_000)); 50]);

        prop_assert!(encode(&known).len() <= i16::MAX as usize);
        for (time, id) in &times {
            prop_assert!(known.complete_at(id) <= *time);
            prop_assert!(known.complete_at(id) == *time || times.len() > 100);
        }
    }

    #[test]
    fn similar_clusters_have_different_producer_ids(id in "[A-Za-z0-9]{21}") {
        let first = first_producer_id(&format!("{id}A"));
        prop_assert!((PRODUCER_ID_RANGE..(1 << 53) - PRODUCER_ID_RANGE).contains(&first));
        prop_assert_ne!(first, first_producer_id(&format!("{id}Q")));
    }
}

#[test]
fn settings_of_other_sources_keep_their_meaning() {
    const NO_LIMIT: &str = "9223372036854775807";
    const AFTER: &str = "message.timestamp.after.max.ms";

    for (key, value, own_key, own_value) in [
        ("delete.retention.ms", "-1", "delete.retention.ms", NO_LIMIT),
        ("retention.ms", "-2", "retention.ms", "-1"),
        ("segment.bytes", "14", "segment.bytes", "1048576"),
        ("message.timestamp.difference.max.ms", "5", AFTER, "5"),
        ("retention.ms", "1", AFTER, NO_LIMIT),
        (AFTER, "7", AFTER, "7"),
    ] {
        let of_source = Settings::from([(key.to_owned(), value.to_owned())]);
        assert_eq!(translated(&of_source)[own_key], own_value, "{key}={value}");
    }
}

#[test]
fn a_compacted_source_removes_tombstones_unless_its_limit_is_negative() {
    for (policy, limit, expected) in [
        ("compact", "-1", None),
        ("compact", "0", Some(0)),
        ("compact,delete", "5", Some(5)),
        ("delete", "5", None),
    ] {
        let of_source = Settings::from([
            ("cleanup.policy".to_owned(), policy.to_owned()),
            ("delete.retention.ms".to_owned(), limit.to_owned()),
        ]);
        assert_eq!(tombstone_ms(&of_source), expected, "{of_source:?}");
    }
}

#[test]
fn the_cut_over_of_a_mirror_includes_an_unfinished_wave() {
    let origin = Origin {
        mirror: "m".to_owned(),
        source_id: "id".to_owned(),
        since_ms: 1,
        is_adopted: false,
        wave: Some(Phase::Promoting),
    };
    assert_eq!(origin.phase(Phase::Following), Phase::Promoting);
    assert_eq!(origin.phase(Phase::CutOver), Phase::CutOver);
}

#[test]
fn each_alternative_that_matches_nothing_is_pointed_out() {
    let matches = Matches::of("--groups", "group", "a.*|b,c", &["a", "ab", "b"]).unwrap();
    assert_eq!(matches.sentence(), "--groups matches 2 groups: a, ab");
    assert_eq!(
        matches.warnings(),
        ["`b,c` in --groups matches no group: separate names with `|` alone"]
    );
}

#[test]
fn a_stored_login_gets_neither_the_role_nor_the_files_of_a_node() {
    assert_eq!(Login::of_node("msk").check(), Ok(()));
    assert!(Login::of_node("../msk").check().is_err());

    for (key, value) in [
        ("sasl.mechanism", " aws_msk_iam"),
        (
            "sasl.login.callback.handler.class",
            "software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler",
        ),
    ] {
        let login = Login([(key.to_owned(), value.to_owned())].into());
        assert!(login.check().unwrap_err().contains("--node-login"));
    }
}

#[test]
fn only_a_problem_of_an_earlier_release_is_judged_by_its_words() {
    let problems = [Problem::stuck("group a".to_owned())];
    let stored: LastKnown = decode(&encode(&LastKnown::new(Vec::new(), &problems))).unwrap();
    assert_eq!(stored.typed_problems(), problems);

    let earlier: LastKnown = decode(r#"{"problems":["group a"]}"#).unwrap();
    assert_eq!(
        earlier.typed_problems(),
        [Problem::of_one_group("group a".to_owned())]
    );
}
