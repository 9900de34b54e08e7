//! Recovers the leader epochs of remote records when a log's checkpoint was missing or old.
//!
//! A log reads the epochs of its local records from their batches. Without those of the remote
//! records, it would take its own segments for those of another log.

use milena_types::{LeaderEpoch, Offset};

use crate::catalogue::Catalogue;
use crate::history::History;

impl Catalogue {
    /// The leader epochs below `local_start`, if the segments have some that `history` lacks.
    ///
    /// This goes back from `local_start`, one segment at a time. Where an unclean election has left
    /// two versions of a record, the newer one has replaced the other.
    pub fn recovered_epochs(
        &self,
        history: &History,
        local_start: Offset,
    ) -> Option<Vec<(LeaderEpoch, Offset)>> {
        let unconfirmed = self.last_unconfirmed(history, local_start)?;
        if self.deleted().contains(history, unconfirmed) {
            return None;
        }

        // The epochs of a log never fall, and an old checkpoint lacks only newer ones.
        let known_from = unconfirmed.next();
        let mut next_epoch = history
            .epoch_at(known_from)
            .filter(|_| known_from < history.end);
        let mut newest_first = Vec::new();
        let mut from = known_from;
        while from > history.start {
            let offset = from.plus(-1);
            let candidates = self.containing(offset).filter(|segment| {
                let epoch = segment.epoch_at(offset);
                epoch.is_some()
                    && epoch >= history.epoch_at(offset)
                    && (next_epoch.is_none() || epoch <= next_epoch)
            });
            let Some(segment) = candidates.max_by_key(|segment| segment.epoch_at(offset)) else {
                break;
            };

            let begun = segment.epochs.iter().filter(|(_, start)| *start <= offset);
            newest_first.extend(
                begun
                    .rev()
                    .map(|&(epoch, start)| (epoch, start.max(segment.start))),
            );
            next_epoch = newest_first.last().map(|(epoch, _)| *epoch);
            from = segment.start;
        }
        if newest_first.is_empty() {
            return None;
        }

        let known = history.epochs.iter().copied();
        let mut epochs = Vec::from_iter(known.clone().filter(|(_, start)| *start < from));
        epochs.extend(newest_first.into_iter().rev());
        epochs.extend(known.filter(|(_, start)| (known_from..local_start).contains(start)));
        epochs.dedup_by_key(|(epoch, _)| *epoch);
        Some(epochs)
    }

    /// The last offset below `local_start` whose epoch in `history` no segment confirms.
    fn last_unconfirmed(&self, history: &History, local_start: Offset) -> Option<Offset> {
        let mut from = local_start;
        while from > history.start {
            let offset = from.plus(-1);
            let Some((epoch, start_in_log)) = history.entry_at(offset) else {
                return Some(offset);
            };
            let Some(segment) = self.find_in_epoch(epoch, offset) else {
                return Some(offset);
            };
            from = segment.start.max(start_in_log);
        }
        None
    }
}
