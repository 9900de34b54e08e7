//! What the users of a cluster do. Their calls are repeated until they succeed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::time::Duration;

use milena_batch::{BatchBuilder, Compression};
use milena_client::{
    Bytes, Client, ClientError, CommittedOffset, CommittedOffsets, ConfigChange, ConfigSetting,
    Configured, FetchOptions, GroupMetadata, NewTopic, OffsetSpec, ProducerState, Record,
    RpcClient,
};
use milena_mirror_requests::source::client_config;
use milena_runtime::Runtime;
use milena_sim_cluster::cluster::Cluster;
use milena_sim_cluster::plan::{CONTROLLER_PORT, PORT, Plan};
use milena_types::{
    ErrorCode, Isolation, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TopicName,
    TopicPartition,
};
use milena_wire::Str;
use milena_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_world::DiskControl;

use crate::context::{Context, PATIENCE};

/// The disk of the metadata log.
pub const METADATA: &str = milena_sim_cluster::plan::DATA;
/// The disk of the partitions, if a broker has two.
pub const DATA: &str = "data2";

pub const GROUP: &str = "readers";

/// The paths and the contents of the files of a disk.
pub type Files = Vec<(String, Vec<u8>)>;

pub fn files_of(disk: &DiskControl) -> Files {
    let with_contents = |path: String| disk.contents(&path).map(|bytes| (path, bytes));
    disk.files().into_iter().filter_map(with_contents).collect()
}

/// Replaces `disk` by one that has `files`.
pub fn restore_files(disk: &DiskControl, files: &Files) {
    disk.replace();
    for (path, bytes) in files {
        disk.write_durable(path, bytes);
    }
}

pub fn partition(topic: &str, index: i32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new(topic).unwrap(),
        partition: PartitionIndex(index),
    }
}

/// The key and the value of a record.
pub type Entry = (Option<Bytes>, Option<Bytes>);

/// What a compacted topic with `changes` stands for: the last value of each key that has one.
pub fn table(changes: impl Iterator<Item = Entry>) -> Vec<Entry> {
    let mut latest = BTreeMap::new();
    latest.extend(changes);
    latest.retain(|_, value| value.is_some());
    Vec::from_iter(latest)
}

/// The [`GROUP`] for a transaction that commits offsets without being a member.
pub fn group_without_member() -> GroupMetadata {
    GroupMetadata {
        group: GROUP.to_owned(),
        member_id: String::new(),
        generation: -1,
        instance: None,
    }
}

/// The plan of a cluster of `nodes` that have both roles.
pub fn of_size(nodes: u16) -> Plan {
    Plan {
        nodes,
        ..Plan::default()
    }
}

/// A client of `brokers` on the machine of `runtime`.
pub fn client_of(brokers: &[Cluster], runtime: &Runtime, id: &str) -> Client {
    let bootstrap = brokers
        .iter()
        .map(|broker| address(broker).parse().unwrap());
    brokers[0].open_client(runtime, bootstrap.collect(), client_config(id))
}

fn address(broker: &Cluster) -> String {
    format!("{}:{PORT}", broker.node.name())
}

/// Short sessions, and small topics for coordinators.
fn usual_settings(plan: &Plan) -> String {
    let replicas = plan.replicas();
    let in_sync = replicas.min(2);
    format!(
        "broker.heartbeat.interval.ms=500
         broker.session.timeout.ms=2000
         replica.lag.time.max.ms=3000
         min.insync.replicas={in_sync}
         offsets.topic.num.partitions=1
         offsets.topic.replication.factor={replicas}
         transaction.abort.timed.out.transaction.cleanup.interval.ms=1
         transaction.state.log.num.partitions=1
         transaction.state.log.replication.factor={replicas}
         transaction.state.log.min.isr={in_sync}
         share.coordinator.state.topic.num.partitions=1
         share.coordinator.state.topic.replication.factor={replicas}
         share.coordinator.state.topic.min.isr={in_sync}
         log.cleaner.backoff.ms=1000
         log.cleaner.dedupe.buffer.size=2097152
         unclean.leader.election.interval.ms=1000"
    )
}

/// A cluster, and a client on the users' machine.
pub struct Site {
    pub cluster: Cluster,
    pub servers: Vec<String>,
    pub client: Client,
}

