//! The tickets that wait for a commit, and which of them form the next round of each route. Pure.
//!
//! **A log is in at most one round at a time.** Its later tickets wait for the end of that round, and
//! get their route then. Three things rely on this:
//!
//! - The tickets of a log end in their order, although the two routes run side by side.
//! - An entry is written only when all that precedes it is durable: the earlier bytes, and the names
//!   of its segment and its marker.
//! - A sync of a log's segments covers all its entries, so the journal may forget them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use milena_probe::always;

use crate::commit_policy::{Policy, Route};
use crate::journal::format::BLOCK;

/// A submitted ticket.
pub(crate) struct Ticket<T> {
    /// Its place in the order of submission.
    number: u64,
    log: u64,
    /// `None` if the journal cannot stand in for its sync.
    entry_bytes: Option<u64>,
    pub work: T,
}

/// The tickets of one log directory.
pub(crate) struct Queue<T> {
    policy: Policy,
    /// The logs with tickets that have not ended.
    logs: BTreeMap<u64, QueuedLog<T>>,
    /// For each route, the logs that wait for it, by the number of their oldest ticket.
    ready: [BTreeMap<u64, u64>; 2],
    tickets_ever: u64,
}

struct QueuedLog<T> {
    /// Those that are in no round, oldest first.
    tickets: VecDeque<Ticket<T>>,
    is_in_round: bool,
}

impl<T> QueuedLog<T> {
    /// `None` unless each ticket has an entry.
    fn entry_bytes(&self) -> Option<u64> {
        self.tickets.iter().map(|ticket| ticket.entry_bytes).sum()
    }
}

impl<T> Queue<T> {
    pub fn new(policy: Policy) -> Queue<T> {
        Queue {
            policy,
            logs: BTreeMap::new(),
            ready: Default::default(),
            tickets_ever: 0,
        }
    }

    /// Whether all tickets have ended.
    pub fn is_empty(&self) -> bool {
        self.logs.is_empty()
    }

    /// Whether [`Queue::begin_round`] would return a ticket.
    pub fn is_ready(&self, route: Route) -> bool {
        !self.ready[route as usize].is_empty()
    }

    /// Replaces the policy for later choices.
    pub fn set_policy(&mut self, policy: Policy) {
        self.policy = policy;
    }

    /// Adds the newest ticket of `log`.
    pub fn add(&mut self, log: u64, entry_bytes: Option<u64>, work: T) {
        self.tickets_ever += 1;

        let queued = self.logs.entry(log).or_insert_with(|| QueuedLog {
            tickets: VecDeque::with_capacity(1),
            is_in_round: false,
        });
        queued.tickets.push_back(Ticket {
            number: self.tickets_ever,
            log,
            entry_bytes,
            work,
        });

        if !queued.is_in_round {
            self.choose_route(log);
        }
    }

    /// Takes the tickets for a round, in the order of submission. The logs that have waited longest
    /// come first. Once they have `bytes_max` bytes, only logs with at most one block are added, so
    /// that a small writer does not wait for the backlog of others.
    pub fn begin_round(
        &mut self,
        route: Route,
        tickets_max: usize,
        bytes_max: u64,
    ) -> Vec<Ticket<T>> {
        let mut round = Vec::new();
        let mut round_bytes = 0;
        self.ready[route as usize].retain(|_, log| {
            if round.len() == tickets_max {
                return true;
            }

            let queued = self.logs.get_mut(log).expect("a ready log has tickets");
            let bytes = queued.entry_bytes().unwrap_or(0);
            if round_bytes >= bytes_max && bytes > BLOCK {
                return true;
            }

            always!(!queued.is_in_round, "a log is in one round at a time");
            queued.is_in_round = true;
            round_bytes += bytes;
            let count = queued.tickets.len().min(tickets_max - round.len());
            round.extend(queued.tickets.drain(..count));
            false
        });

        round.sort_unstable_by_key(|ticket| ticket.number);
        round
    }

    /// Lets the `logs` of a round go on. Their tickets in it must have ended.
    pub fn end_round(&mut self, logs: &BTreeSet<u64>) {
        for log in logs {
            let queued = self.logs.get_mut(log).expect("it is in a round");
            queued.is_in_round = false;
            if queued.tickets.is_empty() {
                self.logs.remove(log);
            } else {
                self.choose_route(*log);
            }
        }
    }

    /// Ends a round that the journal has not taken. Its tickets get a sync of their segments.
    pub fn divert_round(&mut self, round: Vec<Ticket<T>>) {
        let logs = logs_of(&round);
        for mut ticket in round.into_iter().rev() {
            ticket.entry_bytes = None;
            let queued = self.logs.get_mut(&ticket.log).expect("it is in a round");
            queued.tickets.push_front(ticket);
        }
        self.end_round(&logs);
    }

    fn choose_route(&mut self, log: u64) {
        let queued = &self.logs[&log];
        let route = match queued.entry_bytes() {
            Some(bytes) => self.policy.route(bytes, self.logs.len()),
            None => Route::Segments,
        };

        let oldest = queued.tickets[0].number;
        for ready in &mut self.ready {
            ready.remove(&oldest);
        }
        self.ready[route as usize].insert(oldest, log);
    }
}

/// The logs that have a ticket in `round`.
pub(crate) fn logs_of<T>(round: &[Ticket<T>]) -> BTreeSet<u64> {
    round.iter().map(|ticket| ticket.log).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_backlog_stays_with_the_journal_and_a_small_writer_passes_it() {
        let mut queue = Queue::new(Policy::new(1 << 20));
        for log in 0..4 {
            queue.add(log, Some(50_000), ());
        }
        queue.add(4, Some(100), ());

        let mut next_round = || logs_of(&queue.begin_round(Route::Journal, 100, 100_000));
        assert_eq!(next_round(), [0, 1, 4].into());
        assert_eq!(next_round(), [2, 3].into());
    }

    proptest! {
        #[test]
        fn each_ticket_ends_once_and_in_the_order_of_its_log(
            steps in prop::collection::vec((0..6, 0..3usize, prop::option::of(1..6000u64)), 0..100),
        ) {
            let mut queue = Queue::new(Policy::new(8000));
            let mut pending: [VecDeque<usize>; 3] = Default::default();
            let mut rounds: [Vec<Ticket<usize>>; 2] = Default::default();

            let draining = [(0, 0, None), (1, 0, None)].repeat(steps.len() + 2);
            for (id, (kind, index, bytes)) in steps.into_iter().chain(draining).enumerate() {
                let route = match kind {
                    0 => Route::Journal,
                    1 => Route::Segments,
                    2 => {
                        queue.divert_round(std::mem::take(&mut rounds[Route::Journal as usize]));
                        continue;
                    }
                    _ => {
                        queue.add(index as u64, bytes, id);
                        pending[index].push_back(id);
                        continue;
                    }
                };

                let round = &mut rounds[route as usize];
                for ticket in round.iter() {
                    prop_assert!(route == Route::Segments || ticket.entry_bytes.is_some());
                    prop_assert_eq!(pending[ticket.log as usize].pop_front(), Some(ticket.work));
                }
                queue.end_round(&logs_of(round));
                *round = queue.begin_round(route, 1 + 2 * index, 5000);
            }

            prop_assert!(pending.iter().all(VecDeque::is_empty));
            prop_assert!(queue.is_empty());
        }
    }
}
