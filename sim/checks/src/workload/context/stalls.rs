//! Measures how long clients wait, against the disruptions that faults cause, and reports that to
//! the judge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use milena_world::Node;

use super::RunContext;
use crate::fault::impact::Impact;
use crate::observation::{Awaited, Observation, Stall};
use crate::oracle::progress::disruptions::{Disruptions, Scope, Wait};
use crate::oracle::progress::starvation::Backlogs;
use crate::plan::{DataLoss, Fault, PlanPartition};

/// A shorter wait is reported only if it is the longest so far.
const REPORTED_FROM: Duration = Duration::from_millis(200);
/// How long voters take to miss a silent leader, unless a plan sets it.
const FETCH_TIMEOUT: Duration = Duration::from_secs(2);
/// How long they take to elect another one, unless a plan sets it.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(1);

/// The state of the measurement. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Stalls(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    disruptions: Disruptions,
    /// When the plan's topics were there. Waiting for the first start of the cluster is no stall.
    began: Option<Duration>,
    /// The nodes with a fault that lets a disk fail, if it meets its operation.
    endangered: BTreeSet<u16>,
    /// The client machines that are broken forever.
    broken: BTreeSet<usize>,
    /// How many faults make a node slow now.
    slow_faults: u32,
    /// Until when the last such fault that has ended has an effect.
    slow_until: Duration,
    /// Whether a node or a link is out.
    has_outage: bool,
    /// What was seen to end during an outage, which floors count once in a run.
    went_on: BTreeSet<&'static str>,
    /// When each producer got its last acknowledgement for each partition.
    acknowledged: BTreeMap<(u16, PlanPartition), Duration>,
    longest: Duration,
    backlogs: Backlogs,
}

impl Stalls {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Begins the measurement, unless it has begun.
    pub(crate) fn begin(&self, now: Duration) {
        self.lock().began.get_or_insert(now);
    }

    pub(crate) fn set_outage(&self, has_outage: bool) {
        self.lock().has_outage = has_outage;
    }

    pub(crate) fn with_backlogs<T>(&self, act: impl FnOnce(&mut Backlogs) -> T) -> T {
        act(&mut self.lock().backlogs)
    }

    /// Measures a wait that has not ended yet.
    pub(crate) fn measure(&self, wait: &Wait) -> Stall {
        let state = self.lock();
        let from = state.began.unwrap_or(wait.to).max(wait.from);
        state.disruptions.stall(&Wait { from, ..*wait })
    }
}

impl RunContext {
    /// The nodes on which a disk has failed, and may stay out of service.
    pub(crate) fn failing_nodes(&self) -> BTreeSet<usize> {
        let excuses = self.cluster.excuses.now();
        let mut nodes = self.stalls.lock().endangered.clone();
        nodes.retain(|node| excuses.has_failed_disk(*node));
        nodes.into_iter().map(usize::from).collect()
    }

    /// Whether a fault makes some node slow.
    pub(crate) fn is_slow(&self) -> bool {
        let cluster = &self.cluster;
        if cluster.holds_task() || cluster.excuses.now().has_destroyed_data() {
            return true;
        }

        let now = cluster.world.now();
        let state = self.stalls.lock();
        state.slow_faults > 0 || now < state.slow_until
    }

    /// How long the cluster takes to replace a silent node, which may be the active controller.
    pub(crate) fn failover(&self) -> Duration {
        let plan = self.cluster.plan();
        let missed = plan.longest("controller.quorum.fetch.timeout.ms", FETCH_TIMEOUT);
        let elected = plan.longest("controller.quorum.election.timeout.ms", ELECTION_TIMEOUT);
        missed + elected + plan.session()
    }

    /// Notes that something explains the waits in `scope` from now on, for `span`.
    pub(crate) fn disrupt(&self, scope: Scope, span: Duration) {
        self.stalls
            .lock()
            .disruptions
            .add(scope, self.cluster.world.now(), span);
    }

