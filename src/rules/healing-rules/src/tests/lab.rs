//! The real controller's decisions, with brokers that are only numbers. Time passes in seconds.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_machine::{Decide, Now};
use milena_metadata::{
    ConfigResource, DiskUsage, Image, Metadata, NoRules, Partition, Reply, Request, RequestInput,
    Settings, Usage, initial_levels, supported_features,
};
use milena_types::{Instant, NodeId, Timestamp, Uuid};
use milena_wire::Str;
use milena_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use milena_wire::messages::alter_partition_request::{
    AlterPartitionRequest, PartitionData, TopicData,
};
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_registration_request::{
    BrokerRegistrationRequest, Feature, Listener,
};
use milena_wire::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest,
};
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::ledger::target;
use crate::{Attendance, Healer, MoveEvents, Round, Status, View, throttle};

pub const TOPIC: &str = "t";
/// The size of every replica: one percent of a disk.
const REPLICA_BYTES: u64 = 1 << 30;
const CLUSTER_ID: &str = "AAAAAAAAAAAAAAAAAAAABQ";

pub struct Lab {
    metadata: Metadata,
    attendance: Attendance,
    healer: Healer,
    move_events: MoveEvents,
    now: Now,
    /// The brokers that send heartbeats.
    pub running: BTreeSet<i32>,
    /// The brokers that report no usage.
    pub kafka: BTreeSet<i32>,
    pub sick: BTreeSet<NodeId>,
    pub strained: BTreeMap<NodeId, u64>,
    /// The number of logs that some brokers have set aside.
    pub strays: BTreeMap<i32, usize>,
    /// The bytes that each new replica has.
    pub copied: u64,
    /// How much of the other files on each disk is about to be deleted, in replicas.
    pub deleted: u64,
    /// The size of each disk, and of the other files on some, in replicas.
    pub disk_size: u64,
    pub other_files: BTreeMap<i32, u64>,
    /// Whether replicas get in sync, which then takes a second.
    pub copies: bool,
    pub status: Status,
    pub history: Vec<String>,
    /// The number of records that healing has written.
    pub written: usize,
}

impl Lab {
    /// Brokers from 1 in the racks that the letters name, or with `-` in none. They may stay away for 30 s.
    pub fn new(mode: &str, racks: &str) -> Lab {
        let now = Now {
            monotonic: Instant(1),
            wall: Timestamp(0),
        };
        let mut lab = Lab {
            metadata: Metadata::new(settings(), Image::new()),
            attendance: Attendance::new(now.monotonic),
            healer: Healer::default(),
            move_events: MoveEvents::default(),
            now,
            running: BTreeSet::new(),
            kafka: BTreeSet::new(),
            sick: BTreeSet::new(),
            strained: BTreeMap::new(),
            strays: BTreeMap::new(),
            copied: 0,
            deleted: 0,
            disk_size: 100,
            other_files: BTreeMap::new(),
            copies: true,
            status: Status::default(),
            history: Vec::new(),
            written: 0,
        };
        lab.fail_over();
        lab.set("milena.healing.mode", mode);
        lab.set("milena.healing.absence.ms", "30000");
        racks.chars().for_each(|rack| lab.add_broker(rack));
        lab
    }

    pub fn image(&self) -> &Image {
        self.metadata.image()
    }

    pub fn fail_over(&mut self) {
        self.metadata = Metadata::new(settings(), self.image().clone());
        self.attendance = Attendance::new(self.now.monotonic);
        self.healer = Healer::default();

        let records = self.metadata.activate(self.now).records;
        self.apply(&records);
    }

    pub fn add_broker(&mut self, rack: char) {
        let id = self.image().brokers().count() as i32 + 1;
        let features = supported_features().iter().map(|(name, levels)| Feature {
            name: Str::copy_from(name),
            min_supported_version: *levels.start(),
            max_supported_version: *levels.end(),
            ..Default::default()
        });
        let listener = Listener {
            name: Str::from("PLAINTEXT"),
            ..Default::default()
        };
        self.ask(Request::RegisterBroker(BrokerRegistrationRequest {
            broker_id: id,
            cluster_id: Str::from(CLUSTER_ID),
            incarnation_id: Uuid::from_entropy(9, id as u64),
            listeners: vec![listener],
            features: features.collect(),
            rack: (rack != '-').then(|| Str::from(rack.to_string())),
            log_dirs: vec![Uuid::from_entropy(7, id as u64)],
            ..Default::default()
        }));
        self.running.insert(id);
        self.heartbeat(id, None);
    }

