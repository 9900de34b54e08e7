//! The tickets that wait for a commit, and which of them form the next round of each route. Pure.
//!
//! **A log is in at most one round at a time.** Its later tickets wait for the end of that round, and
//! get their route then. Three things rely on this:
//!
//! - The tickets of a log end in their order, although the two routes run side by side.
//! - An entry is written only when all that precedes it is durable: the earlier bytes, and the names
//!   of its segment and its marker.
//! - A sync of a log's segments covers all its entries, so the journal may forget them.
//!
//! The journal saves a log the sync of its segment, and costs it a second write of its bytes. That
//! write matters only if the disk is the limit, and then a backlog forms. So during a backlog, logs
//! with many bytes sync their segments. Both routes are equally durable.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use milena_probe::always;

use crate::journal::format::BLOCK;

/// Tickets with this many bytes are a backlog.
const BACKLOG_BYTES: u64 = 600 << 10;
/// The bytes that are worth a sync of their own, for each microsecond that a sync takes.
const BULK_BYTES_A_MICROSECOND: u64 = 32;
/// Fewer bytes never are. A sync for each batch of the usual 16 KiB can use up the operations of a disk,
/// and would then keep up the very backlog that made the logs leave the journal.
pub(crate) const BULK_BYTES_MIN: u64 = 8 * BLOCK;

/// How tickets become durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Route {
    /// Their bytes are copied to the journal, and one sync covers them all.
    Journal,
    /// Their own files are synced.
    Segments,
}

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
    /// No log sends more bytes to the journal in one round.
    log_bytes_max: u64,
    /// The same during a backlog.
    bulk_bytes: u64,
    /// The sum of [`QueuedLog::bytes`].
    bytes: u64,
    /// The recent peak of `bytes`. It fades with each round, so that a backlog outlasts the moment in
    /// which all producers have their replies.
    peak_bytes: u64,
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
    /// The bytes of its entries, including those in a round.
    bytes: u64,
}

impl<T> QueuedLog<T> {
    /// `None` unless each ticket has an entry.
    fn entry_bytes(&self) -> Option<u64> {
        self.tickets.iter().map(|ticket| ticket.entry_bytes).sum()
    }
}

impl<T> Queue<T> {
    pub fn new(log_bytes_max: u64) -> Queue<T> {
        Queue {
            log_bytes_max,
            bulk_bytes: log_bytes_max,
            bytes: 0,
            peak_bytes: 0,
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

    /// Learns what the sync of one log costs, from a round of `logs` logs.
    pub fn note_sync(&mut self, route: Route, logs: usize, took: Duration) {
        let worth = took.as_micros() as u64 * BULK_BYTES_A_MICROSECOND;
        let measured = match route {
            // A large group is slow even if syncs are fast.
            Route::Journal => worth.min(self.bulk_bytes),
            // One pause of the disk only doubles it.
            Route::Segments => (worth / logs as u64).min(2 * self.bulk_bytes),
        };
        self.bulk_bytes = measured.max(BULK_BYTES_MIN).min(self.log_bytes_max);
        self.peak_bytes -= self.peak_bytes / 16;
    }

    /// Adds the newest ticket of `log`.
    pub fn add(&mut self, log: u64, entry_bytes: Option<u64>, work: T) {
        let bytes = entry_bytes.unwrap_or(0);
        self.tickets_ever += 1;
        self.bytes += bytes;
        self.peak_bytes = self.peak_bytes.max(self.bytes);

        let queued = self.logs.entry(log).or_insert_with(|| QueuedLog {
            tickets: VecDeque::with_capacity(1),
            is_in_round: false,
            bytes: 0,
        });
        queued.bytes += bytes;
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
    pub fn end_round(&mut self, logs: &[u64]) {
        for log in logs {
            let queued = self.logs.get_mut(log).expect("it is in a round");
            queued.is_in_round = false;
            let waiting = queued.entry_bytes().unwrap_or(0);
            self.bytes = self.bytes - queued.bytes + waiting;
            queued.bytes = waiting;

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
        let has_backlog = self.peak_bytes >= BACKLOG_BYTES;
        let limit = if has_backlog {
            self.bulk_bytes
        } else {
            self.log_bytes_max
        };
        let route = match queued.entry_bytes() {
            Some(bytes) if bytes <= limit => Route::Journal,
            _ => Route::Segments,
        };

        let oldest = queued.tickets[0].number;
        for ready in &mut self.ready {
            ready.remove(&oldest);
        }
        self.ready[route as usize].insert(oldest, log);
    }
}

/// The logs that have a ticket in `round`.
pub(crate) fn logs_of<T>(round: &[Ticket<T>]) -> Vec<u64> {
    let mut logs = Vec::from_iter(round.iter().map(|ticket| ticket.log));
    logs.sort_unstable();
    logs.dedup();
    logs
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_backlog_stays_with_the_journal_and_a_small_writer_passes_it() {
        let mut queue = Queue::new(1 << 20);
        for log in 0..4 {
            queue.add(log, Some(50_000), ());
        }
        queue.add(4, Some(100), ());

        let mut next_round = || logs_of(&queue.begin_round(Route::Journal, 100, 100_000));
        assert_eq!(next_round(), [0, 1, 4]);
        assert_eq!(next_round(), [2, 3]);
    }

    #[test]
    fn bulk_is_written_once_during_a_backlog_unless_syncs_are_slow() {
        for (logs, sync_ms, is_written_once) in [(4, 1, false), (40, 1, true), (40, 10, false)] {
            let mut queue = Queue::new(1 << 20);
            for took_ms in [0, sync_ms, sync_ms, sync_ms] {
                queue.note_sync(Route::Segments, 1, Duration::from_millis(took_ms));
            }
            for log in 0..logs {
                queue.add(log, Some(64 << 10), ());
            }
            assert_eq!(queue.is_ready(Route::Segments), is_written_once);
        }
    }

    proptest! {
        #[test]
        fn each_ticket_ends_once_and_in_the_order_of_its_log(
            steps in prop::collection::vec((0..6, 0..3usize, prop::option::of(1..6000u64)), 0..100),
        ) {
            let mut queue = Queue::new(8000);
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
