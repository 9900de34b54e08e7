//! The state of idempotent and transactional producers in a log: Kafka's producer state (KIP-98,
//! KIP-360). Pure.
//!
//! A leader checks each client batch against it: it fences old producer epochs, recognises retries
//! and rejects gaps. Followers and recovery only update it (`learn`). The state is derived from the
//! batches. Snapshots are written from time to time, so that only later batches must be read again.

mod entry;
mod markers;
mod pending;
mod reset;
mod retained;
mod snapshot;
mod transactions;

use std::collections::BTreeMap;

use milena_batch::{Batch, BatchHeader, EndMarker, Limits, read_end_marker};
use milena_probe::{Violation, contain, expensive, verify};
use milena_types::{Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

pub use entry::{BATCHES_RETAINED, BatchMetadata, NO_COORDINATOR_EPOCH, ProducerEntry};
pub use markers::{MarkerVerdict, NewMarker};
pub use pending::PendingProducers;
pub use reset::{is_producer_reset, producer_reset};
pub use snapshot::BadSnapshot;
pub use transactions::{EndedTxn, Transactions};

/// The decision about a client's batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// Append it.
    Append,
    /// The batch was appended before. Answer with these offsets and append nothing.
    Duplicate(BatchMetadata),
}

/// The producer fields of a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProducerBatch {
    /// The producer id; negative if the producer is not idempotent.
    pub producer_id: ProducerId,
    /// The producer epoch.
    pub epoch: ProducerEpoch,
    /// The first record's sequence.
    pub first_sequence: Sequence,
    /// The last record's sequence.
    pub last_sequence: Sequence,
    /// The last offset relative to the first one.
    pub last_offset_delta: i32,
    /// Its largest timestamp.
    pub max_timestamp: Timestamp,
    /// Whether it belongs to a transaction.
    pub is_transactional: bool,
    /// Whether it has control records. From an idempotent producer, that is a transaction marker.
    pub is_control: bool,
    /// The transaction marker; none in a control batch whose records compaction removed.
    pub marker: Option<EndMarker>,
    /// Whether it is a [`producer_reset`].
    pub is_reset: bool,
}

impl ProducerBatch {
    /// The producer fields of `batch`. For control batches only, this reads the first record.
    pub fn of(batch: &Batch) -> ProducerBatch {
        let header = &batch.header;
        let mut producer = ProducerBatch::of_header(header);
        producer.is_reset = is_producer_reset(batch);
        if producer.is_control && producer.producer_id.is_idempotent() {
            producer.marker = end_marker(batch);
        }

        producer
    }

    fn of_header(header: &BatchHeader) -> ProducerBatch {
        ProducerBatch {
            producer_id: header.producer_id,
            epoch: header.producer_epoch,
            first_sequence: header.base_sequence,
            last_sequence: header.last_sequence(),
            last_offset_delta: header.last_offset_delta,
            max_timestamp: header.max_timestamp,
            is_transactional: header.attributes.is_transactional(),
            is_control: header.attributes.is_control(),
            marker: None,
            is_reset: false,
        }
    }
}

/// The transaction marker in the first record of a control batch, if it has a readable one.
fn end_marker(batch: &Batch) -> Option<EndMarker> {
    let mut records = batch.records(&Limits::default()).ok()?;
    let first = records.next()?.ok()?;
    read_end_marker(&first).ok().flatten()
}

/// All producers that a log knows. `producer.id.expiration.ms` limits their number.
#[derive(Clone, Debug, Default)]
pub struct Producers {
    entries: BTreeMap<ProducerId, ProducerEntry>,
    transactions: Transactions,
    /// The first invariant that broke while the state was rebuilt from batches. The log that gets this
    /// state takes it over.
    pub(crate) violation: Option<Violation>,
}

/// What a view of a log tells about its producers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProducerSummary {
    /// The number of producers that the log knows.
    pub count: usize,
    /// When the producer of the oldest open transaction was last seen, if one is open.
    pub transaction_seen_at: Option<Timestamp>,
}

/// Two states are equal if they are derived from the same batches. What followers have replicated
/// is not derived from batches.
impl PartialEq for Producers {
    fn eq(&self, other: &Producers) -> bool {
        self.entries == other.entries && self.transactions.open() == other.transactions.open()
    }
}

impl Eq for Producers {}

impl Producers {
    /// Starts the state changes of an append.
    pub fn start_append(&self) -> PendingProducers {
        PendingProducers::of(self)
    }

