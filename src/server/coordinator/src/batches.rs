//! Packs the records of decisions into batches, and reads them back. The records of one request are
//! never split over two batches, because a crash may keep the first alone. Pure.

use milena_batch::{
    Batch, BatchBuilder, BatchError, Compression, EndMarker, Limits, Record, StoredBatch,
    read_end_marker,
};
use milena_types::{Offset, Sequence, Timestamp};
use milena_wire::KeyValue;

use crate::rules::{Entry, Producer};

/// The most bytes of the records of one request. Kafka's limit is the topic's `max.message.bytes`,
/// by default 1 MiB, which large groups exceed. Followers and consumers get a larger batch alone.
pub(crate) const DECISION_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The records of several requests share a batch up to this size: the default of
/// `max.message.bytes`.
pub(crate) const SHARED_BYTES_MAX: usize = 1024 * 1024;

/// The most bytes of a record beside its key and value: lengths, attributes, deltas, and the number
/// of headers.
const RECORD_OVERHEAD_MAX: usize = 5 + 1 + 10 + 5 + 5 + 5 + 1;

/// The records of a request do not fit in a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct TooLarge;

/// Checks that the records of a decision can be packed. `is_atomic`: they must not be split over
/// several batches.
pub(crate) fn check_size(entries: &[Entry], is_atomic: bool) -> Result<(), TooLarge> {
    if parts(entries, is_atomic).all(|part| size_of_all(part) <= DECISION_BYTES_MAX) {
        Ok(())
    } else {
        Err(TooLarge)
    }
}

/// The batches of one append.
pub(crate) struct Batches {
    compression: Compression,
    closed: Vec<Batch>,
    /// The batch that records are added to, and the producer of their transaction.
    open: Option<(Option<Producer>, BatchBuilder)>,
    bytes: usize,
}

impl Batches {
    /// No batches yet.
    pub(crate) fn new(compression: Compression) -> Batches {
        Batches {
            compression,
            closed: Vec::new(),
            open: None,
            bytes: 0,
        }
    }

    /// The uncompressed size of all records.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds the records of a decision, which passed [`check_size`].
    pub(crate) fn add(&mut self, entries: &[Entry], is_atomic: bool, now: Timestamp) {
        for part in parts(entries, is_atomic) {
            let bytes = size_of_all(part);
            self.bytes += bytes;
            if let [Entry::End(producer, marker)] = part {
                self.close();
                self.closed.push(marker_batch(*producer, *marker, now));
                continue;
            }

            let batch = self.batch_with_space(producer_of(&part[0]), bytes);
            for entry in part {
                if let Entry::Plain(record) | Entry::Transactional(_, record) = entry {
                    batch.append(now, Some(&record.key), record.value.as_deref(), &[]);
                }
            }
        }
    }

    /// All batches, in order.
    pub(crate) fn finish(mut self) -> Vec<Batch> {
        self.close();
        self.closed
    }

    fn batch_with_space(&mut self, producer: Option<Producer>, bytes: usize) -> &mut BatchBuilder {
        let has_space = self.open.as_ref().is_some_and(|(open_producer, batch)| {
            *open_producer == producer && batch.len() + bytes <= SHARED_BYTES_MAX
        });
        if !has_space {
            self.close();
        }

        let compression = self.compression;
        let (_, batch) = self
            .open
            .get_or_insert_with(|| (producer, new_batch(compression, producer)));
        batch
    }

    fn close(&mut self) {
        if let Some((_, batch)) = self.open.take() {
            self.closed.push(built(batch));
        }
    }
}

fn new_batch(compression: Compression, producer: Option<Producer>) -> BatchBuilder {
    let batch = BatchBuilder::new(compression);
    match producer {
        None => batch,
        // Kafka's coordinators use sequence 0 for every batch
        Some(Producer { id, epoch }) => batch.producer(id, epoch, Sequence(0)).transactional(true),
    }
}

fn marker_batch(Producer { id, epoch }: Producer, marker: EndMarker, now: Timestamp) -> Batch {
    let mut batch = BatchBuilder::new(Compression::None)
        .producer(id, epoch, Sequence::NONE)
        .transactional(true);
    batch.append_control(now, marker.kind(), &marker.value());
    built(batch)
}

fn built(batch: BatchBuilder) -> Batch {
    Batch::parse(batch.build(Offset::ZERO)).expect("a new batch is valid")
}

/// The groups of records that must be in the same batch.
fn parts(entries: &[Entry], is_atomic: bool) -> impl Iterator<Item = &[Entry]> {
    let is_end = |entry: &Entry| matches!(entry, Entry::End(..));
    entries.chunk_by(move |previous, next| {
        is_atomic
            && producer_of(previous) == producer_of(next)
            && !is_end(previous)
            && !is_end(next)
    })
}

fn producer_of(entry: &Entry) -> Option<Producer> {
    match entry {
        Entry::Plain(_) => None,
        Entry::Transactional(producer, _) | Entry::End(producer, _) => Some(*producer),
    }
}

fn size_of_all(entries: &[Entry]) -> usize {
    entries.iter().map(entry_size).sum()
}

