//! The one place that says what a check must allow. Each excuse rests on a fact of the run so far:
//! a [`Strike`] of a fault, or something that a client has asked for and the controller has done.
//! It holds from that moment on, and only where the fact can have that effect.
//!
//! A plan gives no excuse. It only takes some away: a script or a drill may destroy more than its
//! plan shows, and still expects every promise that the plan leaves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use milena_log::names::LEADER_EPOCH_CHECKPOINT;
use milena_types::internal_topics::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use milena_types::{Offset, TopicPartition};
use milena_world::{DiskHarm, Effect, Strike, World};

use crate::plan::groups::REPLICAS;
use crate::plan::{Args, Damage, DamagedNodes, DataLoss, Machine, Plan, PlanPartition, Topic};

/// The log on which all others of a node depend.
pub const METADATA_LOG: &str = "__cluster_metadata-0";

/// The topic that says which records of all others are in the object store.
const REMOTE_METADATA: &str = "__remote_log_metadata";

/// The facts of one cluster at one moment, and what they allow.
#[derive(Clone, Debug)]
pub struct Excuses {
    plan: Arc<Plan>,
    /// The machines of the cluster, with their names.
    machines: Arc<[(Machine, String)]>,
    strikes: Vec<(Machine, Strike)>,
    /// What the author of a scenario has given up before its first command.
    assumed: Damage,
    is_unclean_election_asked: bool,
    /// The partitions that have got a leader from outside their ISR and ELR.
    elected_uncleanly: BTreeSet<String>,
    has_had_two_leaders: bool,
    has_unregistered_broker: bool,
    /// The partitions without an eligible replica for which the operator has asked for any leader.
    given_up: BTreeSet<String>,
    /// The nodes on which a fault has broken an invariant of a replica.
    with_stopped_replicas: BTreeSet<u16>,
    /// The nodes and processes in which a fault has broken an invariant of the metadata log.
    with_broken_metadata_logs: BTreeSet<(u16, u64)>,
    /// Where the durable batches of each lazily synced log ended when the only node last started.
    kept: BTreeMap<String, Offset>,
    /// The highest offset to which any replica of each log has moved its start.
    starts: BTreeMap<String, Offset>,
    /// When the disks of each node were last seen to be busy.
    busy_at: BTreeMap<u16, Duration>,
}

/// A fact that is no strike.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Circumstance {
    /// A client asks for an unclean election.
    UncleanElectionAsked,
    /// The controller gives this partition a leader from outside its ISR and ELR.
    ElectedUncleanly(String),
    /// A broker still leads a partition that the controller has given to another one.
    TwoLeaders,
    /// The controller unregisters a broker, whose replicas then stop being eligible.
    Unregistered,
    /// This partition has no eligible replica left, and the operator asks for any leader.
    GivenUp(String),
    /// A fault breaks an invariant of a replica on this node, which then stops until a restart.
    StoppedReplica(u16),
    /// A fault breaks an invariant of the metadata log in this process of this node, which then ends.
    BrokenMetadataLog(u16, u64),
    /// The only node starts, and its disk has the batches of this log up to this offset.
    Kept(String, Offset),
    /// A replica of this log moves its start to this offset. The model judges whether it may.
    Starts(String, Offset),
    /// The disks of this node have had much work in the seconds before this time.
    BusyDisk(u16, Duration),
}

/// The step in which a node has given up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum GaveUp {
    /// While it was formatted, or started.
    Starting,
    /// While it served, or stopped.
    Running,
}

impl Excuses {
    /// No excuses, for the cluster of `plan`.
    pub fn none(plan: &Plan) -> Excuses {
        let machines = plan.machines().map(|one| (one, one.to_string()));
        Excuses::on_hosts(Arc::new(plan.clone()), machines.collect())
    }

    pub(crate) fn on_hosts(plan: Arc<Plan>, machines: Arc<[(Machine, String)]>) -> Excuses {
        Excuses {
            plan,
            machines,
            strikes: Vec::new(),
            assumed: Damage::Tolerated,
            is_unclean_election_asked: false,
            elected_uncleanly: BTreeSet::new(),
            has_had_two_leaders: false,
            has_unregistered_broker: false,
            given_up: BTreeSet::new(),
            with_stopped_replicas: BTreeSet::new(),
            with_broken_metadata_logs: BTreeSet::new(),
            kept: BTreeMap::new(),
            starts: BTreeMap::new(),
            busy_at: BTreeMap::new(),
        }
    }

    /// Adds `strike`, if it has hit this cluster.
    pub fn add_strike(&mut self, strike: Strike) {
        if let Some(machine) = self.machine_named(&strike.machine) {
            self.strikes.push((machine, strike));
        }
    }

