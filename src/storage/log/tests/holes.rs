//! Tests of logs with holes that a cleaner left: they can be opened, read, truncated and appended
//! to. Records that a crash may have lost are still distinguished from compacted ones.

use crate::support::{DIR, SMALL, batch, raw};
use milena_log::names::join;
use milena_log::{FileSlice, Log, LogConfig, LogError, RecoveryReport};
use milena_types::{LeaderEpoch, Offset, Timestamp, Uuid};
use milena_world::{CrashDisk, block_on};

const COMPACTED: LogConfig = LogConfig {
    compacted: true,
    ..SMALL
};

/// Two rolled segments as Kafka's cleaner leaves them, and an active one, synced up to 40. The
/// batches have one record each: 3, 4, 9 | none up to 30 | 33 | the next is 40.
fn cleaned(recovery_point: i64) -> CrashDisk {
    let disk = CrashDisk::new(5);
    let mounted = disk.mount();
    let points = crate::support::points(&mounted).unwrap();
    let log = block_on(Log::create_with(&mounted, &points, DIR, Uuid::ONE, SMALL)).unwrap();
    drop(log);

    let bytes = |offsets: &[i64]| -> Vec<u8> {
        offsets
            .iter()
            .flat_map(|offset| raw(*offset as u32, 1, *offset, 2).to_vec())
            .collect()
    };
    disk.plant(&join(DIR, "00000000000000000000.log"), &bytes(&[3, 4, 9]));
    disk.plant(&join(DIR, "00000000000000000020.log"), &bytes(&[]));
    disk.plant(&join(DIR, "00000000000000000030.log"), &bytes(&[33, 39]));
    disk.plant(
        "recovery-point-offset-checkpoint",
        format!("0\n1\norders 0 {recovery_point}\n").as_bytes(),
    );
    disk
}

fn open(disk: &CrashDisk, config: LogConfig) -> Result<(Log, RecoveryReport), LogError> {
    let mounted = disk.mount();
    let points = crate::support::points(&mounted).unwrap();
    block_on(Log::open_with(&mounted, &points, DIR, config, Timestamp(0)))
}

fn read(log: &Log, from: i64, below: i64) -> FileSlice {
    block_on(log.view().read(Offset(from), 1 << 20, Offset(below), true)).unwrap()
}

#[test]
fn a_log_cleaned_by_kafka_opens_and_reads_skip_its_holes() {
    let disk = cleaned(40);
    let (mut log, report) = open(&disk, COMPACTED).unwrap();
    assert_eq!(
        (report.bytes_cut, report.log_end_offset.offset()),
        (0, Offset(40))
    );
    assert_eq!(log.segment_bases(), [Offset(0), Offset(20), Offset(30)]);

    for (from, first) in [
        (0, 3),
        (3, 3),
        (4, 4),
        (5, 9),
        (9, 9),
        (10, 33),
        (19, 33),
        (25, 33),
        (33, 33),
        (34, 39),
    ] {
        assert_eq!(
            read(&log, from, 40).base_offset,
            Offset(first),
            "from {from}"
        );
    }

    assert!(
        read(&log, 10, 33).is_empty(),
        "there is no record below the bound"
    );
    assert!(read(&log, 40, 40).is_empty());

    let appended =
        block_on(log.append(vec![batch(1, 2, 9, 1000)], LeaderEpoch(2), Timestamp(0))).unwrap();
    assert_eq!(appended.base_offset, Offset(40));
}

#[test]
fn the_same_holes_are_damage_in_a_log_that_was_never_compacted() {
    let error = open(&cleaned(40), SMALL).unwrap_err();
    assert!(
        matches!(
            error,
            LogError::Damaged {
                offset: Offset(0),
                ..
            }
        ),
        "{error}"
    );

    assert!(
        error.to_string().contains("cleanup.policy=compact"),
        "{error}"
    );
}

#[test]
fn a_possibly_lost_segment_is_not_a_hole() {
    // the log is synced only up to 25, so there may have been a segment between 10 and 30
    let (log, report) = open(&cleaned(20), COMPACTED).unwrap();
    assert_eq!(log.log_end_offset().offset(), Offset(20));
    assert_eq!(
        report.intact_beyond_cut, 2,
        "truncated batches are reported"
    );
}

#[test]
fn a_hole_below_the_cleaner_checkpoint_is_accepted_above_the_recovery_point() {
    // Kafka was killed after a cleaning, before it wrote the recovery points
    let disk = cleaned(20);
    disk.plant("cleaner-offset-checkpoint", b"0\n1\norders 0 30\n");
    let (log, report) = open(&disk, COMPACTED).unwrap();
    assert_eq!(
        (report.bytes_cut, log.log_end_offset().offset()),
        (0, Offset(40))
    );
}

#[test]
fn a_compacted_log_that_was_copied_by_hand_loses_nothing() {
    for is_clean in [true, false] {
        let disk = cleaned(0);
        disk.vanish("recovery-point-offset-checkpoint");
        let last = disk.contents(&join(DIR, "00000000000000000030.log"));
        let mounted = disk.mount();
        let points = crate::support::points(&mounted).unwrap();
        if is_clean {
            points.trust_clean_shutdown();
        }

        let opened = block_on(Log::open_with(
            &mounted,
            &points,
            DIR,
            COMPACTED,
            Timestamp(0),
        ));

        // after a crash, a segment may be missing between them, so the later data is set aside
        let (end, aside) = if is_clean { (40, None) } else { (10, last) };
        assert_eq!(opened.unwrap().0.log_end_offset().offset(), Offset(end));
        assert_eq!(
            disk.contents(&join(DIR, "00000000000000000030.log.aside")),
            aside
        );
    }
}

#[test]
fn an_incomplete_end_after_a_hole_is_truncated() {
    let disk = cleaned(34);
    disk.tamper(&join(DIR, "00000000000000000030.log"), |bytes| {
        let last = bytes.len() - 1;
        bytes[last] ^= 1;
    });

    let (log, report) = open(&disk, COMPACTED).unwrap();
    assert_eq!(log.log_end_offset().offset(), Offset(34));
    assert!(report.cut_reason.is_some());
    assert_eq!(read(&log, 5, 34).base_offset, Offset(9));
}

#[test]
fn a_compacted_log_can_be_truncated_between_its_holes() {
    let (mut log, _) = open(&cleaned(40), COMPACTED).unwrap();
    let end = block_on(log.truncate_to(Offset(36))).unwrap();
    assert_eq!(end.offset(), Offset(34), "the log ends with its last batch");
    assert_eq!(read(&log, 10, 34).base_offset, Offset(33));
}
