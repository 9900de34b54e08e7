//! Tests of a segment's index against a model: for any batches, a lookup starts at or before the
//! requested record, and not far before it.

use milena_log::index::{BatchShape, IndexBuilder, offset_for_timestamp, position_for};
use milena_types::{Offset, Timestamp};
use proptest::prelude::*;

const BASE: Offset = Offset(100);
/// The maximum size of a batch in bytes.
const LEN_MAX: u32 = 400;
/// The upper bound of the timestamps.
const TIME_MAX: i64 = 50;

/// Consecutive batches with these sizes in bytes, numbers of offsets, and largest timestamps.
fn segment(sizes: &[(u32, i64, i64)]) -> Vec<BatchShape> {
    let mut position = 0;
    let mut next = BASE;
    let mut batches = Vec::new();
    for (len, count, time) in sizes {
        let last_offset = next.plus(count - 1);
        batches.push(BatchShape {
            position,
            len: *len,
            last_offset,
            max_timestamp: Timestamp(*time),
        });
        position += len;
        next = last_offset.next();
    }

    batches
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_lookup_starts_at_a_batch_shortly_before_the_requested_record(
        sizes in prop::collection::vec((61..LEN_MAX, 1..5i64, 0..TIME_MAX), 1..80),
        interval in 0..1_500u32,
    ) {
        let batches = segment(&sizes);
        let mut index = IndexBuilder::new(BASE, interval);
        for batch in &batches {
            index.batch(*batch);
        }
        index.finish();
        let end = batches.last().expect("there is one").last_offset.next();
        for offset in (BASE.get()..end.get()).map(Offset) {
            let sought = batches.iter().find(|batch| batch.last_offset >= offset).expect("below the end");
            let start = position_for(index.offsets(), BASE, offset);
            prop_assert!(batches.iter().any(|batch| batch.position == start), "no batch starts at {}", start);
            prop_assert!(start <= sought.position, "{offset}: {start} is after {}", sought.position);
            let far = sought.position - start;
            prop_assert!(far <= interval + 2 * LEN_MAX, "{offset}: {far} bytes too early");
        }
        for time in 0..=TIME_MAX {
            let start = offset_for_timestamp(index.times(), BASE, Timestamp(time));
            let sought = batches.iter().find(|batch| batch.max_timestamp >= Timestamp(time));
            if let Some(sought) = sought {
                prop_assert!(start <= sought.last_offset, "{time}: {start} is after {}", sought.last_offset);
            }
        }
    }
}
