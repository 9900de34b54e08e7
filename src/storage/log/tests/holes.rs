//! Tests of logs with holes that a cleaner left: they can be opened, read, truncated and appended
//! to. Records that a crash may have lost are still distinguished from compacted ones.

use crate::support::{DIR, SMALL, batch, raw};
use milena_batch::Batch;
use milena_log::names::join;
use milena_log::{FileSlice, Log, LogConfig, LogError, RecoveryReport};
use milena_types::{LeaderEpoch, Offset, Timestamp, Uuid};
use milena_world::{CrashDisk, block_on};

const COMPACTED: LogConfig = LogConfig {
    compacted: true,
    ..SMALL
};

const FIRST: &str = "orders-0/00000000000000000000.log";
const FIRST_INDEX: &str = "orders-0/00000000000000000000.index";

/// A batch of one record at each offset. The record names its offset.
fn batches(offsets: &[i64]) -> Vec<u8> {
    offsets
        .iter()
        .flat_map(|offset| raw(*offset as u32, 1, *offset, 2))
        .collect()
}

/// A closed log with these segments and their indexes, but without a cleaner checkpoint.
fn closed(segments: &[&[i64]]) -> CrashDisk {
    let disk = CrashDisk::new(5);
    drop(crate::support::create(&disk.mount(), DIR).unwrap());
    for offsets in segments {
        disk.plant(&format!("{DIR}/{:020}.log", offsets[0]), &batches(offsets));
    }
    let end = segments.concat().last().unwrap() + 1;
    disk.plant(
        "recovery-point-offset-checkpoint",
        format!("0\n1\norders 0 {end}\n").as_bytes(),
    );

    let (log, _) = open(&disk, COMPACTED).unwrap();
    block_on(log.close()).unwrap();
    disk
}

/// The offsets that consumers get, wherever they start. Panics at a record with a wrong offset.
fn served(log: &Log) -> Vec<i64> {
    let end = log.log_end_offset().offset();
    let mut offsets = std::collections::BTreeSet::new();
    for from in 0..end.get() {
        let Ok(slice) = block_on(log.view().read(Offset(from), 1 << 20, end, true)) else {
            continue;
        };

        let mut bytes = block_on(slice.bytes()).unwrap();
        while let Some(batch) = Batch::split_first(&mut bytes).unwrap()
            && batch.check_crc().is_ok()
        {
            let offset = batch.header.base_offset.get();
            assert!(
                batch.bytes == batches(&[offset]),
                "another record is at {offset}"
            );
            offsets.insert(offset);
        }
    }
    offsets.into_iter().collect()
}

