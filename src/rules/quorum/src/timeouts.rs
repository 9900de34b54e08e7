//! The timeouts of a replica, from the `controller.quorum.*` settings.

use std::time::Duration;

use milena_machine::exponential_backoff;

/// How long an observer's progress is kept after its last fetch.
pub(crate) const OBSERVER_SESSION: Duration = Duration::from_secs(300);

/// A shorter wait would keep idle followers busy.
const FETCH_WAIT_MIN: Duration = Duration::from_millis(20);

/// The timeouts of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timeouts {
    /// `controller.quorum.election.timeout.ms`: a voter without a leader starts an election after a
    /// random time between this and twice this.
    pub election: Duration,
    /// `controller.quorum.election.backoff.max.ms`: how long the last preferred successor of a
    /// resigned leader waits.
    pub election_backoff_max: Duration,
    /// `controller.quorum.fetch.timeout.ms`: a voter without a successful fetch for this long
    /// starts a pre-vote.
    pub fetch: Duration,
    /// `controller.quorum.request.timeout.ms`: a request without an answer for this long has
    /// failed.
    pub request: Duration,
    /// `controller.quorum.retry.backoff.ms`: the pause after a failed request.
    pub retry_backoff: Duration,
    /// How long the leader may delay the answer to a fetch when there is nothing new (500 ms in
    /// Kafka, not configurable).
    pub fetch_wait: Duration,
}

impl Default for Timeouts {
    /// Kafka's defaults.
    fn default() -> Timeouts {
        Timeouts {
            election: Duration::from_millis(1000),
            election_backoff_max: Duration::from_millis(1000),
            fetch: Duration::from_millis(2000),
            request: Duration::from_millis(2000),
            retry_backoff: Duration::from_millis(20),
            fetch_wait: Duration::from_millis(500),
        }
    }
}

impl Timeouts {
    /// These timeouts with a wait that leaves room for several fetches. With Kafka's fixed wait and
    /// short timeouts, the followers of an idle leader would keep deposing it.
    pub fn with_fitting_wait(self) -> Timeouts {
        let longest = self.fetch.min(self.request * 2) / 4;
        Timeouts {
            fetch_wait: self.fetch_wait.min(longest.max(FETCH_WAIT_MIN)),
            ..self
        }
    }

    /// A leader resigns when no majority has fetched from it for this long (KAFKA-15489). This is
    /// 1.5 times the fetch timeout, to allow for network delays.
    pub(crate) fn check_quorum(&self) -> Duration {
        self.fetch * 3 / 2
    }

    /// The leader sends BeginQuorumEpoch to a voter that has not fetched for this long, and sooner
    /// right after an election.
    pub(crate) fn begin_quorum_epoch(&self) -> Duration {
        self.fetch / 2
    }

    /// The extra delay from one voter to the next when all lose their leader at once: enough for an
    /// election.
    pub(crate) fn election_delay(&self) -> Duration {
        self.election / 20
    }

    /// How long the successor at `position` of `count` waits before it starts an election. The
    /// first does not wait, each further one waits twice as long as the one before it, and a voter
    /// that is not in the list waits as long as the last (KIP-595).
    pub(crate) fn succession(&self, position: usize, count: usize) -> Duration {
        // Keeps the powers of two from overflowing.
        const DOUBLINGS_MAX: usize = 20;

        if position == 0 {
            return Duration::ZERO;
        }
        if position >= count {
            return self.election_backoff_max;
        }

        let base = self.election_backoff_max / (1u32 << (count - 1).min(DOUBLINGS_MAX));
        let doublings = (position - 1).min(DOUBLINGS_MAX) as u32;
        exponential_backoff(base, self.election_backoff_max, doublings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_fetch_is_answered_before_any_timeout() {
        let wait = |fetch, request| {
            let timeouts = Timeouts {
                fetch: Duration::from_millis(fetch),
                request: Duration::from_millis(request),
                ..Timeouts::default()
            };
            timeouts.with_fitting_wait().fetch_wait.as_millis()
        };
        assert_eq!([wait(2000, 2000), wait(9000, 9000)], [500, 500]);
        assert_eq!(
            [wait(400, 2000), wait(2000, 300), wait(0, 0)],
            [100, 150, 20]
        );
    }

    #[test]
    fn successors_wait_twice_as_long_one_after_another() {
        let waits = |count| -> Vec<u128> {
            (0..=count)
                .map(|i| Timeouts::default().succession(i, count).as_millis())
                .collect()
        };
        assert_eq!(waits(4), [0, 125, 250, 500, 1000]);
        assert_eq!(waits(1), [0, 1000]);
        assert_eq!(
            waits(0),
            [0],
            "a restarted leader lists no successors, and every voter may start at once"
        );
    }
}
