//! Finds the work that waits in a cluster, for the check `starvation`. It only reads, and never
//! waits for a node, so it does not change the run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_broker::{Hosted, Partition, Snapshot, Standing};
use milena_metadata::{ConfigResource, Image, Partition as Registration};
use milena_types::{Isolation, NodeId, Offset};

use super::wait::POLL_INTERVAL;
use crate::cluster::Cluster;
use crate::observation::{Awaited, TierMode};
use crate::oracle::direct::STARVATION;
use crate::oracle::progress::disruptions::Wait;
use crate::oracle::progress::starvation::{Backlog, Party};
use crate::oracle::progress::turns::Turns;
use crate::plan::{Args, Plan, PlanPartition, ReaderKind};
use crate::workload::{READER_TIMEOUT, RunContext};

/// How often the cluster is looked at.
pub(super) const INTERVAL: Duration = Duration::from_millis(250);
/// How much later than its pace a backlog must be to hold up the last restart.
const SUSPICIOUS: Duration = Duration::from_millis(750);
/// How long that restart waits for it, beside its own backoff.
const PATIENCE: Duration = Duration::from_secs(15);

// Kafka's defaults, if a plan does not set them.
const RETENTION_INTERVAL: Duration = Duration::from_secs(300);
const FIRST_RETENTION: Duration = Duration::from_secs(30);
const FETCH_BACKOFF: Duration = Duration::from_secs(1);
const FETCH_TIMEOUT: Duration = Duration::from_secs(30);
const COPY_RATE: &str = "remote.log.manager.copy.max.bytes.per.second";
const TIER_INTERVAL: Duration = Duration::from_secs(30);
const TIER_BACKOFF: Duration = Duration::from_secs(30);

/// Notes the work that waits now, and judges what has not moved for too long.
pub(super) fn judge_backlogs(context: &RunContext) {
    let cluster = &context.cluster;
    if context.progress.readers_end() || !cluster.excuses.now().is_within_promises() {
        return;
    }

    let now = cluster.world.now();
    let replicas = replicas_in_service(cluster);
    let all = context.judge.with_turns(|turns| {
        let mut survey = Survey {
            context,
            turns,
            found: Vec::new(),
        };
        for replica in &replicas {
            survey.look_at(replica, &replicas);
        }
        survey.found
    });

    let late = context.stalls.with_backlogs(|backlogs| {
        backlogs.note(now, all);
        Vec::from_iter(backlogs.late(now).map(|(one, since)| (one.clone(), since)))
    });
    if late.is_empty() {
        context.judge.check(&STARVATION, Ok(()));
    }
    for (backlog, since) in late {
        let stall = context.stalls.measure(&wait_of(cluster, &backlog, since));
        let result = backlog.check(stall.unexplained, stall.limit);
        context.judge.check(&STARVATION, result);
    }
}

/// Waits until every backlog that seems stuck has moved, or was judged. A restart would free it.
pub(super) async fn let_backlogs_move(context: &RunContext) {
    let world = &context.cluster.world;
    let began = world.now();
    let is_stuck = |(backlog, since): (&Backlog, Duration)| {
        // A follower may be excused for two lost fetches. The run must outlast that to judge it.
        let excused = match backlog.party {
            Party::Follower(_) => 2 * fetch_timeout(context.cluster.plan()),
            _ => Duration::ZERO,
        };
        since + backlog.pace + SUSPICIOUS < began
            && world.now() < began + backlog.backoff + excused + PATIENCE
    };

    let stalls = &context.stalls;
    while stalls.with_backlogs(|backlogs| backlogs.late(began).any(is_stuck)) {
        world.sleep(POLL_INTERVAL).await;
    }
}

fn fetch_timeout(plan: &Plan) -> Duration {
    plan.longest("replica.socket.timeout.ms", FETCH_TIMEOUT)
}

/// The wait of a client that the same faults would explain.
fn wait_of(cluster: &Cluster, backlog: &Backlog, since: Duration) -> Wait {
    let plan = cluster.plan();
    let for_records = PlanPartition::named(&backlog.partition).map(Awaited::Record);
    let what = match backlog.party {
        // They keep their state in other partitions.
        Party::Queue(_) | Party::Tiering => Awaited::Transaction,
        _ => for_records.unwrap_or(Awaited::Transaction),
    };

    let (machine, timeout) = match backlog.party {
        Party::Consumer(index) => {
            let client = plan.readers[usize::from(index)].client;
            (cluster.client(client.into()).index(), READER_TIMEOUT)
        }
        Party::Follower(_) => (cluster.node.index(), fetch_timeout(plan)),
        _ => (cluster.node.index(), Duration::ZERO),
    };

    Wait {
        what,
        machine,
        timeout,
        from: since,
        to: cluster.world.now(),
    }
}

