//! Reads, aborted transactions and searches by time, across segments.

use std::cmp::Reverse;

use milena_batch::Batch;
use milena_log::txn_index::AbortedTxn;
use milena_runtime::OffLane;
use milena_tier::RemoteLog;
use milena_types::{LeaderEpoch, Offset, ProducerId, Timestamp};
use proptest::prelude::*;

use crate::support::{EPOCH, Fixture, NO_BOUND, batch, batches, read_all};

#[test]
fn overlapping_segments_give_each_batch_once_from_any_offset() {
    let mut fixture = Fixture::new();
    let written = batches(0..30, 32);
    fixture.add(&written[..12]);
    fixture.add(&written[8..20]);
    fixture.add(&written[20..]);

    let reader = fixture.reader(12_000);
    let log = fixture.chain.log(&reader);
    for from in 0..30 {
        for max_bytes in [0, 250, 10_000] {
            let read = fixture.world.run(read_all(&log, Offset(from), max_bytes));
            assert_eq!(read, (written[from as usize..].concat(), None));
        }
    }
}

#[test]
fn a_read_keeps_its_bounds() {
    let mut fixture = Fixture::new();
    let written = batches(0..10, 32);
    fixture.add(&written);
    // The last three records belong to another log.
    fixture.chain.0[0].end = Offset(7);

    let reader = fixture.reader(1 << 20);
    let log = fixture.chain.log(&reader);
    let read = |below, max_bytes| {
        let read = fixture.world.run(log.read(Offset(2), below, max_bytes));
        read.unwrap().pieces.concat()
    };
    assert_eq!(read(NO_BOUND, 0), written[2]);
    assert_eq!(read(NO_BOUND, 299), written[2..4].concat());
    assert_eq!(read(Offset(5), 10_000), written[2..5].concat());
    assert_eq!(read(NO_BOUND, 10_000), written[2..7].concat());
}

#[test]
fn gaps_of_an_earlier_compaction_are_skipped() {
    let mut fixture = Fixture::new();
    let written = [0, 1, 5, 9, 20, 23].map(|base| batch(base, &[base], 32));
    fixture.add(&written[..4]);
    fixture.add(&written[4..]);
    fixture.chain.0[0].end = Offset(15);
    fixture.chain.0[1].end = Offset(30);

    let reader = fixture.reader(4_000);
    let log = fixture.chain.log(&reader);
    let read = fixture.world.run(read_all(&log, Offset(2), 1));
    assert_eq!(read, (written[2..].concat(), None));

    let after_the_last = fixture.world.run(log.read(Offset(24), NO_BOUND, 1));
    assert_eq!(after_the_last.unwrap().continues_at, Some(Offset(30)));
}

#[test]
fn a_restored_segment_shows_the_epoch_of_its_new_topic() {
    let mut fixture = Fixture::new();
    fixture.add(&batches(0..3, 32));
    fixture.chain.0[0].shown_epoch = Some(LeaderEpoch(0));

    let reader = fixture.reader(1 << 20);
    let log = fixture.chain.log(&reader);
    let (served, _) = fixture.world.run(read_all(&log, Offset(0), 1_000));
    let mut served = served.into();
    for _ in 0..3 {
        let batch = Batch::split_first(&mut served).unwrap().unwrap();
        assert_eq!(batch.header.partition_leader_epoch, LeaderEpoch(0));
        batch.check_crc().unwrap();
    }
}

#[test]
fn markers_are_found_in_later_segments_and_only_once() {
    let aborted = |producer, first, marker, stable| AbortedTxn {
        producer_id: ProducerId(producer),
        first_offset: Offset(first),
        last_offset: Offset(marker),
        last_stable_offset: Offset(stable),
    };
    let short = aborted(1, 2, 9, 1);
    let long = aborted(2, 1, 35, 33);
    let late = aborted(3, 33, 37, 36);

    let mut fixture = Fixture::new();
    let written = batches(0..40, 8);
    fixture.try_add(&written[..10], &[short]).unwrap();
    fixture.try_add(&written[5..20], &[short]).unwrap();
    fixture.add(&written[20..30]);
    fixture.try_add(&written[30..], &[long, late]).unwrap();

    let reader = fixture.reader(1 << 20);
    let find = |from, upto, local_start| {
        let log = RemoteLog {
            end: Offset(local_start),
            ..fixture.chain.log(&reader)
        };
        let found = log.aborted_transactions(Offset(from), Offset(upto));
        let aborted = fixture.world.run(found).unwrap();
        (aborted.found, aborted.is_complete)
    };

    // KAFKA-17801: the marker lies far behind the range.
    assert_eq!(find(0, 5, 40), (vec![short, long], true));
    assert_eq!(find(10, 12, 40), (vec![long], true));
    assert_eq!(find(0, 5, 30), (vec![short], false), "the rest is local");
    assert_eq!(find(36, 40, 40), (vec![late], false));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn searches_by_time_agree_with_a_scan(
        times in prop::collection::vec(0..60_i64, 48),
        start in 0..24_i64,
        below in 24..50_i64,
        wanted in 0..62_i64,
    ) {
        let mut written = Vec::new();
        for (number, timestamps) in times.chunks(3).enumerate() {
            written.push(batch(number as i64 * 3, timestamps, 8));
        }
        let mut fixture = Fixture::new();
        fixture.add(&written[..7]);
        fixture.add(&written[5..11]);
        fixture.add(&written[11..]);

        let reader = fixture.reader(8_000);
        let off_lane = OffLane::new(&fixture.world.runtime());
        let log = RemoteLog { start: Offset(start), ..fixture.chain.log(&reader) };
        let records = (start..below.min(48))
            .map(|offset| (Timestamp(times[offset as usize]), Offset(offset), EPOCH));

        let first = log.offset_for_timestamp(&off_lane, Timestamp(wanted), Offset(below));
        let expected = records.clone().find(|(time, ..)| time.get() >= wanted);
        prop_assert_eq!(fixture.world.run(first), Ok(expected));

        let local = (Timestamp(wanted), Offset(48), EPOCH);
        let newest = log.max_timestamp(&off_lane, Offset(below), Some(local));
        let expected = records.chain([local]).max_by_key(|(time, offset, _)| (*time, Reverse(*offset)));
        prop_assert_eq!(fixture.world.run(newest), Ok(expected));
    }
}
