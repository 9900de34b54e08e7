//! Tests that a log that nobody changes is opened and closed without a sync, and that it loses
//! nothing for that.

use crate::support::{DIR, SMALL, batch, commit, points, produced};
use milena_log::names::{TRUNCATING, join};
use milena_log::{Log, LogFiles, RecoveryPoints};
use milena_types::{LeaderEpoch, Offset, Timestamp, Uuid};
use milena_world::{CrashDisk, block_on};

/// A running log with `batches` batches of 4 records, 3 in a segment, all below its recovery point.
fn idle(disk: &CrashDisk, batches: u32) -> (Log, RecoveryPoints) {
    let mounted = disk.mount();
    let points = points(&mounted).unwrap();
    let mut log = block_on(Log::create_with(&mounted, &points, DIR, Uuid::ONE, SMALL)).unwrap();
    for n in 0..batches {
        append(&mut log, n);
    }

    commit(&mut log, &mounted);
    block_on(points.flush()).unwrap();
    (log, points)
}

fn append(log: &mut Log, tag: u32) {
    let batches = vec![batch(tag, 4, 114, 1000)];
    block_on(log.append(batches, LeaderEpoch(3), Timestamp(0))).unwrap();
}

fn open(disk: &CrashDisk, is_clean: bool) -> (Log, RecoveryPoints) {
    let mounted = disk.mount();
    let points = points(&mounted).unwrap();
    if is_clean {
        points.trust_clean_shutdown();
    }

    let files = block_on(LogFiles::read(&mounted, DIR)).unwrap();
    let opening = Log::open_lazily(&mounted, &points, DIR, files, SMALL, Timestamp(0));
    let (log, _) = block_on(opening).unwrap();
    (log, points)
}

fn stop(disk: &CrashDisk, (log, points): (Log, RecoveryPoints)) {
    block_on(log.close()).unwrap();
    block_on(points.flush()).unwrap();
    disk.power_loss_losing_all();
}

/// The number of syncs so far, of files and of directories.
fn syncs(disk: &CrashDisk) -> usize {
    disk.sync_calls().len() + disk.synced_dirs().len()
}

#[test]
fn after_a_kill_an_idle_log_is_opened_without_a_sync() {
    for batches in [0, 2, 7] {
        for was_stopped_once in [false, true] {
            let disk = CrashDisk::new(1);
            let running = idle(&disk, batches);
            if was_stopped_once {
                stop(&disk, running);
                open(&disk, true);
            }
            disk.kill();

            let before = (syncs(&disk), disk.paths());
            let (log, _) = open(&disk, false);
            assert_eq!((syncs(&disk), disk.paths()), before, "{batches} batches");
            assert_eq!(log.log_end_offset().offset().get(), 4 * i64::from(batches));
        }
    }
}

#[test]
fn after_a_clean_stop_an_idle_log_is_opened_and_closed_without_a_sync() {
    for batches in [0, 2, 7] {
        let disk = CrashDisk::new(1);
        let (mut log, points) = idle(&disk, batches);
        log.assign_epoch(LeaderEpoch(4));
        stop(&disk, (log, points));

        let before = (syncs(&disk), disk.paths());
        for epoch in [5, 6] {
            let (mut log, _) = open(&disk, true);
            log.assign_epoch(LeaderEpoch(epoch));
            let end = block_on(log.close()).unwrap();
            assert_eq!(end.offset().get(), 4 * i64::from(batches));
            assert_eq!((syncs(&disk), disk.paths()), before, "{batches} batches");
        }
    }
}

#[test]
fn the_first_append_makes_an_interrupted_creation_durable() {
    let mut opened = 0;
    for count in 0..20 {
        let disk = CrashDisk::new(count);
        disk.fail_in(count);
        let is_created = crate::support::create(&disk.mount(), DIR).is_ok();
        disk.heal();
        disk.kill();
        if is_created || disk.contents(&join(DIR, "partition.metadata")).is_none() {
            continue;
        }

        opened += 1;
        let (mut log, _) = open(&disk, false);
        append(&mut log, 0);
        commit(&mut log, &disk.mount());
        disk.power_loss_losing_all();
        assert_eq!(open(&disk, false).0.log_end_offset().offset(), Offset(4));
    }

    assert!(opened > 0, "no creation failed at its last syncs");
}

#[test]
fn a_clean_shutdown_does_not_vouch_for_a_later_creation_that_has_failed() {
    let mut opened = 0;
    for count in 0..20 {
        let disk = CrashDisk::new(count);
        let mounted = disk.mount();
        let points = points(&mounted).unwrap();
        points.trust_clean_shutdown();

        disk.fail_in(count);
        let created = block_on(Log::create_with(&mounted, &points, DIR, Uuid::ONE, SMALL));
        disk.heal();
        if created.is_ok() || disk.contents(&join(DIR, "partition.metadata")).is_none() {
            continue;
        }

        opened += 1;
        let files = block_on(LogFiles::read(&mounted, DIR)).unwrap();
        let opening = Log::open_lazily(&mounted, &points, DIR, files, SMALL, Timestamp(0));
        let (mut log, _) = block_on(opening).unwrap();
        append(&mut log, 0);
        commit(&mut log, &mounted);

        disk.power_loss_losing_all();
        assert_eq!(open(&disk, false).0.log_end_offset().offset(), Offset(4));
    }

    assert!(opened > 0, "no creation failed at its last syncs");
}

#[test]
fn records_of_an_interrupted_truncation_do_not_come_back_after_an_opening() {
    for to in [0, 4, 12].map(Offset) {
        let mut interrupted = 0;
        for count in 0.. {
            let disk = CrashDisk::new(count);
            let (mut log, _) = idle(&disk, 5);
            disk.fail_in(count);
            let truncated = block_on(log.truncate_to(to));
            if disk.heal() == 0 {
                truncated.unwrap();
                assert_eq!(disk.contents(&join(DIR, TRUNCATING)), None);
                break;
            }

            disk.kill();
            let end = open(&disk, false).0.log_end_offset();
            assert_eq!(disk.contents(&join(DIR, TRUNCATING)), None);
            interrupted += usize::from(end.offset() == to);

            disk.power_loss_losing_all();
            assert_eq!(open(&disk, false).0.log_end_offset(), end, "step {count}");
        }

        assert!(
            interrupted > 0,
            "no truncation to {to} failed after its cut"
        );
    }
}

#[test]
fn a_clean_stop_forgets_the_expired_producers_of_an_idle_log() {
    let disk = CrashDisk::new(1);
    let (mut log, points) = idle(&disk, 0);
    let batches = vec![produced(0, 1, 1000, 7, 0, 0)];
    block_on(log.append(batches, LeaderEpoch(0), Timestamp(0))).unwrap();
    stop(&disk, (log, points));

    let (mut log, points) = open(&disk, true);
    assert_eq!(log.producers().entries().count(), 1);
    log.expire_producers(Timestamp(2 * SMALL.producer_id_expiration_ms));
    stop(&disk, (log, points));

    assert_eq!(open(&disk, true).0.producers().entries().count(), 0);
}
