//! The start offset of each epoch in the local log. It tells where two logs diverge (KIP-101,
//! KIP-595).

use std::collections::BTreeMap;

use milena_probe::always;
use milena_types::{LeaderEpoch, Offset};

/// The end of a log. After recovery, everything below it is durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogEnd {
    /// The log end offset.
    pub end: Offset,
    /// The epoch of the last batch; 0 for an empty log.
    pub epoch: LeaderEpoch,
}

impl LogEnd {
    /// Whether a log that ends here has every record that a log ending at `other` can have
    /// committed: the higher last epoch wins, then the longer log (Raft §5.4.1).
    pub(crate) fn is_up_to_date_with(self, other: LogEnd) -> bool {
        (self.epoch, self.end) >= (other.epoch, other.end)
    }
}

/// The first offset of each epoch that has records in the log.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct EpochStarts(BTreeMap<LeaderEpoch, Offset>);

impl EpochStarts {
    /// Builds the map from the epochs found in a log. Epochs and offsets must both rise.
    pub fn new(starts: impl IntoIterator<Item = (LeaderEpoch, Offset)>) -> EpochStarts {
        let mut epochs = EpochStarts::default();
        for (epoch, start) in starts {
            epochs.appended(epoch, start);
        }
        epochs
    }

    /// A batch of `epoch` was appended at `base`.
    pub(crate) fn appended(&mut self, epoch: LeaderEpoch, base: Offset) {
        if let Some((last, start)) = self.0.last_key_value() {
            always!(
                *last <= epoch,
                "epochs never fall along the log: {epoch} after {last}"
            );
            always!(
                *start <= base,
                "epoch {epoch} begins at {base}, before {last} at {start}"
            );
        }

        self.0.entry(epoch).or_insert(base);
    }

    /// The log now ends at `end`.
    pub(crate) fn truncated(&mut self, end: Offset) {
        self.0.retain(|_, start| *start < end);
    }

    /// A snapshot replaced the log, which is empty now.
    pub(crate) fn cleared(&mut self) {
        self.0.clear();
    }

    /// The last epoch of the log; 0 when the log is empty.
    pub(crate) fn last(&self) -> LeaderEpoch {
        self.0
            .last_key_value()
            .map_or(LeaderEpoch(0), |(epoch, _)| *epoch)
    }

    /// The last epoch of the log that is not above `epoch`, and its end offset, in a log that ends
    /// at `log`. When `epoch` is above every epoch of the log, this is the end of the log.
    pub(crate) fn end_of(&self, epoch: LeaderEpoch, log: LogEnd) -> LogEnd {
        let Some((_, &next_start)) = self.0.range(epoch.next()..).next() else {
            return LogEnd {
                end: log.end,
                epoch: epoch.min(log.epoch),
            };
        };

        let floor = self.0.range(..=epoch).next_back();
        LogEnd {
            end: next_start,
            epoch: floor.map_or(epoch, |(floor, _)| *floor),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn end(end: i64, epoch: i32) -> LogEnd {
        LogEnd {
            end: Offset(end),
            epoch: LeaderEpoch(epoch),
        }
    }

    fn starts(starts: &[(i32, i64)]) -> EpochStarts {
        EpochStarts::new(
            starts
                .iter()
                .map(|(epoch, start)| (LeaderEpoch(*epoch), Offset(*start))),
        )
    }

    #[test]
    fn an_epoch_ends_where_the_next_one_begins() {
        let epochs = starts(&[(1, 0), (3, 10), (5, 20)]);
        let of = |epoch| epochs.end_of(LeaderEpoch(epoch), end(25, 5));
        assert_eq!(of(5), end(25, 5));
        assert_eq!(of(4), end(20, 3));
        assert_eq!(of(3), end(20, 3));
        assert_eq!(of(2), end(10, 1));
        assert_eq!(of(7), end(25, 5), "an epoch above those of the log");
        assert_eq!(of(0), end(0, 0), "an epoch below those of the log");
    }

    #[test]
    fn truncation_drops_epochs_that_start_after_it() {
        let mut epochs = starts(&[(1, 0), (3, 10), (5, 20)]);
        epochs.truncated(Offset(20));
        assert_eq!(epochs, starts(&[(1, 0), (3, 10)]));
        epochs.truncated(Offset(11));
        assert_eq!(epochs.last(), LeaderEpoch(3));
        epochs.truncated(Offset(0));
        assert_eq!(epochs.last(), LeaderEpoch(0));
    }
}