    /// Adds `circumstance`.
    pub fn add(&mut self, circumstance: Circumstance) {
        match circumstance {
            Circumstance::UncleanElectionAsked => self.is_unclean_election_asked = true,
            Circumstance::ElectedUncleanly(name) => _ = self.elected_uncleanly.insert(name),
            Circumstance::TwoLeaders => self.has_had_two_leaders = true,
            Circumstance::Unregistered => self.has_unregistered_broker = true,
            Circumstance::GivenUp(name) => _ = self.given_up.insert(name),
            Circumstance::StoppedReplica(node) => _ = self.with_stopped_replicas.insert(node),
            Circumstance::BrokenMetadataLog(node, process) => {
                self.with_broken_metadata_logs.insert((node, process));
            }
            Circumstance::Kept(name, end) => _ = self.kept.insert(name, end),
            Circumstance::Starts(name, start) => {
                let highest = self.starts.entry(name).or_default();
                *highest = start.max(*highest);
            }
            Circumstance::BusyDisk(node, at) => _ = self.busy_at.insert(node, at),
        }
    }

    fn has(&self, circumstance: &Circumstance) -> bool {
        match circumstance {
            Circumstance::UncleanElectionAsked => self.is_unclean_election_asked,
            Circumstance::ElectedUncleanly(name) => self.elected_uncleanly.contains(name),
            Circumstance::TwoLeaders => self.has_had_two_leaders,
            Circumstance::Unregistered => self.has_unregistered_broker,
            Circumstance::GivenUp(name) => self.given_up.contains(name),
            Circumstance::StoppedReplica(node) => self.with_stopped_replicas.contains(node),
            Circumstance::BrokenMetadataLog(node, process) => {
                self.with_broken_metadata_logs.contains(&(*node, *process))
            }
            Circumstance::Kept(name, end) => self.kept.get(name) == Some(end),
            Circumstance::Starts(name, start) => self.starts.get(name) >= Some(start),
            Circumstance::BusyDisk(node, at) => self.busy_at.get(node) >= Some(at),
        }
    }

    /// Until when a slow disk of `node` may pass for a busy one. Its load is remembered for 32 s.
    pub fn may_seem_busy_until(&self, node: u16) -> Duration {
        const REMEMBERED: Duration = Duration::from_secs(32);
        let busy_at = self.busy_at.get(&node);
        busy_at.map_or(Duration::ZERO, |at| *at + REMEMBERED)
    }

    /// The machine of this cluster that has the host name `name`.
    pub fn machine_named(&self, name: &str) -> Option<Machine> {
        let (machine, _) = self.machines.iter().find(|(_, own)| own == name)?;
        Some(*machine)
    }

    fn effects_on(&self, machine: Machine) -> impl Iterator<Item = &Effect> {
        let own = self.strikes.iter().filter(move |(at, _)| *at == machine);
        own.map(|(_, strike)| &strike.effect)
    }

    /// What has happened to the disks of brokers and controllers.
    fn hits(&self) -> impl Iterator<Item = Hit<'_>> {
        self.strikes.iter().filter_map(|(machine, strike)| {
            let (Machine::Node(node), Effect::Disk(disk, harm)) = (machine, &strike.effect) else {
                return None;
            };
            Some(Hit {
                node: *node,
                process: strike.process,
                disk,
                harm,
            })
        })
    }

    fn hits_of(&self, node: u16) -> impl Iterator<Item = Hit<'_>> {
        self.hits().filter(move |hit| hit.node == node)
    }
}

/// A strike at the disk of a node.
struct Hit<'a> {
    node: u16,
    process: u64,
    disk: &'a str,
    harm: &'a DiskHarm,
}

impl Hit<'_> {
    /// Whether bytes that were synced are gone or wrong.
    fn destroys_synced_data(&self) -> bool {
        matches!(self.harm, DiskHarm::Corrupted(_) | DiskHarm::Replaced)
    }

    /// Whether an operation has failed, so that the process cannot trust the disk.
    fn fails(&self) -> bool {
        matches!(
            self.harm,
            DiskHarm::Failed | DiskHarm::NoSpace | DiskHarm::Unmounted
        )
    }

    /// Whether later processes may find files that no crash can leave behind.
    fn lasts(&self) -> bool {
        match self.harm {
            DiskHarm::Corrupted(path) => !is_hint(path),
            DiskHarm::DroppedWrites(_) | DiskHarm::Replaced => true,
            _ => false,
        }
    }

    /// Whether it [lasts](Hit::lasts) in a file on which the log `name` depends.
    fn lasts_for(&self, name: &str) -> bool {
        match self.harm {
            DiskHarm::Corrupted(path) | DiskHarm::DroppedWrites(path) => {
                self.lasts() && affects(path, name)
            }
            _ => self.lasts(),
        }
    }

    /// Whether it lasts in a file that the whole node or disk needs. Damage in the log of one partition
    /// must stay in that partition.
    fn lasts_for_all(&self) -> bool {
        self.lasts_for(METADATA_LOG)
    }
}

