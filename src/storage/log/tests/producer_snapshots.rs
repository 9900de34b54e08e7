//! Tests that a producer snapshot keeps its `.batches` file after any power loss. Without that
//! file, only the last batch of each producer is known, and the retry of an earlier batch is
//! rejected or appended twice.

use crate::support::{DIR, SMALL, batch, produced};
use milena_log::names::{SegmentFile, join, segment_file};
use milena_log::producers::Producers;
use milena_log::{Log, RecoveryPoints};
use milena_types::{LeaderEpoch, Offset, Timestamp, Uuid};
use milena_world::{CrashDisk, block_on};

const PRODUCER: i64 = 7;

fn path(offset: i64, file: SegmentFile) -> String {
    join(DIR, &segment_file(Offset(offset), file))
}

/// Appends the producer's batch with this sequence, which has one record. Returns whether it was a
/// duplicate.
fn produce(log: &mut Log, sequence: i32) -> bool {
    let batch = produced(sequence as u32, 1, 1000, PRODUCER, 0, sequence);
    block_on(log.append(vec![batch], LeaderEpoch(3), Timestamp(0)))
        .unwrap()
        .duplicate
}

fn close(log: Log, points: &RecoveryPoints) {
    block_on(async {
        log.close().await.unwrap();
        points.flush().await.unwrap();
    });
}

fn open(disk: &CrashDisk, is_clean: bool) -> (Log, RecoveryPoints) {
    let mounted = disk.mount();
    let points = crate::support::points(&mounted).unwrap();
    if is_clean {
        points.trust_clean_shutdown();
    }

    (
        block_on(Log::open_with(&mounted, &points, DIR, SMALL, Timestamp(0)))
            .unwrap()
            .0,
        points,
    )
}

/// A log that was closed cleanly with two batches of the producer, and again with a third one.
fn closed_twice(seed: u64) -> CrashDisk {
    let disk = CrashDisk::new(seed);
    let mounted = disk.mount();
    let points = crate::support::points(&mounted).unwrap();
    let mut log = block_on(Log::create_with(&mounted, &points, DIR, Uuid::ONE, SMALL)).unwrap();
    assert!(!produce(&mut log, 0) && !produce(&mut log, 1));
    close(log, &points);

    let (mut log, points) = open(&disk, true);
    assert!(!produce(&mut log, 2));
    close(log, &points);
    disk
}

/// Truncates the log to its first two batches, closes it, and checks that both are known after a
/// restart.
fn assert_retries_are_recognised_after_a_cut(disk: &CrashDisk) {
    let (mut log, points) = open(disk, false);
    block_on(log.truncate_to(Offset(2))).unwrap();
    close(log, &points);
    let (mut log, _) = open(disk, true);
    assert!(produce(&mut log, 0) && produce(&mut log, 1));
    assert!(!produce(&mut log, 2));
}

/// Cuts the power after `work`, once for each choice of the unsynced names that survive.
fn assert_snapshots_keep_their_batches(mut work: impl FnMut(&CrashDisk)) {
    for survivors in 0.. {
        let disk = closed_twice(survivors);

        // the snapshot of the first shutdown is no longer needed
        drop(open(&disk, true));
        work(&disk);
        let is_last = survivors + 1 == 1 << disk.unsynced_names();
        disk.power_loss_keeping(survivors);

        for offset in [2, 3] {
            let is_there = |file| disk.contents(&path(offset, file)).is_some();
            assert!(
                !is_there(SegmentFile::Snapshot) || is_there(SegmentFile::Batches),
                "{survivors:b}: {offset}"
            );
        }

        assert_retries_are_recognised_after_a_cut(&disk);
        if is_last {
            return;
        }
    }
}

#[test]
fn a_power_loss_never_leaves_a_snapshot_without_its_batches() {
    assert_snapshots_keep_their_batches(|_| {});

    // The next process cannot see that the removal of a snapshot is not durable.
    for step in 0.. {
        let mut failures = 0;
        assert_snapshots_keep_their_batches(|disk| {
            disk.kill();
            disk.fail_in(step);
            drop(crate::support::open(&disk.mount(), DIR));
            failures = disk.heal();
        });
        if failures == 0 {
            break;
        }
    }
}

/// Otherwise the retry of a batch that the log does not have would count as a duplicate.
#[test]
fn a_snapshot_is_refused_at_an_offset_before_the_end_of_its_batches() {
    let snapshot = open(&closed_twice(1), true).0.producers().encode_snapshot();
    for offset in 0..5 {
        let decoded = Producers::decode_snapshot(&snapshot, Offset(offset), Timestamp(0));
        assert_eq!(decoded.is_ok(), offset >= 3, "{offset}");
    }
}

#[test]
fn a_snapshot_without_batches_from_an_earlier_version_is_written_again() {
    let disk = closed_twice(1);
    disk.vanish(&path(2, SegmentFile::Batches));
    assert_retries_are_recognised_after_a_cut(&disk);
}

#[test]
fn batches_without_a_snapshot_are_removed_at_a_later_start() {
    let disk = closed_twice(1);
    for _ in 0..2 {
        let (log, points) = open(&disk, true);
        close(log, &points);
    }

    let left = disk
        .paths()
        .into_iter()
        .filter(|path| path.ends_with(SegmentFile::Batches.suffix()));
    assert_eq!(left.collect::<Vec<_>>(), [path(3, SegmentFile::Batches)]);
}

#[test]
fn a_lost_snapshot_is_rebuilt_before_its_records_are_deleted() {
    let disk = closed_twice(1);
    let (mut log, points) = open(&disk, true);
    for tag in 0..3 {
        let filler = vec![batch(tag, 1, 1500, 1000)];
        block_on(log.append(filler, LeaderEpoch(3), Timestamp(0))).unwrap();
    }
    close(log, &points);
    for path in disk.paths() {
        if path.ends_with(SegmentFile::Snapshot.suffix()) {
            disk.vanish(&path);
        }
    }

    let (mut log, _) = open(&disk, true);
    block_on(log.raise_start(Offset(5), Offset(6))).unwrap();
    block_on(log.retain(Offset(6), Timestamp(0))).unwrap();
    assert_eq!(log.segment_bases(), [Offset(5)]);

    disk.kill();
    let (mut log, _) = open(&disk, false);
    assert!(produce(&mut log, 2), "the retry is recognised");
}
