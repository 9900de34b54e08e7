//! The judge passes every observation to the oracles, fails the run for each broken rule, and
//! counts what was checked.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use milena_broker::{CoordinatorStep, Leadership, LogDelay};
use milena_log::{Log, LogStep};
use milena_types::{Offset, PartitionIndex, TopicIdPartition, TopicPartition};
use milena_wire::messages::elect_leaders_request::ElectLeadersRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::metadata_record::MetadataRecord;
use milena_world::{Node, World};

use super::cause::logs::batches;
use super::coverage::{Coverage, Extent, Unjudged};
use super::model::{Kafka, Verdicts};
use super::progress::turns::Turns;
use super::state::contained::BrokenStep;
use super::state::replay::records_in;
use super::state::written::{Written, batches_in};
use super::state::{AUDIT, Audit};
use super::storage::acknowledged_lost;
use super::topic::settings_asked;
use super::{ORACLES, Oracle, Rule, current_id};
use crate::cluster::{Cluster, CoordinatorAudit};
use crate::excuses::{Circumstance, CurrentExcuses, Excuses, METADATA_LOG, log_in};
use crate::facts::note_observation;
use crate::observation::{Observation, Observer, OfCompanion, OfMetadata, Reply, Rot, Stall};
use crate::plan::{Damage, Plan};
use crate::probes::METADATA_WRITTEN;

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

/// Rules that do not hold for a log once one of its replicas is corrupted. The other replicas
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