/// Two rolled segments as Kafka's cleaner leaves them, and an active one, synced up to 40. The
/// batches have one record each: 3, 4, 9 | none up to 30 | 33 | the next is 40.
fn cleaned(recovery_point: i64) -> CrashDisk {
    let disk = CrashDisk::new(5);
    let mounted = disk.mount();
    let points = crate::support::points(&mounted).unwrap();
    let log = block_on(Log::create_with(&mounted, &points, DIR, Uuid::ONE, SMALL)).unwrap();
    drop(log);

    disk.plant(&join(DIR, "00000000000000000000.log"), &batches(&[3, 4, 9]));
    disk.plant(&join(DIR, "00000000000000000020.log"), &batches(&[]));
    disk.plant(&join(DIR, "00000000000000000030.log"), &batches(&[33, 39]));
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
fn a_recovery_keeps_the_epochs_that_began_in_holes() {
    let disk = CrashDisk::new(5);
    drop(crate::support::create(&disk.mount(), DIR).unwrap());
    disk.plant(FIRST, &[raw(0, 1, 0, 2), raw(5, 1, 5, 8)].concat());
    disk.plant(
        &join(DIR, "leader-epoch-checkpoint"),
        b"0\n3\n2 0\n4 1\n8 3\n",
    );
    disk.plant("recovery-point-offset-checkpoint", b"0\n1\norders 0 6\n");

    let (log, _) = open(&disk, COMPACTED).unwrap();
    let epochs = [0, 1, 3, 5].map(|offset| log.view().epoch_at(Offset(offset)));
    assert_eq!(epochs, [2, 4, 8, 8].map(|epoch| Some(LeaderEpoch(epoch))));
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
fn the_batches_show_that_a_log_was_once_compacted() {
    let disk = cleaned(40);
    let (log, _) = open(&disk, SMALL).unwrap();
    assert_eq!(served(&log), [3, 4, 9, 33, 39]);
    assert!(log.config().compacted);
}

#[test]
fn a_lost_segment_or_a_moved_batch_does_not_look_like_compaction() {
    for first_segment in [[0, 1, 2], [0, 3, 2], [0, 1, 6], [0, 5, 6]] {
        let disk = closed(&[&[0, 1, 2], &[3], &[4, 5]]);
        disk.plant(FIRST, &batches(&first_segment));
        if first_segment == [0, 1, 2] {
            disk.vanish(&join(DIR, "00000000000000000003.log"));
        }
        let error = open(&disk, SMALL).unwrap_err();
        assert!(matches!(error, LogError::Damaged { .. }), "{error}");
    }
}

#[test]
fn an_empty_segment_shows_compaction_only_if_its_indexes_are_empty() {
    let disk = closed(&[&[0, 1, 2], &[3], &[4, 5]]);
    disk.plant(FIRST, &[]);
    let error = open(&disk, SMALL).unwrap_err().to_string();
    assert!(error.contains("cleaner-offset-checkpoint"), "{error}");

    disk.plant(FIRST_INDEX, &[]);
    disk.plant(&FIRST.replace(".log", ".timeindex"), &[]);
    let (log, _) = open(&disk, SMALL).unwrap();
    assert_eq!(served(&log), [3, 4, 5]);
}

#[test]
fn a_delete_horizon_shows_compaction() {
    let disk = closed(&[&[0], &[4, 5]]);
    assert!(open(&disk, SMALL).is_err());

    disk.tamper(FIRST, |bytes| {
        // The attributes follow the checksum.
        bytes[22] |= 0x40;
        let checksum = milena_batch::crc32c(&bytes[21..]);
        bytes[17..21].copy_from_slice(&checksum.to_be_bytes());
    });
    let (log, _) = open(&disk, SMALL).unwrap();
    assert_eq!(read(&log, 1, 6).base_offset, Offset(4));
}

/// The opening reads only the ends of these segments.
#[test]
fn holes_that_nothing_has_announced_are_skipped_in_an_adopted_segment() {
    let offsets = [0, 1, 5, 9, 10, 11, 12, 13, 14, 15];
    let disk = closed(&[&offsets, &[16]]);
    let (mut log, report) = open(&disk, SMALL).unwrap();
    assert!(report.segments_adopted > 0 && !log.config().compacted);
    assert_eq!(served(&log)[..10], offsets);

    let scrubbed = crate::scrub::scrub(&log, 0);
    assert_eq!(log.apply_scrub(scrubbed), 0);
    assert!(log.config().compacted);

    block_on(log.truncate_to(Offset(10))).unwrap();
    assert_eq!(served(&log), [0, 1, 5, 9]);
}

/// Batches alone, in pairs and in runs.
const SCATTERED: [i64; 11] = [0, 4, 8, 9, 14, 15, 16, 17, 19, 24, 29];

#[test]
fn no_batch_is_served_or_skipped_after_it_has_moved_into_a_hole() {
    let len = batches(&[0]).len();
    for (number, right) in SCATTERED.into_iter().enumerate() {
        for wrong in (0..30).filter(|wrong| *wrong != right) {
            let disk = closed(&[&SCATTERED, &[30]]);
            let (mut log, _) = open(&disk, COMPACTED).unwrap();
            disk.tamper(FIRST, |bytes| bytes[number * len + 7] = wrong as u8);
            let is_refused =
                |log: &Log| block_on(log.view().read(Offset(right), 1, Offset(31), true)).is_err();
            assert!(is_refused(&log), "{right} at {wrong}");
            assert!(served(&log).starts_with(&SCATTERED[..number]));

            let scrubbed = crate::scrub::scrub(&log, 0);
            assert_eq!(log.apply_scrub(scrubbed), 1, "{right} at {wrong}");
            assert_eq!(served(&log).len(), SCATTERED.len(), "{right} at {wrong}");
        }
    }
}

/// All batches have one timestamp, so the time index decides nothing.
#[test]
fn a_flipped_bit_in_the_index_stops_no_reader() {
    let len = closed(&[&SCATTERED, &[30]])
        .contents(FIRST_INDEX)
        .unwrap()
        .len();

    // Only the last byte of an offset or a position can give a value that fits.
    for byte in (3..len).step_by(4) {
        for bit in 0..5 {
            let disk = closed(&[&SCATTERED, &[30]]);
            disk.tamper(FIRST_INDEX, |bytes| bytes[byte] ^= 1 << bit);

            let (log, _) = open(&disk, COMPACTED).unwrap();
            for offset in SCATTERED {
                let slice = read(&log, offset, 30);
                assert_eq!(
                    slice.base_offset..slice.next_offset,
                    Offset(offset)..Offset(30)
                );
            }
            assert_eq!(crate::scrub::scrub(&log, 0).damage, []);
        }
    }
}

#[test]
fn a_single_index_entry_overrules_a_header_only_with_the_time_index() {
    for is_header_damaged in [false, true] {
        let disk = closed(&[&[0, 4, 9], &[10]]);
        let len = batches(&[0]).len() as u32;
        let indexed = if is_header_damaged { 4 } else { 6 };
        disk.plant(
            FIRST_INDEX,
            &[indexed, len, 9, 2 * len].map(u32::to_be_bytes).concat(),
        );
        if is_header_damaged {
            disk.tamper(FIRST, |bytes| bytes[len as usize + 7] = 6);
            disk.tamper(&FIRST.replace(".log", ".timeindex"), |bytes| bytes[11] = 4);
        }

        let (log, _) = open(&disk, COMPACTED).unwrap();
        assert_eq!(served(&log).contains(&4), !is_header_damaged);
    }
}

#[test]
fn a_scrub_indexes_the_holes_that_kafka_has_left() {
    let disk = closed(&[&SCATTERED, &[30]]);
    disk.plant(FIRST_INDEX, &[]);
    let (mut log, _) = open(&disk, COMPACTED).unwrap();
    let scrubbed = crate::scrub::scrub(&log, 0);
    assert!(scrubbed.has_wrong_index());

    block_on(log.repair_indexes(&scrubbed)).unwrap();
    assert!(!crate::scrub::scrub(&log, 0).has_wrong_index());
    block_on(log.close()).unwrap();

    disk.tamper(FIRST, |bytes| bytes[batches(&[0]).len() + 7] = 6);
    let (log, _) = open(&disk, COMPACTED).unwrap();
    assert_eq!(served(&log)[..3], [0, 8, 9]);
}

#[test]
fn a_scrub_keeps_an_index_file_that_contradicts_a_batch() {
    let disk = closed(&[&[0, 6, 9], &[10]]);
    let len = batches(&[0]).len() as u32;
    let entries = [4, len, 9, 2 * len].map(u32::to_be_bytes).concat();
    disk.plant(FIRST_INDEX, &entries);

    let (mut log, _) = open(&disk, COMPACTED).unwrap();
    let scrubbed = crate::scrub::scrub(&log, 0);
    block_on(log.repair_indexes(&scrubbed)).unwrap();
    assert_eq!(disk.contents(FIRST_INDEX).unwrap(), entries);
}

#[test]
fn a_rebuilt_index_does_not_confirm_a_batch_that_has_moved() {
    let disk = closed(&[&SCATTERED, &[30]]);
    disk.tamper(FIRST, |bytes| bytes[batches(&[0]).len() + 7] = 6);
    disk.vanish(&join(DIR, "leader-epoch-checkpoint"));

    for adopted in [0, 1] {
        let (log, report) = open(&disk, COMPACTED).unwrap();
        assert_eq!(report.segments_adopted, adopted);
        assert_eq!(served(&log)[..3], [0, 8, 9]);
    }
}

#[test]
fn a_batch_between_two_damaged_ones_is_served_only_at_its_own_offset() {
    let len = batches(&[0]).len();
    let contiguous: Vec<i64> = (0..11).collect();
    for (offsets, config) in [(&contiguous[..], SMALL), (&SCATTERED[..], COMPACTED)] {
        for number in 1..9 {
            // The neighbours lose their last byte, or all bytes.
            for (kept, shift) in [
                (len - 1, 0),
                (len - 1, 1),
                (len - 1, -1),
                (0, 1),
                (0, -1),
                (0, 2),
            ] {
                let disk = closed(&[offsets, &[offsets[10] + 1]]);
                let (mut log, _) = open(&disk, config).unwrap();
                disk.tamper(FIRST, |bytes| {
                    bytes[number * len + 7] = (offsets[number] + shift) as u8;
                    for neighbour in [number - 1, number + 1] {
                        bytes[neighbour * len..][kept..len].fill(0x7f);
                    }
                });
                served(&log);

                let scrubbed = crate::scrub::scrub(&log, 0);
                log.apply_scrub(scrubbed);
                assert_eq!(served(&log).contains(&offsets[number]), shift == 0);
            }
        }
    }
}

/// Kafka's cleaner writes several batches at once, and indexes the first with the offset of the last.
#[test]
fn an_index_entry_of_kafka_contradicts_no_batch() {
    let disk = closed(&[&SCATTERED, &[30]]);
    let len = batches(&[0]).len() as u32;
    let entries = [9, len, 29, 8 * len].map(u32::to_be_bytes).concat();
    disk.plant(FIRST_INDEX, &entries);

    let (log, report) = open(&disk, COMPACTED).unwrap();
    assert_eq!(report.segments_adopted, 1);
    assert_eq!(served(&log)[..11], SCATTERED);
    assert_eq!(crate::scrub::scrub(&log, 0).damage, []);
}

#[test]
fn an_index_entry_may_have_the_first_offset_of_its_batch() {
    let disk = closed(&[&[0, 20, 29], &[30]]);
    let stored = [batches(&[0]), raw(20, 5, 20, 2).to_vec(), batches(&[29])];
    let second = stored[0].len() as u32;
    let third = second + stored[1].len() as u32;
    let entries = [20, second, 29, third].map(u32::to_be_bytes).concat();
    disk.plant(FIRST, &stored.concat());
    disk.plant(FIRST_INDEX, &entries);

    let (log, _) = open(&disk, COMPACTED).unwrap();
    let slice = block_on(log.view().read(Offset(0), 1 << 20, Offset(30), true)).unwrap();
    assert_eq!(block_on(slice.bytes()).unwrap(), stored.concat());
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
