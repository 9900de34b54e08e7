//! What a replica does about its own slow disk.
//!
//! - An election needs four writes of election states in a row, on two nodes. If each takes longer
//!   than the election timeout, fixed timeouts would give up every election. So no role times out
//!   during such a write, nor for a multiple of a slow one's duration.
//! - A leader applies only what its own disk has. If a majority has records that its disk still
//!   lacks after a fetch timeout, it resigns. If all disks are equally slow, that never happens.

use std::time::Duration;

use milena_types::{Instant, Offset};

use crate::Timeouts;

/// After a slow write, timeouts rest for this many times its duration.
const PATIENCE_FACTOR: u32 = 3;
/// The longest rest, as after a disk that hung for minutes.
const PATIENCE_MAX: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) struct SlowDisk {
    /// Since when the election state has not been durable.
    persisting_since: Option<Instant>,
    patient_until: Instant,
    /// On a leader: a committed offset that its disk has not reached, and when it must have.
    overtaken: Option<(Offset, Instant)>,
}

impl SlowDisk {
    /// Notes whether the election state is durable at `now`.
    pub(crate) fn note_state(&mut self, is_durable: bool, timeouts: &Timeouts, now: Instant) {
        if !is_durable {
            self.persisting_since.get_or_insert(now);
        } else if let Some(since) = self.persisting_since.take()
            && now.since(since) > timeouts.election / 4
        {
            let patience = (now.since(since) * PATIENCE_FACTOR).min(PATIENCE_MAX);
            self.patient_until = now.after(patience);
        }
    }

    /// Notes how far the log is `durable`, and on a leader how far it is `committed`.
    pub(crate) fn note_log(
        &mut self,
        durable: Offset,
        committed: Option<Offset>,
        timeouts: &Timeouts,
        now: Instant,
    ) {
        self.overtaken = match (committed, self.overtaken) {
            (Some(_), Some((offset, due))) if durable < offset => Some((offset, due)),
            (Some(offset), _) if durable < offset => Some((offset, now.after(timeouts.fetch))),
            _ => None,
        };
    }

    /// When a role's `deadline` counts. `None` until the election state is durable.
    pub(crate) fn with_patience(&self, deadline: Instant) -> Option<Instant> {
        match self.persisting_since {
            Some(_) => None,
            None => Some(deadline.max(self.patient_until)),
        }
    }

    /// When this leader resigns, unless its disk catches up with its followers.
    pub(crate) fn overtaken_deadline(&self) -> Option<Instant> {
        self.overtaken.map(|(_, due)| due)
    }
}
