//! Tests of logs whose oldest records lie only in an object store, with a crash at every step.

use crate::support::{DIR, SMALL, batch, commit, create, open, points, produced};
use milena_log::epochs::LeaderEpochs;
use milena_log::{LocalRetention, Log, LogConfig, LogError, ReadError};
use milena_types::{LeaderEpoch, Offset, ProducerId, Timestamp};
use milena_world::{CrashDisk, block_on};

const PRODUCER: ProducerId = ProducerId(7);
const WRITTEN: Timestamp = Timestamp(1_000);
const LATER: Timestamp = Timestamp(50_000);

const STARTS: &str = "log-start-offset-checkpoint";
const EPOCHS: &str = "orders-0/leader-epoch-checkpoint";
const FORMAT_5_FILE: &str = "orders-0/remote-part-checkpoint";

const TIERED: LogConfig = LogConfig {
    is_tiered: true,
    ..SMALL
};

fn open_tiered(disk: &CrashDisk) -> Result<Log, LogError> {
    let mounted = disk.mount();
    let points = points(&mounted)?;
    let (log, _) = block_on(Log::open_with(&mounted, &points, DIR, TIERED, WRITTEN))?;
    Ok(log)
}

fn text(disk: &CrashDisk, path: &str) -> Option<String> {
    let bytes = disk.contents(path)?;
    Some(String::from_utf8(bytes).unwrap())
}

/// A closed log that starts at offset 5, and on its disk at 25.
fn closed_with_remote_part(seed: u64) -> CrashDisk {
    let disk = CrashDisk::new(seed);
    let mut log = log_of(&disk, WRITTEN.get());
    block_on(retain(&mut log, 30)).unwrap();
    block_on(log.raise_start(Offset(5), Offset(49))).unwrap();
    block_on(log.close()).unwrap();
    disk
}

/// Four segments that end at 13, 25, 37 and 49, in the epochs 1 to 4. `PRODUCER` has offset 0.
fn log_of(disk: &CrashDisk, timestamp: i64) -> Log {
    let mounted = disk.mount();
    let mut log = create(&mounted, DIR).unwrap();
    let first = produced(0, 1, timestamp, PRODUCER.get(), 0, 0);
    block_on(log.append(vec![first], LeaderEpoch(1), WRITTEN)).unwrap();

    for n in 0..12 {
        let epoch = LeaderEpoch(1 + n as i32 / 3);
        block_on(log.append(vec![batch(n, 4, 114, timestamp)], epoch, WRITTEN)).unwrap();
    }

    commit(&mut log, &mounted);
    assert_eq!(log.segment_bases(), [0, 13, 25, 37].map(Offset));
    log
}

/// Deletes every local segment that ends at or below `copied_to`.
async fn retain(log: &mut Log, copied_to: i64) -> Result<(), LogError> {
    let retention = LocalRetention {
        ms: 10,
        bytes: -1,
        copied_to: Offset(copied_to),
    };
    let end = log.log_end_offset().offset();
    log.retain_locally(retention, end, LATER).await.map(drop)
}

fn starts(log: &Log) -> (i64, i64) {
    (
        log.log_start_offset().offset().get(),
        log.local_start().get(),
    )
}

fn epochs(log: &Log) -> Vec<(i32, i64)> {
    let entries = log.epochs().entries().iter();
    entries
        .map(|entry| (entry.epoch.get(), entry.start.get()))
        .collect()
}

/// Runs `change` on the result of `prepare`, with a disk error and a power loss at each of its
/// steps, and calls `check` with the reopened log and whether the change had succeeded.
fn crash_at_each_step(
    prepare: impl Fn(&CrashDisk) -> Log,
    change: impl AsyncFn(&mut Log) -> Result<(), LogError>,
    mut check: impl FnMut(&Log, bool),
) {
    for seed in 0..6 {
        for step in 0.. {
            let disk = CrashDisk::new(seed);
            let mut log = prepare(&disk);
            disk.fail_in(step);
            let done = block_on(change(&mut log));
            let failures = disk.heal();

            // the second opening sees what the first one did
            drop(log);
            for _ in 0..2 {
                disk.power_loss();
                let log = open_tiered(&disk).unwrap();
                check(&log, done.is_ok());
            }

            if failures == 0 {
                assert!(step > 1, "no step was interrupted");
                break;
            }
        }
    }
}