    /// As [`RunContext::disrupt`], but `span` follows what already explains these waits.
    pub(crate) fn disrupt_longer(&self, scope: Scope, span: Duration) {
        let now = self.cluster.world.now();
        self.stalls.lock().disruptions.prolong(scope, now, span);
    }

    /// Performs `fault`, and notes which waits it explains.
    pub(crate) async fn inject(&self, fault: &Fault) {
        let world = &self.cluster.world;
        let impact = fault.impact();
        let begin = |scope| self.stalls.lock().disruptions.begin(scope, world.now());
        let end = |number, after| {
            self.stalls
                .lock()
                .disruptions
                .end(number, world.now() + after)
        };

        match impact {
            Impact::Nothing => {}
            Impact::Brief(span) => self.disrupt(Scope::All, span),
            Impact::Clock => drop(begin(Scope::Timeouts)),
            Impact::Disk => drop(self.stalls.lock().endangered.insert(fault.node())),
            // What destroys data explains waiting only from its strike on.
            Impact::Unbounded if fault.data_loss() >= DataLoss::Corruption => {}
            Impact::Unbounded => {
                begin(Scope::All);
                self.stalls.lock().slow_faults += 1;
            }
            Impact::Client(client, after) => {
                let machine = self.cluster.client(client).index();
                let number = begin(Scope::Machine(machine));
                fault.act(&self.cluster).await;
                match after {
                    Some(after) => end(number, after),
                    None => drop(self.stalls.lock().broken.insert(machine)),
                }
                return;
            }
            Impact::Slow(after) => {
                let number = begin(Scope::All);
                self.stalls.lock().slow_faults += 1;
                fault.act(&self.cluster).await;
                // the slow node may have been fenced
                end(number, after + self.failover());

                let mut state = self.stalls.lock();
                state.slow_faults -= 1;
                state.slow_until = state.slow_until.max(world.now() + after);
                return;
            }
        }

        fault.act(&self.cluster).await;
    }

    /// Reports that a client on `machine` has waited for `what` from `from` until now. `timeout` is
    /// its time limit for a request.
    pub(crate) fn waited(&self, machine: &Node, what: Awaited, from: Duration, timeout: Duration) {
        let mut state = self.stalls.lock();
        let Some(from) = state.began.map(|began| began.max(from)) else {
            return;
        };

        let wait = Wait {
            what,
            machine: machine.index(),
            timeout,
            from,
            to: self.cluster.world.now(),
        };

        let counter = match what {
            Awaited::Record(_) => "bounded during an outage: a record",
            Awaited::Commit => "bounded during an outage: a commit",
            Awaited::Rebalance(_) => "bounded during an outage: a rebalance",
            Awaited::Transaction | Awaited::StableOffset(..) => {
                "bounded during an outage: a transaction"
            }
        };

        let is_long = wait.to - from >= REPORTED_FROM.min(state.longest);
        let is_wanted = state.has_outage && !state.went_on.contains(counter);
        if !(is_long || is_wanted) || state.broken.contains(&wait.machine) {
            return;
        }

        let stall = state.disruptions.stall(&wait);
        state.longest = state.longest.max(stall.span);
        let is_first = is_wanted && !stall.unexplained.is_zero() && state.went_on.insert(counter);
        drop(state);

        if is_first {
            self.judge
                .observe(machine, &Observation::Did { what: counter });
        }

        self.judge.observe(machine, &Observation::Waited(stall));
    }

    /// As [`RunContext::waited`], for a record of `producer` that was `sent` and has its result.
    /// The time in which earlier records were acknowledged does not count, since a queue takes long
    /// without any stall.
    pub(crate) fn record_waited(
        &self,
        (producer, tp): (u16, PlanPartition),
        sent: Duration,
        is_acknowledged: bool,
        timeout: Duration,
    ) {
        let mut state = self.stalls.lock();
        let last = state.acknowledged.entry((producer, tp)).or_default();
        let from = sent.max(*last);
        if is_acknowledged {
            *last = self.cluster.world.now();
        }

        drop(state);
        self.waited(
            &self.cluster.client(self.client),
            Awaited::Record(tp),
            from,
            timeout,
        );
    }
}
