//! Reads logs in which the transactions of several producers overlap.

use std::collections::BTreeMap;

use milena_batch::{BatchBuilder, Compression, EndMarker};
use milena_types::{ProducerEpoch, Sequence};
use proptest::prelude::*;

use super::*;

const PRODUCERS: i64 = 3;

#[derive(Default)]
struct Log {
    /// Each batch with the offset after it.
    batches: Vec<(Bytes, i64)>,
    end: i64,
    /// The offsets in the open transaction of each producer.
    open: BTreeMap<i64, Vec<i64>>,
    committed: BTreeSet<i64>,
    /// Each aborted transaction with the offset of its marker.
    aborted: Vec<(AbortedTransaction, i64)>,
}

fn builder(producer_id: i64) -> BatchBuilder {
    BatchBuilder::new(Compression::None)
        .producer(ProducerId(producer_id), ProducerEpoch(0), Sequence(0))
        .transactional(true)
}

impl Log {
    fn write(&mut self, producer_id: i64, count: i64) {
        let mut batch = builder(producer_id);
        for offset in self.end..self.end + count {
            batch.append(Timestamp(0), None, None, &[]);
            self.open.entry(producer_id).or_default().push(offset);
        }
        self.push(batch, count);
    }

    fn end_transaction(&mut self, producer_id: i64, committed: bool) {
        let offsets = self.open.remove(&producer_id).unwrap_or_default();
        if committed {
            self.committed.extend(offsets);
        } else if let Some(&first_offset) = offsets.first() {
            let transaction = AbortedTransaction {
                producer_id,
                first_offset,
                ..Default::default()
            };
            self.aborted.push((transaction, self.end));
        }

        let key = [0, 0, 0, u8::from(committed)];
        let marker = EndMarker {
            committed,
            coordinator_epoch: 0,
        };
        let mut batch = builder(producer_id).control(true);
        batch.append(Timestamp(0), Some(&key), Some(&marker.value()), &[]);
        self.push(batch, 1);
    }

    fn push(&mut self, batch: BatchBuilder, count: i64) {
        let bytes = batch.build(Offset(self.end));
        self.end += count;
        self.batches.push((bytes, self.end));
    }

    /// A broker's answer to a fetch at `offset`.
    fn fetch(&self, offset: i64, batches_max: usize) -> PartitionData {
        let batches = self.batches.iter().filter(|(_, next)| *next > offset);
        let bytes: Bytes = batches
            .take(batches_max)
            .flat_map(|(bytes, _)| bytes.to_vec())
            .collect();
        let aborted = self.aborted.iter().filter(|(_, marker)| *marker >= offset);
        PartitionData {
            records: Some(bytes.into()),
            aborted_transactions: Some(aborted.map(|(aborted, _)| aborted.clone()).collect()),
            ..Default::default()
        }
    }
}

proptest! {
    #[test]
    fn read_committed_returns_exactly_the_committed_records(
        writes in prop::collection::vec((0..PRODUCERS, 1..4i64, any::<Option<bool>>()), 1..12),
        start in 0..10i64,
        batches_max in 1..8usize,
    ) {
        let mut log = Log::default();
        for (producer_id, count, outcome) in writes {
            log.write(producer_id, count);
            if let Some(committed) = outcome {
                log.end_transaction(producer_id, committed);
            }
        }
        for producer_id in 0..PRODUCERS {
            log.end_transaction(producer_id, false);
        }

        let mut offsets = Vec::new();
        let mut next = Offset(start);
        while next.get() < log.end {
            let data = log.fetch(next.get(), batches_max);
            let fetched = read(data, next, Isolation::ReadCommitted).unwrap();
            prop_assert!(fetched.next_offset > next);
            offsets.extend(fetched.records.iter().map(|record| record.offset.get()));
            next = fetched.next_offset;
        }
        prop_assert_eq!(offsets, Vec::from_iter(log.committed.split_off(&start)));
    }
}
