//! Derives the aborted transactions from batches, and compares a transaction index with them. Pure.
//!
//! The index may know more than the batches: a transaction can have begun in records that were
//! deleted or compacted since, or that were not read.

use std::collections::BTreeMap;

use milena_batch::Batch;
use milena_machine::SharedMap;
use milena_types::{Offset, ProducerId};

use crate::clean::transactions::{Marker, Survey};
use crate::segment::txn_index::AbortedTxn;

/// What consecutive batches say about aborted transactions.
pub(super) struct Aborts {
    survey: Survey,
    /// Whether the first batch of every transaction is known.
    pub is_exact: bool,
    /// The producer of each abort marker, also of one whose transaction has no known batch.
    markers: BTreeMap<Offset, ProducerId>,
}

impl Aborts {
    /// `open` are the transactions that are open before the first batch, if they are known and no
    /// batch was compacted.
    pub fn new(open: Option<&SharedMap<Offset, ProducerId>>) -> Aborts {
        Aborts {
            survey: open.map(Survey::within).unwrap_or_default(),
            is_exact: open.is_some(),
            markers: BTreeMap::new(),
        }
    }

    /// Adds the next batch.
    pub fn batch(&mut self, batch: &Batch) {
        let header = &batch.header;
        if !header.attributes.is_control() {
            self.survey.data(header);
            return;
        }

        let marker = Marker::of(batch).unwrap_or(Marker::Other);
        if marker == Marker::Abort {
            self.markers
                .insert(header.last_offset(), header.producer_id);
        }
        self.survey.control(header, marker);
    }

    /// The entries for an index of the batches from `base` on.
    pub fn entries_from(&self, base: Offset) -> &[AbortedTxn] {
        let all = self.survey.aborted();
        &all[all.partition_point(|entry| entry.last_offset < base)..]
    }

    /// Whether `stored` is a right index of the batches from `base` on.
    pub fn agree_with(&self, base: Offset, stored: &[AbortedTxn]) -> bool {
        let has_marker =
            |entry: &AbortedTxn| self.markers.get(&entry.last_offset) == Some(&entry.producer_id);
        if !stored.iter().all(has_marker) {
            return false;
        }

        self.entries_from(base).iter().all(|derived| {
            let found =
                stored.binary_search_by_key(&derived.last_offset, |entry| entry.last_offset);
            found.is_ok_and(|index| self.covers(&stored[index], derived))
        })
    }

    fn covers(&self, stored: &AbortedTxn, derived: &AbortedTxn) -> bool {
        let has_right_start = if self.is_exact {
            stored.first_offset == derived.first_offset
        } else {
            stored.first_offset <= derived.first_offset
        };

        // A last stable offset that is too low only makes readers look at more entries.
        has_right_start && stored.last_stable_offset <= derived.last_stable_offset
    }
}
