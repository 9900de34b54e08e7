//! Tests of truncation by a follower: damage stays in the log and hides nothing else, and a failed
//! read does not fence the log.

use crate::support::{DIR, batch, commit, raw};
use milena_log::{Log, LogError};
use milena_types::{ErrorCode, LeaderEpoch, LogEndOffset, Offset, Timestamp};
use milena_world::{CrashDisk, block_on};
use proptest::prelude::*;

const FIRST: &str = "orders-0/00000000000000000000.log";
const SECOND: &str = "orders-0/00000000000000000012.log";
const EPOCHS: &str = "orders-0/leader-epoch-checkpoint";
/// The size of a batch with 4 records.
const LEN: usize = 553;

/// A durable log with 8 batches of 4 records, 3 batches per segment. The last segment is active.
fn log(disk: &CrashDisk) -> Log {
    let mounted = disk.mount();
    let mut log = crate::support::create(&mounted, DIR).unwrap();
    for n in 0..8 {
        block_on(log.append(
            vec![batch(n, 4, 114, 1000 + i64::from(n))],
            LeaderEpoch(3),
            Timestamp(0),
        ))
        .unwrap();
    }

    commit(&mut log, &disk.mount());
    log
}

/// The base offset of the batch that a read from `from` returns, or the error code.
fn read(log: &Log, from: i64) -> Result<i64, ErrorCode> {
    let view = log.view();
    let slice = block_on(view.read(Offset(from), 1, view.log_end_offset.offset(), true));
    slice
        .map(|slice| slice.base_offset.get())
        .map_err(|error| error.code())
}

fn cut(log: &mut Log, to: i64) -> i64 {
    let end = block_on(log.truncate_to(Offset(to))).unwrap();
    assert_eq!((end, log.fenced()), (log.log_end_offset(), None));
    end.offset().get()
}

/// The offset that a truncation proposes instead, if it is refused because of damage.
fn refusal(log: &mut Log, to: i64) -> Option<i64> {
    match block_on(log.truncate_to(Offset(to))) {
        Err(LogError::TruncateInDamage { offset, .. }) => Some(offset.get()),
        _ => None,
    }
}

#[test]
fn corrupted_records_stay_unreadable_after_a_truncation() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    disk.tamper(SECOND, |bytes| bytes[LEN + 200] ^= 1);
    assert_eq!(
        cut(&mut log, 22),
        20,
        "the batch that contains the offset was removed"
    );

    assert_eq!(
        [12, 15, 16, 19].map(|from| read(&log, from)),
        [
            Ok(12),
            Ok(12),
            Err(ErrorCode::CorruptMessage),
            Err(ErrorCode::CorruptMessage)
        ]
    );

    block_on(log.append_as_follower(raw(9, 4, 20, 4), Timestamp(0))).unwrap();
    assert_eq!(read(&log, 20), Ok(20), "the next records are readable");
}

#[test]
fn a_truncation_continues_at_an_index_entry_after_a_batch_of_unknown_length() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    disk.tamper(SECOND, |bytes| bytes[..LEN].fill(0));
    assert_eq!(cut(&mut log, 22), 20);

    assert_eq!(
        [12, 15, 16, 19].map(|from| read(&log, from)),
        [
            Err(ErrorCode::CorruptMessage),
            Err(ErrorCode::CorruptMessage),
            Ok(16),
            Ok(16)
        ]
    );
}

/// No checksum covers a base offset.
#[test]
fn a_batch_after_damage_does_not_take_the_place_of_the_damaged_one() {
    for wrong_base in (0..=24).filter(|base| *base != 16) {
        let disk = CrashDisk::new(1);
        let mut log = log(&disk);
        disk.tamper(SECOND, |bytes| {
            bytes[..LEN].fill(0);
            bytes[LEN + 7] = wrong_base;
        });

        assert_eq!(refusal(&mut log, 22), Some(12), "{wrong_base}");
    }
}

#[test]
fn a_truncation_right_after_damage_does_not_remove_it_in_silence() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    disk.tamper(SECOND, |bytes| bytes[..LEN].fill(0));

    for to in 13..20 {
        assert_eq!(refusal(&mut log, to), Some(12), "{to}");
    }
    assert_eq!(cut(&mut log, 12), 12);
}

