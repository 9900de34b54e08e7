//! The model of a partition: every batch that its leaders have appended. It judges what a client
//! reads, whatever that client or any other has done before. Each batch has one record.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use milena_batch::Batch;
use milena_types::{Offset, ProducerId, TopicIdPartition};
use milena_wire::messages::fetch_response::PartitionData;

use crate::oracle::state::replay::records_in;
use crate::oracle::state::written::{Batches, Written, batches_in, marker_in};

/// The partitions of a cluster.
#[derive(Default)]
pub(crate) struct Ledger {
    pub(in crate::oracle) written: Written,
    /// The batches that clients were told to be stored, by their offsets.
    acknowledged: BTreeMap<TopicIdPartition, BTreeMap<Offset, Batch>>,
}

impl Ledger {
    /// Checks that `sent` is at `offset` of the partition `name`, in one of the topics of that name.
    pub(crate) fn acknowledge(
        &mut self,
        name: &str,
        offset: Offset,
        sent: Batch,
    ) -> Result<(), String> {
        let mut is_stored = false;
        for (id, life) in self.written.0.iter().filter(|(_, life)| life.name == name) {
            let Some(log) = life.newest() else {
                return Ok(());
            };
            is_stored |= has_batch(log, offset, &sent);

            // Only the record tells the topics apart, since a producer begins each with sequence 0.
            let place = place_of(log, offset);
            if place.is_some_and(|place| content(&log[place]) == content(&sent)) {
                self.acknowledged
                    .entry(*id)
                    .or_default()
                    .insert(offset, sent.clone());
            }
        }

        if !is_stored {
            return Err(format!(
                "{name} has acknowledged a record at {offset}, where it is not"
            ));
        }
        Ok(())
    }

    /// Checks the answer to a fetch from the offset `from` on.
    pub(crate) fn check_fetch(
        &self,
        id: TopicIdPartition,
        from: Offset,
        reads_committed: bool,
        answer: &PartitionData,
    ) -> Result<(), String> {
        let Some((history, log)) = self
            .written
            .get(id)
            .and_then(|one| Some((one, one.newest()?)))
        else {
            return Ok(());
        };

        let name = &history.name;
        let mut acknowledged = self.acknowledged.get(&id).into_iter().flatten();
        if let Some((offset, _)) =
            acknowledged.find(|(offset, sent)| !has_batch(log, **offset, sent))
        {
            return Err(format!(
                "{name} has lost the acknowledged record at {offset}"
            ));
        }
        check_batches(log, history.compacted_to, from, reads_committed, answer)
            .map_err(|problem| format!("in a fetch of {name} from {from}, {problem}"))
    }

    /// The offset that a reader of the whole partition must reach.
    pub(crate) fn acknowledged_end(&self, id: TopicIdPartition) -> Offset {
        let last = self
            .acknowledged
            .get(&id)
            .and_then(|all| all.keys().next_back());
        last.map_or(Offset::ZERO, |offset| offset.next())
    }
}

/// What has become of a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fate {
    Committed,
    Aborted,
    Open,
    Marker,
}

/// Whether `log` has the batch `sent` at `offset`. A retry gets the offset of the first batch with
/// its sequence, whose record may be another one.
fn has_batch(log: &Batches, offset: Offset, sent: &Batch) -> bool {
    let producer = |batch: &Batch| {
        let header = &batch.header;
        (
            header.producer_id,
            header.producer_epoch,
            header.base_sequence,
        )
    };
    let Some(place) = place_of(log, offset) else {
        return false;
    };

    let is_idempotent = sent.header.producer_id.is_idempotent();
    producer(&log[place]) == producer(sent)
        && (is_idempotent || content(&log[place]) == content(sent))
}

