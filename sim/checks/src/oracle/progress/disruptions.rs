//! The times in which faults explain that clients wait, and the bound for the rest of a wait. Pure:
//! it never reads a clock.

use std::time::Duration;

use crate::observation::{Awaited, Stall};
use crate::plan::PlanPartition;

/// How long any wait may last without a fault: some round trips and syncs, a client's longest
/// backoff, and a follower's.
const LIMIT: Duration = Duration::from_secs(2);
/// How many requests a client may lose to a silent node, one after the other: the one under way,
/// and one for metadata.
const LOST_REQUESTS: u32 = 2;
/// The time limit of a client for a new connection.
const CONNECT: Duration = Duration::from_secs(2);

/// Which waits a disruption explains.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Scope {
    /// All.
    All,
    /// Those of the clients on this machine.
    Machine(usize),
    /// Those for this partition.
    Partition(PlanPartition),
    /// Those that need a coordinator.
    Coordinators,
    /// Rebalances, and commits, which may wait for one.
    Groups,
    /// Those for a transaction to time out.
    Timeouts,
    /// None, but a node does not answer, so that clients have to wait for their own timeouts.
    Silence,
}

/// A wait of a client.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wait {
    pub(crate) what: Awaited,
    /// The client's machine.
    pub(crate) machine: usize,
    /// The client's time limit for a request.
    pub(crate) timeout: Duration,
    pub(crate) from: Duration,
    pub(crate) to: Duration,
}

impl Scope {
    fn explains(self, wait: &Wait) -> bool {
        match self {
            Scope::All => true,
            Scope::Machine(machine) => machine == wait.machine,
            Scope::Partition(own) => {
                matches!(wait.what, Awaited::Record(tp) | Awaited::StableOffset(tp, _) if tp == own)
            }
            Scope::Coordinators => !matches!(wait.what, Awaited::Record(_)),
            Scope::Groups => matches!(wait.what, Awaited::Commit | Awaited::Rebalance(_)),
            Scope::Timeouts => matches!(wait.what, Awaited::StableOffset(..)),
            Scope::Silence => false,
        }
    }
}

struct Disruption {
    scope: Scope,
    from: Duration,
    /// `None` while its end is unknown.
    until: Option<Duration>,
}

/// All disruptions of a run, in the order of their beginnings.
#[derive(Default)]
pub(crate) struct Disruptions(Vec<Disruption>);

impl Disruptions {
    /// Adds one that begins `now`. Returns its number for [`Disruptions::end`]; without that call
    /// it lasts forever.
    pub(crate) fn begin(&mut self, scope: Scope, now: Duration) -> usize {
        self.0.push(Disruption {
            scope,
            from: now,
            until: None,
        });
        self.0.len() - 1
    }

    pub(crate) fn end(&mut self, number: usize, until: Duration) {
        self.0[number].until = Some(until);
    }

    /// Adds one that begins `now` and lasts for `span`.
    pub(crate) fn add(&mut self, scope: Scope, now: Duration, span: Duration) {
        let until = Some(now + span);
        let ongoing = self
            .0
            .iter_mut()
            .rfind(|known| known.scope == scope && known.until >= Some(now));
        match ongoing {
            Some(known) => known.until = known.until.max(until),
            None => self.0.push(Disruption {
                scope,
                from: now,
                until,
            }),
        }
    }

    /// As [`Disruptions::add`], but `span` begins only when the ongoing one in `scope` ends.
    pub(crate) fn prolong(&mut self, scope: Scope, now: Duration, span: Duration) {
        let in_scope = self.0.iter().filter(|known| known.scope == scope);
        let last_end = in_scope.filter_map(|known| known.until).max();
        let left = last_end.unwrap_or_default().saturating_sub(now);
        self.add(scope, now, left + span);
    }

    /// The disruptions that overlap `wait`.
    fn during(&self, wait: &Wait) -> impl Iterator<Item = &Disruption> {
        self.0
            .iter()
            .filter(|disruption| disruption.from <= wait.to)
            .filter(|disruption| disruption.until.is_none_or(|until| until >= wait.from))
    }

    /// When the last silence ended that was over at `time`.
    fn last_silence_before(&self, time: Duration) -> Option<Duration> {
        self.0
            .iter()
            .filter(|disruption| disruption.scope == Scope::Silence)
            .filter_map(|silence| silence.until)
            .filter(|end| *end < time)
            .max()
    }

