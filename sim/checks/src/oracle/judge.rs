//! The judge passes every observation to the oracles, fails the run for each broken rule, and
//! counts what was checked.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use milena_broker::{CoordinatorStep, Leadership, LogDelay};
use milena_types::{Offset, TopicIdPartition, TopicPartition};
use milena_world::{Node, World};

use super::model::{Kafka, Verdicts};
use super::state::written::Written;
use super::state::{AUDIT, Audit};
use super::storage::acknowledged_lost;
use super::{ORACLES, Oracle, Rule};
use crate::cluster::{Cluster, CoordinatorAudit};
use crate::facts::note_observation;
use crate::observation::{Observation, Observer, OfCompanion, OfMetadata, Rot, Stall};
use crate::plan::{Damage, Plan};

/// Counts of observations.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    /// Records sent.
    pub sent: u64,
    /// Records acknowledged.
    pub acknowledged: u64,
    /// Records that failed.
    pub failed: u64,
    /// Records read.
    pub read: u64,
    /// Fetches answered.
    pub fetches: u64,
    /// Replies with latest offsets.
    pub latest: u64,
    /// How often a file was corrupted below the recovery point.
    pub vouched_rot: u64,
    /// Recovery points compared with the batches on disk.
    pub witnesses: u64,
    /// Replies with leader epochs, and epochs compared with the files.
    pub epochs: u64,
    /// How often a client got the list of topics.
    pub topics_shown: u64,
    /// Terms of active controllers.
    pub terms: u64,
    /// Batches of the metadata log that were compared with what another process had read.
    pub batches_compared: u64,
    /// Snapshots of the metadata that were compared with the whole log.
    pub snapshots_compared: u64,
    /// The offset of the newest batch of the metadata log that any process has read.
    pub newest_batch: Option<Offset>,
    /// The longest wait of a client whose machine is not broken forever, after the topics were
    /// created.
    pub longest_stall: Option<Stall>,
    /// The wait with the longest part that no fault explains.
    pub least_explained: Option<Stall>,
    /// Operations of clients.
    pub did: BTreeMap<&'static str, u64>,
    /// How many observations each oracle checked.
    pub looks: BTreeMap<&'static str, u64>,
    /// Rules that were broken while another one was tested.
    pub passed_over: BTreeMap<&'static str, u64>,
}

/// Receives all observations. Clones share their state.
#[derive(Clone)]
pub struct Judge {
    world: World,
    state: Arc<Mutex<State>>,
    counts: Arc<Mutex<Counts>>,
}

/// Rules that do not hold for the files and replies of a corrupted replica. The other replicas
/// repair it, and all other rules hold.
const OF_ONE_REPLICA: [&str; 7] = [
    "clean-stop",
    "cut-in-silence",
    "log-shape",
    "log-state",
    "replicas-differ",
    "witness-overclaims",
    // the acknowledged record may be corrupted before the acknowledgement arrives
    "fsync-before-ack",
];

/// A log whose opening, creation or deletion a `buggify!` site holds up.
pub(crate) struct DelayedLog {
    pub name: TopicPartition,
    /// The index of its machine.
    pub machine: usize,
    pub until: Duration,
}

struct State {
    oracles: Vec<(Rule, Box<dyn Oracle>)>,
    model: Kafka,
    /// The ids of the rules that hold in this run, and that nobody has suspended.
    in_force: BTreeSet<&'static str>,
    /// The indexes of the oracles that take audits.
    auditors: Vec<usize>,
    /// The topics that may lose acknowledged records.
    lossy_topics: BTreeSet<u16>,
    /// The logs that `buggify!` sites have held up since they were last taken.
    delayed_logs: Vec<DelayedLog>,
    only: Option<String>,
    tick: u64,
}

impl Judge {
    /// A judge for a run of `plan`; with `only`, for this rule alone. It adds to `counts`.
    pub fn new(
        world: &World,
        plan: &Plan,
        only: Option<&str>,
        counts: &Arc<Mutex<Counts>>,
    ) -> Judge {
        let damage = plan.damage();
        let repairs_corruption = plan.repairs_corruption();
        let mut oracles = Vec::new();
        for oracle in ORACLES {
            let is_suspended = repairs_corruption && OF_ONE_REPLICA.contains(&oracle.rule.id);
            if oracle.rule.holds_in(damage) && !is_suspended {
                oracles.push((oracle.rule, (oracle.watch)(plan)));
            }
        }

        let topics = 0..plan.topics.len() as u16;
        let lossy_topics = topics.filter(|topic| plan.may_lose_records(*topic));
        let takes_audits = |index: &usize| oracles[*index].0.observes.contains(&AUDIT);
        let state = State {
            auditors: (0..oracles.len()).filter(takes_audits).collect(),
            model: Kafka::new(plan),
            in_force: oracles.iter().map(|(rule, _)| rule.id).collect(),
            oracles,
            lossy_topics: lossy_topics.collect(),
            delayed_logs: Vec::new(),
            only: only.map(str::to_owned),
            tick: 0,
        };
        Judge {
            world: world.clone(),
            state: Arc::new(Mutex::new(state)),
            counts: counts.clone(),
        }
    }