#[test]
fn a_truncation_leaves_only_the_segments_of_the_log_on_the_disk() {
    for start in [0, 2, 12, 14, 26] {
        for to in start..32 {
            let disk = CrashDisk::new(1);
            let mut log = log(&disk);
            block_on(log.raise_start(Offset(start), Offset(32))).unwrap();
            cut(&mut log, to);
            disk.power_loss_losing_all();

            let mut stored = disk.paths();
            stored.retain(|path| path.ends_with(".log"));
            let bases = log.segment_bases().into_iter();
            let used = Vec::from_iter(bases.map(|base| format!("{DIR}/{:020}.log", base.get())));
            assert_eq!(stored, used, "{start}..{to}");
        }
    }
}

#[test]
fn a_truncation_hidden_by_damage_fails_and_names_a_possible_offset() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    disk.tamper(SECOND, |bytes| bytes[LEN..].fill(0));

    let refused = block_on(log.truncate_to(Offset(22))).unwrap_err();
    assert!(
        matches!(
            refused,
            LogError::TruncateInDamage {
                offset: Offset(16),
                ..
            }
        ),
        "{refused}"
    );

    assert_eq!(
        (log.log_end_offset(), log.fenced()),
        (LogEndOffset(Offset(32)), None)
    );
    assert_eq!(read(&log, 28), Ok(28));
    assert_eq!(cut(&mut log, 16), 16);
    assert_eq!((read(&log, 12), log.damaged().is_empty()), (Ok(12), true));
}

#[test]
fn a_log_can_be_truncated_at_its_start_despite_damage_below() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    block_on(log.raise_start(Offset(22), Offset(32))).unwrap();
    disk.tamper(SECOND, |bytes| bytes.fill(0));

    let refused = block_on(log.truncate_to(Offset(23))).unwrap_err();
    assert!(
        matches!(
            refused,
            LogError::TruncateInDamage {
                offset: Offset(22),
                ..
            }
        ),
        "{refused}"
    );

    assert_eq!(cut(&mut log, 22), 22);
    assert_eq!(log.log_start_offset().offset(), Offset(22));
    block_on(log.append_as_follower(raw(9, 4, 22, 4), Timestamp(0))).unwrap();
    assert_eq!(read(&log, 22), Ok(22));
}

#[test]
fn a_failed_read_during_a_truncation_does_not_fence_the_log() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    disk.fail_in(0);
    let failed = block_on(log.truncate_to(Offset(22))).unwrap_err();
    assert_eq!(disk.heal(), 1);
    assert!(matches!(failed, LogError::ReadFailed { .. }), "{failed}");
    assert_eq!(
        (log.log_end_offset(), log.fenced()),
        (LogEndOffset(Offset(32)), None)
    );
    assert_eq!(cut(&mut log, 22), 20);
}

#[test]
fn a_shortened_segment_can_be_truncated_to_its_end() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    for (len, end) in [(2 * LEN, 8), (LEN + 100, 4), (0, 0)] {
        disk.tamper(FIRST, |bytes| bytes.truncate(len));
        let refused = block_on(log.truncate_to(Offset(10))).unwrap_err();
        assert!(
            matches!(refused, LogError::TruncateInDamage { offset, .. } if offset == Offset(end)),
            "{refused}"
        );
    }

    assert_eq!(cut(&mut log, 0), 0);
}

#[test]
fn marked_damage_does_not_hide_records_appended_after_a_truncation() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    log.mark_damaged(Offset(24)..Offset(32), None);
    assert_eq!(cut(&mut log, 28), 28);
    block_on(log.append_as_follower(raw(9, 4, 28, 4), Timestamp(0))).unwrap();
    assert_eq!(
        (read(&log, 24), read(&log, 28)),
        (Err(ErrorCode::CorruptMessage), Ok(28))
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

    /// Whichever byte is corrupted and wherever the log is truncated, the truncation succeeds there
    /// or at the lower offset that the error names. The log is never fenced, and readers get the
    /// original records or an error.
    #[test]
    fn a_corrupted_log_can_always_be_truncated(
        segment in prop::sample::select(vec![FIRST, SECOND]), at in 0..3 * LEN, bits in 1u8.., to in 0i64..32,
    ) {
        let disk = CrashDisk::new(1);
        let mut log = log(&disk);
        disk.tamper(segment, |bytes| bytes[at] ^= bits);
        let corrupted = (if segment == FIRST { 0 } else { 12 }) + (at / LEN * 4) as i64;
        let whole = to / 4 * 4;
        let end = match block_on(log.truncate_to(Offset(to))) {
            Ok(end) => end.offset().get(),
            Err(LogError::TruncateInDamage { offset, .. }) => {
                prop_assert_eq!(offset.get(), corrupted);
                block_on(log.truncate_to(offset)).unwrap().offset().get()
            }
            Err(error) => panic!("{error}"),
        };
        prop_assert_eq!(log.fenced(), None);
        prop_assert!(end == whole || end == corrupted && corrupted < whole, "{} {} {}", end, whole, corrupted);
        // no checksum covers a leader epoch: a batch with a wrong one is accepted, and a reader
        // only notices that the next epoch is older
        if end > 0 && !(12..16).contains(&(at % LEN)) {
            block_on(log.append_as_follower(raw(9, 4, end, 4), Timestamp(0))).unwrap();
            prop_assert_eq!(read(&log, end), Ok(end));
        }
        for base in (0..end).step_by(4).filter(|base| *base != corrupted) {
            // an undetected corrupted header hides later batches until a scrub finds it
            let is_hidden = base > corrupted && at % LEN < 61 && read(&log, base) == Err(ErrorCode::CorruptMessage);
            prop_assert!(is_hidden || read(&log, base) == Ok(base), "{}: {:?}", base, read(&log, base));
        }
    }
}

