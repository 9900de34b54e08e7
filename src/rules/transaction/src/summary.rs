//! What operators watch of the transactional ids: their states, and the oldest transaction.

use milena_types::Timestamp;

use crate::status::Status;
use crate::transactions::Transactions;

/// The transactional ids of some partitions of `__transaction_state`, at one moment.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Summary {
    /// The number of ids in each state of [`Status::ALL`].
    counts: [usize; Status::ALL.len()],
    /// When the oldest transaction began that is not complete.
    pub oldest_start: Option<Timestamp>,
}

impl Summary {
    /// Kafka's name of each state, with the number of ids in it.
    pub fn states(&self) -> impl Iterator<Item = (&'static str, usize)> {
        Status::ALL.map(Status::name).into_iter().zip(self.counts)
    }

    /// Adds the ids of other partitions.
    pub fn merge(&mut self, other: &Summary) {
        for (count, more) in self.counts.iter_mut().zip(other.counts) {
            *count += more;
        }
        if let Some(started) = other.oldest_start {
            self.note_start(started);
        }
    }

    fn note_start(&mut self, started: Timestamp) {
        let oldest = self.oldest_start.get_or_insert(started);
        *oldest = started.min(*oldest);
    }
}

impl Transactions {
    /// Takes time in proportion to the number of transactional ids.
    pub fn summary(&self) -> Summary {
        let mut summary = Summary::default();
        for (_, entry) in self.entries.iter() {
            let state = &entry.state;
            summary.counts[state.status as usize] += 1;

            let is_under_way = state.status == Status::Ongoing || state.status.prepared().is_some();
            if is_under_way && state.started != Timestamp::NONE {
                summary.note_start(state.started);
            }
        }

        summary
    }
}
