//! Tests of scrubbing: it finds corrupted data in closed segments that are not read otherwise, and
//! marks exactly the corrupted batch. All other batches are served.

use crate::support::{DIR, batch, off_lane, runtime};
use milena_log::clean::{TaskContext, Throttle};
use milena_log::scrub::Scrubbed;
use milena_log::{FileSlice, Log, ReadError};
use milena_types::{LeaderEpoch, Offset, Timestamp};
use milena_world::{CrashDisk, block_on};
use proptest::prelude::*;

const FIRST: &str = "orders-0/00000000000000000000.log";
/// The size of a batch with 4 records.
const LEN: usize = 553;

/// A log with 8 batches of 4 records, 3 batches per segment. The last segment is active.
fn log(disk: &CrashDisk) -> Log {
    let mut log = crate::support::create(&disk.mount(), DIR).unwrap();
    for n in 0..8 {
        let epoch = LeaderEpoch(if n < 5 { 3 } else { 5 });
        block_on(log.append(
            vec![batch(n, 4, 114, 1000 + i64::from(n))],
            epoch,
            Timestamp(0),
        ))
        .unwrap();
    }

    assert_eq!(
        log.segments_to_scrub().collect::<Vec<_>>(),
        [Offset(0), Offset(12), Offset(24)]
    );
    log
}

pub fn scrub(log: &Log, base: i64) -> Scrubbed {
    let runtime = runtime();
    let throttle = Throttle::new(&runtime, 0.0);
    let context = TaskContext {
        runtime: &runtime,
        throttle: &throttle,
        is_stopped: &|| false,
    };
    block_on(log.begin_scrub(Offset(base)).unwrap().run(&context))
        .unwrap()
        .unwrap()
}

fn read(log: &Log, from: i64) -> Result<FileSlice, ReadError> {
    block_on(log.view().read(Offset(from), 1, Offset(32), true))
}

#[test]
fn a_scrub_of_an_intact_log_finds_nothing() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    for base in [0, 12] {
        let scrubbed = scrub(&log, base);
        assert_eq!((scrubbed.bytes, scrubbed.damage.len()), (3 * LEN as u64, 0));
        assert!(!scrubbed.has_wrong_index());
        assert_eq!(log.apply_scrub(scrubbed), 0);
    }
    assert!(log.damaged().is_empty());
}

#[test]
fn a_scrub_of_the_active_segment_covers_the_data_from_when_it_began() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    disk.tamper("orders-0/00000000000000000024.log", |bytes| bytes[700] ^= 1);
    let scrubbed = scrub(&log, 24);
    block_on(log.append(vec![batch(20, 4, 114, 2000)], LeaderEpoch(7), Timestamp(0))).unwrap();
    assert_eq!(log.apply_scrub(scrubbed), 1);
    assert!(read(&log, 28).is_err());
    assert_eq!(read(&log, 24).unwrap().base_offset, Offset(24));

    let rolled = scrub(&log, 24);
    for n in 30..33 {
        block_on(log.append(vec![batch(n, 4, 114, 2000)], LeaderEpoch(7), Timestamp(0))).unwrap();
    }

    assert_eq!(
        log.apply_scrub(rolled),
        0,
        "this damage is already known, although the segment has been rolled"
    );
}

#[test]
fn damage_is_reported_once_and_results_for_deleted_segments_are_ignored() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    disk.tamper(FIRST, |bytes| bytes[700] ^= 1);
    let once = scrub(&log, 0);
    let twice = scrub(&log, 0);
    let late = scrub(&log, 0);
    assert_eq!(log.apply_scrub(once), 1);
    assert_eq!(log.apply_scrub(twice), 0);
    block_on(log.truncate_to(Offset(0))).unwrap();
    assert_eq!(log.apply_scrub(late), 0);
    assert!(log.damaged().is_empty());
}

#[test]
fn scrub_results_are_ignored_after_a_truncation() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    let runtime = runtime();
    let throttle = Throttle::new(&runtime, 0.0);
    let context = TaskContext {
        runtime: &runtime,
        throttle: &throttle,
        is_stopped: &|| false,
    };
    let begun = log.begin_scrub(Offset(12)).unwrap();
    block_on(log.truncate_to(Offset(16))).unwrap();
    for n in 20..25 {
        block_on(log.append(vec![batch(n, 2, 114, 2000)], LeaderEpoch(7), Timestamp(0))).unwrap();
    }

    assert!(log.segments_to_scrub().any(|base| base == Offset(12)));
    let scrubbed = block_on(begun.run(&context)).unwrap().unwrap();
    assert!(
        !scrubbed.damage.is_empty(),
        "the segment has changed since the scrub began"
    );
    assert_eq!(log.apply_scrub(scrubbed), 0);
    assert!(log.damaged().is_empty());
}

/// No checksum covers a base offset.
#[test]
fn a_batch_after_damage_is_not_served_at_a_corrupted_offset() {
    for (batches, right_base) in [(1, 4), (2, 8)] {
        for wrong_base in (0..=12).filter(|base| *base != right_base) {
            let disk = CrashDisk::new(1);
            let mut log = log(&disk);
            disk.tamper(FIRST, |bytes| {
                bytes[..batches * LEN].fill(0);
                bytes[batches * LEN + 7] = wrong_base;
            });
            let scrubbed = scrub(&log, 0);
            log.apply_scrub(scrubbed);

            for from in 0..i64::from(right_base) + 4 {
                assert!(read(&log, from).is_err(), "{from} with base {wrong_base}");
            }
        }
    }
}

