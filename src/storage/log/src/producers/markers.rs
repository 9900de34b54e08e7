//! Whether a leader writes the marker of a transaction. A coordinator sends a marker again until it
//! knows that it is committed, so markers come late and more than once. Pure.

use milena_batch::EndMarker;
use milena_probe::sometimes;
use milena_types::{ProducerEpoch, ProducerId};

use super::Producers;
use crate::AppendError;

/// A marker that a transaction coordinator wants to write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NewMarker {
    /// The producer of the transaction.
    pub producer_id: ProducerId,
    /// The epoch of the marker.
    pub epoch: ProducerEpoch,
    /// The end of the transaction.
    pub marker: EndMarker,
    /// Whether the end of a transaction raises the epoch (KIP-890), so that the transaction has an
    /// older epoch than its marker.
    pub raises_epoch: bool,
}

/// The decision about a marker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MarkerVerdict {
    /// Append it.
    Append,
    /// It is in the log already. It may not be committed yet.
    Written,
}

impl Producers {
    /// Decides about a marker. A late one must not end a later transaction (KIP-1228): with
    /// `raises_epoch`, a transaction that is open in the epoch of the marker is a later one.
    pub fn judge_marker(&self, new: &NewMarker) -> Result<MarkerVerdict, AppendError> {
        let Some(entry) = self.get(new.producer_id) else {
            return Ok(MarkerVerdict::Append);
        };

        let current = entry.epoch();
        let coordinator_epoch = new.marker.coordinator_epoch;
        let is_open = entry.transaction_start().is_some();

        let has_later_transaction = new.epoch == current && is_open && new.raises_epoch;
        if new.epoch < current || has_later_transaction {
            sometimes!("a marker came too late for its transaction");
            return Err(AppendError::InvalidProducerEpoch {
                producer_id: new.producer_id,
                epoch: new.epoch,
                current,
            });
        }

        if coordinator_epoch < entry.coordinator_epoch() {
            return Err(AppendError::CoordinatorFenced {
                producer_id: new.producer_id,
                epoch: coordinator_epoch,
                current: entry.coordinator_epoch(),
            });
        }

        // Without a new epoch, a repeated marker looks like that of a transaction without batches.
        let has_begun_epoch = new.raises_epoch && entry.batches().next().is_none();
        if new.epoch == current && has_begun_epoch {
            Ok(MarkerVerdict::Written)
        } else {
            Ok(MarkerVerdict::Append)
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{Offset, Sequence, Timestamp};

    use super::*;
    use crate::producers::ProducerBatch;

    const ID: ProducerId = ProducerId(7);

    fn batch(epoch: i16, marker: Option<EndMarker>) -> ProducerBatch {
        ProducerBatch {
            is_reset: false,
            producer_id: ID,
            epoch: ProducerEpoch(epoch),
            first_sequence: Sequence(0),
            last_sequence: Sequence(0),
            last_offset_delta: 0,
            max_timestamp: Timestamp(1),
            is_transactional: true,
            is_control: marker.is_some(),
            marker,
        }
    }

    fn marker(coordinator_epoch: i32) -> EndMarker {
        EndMarker {
            committed: true,
            coordinator_epoch,
        }
    }

    /// The verdict about a marker after these batches: `None` for an error.
    fn judge(
        batches: &[ProducerBatch],
        epoch: i16,
        of: i32,
        raises_epoch: bool,
    ) -> Option<MarkerVerdict> {
        let mut producers = Producers::default();
        for (at, batch) in (0..).zip(batches) {
            producers.learn(batch, Offset(at), Timestamp(1));
        }

        let new = NewMarker {
            producer_id: ID,
            epoch: ProducerEpoch(epoch),
            marker: marker(of),
            raises_epoch,
        };
        producers.judge_marker(&new).ok()
    }

    #[test]
    fn markers_of_version_2_end_only_their_own_transaction() {
        use MarkerVerdict::{Append, Written};

        let open = [batch(3, None)];
        assert_eq!(judge(&[], 4, 1, true), Some(Append));
        assert_eq!(judge(&open, 4, 1, true), Some(Append));
        let ended = [batch(3, None), batch(4, Some(marker(1)))];
        assert_eq!(judge(&ended, 4, 1, true), Some(Written), "it is sent again");
        assert_eq!(
            judge(&ended, 4, 2, true),
            Some(Written),
            "by another coordinator"
        );
        assert_eq!(
            judge(&ended, 4, 0, true),
            None,
            "by a coordinator that was replaced"
        );

        let next = [batch(3, None), batch(4, Some(marker(1))), batch(4, None)];
        assert_eq!(
            judge(&next, 4, 1, true),
            None,
            "the next transaction is open"
        );
        assert_eq!(judge(&next, 5, 1, true), Some(Append));
    }

    #[test]
    fn markers_of_version_1_have_the_epoch_of_their_transaction() {
        use MarkerVerdict::Append;

        let open = [batch(3, None)];
        assert_eq!(judge(&open, 3, 1, false), Some(Append));
        assert_eq!(judge(&open, 2, 1, false), None);
        let ended = [batch(3, None), batch(3, Some(marker(1)))];
        assert_eq!(judge(&ended, 3, 1, false), Some(Append));
        assert_eq!(
            judge(&ended, 3, 2, false),
            Some(Append),
            "it fences the last coordinator"
        );
        assert_eq!(judge(&ended, 3, 0, false), None);
    }
}
