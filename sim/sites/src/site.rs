//! One cluster, and what its users do. Their calls are repeated until they succeed.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::time::Duration;

use milena_batch::{BatchBuilder, Compression};
use milena_client::{
    Client, ClientError, CommittedOffset, CommittedOffsets, FetchOptions, NewTopic, OffsetSpec,
    ProducerState, Record, RpcClient,
};
use milena_config::{ServerConfig, parse_properties};
use milena_mirror_client::source::client_config;
use milena_node::{Format, Formatting};
use milena_runtime::Runtime;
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
use milena_world::{Node, World, start};

pub const GROUP: &str = "readers";
const PATIENCE: Duration = Duration::from_secs(120);

pub fn partition(topic: &str, index: i32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new(topic).unwrap(),
        partition: PartitionIndex(index),
    }
}

pub struct Site {
    pub world: World,
    pub nodes: Vec<Node>,
    pub servers: Vec<String>,
    pub client: Client,
    /// Further lines for the properties of its nodes.
    pub settings: &'static str,
}

impl Site {
    /// Starts the nodes `{name}1` and so on. `runtime` is that of the users' machine.
    pub fn start_with(
        world: &World,
        runtime: &Runtime,
        name: &str,
        size: usize,
        settings: &'static str,
    ) -> Site {
        let nodes = Vec::from_iter((1..=size).map(|id| world.node(&format!("{name}{id}"))));
        let servers = Vec::from_iter(nodes.iter().map(|node| format!("{}:9092", node.name())));
        let bootstrap = servers
            .iter()
            .map(|server| server.parse().unwrap())
            .collect();
        let client = Client::new(runtime, bootstrap, client_config("user"));

        let site = Site {
            world: world.clone(),
            nodes,
            servers,
            client,
            settings,
        };
        site.boot(name);
        site
    }

    /// Starts all nodes. Empty disks join a cluster whose id is made from `name`.
    pub fn boot(&self, name: &str) {
        for (id, node) in (1..).zip(&self.nodes) {
            let settings = parse_properties(&self.properties(id, &node.name()), "test").unwrap();
            let (config, _) = ServerConfig::new(settings).unwrap();
            let cluster_id = format!("{name:A<22}");
            node.boot(start(move |runtime| {
                serve(runtime, config.clone(), cluster_id.clone())
            }));
        }
    }

    fn properties(&self, id: usize, host: &str) -> String {
        let size = self.nodes.len();
        let in_sync = size.min(2);
        let voters = (1..)
            .zip(&self.nodes)
            .map(|(id, node)| format!("{id}@{}:9093", node.name()));
        let voters = Vec::from_iter(voters).join(",");
        format!(
            "process.roles=broker,controller
             node.id={id}
             log.dirs=/data
             listeners=PLAINTEXT://{host}:9092,CONTROLLER://{host}:9093
             advertised.listeners=PLAINTEXT://{host}:9092
             controller.quorum.voters={voters}
             broker.heartbeat.interval.ms=500
             broker.session.timeout.ms=2000
             replica.lag.time.max.ms=3000
             default.replication.factor={size}
             min.insync.replicas={in_sync}
             offsets.topic.num.partitions=1
             offsets.topic.replication.factor={size}
             transaction.state.log.num.partitions=1
             transaction.state.log.replication.factor={size}
             transaction.state.log.min.isr={in_sync}
             log.cleaner.backoff.ms=1000
             log.cleaner.dedupe.buffer.size=2097152
             unclean.leader.election.interval.ms=1000
             milena.log.journal.bytes=262144
             {}",
            self.settings
        )
    }

    /// Repeats `attempt` until it succeeds. The run fails if that takes too long.
    pub async fn eventually<T, E: Debug>(
        &self,
        what: &str,
        attempt: impl AsyncFn() -> Result<T, E>,
    ) -> T {
        let deadline = self.world.now() + PATIENCE;
        loop {
            match attempt().await {
                Ok(value) => return value,
                Err(_) if self.world.now() < deadline => {}
                Err(error) => self.world.fail("liveness", format!("{what}: {error:?}")),
            }
            self.world.sleep(Duration::from_millis(200)).await;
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
        let ask = async || {
            self.client
                .committed_offsets(&[GROUP])
                .await?
                .remove(GROUP)
                .unwrap()
        };
        Some(
            self.eventually("fetching offsets", ask)
                .await
                .get(at)?
                .offset,
        )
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

async fn serve(runtime: Runtime, config: ServerConfig, cluster_id: String) {
    let formatting = Formatting::of_the_rest(&cluster_id, Format::Configured);
    milena_node::format(&runtime, &config, formatting)
        .await
        .unwrap();
    let node = milena_node::Node::start(&runtime, config).await.unwrap();
    panic!("a node has failed: {}", node.failed().await);
}