impl Site {
    /// Starts the nodes `{name}1` and so on, with further lines of `settings`.
    pub fn start(context: &Context, name: &str, plan: &Plan, settings: &str) -> Site {
        let hosts = (1..=plan.node_count()).map(|id| format!("{name}{id}"));
        Site::start_on(context, hosts.collect(), name, plan, settings)
    }

    /// As [`Site::start`], on `hosts`. A broker with two disks has only its metadata on the first.
    pub fn start_on(
        context: &Context,
        hosts: Vec<String>,
        name: &str,
        plan: &Plan,
        settings: &str,
    ) -> Site {
        let cluster = Cluster::at_site(&context.world, plan, name, hosts);
        if plan.nodes == 1 {
            let host = cluster.host(0);
            cluster.add_properties(&format!(
                "controller.quorum.voters=1@{host}:{CONTROLLER_PORT}"
            ));
        }
        for node in cluster.nodes() {
            node.add_properties(&usual_settings(plan));
            node.add_properties(settings);
            if node.disks().count() == 2 {
                node.add_properties(&format!("metadata.log.dir={METADATA}\nlog.dirs={DATA}"));
            }
        }

        context.start(&cluster);
        Site::through(context, &Vec::from_iter(cluster.members()))
    }

    /// A running cluster, with a new client that first knows only `brokers`.
    pub fn through(context: &Context, brokers: &[Cluster]) -> Site {
        Site {
            cluster: brokers[0].at(0),
            servers: brokers.iter().map(address).collect(),
            client: client_of(brokers, &context.users, "user"),
        }
    }

    /// Kills all nodes for the rest of the run.
    pub fn shut_down(&self) {
        self.cluster.nodes().for_each(|node| node.take_down());
        self.cluster.retire();
    }

    /// Repeats `attempt` until it succeeds. The run fails if that takes too long.
    pub async fn eventually<T, E: Debug>(
        &self,
        what: &str,
        attempt: impl AsyncFn() -> Result<T, E>,
    ) -> T {
        let deadline = self.cluster.world.now() + PATIENCE;
        loop {
            match attempt().await {
                Ok(value) => return value,
                Err(_) if self.cluster.world.now() < deadline => {}
                Err(error) => self
                    .cluster
                    .world
                    .fail("liveness", format!("{what}: {error:?}")),
            }
            self.cluster.world.sleep(Duration::from_millis(200)).await;
        }
    }

    pub async fn create(&self, name: &str, partitions: i32, settings: &[(&str, &str)]) {
        let mut topic = NewTopic::new(name, partitions, -1);
        for (key, value) in settings {
            topic.configs.push(((*key).to_owned(), (*value).to_owned()));
        }
        let topics = [topic];
        self.eventually("creating a topic", async || {
            match self.client.create_topics(&topics).await?.remove(0).result {
                Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => Err(error),
                _ => Ok(()),
            }
        })
        .await;
    }

    pub async fn settings(&self, topic: &str) -> Vec<ConfigSetting> {
        let ask = async || self.client.settings(Configured::Topic(topic)).await;
        self.eventually("reading settings", ask).await
    }

    pub async fn set(&self, resource: Configured<'_>, key: &str, value: &str) {
        let change = [ConfigChange::Set(key.to_owned(), value.to_owned())];
        let alter = async || self.client.alter(resource, &change).await;
        self.eventually("changing a setting", alter).await;
    }

    /// The answer to one batch with `values`, each its own key. It repeats the last sequence of
    /// `producer`.
    pub async fn produce(
        &self,
        at: &TopicPartition,
        producer: Option<&ProducerState>,
        values: &[&str],
    ) -> Result<Offset, ErrorCode> {
        let batch = BatchBuilder::new(Compression::None);
        let mut batch = match producer {
            Some(known) => {
                batch.producer(known.id, known.epoch, known.last_sequence.max(Sequence(0)))
            }
            None => batch.producer(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE),
        };
        for value in values {
            let bytes = Some(value.as_bytes());
            batch.append(self.client.runtime().clock.wall(), bytes, bytes, &[]);
        }
        let data = PartitionProduceData {
            index: at.partition.get(),
            records: Some(batch.build(Offset::ZERO).into()),
            ..Default::default()
        };
        let topic = TopicProduceData {
            name: Str::from(&at.topic),
            partition_data: vec![data],
            ..Default::default()
        };
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: 5_000,
            topic_data: vec![topic],
            ..Default::default()
        };

