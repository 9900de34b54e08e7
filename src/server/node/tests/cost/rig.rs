//! A node in the simulated world, and the requests of the tests.

use std::time::Duration;

use milena_batch::{BatchBuilder, Compression};
use milena_config::{ServerConfig, parse_properties};
use milena_rpc::RpcClient;
use milena_runtime::Runtime;
use milena_types::{Offset, Timestamp};
use milena_wire::Str;
use milena_wire::messages::create_topics_request::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_world::{Options, Ratio, World, run_with, start};

/// The nodes that [`simulate`] can start. Each is a cluster of its own.
const HOSTS: [&str; 2] = ["n1", "n2"];

/// Starts so many `clusters`, and runs `test` with a connection to the first.
pub fn simulate<F: Future<Output = ()> + Send + 'static>(clusters: usize, test: fn(Session) -> F) {
    let options = Options {
        buggify: false,
        interleave: Ratio::ZERO,
        ..Options::new(1, Duration::from_secs(600))
    };
    let result = run_with(options, move |world| async move {
        // The simulator's checks visit all state, which a real node does not.
        milena_probe::install(None);
        world.bucket("tier");
        for host in &HOSTS[..clusters] {
            boot(&world, host);
        }
        world.sleep(Duration::from_secs(10)).await;

        let client = world.node("client");
        client.boot_idle();
        let running = client
            .run(|runtime| async move { test(Session::open(&runtime, HOSTS[0]).await).await });
        running.await.expect("the client runs");
    });
    result.expect();
}

fn boot(world: &World, host: &str) {
    let properties = format!(
        "process.roles=broker,controller\nnode.id=1\nlog.dirs=data\nbroker.rack=a\n\
         listeners=PLAINTEXT://{host}:9092,CONTROLLER://{host}:9093\n\
         advertised.listeners=PLAINTEXT://{host}:9092\nhttp.listeners=\n\
         milena.log.journal.bytes=65536\nmilena.remote.storage.url=s3://tier/{host}\n\
         offsets.topic.num.partitions=1\nshare.coordinator.state.topic.num.partitions=1\n\
         offsets.topic.replication.factor=1\nshare.coordinator.state.topic.replication.factor=1\n\
         share.coordinator.state.topic.min.isr=1\n\
         rlmm.config.remote.log.metadata.topic.num.partitions=1\n"
    );
    let settings = parse_properties(&properties, "the test").unwrap();
    let (config, _) = ServerConfig::new(settings).unwrap();

    let node = world.node(host);
    node.disk("data");
    node.boot(start(move |runtime: Runtime| {
        let config = config.clone();
        async move {
            let node = milena_node::Node::start(&runtime, config).await.unwrap();
            let reason = node.failed().await;
            panic!("the node failed: {reason}");
        }
    }));
}

/// A connection to a node.
pub struct Session {
    pub runtime: Runtime,
    pub broker: RpcClient,
}

impl Session {
    pub async fn open(runtime: &Runtime, host: &str) -> Session {
        let broker = RpcClient::connect(runtime, host, 9092, "test")
            .await
            .unwrap();
        Session {
            runtime: runtime.clone(),
            broker,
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
        const LAST_VERSION_WITH_NAMES: i16 = 12;

        let mut batch = BatchBuilder::new(Compression::None);
        batch.append(time, None, Some(b"v"), &[]);
        let topic = TopicProduceData {
            name: Str::copy_from(topic),
            partition_data: vec![PartitionProduceData {
                records: Some(batch.build(Offset::ZERO).into()),
                ..Default::default()
            }],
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
        assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    }
}