/// What may be lost.
impl Excuses {
    /// The damage so far, for topics that sync before they acknowledge.
    pub fn damage(&self) -> Damage {
        let mut brokers = DamagedNodes::default();
        let mut of_controllers = Damage::Tolerated;
        for hit in self.hits() {
            let (loss, damage) = match hit.harm {
                DiskHarm::Corrupted(_) => (DataLoss::Corruption, Damage::Corrupted),
                DiskHarm::Replaced => (DataLoss::Disk, Damage::DisksLost),
                _ => continue,
            };

            // No other node repairs the only disk of a separate controller.
            if hit.node < self.plan.nodes {
                brokers.add_loss(hit.node.into(), loss);
            } else {
                of_controllers = of_controllers.max(damage);
            }
        }

        let struck = brokers.damage(self.plan.shape(true)).max(of_controllers);
        struck.min(self.plan.damage()).max(self.assumed)
    }

    /// Whether Milena promises to survive all that has happened.
    pub fn is_within_promises(&self) -> bool {
        self.damage() == Damage::Tolerated
    }

    /// Whether the partition `tp` of the plan may have lost committed records.
    pub fn may_have_lost(&self, tp: PlanPartition) -> bool {
        let name = tp.to_string();
        if !self.plan.may_lose_records(tp.topic) {
            return self.given_up.contains(&name) && self.elected_uncleanly.contains(&name);
        }

        self.elected_uncleanly.contains(&name)
            || (!self.is_durable(tp) && self.has_lost_unsynced(&name))
    }

    /// Whether `tp` may have no eligible replica left. One has lost its data. Another was unregistered,
    /// or has crashed while the topic does not sync before it acknowledges (KIP-966).
    pub fn may_lack_eligible_replica(&self, tp: PlanPartition) -> bool {
        let crashed = (0..self.plan.nodes).filter(|node| self.may_lack_clean_stop(*node));
        let has_lost_another =
            self.has_unregistered_broker || (!self.is_durable(tp) && crashed.count() > 1);
        has_lost_another && self.has_destroyed_data_of(&tp.to_string())
    }

    fn is_durable(&self, tp: PlanPartition) -> bool {
        let topic = self.plan.topics.get(usize::from(tp.topic));
        topic.is_none_or(Topic::is_durable)
    }

    /// The offset below which retention has deleted records of `tp` on some replica.
    pub fn expired_below(&self, tp: PlanPartition) -> Offset {
        let topic = self.plan.topics.get(usize::from(tp.topic));
        if !topic.is_some_and(Topic::has_retention) {
            return Offset::ZERO;
        }
        let start = self.starts.get(&tp.to_string());
        start.copied().unwrap_or(Offset::ZERO)
    }

    /// The offset from which on the committed records of `partition` may be gone, if any may be.
    pub fn may_be_gone_from(&self, partition: &TopicPartition) -> Option<Offset> {
        let kept = self.kept.get(&partition.to_string()).copied();
        self.may_have_lost_any(partition)
            .then(|| kept.unwrap_or(Offset::ZERO))
    }

    /// Whether any partition may have lost committed records. One that a client has created beside
    /// the plan may have a single replica.
    fn may_have_lost_any(&self, partition: &TopicPartition) -> bool {
        let mut topics = 0..self.plan.topics.len() as u16;
        if let Some(topic) = topics.find(|one| Plan::topic_name(*one) == partition.topic.as_str()) {
            let partition = partition.partition.get() as u16;
            return self.may_have_lost(PlanPartition { topic, partition });
        }

        let allows = |knobs: &Args| knobs.get("unclean.leader.election.enable").unwrap_or(false);
        let is_asked = self.is_unclean_election_asked || self.plan.knobs.iter().any(allows);
        let is_elected = is_asked && self.elected_uncleanly.contains(&partition.to_string());

        let takes_copy = |hit: Hit| match hit.harm {
            DiskHarm::Corrupted(path) => !is_hint(path) && affects(path, &partition.to_string()),
            DiskHarm::Replaced | DiskHarm::Unmounted => true,
            _ => false,
        };
        let has_lost_copy = self.plan.nodes > 1 && self.hits().any(takes_copy);
        let survives_that = self.is_replicated_like_plan(partition) && self.is_within_promises();
        is_elected || (has_lost_copy && !survives_that) || self.has_recovered_quorum()
    }