    /// Measures `wait` against the disruptions.
    pub(crate) fn stall(&self, wait: &Wait) -> Stall {
        let mut explained_to = wait.from;
        let mut unexplained = Duration::ZERO;
        for disruption in self.during(wait) {
            if disruption.scope.explains(wait) {
                unexplained = unexplained.max(disruption.from.saturating_sub(explained_to));
                explained_to = explained_to.max(disruption.until.unwrap_or(wait.to));
            }
        }
        unexplained = unexplained.max(wait.to.saturating_sub(explained_to));

        let mut limit = match wait.what {
            Awaited::Rebalance(timeout) | Awaited::StableOffset(_, timeout) => LIMIT + timeout,
            Awaited::Record(_) | Awaited::Commit | Awaited::Transaction => LIMIT,
        };

        if self
            .during(wait)
            .any(|disruption| disruption.scope == Scope::Silence)
        {
            limit += wait.timeout.max(CONNECT) * LOST_REQUESTS;
        } else if let Some(end) = self.last_silence_before(wait.from) {
            // it may be queued behind a request that was lost then
            limit += (end + wait.timeout.max(CONNECT)).saturating_sub(wait.from);
        }

        Stall {
            what: wait.what,
            from: wait.from,
            span: wait.to - wait.from,
            unexplained,
            limit,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::TP;

    fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    /// The unexplained part of a wait from 10 s to 30 s on machine 1, and its limit.
    fn measured(disruptions: &Disruptions, what: Awaited) -> (u64, u64) {
        let wait = Wait {
            what,
            machine: 1,
            timeout: seconds(3),
            from: seconds(10),
            to: seconds(30),
        };
        let stall = disruptions.stall(&wait);
        (stall.unexplained.as_secs(), stall.limit.as_secs())
    }

    #[test]
    fn the_sessions_of_dead_members_add_up_only_if_they_overlap() {
        let mut disruptions = Disruptions::default();
        for died_at in [1, 9, 10] {
            disruptions.prolong(Scope::Groups, seconds(died_at), seconds(3));
        }
        assert_eq!(measured(&disruptions, Awaited::Commit), (15, 2));
    }

    #[test]
    fn a_delayed_log_explains_only_the_waits_for_its_partition() {
        let mut disruptions = Disruptions::default();
        disruptions.add(Scope::Partition(TP), seconds(10), seconds(3));

        let other = PlanPartition {
            partition: TP.partition + 1,
            ..TP
        };
        assert_eq!(measured(&disruptions, Awaited::Record(TP)), (17, 2));
        assert_eq!(measured(&disruptions, Awaited::Record(other)), (20, 2));
        assert_eq!(measured(&disruptions, Awaited::Commit), (20, 2));
    }

    #[test]
    fn the_longest_gap_between_disruptions_counts() {
        let mut disruptions = Disruptions::default();
        assert_eq!(measured(&disruptions, Awaited::Commit), (20, 2));
        disruptions.add(Scope::All, seconds(8), seconds(4));
        disruptions.add(Scope::All, seconds(9), seconds(1));
        assert_eq!(measured(&disruptions, Awaited::Commit), (18, 2));

        let open = disruptions.begin(Scope::All, seconds(15));
        assert_eq!(measured(&disruptions, Awaited::Commit), (3, 2));
        disruptions.end(open, seconds(25));
        assert_eq!(measured(&disruptions, Awaited::Commit), (5, 2));
    }

    #[test]
    fn an_earlier_silence_counts_until_a_request_that_it_lost_has_timed_out() {
        let mut disruptions = Disruptions::default();
        disruptions.add(Scope::Silence, seconds(5), seconds(1));
        assert_eq!(measured(&disruptions, Awaited::Commit), (20, 2));
        disruptions.add(Scope::Silence, seconds(8), seconds(1));
        assert_eq!(measured(&disruptions, Awaited::Commit), (20, 4));
    }

    #[test]
    fn a_disruption_explains_only_the_waits_in_its_scope() {
        let mut disruptions = Disruptions::default();
        disruptions.begin(Scope::Machine(2), seconds(0));
        disruptions.begin(Scope::Groups, seconds(0));
        assert_eq!(measured(&disruptions, Awaited::Record(TP)), (20, 2));
        assert_eq!(
            measured(&disruptions, Awaited::Rebalance(seconds(4))),
            (0, 6)
        );
        disruptions.add(Scope::Silence, seconds(12), seconds(1));
        assert_eq!(measured(&disruptions, Awaited::Record(TP)), (20, 8));
        disruptions.begin(Scope::Machine(1), seconds(14));
        assert_eq!(measured(&disruptions, Awaited::Record(TP)), (4, 8));
    }
}
