//! Sends the brokers' requests to the real controller, [`Metadata`], and commits each decision at
//! once. The cluster has one partition.

use std::sync::Arc;
use std::time::Duration;

use milena_machine::{Decide, Now};
use milena_metadata::{
    Image, Metadata, NoRules, Partition, Reply, Request, RequestInput, SYNCS_BEFORE_ACK, Settings,
    Topic, initial_levels, supported_features,
};
use milena_types::{
    BrokerEpoch, DirectoryId, ErrorCode, Instant, LeaderEpoch, NodeId, Offset, PartitionEpoch,
    PartitionIndex, Timestamp, Uuid,
};
use milena_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use milena_wire::messages::broker_registration_request::{BrokerRegistrationRequest, Feature};
use milena_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use milena_wire::messages::{
    alter_partition_request as alter, assign_replicas_to_dirs_request as assign,
};

use super::MIN_ISR;
use crate::{ActiveBrokers, Alteration, Altered};

const CLUSTER: &str = "AAAAAAAAAAAAAAAAAAAABQ";
const TOPIC: &str = "topic";
const SESSION: Duration = Duration::from_secs(9);

/// What a broker knows after it has applied a decision.
pub(super) struct MetadataEntry {
    /// The offset of the decision's last record.
    pub offset: Offset,
    pub partition: Partition,
    pub active: Arc<ActiveBrokers>,
}

pub(super) struct Controller {
    metadata: Metadata,
    /// The controller's own clock. Its deadlines never fire: the simulation chooses when a broker
    /// is fenced.
    clock: Now,
    durable_acks: bool,
    /// The decisions since the creation of the topic.
    pub log: Vec<MetadataEntry>,
}

impl Controller {
    /// A cluster in which all nodes are active, and in the ISR of the partition.
    pub(super) fn new(nodes: &[(NodeId, DirectoryId)], durable_acks: bool) -> Controller {
        let clock = Now {
            monotonic: Instant(1),
            wall: Timestamp(0),
        };
        let mut metadata = Metadata::new(settings(), Image::new());
        let first_records = metadata.activate(clock).records;
        metadata.apply_batch(&first_records, Offset::ZERO);
        let mut controller = Controller {
            metadata,
            clock,
            durable_acks,
            log: Vec::new(),
        };

        for &(node, directory) in nodes {
            controller.register(node, directory, false);
            controller.heartbeat(node, controller.metadata.image().next_offset());
        }

        let topic = CreatableTopic {
            name: TOPIC.into(),
            num_partitions: 1,
            replication_factor: nodes.len() as i16,
            ..Default::default()
        };
        controller.decide(Request::CreateTopics(CreateTopicsRequest {
            topics: vec![topic],
            ..Default::default()
        }));
        controller
    }

    pub(super) fn now(&self) -> &Partition {
        &self.log.last().expect("the topic exists").partition
    }

    /// The epoch of the broker's latest registration.
    pub(super) fn epoch(&self, node: NodeId) -> BrokerEpoch {
        let broker = self.metadata.image().broker(node);
        broker.expect("the broker has registered").epoch
    }

    /// Registers a new process of the broker.
    pub(super) fn register(&mut self, node: NodeId, directory: DirectoryId, clean_shutdown: bool) {
        let mut request = BrokerRegistrationRequest {
            broker_id: node.get(),
            cluster_id: CLUSTER.into(),
            incarnation_id: Uuid::from_entropy(1, self.log.len() as u64),
            features: features(self.durable_acks),
            log_dirs: vec![directory],
            ..Default::default()
        };

        if self.metadata.image().broker(node).is_some() {
            if clean_shutdown {
                request.previous_broker_epoch = self.epoch(node).get();
            }

            // A broker retries until its previous session is over. One that syncs also has to
            // wait until that process is fenced.
            if self.durable_acks {
                self.fence(node);
            }
            self.clock.monotonic = self.clock.monotonic.after(2 * SESSION);
        }

        let reply = self.decide(Request::RegisterBroker(request));
        assert!(
            matches!(&reply, Reply::RegisterBroker(response) if response.error_code == 0),
            "{reply:?}"
        );
    }

    /// Returns whether the broker has read its own registration, and so is active.
    pub(super) fn heartbeat(&mut self, node: NodeId, applied: Offset) -> bool {
        self.decide(Request::Heartbeat(BrokerHeartbeatRequest {
            broker_id: node.get(),
            broker_epoch: self.epoch(node).get(),
            current_metadata_offset: applied.get(),
            ..Default::default()
        }));
        self.metadata.image().is_active(node)
    }