#[test]
fn only_copied_segments_are_deleted_and_the_log_start_stays() {
    let disk = CrashDisk::new(0);
    let mut log = log_of(&disk, WRITTEN.get());

    block_on(retain(&mut log, 30)).unwrap();
    assert_eq!(starts(&log), (0, 25));

    let view = log.view();
    assert_eq!(view.epoch_at(Offset(14)), Some(LeaderEpoch(2)));
    let read = block_on(view.read(Offset(24), 1000, Offset(49), true));
    assert!(matches!(read, Err(ReadError::OffsetOutOfRange { .. })));
    let truncated = block_on(log.truncate_to(Offset(24)));
    assert!(matches!(
        truncated,
        Err(LogError::TruncateBelowStart { .. })
    ));
}

#[test]
fn an_idle_log_leaves_the_disk_whatever_its_timestamps_are() {
    for timestamp in [WRITTEN.get(), LATER.get() + 3_600_000] {
        let disk = CrashDisk::new(0);
        let mut log = log_of(&disk, timestamp);

        block_on(retain(&mut log, 37)).unwrap();
        assert_eq!(log.segment_bases(), [37, 49].map(Offset), "it is rolled");
        block_on(retain(&mut log, 49)).unwrap();
        assert_eq!((starts(&log), log.size()), ((0, 49), 0));

        drop(log);
        disk.power_loss();
        let log = open_tiered(&disk).unwrap();
        assert_eq!(epochs(&log), [(1, 0), (2, 13), (3, 25), (4, 37)]);
    }
}

#[test]
fn a_crash_during_local_retention_keeps_the_start_the_epochs_and_the_producers() {
    crash_at_each_step(
        |disk| log_of(disk, WRITTEN.get()),
        async |log| retain(log, 30).await,
        |log, _| {
            assert!(matches!(starts(log), (0, 0 | 13 | 25)));
            assert_eq!(log.log_end_offset().offset(), Offset(49));
            assert_eq!(epochs(log), [(1, 0), (2, 13), (3, 25), (4, 37)]);
            assert!(log.producers().get(PRODUCER).is_some());
        },
    );
}

#[test]
fn deleted_records_of_either_tier_do_not_come_back() {
    let tiered = |disk: &CrashDisk| {
        let mut log = log_of(disk, WRITTEN.get());
        block_on(retain(&mut log, 30)).unwrap();
        log
    };

    for to in [14, 25, 30] {
        crash_at_each_step(
            tiered,
            async |log| log.raise_start(Offset(to), Offset(49)).await.map(drop),
            |log, is_done| {
                let (start, local_start) = starts(log);
                assert!(start == to || (!is_done && start < to), "{start} for {to}");
                assert_eq!(local_start, start.max(25));
                assert_eq!(epochs(log)[0].1, start);
            },
        );
    }
}

#[test]
fn a_restart_from_the_tier_happens_completely_or_not_at_all() {
    let disk = CrashDisk::new(0);
    let snapshot = block_on(log_of(&disk, WRITTEN.get()).snapshot_at(Offset(37))).unwrap();
    let history = LeaderEpochs::decode("0\n3\n1 0\n2 13\n3 25\n").unwrap();

    let behind = |disk: &CrashDisk| {
        let mounted = disk.mount();
        let mut log = create(&mounted, DIR).unwrap();
        block_on(log.append(vec![batch(0, 2, 20, 0)], LeaderEpoch(1), WRITTEN)).unwrap();
        commit(&mut log, &mounted);

        log.set_config(TIERED);

        // This checkpoint survives the restart, and must not replace the epochs from the store.
        disk.plant(&format!("{DIR}/leader-epoch-checkpoint"), b"0\n1\n1 0\n");
        log
    };

    let mut finished_by_opening = 0;
    crash_at_each_step(
        behind,
        async |log| {
            log.restart_from_tier(
                Offset(37),
                Offset(5),
                history.clone(),
                snapshot.clone(),
                LATER,
            )
            .await
        },
        |log, is_done| {
            if !is_done && log.log_end_offset().offset() == Offset(2) {
                assert_eq!((starts(log), epochs(log)), ((0, 0), vec![(1, 0)]));
                return;
            }

            if !is_done && log.log_end_offset().offset() == Offset(5) {
                assert_eq!(starts(log), (5, 5), "it has only learned the log start");
                return;
            }

            finished_by_opening += u32::from(!is_done);
            assert_eq!(starts(log), (5, 37));
            assert_eq!(log.log_end_offset().offset(), Offset(37));
            assert_eq!(epochs(log), [(1, 5), (2, 13), (3, 25)]);
            assert!(log.producers().get(PRODUCER).is_some());
        },
    );
    assert!(finished_by_opening > 0);
}

