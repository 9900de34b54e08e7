//! The producer state that a log will have after the current append. An append checks and updates
//! this copy, and the log applies it only after the bytes are written.

use std::collections::BTreeMap;

use milena_types::{Offset, ProducerId, Timestamp};

use super::{EndedTxn, ProducerBatch, ProducerEntry, Producers, Transactions, Verdict};
use crate::AppendError;

/// The changed producers of an append.
#[derive(Clone, Debug)]
pub struct PendingProducers {
    touched: BTreeMap<ProducerId, ProducerEntry>,
    transactions: Transactions,
    ended: Vec<EndedTxn>,
    /// Whether the append has a reset, after which the known producers do not count.
    has_reset: bool,
}

impl PendingProducers {
    pub(super) fn of(known: &Producers) -> PendingProducers {
        PendingProducers {
            touched: BTreeMap::new(),
            transactions: known.transactions.clone(),
            ended: Vec::new(),
            has_reset: false,
        }
    }

    /// Checks a client's batch against the state after the earlier batches of the append. Changes
    /// nothing.
    pub fn check(&self, known: &Producers, batch: &ProducerBatch) -> Result<Verdict, AppendError> {
        if !batch.producer_id.is_idempotent() {
            return Ok(Verdict::Append);
        }

        // a producer without state (new, expired, or with deleted records) may start with any epoch
        // and sequence (KIP-360)
        let Some(entry) = self.current(known, batch.producer_id) else {
            return Ok(Verdict::Append);
        };
        if let Some(duplicate) = entry.duplicate_of(batch) {
            return Ok(Verdict::Duplicate(duplicate));
        }

        entry.check(batch)?;
        Ok(Verdict::Append)
    }

    /// Checks the batch of a coordinator. Its batches have no sequences, so only the epochs count.
    pub fn check_epochs(
        &self,
        known: &Producers,
        batch: &ProducerBatch,
    ) -> Result<(), AppendError> {
        if !batch.producer_id.is_idempotent() {
            return Ok(());
        }

        match self.current(known, batch.producer_id) {
            Some(entry) => entry.check_epochs(batch),
            None => Ok(()),
        }
    }

    /// The state of a producer after the earlier batches of the append.
    fn current<'a>(&'a self, known: &'a Producers, id: ProducerId) -> Option<&'a ProducerEntry> {
        self.touched
            .get(&id)
            .or_else(|| known.get(id).filter(|_| !self.has_reset))
    }

    /// Updates the state with a batch that will be written at `base`.
    pub fn learn(
        &mut self,
        known: &Producers,
        batch: &ProducerBatch,
        base: Offset,
        now: Timestamp,
    ) {
        if batch.is_reset {
            self.reset(known);
        }

        let id = batch.producer_id;
        if !id.is_idempotent() {
            return;
        }

        let entry = self.touched.entry(id).or_insert_with(|| {
            let earlier = known.get(id).filter(|_| !self.has_reset);
            earlier.cloned().unwrap_or_default()
        });
        let start_before = entry.transaction_start();
        let ended = entry.learn(batch, base, now);

        if let Some(start) = entry.transaction_start()
            && start_before != Some(start)
        {
            self.transactions.begin(start, id);
        }

        if let (Some(start), Some(marker)) = (ended, batch.marker) {
            let is_aborted = !marker.committed;
            self.ended
                .push(self.transactions.end(id, start, base, is_aborted));
        }
    }

    /// Forgets the producers. No reset is written inside a transaction; if a log has one there, that
    /// producer stays, so that its marker still ends the transaction.
    fn reset(&mut self, known: &Producers) {
        let mut kept = BTreeMap::new();
        for id in self.transactions.open().values() {
            if let Some(entry) = self.current(known, *id) {
                kept.insert(*id, entry.clone());
            }
        }
        self.touched = kept;
        self.has_reset = true;
    }

    pub(super) fn has_reset(&self) -> bool {
        self.has_reset
    }

    /// The transactions that the append ends, in order.
    pub fn ended(&self) -> &[EndedTxn] {
        &self.ended
    }

    pub(super) fn into_parts(self) -> (BTreeMap<ProducerId, ProducerEntry>, Transactions) {
        (self.touched, self.transactions)
    }
}
