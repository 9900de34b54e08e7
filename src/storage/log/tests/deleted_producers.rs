//! Tests that the producers of deleted records stay known. After a producer's records are deleted,
//! only snapshots have its next sequence, and a leader without that state accepts any sequence
//! (KIP-98).

use crate::support::{DIR, SMALL, batch, commit, produced};
use milena_log::{Log, LogConfig, RecoveryPoints, Retention};
use milena_types::{LeaderEpoch, Offset, ProducerId, Timestamp, Uuid};
use milena_world::{CrashDisk, block_on};

const PRODUCER: ProducerId = ProducerId(7);
/// Retention that deletes everything, the active segment included.
const EVERYTHING: LogConfig = LogConfig {
    retention: Retention {
        delete: true,
        ms: 0,
        bytes: -1,
    },
    ..SMALL
};

/// Five batches with one record of the same producer, then `others` batches of other producers.
/// Three of the latter fill a segment. All records are synced, but the recovery point is not
/// written yet.
fn log_of(disk: &CrashDisk, others: u32) -> (RecoveryPoints, Log) {
    let mounted = disk.mount();
    let points = crate::support::points(&mounted).unwrap();
    let mut log = block_on(Log::create_with(&mounted, &points, DIR, Uuid::ONE, SMALL)).unwrap();
    let mut append = |batch| {
        block_on(log.append(vec![batch], LeaderEpoch(3), Timestamp(0))).unwrap();
    };
    for n in 0..5 {
        append(produced(n, 1, 1000, PRODUCER.get(), 0, n as i32));
    }

    for n in 0..others {
        append(batch(n, 4, 114, 1000));
    }

    commit(&mut log, &mounted);
    (points, log)
}

fn last_sequence(log: &Log) -> Option<i32> {
    log.producers()
        .get(PRODUCER)
        .map(|known| known.last_sequence().get())
}

#[test]
fn a_crash_during_retention_loses_no_producer() {
    let mut interrupted = 0;
    let mut deleted = 0;
    for case in 0..24 {
        let seed = case;
        let others = 1 + case as u32 % 7;
        let start = [3, 5, 1_000][case as usize % 3];

        for step in 0.. {
            let disk = CrashDisk::new(seed);
            let (points, mut log) = log_of(&disk, others);
            if case % 2 == 0 {
                block_on(points.flush()).unwrap();
            }

            let end = log.log_end_offset().offset();
            log.set_config(EVERYTHING);
            disk.fail_in(step);

            let done = block_on(async {
                log.raise_start(Offset(start).min(end), end)
                    .await
                    .map_err(|error| error.to_string())?;
                log.retain(end, Timestamp(1_000_000))
                    .await
                    .map_err(|error| error.to_string())?;

                let next = vec![batch(9, 4, 114, 1000)];
                log.append(next, LeaderEpoch(3), Timestamp(0))
                    .await
                    .map_err(|error| error.to_string())
            });

            let failures = disk.heal();
            drop((log, points));
            disk.power_loss();
            let (log, _) = crate::support::open(&disk.mount(), DIR).unwrap();
            let said = format!("case {case} step {step}: {done:?}");
            assert_eq!(last_sequence(&log), Some(4), "{said}");

            // open it again, after what the first opening did
            drop(log);
            disk.power_loss_losing_all();
            let (log, _) = crate::support::open(&disk.mount(), DIR).unwrap();
            assert_eq!(last_sequence(&log), Some(4), "{said}");
            deleted += u32::from(log.log_start_offset().offset() >= Offset(5));
            if failures == 0 {
                break;
            }

            interrupted += 1;
        }
    }

    assert!(interrupted > 100 && deleted > 50, "{interrupted} {deleted}");
}

#[test]
fn retention_during_a_slow_sync_loses_no_producer() {
    let mut had_deleted = 0;
    for seed in 0..60 {
        let disk = CrashDisk::new(seed);
        let (_points, mut log) = log_of(&disk, 2);
        let committed = log.log_end_offset().offset();
        let append = |log: &mut Log, count| {
            for n in 0..count {
                block_on(log.append(vec![batch(n, 4, 114, 1000)], LeaderEpoch(3), Timestamp(0)))
                    .unwrap();
            }
        };

        // the first roll is part of a ticket whose sync has not started; a second roll follows
        append(&mut log, 2);
        let _slow = log.take_unsynced().unwrap();
        append(&mut log, 3);
        log.set_config(EVERYTHING);

        let done = block_on(log.retain(committed, Timestamp(1_000_000))).unwrap();
        assert_eq!(
            (done.plan.delete, done.log_start_offset.offset()),
            (1, committed),
            "up to the first roll"
        );
        drop(log);
        disk.power_loss();

        let (log, _) = crate::support::open(&disk.mount(), DIR).unwrap();
        assert_eq!(last_sequence(&log), Some(4), "seed {seed}");
        had_deleted += u32::from(!disk.paths().iter().any(|path| path.ends_with("00000.log")));
    }

    assert!(had_deleted > 5, "{had_deleted}");
}

