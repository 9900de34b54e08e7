//! The produces that wait for their acknowledgement in one partition. Pure.
//!
//! Nearly all of them are acknowledged long before their deadline. So they share one timer, which
//! stays set when they leave, and they touch nothing that other partitions use.

use std::time::Duration;

use milena_replica::AckWait;
use milena_runtime::sync::oneshot;
use milena_types::Instant;

/// Clients choose the deadlines. A timer is no longer than this, so that neither timers nor the
/// produces of closed connections pile up.
const TIMER_MAX: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct WaitingProduces {
    produces: Vec<Produce>,
    /// It is no later than any deadline, and set as long as a produce waits.
    timer_at: Option<Instant>,
}

/// Dropping it wakes the request.
pub(super) struct Produce {
    pub wait: AckWait,
    pub deadline: Instant,
    pub request: oneshot::Sender<()>,
}

impl WaitingProduces {
    /// Returns the time for a new timer if `produce` needs one.
    pub(super) fn add(&mut self, produce: Produce, now: Instant) -> Option<Instant> {
        let deadline = produce.deadline;
        self.produces.push(produce);
        self.plan_timer(deadline, now)
    }

    /// Takes the produces that `may_be_complete`.
    pub(super) fn take(&mut self, may_be_complete: impl Fn(AckWait) -> bool) -> Vec<Produce> {
        self.produces
            .extract_if(.., |produce| may_be_complete(produce.wait))
            .collect()
    }

    /// The timer for `at` has fired. Wakes the produces that have expired, and returns the time for
    /// the next timer.
    pub(super) fn expire(&mut self, at: Instant, now: Instant) -> Option<Instant> {
        self.timer_at.take_if(|planned| *planned == at);
        self.produces
            .retain(|produce| produce.deadline > now && !produce.request.is_closed());
        self.produces.shrink_to_fit();

        let earliest = self.produces.iter().map(|produce| produce.deadline).min()?;
        self.plan_timer(earliest, now)
    }

    /// The number of produces whose requests still wait.
    pub(super) fn count(&self) -> usize {
        let all = self.produces.iter();
        all.filter(|produce| !produce.request.is_closed()).count()
    }

    fn plan_timer(&mut self, deadline: Instant, now: Instant) -> Option<Instant> {
        if self.timer_at.is_some_and(|planned| planned <= deadline) {
            return None;
        }

        self.timer_at = Some(deadline.min(now.after(TIMER_MAX)));
        self.timer_at
    }
}
