//! A side file that is missing, old or damaged costs no record.

use milena_batch::Batch;
use milena_log::names::{HIGH_WATERMARKS, LOG_STARTS, RECOVERY_POINTS};
use milena_log::producers::Producers;
use milena_log::txn_index::{ABORTED_TXN_LEN, AbortedTxn};
use milena_log::{Log, LogConfig, OffsetCheckpoint, Retention};
use milena_types::{LeaderEpoch, Offset, Timestamp, Uuid};
use milena_world::{CrashDisk, DiskEffect, DiskFault, DiskOp, block_on};

use crate::adoption::{marker, open, transactional};
use crate::scrub::scrub;
use crate::support::{DIR, SMALL, batch, points, runtime};

const SEGMENT: &str = "orders-0/00000000000000000000.log";
const TIME_INDEX: &str = "orders-0/00000000000000000000.timeindex";
/// The size of a batch of [`written_at`]. Three fit into a segment.
const LEN: usize = 553;

/// A cleanly closed log with these batches.
fn closed(batches: impl IntoIterator<Item = Batch>) -> CrashDisk {
    closed_after(|log| {
        for batch in batches {
            block_on(log.append(vec![batch], LeaderEpoch(3), Timestamp(0))).unwrap();
        }
    })
}

/// A log that was closed cleanly after `write`.
fn closed_after(write: impl FnOnce(&mut Log)) -> CrashDisk {
    let disk = CrashDisk::new(1);
    let mounted = disk.mount();
    let points = points(&mounted).unwrap();
    let mut log = block_on(Log::create_with(&mounted, &points, DIR, Uuid::ONE, SMALL)).unwrap();
    write(&mut log);

    block_on(log.close()).unwrap();
    block_on(points.flush()).unwrap();
    disk.power_loss_losing_all();
    disk
}

/// A closed log with a batch of four records for each of the `times`.
fn written_at(times: &[i64]) -> CrashDisk {
    closed(times.iter().map(|time| batch(0, 4, 114, *time)))
}

#[test]
fn an_old_time_index_does_not_make_retention_delete_young_records() {
    let cases: [&[i64]; 3] = [
        &[1000, 2000, 9000, 9000],
        &[1000, 9000, 1000, 9000],
        // the segment is still active
        &[1000, 9000, 1000],
    ];
    for times in cases {
        let disk = written_at(times);
        let old = written_at(&times[..1]).contents(TIME_INDEX).unwrap();
        disk.plant(TIME_INDEX, &old);

        let (mut log, _) = open(&disk, true).unwrap();
        let retention = Retention {
            delete: true,
            ms: 5000,
            bytes: -1,
        };
        log.set_config(LogConfig { retention, ..SMALL });
        let mut deleted_at = |now| {
            block_on(log.retain(Offset(12), Timestamp(now)))
                .unwrap()
                .plan
                .delete
        };
        assert_eq!(deleted_at(10_000), 0, "{times:?}");
        assert_eq!(deleted_at(15_000), 1, "{times:?}");
    }
}

#[test]
fn an_append_does_not_hide_what_an_old_time_index_lacks() {
    let disk = written_at(&[1000, 9000, 1000]);
    let old = written_at(&[1000]).contents(TIME_INDEX).unwrap();
    disk.plant(TIME_INDEX, &old);

    let (mut log, _) = open(&disk, true).unwrap();
    let retention = Retention {
        delete: true,
        ms: 5000,
        bytes: -1,
    };
    log.set_config(LogConfig {
        retention,
        segment_bytes: 1 << 20,
        ..SMALL
    });
    let later = batch(0, 4, 114, 2000);
    block_on(log.append(vec![later], LeaderEpoch(3), Timestamp(0))).unwrap();

    let mut start_at = |now| {
        let retained = block_on(log.retain(Offset(16), Timestamp(now))).unwrap();
        retained.log_start_offset.offset()
    };
    assert_eq!(start_at(10_000), Offset::ZERO);
    assert_eq!(start_at(15_000), Offset(16));
}

