//! Lets the same incident strike two new clusters side by side: one that sidelines sick replicas,
//! and one that waits as Kafka does. Acting must not lengthen the outage of any writer by more than
//! a session, nor lose a record that waiting keeps. This comes after all other checks.

use std::collections::BTreeSet;
use std::error::Error;
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use milena_client::{
    Acks, Client, ClientConfig, FetchOptions, HostPort, Producer, ProducerConfig, ProducerRecord,
    RpcConfig,
};
use milena_metadata::Verdict;
use milena_runtime::sync::oneshot;
use milena_runtime::{Lane, Runtime};
use milena_types::{Offset, PartitionIndex, TopicName};
use milena_wire::Str;
use milena_wire::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use milena_world::{DiskProfile, Ratio, Stream};

use crate::cluster::Cluster;
use crate::oracle::direct::{EARLY_ACTION, LONE_RECORDS};
use crate::plan::PORT;
use crate::plan::typed::{arguments, words};
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "incident",
    what: "at the end of a run without faults, lets two faults strike two new clusters, of which one \
           sidelines nothing. `first_on` and `second_on` count from the broker with the active controller",
    ..performed_by!(run)
};

const TOPIC: &str = "orders";
/// So many brokers have replicas, and each leads one partition.
const BROKERS: usize = 3;
const SECOND: Duration = Duration::from_secs(1);
/// Longer than the 45 s after which a leader of Kafka drops a follower at the latest.
const INCIDENT_TIME: Duration = Duration::from_secs(50);
/// For how long writers go on after the repair.
const AFTERMATH: Duration = Duration::from_secs(15);
/// The time for a cluster to start, and to be whole again.
const TIMEOUT: Duration = Duration::from_secs(120);
const WRITE_INTERVAL: Duration = Duration::from_millis(400);
const LOOK_INTERVAL: Duration = Duration::from_millis(100);
const PACKET_BYTES: usize = 1_400;

words! {
    /// What happens to a broker until the end of the incident.
    Trouble {
        /// No call to its disks ends.
        HungDisk = "hung-disk",
        /// Each sync takes about a second.
        SlowDisk = "slow-disk",
        /// Its disks have no free byte.
        FullDisk = "full-disk",
        /// The threads of its data lane are blocked.
        Blocked = "blocked",
        /// Its large packets to other nodes are lost.
        LargePackets = "large-packets",
        /// Other nodes lose their connections with it, and their new ones get no answer.
        Unreachable = "unreachable",
        /// Nothing passes between it and the next broker.
        CutLink = "cut-link",
        /// Nothing passes between it and any other node.
        Isolated = "isolated",
        /// Its process does not run.
        Paused = "paused",
        /// Its process ends.
        Killed = "killed",
        /// No node finds the address of another one.
        NamesGone = "names-gone",
        /// For other nodes, its name leads to a machine on which nothing listens.
        StaleName = "stale-name",
        /// It refuses new connections, and keeps the open ones.
        RefusesNew = "refuses-new",
        /// It does not answer new connections, and keeps the open ones.
        IgnoresNew = "ignores-new",
        /// Nothing.
        Nothing = "none",
    }
}

arguments! {
    pub(crate) struct Incident {
        first_on: usize,
        second_on: usize,
        gap_ms: u64,
        min_isr: u16,
        acks_1: bool,
        first: Trouble,
        second: Trouble,
    }
}

type Checked<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// One of the two clusters.
struct Twin {
    cluster: Cluster,
    runtime: Runtime,
    /// The brokers with replicas. The first one has the active controller, if any of them has.
    brokers: Vec<Cluster>,
    /// When a broker first heard that any is sidelined, or must hand a partition over.
    first_action: Arc<OnceLock<Duration>>,
}

/// What the writer of one partition has seen.
struct Written {
    acks: Acks,
    partition: PartitionIndex,
    /// The times in which it waited for an answer, or for its next attempt after a refusal.
    waits: Vec<Range<Duration>>,
    acknowledged: BTreeSet<String>,
}