/// A replica in service, on a node that runs.
struct Replica {
    node: NodeId,
    machine: usize,
    incarnation: u64,
    /// Whether all links between its node and the others are open.
    is_connected: bool,
    snapshot: Arc<Snapshot>,
    partition: Arc<Partition>,
    standing: Standing,
}

fn replicas_in_service(cluster: &Cluster) -> Vec<Replica> {
    let machines = cluster.node_machines();
    let mut replicas = Vec::new();
    for member in cluster.members() {
        let Cluster { world, node, .. } = &member;
        let works = !node.is_silent() && !member.is_stopping();
        let Some(broker) = member.broker().filter(|_| works) else {
            continue;
        };
        let is_cut = |other| world.is_blocked(node, other) || world.is_blocked(other, node);
        let is_connected = !machines.iter().any(is_cut);

        let snapshot = broker.snapshot_now();
        for hosted in snapshot.hosted.values() {
            if let Hosted::Online(partition) = hosted
                && !partition.is_out_of_service()
            {
                replicas.push(Replica {
                    node: member.node_id(),
                    machine: node.index(),
                    incarnation: node.incarnation(),
                    is_connected,
                    snapshot: snapshot.clone(),
                    partition: partition.clone(),
                    standing: partition.standing(),
                });
            }
        }
    }
    replicas
}

struct Survey<'a> {
    context: &'a RunContext,
    turns: &'a Turns,
    found: Vec<Backlog>,
}