    /// Whether `partition` is one of a coordinator, and has as many replicas as the topics of the plan.
    fn is_replicated_like_plan(&self, partition: &TopicPartition) -> bool {
        let has_own_factor = |knobs: &Args| matches!(knobs.find::<u16>(REPLICAS), Ok(Some(_)));
        match partition.topic.as_str() {
            CONSUMER_OFFSETS => !self.plan.knobs.iter().any(has_own_factor),
            topic => topic == TRANSACTION_STATE,
        }
    }

    /// Whether the crash has happened after which an operator gives the cluster a new quorum.
    fn has_recovered_quorum(&self) -> bool {
        let has_crashed = |node| self.effects_on(Machine::Node(node)).any(is_crash);
        self.plan.recovers_quorum() && (0..self.plan.nodes).all(has_crashed)
    }

    /// Whether a replica of the log `name` has lost unsynced records, and too few of the others are
    /// known to be complete (KIP-966).
    fn has_lost_unsynced(&self, name: &str) -> bool {
        let mut brokers = DamagedNodes::default();
        for node in 0..self.plan.nodes {
            if self.may_lack_clean_stop(node) {
                brokers.add_loss(node.into(), DataLoss::Unclean);
            }

            if self.has_lost_bytes(node, name) {
                brokers.add_loss(node.into(), DataLoss::Unsynced);
            }
        }
        brokers.damage(self.plan.shape(false)) >= Damage::UnsyncedLost
    }

    /// Whether a fault has taken or changed bytes that `node` had written to its log `name`.
    pub fn has_lost_bytes(&self, node: u16, name: &str) -> bool {
        self.hits_of(node).any(|hit| match hit.harm {
            DiskHarm::LostUnsynced(path) | DiskHarm::DroppedWrites(path) => {
                log_with(path) == Some(name)
            }
            DiskHarm::Corrupted(path) => affects(path, name),
            DiskHarm::Replaced | DiskHarm::Unmounted => true,
            DiskHarm::Failed | DiskHarm::NoSpace | DiskHarm::Altered(_) => false,
        })
    }

    /// Whether a process of `node` did not stop cleanly, or may have lost the proof that it did.
    pub fn may_lack_clean_stop(&self, node: u16) -> bool {
        let mut effects = self.effects_on(Machine::Node(node));
        effects.any(|effect| !matches!(effect, Effect::Drifted(_) | Effect::JumpedFrom(_)))
            || self.with_stopped_replicas.contains(&node)
            || self
                .with_broken_metadata_logs
                .iter()
                .any(|(own, _)| *own == node)
    }

    /// Whether one of several replicas of the log `name` is corrupted, which the others repair.
    /// Without a name: of any log.
    pub fn is_repairing(&self, name: Option<&str>) -> bool {
        self.is_corrupted(name) && self.plan.repairs_corruption()
    }

    /// Whether the log `name` is among those that have suffered more than Milena promises to survive.
    pub fn is_beyond_promises(&self, name: &str) -> bool {
        match self.damage() {
            Damage::Tolerated => false,
            Damage::Corrupted => self.is_corrupted(Some(name)),
            Damage::UnsyncedLost | Damage::DisksLost => true,
        }
    }

    pub(crate) fn is_corrupted(&self, name: Option<&str>) -> bool {
        let is_corrupted = |hit: Hit| match hit.harm {
            DiskHarm::Corrupted(path) => name.is_none_or(|name| affects(path, name)),
            _ => false,
        };
        self.hits().any(is_corrupted)
    }

    /// Whether synced data of `node` is gone, one of its disks has failed or a replica has stopped, so
    /// that it may need an operator.
    pub fn may_need_operator(&self, node: u16) -> bool {
        let mut faults = self.plan.faults_of_nodes();
        let is_foreseen = faults.any(|fault| {
            fault.node() == node
                && (fault.needs_restart() || fault.data_loss() >= DataLoss::Corruption)
        });

        let mut hits = self.hits_of(node);
        let has_struck = hits.any(|hit| hit.fails() || hit.destroys_synced_data())
            || self.with_stopped_replicas.contains(&node);
        is_foreseen && has_struck
    }

    /// Whether a fault has struck `machine` after which an operator repairs a disk and restarts the
    /// process. All other processes must recover by themselves.
    pub fn needs_restart(&self, machine: Machine) -> bool {
        let mut faults = self.plan.faults.iter();
        let is_foreseen = faults.any(|fault| fault.machine() == machine && fault.needs_restart());

        let has_struck = match machine {
            Machine::Node(node) => {
                self.has_failed_disk(node) || self.with_stopped_replicas.contains(&node)
            }
            _ => self.explains_end_of_instance(machine),
        };
        is_foreseen && has_struck
    }

    /// Whether a fault of the plan has destroyed synced data on some node.
    pub fn has_destroyed_data(&self) -> bool {
        let mut faults = self.plan.faults_of_nodes();
        self.hits().any(|hit| hit.destroys_synced_data())
            && faults.any(|fault| fault.data_loss() >= DataLoss::Corruption)
    }