impl Written {
    /// How long it has waited from `since` on, in all.
    fn outage_since(&self, since: Duration) -> Duration {
        let waits = self.waits.iter();
        waits
            .map(|wait| wait.end.saturating_sub(wait.start.max(since)))
            .sum()
    }
}

impl Incident {
    /// Any incident.
    pub(crate) fn draw(random: &mut Stream) -> Incident {
        let mut any = |count: usize| random.below(count as u64) as usize;
        Incident {
            first_on: any(BROKERS),
            second_on: any(BROKERS),
            gap_ms: [0, 2_000, 5_000, 15_000][any(4)],
            min_isr: [1, 2, 2][any(3)],
            acks_1: any(2) == 0,
            first: Trouble::ALL[any(Trouble::ALL.len() - 1)],
            second: Trouble::ALL[any(Trouble::ALL.len())],
        }
    }

    fn cuts_link(&self) -> bool {
        [self.first, self.second].contains(&Trouble::CutLink)
    }

    /// Whether a leader may be replaced without being asked. What that costs depends on its moment.
    fn may_fence(&self) -> bool {
        let silences = |trouble| {
            matches!(
                trouble,
                Trouble::CutLink | Trouble::Isolated | Trouble::Paused | Trouble::Killed
            )
        };
        silences(self.first) || silences(self.second)
    }
}

async fn run(context: RunContext, runtime: Runtime, incident: Incident) {
    // A hunt or a shrinker may have changed the plan. The two clusters would inherit its faults' excuses.
    let plan = context.cluster.plan();
    if usize::from(plan.nodes) < BROKERS || !plan.faults.is_empty() {
        return;
    }

    // What a retired cluster does is no longer counted.
    context.cluster.did(OPERATION.name);
    context.cluster.retire();
    context.cluster.nodes().for_each(|node| node.take_down());
    if let Err(error) = compare(&context, &runtime, incident).await {
        context.judge.check(&EARLY_ACTION, Err(error.to_string()));
    }
}

async fn compare(context: &RunContext, runtime: &Runtime, incident: Incident) -> Checked {
    let world = &context.cluster.world;
    let mut twins = [
        Twin::start(context, runtime, "acts", ""),
        Twin::start(context, runtime, "waits", "milena.replica.sick.time.ms=-1"),
    ];
    for twin in &mut twins {
        twin.create_topic(incident.min_isr).await?;
    }

    // Each writer has its connections before the incident.
    let begin = world.now() + 3 * SECOND;
    let end = begin + INCIDENT_TIME;
    let writers = twins
        .each_ref()
        .map(|twin| twin.start_writers(incident.acks_1, end + AFTERMATH));

    let mut before = BeforeFirstAction::default();
    let second_at = begin + Duration::from_millis(incident.gap_ms).min(INCIDENT_TIME);
    for (at, trouble, victim) in [
        (begin, incident.first, incident.first_on),
        (second_at, incident.second, incident.second_on),
    ] {
        before.watch_until(&twins, at).await;
        for twin in &twins {
            twin.strike(trouble, victim);
        }
    }
    before.watch_until(&twins, end).await;

    // A broker with a cut link is fenced only if the election has put the controller behind that link.
    let [acting, waiting] = &twins;
    let controllers = acting.controller().zip(waiting.controller());
    let differ_by_election = incident.cuts_link()
        && controllers.is_some_and(|(one, other)| one != other)
        && acting.fenced() != waiting.fenced();

    let has_acted = acting.first_action.get().is_some();
    twins.iter().for_each(Twin::repair);

    let [of_acting, of_waiting] = writers;
    for (one, other) in of_acting.into_iter().zip(of_waiting) {
        let (one, other) = (one.await?, other.await?);
        let writer = format!(
            "a writer with acks {:?} to partition {}",
            one.acks, one.partition
        );

        // Before an action, the two clusters differ only by chance, as in who wins an election.
        let since = acting.first_action.get().copied().unwrap_or(Duration::MAX);
        let outage = one.outage_since(since);
        let usual_outage = other.outage_since(since);
        let has_grown = outage > usual_outage + context.cluster.plan().session();
        let message = format!(
            "from the first action on, {writer} waits for {outage:.1?}, and for \
             {usual_outage:.1?} if nothing is sidelined"
        );
        world.note("incident", &message);
        if !differ_by_election && !before.with_other_leaders.contains(&one.partition) {
            context
                .judge
                .check(&EARLY_ACTION, (!has_grown).then_some(()).ok_or(message));
        }

        let lost = acting.count_lost(&one).await?;
        // A controller that takes no new connections fences the others, without any sidelining.
        let was_only_fenced = !has_acted && before.with_fenced_leader.contains(&one.partition);
        let may_lose = one.acks == Acks::Leader
            && (incident.may_fence() || was_only_fenced || waiting.count_lost(&other).await? > 0);
        let message = format!("{lost} acknowledged records of {writer} have left their topic");
        context.judge.check(
            &LONE_RECORDS,
            (lost == 0 || may_lose).then_some(()).ok_or(message),
        );
    }
    Ok(())
}

