//! Watches which nodes and links are out, and notes for how long that explains stalls of clients.
//! It also reports a leader of the metadata quorum that no majority reaches.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_metadata::{Image, Partition};
use milena_types::internal_topics::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use milena_types::{NodeId, TopicPartition};
use milena_world::Node;

use super::backlogs::{self, judge_backlogs};
use super::busy_disks::SyncRate;
use super::hindrances::Hindrances;
use crate::cluster::Cluster;
use crate::fault::impact::RETRANSMISSION;
use crate::observation::{Observation, OfVoter};
use crate::oracle::progress::core::{Broken, core_of, must_take_records};
use crate::oracle::progress::disruptions::Scope;
use crate::plan::topics::GROUPS_TOPIC;
use crate::plan::{PlanPartition, Topic, transactions};
use crate::probes::{DELAYING, HEARTBEAT_LEFT_OUT};
use crate::workload::RunContext;

/// How often the nodes are looked at.
const INTERVAL: Duration = Duration::from_millis(50);
/// How long the others take to replace a process that has ended, whose machine refuses connections.
const HANDOVER: Duration = Duration::from_secs(1);
/// `replica.lag.time.max.ms` if a plan does not set it.
const LAG_MAX: Duration = Duration::from_secs(30);
/// How often a leader without a majority is reported.
const CUT_OFF_INTERVAL: Duration = Duration::from_millis(500);

/// The state of a node at one moment.
#[derive(Clone, PartialEq, Eq)]
struct NodeState {
    serves: bool,
    is_up: bool,
    is_silent: bool,
    incarnation: u64,
    power_cycles: u64,
    /// How many operations of its disks have failed.
    disk_errors: u64,
    /// The voters according to it, and whether it leads them.
    voters: Option<(Vec<usize>, bool)>,
}

/// The state of the cluster at one moment.
#[derive(Clone)]
struct Sample {
    nodes: Vec<NodeState>,
    /// The number of controllers.
    controllers: usize,
    /// The blocked links between nodes.
    cut: BTreeSet<(usize, usize)>,
    /// How often the `buggify!` sites have fired that cost time.
    lost_heartbeats: u64,
    delays: u64,
    /// The sum of the leader epochs of coordinators, if an operator may elect them.
    coordinator_epochs: i32,
}

impl NodeState {
    fn of(member: &Cluster) -> NodeState {
        let mut disk_errors = 0;
        for disk in member.disks() {
            let stats = disk.stats();
            disk_errors += stats.eio_syncs
                + stats.eio_writes
                + stats.eio_reads
                + stats.eio_names
                + stats.enospc;
        }

        NodeState {
            serves: member.is_up(),
            is_up: member.node.is_up(),
            // A machine is off until its first start, and that is no fault.
            is_silent: member.node.is_silent() && member.node.incarnation() > 0,
            incarnation: member.node.incarnation(),
            power_cycles: member.node.power_cycles().max(1),
            disk_errors,
            voters: member.voters(),
        }
    }
}

impl Sample {
    fn of(members: &[Cluster]) -> Sample {
        let world = &members[0].world;
        let mut cut = BTreeSet::new();
        for (from, sender) in members.iter().enumerate() {
            for (to, receiver) in members.iter().enumerate() {
                if world.is_blocked(&sender.node, &receiver.node) {
                    cut.insert((from, to));
                }
            }
        }

        let fired = |site: &str| world.times_fired(site);
        let lost_heartbeats = fired(HEARTBEAT_LEFT_OUT);
        let delays = DELAYING.map(fired).iter().sum();
        Sample {
            nodes: members.iter().map(NodeState::of).collect(),
            controllers: members[0].plan().voters().len(),
            cut,
            lost_heartbeats,
            delays,
            coordinator_epochs: coordinator_epochs(&members[0]),
        }
    }

    /// Whether a link is blocked between two nodes that both reach a third, so that the controller
    /// may fence neither.
    fn has_partial_cut(&self) -> bool {
        let is_cut = |a: usize, b: usize| self.cut.contains(&(a, b)) || self.cut.contains(&(b, a));
        let is_isolated =
            |node: usize| (0..self.nodes.len()).all(|other| other == node || is_cut(node, other));
        self.cut
            .iter()
            .any(|(from, to)| !is_isolated(*from) && !is_isolated(*to))
    }

