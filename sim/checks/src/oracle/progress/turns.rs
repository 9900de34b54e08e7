//! Counts the turns that background jobs and share partitions get, for the check `starvation`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_broker::{DeliveryEpochs, ShareDecision, ShareStep};
use milena_log::clean::{CleanRules, DirtySection};
use milena_log::{Log, LogStep};
use milena_share::partition::SharePartition;
use milena_share::session::{FINAL_EPOCH, INITIAL_EPOCH};
use milena_types::{NodeId, Offset, PartitionIndex, Timestamp, TopicIdPartition};
use milena_wire::Str;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;

use crate::observation::{Call, Observation, TieredPartition};
use crate::oracle::Audit;
use crate::oracle::state::written::partition_of;
use crate::plan::PlanPartition;

/// A member that has not asked for so long is busy or gone. It waits half a second for records.
const ASKING: Duration = Duration::from_secs(1);

/// The turns so far. Machines are named by their index.
#[derive(Default)]
pub(crate) struct Turns {
    /// How often retention has looked at each replica.
    retention: BTreeMap<(usize, TopicIdPartition), u64>,
    /// How often the cleaner has begun to clean each replica, or has found it clean enough.
    cleaner: BTreeMap<(usize, TopicIdPartition), u64>,
    /// How many segments the cleaners of each machine have replaced, and how many logs they have finished.
    cleanings: BTreeMap<usize, u64>,
    /// The size of the largest log that each machine has begun to clean.
    cleaned_bytes: BTreeMap<usize, u64>,
    queues: BTreeMap<(usize, Str, TopicIdPartition), QueueTurns>,
    /// The share sessions by broker, group and member.
    sessions: BTreeMap<(NodeId, Str, Str), ShareSession>,
    /// The last state of each tiered partition.
    pub(crate) tiers: BTreeMap<PlanPartition, TieredPartition>,
}

/// A share partition at its leader.
#[derive(Clone, Copy, Default)]
pub(crate) struct QueueTurns {
    /// How many fetches have tried to acquire records.
    pub(crate) count: u64,
    /// The first record that a fetch could get.
    pub(crate) available: Option<Offset>,
}

#[derive(Default)]
struct ShareSession {
    partitions: BTreeSet<TopicIdPartition>,
    /// When it has last asked for records.
    asked_at: Option<Duration>,
}

impl Turns {
    pub(crate) fn of_retention(&self, machine: usize, id: TopicIdPartition) -> u64 {
        self.retention.get(&(machine, id)).copied().unwrap_or(0)
    }

    /// The dirtiest log is cleaned first, as in Kafka. So a log does not starve while others are
    /// cleaned.
    pub(crate) fn of_cleaner(&self, machine: usize, id: TopicIdPartition) -> u64 {
        let own = self.cleaner.get(&(machine, id)).unwrap_or(&0);
        own + self.cleanings.get(&machine).unwrap_or(&0)
    }

    pub(crate) fn largest_cleaning(&self, machine: usize) -> u64 {
        self.cleaned_bytes.get(&machine).copied().unwrap_or(0)
    }

    /// The groups whose members ask `broker` on `machine` for records of `id` at the time `now`.
    pub(crate) fn asking_groups(
        &self,
        (broker, machine): (NodeId, usize),
        id: TopicIdPartition,
        now: Duration,
    ) -> BTreeMap<Str, QueueTurns> {
        let mut groups = BTreeMap::new();
        for ((own_broker, group, _), session) in &self.sessions {
            let asks = session.asked_at.is_some_and(|at| now <= at + ASKING);
            if *own_broker == broker
                && asks
                && session.partitions.contains(&id)
                && let Some(turns) = self.queues.get(&(machine, group.clone(), id))
            {
                groups.insert(group.clone(), *turns);
            }
        }
        groups
    }

    pub(crate) fn observe(&mut self, seen: &Observation) {
        match seen {
            Observation::Asked(call) => _ = self.follow_session(call),
            Observation::Tier(state) => _ = self.tiers.insert(state.tp, state.clone()),
            _ => {}
        }
    }

    fn follow_session(&mut self, call: &Call) -> Option<()> {
        let request = call.request::<ShareFetchRequest>()?;
        let key = (call.broker, request.group_id?, request.member_id?);
        if matches!(request.share_session_epoch, INITIAL_EPOCH | FINAL_EPOCH) {
            self.sessions.remove(&key);
        }
        if request.share_session_epoch == FINAL_EPOCH {
            return None;
        }

        let id = |topic_id, index| TopicIdPartition {
            topic_id,
            partition: PartitionIndex(index),
        };
        let session = self.sessions.entry(key).or_default();
        for topic in &request.topics {
            for partition in &topic.partitions {
                let added = id(topic.topic_id, partition.partition_index);
                session.partitions.insert(added);
            }
        }
        for topic in &request.forgotten_topics_data {
            for index in &topic.partitions {
                session.partitions.remove(&id(topic.topic_id, *index));
            }
        }

        if request.max_records > 0 {
            session.asked_at = Some(call.at);
        }
        Some(())
    }

    pub(crate) fn audit(&mut self, audit: &Audit) {
        if let Some(log) = audit.state.downcast_ref() {
            self.follow_log(log, audit);
        } else if let Some(core) = audit.state.downcast_ref() {
            self.follow_queue(core, audit);
        }
    }

    fn follow_log(&mut self, log: &Log, audit: &Audit) {
        let machine = audit.node.index();
        let replica = || (machine, partition_of(log));

        match audit.step.downcast_ref() {
            Some(LogStep::Retains(_)) => *self.retention.entry(replica()).or_default() += 1,
            Some(LogStep::Swaps { .. } | LogStep::Cleaned(_)) => {
                *self.cleanings.entry(machine).or_default() += 1;
            }
            _ => {}
        }

        if let Some((rules, dirt)) = audit.step.downcast_ref::<(CleanRules, DirtySection)>()
            && !dirt.is_due(rules)
        {
            *self.cleaner.entry(replica()).or_default() += 1;
        }

        let begun = audit.step.downcast_ref();
        if let Some::<&(CleanRules, DirtySection, Timestamp)>((_, dirt, _)) = begun {
            *self.cleaner.entry(replica()).or_default() += 1;
            let largest = self.cleaned_bytes.entry(machine).or_default();
            *largest = (dirt.clean_bytes + dirt.dirty_bytes).max(*largest);
        }
    }

    fn follow_queue(&mut self, core: &SharePartition, audit: &Audit) {
        let decision = audit.step.downcast_ref::<ShareDecision>();
        let epochs = decision.map(|decision| &decision.epochs);
        let Some(DeliveryEpochs { key, .. }) = epochs.or(audit.step.downcast_ref()) else {
            return;
        };

        let id = TopicIdPartition {
            topic_id: key.topic_id,
            partition: key.partition,
        };
        let queue = (audit.node.index(), key.group_id.clone(), id);
        let turns = self.queues.entry(queue).or_default();
        turns.available = core.fetch_offset();

        let step = decision.map(|decision| &decision.step);
        if let Some(ShareStep::Loaded | ShareStep::Acquired(..)) = step {
            turns.count += 1;
        }
    }
}