#[test]
fn the_epochs_from_the_tier_survive_a_power_loss_during_the_next_roll() {
    let leader = CrashDisk::new(0);
    let snapshot = block_on(log_of(&leader, WRITTEN.get()).snapshot_at(Offset(37))).unwrap();

    for survivors in 0.. {
        let disk = CrashDisk::new(survivors);
        let mut log = create(&disk.mount(), DIR).unwrap();
        log.set_config(TIERED);
        let history = LeaderEpochs::decode("0\n3\n1 0\n2 13\n3 25\n").unwrap();
        let restart =
            log.restart_from_tier(Offset(37), Offset(5), history, snapshot.clone(), LATER);
        block_on(restart).unwrap();
        for tag in 0..2 {
            block_on(log.append(vec![batch(tag, 1, 1500, 0)], LeaderEpoch(3), LATER)).unwrap();
        }
        drop(log);

        let is_last = survivors + 1 == 1 << disk.unsynced_names();
        disk.power_loss_keeping(survivors);
        let log = open_tiered(&disk).unwrap();
        assert_eq!(epochs(&log), [(1, 5), (2, 13), (3, 25)], "{survivors:b}");
        if is_last {
            break;
        }
    }
}

#[test]
fn a_missing_snapshot_is_computed_from_the_records() {
    let disk = CrashDisk::new(0);
    let mut log = log_of(&disk, WRITTEN.get());
    let stored = block_on(log.snapshot_at(Offset(25))).unwrap();

    let path = format!("{DIR}/00000000000000000025.snapshot");
    block_on(disk.mount().remove(&path)).unwrap();
    assert_eq!(block_on(log.snapshot_at(Offset(25))).unwrap(), stored);
}

#[test]
fn the_checkpoints_cover_both_tiers_as_in_kafka() {
    let disk = closed_with_remote_part(0);
    assert_eq!(text(&disk, STARTS).unwrap(), "0\n1\norders 0 5\n");
    assert_eq!(
        text(&disk, EPOCHS).unwrap(),
        "0\n4\n1 5\n2 13\n3 25\n4 37\n"
    );
    assert_eq!(starts(&open_tiered(&disk).unwrap()), (5, 25));

    let (untiered, _) = open(&disk.mount(), DIR).unwrap();
    assert_eq!(starts(&untiered), (25, 25));
}

#[test]
fn a_missing_or_unreadable_file_never_raises_the_start() {
    for (path, start) in [(STARTS, 0), (EPOCHS, 5)] {
        let disk = closed_with_remote_part(0);
        block_on(disk.mount().remove(path)).unwrap();
        assert_eq!(starts(&open_tiered(&disk).unwrap()), (start, 25), "{path}");

        disk.plant(path, b"\xff");
        assert_eq!(starts(&open_tiered(&disk).unwrap()), (start, 25), "{path}");
    }

    let disk = closed_with_remote_part(0);
    disk.plant(STARTS, b"0\n1\norders 0 25\n");
    disk.plant(FORMAT_5_FILE, b"\xff");
    assert_eq!(starts(&open_tiered(&disk).unwrap()), (0, 25));
}

#[test]
fn a_start_that_is_too_high_costs_no_record_of_either_tier_after_a_crash() {
    for wrong in [14, 25, 37, 40, 1000] {
        let disk = CrashDisk::new(0);
        let mut log = log_of(&disk, WRITTEN.get());
        block_on(retain(&mut log, 30)).unwrap();
        block_on(log.raise_start(Offset(5), Offset(49))).unwrap();
        drop(log);

        disk.plant(STARTS, format!("0\n1\norders 0 {wrong}\n").as_bytes());
        for _ in 0..2 {
            disk.power_loss();
            let log = open_tiered(&disk).unwrap();
            assert_eq!(starts(&log), (5, 25), "{wrong}");
            assert_eq!(log.log_end_offset().offset(), Offset(49));
        }
    }
}

#[test]
fn either_the_marker_or_the_epochs_confirm_a_start() {
    let disk = closed_with_remote_part(0);
    disk.plant(EPOCHS, b"0\n1\n1 0\n");
    assert_eq!(starts(&open_tiered(&disk).unwrap()), (5, 25));

    // Kafka has deleted records, and left the marker as it was.
    let disk = closed_with_remote_part(0);
    disk.plant(STARTS, b"0\n1\norders 0 14\n");
    disk.plant(EPOCHS, b"0\n3\n2 14\n3 25\n4 37\n");
    assert_eq!(starts(&open_tiered(&disk).unwrap()), (14, 25));
}