    /// Changes the partition as an expired session or a shutdown does.
    pub(super) fn fence(&mut self, node: NodeId) {
        self.decide(Request::Heartbeat(BrokerHeartbeatRequest {
            broker_id: node.get(),
            broker_epoch: self.epoch(node).get(),
            want_fence: true,
            ..Default::default()
        }));
    }

    pub(super) fn assign_directory(&mut self, node: NodeId, id: DirectoryId) {
        let topic = assign::TopicData {
            topic_id: self.topic().id,
            partitions: vec![assign::PartitionData::default()],
            ..Default::default()
        };
        let request = assign::AssignReplicasToDirsRequest {
            broker_id: node.get(),
            broker_epoch: self.epoch(node).get(),
            directories: vec![assign::DirectoryData {
                id,
                topics: vec![topic],
                ..Default::default()
            }],
            ..Default::default()
        };
        self.decide(Request::AssignDirectories(request));
    }

    pub(super) fn alter_partition(
        &mut self,
        from: NodeId,
        epoch: BrokerEpoch,
        alteration: &Alteration,
    ) -> Result<Altered, ErrorCode> {
        let member = |(node, seen): &(NodeId, BrokerEpoch)| alter::BrokerState {
            broker_id: node.get(),
            broker_epoch: seen.get(),
            ..Default::default()
        };
        let partition = alter::PartitionData {
            leader_epoch: alteration.leader_epoch.get(),
            partition_epoch: alteration.partition_epoch.get(),
            new_isr_with_epochs: alteration.isr.iter().map(member).collect(),
            ..Default::default()
        };
        let request = alter::AlterPartitionRequest {
            broker_id: from.get(),
            broker_epoch: epoch.get(),
            topics: vec![alter::TopicData {
                topic_id: self.topic().id,
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };

        let Reply::AlterPartition(response) = self.decide(Request::AlterPartition(request)) else {
            panic!("the reply belongs to another API");
        };
        check(response.error_code)?;
        let altered = &response.topics[0].partitions[0];
        check(altered.error_code)?;

        assert_eq!(
            self.now().leader,
            Some(from),
            "an ISR change does not change the leader"
        );
        Ok(Altered {
            leader_epoch: LeaderEpoch(altered.leader_epoch),
            partition_epoch: PartitionEpoch(altered.partition_epoch),
            isr: altered.isr.iter().copied().map(NodeId).collect(),
        })
    }

    fn topic(&self) -> &Topic {
        let image = self.metadata.image();
        image.topic(TOPIC).expect("the topic exists")
    }

    fn decide(&mut self, request: Request) -> Reply {
        let input = RequestInput {
            entropy: vec![1; request.entropy_needed()],
            request,
            requester: None,
            quorum: None,
        };
        let mut outcome = self.metadata.decide(0, input, self.clock);

        if !outcome.records.is_empty() {
            let base_offset = self.metadata.image().next_offset();
            self.metadata.apply_batch(&outcome.records, base_offset);
            self.log.extend(entry(self.metadata.image()));
        }

        let (_, reply) = outcome.replies.pop().expect("each request has a reply");
        reply
    }
}

/// `None` until the topic exists.
fn entry(image: &Image) -> Option<MetadataEntry> {
    let active = image.brokers().filter(|broker| broker.is_active());
    Some(MetadataEntry {
        offset: image.next_offset().plus(-1),
        partition: image.topic(TOPIC)?.partition(PartitionIndex(0))?.clone(),
        active: Arc::new(active.map(|broker| (broker.id, broker.epoch)).collect()),
    })
}

fn check(code: i16) -> Result<(), ErrorCode> {
    match ErrorCode::from_wire(code).expect("the code is known") {
        ErrorCode::None => Ok(()),
        error => Err(error),
    }
}

fn features(durable_acks: bool) -> Vec<Feature> {
    let syncs = durable_acks.then_some((SYNCS_BEFORE_ACK, 0..=1));
    supported_features()
        .iter()
        .chain(&syncs)
        .map(|(name, levels)| Feature {
            name: (*name).into(),
            min_supported_version: *levels.start(),
            max_supported_version: *levels.end(),
            ..Default::default()
        })
        .collect()
}

fn settings() -> Settings {
    Settings {
        cluster_id: CLUSTER.to_owned(),
        session_timeout: SESSION,
        default_partitions: 1,
        default_replication_factor: 1,
        min_insync_replicas: MIN_ISR as i32,
        unclean_leader_election: false,
        unclean_election_interval: Duration::from_secs(300),
        balance_interval: None,
        no_op_interval: None,
        initial_levels: initial_levels(),
        delete_topics: true,
        rules: Arc::new(NoRules),
        security: Default::default(),
    }
}