    /// Whether such a fault has destroyed data on which the log `name` depends.
    pub fn has_destroyed_data_of(&self, name: &str) -> bool {
        let is_replaced = self.hits().any(|hit| *hit.harm == DiskHarm::Replaced);
        self.has_destroyed_data() && (is_replaced || self.is_corrupted(Some(name)))
    }

    /// Whether a disk of `node` has failed an operation, or was missing.
    pub fn has_failed_disk(&self, node: u16) -> bool {
        self.hits_of(node).any(|hit| hit.fails())
    }

    /// Whether a partition may lack a leader until an operator elects one uncleanly. If the log of its
    /// last leader is destroyed, or was on a disk that was left out, no replica is known to have
    /// everything.
    pub fn may_need_election(&self) -> bool {
        let may_leave_out_disk =
            self.plan.disks > 1 && self.hits().any(|hit| hit.fails() || hit.lasts());
        self.plan.nodes > 1 && (self.has_destroyed_data() || may_leave_out_disk)
    }

    /// Whether a replica may stay out of service until an operator repairs it: it is corrupted, or two
    /// log directories have a copy of it.
    pub fn may_need_repair(&self) -> bool {
        let mut nodes = 0..self.plan.node_count();
        let may_be_twice = self.plan.disks > 1 && nodes.any(|node| self.may_need_operator(node));
        self.has_destroyed_data() || may_be_twice
    }

    /// Whether a replica of `tp` may have had committed records that a later leader lacked.
    pub fn may_have_set_aside(&self, tp: PlanPartition) -> bool {
        !self.is_within_promises()
            || self.is_repairing(Some(&tp.to_string()))
            || self.has_recovered_quorum()
            || self.may_have_lost(tp)
    }

    /// How often `node` has lost the disk with its votes.
    pub fn times_votes_were_lost(&self, node: u16) -> usize {
        let first = Plan::disk_path(0);
        let loses_votes = |hit: &Hit| *hit.harm == DiskHarm::Replaced && hit.disk == first;
        self.hits_of(node).filter(loses_votes).count()
    }

    /// Whether another program has changed a checkpoint with the leader epochs of `tp`.
    pub fn has_lost_epochs(&self, tp: PlanPartition) -> bool {
        let checkpoint = format!("{tp}/{LEADER_EPOCH_CHECKPOINT}");
        self.hits().any(|hit| {
            matches!(hit.harm, DiskHarm::Altered(path) | DiskHarm::Corrupted(path) if *path == checkpoint)
        })
    }

    /// Whether a former leader may have answered with old but true data.
    pub fn has_had_two_leaders(&self) -> bool {
        self.has_had_two_leaders && self.plan.may_have_two_leaders()
    }
}

/// What a machine may report about itself. A crash explains none of this.
impl Excuses {
    /// Whether the process number `process` of `node` may end by itself.
    pub fn explains_end(&self, node: u16, process: u64, step: GaveUp) -> bool {
        // A format that has failed leaves a directory that later starts refuse.
        let is_in_time = |hit: &Hit| hit.process == process || step == GaveUp::Starting;
        let mut hits = self.hits_of(node);
        hits.any(|hit| hit.lasts_for_all() || (hit.fails() && is_in_time(&hit)))
            || self.with_broken_metadata_logs.contains(&(node, process))
    }

    /// Whether that process may take its log directory `disk` out of service.
    pub fn explains_failed_directory(&self, node: u16, process: u64, disk: &str) -> bool {
        let mut hits = self.hits_of(node).filter(|hit| hit.disk == disk);
        hits.any(|hit| hit.lasts_for_all() || (hit.fails() && hit.process == process))
    }

    /// Whether `node` may start without its log directory `disk`, whose format may have failed long ago.
    pub fn explains_left_out_directory(&self, node: u16, disk: &str) -> bool {
        let mut hits = self.hits_of(node).filter(|hit| hit.disk == disk);
        hits.any(|hit| hit.lasts_for_all() || hit.fails())
    }

    /// Whether `node` may find its log `name` damaged. No checksum covers the offset and the epoch of
    /// a batch, so a follower may have copied the damage.
    pub fn explains_damage(&self, node: u16, name: &str) -> bool {
        self.hits().any(|hit| match hit.harm {
            DiskHarm::Corrupted(path) if is_hint(path) => false,
            DiskHarm::Corrupted(path) if path.is_empty() || log_with(path) == Some(name) => true,
            DiskHarm::Corrupted(path) | DiskHarm::DroppedWrites(path) => {
                hit.node == node && affects(path, name)
            }
            _ => false,
        })
    }