#[test]
fn records_that_were_deleted_before_tiering_began_do_not_come_back() {
    let disk = CrashDisk::new(0);
    let mut log = log_of(&disk, WRITTEN.get());
    block_on(log.raise_start(Offset(14), Offset(49))).unwrap();
    drop(log);

    disk.power_loss();
    assert_eq!(starts(&open_tiered(&disk).unwrap()), (14, 14));
}

#[test]
fn segments_that_were_deleted_just_before_tiering_began_stay_below_the_start() {
    let disk = CrashDisk::new(0);
    block_on(log_of(&disk, WRITTEN.get()).close()).unwrap();

    let config = LogConfig {
        has_store: true,
        ..SMALL
    };
    let mounted = disk.mount();
    let points = points(&mounted).unwrap();
    let (mut log, _) = block_on(Log::open_with(&mounted, &points, DIR, config, WRITTEN)).unwrap();
    block_on(log.raise_start(Offset(25), Offset(49))).unwrap();
    drop(log);

    disk.power_loss();
    assert_eq!(starts(&open_tiered(&disk).unwrap()), (25, 25));
}

#[test]
fn a_garbled_marker_does_not_lower_the_start_of_an_untiered_log() {
    let disk = CrashDisk::new(0);
    let mut log = log_of(&disk, WRITTEN.get());
    block_on(log.raise_start(Offset(14), Offset(49))).unwrap();
    block_on(log.close()).unwrap();
    disk.plant(FORMAT_5_FILE, b"garbled");

    let mounted = disk.mount();
    let points = points(&mounted).unwrap();
    let (log, _) = block_on(Log::open_with(&mounted, &points, DIR, SMALL, WRITTEN)).unwrap();
    assert_eq!(starts(&log), (14, 14));
}

#[test]
fn a_remote_part_that_was_forgotten_does_not_come_back_with_tiering() {
    let disk = closed_with_remote_part(0);
    let mounted = disk.mount();
    let points = points(&mounted).unwrap();
    let (mut log, _) = block_on(Log::open_with(&mounted, &points, DIR, SMALL, WRITTEN)).unwrap();
    assert_eq!(starts(&log), (25, 25));
    block_on(log.forget_remote_part()).unwrap();
    drop(log);

    disk.power_loss();
    assert_eq!(starts(&open_tiered(&disk).unwrap()), (25, 25));
}

/// Opens a log of format 5 that `plant` has made, with a power loss at each step.
fn migrate_at_each_step(plant: impl Fn(&CrashDisk), local_start: i64) {
    for seed in 0..4 {
        for step in 0.. {
            let disk = closed_with_remote_part(seed);
            disk.plant(STARTS, format!("0\n1\norders 0 {local_start}\n").as_bytes());
            plant(&disk);

            disk.fail_in(step);
            drop(open_tiered(&disk));
            let failures = disk.heal();
            for _ in 0..2 {
                disk.power_loss();
                let log = open_tiered(&disk).unwrap();
                assert_eq!(starts(&log), (5, local_start), "step {step}");
                assert_eq!(epochs(&log), [(1, 5), (2, 13), (3, 25), (4, 37)]);
                assert!(log.producers().get(PRODUCER).is_some());
                assert_eq!(text(&disk, FORMAT_5_FILE).unwrap(), "format 6\n5\n");
            }

            if failures == 0 {
                assert!(step > 1, "no step was interrupted");
                break;
            }
        }
    }
}

#[test]
fn format_5_is_migrated_whenever_the_power_fails() {
    let plant = |disk: &CrashDisk| {
        disk.plant(EPOCHS, b"0\n2\n3 25\n4 37\n");
        disk.plant(FORMAT_5_FILE, b"5 25\n0\n2\n1 5\n2 13\n");
    };
    migrate_at_each_step(plant, 25);
}

#[test]
fn an_interrupted_restart_of_format_5_is_finished_and_migrated() {
    let disk = CrashDisk::new(0);
    let snapshot = block_on(log_of(&disk, WRITTEN.get()).snapshot_at(Offset(37))).unwrap();
    let next = [&b"5 60\n0\n4\n1 5\n2 13\n3 25\n4 37\n\0"[..], &snapshot].concat();
    migrate_at_each_step(
        |disk| disk.plant(&format!("{FORMAT_5_FILE}.next"), &next),
        60,
    );
}