/// What has happened before the first action, and so cannot be its effect.
#[derive(Default)]
struct BeforeFirstAction {
    /// The partitions that had different leaders in the two clusters at the last look.
    with_other_leaders: BTreeSet<PartitionIndex>,
    /// The partitions whose first leader was ever fenced in the cluster that sidelines.
    with_fenced_leader: BTreeSet<PartitionIndex>,
}

impl BeforeFirstAction {
    async fn watch_until(&mut self, [acting, waiting]: &[Twin; 2], end: Duration) {
        let world = &acting.cluster.world;
        while world.now() < end && acting.first_action.get().is_none() {
            let differs = |index: &PartitionIndex| acting.leader(*index) != waiting.leader(*index);
            self.with_other_leaders = partitions().filter(differs).collect();

            // Each partition begins on the broker whose place is its index.
            for (index, is_fenced) in partitions().zip(acting.fenced()) {
                if is_fenced {
                    self.with_fenced_leader.insert(index);
                }
            }
            world
                .sleep_until(end.min(world.now() + LOOK_INTERVAL))
                .await;
        }
        world.sleep_until(end).await;
    }
}

impl Twin {
    fn start(context: &RunContext, runtime: &Runtime, name: &str, properties: &str) -> Twin {
        let plan = context.cluster.plan();
        let hosts = (1..=plan.node_count()).map(|id| format!("{name}{id}"));
        let cluster = Cluster::at_site(&context.cluster.world, plan, name, hosts.collect());
        for node in cluster.nodes() {
            node.add_properties(properties);
        }

        // The judge of the run would take these nodes for its own.
        let first_action = Arc::new(OnceLock::new());
        let acted_at = first_action.clone();
        let machines = cluster.node_machines();
        cluster
            .world
            .add_auditor(&machines, move |node, subject, _| {
                if let Some(verdict) = subject.downcast_ref::<Verdict>()
                    && !(verdict.sidelined.is_empty() && verdict.handovers.is_empty())
                {
                    acted_at.get_or_init(|| node.world().now());
                }
            });
        cluster.supervise();

        Twin {
            brokers: cluster.members().collect(),
            runtime: runtime.clone(),
            cluster,
            first_action,
        }
    }

    fn client(&self) -> Client {
        let addresses = self.brokers.iter().map(|broker| HostPort {
            host: broker.node.name(),
            port: PORT,
        });
        let config = ClientConfig {
            request_timeout: 2 * SECOND,
            connect_timeout: SECOND,
            ..ClientConfig::default()
        };
        self.cluster
            .open_client(&self.runtime, addresses.collect(), config)
    }

    async fn until(&self, what: &str, is_done: impl Fn() -> bool) -> Checked {
        let world = &self.cluster.world;
        let deadline = world.now() + TIMEOUT;
        while !is_done() {
            if world.now() > deadline {
                return Err(format!("the cluster of {} {what}", self.cluster.host(0)).into());
            }
            world.sleep(SECOND / 2).await;
        }
        Ok(())
    }

