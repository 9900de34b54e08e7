//! A short wait between two syncs, for writers that are about to come back.
//!
//! Writers that wait for their replies return in a burst. If the first of them started a sync alone,
//! the others would wait for two, and the cores would spend their time on syncs. If the committer
//! waited for all of them, the disk and the cores would take turns. So it waits for a part of them,
//! which is synced while the others get their replies and write again.
//!
//! Each pending ticket stands for one writer, so a request for four partitions counts as four.
//!
//! The wait counts from the end of a sync, so a ticket that finds the committer idle has none.

use std::sync::Arc;
use std::time::Duration;

use milena_probe::sometimes;
use milena_runtime::{Runtime, Shared, Signal};

/// The number of writers is estimated from this many rounds.
const ROUNDS_REMEMBERED: usize = 8;
/// With fewer writers there is no wait.
const WRITERS_MIN: usize = 4;

/// What the committer waits for after a sync.
#[derive(Clone, Copy)]
pub(crate) struct Wait {
    /// How many thirds of the writers should have a ticket pending.
    thirds: usize,
    longest: Duration,
}

impl Wait {
    /// After small tickets were synced in the journal. Such a sync costs the same for any number of
    /// them.
    pub const AFTER_SMALL: Wait = Wait {
        thirds: 2,
        longest: Duration::from_micros(500),
    };
    /// Under a heavy load. Without a wait, a round starts in the middle of a client's requests, and
    /// the next one syncs the same segments again. A wait for more writers would leave the disk idle.
    pub const AFTER_LARGE: Wait = Wait {
        thirds: 1,
        longest: Duration::from_millis(2),
    };
}

/// Counts the tickets that were submitted and have not ended. Clones share the count.
#[derive(Clone)]
pub(crate) struct PendingTickets {
    counts: Shared<Counts>,
    are_enough: Arc<Signal>,
}

#[derive(Default)]
struct Counts {
    pending: usize,
    /// Only the ticket that reaches this number wakes a committer that gathers.
    wanted: usize,
}

impl PendingTickets {
    pub fn new(runtime: &Runtime) -> PendingTickets {
        PendingTickets {
            counts: runtime.shared(Counts::default()),
            are_enough: Arc::default(),
        }
    }

    /// Counts a ticket that `submit` puts into the committer's queue. It is counted first, so that
    /// it cannot end uncounted, and is in the queue when the committer wakes up.
    pub fn add<T>(&self, submit: impl FnOnce() -> T) -> T {
        let are_enough = self.counts.with_now(|counts| {
            counts.pending += 1;
            counts.pending == counts.wanted
        });

        let submitted = submit();
        if are_enough {
            self.are_enough.raise();
        }
        submitted
    }
}

/// The committer's side.
pub(crate) struct Gathering {
    runtime: Runtime,
    tickets: PendingTickets,
    /// How many tickets were pending at the end of each of the last syncs, newest first.
    recent: [usize; ROUNDS_REMEMBERED],
}

impl Gathering {
    pub fn new(runtime: &Runtime, tickets: PendingTickets) -> Gathering {
        Gathering {
            runtime: runtime.clone(),
            tickets,
            recent: [0; ROUNDS_REMEMBERED],
        }
    }

    /// Notes a sync for `ended` tickets. Call this before their writers learn of it.
    pub fn note_sync(&mut self, ended: usize) {
        self.recent.rotate_right(1);
        self.tickets.counts.with_now(|counts| {
            self.recent[0] = counts.pending;
            counts.pending -= ended;
        });
    }

    /// Waits until enough writers have a ticket pending, but no longer than `wait` allows, nor than
    /// twice the last `sync_time`.
    pub async fn wait(&self, wait: Wait, sync_time: Duration) {
        let writers = self.recent.into_iter().max().unwrap_or(0);
        let wanted = writers * wait.thirds / 3;
        if writers < WRITERS_MIN || wanted <= 1 {
            return;
        }

        let PendingTickets { counts, are_enough } = &self.tickets;
        counts.with_now(|now| now.wanted = wanted);
        let may_go_on = || counts.with_now(|now| now.pending >= now.wanted);
        if may_go_on() {
            return;
        }

        let limit = wait.longest.min(2 * sync_time);
        let gathered = self
            .runtime
            .timeout(limit, are_enough.until(may_go_on))
            .await;
        sometimes!("committer: it gathered its writers", gathered.is_ok());
        sometimes!("committer: it waited in vain", gathered.is_err());
    }
}