impl Survey<'_> {
    fn plan(&self) -> &Plan {
        self.context.cluster.plan()
    }

    fn look_at(&mut self, replica: &Replica, all: &[Replica]) {
        self.add_maintenance(replica);

        // A broker that is cut off may only believe that it leads.
        let id = replica.partition.id;
        if replica.standing.leads.is_none() || !replica.is_connected {
            return;
        }
        let Some(registered) = replica.snapshot.image.partition(id.topic_id, id.partition) else {
            return;
        };

        let is_follower = |other: &&Replica| other.partition.id == id && other.node != replica.node;
        for follower in all.iter().filter(is_follower) {
            self.add_follower(replica, follower, registered);
        }
        self.add_queues(replica);

        let named = PlanPartition::named(&replica.partition.name);
        if let Some(tp) = named.filter(|tp| usize::from(tp.topic) < self.plan().topics.len()) {
            self.add_consumers(replica, tp, all);
            self.add_tiering(replica, tp);
        }
    }

    fn add(&mut self, party: Party, of: &Replica, position: u64, pace: Duration) -> &mut Backlog {
        self.found.push(Backlog {
            party,
            partition: of.partition.name.clone(),
            position,
            pace,
            backoff: Duration::ZERO,
        });
        self.found.last_mut().expect("it was just added")
    }

    /// Retention and the cleaner always have work, since they must look at each log.
    fn add_maintenance(&mut self, replica: &Replica) {
        let Replica { node, machine, .. } = *replica;
        let id = replica.partition.id;
        let Some(settings) = replica.snapshot.settings.get(&id.topic_id) else {
            return;
        };
        if settings.deletes_nothing {
            return;
        }

        if settings.cleanup_policy.delete && !settings.tiering.is_enabled {
            let plan = self.plan();
            let interval = plan.longest("log.retention.check.interval.ms", RETENTION_INTERVAL);
            let first = plan.longest("log.initial.task.delay.ms", FIRST_RETENTION);
            let turns = self.turns.of_retention(machine, id) + replica.incarnation;
            self.add(Party::Retention(node), replica, turns, interval.max(first));
        }

        let cleaner = replica.snapshot.config.cleaner;
        if settings.cleanup_policy.compact && cleaner.enabled {
            // A cleaning reads its log twice and writes it once. All cleanings share the rate.
            let bytes = 3 * self.turns.largest_cleaning(machine) * cleaner.threads as u64;
            let cleaning =
                Duration::from_secs_f64(bytes as f64 / cleaner.bytes_per_second.max(1.0));
            let turns = self.turns.of_cleaner(machine, id) + replica.incarnation;
            let pace = cleaner.backoff * 2 + cleaning;
            self.add(Party::Cleaner(node), replica, turns, pace);
        }
    }

    fn add_follower(&mut self, leader: &Replica, follower: &Replica, registered: &Registration) {
        let image = &leader.snapshot.image;
        let is_expected = follower.is_connected && registered.replicas.contains(&follower.node);
        if !is_expected || registered.isr.contains(&follower.node) || is_throttled(image) {
            return;
        }

        let pace = self
            .plan()
            .longest("replica.fetch.backoff.ms", FETCH_BACKOFF);
        let end = follower.standing.log_end.offset();
        let position = end.get() as u64 + follower.incarnation;
        if end < leader.standing.high_watermark.offset() {
            self.add(Party::Follower(follower.node), leader, position, pace);
        }
    }

    fn add_queues(&mut self, leader: &Replica) {
        let now = self.context.cluster.world.now();

        // The jobs may be in the store, and a call to it that hangs ends only with its timeout.
        let settings = leader.snapshot.settings.get(&leader.partition.id.topic_id);
        let is_tiered = settings.is_some_and(|settings| settings.tiering.is_enabled);
        if is_tiered && now < self.context.cluster.bucket().hangs_until() {
            return;
        }

        let broker = (leader.node, leader.machine);
        for (group, turns) in self.turns.asking_groups(broker, leader.partition.id, now) {
            // An open transaction may keep the other groups waiting.
            let isolation = leader.snapshot.group_config(&group).share.isolation_level;
            let end = leader.standing.high_watermark.offset();
            if isolation == Isolation::ReadUncommitted
                && turns.available.is_some_and(|first| first < end)
            {
                let party = Party::Queue(group.to_string());
                self.add(party, leader, turns.count, INTERVAL * 4);
            }
        }
    }

    fn add_consumers(&mut self, leader: &Replica, tp: PlanPartition, all: &[Replica]) {
        let RunContext {
            cluster, progress, ..
        } = self.context;
        let plan = cluster.plan();
        let partitions = u32::from(plan.topics[usize::from(tp.topic)].partitions);
        let end = leader.standing.high_watermark.offset();

        let topic_id = leader.partition.id.topic_id;
        let leaders = all
            .iter()
            .filter(|replica| replica.standing.leads.is_some() && replica.is_connected);
        let mut led = BTreeSet::from_iter(leaders.map(|replica| replica.partition.id));
        led.retain(|id| id.topic_id == topic_id);
        let has_all_leaders = led.len() >= partitions as usize;

        for (index, reader) in (0..).zip(&plan.readers) {
            // A consumer that asks each partition in turn waits for one that has no leader.
            let follows = match reader.kind {
                ReaderKind::Tail => has_all_leaders,
                ReaderKind::Session => true,
                ReaderKind::Reread | ReaderKind::Offsets => false,
            };
            let is_behind = end > plan.first_offset() && !progress.has_reached(index, tp, end);
            if !follows || reader.topic != tp.topic || !is_behind {
                continue;
            }

            // It may ask each partition in turn, and learn at its first turn that records are gone.
            let poll =
                Duration::from_millis(reader.wait_ms) + Duration::from_micros(reader.pause_us);
            let steps = progress.steps(index, tp) + progress.resets(index, tp);
            let pace = poll * partitions * 2;
            self.add(Party::Consumer(index), leader, steps.into(), pace);
        }
    }

    fn add_tiering(&mut self, leader: &Replica, tp: PlanPartition) {
        let Some(state) = self.turns.tiers.get(&tp) else {
            return;
        };
        let Some(log) = state
            .leader
            .filter(|_| state.settings.mode == TierMode::Copying)
        else {
            return;
        };

        let ends = state.stored.iter().filter_map(|segment| segment.end);
        let copied_to = ends.fold(log.log_start, Offset::max);
        if copied_to >= log.active_base || log.active_base > leader.standing.high_watermark.offset()
        {
            return;
        }

        // A call that hangs keeps its copier, which may be the only one.
        let cluster = &self.context.cluster;
        if cluster.world.now() < cluster.bucket().hangs_until() {
            return;
        }

        // Each error of the store lets the leader back off anew.
        let position = copied_to.get() as u64 + cluster.bucket().stats().errors;
        let plan = self.plan();
        let pace = plan.longest("remote.log.manager.task.interval.ms", TIER_INTERVAL);
        let backoff = plan.longest("remote.log.manager.task.retry.backoff.max.ms", TIER_BACKOFF);

        let backoff = backoff + self.turn_at_copy_rate();
        self.add(Party::Tiering, leader, position, pace).backoff = backoff;
    }

    /// All partitions share the rate of copies and take turns. So one may wait for the largest segment of
    /// each other one, and for one that was deleted since.
    fn turn_at_copy_rate(&self) -> Duration {
        let rate_of = |knobs: &Args| knobs.get::<u64>(COPY_RATE).ok();
        let Some(rate) = self.plan().knobs.iter().filter_map(rate_of).min() else {
            return Duration::ZERO;
        };

        let bucket = self.context.cluster.bucket();
        let mut largest: BTreeMap<String, u64> = BTreeMap::new();
        for key in bucket.keys() {
            let (partition, _) = key.rsplit_once('/').unwrap_or_default();
            let bytes = bucket.contents(&key).map_or(0, |object| object.len());
            let known = largest.entry(partition.to_owned()).or_default();
            *known = (*known).max(bytes as u64);
        }

        let bytes = bucket.largest_write() + largest.values().sum::<u64>();
        Duration::from_secs_f64(bytes as f64 / rate.max(1) as f64)
    }
}

