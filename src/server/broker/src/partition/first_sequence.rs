//! With which sequence a producer may go on while its transaction is not open in a partition. Pure.
//!
//! A log takes any sequence from a producer that it does not know. If the first batch of such a
//! producer is refused for now, the second could overtake it, and the first would never fit again.
//! So refused batches count here, too. The rules are Kafka's, also for batches of several epochs.

use milena_log::producers::NewMarker;
use milena_types::{ProducerEpoch, Sequence};

/// What the batches of one producer that needed a verification say about its next one.
pub(super) struct FirstSequence {
    /// The highest epoch of these batches.
    epoch: ProducerEpoch,
    /// Their lowest sequence in that epoch.
    lowest: Sequence,
    /// Whether the earliest of them came from a client that has a new epoch for each transaction.
    /// It begins with sequence 0, even if this broker never saw that batch (KAFKA-18202).
    begins_at_zero: bool,
}

impl FirstSequence {
    pub(super) fn new(
        epoch: ProducerEpoch,
        sequence: Sequence,
        begins_at_zero: bool,
    ) -> FirstSequence {
        FirstSequence {
            epoch,
            lowest: sequence,
            begins_at_zero,
        }
    }

    pub(super) fn note(&mut self, epoch: ProducerEpoch, sequence: Sequence) {
        if epoch > self.epoch {
            self.epoch = epoch;
            self.lowest = sequence;
        } else if epoch == self.epoch {
            self.lowest = self.lowest.min(sequence);
        }
    }

    /// The highest sequence that overtakes no batch. `is_known`: whether the log has the producer.
    pub(super) fn highest_allowed(&self, is_known: bool) -> Sequence {
        if self.begins_at_zero && !is_known {
            Sequence(0)
        } else {
            self.lowest
        }
    }

    /// Whether the batches belong to the transaction after the one that `marker` ends.
    pub(super) fn follows(&self, marker: &NewMarker) -> bool {
        self.begins_at_zero && self.epoch == marker.epoch
    }
}