    pub fn create(&mut self, name: &str, partitions: &[impl AsRef<[i32]>]) {
        let assignments =
            (0..)
                .zip(partitions)
                .map(|(index, replicas)| CreatableReplicaAssignment {
                    partition_index: index,
                    broker_ids: replicas.as_ref().to_vec(),
                    ..Default::default()
                });
        let topic = CreatableTopic {
            name: Str::copy_from(name),
            num_partitions: -1,
            replication_factor: -1,
            assignments: assignments.collect(),
            ..Default::default()
        };
        let reply = self.ask(Request::CreateTopics(CreateTopicsRequest {
            topics: vec![topic],
            ..Default::default()
        }));
        assert!(self.image().topic(name).is_some(), "{reply:?}");
    }

    /// Sets a key for all brokers.
    pub fn set(&mut self, key: &str, value: &str) {
        self.set_for(&ConfigResource::cluster(), key, value);
    }

    pub fn set_for(&mut self, resource: &ConfigResource, key: &str, value: &str) {
        let record = throttle::set(self.image(), resource, key, value);
        self.apply(record.as_slice());
    }

    /// A person's move.
    pub fn reassign(&mut self, index: i32, to: &[i32]) {
        let partition = ReassignablePartition {
            partition_index: index,
            replicas: Some(to.to_vec()),
            ..Default::default()
        };
        let topic = ReassignableTopic {
            name: Str::from(TOPIC),
            partitions: vec![partition],
            ..Default::default()
        };
        self.ask(Request::AlterReassignments(
            AlterPartitionReassignmentsRequest {
                topics: vec![topic],
                ..Default::default()
            },
        ));
    }

    /// Makes `broker` the leader and the whole ISR of partition 0.
    pub fn leave_alone_in_sync(&mut self, broker: i32) {
        let change = PartitionChangeRecord {
            topic_id: self.image().topic(TOPIC).unwrap().id,
            partition_id: 0,
            leader: broker,
            isr: Some(vec![broker]),
            ..Default::default()
        };
        self.apply(&[MetadataRecord::PartitionChange(change)]);
    }

    pub fn partitions(&self) -> impl Iterator<Item = &Partition> {
        self.image().topic(TOPIC).unwrap().partitions.values()
    }

    /// Where each partition is, or is going.
    pub fn targets(&self) -> Vec<Vec<i32>> {
        let ids = |partition| target(partition).iter().map(|id| id.get()).collect();
        self.partitions().map(ids).collect()
    }

    pub fn count_on(&self, broker: i32) -> usize {
        self.targets()
            .iter()
            .filter(|replicas| replicas.contains(&broker))
            .count()
    }

    /// The throttles and approvals, as `resource key=value`.
    pub fn leftovers(&self) -> Vec<String> {
        let mut found = Vec::new();
        for kind in [ConfigResource::TOPIC, ConfigResource::BROKER] {
            for name in self.image().configured(kind) {
                let resource = ConfigResource {
                    kind,
                    name: name.to_owned(),
                };
                for (key, value) in self.image().overrides(&resource) {
                    if key.contains("throttle") || key.contains("approved") {
                        found.push(format!("{name} {key}={value}"));
                    }
                }
            }
        }
        found
    }