/// The type of an election in ElectLeaders, and the state of a leader after it (KIP-704).
const UNCLEAN_ELECTION: i8 = 1;
const RECOVERING: i8 = 1;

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
    /// The ids of the rules that nobody has suspended.
    in_force: BTreeSet<&'static str>,
    /// The indexes of the oracles that take audits.
    auditors: Vec<usize>,
    /// Those of the cluster, once it is audited.
    current_excuses: Option<CurrentExcuses>,
    /// The excuses that the oracles have been given, and the damage that they show.
    excuses: Arc<Excuses>,
    damage: Damage,
    coverage: Coverage,
    extent: Arc<Mutex<Extent>>,
    /// How many forgotten partitions are counted.
    forgotten: usize,
    /// The logs that `buggify!` sites have held up since they were last taken.
    delayed_logs: Vec<DelayedLog>,
    turns: Turns,
    broken_step: BrokenStep,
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
        let watched = ORACLES.iter().map(|one| (one.rule, (one.watch)(plan)));
        let oracles = Vec::from_iter(watched);

        let takes_audits = |index: &usize| oracles[*index].0.observes.contains(&AUDIT);
        let state = State {
            auditors: (0..oracles.len()).filter(takes_audits).collect(),
            model: Kafka::new(plan),
            in_force: oracles.iter().map(|(rule, _)| rule.id).collect(),
            oracles,
            current_excuses: None,
            excuses: Arc::new(Excuses::none(plan)),
            damage: Damage::Tolerated,
            coverage: Coverage::default(),
            extent: Arc::default(),
            forgotten: 0,
            delayed_logs: Vec::new(),
            turns: Turns::default(),
            broken_step: BrokenStep::default(),
            only: only.map(|id| current_id(id).to_owned()),
            tick: 0,
        };
        Judge {
            world: world.clone(),
            state: Arc::new(Mutex::new(state)),
            counts: counts.clone(),
        }
    }

    /// The same judge, which adds what it covers to `extent`.
    pub(crate) fn measuring(self, extent: &Arc<Mutex<Extent>>) -> Judge {
        self.with(|state| state.extent = extent.clone());
        self
    }

    fn with<T>(&self, act: impl FnOnce(&mut State) -> T) -> T {
        act(&mut locked(&self.state))
    }

    /// Lets `topic` lose committed records, since a script gives up that promise.
    pub fn allow_loss(&self, topic: &str) {
        self.with(|state| state.model.allow_loss(topic));
    }

    /// Stops comparing the replicas of a partition with its committed records, since a script lets
    /// its leader tell the followers lies.
    pub fn distrust_partition(&self, id: TopicIdPartition) {
        self.with(|state| state.model.distrust_partition(id));
    }

    /// Stops checking `rules`, whose premises a script is about to break.
    ///
    /// # Panics
    /// If no oracle has one of these ids.
    pub fn suspend(&self, rules: &[&str]) {
        let rules = Vec::from_iter(rules.iter().map(|id| current_id(id)));
        for id in &rules {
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
            // The cluster itself creates and configures the topics of a copy.
            self.suspend(&[settings_asked::RULE.id]);
        }
        self.with(|state| state.current_excuses = Some(cluster.excuses.clone()));

        self.world.add_auditor(
            &cluster.node_machines(),
            move |node, state: &dyn Any, step: &dyn Any| {
                if let Some((log, step)) = state.downcast_ref().zip(step.downcast_ref()) {
                    written.follow(log, step);
                    if may_hold_copies {
                        written.allow_gaps(log, step);
                    }
                    if matches!(step, LogStep::Wrote) && log.dir() == METADATA_LOG {
                        judge.world.announce_mark(METADATA_WRITTEN, node);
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
                let mut counts = locked(&judge.counts);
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
        let mut counts = locked(&self.counts);
        let broken = self.with(|state| {
            state.update_excuses();
            let holds = rule.holds_in(state.damage);
            holds.then(|| counts.count_check(rule, result, state.only.as_deref()))?
        });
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

    /// Reads how many turns background jobs and queues have had. `read` must not use the judge.
    pub(crate) fn with_turns<T>(&self, read: impl FnOnce(&Turns) -> T) -> T {
        self.with(|state| read(&state.turns))
    }

    /// Counts what became of the requests between the nodes of `cluster`.
    pub(crate) fn count_node_calls(&self, cluster: &Cluster) {
        let results = cluster.node_calls.results();
        self.with(|state| locked(&state.extent).between_nodes = results);
    }

    /// Takes an observation made on `node`.
    pub fn observe(&self, node: &Node, seen: &Observation) {
        if seen.is_traced() {
            note_observation(node, seen);
        }
        let mut counts = locked(&self.counts);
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

    fn count_records(&self, node: &Node, reply: &Reply) {
        self.with(|state| state.count_records(node, reply));
    }
}

impl State {
    fn audit(&mut self, audit: &Audit, time: Duration, counts: &mut Counts) -> Vec<(Rule, String)> {
        if self.broken_step.hides(audit) {
            return Vec::new();
        }

        if let Some((name, LogDelay(delay))) = audit.of::<TopicPartition, LogDelay>() {
            self.delayed_logs.push(DelayedLog {
                name: name.clone(),
                machine: audit.node.index(),
                until: time + *delay,
            });
        }
        self.turns.audit(audit);

        self.note_decisions(audit);
        if let Some((log, LogStep::Starts(start))) = audit.of::<Log, LogStep>() {
            self.note(Circumstance::Starts(log_in(log.dir()).to_owned(), *start));
        }
        self.update_excuses();

        let mut verdicts = Verdicts::default();
        self.model.audit(audit, time, &mut verdicts);
        self.review_coverage();
        let mut broken = self.count(verdicts, counts);

        let log = audit.state.downcast_ref::<Log>();
        let is_corrupted =
            log.is_some_and(|log| self.excuses.is_repairing(Some(log_in(log.dir()))));
        for index in &self.auditors {
            let (rule, oracle) = &mut self.oracles[*index];
            if !rule.holds_in(self.damage) || (is_corrupted && OF_ONE_REPLICA.contains(&rule.id)) {
                continue;
            }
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
            if self.in_force.contains(rule.id) && rule.holds_in(self.damage) {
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
        self.turns.observe(seen);
        if let Observation::Asked(call) = seen
            && let Some(request) = call.request::<ElectLeadersRequest>()
            && request.election_type == UNCLEAN_ELECTION
        {
            self.note(Circumstance::UncleanElectionAsked);
        }
        self.update_excuses();

        let mut verdicts = Verdicts::default();
        self.model.observe(node.index(), seen, &mut verdicts);
        let mut broken = self.count(verdicts, counts);

        let may_have_lost = seen.tp().is_some_and(|tp| self.excuses.may_have_lost(tp));
        let is_corrupted = || self.excuses.is_repairing(log_of(seen).as_deref());
        let kind = seen.kind();

        for (rule, oracle) in &mut self.oracles {
            if !rule.observes.contains(&kind) {
                continue;
            }
            let is_excused = !rule.holds_in(self.damage)
                || (may_have_lost && !rule.holds_in(Damage::UnsyncedLost))
                || (OF_ONE_REPLICA.contains(&rule.id) && is_corrupted());
            if is_excused {
                continue;
            }

            let result = oracle.observe(seen, self.tick);
            broken.extend(counts.count_check(rule, result, self.only.as_deref()));
        }

        broken
    }
}

/// The facts, and what follows from them.
impl State {
    fn note(&self, circumstance: Circumstance) {
        if let Some(excuses) = &self.current_excuses {
            excuses.note(circumstance);
        }
    }

    /// Reads elections and unregistrations as they are appended to the metadata log, before any broker
    /// acts on them.
    fn note_decisions(&self, audit: &Audit) -> Option<()> {
        let (log, LogStep::Appends(pieces)) = audit.of::<Log, LogStep>()? else {
            return None;
        };
        if log.dir() != METADATA_LOG {
            return None;
        }

        let batches = batches_in(pieces).filter(|batch| !batch.header.attributes.is_control());
        for record in batches.flat_map(|batch| records_in(&batch)) {
            let decoded = MetadataRecord::decode(record.value.unwrap_or_default());
            if let Ok(MetadataRecord::UnregisterBroker(_)) = decoded {
                self.note(Circumstance::Unregistered);
            }
            if let Ok(MetadataRecord::PartitionChange(change)) = decoded
                && change.leader_recovery_state == RECOVERING
                && let Some(name) = self.model.name_of(TopicIdPartition {
                    topic_id: change.topic_id,
                    partition: PartitionIndex(change.partition_id),
                })
            {
                self.note(Circumstance::ElectedUncleanly(name.to_string()));
            }
        }
        Some(())
    }

    /// Tells all oracles of the facts that are new.
    fn update_excuses(&mut self) {
        let newest = self.current_excuses.as_ref().map(CurrentExcuses::now);
        let Some(excuses) = newest.filter(|newest| !Arc::ptr_eq(newest, &self.excuses)) else {
            return;
        };

        self.model.excuse(&excuses);
        for (_, oracle) in &mut self.oracles {
            oracle.excuse(&excuses);
        }
        self.damage = excuses.damage();
        self.excuses = excuses;
        self.review_coverage();
    }

    /// Counts what the model has stopped judging.
    fn review_coverage(&mut self) {
        let extent = &mut *locked(&self.extent);
        for (id, first) in self.model.take_losses() {
            extent.rewinds += 1;
            self.coverage.lose(id, first, &mut extent.records);
        }

        let before = std::mem::replace(&mut self.forgotten, self.model.forgotten());
        if self.forgotten > before {
            extent.forgotten += (self.forgotten - before) as u64;
            let unjudged = |id| self.model.why_unjudged(id);
            self.coverage.review(unjudged, &mut extent.records);
        }
    }

    fn count_records(&mut self, node: &Node, reply: &Reply) -> Option<()> {
        self.update_excuses();
        let request = reply.call.request::<ProduceRequest>()?;
        let response = reply.response::<ProduceRequest>()?;

        for sent in batches(&request) {
            if let Some(answer) = sent.answer_in(&response).filter(|one| one.error_code == 0)
                && let Some(id) = self.model.id_of(node.index(), &sent.log)
            {
                let header = &sent.header;
                let origin = (header.producer_id.get(), header.base_sequence.get());
                let batch = (id, Offset(answer.base_offset), origin);
                let records = u64::try_from(header.records_count).unwrap_or(0);
                let is_outdated = self.model.is_outdated(id, node.index());
                let unjudged = self
                    .model
                    .why_unjudged(id)
                    .or(is_outdated.then_some(Unjudged::Lost));
                self.coverage
                    .add(batch, records, unjudged, &mut locked(&self.extent).records);
            }
        }
        Some(())
    }
}

/// The name of the log that `seen` is about, if it is about one.
fn log_of(seen: &Observation) -> Option<String> {
    match seen {
        // With several nodes, the name of the node comes first.
        Observation::CleanStop { dir, .. } | Observation::Witness { dir, .. } => {
            dir.rsplit(':').next().map(|dir| log_in(dir).to_owned())
        }
        _ => seen.tp().map(|tp| tp.to_string()),
    }
}

/// A run that has panicked still reports what it has counted.
pub(crate) fn locked<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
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