    async fn until_in_sync(&self) -> Checked {
        let is_in_sync = |index| {
            let partition = self.cluster.metadata().partition(TOPIC, index);
            partition.is_some_and(|partition| partition.isr.len() == BROKERS)
        };
        self.until("stays out of sync", || partitions().all(is_in_sync))
            .await
    }

    /// The place of the broker with the active controller.
    fn controller(&self) -> Option<usize> {
        let is_active = |broker: &Cluster| broker.voters().is_some_and(|(_, leads)| leads);
        self.brokers.iter().position(is_active)
    }

    /// The place of the broker that leads the partition `index`.
    fn leader(&self, index: PartitionIndex) -> Option<usize> {
        let leader = self.cluster.metadata().partition(TOPIC, index)?.leader?;
        let is_leader = |broker: &Cluster| broker.node_id() == leader;
        self.brokers.iter().position(is_leader)
    }

    /// For each broker, whether the controller has fenced it.
    fn fenced(&self) -> Vec<bool> {
        self.cluster.metadata().with_image(|image| {
            let ids = self.brokers.iter().map(Cluster::node_id);
            ids.map(|id| !image.is_active(id)).collect()
        })
    }

    /// Places the replicas alike in both clusters, as seen from their active controllers.
    async fn create_topic(&mut self, min_isr: u16) -> Checked {
        self.until("does not start", || self.cluster.serves())
            .await?;
        self.cluster.world.sleep(2 * SECOND).await;

        let active = self.controller();
        self.brokers.rotate_left(active.unwrap_or(0));
        self.brokers.truncate(BROKERS);

        let mut ids = Vec::from_iter(self.brokers.iter().map(|broker| broker.node_id().get()));
        let mut assignments = Vec::new();
        for index in partitions() {
            assignments.push(CreatableReplicaAssignment {
                partition_index: index.get(),
                broker_ids: ids.clone(),
                ..Default::default()
            });
            ids.rotate_left(1);
        }

        let min_isr = CreatableTopicConfig {
            name: Str::copy_from("min.insync.replicas"),
            value: Some(Str::copy_from(&min_isr.to_string())),
            ..Default::default()
        };
        let request = CreateTopicsRequest {
            topics: vec![CreatableTopic {
                name: Str::copy_from(TOPIC),
                num_partitions: -1,
                replication_factor: -1,
                assignments,
                configs: vec![min_isr],
                ..Default::default()
            }],
            ..Default::default()
        };
        let host = self.cluster.host(0);
        let connecting =
            self.cluster
                .connect(&self.runtime, &host, PORT, RpcConfig::new("incident"));
        connecting.await?.call(&request).await?;
        self.until_in_sync().await
    }

    /// Writers with the same `acks` share their connections, as the partitions of one producer do.
    fn start_writers(&self, has_acks_1: bool, end: Duration) -> Vec<oneshot::Receiver<Written>> {
        let mut results = Vec::new();
        for acks in std::iter::once(Acks::All).chain(has_acks_1.then_some(Acks::Leader)) {
            let config = ProducerConfig {
                acks,
                idempotent: acks == Acks::All,
                request_timeout: 5 * SECOND,
                ..ProducerConfig::default()
            };
            let producer = Producer::new(&self.client(), config);

            for partition in partitions() {
                let (sender, receiver) = oneshot::channel();
                let writing = write(self.cluster.clone(), producer.clone(), acks, partition, end);
                let task = async move { drop(sender.send(writing.await)) };
                drop(self.runtime.spawn(Lane::Data, "incident-writer", task));
                results.push(receiver);
            }
        }
        results
    }