    /// The smallest number of voters that any node knows.
    fn fewest_voters(&self) -> usize {
        self.nodes
            .iter()
            .filter_map(|node| Some(node.voters.as_ref()?.0.len()))
            .fold(self.controllers, usize::min)
    }

    /// Whether node `leader` leads the quorum, runs, and cannot be reached by a majority of the
    /// voters.
    fn leads_alone(&self, leader: usize) -> bool {
        let Some((voters, true)) = &self.nodes[leader].voters else {
            return false;
        };

        let runs = |node: usize| self.nodes[node].is_up && !self.nodes[node].is_silent;
        let heard = voters
            .iter()
            .filter(|voter| runs(**voter) && !self.cut.contains(&(**voter, leader)));
        runs(leader) && heard.count() * 2 <= voters.len()
    }
}

fn coordinator_epochs(cluster: &Cluster) -> i32 {
    if !cluster.plan().moves_coordinators() {
        return 0;
    }

    cluster.metadata().with_image(|image| {
        let topics = [GROUPS_TOPIC, transactions::STATE_TOPIC].map(|name| image.topic(name));
        let partitions = topics
            .iter()
            .flatten()
            .flat_map(|topic| topic.partitions.values());
        partitions
            .map(|partition| partition.leader_epoch.get())
            .sum()
    })
}

struct Watch {
    context: RunContext,
    members: Vec<Cluster>,
    /// Since when each leader of the quorum has been without a majority, and when that was last
    /// reported.
    alone: BTreeMap<usize, (Duration, Duration)>,
    /// Until when a `buggify!` site holds up some log.
    log_delayed_until: Duration,
    /// Whether all nodes have served at one moment.
    has_served: bool,
}

/// Starts the task that watches the cluster.
pub(super) fn watch_outages(context: &RunContext) {
    let members = context.cluster.nodes().collect();
    let mut watch = Watch {
        context: context.clone(),
        members,
        alone: BTreeMap::new(),
        log_delayed_until: Duration::ZERO,
        has_served: false,
    };

    context.cluster.spawn("watch-outages", async move {
        let mut before = Sample::of(&watch.members);
        let mut hindrances = Hindrances::default();
        let mut sync_rate = SyncRate::of_sick_disk(&watch.context.cluster);
        let mut next_survey = Duration::ZERO;
        loop {
            let now = Sample::of(&watch.members);
            watch.has_served |= now.nodes.iter().all(|node| node.serves);
            watch.note_changes(&before, &now);
            watch.note_state(&now);
            watch.note_delayed_logs();
            watch.note_draining();
            watch.report_lone_leaders(&before, &now);
            before = now;

            hindrances.note(&watch.context);
            let time = watch.context.cluster.world.now();
            if time >= next_survey {
                next_survey = time + backlogs::INTERVAL;
                judge_backlogs(&watch.context);
                if let Some(sync_rate) = &mut sync_rate {
                    sync_rate.look();
                }
            }
            watch.context.cluster.world.sleep(INTERVAL).await;
        }
    });
}

impl Watch {
    fn note_changes(&self, before: &Sample, now: &Sample) {
        let context = &self.context;
        let failover = self.context.failover();

        for (index, (old, new)) in before.nodes.iter().zip(&now.nodes).enumerate() {
            if old == new {
                continue;
            }

            let has_lost_power = new.power_cycles != old.power_cycles;
            if has_lost_power {
                context.disrupt(Scope::Silence, INTERVAL);
            }

            // a process that is back before the controller has noticed its end waits until its
            // session expires
            let is_unnoticed =
                new.incarnation != old.incarnation && !new.serves && self.is_unfenced(index);
            let has_failed =
                (new.is_silent && !old.is_silent) || new.disk_errors != old.disk_errors;
            let has_started_or_ended = old.serves != new.serves
                || old.is_up != new.is_up
                || old.incarnation != new.incarnation;
            if has_lost_power || is_unnoticed || has_failed {
                context.disrupt(Scope::All, failover);
            } else if has_started_or_ended || old.is_silent != new.is_silent {
                context.disrupt(Scope::All, HANDOVER);
            }
        }

        if now.lost_heartbeats != before.lost_heartbeats
            || now.fewest_voters() != before.fewest_voters()
        {
            context.disrupt(Scope::All, failover);
        }

        if now.coordinator_epochs != before.coordinator_epochs {
            context.disrupt(Scope::Coordinators, HANDOVER);
        }

        if now.delays != before.delays {
            context.disrupt(Scope::All, INTERVAL);
        }

        if now.cut != before.cut {
            let span = if now.cut.is_empty() {
                RETRANSMISSION
            } else if now.has_partial_cut() {
                // The ISR must shrink, and a leader looks for lagging followers twice in this time.
                let plan = context.cluster.plan();
                let lag_max = plan.longest("replica.lag.time.max.ms", LAG_MAX);
                failover.max(lag_max * 3 / 2)
            } else {
                failover
            };
            context.disrupt(Scope::All, span);
        }
    }