    /// Whether that process of `node` may find that reads of its log `name` keep failing.
    pub fn explains_unreadable_log(&self, node: u16, process: u64, name: &str) -> bool {
        let has_failed = |hit: &Hit| *hit.harm == DiskHarm::Failed && hit.process == process;
        let mut hits = self.hits_of(node);
        hits.any(|hit| hit.lasts_for(name) || has_failed(&hit))
    }

    /// Whether `node` may be unable to open its log `name`. What a failed operation has left behind
    /// can outlast the process, such as a second copy on another disk.
    pub fn explains_unopened_log(&self, node: u16, name: &str) -> bool {
        let mut effects = self.effects_on(Machine::Node(node));
        effects.any(|effect| *effect == Effect::NoDescriptor)
            || self
                .hits_of(node)
                .any(|hit| hit.fails() || hit.lasts_for(name))
            || self.explains_damage(node, name)
    }

    /// Whether a reader of the topics that begin with `prefix` may get a damaged batch. As in Kafka,
    /// a leader sends its bytes unchecked, until it has found the damage itself.
    pub fn explains_damaged_fetch(&self, prefix: &str) -> bool {
        self.hits().any(|hit| match hit.harm {
            DiskHarm::Corrupted(path) if !is_hint(path) => {
                log_with(path).is_some_and(|log| log.starts_with(prefix))
            }
            _ => false,
        })
    }

    /// Whether an instance of a service may end, and blame its `machine`.
    pub fn explains_end_of_instance(&self, machine: Machine) -> bool {
        self.effects_on(machine).any(|effect| match effect {
            Effect::Disk(_, harm) => !matches!(harm, DiskHarm::LostUnsynced(_)),
            other => *other == Effect::NoDescriptor,
        })
    }
}

/// What clocks may show.
impl Excuses {
    /// By how many parts per million the fastest clock has been too fast.
    pub fn fastest_drift_ppm(&self) -> i64 {
        let drifts = self.strikes.iter().map(|(_, strike)| match strike.effect {
            Effect::Drifted(ppm) => ppm,
            _ => 0,
        });
        drifts.fold(0, i64::max)
    }

    /// The latest time from which the wall clock of `machine` has jumped away, in milliseconds.
    pub fn latest_before_jump_ms(&self, machine: Machine) -> Option<i64> {
        let times = self.effects_on(machine).filter_map(|effect| match effect {
            Effect::JumpedFrom(ms) => Some(*ms),
            _ => None,
        });
        times.max()
    }
}

fn is_crash(effect: &Effect) -> bool {
    *effect == Effect::Crashed
}

/// An offset index only says where to begin a search.
fn is_hint(path: &str) -> bool {
    path.ends_with(".index")
}

/// The name of the log in the directory `dir`, which has a suffix while it is moved or deleted.
pub fn log_in(dir: &str) -> &str {
    let ends_with_index = dir.rsplit('-').next().unwrap_or_default();
    match dir.rsplit_once('.') {
        Some((name, _)) if ends_with_index.parse::<u32>().is_err() => name,
        _ => dir,
    }
}

/// The name of the log that has the file `path`, if it is the file of a log.
fn log_with(path: &str) -> Option<&str> {
    let (dir, _) = path.split_once('/')?;
    Some(log_in(dir))
}

/// Whether the log `name` depends on the file `path`. The journal and the checkpoints serve all logs.
fn affects(path: &str, name: &str) -> bool {
    log_with(path)
        .is_none_or(|own| own == name || own == METADATA_LOG || own.starts_with(REMOTE_METADATA))
}

/// Keeps the excuses of a cluster up to date. Clones share them.
#[derive(Clone)]
pub struct CurrentExcuses {
    world: World,
    /// The excuses, and how many strikes of the world they have taken.
    known: Arc<Mutex<(Arc<Excuses>, usize)>>,
}

impl CurrentExcuses {
    /// Begins with `excuses`, and with the first strike in `world`.
    pub fn new(world: &World, excuses: Excuses) -> CurrentExcuses {
        CurrentExcuses {
            world: world.clone(),
            known: Arc::new(Mutex::new((Arc::new(excuses), 0))),
        }
    }

    /// The excuses at this moment. The pointer changes whenever there is a new fact.
    pub fn now(&self) -> Arc<Excuses> {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let (excuses, taken) = &mut *known;
        for strike in self.world.strikes_after(*taken) {
            *taken += 1;
            Arc::make_mut(excuses).add_strike(strike);
        }
        excuses.clone()
    }

    /// Takes note of `circumstance`.
    pub fn note(&self, circumstance: Circumstance) {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if !known.0.has(&circumstance) {
            Arc::make_mut(&mut known.0).add(circumstance);
        }
    }