    fn strike(&self, trouble: Trouble, victim: usize) {
        let world = &self.cluster.world;
        let broker = &self.brokers[victim % BROKERS];
        let node = &broker.node;
        let all = self.cluster.node_machines();
        let mut others = all.clone();
        others.retain(|other| other.index() != node.index());

        node.let_calls_block();
        match trouble {
            Trouble::HungDisk => broker.disks().for_each(|disk| disk.stall()),
            Trouble::SlowDisk => broker.disks().for_each(|disk| {
                disk.set_profile(DiskProfile {
                    sync_ns: (900_000_000, 1_100_000_000),
                    ..DiskProfile::default()
                });
            }),
            Trouble::FullDisk => broker
                .disks()
                .for_each(|disk| disk.set_capacity(Some(disk.used()))),
            Trouble::Blocked => node.block_lane(Lane::Data),
            Trouble::LargePackets => {
                for other in &others {
                    world.link(node, other, |link| {
                        link.segment_bytes_max = Some(PACKET_BYTES)
                    });
                }
            }
            Trouble::Unreachable => {
                node.set_accept(|kernel| kernel.backlog = 0);
                for other in &others {
                    world.reset_connections(node, other);
                }
            }
            Trouble::CutLink => {
                let next = self.brokers[(victim + 1) % BROKERS].node.clone();
                world.partition(std::slice::from_ref(node), &[next]);
            }
            Trouble::Isolated => world.partition(std::slice::from_ref(node), &others),
            Trouble::Paused => node.pause(),
            Trouble::Killed => broker.take_down(),
            Trouble::NamesGone => {
                for named in &all {
                    world.misname(named, &all, None);
                }
            }
            Trouble::StaleName => world.misname(node, &others, Some(&self.cluster.client(0))),
            Trouble::RefusesNew => node.set_accept(|kernel| kernel.refuse = Ratio::percent(100)),
            Trouble::IgnoresNew => node.set_accept(|kernel| kernel.backlog = 0),
            Trouble::Nothing => {}
        }
    }

    fn repair(&self) {
        self.cluster.heal();
        self.cluster.world.repair_names();
        for broker in &self.brokers {
            broker.node.unblock_lane(Lane::Data);
            broker.let_start();
        }
    }

    /// How many of the acknowledged records a reader does not get.
    async fn count_lost(&self, written: &Written) -> Checked<usize> {
        self.until_in_sync().await?;
        self.cluster.world.sleep(SECOND).await;

        let client = self.client();
        let options = FetchOptions::default();
        let mut missing = written.acknowledged.clone();
        let mut offset = Offset::ZERO;
        loop {
            let fetched = client
                .fetch(&topic(), written.partition, offset, &options)
                .await?;
            for value in fetched
                .records
                .iter()
                .filter_map(|record| record.value.as_deref())
            {
                missing.remove(String::from_utf8_lossy(value).as_ref());
            }

            offset = fetched.next_offset;
            if offset >= fetched.high_watermark.offset() {
                return Ok(missing.len());
            }
        }
    }
}

/// Writes one record after the other until `end`.
async fn write(
    cluster: Cluster,
    producer: Producer,
    acks: Acks,
    partition: PartitionIndex,
    end: Duration,
) -> Written {
    let world = &cluster.world;
    let mut written = Written {
        acks,
        partition,
        waits: Vec::new(),
        acknowledged: BTreeSet::new(),
    };

    while world.now() < end {
        let sent_at = world.now();
        let value = format!("{acks:?} {sent_at:?} {}", "v".repeat(PACKET_BYTES));
        let record = ProducerRecord::new(topic(), value.clone()).partition(partition);
        let is_acknowledged = match producer.send(record).await {
            Ok(delivery) => delivery.await.is_ok(),
            Err(_) => false,
        };

        if is_acknowledged {
            written.acknowledged.insert(value);
            written.waits.push(sent_at..world.now());
        } else {
            written.waits.push(sent_at..world.now() + WRITE_INTERVAL);
        }
        world.sleep(WRITE_INTERVAL).await;
    }
    written
}

fn partitions() -> impl Iterator<Item = PartitionIndex> {
    (0..).take(BROKERS).map(PartitionIndex)
}

fn topic() -> TopicName {
    TopicName::new(TOPIC).expect("the name is valid")
}