    /// Nobody takes over from the only broker while it stops.
    fn note_draining(&self) {
        let cluster = &self.context.cluster;
        if cluster.plan().nodes == 1
            && cluster
                .members()
                .any(|member| self.is_held_in_its_stop(&member))
        {
            self.context.disrupt(Scope::All, INTERVAL);
        }
    }

    /// Whether `member` stops, and may wait a while for a client that takes no replies: one that is frozen,
    /// has lost power, or is cut off.
    fn is_held_in_its_stop(&self, member: &Cluster) -> bool {
        let is_client = |machine: &&Node| {
            self.members
                .iter()
                .all(|any| any.node.index() != machine.index())
        };
        let is_deaf = |client: &Node| {
            // A machine is off until its first start, and that is no fault.
            (client.is_silent() && client.incarnation() > 0)
                || member.world.is_blocked(&member.node, client)
        };
        member.is_stopping() && member.world.nodes().iter().filter(is_client).any(is_deaf)
    }

    /// A log that a `buggify!` site holds up explains the waits for it, until the delay ends.
    fn note_delayed_logs(&mut self) {
        let context = &self.context;
        let now = context.cluster.world.now();

        for log in context.judge.take_delayed_logs() {
            self.log_delayed_until = self.log_delayed_until.max(log.until);

            let span = log.until.saturating_sub(now);
            let name = &log.name;
            if !self.is_needed(name, log.machine) {
                continue;
            }

            if matches!(name.topic.as_str(), CONSUMER_OFFSETS | TRANSACTION_STATE) {
                context.disrupt(Scope::Coordinators, span);
            } else if let Some(tp) = PlanPartition::named(name) {
                context.disrupt(Scope::Partition(tp), span);

                // A producer sends its topic's partitions in one request, whose reply waits for all.
                let partitions = context.cluster.plan().partitions();
                for neighbour in partitions.filter(|other| other.topic == tp.topic && *other != tp)
                {
                    context.disrupt(Scope::Partition(neighbour), span);
                }
            }
        }

        // A stop waits for all logs, and nobody takes over from the only broker.
        if now < self.log_delayed_until && context.cluster.plan().nodes == 1 {
            let is_active = |image: &Image| image.is_active(NodeId(1));
            if !context.cluster.metadata().with_image(is_active) {
                context.disrupt(Scope::All, INTERVAL);
            }
        }
    }

    /// Whether the partition `name` may have to wait for its replica on `machine`.
    fn is_needed(&self, name: &TopicPartition, machine: usize) -> bool {
        let cluster = &self.context.cluster;
        let topic = name.topic.as_str();
        let member = cluster
            .members()
            .find(|member| member.node.index() == machine);
        let Some((member, partition)) =
            member.zip(cluster.metadata().partition(topic, name.partition))
        else {
            // The broker may have read of a new partition before the checks do.
            return true;
        };

        let min_isr = cluster
            .metadata()
            .with_image(|image| image.min_insync_replicas(topic));
        let takes_records = partition.leader.is_some() && partition.isr.len() >= min_isr;
        !takes_records || partition.isr.contains(&member.node_id())
    }

    /// Whether node `index` is one of several, and its last registration still counts as alive.
    fn is_unfenced(&self, index: usize) -> bool {
        let is_active = |image: &Image| image.is_active(NodeId(index as i32 + 1));
        self.members.len() > 1 && self.context.cluster.metadata().with_image(is_active)
    }