    fn with<T>(&self, act: impl FnOnce(&mut State) -> T) -> T {
        act(&mut self.state.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Lets `topic` lose committed records, since a script gives up that promise.
    pub fn allow_loss(&self, topic: &str) {
        self.with(|state| state.model.allow_loss(topic));
    }

    /// Stops checking `rules`, whose premises a script is about to break.
    ///
    /// # Panics
    /// If no oracle has one of these ids.
    pub fn suspend(&self, rules: &[&str]) {
        for id in rules {
            let exists = ORACLES.iter().any(|oracle| oracle.rule.id == *id);
            assert!(exists, "no oracle is called `{id}`");
        }

        self.with(|state| {
            for (index, (rule, _)) in state.oracles.iter_mut().enumerate() {
                if rules.contains(&rule.id) {
                    rule.observes = &[];
                    state.in_force.remove(rule.id);
                    state.auditors.retain(|auditor| *auditor != index);
                }
            }
        });
    }

    /// Stops checking all rules that need the clients or the faults of a plan.
    pub(crate) fn keep_model(&self) {
        let others = ORACLES
            .iter()
            .filter(|oracle| !oracle.file.contains("/model/"));
        self.suspend(&Vec::from_iter(others.map(|oracle| oracle.rule.id)));
    }

    /// From now on, no setting of a topic excuses the loss of an acknowledged record.
    pub(crate) fn expect_no_loss(&self) {
        self.with(|state| {
            for (rule, _) in &mut state.oracles {
                if rule.id == acknowledged_lost::RULE.id {
                    rule.holds = &Damage::ALL;
                }
            }
        });
    }

    /// The number of observations so far, which is the time for oracles.
    pub fn tick(&self) -> u64 {
        self.with(|state| state.tick)
    }

    /// Takes the states that the components of `cluster` show from now on.
    pub(crate) fn audit(&self, cluster: &Cluster) {
        let judge = self.clone();
        let mut coordinators = CoordinatorAudit::new(cluster);
        let may_hold_copies = cluster.is_site();

        let mut written = Written::default();

        // A copy has the topic ids of its source, and other leader epochs.
        if may_hold_copies {
            self.with(|state| state.model.ignore_logs());
        }

        self.world.add_auditor(
            &cluster.node_machines(),
            move |node, state: &dyn Any, step: &dyn Any| {
                if let Some((log, step)) = state.downcast_ref().zip(step.downcast_ref()) {
                    written.follow(log, step);
                    if may_hold_copies {
                        written.allow_gaps(log, step);
                    }
                }
                if let Some((leadership, step)) =
                    step.downcast_ref::<(Leadership, CoordinatorStep)>()
                {
                    coordinators.follow(node, leadership, step);
                }

                let audit = Audit {
                    node,
                    state,
                    step,
                    written: &written,
                };
                let mut counts = judge.counts.lock().unwrap_or_else(PoisonError::into_inner);
                let time = judge.world.now();
                let broken = judge.with(|state| state.audit(&audit, time, &mut counts));
                for (rule, message) in broken {
                    judge
                        .world
                        .fail(rule.id, format!("on {}, {message}", node.name()));
                }
            },
        );
    }

    /// Takes the result of a [direct](super::direct) check.
    pub(crate) fn check(&self, rule: &Rule, result: Result<(), String>) {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        let broken = self.with(|state| counts.count_check(rule, result, state.only.as_deref()));
        drop(counts);
        if let Some((rule, message)) = broken {
            self.world.fail(rule.id, message);
        }
    }

    /// The end of what is committed in the partition `id`, as far as the model knows it.
    pub(crate) fn committed_end(&self, id: TopicIdPartition) -> Offset {
        self.with(|state| state.model.committed_end(id))
    }

    /// The logs that `buggify!` sites have held up since the last call.
    pub(crate) fn take_delayed_logs(&self) -> Vec<DelayedLog> {
        self.with(|state| std::mem::take(&mut state.delayed_logs))
    }

    /// Takes an observation made on `node`.
    pub fn observe(&self, node: &Node, seen: &Observation) {
        if seen.is_traced() {
            note_observation(node, seen);
        }
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        counts.count(seen);
        let broken = self.with(|state| state.observe(node, seen, &mut counts));
        drop(counts);
        for (rule, message) in broken {
            self.world.fail(rule.id, message);
        }
    }
}

impl Observer for Judge {
    fn observe(&self, node: &Node, seen: &Observation) {
        Judge::observe(self, node, seen);
    }
}

impl State {
    fn audit(&mut self, audit: &Audit, time: Duration, counts: &mut Counts) -> Vec<(Rule, String)> {
        if let Some((name, LogDelay(delay))) = audit.of::<TopicPartition, LogDelay>() {
            self.delayed_logs.push(DelayedLog {
                name: name.clone(),
                machine: audit.node.index(),
                until: time + *delay,
            });
        }

        let mut verdicts = Verdicts::default();
        self.model.audit(audit, time, &mut verdicts);
        let mut broken = self.count(verdicts, counts);

        for index in &self.auditors {
            let (rule, oracle) = &mut self.oracles[*index];
            if let Some(result) = oracle.audit(audit) {
                broken.extend(counts.count_check(rule, result, self.only.as_deref()));
            }
        }
        broken
    }

    /// Counts the checks of the model, and returns the broken rules.
    fn count(&self, verdicts: Verdicts, counts: &mut Counts) -> Vec<(Rule, String)> {
        let mut broken = Vec::new();
        for (rule, result) in verdicts.0 {
            if self.in_force.contains(rule.id) {
                broken.extend(counts.count_check(rule, result, self.only.as_deref()));
            }
        }
        broken
    }

    fn observe(
        &mut self,
        node: &Node,
        seen: &Observation,
        counts: &mut Counts,
    ) -> Vec<(Rule, String)> {
        self.tick += 1;
        let mut verdicts = Verdicts::default();
        self.model.observe(node.index(), seen, &mut verdicts);
        let mut broken = self.count(verdicts, counts);

        let may_lose = seen
            .tp()
            .is_some_and(|tp| self.lossy_topics.contains(&tp.topic));
        let kind = seen.kind();

        for (rule, oracle) in &mut self.oracles {
            if !rule.observes.contains(&kind) || (may_lose && !rule.holds_in(Damage::UnsyncedLost))
            {
                continue;
            }

            let result = oracle.observe(seen, self.tick);
            broken.extend(counts.count_check(rule, result, self.only.as_deref()));
        }

        broken
    }
}

impl Counts {
    /// Counts a check of `rule`. Returns its failure, unless `only` another rule is tested.
    fn count_check(
        &mut self,
        rule: &Rule,
        result: Result<(), String>,
        only: Option<&str>,
    ) -> Option<(Rule, String)> {
        *self.looks.entry(rule.id).or_default() += 1;
        let message = result.err()?;

        if only.is_some_and(|only| only != rule.id) {
            *self.passed_over.entry(rule.id).or_default() += 1;
            return None;
        }
        Some((*rule, message))
    }

    fn count(&mut self, seen: &Observation) {
        match seen {
            Observation::Sent { .. } => self.sent += 1,
            Observation::Acked { .. } => self.acknowledged += 1,
            Observation::Failed { .. } => self.failed += 1,
            Observation::Fetched { records, .. } => {
                self.fetches += 1;
                self.read += records.len() as u64;
            }
            Observation::Latest { .. } => self.latest += 1,
            Observation::Rotted {
                rot: Rot::Vouched, ..
            } => self.vouched_rot += 1,
            Observation::Witness { .. } => self.witnesses += 1,
            Observation::Epochs { .. } | Observation::EpochTold { .. } => self.epochs += 1,
            Observation::Topics { .. } => self.topics_shown += 1,
            Observation::Metadata { what, .. } => match what {
                OfMetadata::Leads { .. } => self.terms += 1,
                OfMetadata::Snapshot { .. } => self.snapshots_compared += 1,
                OfMetadata::Batch { base, .. } if Some(*base) > self.newest_batch => {
                    self.newest_batch = Some(*base);
                }
                OfMetadata::Batch { .. } => self.batches_compared += 1,
                _ => {}
            },
            Observation::Waited(stall) => {
                if self
                    .longest_stall
                    .is_none_or(|longest| stall.span >= longest.span)
                {
                    self.longest_stall = Some(*stall);
                }
                if self
                    .least_explained
                    .is_none_or(|worst| stall.unexplained >= worst.unexplained)
                {
                    self.least_explained = Some(*stall);
                }
            }
            Observation::Companion(OfCompanion::Did(what, times)) => {
                *self.did.entry(what).or_default() += times;
            }
            Observation::Did { what } => *self.did.entry(what).or_default() += 1,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_that_are_listed_by_name_exist() {
        let is_there = |id: &&str| ORACLES.iter().any(|oracle| oracle.rule.id == *id);
        assert!(OF_ONE_REPLICA.iter().all(is_there));
    }
}
