//! The cache keeps its limit, and readers do not push out each other's blocks.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use milena_log::txn_index::AbortedTxn;
use milena_types::{ErrorCode, Offset, ProducerId};

use crate::support::{Fixture, NO_BOUND, batches, read_all};

#[test]
fn more_readers_than_blocks_download_everything_once_within_the_limit() {
    const READERS: i64 = 50;
    const RECORDS: i64 = 40;
    const CACHE_BYTES: usize = 320_000;

    let mut fixture = Fixture::new();
    let written = batches(0..READERS * RECORDS, 1_000);
    for segment in written.chunks(RECORDS as usize) {
        fixture.add(segment);
    }

    let reader = fixture.reader(CACHE_BYTES);
    let read_segment = async |number: i64| {
        let mut log = fixture.chain.log(&reader);
        log.end = Offset((number + 1) * RECORDS);

        let mut from = Offset(number * RECORDS);
        while from < log.end {
            let read = log.read(from, NO_BOUND, 2_500).await.unwrap();
            from = read.next_offset.unwrap();
            assert!(reader.stats().cached_bytes <= CACHE_BYTES);
        }
    };
    fixture.world.run(join_all((0..READERS).map(read_segment)));

    let downloaded = reader.stats().downloaded_bytes;
    assert_eq!(downloaded, written.concat().len() as u64);
}

#[test]
fn the_next_block_is_there_before_it_is_read() {
    let mut fixture = Fixture::new();
    fixture.add(&batches(0..100, 1_000));

    let reader = fixture.reader(320_000);
    let log = fixture.chain.log(&reader);
    let first = fixture.world.run(log.read(Offset(0), NO_BOUND, 10_000));
    fixture.world.advance(Duration::from_secs(1));

    let next = first.unwrap().next_offset.unwrap();
    let second = log.read(next, NO_BOUND, 10_000);
    let ready = fixture.world.run(async { second.now_or_never() });
    assert!(ready.unwrap().unwrap().bytes() > 0);
}

#[test]
fn responses_that_are_never_sent_do_not_stop_other_readers() {
    let mut fixture = Fixture::new();
    let written = batches(0..100, 1_000);
    fixture.add(&written);

    let reader = fixture.reader(20_000);
    let log = fixture.chain.log(&reader);
    fixture.world.run(async {
        let mut unsent = Vec::new();
        for offset in 0..20 {
            unsent.push(log.read(Offset(offset), NO_BOUND, 1).await.unwrap());
        }
        let read = read_all(&log, Offset(0), 5_000).await;
        assert_eq!(read, (written.concat(), None));
    });
}

#[test]
fn a_failure_is_retriable_and_is_forgotten() {
    let mut fixture = Fixture::new();
    fixture.add(&batches(0..3, 10));
    let reader = fixture.reader(1 << 20);
    let log = fixture.chain.log(&reader);
    let read = || fixture.world.run(log.read(Offset(0), NO_BOUND, 1));

    fixture.bucket.set_faults(|faults| faults.is_away = true);
    assert_eq!(read().unwrap_err().code(), ErrorCode::KafkaStorageError);
    let calls = fixture.bucket.stats().calls;
    assert!(read().is_err());
    assert_eq!(fixture.bucket.stats().calls, calls, "not asked at once");

    fixture.bucket.heal();
    fixture.world.advance(Duration::from_secs(1));
    assert_eq!(read().unwrap().next_offset, Some(Offset(1)));
}

#[test]
fn consecutive_blocks_share_a_request_until_their_reader_pauses() {
    let mut fixture = Fixture::new();
    let written = batches(0..20, 8_000);
    fixture.add(&written);

    let requests_with_pause = |pause| {
        let calls_before = fixture.bucket.stats().calls;
        let reader = fixture.reader(320_000);
        let log = fixture.chain.log(&reader);
        fixture.world.run(log.read(Offset(0), NO_BOUND, 1)).unwrap();
        for _ in 0..pause {
            fixture.world.advance(Duration::from_secs(1));
        }

        let read = fixture.world.run(read_all(&log, Offset(0), 10_000));
        assert_eq!(read, (written.concat(), None));
        fixture.bucket.stats().calls - calls_before
    };

    // The first two are for the manifest and the offset index.
    assert_eq!(requests_with_pause(0), 3);
    assert_eq!(requests_with_pause(5), 4);
}

#[test]
fn the_download_of_an_index_does_not_empty_a_small_cache() {
    let mut fixture = Fixture::new();
    for number in 0..6 {
        fixture.add(&batches(number * 5..number * 5 + 5, 10));
    }

    let reader = fixture.reader(64 << 10);
    let log = fixture.chain.log(&reader);
    for offset in [0, 20] {
        let read = log.read(Offset(offset), NO_BOUND, 1);
        fixture.world.run(read).unwrap();
    }

    let again = log.read(Offset(0), NO_BOUND, 1);
    assert!(fixture.world.run(async { again.now_or_never() }).is_some());
}

#[test]
fn short_fetches_get_through_more_indexes_than_the_cache_holds() {
    const SEGMENTS: i64 = 10;

    // A transaction stays open from offset 0 on, so that every segment must be searched.
    let mut fixture = Fixture::new();
    for number in 0..SEGMENTS {
        let start = number * 5;
        let aborted = AbortedTxn {
            producer_id: ProducerId(number),
            first_offset: Offset(1),
            last_offset: Offset(start + 4),
            last_stable_offset: Offset(0),
        };
        fixture
            .try_add(&batches(start..start + 5, 10), &[aborted])
            .unwrap();
    }

    let reader = fixture.reader(65_536);
    let log = fixture.chain.log(&reader);
    let fetch = async || {
        log.read(Offset(0), NO_BOUND, 1_000).await.unwrap();
        log.aborted_transactions(Offset(0), Offset(5))
            .await
            .unwrap()
    };

    let answer = (0..500).find_map(|_| {
        // Each fetch gives up at its first wait for the store.
        fixture.world.advance(Duration::from_millis(100));
        fixture.world.run(async { fetch().now_or_never() })
    });
    assert_eq!(
        answer.expect("no fetch ended").found.len(),
        SEGMENTS as usize
    );
}