/// The size of a record in a batch, at most.
pub(crate) fn entry_size(entry: &Entry) -> usize {
    match entry {
        Entry::Plain(record) | Entry::Transactional(_, record) => {
            record.key.len()
                + record.value.as_ref().map_or(0, |value| value.len())
                + RECORD_OVERHEAD_MAX
        }
        Entry::End(_, marker) => {
            marker.kind().key().len() + marker.value().len() + RECORD_OVERHEAD_MAX
        }
    }
}

/// The records of a stored batch with their offsets. Control records other than the ends of
/// transactions are skipped.
pub(crate) fn read(batch: &StoredBatch) -> Result<Vec<(Offset, Entry)>, BatchError> {
    let limits = Limits::default();
    batch.check_crc()?;

    let mut entries = Vec::new();
    let batch = match batch {
        StoredBatch::Legacy(batch) => {
            for record in batch.records(&limits)? {
                let record = record?;
                entries.push((record.offset, Entry::Plain(key_value(record))));
            }
            return Ok(entries);
        }
        StoredBatch::V2(batch) => batch,
    };

    let header = &batch.header;
    let attributes = header.attributes;
    let producer = Producer {
        id: header.producer_id,
        epoch: header.producer_epoch,
    };
    for record in batch.records(&limits)? {
        let record = record?;
        let offset = record.offset;
        if attributes.is_control() {
            if let Some(marker) = read_end_marker(&record)? {
                entries.push((offset, Entry::End(producer, marker)));
            }
        } else if attributes.is_transactional() {
            entries.push((offset, Entry::Transactional(producer, key_value(record))));
        } else {
            entries.push((offset, Entry::Plain(key_value(record))));
        }
    }

    Ok(entries)
}

/// A compacted topic has no records without a key; an empty key has no record type, and cannot be
/// decoded.
fn key_value(record: Record) -> KeyValue {
    KeyValue {
        key: record.key.unwrap_or_default(),
        value: record.value,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use milena_types::{ProducerEpoch, ProducerId};
    use proptest::prelude::*;

    use super::*;

    const NOW: Timestamp = Timestamp(7);

    fn producer(id: i64) -> Producer {
        Producer {
            id: ProducerId(id),
            epoch: ProducerEpoch(3),
        }
    }

    fn record(key: usize, value: usize) -> KeyValue {
        KeyValue {
            key: Bytes::from(vec![b'k'; key]),
            value: (value > 0).then(|| Bytes::from(vec![b'v'; value])),
        }
    }

    fn stored(batches: Vec<Batch>) -> Vec<Entry> {
        let entries = |batch| read(&StoredBatch::V2(batch)).expect("its own batches can be read");
        batches
            .into_iter()
            .flat_map(entries)
            .map(|(_, entry)| entry)
            .collect()
    }

    fn entries() -> impl Strategy<Value = Vec<Entry>> {
        let record = || (1..40usize, 0..300_000usize).prop_map(|(key, value)| record(key, value));
        let marker = |committed| EndMarker {
            committed,
            coordinator_epoch: 5,
        };
        let entry = prop_oneof![
            6 => record().prop_map(Entry::Plain),
            3 => (0..3i64, record())
                .prop_map(|(id, record)| Entry::Transactional(producer(id), record)),
            1 => (0..3i64, any::<bool>())
                .prop_map(move |(id, committed)| Entry::End(producer(id), marker(committed))),
        ];
        prop::collection::vec(entry, 1..12)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn what_was_packed_can_be_read(
            decisions in prop::collection::vec((entries(), any::<bool>()), 1..6),
            compression in prop_oneof![Just(Compression::None), Just(Compression::Lz4)],
        ) {
            let mut batches = Batches::new(compression);
            for (entries, is_atomic) in &decisions {
                prop_assert_eq!(check_size(entries, *is_atomic), Ok(()));
                batches.add(entries, *is_atomic, NOW);
            }
            let all: Vec<Entry> = decisions.into_iter().flat_map(|(entries, _)| entries).collect();
            prop_assert_eq!(stored(batches.finish()), all);
        }
    }

    #[test]
    fn decisions_share_a_batch_but_are_not_split() {
        let mut batches = Batches::new(Compression::None);
        let half = Entry::Plain(record(10, SHARED_BYTES_MAX / 2));
        let small = Entry::Plain(record(10, 10));
        batches.add(&[small.clone(), small.clone()], true, NOW);
        batches.add(std::slice::from_ref(&small), true, NOW);
        batches.add(&[half.clone(), half.clone(), half.clone()], true, NOW);
        batches.add(&[half.clone(), half.clone(), half], false, NOW);

        let counts: Vec<i32> = batches
            .finish()
            .iter()
            .map(|batch| batch.header.records_count)
            .collect();
        assert_eq!(counts, [3, 3, 1, 1, 1]);
    }

    #[test]
    fn the_size_limit_is_for_each_request_or_record() {
        let large = Entry::Plain(record(10, DECISION_BYTES_MAX * 2 / 3));
        assert_eq!(
            check_size(&[large.clone(), large.clone()], true),
            Err(TooLarge)
        );
        assert_eq!(check_size(&[large.clone(), large], false), Ok(()));
        let too_large = Entry::Plain(record(10, DECISION_BYTES_MAX));
        assert_eq!(check_size(&[too_large], false), Err(TooLarge));
    }
}