    fn note_state(&self, now: &Sample) {
        let context = &self.context;
        let plan = self.context.cluster.plan();

        let out = (0..now.nodes.len()).filter(|index| {
            let node = &now.nodes[*index];
            // One of several brokers is as good as down once its stop has taken it out of its ISRs.
            let is_held = plan.nodes > 1
                && !self.is_unfenced(*index)
                && self.is_held_in_its_stop(&self.members[*index]);
            !node.serves || node.is_silent || is_held
        });
        let broken = Broken {
            dead: out.chain(context.failing_nodes()).collect(),
            cut: now.cut.clone(),
        };
        let is_whole = broken == Broken::default();
        context.stalls.set_outage(!is_whole);
        if !now.cut.is_empty() || now.nodes.iter().any(|node| node.is_silent) {
            context.disrupt(Scope::Silence, INTERVAL * 2);
        }

        let metadata = context.cluster.metadata();
        let exists = |tp: PlanPartition| {
            metadata.with_image(|image| image.topic(&tp.topic_name()).is_some())
        };
        let has_topics = plan.partitions().all(exists);

        // The topics of coordinators are created at their first use, which needs all nodes.
        let is_ready =
            |tp: PlanPartition| exists(tp) || (is_whole && !transactions::PARTITIONS.contains(&tp));
        let has_coordinators = plan
            .group_partitions()
            .chain(plan.transaction_partitions())
            .all(is_ready);

        let unserved = metadata.with_image(|image| self.unserved(now, &broken, image));
        if let Some(scope) = unserved {
            // In the first start, no session has to expire.
            let span = if self.has_served {
                context.failover()
            } else {
                HANDOVER
            };
            context.disrupt(scope, span);
        }

        if has_topics {
            context.stalls.begin(context.cluster.world.now());
        }

        // a coordinator cannot write markers to a leader that it does not reach
        if !has_coordinators || now.has_partial_cut() {
            context.disrupt(Scope::Coordinators, HANDOVER);
        }
    }

    /// What has no bound now, because there is no core of nodes, or it has too few replicas of a
    /// partition.
    fn unserved(&self, now: &Sample, broken: &Broken, image: &Image) -> Option<Scope> {
        let plan = self.context.cluster.plan();
        let is_whole = *broken == Broken::default();

        // a small ISR without a fault explains nothing, unless only an operator can elect a leader
        if is_whole && plan.topics.iter().all(Topic::is_durable) {
            return None;
        }

        let Some(core) = core_of(plan, broken) else {
            return Some(Scope::All);
        };
        let has_all_voters = now.fewest_voters() == now.controllers;
        if !is_whole && !has_all_voters {
            return Some(Scope::All);
        }

        let takes_records = |partition: &Partition| {
            let in_sync: Vec<usize> = partition
                .isr
                .iter()
                .map(|id| id.get() as usize - 1)
                .collect();
            let min_isr = usize::from(plan.min_insync_replicas()).min(partition.replicas.len());
            must_take_records(&core, &in_sync, min_isr)
        };

        let mut scope = None;
        for topic in image.topics() {
            if topic.partitions.values().all(takes_records) {
                continue;
            }
            if topic.name.as_str() != GROUPS_TOPIC {
                return Some(Scope::All);
            }
            // The topic of groups may have a single replica.
            scope = Some(Scope::Coordinators);
        }
        scope
    }

    fn report_lone_leaders(&mut self, before: &Sample, now: &Sample) {
        let time = self.context.cluster.world.now();
        let has_started = before
            .nodes
            .iter()
            .zip(&now.nodes)
            .any(|(old, new)| old.incarnation != new.incarnation);

        for (index, member) in self.members.iter().enumerate() {
            // fetches that were under way may still arrive, and a node that waits for its disk
            // resigns later
            if !now.leads_alone(index) || has_started || self.context.is_slow() {
                self.alone.remove(&index);
                continue;
            }

            let (since, reported) = self
                .alone
                .entry(index)
                .or_insert((time + RETRANSMISSION, time));

            if time > *since && time >= *reported + CUT_OFF_INTERVAL {
                *reported = time;
                let node = NodeId(index as i32 + 1);
                member.observe(&Observation::Voter {
                    node,
                    what: OfVoter::CutOff(time - *since),
                });
            }
        }
    }
}