/// The cleaner has seen `log` up to `compacted_to`.
fn check_batches(
    log: &Batches,
    compacted_to: Offset,
    from: Offset,
    reads_committed: bool,
    answer: &PartitionData,
) -> Result<(), String> {
    let bytes = answer
        .records
        .clone()
        .and_then(|records| records.into_bytes());
    let mut aborted = answer.aborted_transactions.clone().unwrap_or_default();
    let mut skipped_producers = BTreeSet::new();
    let mut next = from;

    for batch in batches_in(&[bytes.unwrap_or_default()]) {
        // This is how a consumer with read_committed decides what to skip.
        let offset = batch.header.base_offset;
        let producer = batch.header.producer_id;
        let begun = aborted.extract_if(.., |transaction| transaction.first_offset <= offset.get());
        skipped_producers.extend(begun.map(|transaction| ProducerId(transaction.producer_id)));
        if marker_in(&batch).is_some_and(|marker| !marker.committed) {
            skipped_producers.remove(&producer);
        }

        // The cleaner leaves an empty batch to keep the state of its producer.
        let is_empty = batch.header.records_count == 0;
        let end = batch.header.next_offset();
        check_missing(log, compacted_to, next..if is_empty { end } else { offset })?;
        next = end;
        if is_empty {
            continue;
        }

        let place = place_of(log, offset).filter(|place| content(&log[*place]) == content(&batch));
        let place = place.ok_or(format!("the record at {offset} was never written there"))?;
        let is_skipped =
            batch.header.attributes.is_transactional() && skipped_producers.contains(&producer);
        match (fate(log, place), is_skipped) {
            _ if !reads_committed => {}
            (Fate::Marker, _) | (Fate::Committed, false) | (Fate::Aborted, true) => {}
            (fate, _) => {
                let verb = if is_skipped { "skips" } else { "gets" };
                return Err(format!(
                    "read_committed {verb} the record at {offset}, which is {fate:?}"
                ));
            }
        }
    }
    Ok(())
}

/// Checks that the cleaner may have removed all records in `gap`.
fn check_missing(log: &Batches, compacted_to: Offset, gap: Range<Offset>) -> Result<(), String> {
    for (place, batch) in log.iter().enumerate() {
        let offset = batch.header.base_offset;
        if !gap.contains(&offset) {
            continue;
        }

        let (key, _) = content(batch);
        let replaces =
            |later: usize| content(&log[later]).0 == key && fate(log, later) == Fate::Committed;
        let is_needless = match fate(log, place) {
            Fate::Aborted | Fate::Marker => true,
            Fate::Committed => (place + 1..log.len()).any(replaces),
            Fate::Open => false,
        };
        if !is_needless || offset >= compacted_to {
            return Err(format!(
                "the record at {offset} is missing, although the cleaner must keep it"
            ));
        }
    }
    Ok(())
}

fn place_of(log: &Batches, offset: Offset) -> Option<usize> {
    log.binary_search_by_key(&offset, |batch| batch.header.base_offset)
        .ok()
}

fn fate(log: &Batches, place: usize) -> Fate {
    let header = &log[place].header;
    if header.attributes.is_control() {
        return Fate::Marker;
    }
    if !header.attributes.is_transactional() {
        return Fate::Committed;
    }

    let later = log[place..].iter();
    let mut of_producer = later.filter(|batch| batch.header.producer_id == header.producer_id);
    match of_producer.find_map(|batch| marker_in(batch)) {
        Some(marker) if marker.committed => Fate::Committed,
        Some(_) => Fate::Aborted,
        None => Fate::Open,
    }
}

/// The key and the value of the record in `batch`.
fn content(batch: &Batch) -> (Option<Bytes>, Option<Bytes>) {
    let record = records_in(batch).next();
    record.map_or((None, None), |record| (record.key, record.value))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use milena_batch::{BatchBuilder, Compression};
    use milena_types::{ProducerEpoch, Sequence, Timestamp};
    use milena_wire::Records;

    use super::*;

    fn record(offset: i64, key: &[u8], is_transactional: bool) -> Bytes {
        let mut builder = BatchBuilder::new(Compression::None)
            .producer(ProducerId(offset), ProducerEpoch(0), Sequence(0))
            .transactional(is_transactional);
        builder.append(Timestamp(0), Some(key), Some(b"value"), &[]);
        builder.build(Offset(offset))
    }

    #[test]
    fn a_read_may_lack_only_replaced_records_and_has_no_open_ones() {
        let written = [
            record(0, b"a", false),
            record(1, b"b", false),
            record(2, b"a", false),
            record(3, b"b", true),
        ];
        let log = Vec::from_iter(batches_in(&written).map(Arc::new));
        let read = |batches: &[Bytes]| {
            let answer = PartitionData {
                records: Some(Records::from(Bytes::from(batches.concat()))),
                ..Default::default()
            };
            check_batches(&log, Offset(3), Offset::ZERO, true, &answer)
        };

        assert_eq!(read(&written[1..3]), Ok(()));
        assert!(
            read(&written[2..3])
                .unwrap_err()
                .contains("at 1 is missing")
        );
        assert!(read(&written[1..]).unwrap_err().contains("which is Open"));
        assert!(
            read(&[record(0, b"c", false)])
                .unwrap_err()
                .contains("never written")
        );
    }
}
