//! What the batches of a partition say about its producers (KIP-98), and what a leader must refuse.

use std::collections::BTreeMap;

use milena_batch::{Batch, BatchHeader, EndMarker};
use milena_log::producers::{NewMarker, ProducerBatch, Producers, Verdict, is_producer_reset};
use milena_log::txn_index::AbortedTxn;
use milena_types::{Offset, ProducerEpoch, ProducerId};

use super::written::{Batches, marker_in};

/// A client has at most this many batches in flight, and may send each of them again.
const IN_FLIGHT_MAX: usize = 5;

/// The producers and the aborted transactions of a log.
#[derive(Default)]
pub(super) struct Replayed<'a> {
    pub producers: BTreeMap<ProducerId, Producer<'a>>,
    pub aborted: Vec<AbortedTxn>,
}

pub(super) struct Producer<'a> {
    /// Its last batch or marker.
    pub last: &'a BatchHeader,
    /// Its last batches in the newest epoch.
    pub batches: Vec<&'a Batch>,
    /// The offset of its last marker, and the epoch of that coordinator.
    pub marker: Option<(Offset, i32)>,
    /// The first offset of its open transaction.
    pub open_since: Option<Offset>,
}

pub(super) fn replay(log: &Batches) -> Replayed<'_> {
    let mut replayed = Replayed::default();
    for batch in log {
        if batch.header.producer_id.is_idempotent() {
            replayed.apply(batch);
        } else if is_producer_reset(batch) {
            // A copy was cut over, and the producers so far were those of another cluster.
            replayed.producers.clear();
        }
    }
    replayed
}

impl<'a> Replayed<'a> {
    fn apply(&mut self, batch: &'a Batch) {
        let header = &batch.header;
        let offset = header.base_offset;
        let producer = self
            .producers
            .entry(header.producer_id)
            .or_insert(Producer {
                last: header,
                batches: Vec::new(),
                marker: None,
                open_since: None,
            });
        if producer.last.producer_epoch != header.producer_epoch {
            producer.batches.clear();
        }
        producer.last = header;

        let Some(marker) = marker_in(batch) else {
            producer.batches.push(batch);
            if producer.batches.len() > IN_FLIGHT_MAX {
                producer.batches.remove(0);
            }
            if header.attributes.is_transactional() {
                producer.open_since.get_or_insert(offset);
            }
            return;
        };

        producer.marker = Some((offset, marker.coordinator_epoch));
        if let Some(first_offset) = producer.open_since.take()
            && !marker.committed
        {
            let open = self.producers.values().filter_map(|other| other.open_since);
            self.aborted.push(AbortedTxn {
                producer_id: header.producer_id,
                first_offset,
                last_offset: offset,
                last_stable_offset: open.min().unwrap_or(offset.next()),
            });
        }
    }
}

impl Producer<'_> {
    /// Fails if a leader with the state `known` would take what it must refuse from this producer.
    /// It knows the batches from offset `since` on.
    pub fn check_fences(&self, known: &Producers, since: Offset) -> Result<(), String> {
        if self.last.base_offset < since {
            return Ok(());
        }
        let accepted = self
            .accepted_marker(known, since)
            .or_else(|| self.accepted_batch(known));

        match accepted {
            Some(what) => Err(format!(
                "producer {} could append {what}",
                self.last.producer_id
            )),
            None => Ok(()),
        }
    }

    fn accepted_marker(&self, known: &Producers, since: Offset) -> Option<&'static str> {
        let epoch = self.last.producer_epoch.get();
        let takes = |epoch, coordinator_epoch, raises_epoch| {
            let marker = NewMarker {
                producer_id: self.last.producer_id,
                epoch: ProducerEpoch(epoch),
                marker: EndMarker {
                    committed: true,
                    coordinator_epoch,
                },
                raises_epoch,
            };
            known.judge_marker(&marker).is_ok()
        };

        if takes(epoch - 1, i32::MAX, false) {
            return Some("a marker of an old epoch");
        }
        if self.open_since.is_some() && takes(epoch, i32::MAX, true) {
            return Some("the marker that has begun the epoch of its open transaction");
        }

        let (offset, coordinator_epoch) = self.marker?;
        (offset >= since && takes(epoch, coordinator_epoch - 1, false))
            .then_some("a marker of an old coordinator")
    }

    fn accepted_batch(&self, known: &Producers) -> Option<&'static str> {
        // Coordinators write no sequences, and the batches before a marker may be forgotten.
        let last = self
            .batches
            .last()
            .filter(|batch| batch.header == *self.last)?;
        let last = ProducerBatch::of(last);
        if last.first_sequence.get() < 0 {
            return None;
        }

        let takes = |batch| {
            matches!(
                known.start_append().check(known, &batch),
                Ok(Verdict::Append)
            )
        };
        let with_sequence = |sequence| ProducerBatch {
            first_sequence: sequence,
            last_sequence: sequence,
            ..last
        };
        let of_old_epoch = ProducerBatch {
            epoch: ProducerEpoch(last.epoch.get() - 1),
            ..with_sequence(milena_types::Sequence(0))
        };
        let plain = ProducerBatch {
            is_transactional: false,
            ..with_sequence(last.last_sequence.plus(1))
        };

        if takes(last) {
            Some("its last batch again")
        } else if takes(with_sequence(last.last_sequence.plus(2))) {
            Some("a batch after a gap in its sequences")
        } else if takes(of_old_epoch) {
            Some("a batch of an old epoch")
        } else if last.is_transactional && takes(plain) {
            Some("a plain batch inside its transaction")
        } else {
            None
        }
    }
}
