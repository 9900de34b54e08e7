//! A short wait between two syncs of the journal, for writers that are about to come back. Pure.
//!
//! Writers that wait for their replies return in a burst. If the first of them started a sync alone,
//! the others would wait for two, and the cores would spend their time on syncs. If the committer
//! waited for all of them, the disk and the cores would take turns. So it waits for two thirds of
//! them, which are synced while the others get their replies and write again.
//!
//! Each pending ticket stands for one writer, so a request for four partitions counts as four.
//!
//! The wait counts from the end of a sync, so a ticket that finds the committer idle has none.

use std::time::Duration;

use crate::journal::format::BLOCK;

/// The number of writers is estimated from this many rounds.
const ROUNDS_REMEMBERED: usize = 8;
/// With fewer writers there is no wait.
const WRITERS_MIN: usize = 4;
const WAIT_MAX: Duration = Duration::from_micros(500);

/// What the committer waits for after a sync.
pub(crate) struct Wait {
    pub tickets: usize,
    pub longest: Duration,
}

/// Estimates the number of writers.
#[derive(Default)]
pub(crate) struct Gathering {
    /// How many tickets were pending at the end of each of the last syncs, newest first.
    recent: [usize; ROUNDS_REMEMBERED],
}

impl Gathering {
    /// The wait after a sync of `tickets` with `bytes`, at whose end `waiting` others were pending.
    pub fn after_sync(
        &mut self,
        tickets: usize,
        bytes: u64,
        waiting: usize,
        took: Duration,
    ) -> Option<Wait> {
        self.recent.rotate_right(1);
        self.recent[0] = tickets + waiting;
        let writers = self.recent.into_iter().max().unwrap_or(0);

        // For larger tickets the sync takes its time for their bytes, so sharing it saves little.
        let are_small = bytes <= tickets as u64 * BLOCK;
        (are_small && writers >= WRITERS_MIN).then_some(Wait {
            tickets: writers * 2 / 3,
            longest: WAIT_MAX.min(2 * took),
        })
    }
}