    pub fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.pass(1);
            let round = self.plan();
            self.carry_out(round);
        }
    }

    /// Lets time pass without a round. Usage is measured before moves end, so it is always outdated.
    pub fn pass(&mut self, seconds: u64) {
        self.now.monotonic = self.now.monotonic.after(Duration::from_secs(seconds));
        for (id, disk) in self.measure() {
            self.heartbeat(id, (!self.kafka.contains(&id)).then(|| Usage::new(&[disk])));
        }

        let records = self.metadata.expire(self.now).records;
        self.apply(&records);
        if self.copies {
            self.catch_up();
        }
    }

    pub fn plan(&mut self) -> Round {
        let view = View {
            image: self.image().clone(),
            attendance: self.attendance.clone(),
            sick: self.sick.clone(),
            strained: self.strained.clone(),
            now: self.now.monotonic,
        };
        self.healer.round(&view, &Default::default())
    }

    pub fn carry_out(&mut self, round: Round) {
        self.attendance.ask_every(round.interval);
        self.status = round.status;

        let (records, cancellations) = round.step.decide(&mut self.metadata, self.now);
        self.written += records.len();
        self.apply(&records);

        let begun = self.move_events.observe(self.metadata.image());
        for event in [round.events, cancellations, begun].concat() {
            self.history
                .push(format!("{}: {}", event.subject, event.text));
        }
    }

    fn measure(&self) -> BTreeMap<i32, DiskUsage> {
        let mut disks = BTreeMap::new();
        for id in &self.running {
            let free = self.disk_size - self.other_files.get(id).unwrap_or(&0);
            let disk = DiskUsage {
                total: self.disk_size * REPLICA_BYTES,
                free: free * REPLICA_BYTES,
                strays: self.strays.get(id).copied().unwrap_or(0),
                deleted: self.deleted * REPLICA_BYTES,
                ..Default::default()
            };
            disks.insert(*id, disk);
        }

        for topic in self.image().topics() {
            let mut sizes: BTreeMap<i32, Vec<(i32, u64)>> = BTreeMap::new();
            for (index, partition) in &topic.partitions {
                for id in &partition.replicas {
                    let bytes = if partition.adding.contains(id) {
                        self.copied
                    } else {
                        REPLICA_BYTES
                    };
                    sizes
                        .entry(id.get())
                        .or_default()
                        .push((index.get(), bytes));
                }
            }
            for (id, disk) in &mut disks {
                let sizes = sizes.remove(id).unwrap_or_default();
                disk.free = disk
                    .free
                    .saturating_sub(sizes.iter().map(|(_, bytes)| bytes).sum());
                disk.topics.push((u128::from_be_bytes(topic.id.0), sizes));
            }
        }
        disks
    }

    fn heartbeat(&mut self, id: i32, usage: Option<Usage>) {
        let mut heartbeat = BrokerHeartbeatRequest {
            broker_id: id,
            broker_epoch: self.epoch_of(NodeId(id)),
            current_metadata_offset: self.image().next_offset().get(),
            ..Default::default()
        };
        if let Some(usage) = usage {
            usage.attach(&mut heartbeat);
        }

        let before = self.image().clone();
        let Reply::Heartbeat(mut answer) = self.ask(Request::Heartbeat(heartbeat.clone())) else {
            panic!("a heartbeat got another answer");
        };
        let comeback = self.metadata.comeback(NodeId(id));
        self.attendance.hear(
            &before,
            comeback,
            &heartbeat,
            &mut answer,
            self.now.monotonic,
        );
    }

    /// Each leader takes all serving replicas into its ISR.
    fn catch_up(&mut self) {
        let topic = self.image().topic(TOPIC).unwrap().clone();
        for (index, partition) in &topic.partitions {
            let serving = partition
                .replicas
                .iter()
                .filter(|id| self.image().is_active(**id));
            let new_isr = Vec::from_iter(serving.map(|id| id.get()));
            let Some(leader) = partition
                .leader
                .filter(|_| new_isr.len() > partition.isr.len())
            else {
                continue;
            };

            let change = PartitionData {
                partition_index: index.get(),
                leader_epoch: partition.leader_epoch.get(),
                partition_epoch: partition.partition_epoch.get(),
                new_isr,
                ..Default::default()
            };
            self.ask(Request::AlterPartition(AlterPartitionRequest {
                broker_id: leader.get(),
                broker_epoch: self.epoch_of(leader),
                topics: vec![TopicData {
                    topic_id: topic.id,
                    partitions: vec![change],
                    ..Default::default()
                }],
                ..Default::default()
            }));
        }
    }

    fn epoch_of(&self, id: NodeId) -> i64 {
        self.image().broker(id).unwrap().epoch.get()
    }

    fn ask(&mut self, request: Request) -> Reply {
        let first = (self.image().next_offset().get() as u64) << 32;
        let entropy = (first..).take(request.entropy_needed()).collect();
        let input = RequestInput {
            request,
            requester: None,
            entropy,
            quorum: None,
        };

        let mut outcome = self.metadata.decide(0, input, self.now);
        self.apply(&outcome.records);
        let (_, reply) = outcome.replies.remove(0);
        reply
    }

    fn apply(&mut self, records: &[MetadataRecord]) {
        for record in records {
            let offset = self.image().next_offset();
            self.metadata.apply(record, offset);
        }
    }
}

fn settings() -> Settings {
    Settings {
        cluster_id: CLUSTER_ID.to_owned(),
        session_timeout: Duration::from_millis(1_500),
        default_partitions: 1,
        default_replication_factor: 3,
        min_insync_replicas: 2,
        unclean_leader_election: false,
        unclean_election_interval: Duration::from_secs(3_600),
        balance_interval: None,
        no_op_interval: None,
        initial_levels: initial_levels(),
        delete_topics: true,
        rules: Arc::new(NoRules),
        security: Default::default(),
    }
}