    /// Takes `damage` for granted from now on, because the author of a scenario gives up promises.
    pub fn assume(&self, damage: Damage) {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::make_mut(&mut known.0).assumed = damage;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const T0: PlanPartition = PlanPartition {
        topic: 0,
        partition: 0,
    };

    fn planned(nodes: u16, lines: &str) -> Excuses {
        let text = format!("milena-plan form=2\nworld seed=0 nodes={nodes}\n{lines}");
        Excuses::none(&text.parse().unwrap())
    }

    /// Adds a strike at the first process of `node`.
    fn strike(excuses: &mut Excuses, node: u16, effect: Effect) {
        excuses.add_strike(Strike {
            at: Duration::ZERO,
            machine: Plan::node_name(node),
            process: 1,
            effect,
        });
    }

    fn of_disk(harm: DiskHarm) -> Effect {
        Effect::Disk(Plan::disk_path(0), harm)
    }

    fn corrupted(path: &str) -> Effect {
        of_disk(DiskHarm::Corrupted(path.to_owned()))
    }

    #[test]
    fn a_fault_excuses_nothing_before_it_strikes() {
        let mut excuses = planned(1, "topic\nfault at_us=1 kind=rot which=0");
        assert_eq!(excuses.damage(), Damage::Tolerated);

        strike(&mut excuses, 0, corrupted("t0-0/0.log"));
        assert_eq!(excuses.damage(), Damage::Corrupted);
        assert!(excuses.is_beyond_promises("t0-0") && !excuses.is_beyond_promises("t0-1"));
    }

    #[test]
    fn an_operator_is_needed_only_after_a_strike() {
        let mut excuses = planned(3, "topic partitions=2\nfault at_us=1 kind=rot which=0");
        assert!(!excuses.may_need_election() && !excuses.may_need_repair());
        assert!(!excuses.may_have_set_aside(T0));

        strike(&mut excuses, 1, of_disk(DiskHarm::Failed));
        assert!(excuses.has_failed_disk(1) && !excuses.has_failed_disk(0));
        assert!(!excuses.may_need_election() && !excuses.may_need_repair());

        strike(&mut excuses, 0, corrupted("t0-0/0.log"));
        assert!(excuses.may_need_election() && excuses.may_need_repair());
        assert!(excuses.may_have_set_aside(T0));
        assert!(!excuses.may_have_set_aside(PlanPartition { partition: 1, ..T0 }));
    }

    #[test]
    fn a_script_that_corrupts_a_file_keeps_its_promises() {
        let mut excuses = planned(1, "topic");
        strike(&mut excuses, 0, corrupted("t0-0/0.log"));
        assert!(excuses.is_within_promises());
    }

    #[test]
    fn corruption_excuses_only_the_logs_that_depend_on_the_file() {
        let mut excuses = planned(3, "topic\nfault at_us=1 kind=rot which=0");
        strike(&mut excuses, 0, corrupted("t0-0.abc-future/0.log"));
        strike(&mut excuses, 0, corrupted("t1-0/0.index"));
        assert!(excuses.is_within_promises());
        assert!(excuses.is_repairing(Some("t0-0")) && !excuses.is_repairing(Some("t0-1")));
        assert!(excuses.explains_damage(0, "t0-0") && !excuses.explains_damage(0, "t1-0"));

        strike(&mut excuses, 0, corrupted("journal"));
        assert!(excuses.is_repairing(Some("t0-1")));
    }

    #[test]
    fn a_lazy_topic_loses_records_only_where_a_power_loss_took_some() {
        let lost = |path: &str| of_disk(DiskHarm::LostUnsynced(path.to_owned()));
        let lines = "topic flush.messages=100\nfault at_us=1 kind=power down_us=1\n\
                     fault at_us=1 kind=kill down_us=1 node=1";
        let mut excuses = planned(3, lines);
        strike(&mut excuses, 0, lost("t0-0/0.log"));
        assert!(!excuses.may_have_lost(T0), "the others are complete");

        strike(&mut excuses, 1, Effect::Crashed);
        assert!(excuses.may_have_lost(T0));
        assert!(!excuses.may_have_lost(PlanPartition { partition: 1, ..T0 }));
    }

    #[test]
    fn an_unclean_election_excuses_a_loss_only_if_somebody_has_asked_for_it() {
        let after_election = |lines| {
            let mut excuses = planned(3, lines);
            assert!(!excuses.may_have_lost(T0));
            excuses.add(Circumstance::ElectedUncleanly(T0.to_string()));
            excuses.may_have_lost(T0)
        };
        assert!(after_election("topic unclean.leader.election.enable=true"));
        assert!(!after_election("topic"));
    }

    #[test]
    fn a_failed_operation_explains_only_the_failure_of_its_disk_in_its_process() {
        let first = Plan::disk_path(0);
        let mut excuses = planned(3, "topic");
        strike(&mut excuses, 0, of_disk(DiskHarm::Failed));

        assert!(excuses.explains_failed_directory(0, 1, &first));
        assert!(!excuses.explains_failed_directory(0, 2, &first));
        assert!(!excuses.explains_failed_directory(1, 1, &first));
        assert!(!excuses.explains_failed_directory(0, 1, &Plan::disk_path(1)));
        assert!(!excuses.explains_damage(0, "t0-0"));

        assert!(excuses.explains_end(0, 1, GaveUp::Running));
        assert!(!excuses.explains_end(0, 2, GaveUp::Running));
    }

    #[test]
    fn only_a_node_whose_disk_has_failed_is_restarted() {
        let fault = "kind=file-fault file=segment op=write harm=eio times=1";
        let lines = format!("topic\nfault at_us=1 node=0 {fault}\nfault at_us=1 node=1 {fault}");
        let mut excuses = planned(3, &lines);
        strike(&mut excuses, 1, of_disk(DiskHarm::Failed));

        assert!(!excuses.needs_restart(Machine::Node(0)));
        assert!(excuses.needs_restart(Machine::Node(1)));
    }

    #[test]
    fn a_corrupted_journal_explains_damage_only_on_its_own_node() {
        let mut excuses = planned(3, "topic");
        strike(
            &mut excuses,
            0,
            of_disk(DiskHarm::Corrupted(".milena-journal".to_owned())),
        );

        assert!(excuses.explains_damage(0, "t0-0"));
        assert!(!excuses.explains_damage(1, "t0-0"));
    }

    #[test]
    fn a_corrupted_log_explains_no_bad_news_of_other_logs_or_of_its_node() {
        let first = Plan::disk_path(0);
        let mut excuses = planned(3, "topic partitions=2\nfault at_us=1 kind=rot which=0");
        strike(&mut excuses, 0, corrupted("t0-0/0.log"));

        assert!(excuses.explains_unopened_log(0, "t0-0") && excuses.has_destroyed_data_of("t0-0"));
        assert!(!excuses.explains_unopened_log(0, "t0-1"));
        assert!(!excuses.explains_unreadable_log(0, 1, "t0-1"));
        assert!(!excuses.has_destroyed_data_of("t0-1"));
        assert!(!excuses.explains_failed_directory(0, 1, &first));
        assert!(!excuses.explains_end(0, 2, GaveUp::Starting));

        strike(&mut excuses, 0, corrupted("__cluster_metadata-0/0.log"));
        assert!(excuses.explains_end(0, 2, GaveUp::Starting));
    }

    #[test]
    fn an_unregistration_beside_a_lost_disk_excuses_only_an_election_by_the_operator() {
        let mut excuses = planned(3, "topic\nfault at_us=1 kind=replaced-disk down_us=1");
        excuses.add(Circumstance::Unregistered);
        assert!(!excuses.may_lack_eligible_replica(T0));

        strike(&mut excuses, 0, of_disk(DiskHarm::Replaced));
        excuses.add(Circumstance::ElectedUncleanly(T0.to_string()));
        assert!(excuses.may_lack_eligible_replica(T0) && !excuses.may_have_lost(T0));

        excuses.add(Circumstance::GivenUp(T0.to_string()));
        assert!(excuses.may_have_lost(T0));
    }

    #[test]
    fn retention_excuses_only_the_records_that_it_has_deleted() {
        let after_deletion = |lines| {
            let mut excuses = planned(1, lines);
            assert_eq!(excuses.expired_below(T0), Offset::ZERO);
            excuses.add(Circumstance::Starts(T0.to_string(), Offset(7)));
            excuses.add(Circumstance::Starts(T0.to_string(), Offset(5)));
            excuses.expired_below(T0)
        };
        assert_eq!(after_deletion("topic retention.ms=100"), Offset(7));
        assert_eq!(after_deletion("topic"), Offset::ZERO);
    }

    #[test]
    fn only_a_disk_that_was_busy_may_seem_so_and_only_for_a_while() {
        let mut excuses = planned(3, "topic");
        excuses.add(Circumstance::BusyDisk(0, Duration::from_secs(10)));

        assert_eq!(excuses.may_seem_busy_until(0), Duration::from_secs(42));
        assert_eq!(excuses.may_seem_busy_until(1), Duration::ZERO);
    }

    #[test]
    fn a_power_loss_explains_no_bad_news() {
        let mut excuses = planned(1, "topic");
        let torn = DiskHarm::LostUnsynced("t0-0/0.log".to_owned());
        strike(&mut excuses, 0, Effect::Crashed);
        strike(&mut excuses, 0, of_disk(torn));

        assert!(!excuses.explains_end(0, 2, GaveUp::Starting));
        assert!(!excuses.explains_damage(0, "t0-0"));
        assert!(!excuses.explains_unopened_log(0, "t0-0"));
    }
}
