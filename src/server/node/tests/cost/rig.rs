//! A node in the simulated world, and the requests of the tests.

use std::time::Duration;

use milena_batch::{BatchBuilder, Compression};
use milena_config::{ServerConfig, parse_properties};
use milena_node::format_new;
use milena_rpc::RpcClient;
use milena_runtime::Runtime;
use milena_types::{Offset, Timestamp};
use milena_wire::Str;
use milena_wire::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_world::{Options, Ratio, World, run_with, start};

use crate::counting::Counts;

const CLUSTER_ID: &str = "4L6g3nShT-eMCtK--X86sw";

/// The nodes that a test can start.
const HOSTS: [&str; 2] = ["n1", "n2"];

/// Starts so many `clusters`, and runs `test` with a connection to the first.
pub fn simulate<F: Future<Output = ()> + Send + 'static>(clusters: usize, test: fn(Session) -> F) {
    let mut settings = Vec::new();
    for host in &HOSTS[..clusters] {
        settings.push(settings_of(host));
    }
    simulate_nodes(settings, test);
}

/// Starts a cluster of two brokers, and runs `test` with a connection to the first.
pub fn simulate_pair<F: Future<Output = ()> + Send + 'static>(test: fn(Session) -> F) {
    let quorum = "controller.quorum.voters=1@n1:9093\ncontroller.listener.names=CONTROLLER\n";
    let first = settings_of("n1") + quorum;
    let second = format!(
        "process.roles=broker\nnode.id=2\nlog.dirs=data\nbroker.rack=b\nhttp.listeners=\n\
         listeners=PLAINTEXT://n2:9092\nmilena.log.journal.bytes=65536\n{quorum}"
    );
    simulate_nodes(vec![first, second], test);
}

fn simulate_nodes<F: Future<Output = ()> + Send + 'static>(
    settings: Vec<String>,
    test: fn(Session) -> F,
) {
    let options = Options {
        buggify: false,
        interleave: Ratio::ZERO,
        ..Options::new(1, Duration::from_secs(600))
    };
    let result = run_with(options, move |world| async move {
        // The simulator's checks visit all state, which a real node does not.
        milena_probe::install(None);
        world.bucket("tier");
        let counts = Counts::default();
        for (host, properties) in HOSTS.iter().zip(&settings) {
            boot(&world, host, properties, counts.clone());
        }
        world.sleep(Duration::from_secs(10)).await;

        let client = world.node("client");
        client.boot_idle();
        let running = client.run(|runtime| async move {
            let broker = connect(&runtime, HOSTS[0]).await;
            test(Session {
                world,
                counts,
                runtime,
                broker,
            })
            .await
        });
        running.await.expect("the client runs");
    });
    result.expect();
}

/// The settings of a node that is a cluster of its own.
fn settings_of(host: &str) -> String {
    format!(
        "process.roles=broker,controller\nnode.id=1\nlog.dirs=data\nbroker.rack=a\n\
         listeners=PLAINTEXT://{host}:9092,CONTROLLER://{host}:9093\n\
         advertised.listeners=PLAINTEXT://{host}:9092\nhttp.listeners=\n\
         milena.log.journal.bytes=65536\nmilena.remote.storage.url=s3://tier/{host}\n\
         offsets.topic.num.partitions=1\nshare.coordinator.state.topic.num.partitions=1\n\
         offsets.topic.replication.factor=1\nshare.coordinator.state.topic.replication.factor=1\n\
         share.coordinator.state.topic.min.isr=1\n\
         rlmm.config.remote.log.metadata.topic.num.partitions=1\n"
    )
}

fn boot(world: &World, host: &str, properties: &str, counts: Counts) {
    let has_peers = properties.contains("controller.quorum.voters");
    let settings = parse_properties(properties, "the test").unwrap();
    let (config, _) = ServerConfig::new(settings).unwrap();

    let node = world.node(host);
    node.disk("data");
    node.boot(start(move |runtime: Runtime| {
        let config = config.clone();
        let runtime = counts.watch(runtime);
        async move {
            if has_peers {
                format_new(&runtime, &config, CLUSTER_ID, Vec::new(), None, Vec::new())
                    .await
                    .unwrap();
            }
            let node = milena_node::Node::start(&runtime, config).await.unwrap();
            let reason = node.failed().await;
            panic!("the node failed: {reason}");
        }
    }));
}