/// Whether a broker limits the rate at which replicas catch up.
fn is_throttled(image: &Image) -> bool {
    image.configured(ConfigResource::BROKER).any(|name| {
        let broker = ConfigResource {
            kind: ConfigResource::BROKER,
            name: name.to_owned(),
        };
        let mut keys = image.overrides(&broker).keys();
        keys.any(|key| key.ends_with(".replication.throttled.rate"))
    })
}

#[cfg(test)]
mod tests {
    use milena_sim_cluster::run::{detail, options_of, rule_of};
    use milena_world::run_with;

    use super::*;
    use crate::run::{How, Tallies, drive};

    /// The failure of a run in which each `task` of `machine` stands still from `from_ms` on, although
    /// no fault holds it. The plans end with a restart, which frees a node's task.
    fn failure_without(
        machine: &'static str,
        task: &'static str,
        from_ms: u64,
        lines: &str,
    ) -> String {
        let plan: Plan = format!("milena-plan form=2\n{lines}\n").parse().unwrap();
        let result = run_with(options_of(&plan, false), move |world| async move {
            let run = drive(world.clone(), plan, How::default(), Tallies::default());
            let stuck = async {
                world.sleep(Duration::from_millis(from_ms)).await;
                let node = world.node(machine);
                let process = node.incarnation();

                let mut held = Vec::new();
                while node.incarnation() == process {
                    held.push(node.hold_in_wait(move |name| name == task).await);
                }
                drop(held);
                std::future::pending::<()>().await;
            };
            milena_runtime::select! {
                () = run => {}
                () = stuck => {}
            }
        });

        let failure = result.failure.expect("the run fails");
        assert_eq!(rule_of(&failure), "starvation", "{failure}");
        detail(&failure)
    }

    const ALONE: &str = "world seed=1 safety_ms=3000 last=kill\nproducer records=60 pause_us=90000";

    #[test]
    fn a_retention_that_only_a_restart_would_free_is_reported() {
        let knobs = "knobs log.retention.check.interval.ms=100 log.initial.task.delay.ms=0";
        let failure = failure_without(
            "n1",
            "retention",
            1_500,
            &format!("{ALONE}\n{knobs}\ntopic"),
        );
        assert!(
            failure.contains("retention of broker 1 passes over t0-0"),
            "{failure}"
        );
    }

    #[test]
    fn a_cleaner_that_stands_still_is_reported() {
        let lines = "knobs log.cleaner.backoff.ms=100\ntopic\nact at_us=0 client=0 kind=compact keys=3 \
                     records=50 tombstones=0 segment_bytes=500 retention_ms=1000 dirty=0 \
                     pause_us=50000 delivery_ms=20000";
        let failure = failure_without("n1", "log-cleaner", 1_000, &format!("{ALONE}\n{lines}"));
        assert!(
            failure.contains("cleaner of broker 1 passes over"),
            "{failure}"
        );
    }

    #[test]
    fn tiering_that_stands_still_is_reported() {
        let lines = "knobs milena.remote.storage.url=s3://tier/cluster \
                     remote.log.manager.task.interval.ms=100 \
                     rlmm.config.remote.log.metadata.topic.num.partitions=1 \
                     rlmm.config.remote.log.metadata.topic.replication.factor=1 \
                     rlmm.config.remote.log.metadata.topic.min.isr=1\n\
                     topic remote.storage.enable=true internal.segment.bytes=600";
        let failure = failure_without("n1", "tier-partition", 1_000, &format!("{ALONE}\n{lines}"));
        assert!(
            failure.contains("no segment of t0-0 is copied"),
            "{failure}"
        );
    }

    #[test]
    fn a_consumer_that_stands_still_is_reported() {
        let failure = failure_without("c0", "read", 1_000, &format!("{ALONE}\ntopic\nreader"));
        assert!(
            failure.contains("consumer 0 gets no record of t0-0"),
            "{failure}"
        );
    }

    #[test]
    fn a_follower_that_stands_still_is_reported() {
        let lines = "world seed=1 nodes=3 safety_ms=12000 last=kill\n\
                     knobs replica.lag.time.max.ms=600 replica.fetch.wait.max.ms=200\n\
                     topic partitions=3\nproducer records=120 pause_us=190000";
        let failure = failure_without("n2", "replica-fetcher", 6_000, lines);
        assert!(
            failure.contains("broker 2 copies no record of t0-"),
            "{failure}"
        );
    }
}
