//! Tests of reads around a corrupted batch header. No checksum covers the first bytes of a batch. A
//! read ends before the first batch whose header does not fit its neighbours, no read can start
//! there, and later batches are served.

use std::collections::BTreeSet;

use crate::support::{DIR, batch, off_lane};
use milena_batch::{Batch, BatchHeader};
use milena_log::{FileSlice, Log, LogView, ReadError};
use milena_types::{LeaderEpoch, Offset, Timestamp};
use milena_world::{CrashDisk, block_on};
use proptest::prelude::*;

const FIRST: &str = "orders-0/00000000000000000000.log";
const SECOND: &str = "orders-0/00000000000000000012.log";
/// The size of a batch with 4 records.
const LEN: usize = 553;

/// A log with `batches` batches of 4 records, 3 batches per segment. The epoch is 3 up to offset
/// 20, then 5.
fn log(disk: &CrashDisk, batches: u32) -> Log {
    let mut log = crate::support::create(&disk.mount(), DIR).unwrap();
    for n in 0..batches {
        let epoch = LeaderEpoch(if n < 5 { 3 } else { 5 });
        block_on(log.append(vec![batch(n, 4, 114, 1000)], epoch, Timestamp(0))).unwrap();
    }
    log
}

fn read(view: &LogView, from: i64) -> Result<FileSlice, ReadError> {
    block_on(view.read(Offset(from), usize::MAX, view.log_end_offset.offset(), true))
}

fn is_rejected(view: &LogView, from: i64) -> bool {
    matches!(read(view, from), Err(ReadError::Corrupt { .. }))
}

#[test]
fn a_read_ends_before_a_corrupted_base_offset() {
    // in a rolled segment with index files, and in the active segment
    for (file, from, batches) in [(FIRST, 0, 7), (FIRST, 0, 3), (SECOND, 12, 6)] {
        let disk = CrashDisk::new(1);
        let log = log(&disk, batches);
        let view = log.view();
        assert_eq!(read(&view, from).unwrap().len, 3 * LEN);
        disk.tamper(file, |bytes| bytes[LEN + 5] ^= 0x10);

        let slice = read(&view, from).unwrap();
        assert_eq!(
            (slice.len, slice.more),
            (LEN, true),
            "{file}: up to the damage"
        );
        for within in from + 4..from + 8 {
            assert!(is_rejected(&view, within), "{file}: {within}");
        }

        if batches > 6 {
            assert_eq!(
                read(&view, 12).unwrap().len,
                3 * LEN,
                "the next segment is served"
            );
        }
    }
}

#[test]
fn a_read_ends_before_a_corrupted_leader_epoch_or_length() {
    for at in [8, 9, 10, 11, 12, 13, 14, 15] {
        for bit in [1, 0x10, 0x80] {
            let disk = CrashDisk::new(1);
            let view = log(&disk, 7).view();
            disk.tamper(FIRST, |bytes| bytes[LEN + at] ^= bit);
            assert_eq!(read(&view, 0).unwrap().len, LEN, "byte {at}");
            assert!(is_rejected(&view, 4), "byte {at}");
        }
    }
}

#[test]
fn the_checksum_shows_which_of_two_batches_is_corrupted() {
    // the checksum covers the last offset delta, so the next batch is not corrupted
    let disk = CrashDisk::new(1);
    let view = log(&disk, 7).view();
    disk.tamper(FIRST, |bytes| bytes[LEN + 26] ^= 2);
    assert_eq!(read(&view, 0).unwrap().len, LEN);

    // at the end of a segment, only the name of the next segment follows
    let disk = CrashDisk::new(1);
    let view = log(&disk, 7).view();
    disk.tamper(FIRST, |bytes| bytes[2 * LEN + 26] ^= 2);
    assert_eq!(read(&view, 0).unwrap().len, 2 * LEN);
    assert!(is_rejected(&view, 8));
}

#[test]
fn the_first_batch_must_have_the_base_offset_of_its_segment() {
    let disk = CrashDisk::new(1);
    let view = log(&disk, 7).view();
    disk.tamper(SECOND, |bytes| bytes[7] ^= 1);
    assert!(is_rejected(&view, 12) && is_rejected(&view, 13));
    assert_eq!(read(&view, 0).unwrap().len, 3 * LEN);
}

#[test]
fn a_lookup_by_timestamp_never_returns_a_corrupted_offset() {
    let disk = CrashDisk::new(1);
    let log = log(&disk, 2);
    let view = log.view();
    let find = || block_on(view.offset_for_timestamp(&off_lane(), Timestamp(1002), Offset(8)));
    assert_eq!(find().unwrap().unwrap().1, Offset(2));
    disk.tamper(FIRST, |bytes| bytes[6] ^= 1);
    assert!(matches!(find(), Err(ReadError::Corrupt { .. })));
}

#[test]
fn reads_can_start_after_marked_damage() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk, 3);
    disk.tamper(FIRST, |bytes| bytes[5] ^= 0x10);
    assert!(
        is_rejected(&log.view(), 4),
        "the position of the next batch is unknown"
    );
    log.mark_damaged(Offset(0)..Offset(4), Some(LEN as u32));

    let view = log.view();
    assert!(is_rejected(&view, 0) && is_rejected(&view, 3));
    assert_eq!(read(&view, 4).unwrap().len, 2 * LEN);
    assert_eq!(read(&view, 9).unwrap().base_offset, Offset(8));
}

/// The offsets and the checksum of every batch that a client gets, whatever offset it starts from.
fn taken(view: &LogView, end: i64) -> BTreeSet<(i64, i64, i32, u32)> {
    let mut taken = BTreeSet::new();
    for from in 0..end {
        for max in [1, 700, usize::MAX] {
            let Ok(slice) = block_on(view.read(Offset(from), max, Offset(end), true)) else {
                continue;
            };

            let mut bytes = block_on(slice.bytes()).unwrap();
            while let Ok(Some(batch)) = Batch::split_first(&mut bytes) {
                let BatchHeader {
                    base_offset,
                    partition_leader_epoch,
                    crc,
                    ..
                } = batch.header;
                if batch.check_crc().is_err() {
                    break;
                }

                let last = batch.header.last_offset().get();
                taken.insert((base_offset.get(), last, partition_leader_epoch.get(), crc));
            }
        }
    }

    taken
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

    /// Whichever bit is corrupted, a client that checks checksums gets no batch that was not there
    /// before.
    #[test]
    fn a_corrupted_bit_never_gives_a_reader_a_wrong_batch(segment in 0..3usize, at in any::<prop::sample::Index>(), bit in 0..8u32) {
        let disk = CrashDisk::new(1);
        let log = log(&disk, 8);
        let view = log.view();
        let honest = taken(&view, 32);
        prop_assert_eq!(honest.len(), 8);
        let file = disk.paths().into_iter().filter(|path| path.ends_with(".log")).nth(segment).unwrap();
        disk.tamper(&file, |bytes| {
            // corrupt headers more often than records
            let at = at.index(bytes.len());
            let at = if at % 3 == 0 { at } else { at / LEN * LEN + at % 61 };
            let at = at.min(bytes.len() - 1);
            bytes[at] ^= 1 << bit;
        });
        let now = taken(&view, 32);
        prop_assert!(now.is_subset(&honest), "{:?}", now.difference(&honest).collect::<Vec<_>>());
        prop_assert!(now.len() >= 4, "most of it is served: {:?}", now);
    }
}