async fn connect(runtime: &Runtime, host: &str) -> RpcClient {
    RpcClient::connect(runtime, host, 9092, "test")
        .await
        .unwrap()
}

/// A connection to a node.
#[derive(Clone)]
pub struct Session {
    pub world: World,
    /// The work of all nodes.
    pub counts: Counts,
    pub runtime: Runtime,
    pub broker: RpcClient,
}

impl Session {
    /// Opens another connection.
    pub async fn open(&self, host: &str) -> Session {
        Session {
            broker: connect(&self.runtime, host).await,
            ..self.clone()
        }
    }

    /// Lets the nodes finish their background work.
    pub async fn settle(&self) {
        self.runtime.sleep(Duration::from_secs(10)).await;
    }

    /// Creates a topic that has a setting of its own.
    pub async fn create(&self, name: &str, num_partitions: i32) {
        let topic = CreatableTopic {
            name: Str::copy_from(name),
            num_partitions,
            replication_factor: 1,
            configs: vec![CreatableTopicConfig {
                name: Str::from("retention.ms"),
                value: Some(Str::from("-1")),
                ..Default::default()
            }],
            ..Default::default()
        };
        self.create_topic(topic).await;
    }

    /// Creates a topic with one partition, which the second broker follows.
    pub async fn create_replicated(&self, name: &str) {
        let topic = CreatableTopic {
            name: Str::copy_from(name),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![CreatableReplicaAssignment {
                broker_ids: vec![1, 2],
                ..Default::default()
            }],
            ..Default::default()
        };
        self.create_topic(topic).await;
    }

    async fn create_topic(&self, topic: CreatableTopic) {
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: 30_000,
            ..Default::default()
        };
        let response = self.broker.call(&request).await.unwrap();
        assert_eq!(response.topics[0].error_code, 0, "{response:?}");
    }

    pub async fn set(&self, resource_type: i8, name: &str, key: &str, value: &str) {
        let resource = AlterConfigsResource {
            resource_type,
            resource_name: Str::copy_from(name),
            configs: vec![AlterableConfig {
                name: Str::copy_from(key),
                value: Some(Str::copy_from(value)),
                ..Default::default()
            }],
            ..Default::default()
        };
        let request = IncrementalAlterConfigsRequest {
            resources: vec![resource],
            ..Default::default()
        };
        let response = self.broker.call(&request).await.unwrap();
        assert_eq!(response.responses[0].error_code, 0, "{response:?}");
    }

    /// Writes a record to partition 0.
    pub async fn produce(&self, topic: &str, time: Timestamp) {
        self.produce_to_each(topic, 1, time).await;
    }

    /// Writes a record to each of the first `partitions`, with one request.
    pub async fn produce_to_each(&self, topic: &str, partitions: i32, time: Timestamp) {
        const LAST_VERSION_WITH_NAMES: i16 = 12;

        let mut batch = BatchBuilder::new(Compression::None);
        batch.append(time, None, Some(b"v"), &[]);
        let records = batch.build(Offset::ZERO);
        let data = |index| PartitionProduceData {
            index,
            records: Some(records.clone().into()),
            ..Default::default()
        };
        let topic = TopicProduceData {
            name: Str::copy_from(topic),
            partition_data: (0..partitions).map(data).collect(),
            ..Default::default()
        };
        let request = ProduceRequest {
            acks: -1,
            timeout_ms: 30_000,
            topic_data: vec![topic],
            ..Default::default()
        };
        let response = self
            .broker
            .call_at(LAST_VERSION_WITH_NAMES, &request)
            .await
            .unwrap();
        let answers = response.responses[0].partition_responses.iter();
        let codes: Vec<i16> = answers.map(|answer| answer.error_code).collect();
        assert_eq!(codes, vec![0; partitions as usize]);
    }
}