#[test]
fn an_emptied_and_cleanly_closed_log_knows_its_producers() {
    for is_active_deleted in [false, true] {
        let disk = CrashDisk::new(1);
        let (points, mut log) = log_of(&disk, 2);
        let end = log.log_end_offset().offset();
        block_on(log.raise_start(end, end)).unwrap();

        if is_active_deleted {
            log.set_config(EVERYTHING);
            block_on(log.retain(end, Timestamp(1_000_000))).unwrap();
        }

        block_on(log.close()).unwrap();
        block_on(points.flush()).unwrap();
        drop(points);
        disk.power_loss_losing_all();

        let mounted = disk.mount();
        let points = crate::support::points(&mounted).unwrap();
        points.trust_clean_shutdown();
        let opened = block_on(Log::open_with(&mounted, &points, DIR, SMALL, Timestamp(0)));
        assert_eq!(
            last_sequence(&opened.unwrap().0),
            Some(4),
            "{is_active_deleted}"
        );
    }
}

#[test]
fn truncation_above_deleted_records_loses_no_producer() {
    let disk = CrashDisk::new(1);
    let (_points, mut log) = log_of(&disk, 9);
    let end = log.log_end_offset().offset();
    block_on(log.raise_start(end, end)).unwrap();
    block_on(log.append(
        vec![batch(9, 1, 20, 1000), batch(9, 1, 20, 1000)],
        LeaderEpoch(3),
        Timestamp(0),
    ))
    .unwrap();
    block_on(log.truncate_to(end.next())).unwrap();
    assert_eq!(last_sequence(&log), Some(4));
    block_on(log.retain(end, Timestamp(0))).unwrap();
    block_on(log.append(vec![batch(9, 1, 20, 1000)], LeaderEpoch(3), Timestamp(0))).unwrap();
    block_on(log.truncate_to(end.next())).unwrap();
    assert_eq!(
        last_sequence(&log),
        Some(4),
        "only the snapshot of the first segment has it"
    );
}

#[test]
fn a_power_loss_during_opening_loses_no_producer() {
    let mut interrupted = 0;
    for seed in 0..20 {
        for step in 0.. {
            let disk = CrashDisk::new(seed);
            let (points, mut log) = log_of(&disk, 2);
            let end = log.log_end_offset().offset();
            log.set_config(EVERYTHING);
            block_on(log.retain(end, Timestamp(1_000_000))).unwrap();
            drop((log, points));
            disk.power_loss_losing_all();

            // without a recovery point, opening writes the only snapshot with this producer again
            disk.fail_in(step);
            let opened = crate::support::open(&disk.mount(), DIR);
            let failures = disk.heal();
            drop(opened);
            disk.power_loss();

            let (log, _) = crate::support::open(&disk.mount(), DIR).unwrap();
            assert_eq!(last_sequence(&log), Some(4), "seed {seed} step {step}");
            if failures == 0 {
                break;
            }

            interrupted += 1;
        }
    }

    assert!(interrupted > 100, "{interrupted}");
}

/// The log start passes a roll whose files are not synced, and then the power fails.
#[test]
fn a_snapshot_without_its_batches_is_completed_before_their_segment_goes() {
    for harm in ["torn", "emptied", "lost"] {
        let disk = CrashDisk::new(1);
        let (points, mut log) = log_of(&disk, 4);
        let first = log.segment_bases()[1];
        block_on(log.raise_start(first, first)).unwrap();
        drop((log, points));

        disk.power_loss_losing_all();
        let path = format!("{DIR}/{:020}.batches", first.get());
        match harm {
            "torn" => disk.tamper(&path, |bytes| bytes[20..].fill(0)),
            "emptied" => disk.tamper(&path, Vec::clear),
            _ => disk.vanish(&path),
        }

        // The second opening has only the files that the first one left.
        for opening in 0..2 {
            let (log, _) = crate::support::open(&disk.mount(), DIR).unwrap();
            assert_eq!(log.segment_bases()[0], first);
            let known = log.producers().get(PRODUCER).unwrap().batches();
            assert_eq!(known.count(), 5, "{harm}, opening {opening}");

            drop(log);
            disk.power_loss_losing_all();
        }
    }
}