    /// Applies the state changes of an append after its batches were written.
    pub fn apply(&mut self, pending: PendingProducers) {
        if pending.has_reset() {
            self.entries.clear();
        }

        let (entries, transactions) = pending.into_parts();
        self.entries.extend(entries);
        self.transactions = transactions;
        self.check_invariants();
    }

    /// Updates the state with a batch at `base` that is already in the log. `now` is this node's
    /// wall clock, not the batch's timestamp. Returns the transaction that the batch ends, if any.
    pub fn learn(
        &mut self,
        batch: &ProducerBatch,
        base: Offset,
        now: Timestamp,
    ) -> Option<EndedTxn> {
        let mut pending = self.start_append();
        pending.learn(self, batch, base, now);
        let ended = pending.ended().first().copied();

        let ((), violation) = contain(|| self.apply(pending));
        self.violation = self.violation.take().or(violation);
        ended
    }

    /// Restores the age of producers whose state was rebuilt from a part of the log, and removes
    /// those that `before` does not have because they had expired.
    pub(crate) fn restore_age(&mut self, before: &Producers) {
        self.entries.retain(|id, entry| {
            let Some(known) = before.entries.get(id) else {
                if let Some(first) = entry.transaction_start() {
                    self.transactions.forget(first);
                }
                return false;
            };
            entry.copy_age(known);
            true
        });
        self.check_invariants();
    }

    /// Ends the producer's open transaction without a marker, because none of its batches is left.
    pub(crate) fn forget_transaction(&mut self, producer_id: ProducerId) {
        if let Some(entry) = self.entries.get_mut(&producer_id)
            && let Some(first) = entry.transaction_start()
        {
            entry.forget_transaction();
            self.transactions.forget(first);
        }
    }

    /// Removes the producers that `known` lacks, a state at the same offset, because they had expired.
    pub(crate) fn forget_expired(&mut self, known: &Producers) {
        self.entries.retain(|id, entry| {
            entry.transaction_start().is_some() || known.entries.contains_key(id)
        });
    }

    /// Restores an item of [`Transactions::unreplicated`], which a snapshot does not have.
    pub(crate) fn restore_unreplicated(&mut self, first: Offset, marker: Offset) {
        self.transactions.add_unreplicated(first, marker);
    }

    /// Removes producers without an open transaction that have not appended for `expiration_ms`.
    ///
    /// This uses the node's clock. Kafka uses the timestamp of the newest batch, so it removes a
    /// producer of old data at once, and at every restart, and then appends its retries twice.
    ///
    /// Up to `loaded_at`, the log has read its batches from the disk or from a leader, so they may be
    /// much older than they seem. If Kafka would remove such a producer, it gets only enough time
    /// for its retries. Otherwise restarts and new replicas would keep producers for ever.
    pub fn expire(&mut self, now: Timestamp, expiration_ms: i64, loaded_at: Timestamp) {
        self.entries
            .retain(|_, entry| !entry.is_expired(now, expiration_ms, loaded_at));
        self.check_invariants();
    }

    /// All producers and their state.
    pub fn entries(&self) -> impl ExactSizeIterator<Item = (ProducerId, &ProducerEntry)> {
        self.entries.iter().map(|(id, entry)| (*id, entry))
    }

    /// The state of a producer.
    pub fn get(&self, producer_id: ProducerId) -> Option<&ProducerEntry> {
        self.entries.get(&producer_id)
    }

    /// The open transactions, and those whose end may not be replicated yet.
    pub fn transactions(&self) -> &Transactions {
        &self.transactions
    }

    /// The facts that readers of the log get.
    pub(crate) fn summary(&self) -> ProducerSummary {
        let oldest = self.transactions.open().first();
        let producer = oldest.and_then(|(_, producer_id)| self.entries.get(producer_id));
        ProducerSummary {
            count: self.entries.len(),
            transaction_seen_at: producer.map(ProducerEntry::last_seen),
        }
    }

    /// Removes transactions that ended below `high_watermark`, because they are stable.
    pub fn replicated_up_to(&mut self, high_watermark: Offset) {
        self.transactions.replicated_up_to(high_watermark);
    }

    fn check_invariants(&self) {
        let open = self.transactions.open();
        verify!(
            open.len() <= self.entries.len(),
            "a producer has at most one open transaction"
        );
        expensive!(
            open.iter().all(|(first, id)| self
                .entries
                .get(id)
                .and_then(ProducerEntry::transaction_start)
                == Some(*first)),
            "a marker can end each transaction that holds back the last stable offset"
        );
        expensive!(
            self.entries
                .values()
                .filter_map(ProducerEntry::transaction_start)
                .count()
                == open.len(),
            "each open transaction holds back the last stable offset"
        );
    }
}

#[cfg(test)]
mod tests;