        self.eventually("producing", async || {
            let response = self.leader(at).await?.call_at(9, &request).await?;
            let answer = &response.responses[0].partition_responses[0];
            Ok::<_, ClientError>(
                final_answer(answer.error_code)?.map(|()| Offset(answer.base_offset)),
            )
        })
        .await
    }

    pub async fn delete_records(&self, at: &TopicPartition, offset: i64) -> Result<(), ErrorCode> {
        let wanted = DeleteRecordsPartition {
            partition_index: at.partition.get(),
            offset,
            ..Default::default()
        };
        let topic = DeleteRecordsTopic {
            name: Str::from(&at.topic),
            partitions: vec![wanted],
            ..Default::default()
        };
        let request = DeleteRecordsRequest {
            topics: vec![topic],
            timeout_ms: 5_000,
            ..Default::default()
        };
        self.eventually("deleting records", async || {
            let response = self.leader(at).await?.call(&request).await?;
            final_answer(response.topics[0].partitions[0].error_code)
        })
        .await
    }

    async fn leader(&self, at: &TopicPartition) -> Result<RpcClient, ClientError> {
        let cluster = self
            .client
            .describe_topics(std::slice::from_ref(&at.topic))
            .await?;
        self.client
            .connection(cluster.topics[&at.topic].partitions[&at.partition].leader)
            .await
    }

    pub async fn offset(
        &self,
        at: &TopicPartition,
        spec: OffsetSpec,
        isolation: Isolation,
    ) -> Offset {
        let ask = async || {
            self.client
                .list_offsets(&at.topic, at.partition, spec, isolation)
                .await
        };
        self.eventually("listing offsets", ask).await.offset
    }

    pub async fn read(&self, at: &TopicPartition, isolation: Isolation) -> Vec<Record> {
        let options = FetchOptions {
            isolation,
            ..FetchOptions::default()
        };
        self.eventually("reading", async || {
            let mut next = self.offset(at, OffsetSpec::Earliest, isolation).await;
            let end = self.offset(at, OffsetSpec::Latest, isolation).await;
            let mut records = Vec::new();
            while next < end {
                let fetched = self
                    .client
                    .fetch(&at.topic, at.partition, next, &options)
                    .await?;
                next = fetched.next_offset;
                records.extend(fetched.records);
            }
            Ok::<_, ClientError>(records)
        })
        .await
    }

    /// The committed values.
    pub async fn values(&self, at: &TopicPartition) -> Vec<String> {
        let records = self.read(at, Isolation::ReadCommitted).await;
        let values = records.into_iter().filter_map(|record| record.value);
        values
            .map(|value| String::from_utf8_lossy(&value).into_owned())
            .collect()
    }

    /// The [`table`] of the committed records.
    pub async fn table(&self, at: &TopicPartition) -> Vec<Entry> {
        let records = self.read(at, Isolation::ReadCommitted).await;
        table(records.into_iter().map(|record| (record.key, record.value)))
    }

    pub async fn producers(&self, at: &TopicPartition) -> Vec<ProducerState> {
        let partitions = BTreeSet::from([at.clone()]);
        let ask = async || self.client.describe_producers(&partitions).await;
        self.eventually("describing producers", ask)
            .await
            .remove(at)
            .unwrap_or_default()
    }

    pub async fn commit(&self, at: &TopicPartition, offset: Offset) {
        let offsets = CommittedOffsets::from([(at.clone(), CommittedOffset::new(offset))]);
        self.eventually("committing", async || {
            self.client.alter_offsets(GROUP, &offsets).await
        })
        .await;
    }

    pub async fn committed(&self, at: &TopicPartition) -> Option<Offset> {
        let ask = async || self.offsets_of(GROUP).await;
        let offsets = self.eventually("fetching offsets", ask).await;
        Some(offsets.get(at)?.offset)
    }

    /// Asks only once.
    pub async fn offsets_of(&self, group: &str) -> Result<CommittedOffsets, ClientError> {
        let mut groups = self.client.committed_offsets(&[group]).await?;
        groups.remove(group).expect("each group has an answer")
    }
}

/// Fails for a code that is worth another attempt.
fn final_answer(code: i16) -> Result<Result<(), ErrorCode>, ClientError> {
    match ErrorCode::from_wire(code).unwrap() {
        ErrorCode::None => Ok(Ok(())),
        code if code.is_retriable() => Err(ClientError::Incomplete(code.to_string())),
        code => Ok(Err(code)),
    }
}