#[test]
fn a_scrub_can_be_stopped() {
    let disk = CrashDisk::new(1);
    let log = log(&disk);
    let runtime = runtime();
    let throttle = Throttle::new(&runtime, 0.0);
    let context = TaskContext {
        runtime: &runtime,
        throttle: &throttle,
        is_stopped: &|| true,
    };
    assert!(
        block_on(log.begin_scrub(Offset(0)).unwrap().run(&context))
            .unwrap()
            .is_none()
    );
}

#[test]
fn a_batch_of_unknown_length_is_damaged_up_to_the_next_identifiable_one() {
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);

    // corrupt two batches with their headers; the index has the position of the third one
    disk.tamper(FIRST, |bytes| bytes[..2 * LEN].fill(0));
    let scrubbed = scrub(&log, 0);
    assert_eq!(scrubbed.damage[0].offsets, Offset(0)..Offset(8));
    assert_eq!(log.apply_scrub(scrubbed), 1);
    assert!(read(&log, 7).is_err());
    assert_eq!(read(&log, 8).unwrap().base_offset, Offset(8));
    assert_eq!(read(&log, 11).unwrap().base_offset, Offset(8));
}

#[test]
fn the_missing_part_of_a_short_file_is_damaged() {
    for (len, whole) in [
        (0, 0),
        (30, 0),
        (LEN, 1),
        (LEN + 30, 1),
        (2 * LEN + 100, 2),
        (3 * LEN - 1, 2),
    ] {
        let disk = CrashDisk::new(1);
        let mut log = log(&disk);
        disk.tamper(FIRST, |bytes| bytes.truncate(len));

        for batch in 0..whole {
            assert_eq!(
                read(&log, 4 * batch).unwrap().base_offset,
                Offset(4 * batch),
                "{len} bytes are left"
            );
        }

        if len as i64 <= whole * LEN as i64 + 60 {
            let error = read(&log, 4 * whole).unwrap_err();
            assert!(
                matches!(error, ReadError::Corrupt { .. }),
                "{len} bytes are left: {error}"
            );
        }

        let scrubbed = scrub(&log, 0);
        let damage: Vec<_> = scrubbed
            .damage
            .iter()
            .map(|damage| damage.offsets.clone())
            .collect();
        assert_eq!(
            damage,
            [Offset(4 * whole)..Offset(12)],
            "{len} bytes are left"
        );
        log.apply_scrub(scrubbed);

        for offset in 4 * whole..12 {
            assert!(
                matches!(read(&log, offset), Err(ReadError::Corrupt { .. })),
                "offset {offset}, {len} bytes"
            );
        }

        assert_eq!(read(&log, 12).unwrap().base_offset, Offset(12));
    }
}

#[test]
fn a_scrub_corrects_a_corrupted_index() {
    let time_index = FIRST.replace(".log", ".timeindex");
    let disk = CrashDisk::new(1);
    let mut log = log(&disk);
    let find = |log: &Log| {
        block_on(
            log.view()
                .offset_for_timestamp(&off_lane(), Timestamp(1004), Offset(32)),
        )
        .unwrap()
        .unwrap()
        .1
    };
    let right = find(&log);
    disk.tamper(&time_index, |bytes| bytes[7] ^= 0x40);

    let scrubbed = scrub(&log, 0);
    assert!(scrubbed.has_wrong_index() && scrubbed.damage.is_empty());
    log.apply_scrub(scrubbed);
    assert_eq!(find(&log), right);
    assert!(!scrub(&log, 0).has_wrong_index());

    let contents = disk.contents(&time_index).unwrap();
    assert_eq!(
        contents[7] & 0x40,
        0x40 & contents[7],
        "no file was written"
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_scrub_finds_exactly_the_batch_with_the_corrupted_bit(
        segment in 0..2usize,
        number in 0..3usize,
        byte in prop_oneof![0..61usize, 0..LEN],
        bit in 0..8u32,
    ) {
        let disk = CrashDisk::new(1);
        let mut log = log(&disk);
        let base = 12 * segment as i64;
        disk.tamper(&format!("{DIR}/{base:020}.log"), |bytes| bytes[number * LEN + byte] ^= 1 << bit);
        let other = scrub(&log, 12 - base);
        prop_assert!(other.damage.is_empty());
        let scrubbed = scrub(&log, base);
        let struck = base + 4 * number as i64..base + 4 * number as i64 + 4;
        let found: Vec<_> = scrubbed
            .damage
            .iter()
            .map(|damage| damage.offsets.start.get()..damage.offsets.end.get())
            .collect();
        prop_assert_eq!(found, [struck.clone()]);
        prop_assert_eq!(log.apply_scrub(scrubbed), 1);
        for offset in 0..32 {
            match read(&log, offset) {
                Ok(slice) => {
                    prop_assert!(!struck.contains(&offset), "{}", offset);
                    prop_assert_eq!((slice.base_offset, slice.len), (Offset(offset / 4 * 4), LEN));
                }
                Err(error) => prop_assert!(struck.contains(&offset), "{}: {}", offset, error),
            }
        }
    }
}