#[test]
fn leader_epochs_from_before_the_first_record_are_rebuilt() {
    let disk = written_at(&[1000; 5]);
    disk.plant("orders-0/leader-epoch-checkpoint", b"0\n0\n");

    let (log, _) = open(&disk, true).unwrap();
    assert_eq!(log.view().epoch_at(Offset::ZERO), Some(LeaderEpoch(3)));
}

#[test]
fn an_old_log_start_inside_a_segment_gets_its_leader_epochs_back() {
    let disk = written_at(&[1000; 3]);
    disk.plant("orders-0/leader-epoch-checkpoint", b"0\n1\n3 8\n");
    disk.plant(LOG_STARTS, b"0\n1\norders 0 5\n");

    let (log, _) = open(&disk, true).unwrap();
    assert_eq!(log.view().epoch_at(Offset(5)), Some(LeaderEpoch(3)));
}

#[test]
fn without_a_recovery_point_the_bytes_after_damage_are_kept() {
    let disk = written_at(&[1000; 3]);
    disk.vanish(RECOVERY_POINTS);
    disk.tamper(SEGMENT, |bytes| bytes[LEN + 100] ^= 1);
    let before = disk.contents(SEGMENT).unwrap();

    drop(open(&disk, false).unwrap());
    disk.power_loss_losing_all();
    let kept = disk.contents("orders-0/00000000000000000004.log.aside");
    assert_eq!(kept.as_deref(), Some(&before[LEN..]));
}

#[test]
fn after_a_clean_stop_the_high_watermarks_replace_lost_recovery_points() {
    let disk = written_at(&[1000; 5]);
    disk.vanish(RECOVERY_POINTS);
    disk.plant(HIGH_WATERMARKS, b"0\n1\norders 0 20\n");
    disk.tamper(SEGMENT, |bytes| bytes[LEN + 100] ^= 1);

    let mounted = disk.mount();
    let points = points(&mounted).unwrap();
    let high_watermarks = block_on(OffsetCheckpoint::load(
        &runtime(),
        &mounted,
        HIGH_WATERMARKS,
        "",
    ))
    .unwrap();
    points.trust_clean_shutdown();
    points.rebuild_if_lost(&high_watermarks);

    let (log, _) = block_on(Log::open_with(&mounted, &points, DIR, SMALL, Timestamp(0))).unwrap();
    assert_eq!(log.log_end_offset().offset(), Offset(20));
}

#[test]
fn the_start_offset_of_an_earlier_log_deletes_no_segment() {
    let disk = written_at(&[1000; 5]);
    disk.plant(LOG_STARTS, b"0\n1\norders 0 14\n");
    let before = disk.contents(SEGMENT);

    drop(open(&disk, true).unwrap());
    assert_eq!(disk.contents(&format!("{SEGMENT}.aside")), before);
}

/// A log whose second segment, at offset 14, aborts two transactions. One began in the first.
fn with_aborts() -> (CrashDisk, &'static str) {
    let disk = closed([
        transactional(4, 0, 14),
        transactional(5, 0, 2),
        transactional(4, 14, 1),
        marker(4, false),
        marker(5, false),
        transactional(6, 0, 14),
    ]);
    (disk, "orders-0/00000000000000000014.txnindex")
}

fn aborted(log: &Log) -> Vec<AbortedTxn> {
    block_on(log.view().aborted_transactions(Offset::ZERO, Offset(100))).unwrap()
}

#[test]
fn a_wrong_producer_in_a_transaction_index_is_corrected_at_the_start() {
    let (disk, index) = with_aborts();
    let right = disk.contents(index);
    disk.tamper(index, |bytes| bytes[9] ^= 1);

    drop(open(&disk, true).unwrap());
    assert_eq!(disk.contents(index), right);
}

#[test]
fn an_opening_that_fails_at_any_step_leaves_no_segment_without_its_aborts() {
    for step in 0.. {
        let (disk, index) = with_aborts();
        let right = disk.contents(index);
        disk.vanish(index);
        disk.vanish(&index.replace(".txnindex", ".index"));

        disk.fail_in(step);
        drop(open(&disk, true));
        if disk.heal() == 0 {
            assert!(step > 0, "no step of the opening has failed");
            break;
        }

        drop(open(&disk, false).unwrap());
        assert_eq!(disk.contents(index), right, "failed at step {step}");
    }
}