#[test]
fn truncated_epochs_are_removed_from_the_checkpoint() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    let later = batch(9, 4, 114, 1009);
    block_on(log.append(vec![later.clone()], LeaderEpoch(4), Timestamp(0))).unwrap();

    // the start of the next segment writes the checkpoint
    block_on(log.append(vec![later], LeaderEpoch(4), Timestamp(0))).unwrap();
    commit(&mut log, &disk.mount());
    let known = || String::from_utf8(disk.contents(EPOCHS).unwrap()).unwrap();
    assert_eq!(known(), "0\n2\n3 0\n4 32\n");
    assert_eq!(cut(&mut log, 32), 32);
    assert_eq!(
        known(),
        "0\n1\n3 0\n",
        "records of epoch 3 may follow, from another leader"
    );
}

#[test]
fn a_truncation_on_a_full_disk_fails_without_changes() {
    let mut refused = 0;
    let mut done = 0;
    for (count, begins_anew) in (0..8).flat_map(|count| [(count, false), (count, true)]) {
        let disk = CrashDisk::new(count);
        let mounted = disk.mount();
        let points = crate::support::points(&mounted).unwrap();
        let mut log = block_on(Log::create_with(
            &mounted,
            &points,
            DIR,
            milena_types::Uuid::ONE,
            crate::support::SMALL,
        ))
        .unwrap();

        for n in 0..8 {
            block_on(log.append(vec![batch(n, 4, 114, 1000)], LeaderEpoch(3), Timestamp(0)))
                .unwrap();
        }

        commit(&mut log, &disk.mount());
        block_on(points.flush()).unwrap();
        disk.full_in(count);

        let cut = async |log: &mut Log| {
            if begins_anew {
                log.restart_at(Offset(50)).await
            } else {
                log.truncate_to(Offset(13)).await.map(drop)
            }
        };

        match block_on(cut(&mut log)) {
            Ok(()) => done += 1,
            Err(LogError::NoSpace { .. }) => {
                refused += 1;
                assert_eq!(
                    (log.log_end_offset().offset(), read(&log, 30)),
                    (Offset(32), Ok(28))
                );

                let ahead = |path: &String| path.contains("00000000000000000050");
                assert!(
                    !disk.paths().iter().any(ahead),
                    "the log may later create a segment with this name"
                );
                disk.heal();
                block_on(cut(&mut log)).unwrap();
            }
            Err(error) => panic!("{count} {begins_anew}: {error}"),
        }

        let end = if begins_anew { 50 } else { 12 };
        assert_eq!(log.log_end_offset().offset(), Offset(end), "{count}");
        disk.heal();
        disk.power_loss_losing_all();
        let (log, _) = crate::support::open(&disk.mount(), DIR).unwrap();
        assert_eq!(log.log_end_offset().offset(), Offset(end), "{count}");
    }

    assert!(refused >= 4 && done >= 4, "{refused} {done}");
}

#[test]
fn a_truncation_can_set_aside_all_that_it_removes() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    let path = |base: i64, suffix: &str| format!("{DIR}/{base:020}.log{suffix}");
    let second = disk.contents(&path(12, "")).unwrap();
    let third = disk.contents(&path(24, "")).unwrap();

    let end = block_on(log.truncate_with(Offset(18), milena_log::Removal::SetAside)).unwrap();

    assert_eq!(end.offset(), Offset(16));
    assert_eq!(disk.contents(&path(12, "")).unwrap(), second[..LEN]);
    assert_eq!(disk.contents(&path(16, ".aside")).unwrap(), second[LEN..]);
    assert_eq!(disk.contents(&path(24, ".aside")).unwrap(), third);
    assert_eq!(disk.contents(&path(24, "")), None);
}
