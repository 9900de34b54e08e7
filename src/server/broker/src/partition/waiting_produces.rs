//! The produces that wait for their acknowledgement in one partition. Pure.
//!
//! Nearly all of them are acknowledged long before their deadline. So they share one timer, which
//! stays set when they leave, and they touch nothing that other partitions use.

use std::time::Duration;

use milena_replica::{AckWait, Acknowledgement};
use milena_runtime::sync::oneshot;
use milena_types::{ErrorCode, Instant};

/// Clients choose the deadlines. A timer is no longer than this, so that neither timers nor the
/// produces of closed connections pile up.
const TIMER_MAX: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct WaitingProduces {
    produces: Vec<Produce>,
    /// It is no later than any deadline, and set as long as a produce waits.
    timer_at: Option<Instant>,
}

struct Produce {
    wait: AckWait,
    deadline: Instant,
    request: oneshot::Sender<ErrorCode>,
}

/// The answers to produces that wait no longer.
#[derive(Default)]
#[must_use]
pub(super) struct Answers(Vec<(oneshot::Sender<ErrorCode>, ErrorCode)>);

impl Answers {
    pub(super) fn send(self) {
        for (request, code) in self.0 {
            // This fails only if the connection has ended.
            let _ = request.send(code);
        }
    }
}

impl WaitingProduces {
    /// Adds a produce, whose channel closes without an answer after `deadline`. The caller must also
    /// call [`WaitingProduces::plan_timer`].
    pub(super) fn add(&mut self, wait: AckWait, deadline: Instant) -> oneshot::Receiver<ErrorCode> {
        let (request, answer) = oneshot::channel();
        self.produces.push(Produce {
            wait,
            deadline,
            request,
        });
        answer
    }

    /// Takes the produces for which `decide` has an answer.
    pub(super) fn take_answered(&mut self, decide: impl Fn(AckWait) -> Acknowledgement) -> Answers {
        let is_done = |produce: &mut Produce| decide(produce.wait) != Acknowledgement::Wait;
        let mut answers = Answers::default();
        for produce in self.produces.extract_if(.., is_done) {
            if let Acknowledgement::Done(code) = decide(produce.wait) {
                answers.0.push((produce.request, code));
            }
        }
        answers
    }

    /// Wakes all produces without an answer.
    pub(super) fn wake_all(&mut self) {
        self.produces.clear();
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

    /// Returns the time for a new timer, if none is set that is early enough for `deadline`.
    pub(super) fn plan_timer(&mut self, deadline: Instant, now: Instant) -> Option<Instant> {
        if self.timer_at.is_some_and(|planned| planned <= deadline) {
            return None;
        }

        self.timer_at = Some(deadline.min(now.after(TIMER_MAX)));
        self.timer_at
    }
}

#[cfg(test)]
mod tests {
    use milena_replica::Acks;
    use milena_runtime::sync::oneshot::error::TryRecvError;
    use milena_types::{LeaderEpoch, LogEndOffset, Offset};

    use super::*;

    fn wait(required: i64) -> AckWait {
        AckWait {
            acks: Acks::All,
            leader_epoch: LeaderEpoch(0),
            required: LogEndOffset(Offset(required)),
        }
    }

    fn second(count: u64) -> Instant {
        Instant(0).after(Duration::from_secs(count))
    }

    #[test]
    fn only_the_produces_with_an_answer_are_woken() {
        let mut produces = WaitingProduces::default();
        let mut later = produces.add(wait(6), second(1));
        let mut earlier = produces.add(wait(5), second(1));

        let decide = |asked| {
            if asked == wait(5) {
                Acknowledgement::Done(ErrorCode::None)
            } else {
                Acknowledgement::Wait
            }
        };
        produces.take_answered(decide).send();
        assert_eq!(earlier.try_recv(), Ok(ErrorCode::None));
        assert_eq!(later.try_recv(), Err(TryRecvError::Empty));
    }

    #[test]
    fn produces_share_a_timer_and_each_expires_at_its_deadline() {
        let mut produces = WaitingProduces::default();
        let deadlines = [20, 30, 100, 10].map(second);
        let _answers = deadlines.map(|deadline| produces.add(wait(1), deadline));
        let timers = deadlines.map(|deadline| produces.plan_timer(deadline, second(0)));
        assert_eq!(timers, [Some(second(20)), None, None, Some(second(10))]);

        for (at, next, left) in [
            (10, Some(20), 3),
            (20, Some(30), 2),
            (30, Some(90), 1),
            (90, Some(100), 1),
            (100, None, 0),
        ] {
            assert_eq!(produces.expire(second(at), second(at)), next.map(second));
            assert_eq!(produces.count(), left);
        }
    }
}