#[test]
fn a_failed_opening_leaves_the_aborts_of_the_last_segment() {
    const INDEX: &str = "orders-0/00000000000000000000.txnindex";
    let disk = closed([transactional(4, 0, 2), marker(4, false)]);
    let right = disk.contents(INDEX);

    // A failed write leaves a random part of its bytes. Only a file without any looks sound.
    for _ in 0..200 {
        let error = DiskFault::once(DiskOp::Write, DiskEffect::Eio).under(INDEX);
        disk.control.inject(error);
        assert!(open(&disk, false).is_err());

        // The broker has stopped cleanly meanwhile, so the segment is not read again.
        drop(open(&disk, true).unwrap());
        assert_eq!(disk.contents(INDEX), right);
    }
}

#[test]
fn a_wrong_marker_offset_in_a_transaction_index_is_corrected_at_the_start() {
    const INDEX: &str = "orders-0/00000000000000000000.txnindex";
    const COMPACTED: LogConfig = LogConfig {
        compacted: true,
        ..SMALL
    };

    // Compaction has left a hole before each marker. Producer 5 keeps the last stable offset at 0,
    // so a wrong entry looks plausible until it is compared with the batches.
    let batches = [
        (0, transactional(5, 0, 1)),
        (1, transactional(4, 0, 1)),
        (4, marker(4, false)),
        (7, marker(5, true)),
        (8, transactional(6, 0, 14)),
    ];

    for wrong in (0..=8).filter(|offset| *offset != 4) {
        let disk = closed_after(|log| {
            log.set_config(COMPACTED);
            for (base, batch) in &batches {
                let bytes = batch.placed_at(Offset(*base), LeaderEpoch(3)).concat();
                block_on(log.append_as_follower(bytes.into(), Timestamp(0))).unwrap();
            }
        });
        let right = disk.contents(INDEX);
        // the last offset of the only entry
        disk.tamper(INDEX, |bytes| bytes[25] = wrong);

        let mounted = disk.mount();
        let points = points(&mounted).unwrap();
        points.trust_clean_shutdown();
        let opening = Log::open_with(&mounted, &points, DIR, COMPACTED, Timestamp(0));
        drop(block_on(opening).unwrap());
        assert_eq!(disk.contents(INDEX), right, "offset {wrong}");
    }
}

#[test]
fn an_empty_snapshot_does_not_make_a_scrub_expose_aborted_records() {
    let (disk, _) = with_aborts();
    let empty = Producers::default().encode_snapshot();
    disk.plant("orders-0/00000000000000000014.snapshot", &empty);
    let (mut log, _) = open(&disk, true).unwrap();

    let scrubbed = scrub(&log, 14);
    assert!(!scrubbed.has_wrong_index());
    block_on(log.repair_indexes(&scrubbed)).unwrap();
    assert_eq!(aborted(&log)[0].first_offset, Offset::ZERO);
}

#[test]
fn a_scrub_rebuilds_a_transaction_index_that_is_missing_old_or_damaged() {
    let harms: [fn(&CrashDisk, &str); 4] = [
        |disk, index| disk.vanish(index),
        |disk, index| disk.tamper(index, |bytes| bytes.truncate(ABORTED_TXN_LEN)),
        // the first offset of the first entry
        |disk, index| disk.tamper(index, |bytes| bytes[17] = 2),
        |disk, index| {
            disk.vanish(index);
            disk.vanish("orders-0/00000000000000000014.snapshot");
        },
    ];

    let (disk, _) = with_aborts();
    let (intact, _) = open(&disk, true).unwrap();
    assert!(!scrub(&intact, 14).has_wrong_index());
    let right = aborted(&intact);
    assert_eq!(right.len(), 2);

    for harm in harms {
        let (disk, index) = with_aborts();
        harm(&disk, index);
        let (mut log, _) = open(&disk, true).unwrap();

        let scrubbed = scrub(&log, 14);
        block_on(log.repair_indexes(&scrubbed)).unwrap();
        assert_eq!(aborted(&log), right);

        disk.power_loss_losing_all();
        assert_eq!(aborted(&open(&disk, false).unwrap().0), right);
    }
}
