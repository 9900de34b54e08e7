//! What the scripts do to a cluster. Where exact offsets and batches matter, they write a topic of
//! their own.

use std::time::Duration;

use milena_batch::BatchHeader;
use milena_client::{ConfigChange, Configured, NewTopic, Producer, ProducerConfig, ProducerRecord};
use milena_metadata::Partition;
use milena_sim::cluster::Cluster;
use milena_sim::cluster::journal::with_tail;
use milena_sim::plan::{Fault, PORT};
use milena_sim::run::ScriptedRun;
use milena_types::{PartitionIndex, TopicIdPartition, TopicName};
use milena_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use milena_wire::{Request, Str};
use milena_world::{Random, Salt, World};

/// By its number, the oracles know that it may be deleted, and its first partition compacted.
pub const TOPIC: &str = "t3100";
pub const PARTITIONS: i32 = 3;
/// Longer than the session of a broker, so that one that is down has been replaced.
pub const FAILOVER_MS: u64 = 5_000;

pub fn topic() -> TopicName {
    TopicName::new(TOPIC).unwrap()
}

pub struct Operator {
    pub run: ScriptedRun,
    pub world: World,
    pub random: Random,
    pub brokers: Vec<Cluster>,
}

impl Operator {
    pub fn new(run: ScriptedRun) -> Operator {
        let cluster = run.cluster();
        Operator {
            world: cluster.world.clone(),
            random: cluster.world.random(Salt::Faults),
            brokers: cluster.members().collect(),
            run,
        }
    }

    pub async fn sleep_ms(&self, ms: u64) {
        self.world.sleep(Duration::from_millis(ms)).await;
    }

    /// Strikes a random broker with one of `faults` for up to 4 s. Each is written as in a plan,
    /// and ends with the key of its duration.
    pub async fn strike(&self, faults: &[&str]) {
        let us = self.random.between(200_000, 4_000_000);
        let end = self.world.now() + Duration::from_micros(us);
        let (kind, args) = self.random.pick(faults).split_once(' ').unwrap();

        let fault = Fault::new(0, kind, format!("{args}={us}").split(' ').collect());
        let node = self.random.below(3) as u16;
        fault.on_node(node).act(self.run.cluster()).await;
        self.world.sleep_until(end).await;
    }

    /// Replaces the disk of the last broker by an empty one, and waits until it serves again.
    pub async fn replace_last_disk(&self) {
        let last = &self.brokers[2];
        last.power_loss(Duration::ZERO);
        last.replace_disk();
        self.until("a broker with a new disk serves", || last.is_up())
            .await;
    }

    pub async fn create_topic(&self) {
        let mut topic = NewTopic::new(TOPIC, PARTITIONS, 3);
        // small segments, so that truncation affects several
        let configs = [
            ("internal.segment.bytes", "4000"),
            ("index.interval.bytes", "500"),
        ];
        topic
            .configs
            .extend(configs.map(|(name, value)| (name.to_owned(), value.to_owned())));

        let made = self.run.client().create_topics(&[topic]).await.unwrap();
        assert!(made[0].result.is_ok(), "{made:?}");
    }

    pub async fn alter(&self, what: Configured<'_>, key: &str, value: &str) {
        let change = ConfigChange::Set(key.to_owned(), value.to_owned());
        self.run.client().alter(what, &[change]).await.unwrap();
    }

    /// Writes `count` records with a few keys to `partition`, in batches of `batch_size`.
    pub async fn write(&self, partition: i32, count: usize, batch_size: usize) {
        let config = ProducerConfig {
            linger: Duration::from_millis(50),
            ..ProducerConfig::default()
        };
        let producer = Producer::new(&self.run.client(), config);

        for batch in 0..count / batch_size {
            let mut deliveries = Vec::new();
            for number in 0..batch_size {
                let record = ProducerRecord::new(topic(), format!("value:{batch} {number}"))
                    .key(number.to_string())
                    .partition(PartitionIndex(partition));
                deliveries.push(producer.send(record).await.expect("it is buffered"));
            }

            for delivery in deliveries {
                delivery.await.expect("it is acknowledged");
            }
        }
    }

    /// Sends `request` to `broker`, once.
    pub async fn ask<R: Request>(
        &self,
        broker: &Cluster,
        version: i16,
        request: &R,
    ) -> R::Response {
        let runtime = broker.spare_runtime();
        let host = broker.node.name();
        let connection = milena_rpc::RpcClient::connect(&runtime, &host, PORT, "operator").await;
        connection.unwrap().call_at(version, request).await.unwrap()
    }

    /// Deletes the records of `partition` below `to`.
    pub async fn delete_records(&self, partition: i32, to: i64) {
        let request = DeleteRecordsRequest {
            topics: vec![DeleteRecordsTopic {
                name: Str::copy_from(TOPIC),
                partitions: vec![DeleteRecordsPartition {
                    partition_index: partition,
                    offset: to,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            timeout_ms: 3_000,
            ..Default::default()
        };

        let leader = self.partition(partition).leader.expect("it has a leader");
        let reply = self
            .ask(&self.brokers[leader.get() as usize - 1], 2, &request)
            .await;
        assert_eq!(reply.topics[0].partitions[0].error_code, 0);
    }

    /// A partition in the committed metadata.
    pub fn partition(&self, index: i32) -> Partition {
        let metadata = self.run.cluster().metadata();
        metadata
            .partition(TOPIC, PartitionIndex(index))
            .expect("the topic exists")
    }

    pub fn partition_id(&self, index: i32) -> TopicIdPartition {
        let metadata = self.run.cluster().metadata();
        let topic_id = metadata.with_image(|image| image.topic(TOPIC).map(|topic| topic.id));
        TopicIdPartition {
            topic_id: topic_id.expect("the topic exists"),
            partition: PartitionIndex(index),
        }
    }

    /// Waits until all brokers serve, and all their replicas are in the ISR.
    pub async fn until_in_sync(&self) {
        let is_in_sync = |broker: &Cluster| broker.unserved_replica().is_none();
        let has_full_isr = |index| self.partition(index).isr.len() == 3;
        self.until("all replicas are in sync", || {
            self.brokers.iter().all(is_in_sync) && (0..PARTITIONS).all(has_full_isr)
        })
        .await;
    }

    /// As [`Operator::until_in_sync`], and until the replicas of `partition` have the same bytes.
    /// Their logs may start at different batches.
    pub async fn until_equal(&self, partition: i32) {
        self.until_in_sync().await;
        self.until("the replicas are equal", || {
            let logs: Vec<_> = self
                .brokers
                .iter()
                .map(|broker| log(broker, partition))
                .collect();
            let longest = logs.iter().max_by_key(|log| log.len()).unwrap();
            logs.iter()
                .all(|log| !log.is_empty() && longest.ends_with(log))
        })
        .await;
    }

    async fn until(&self, what: &str, is_so: impl Fn() -> bool) {
        // replication with a limited rate takes more than a minute
        let deadline = self.world.now() + Duration::from_secs(120);
        while !is_so() {
            let failures = || self.run.cluster().recent_failures();
            assert!(
                self.world.now() < deadline,
                "never true: {what}; {}",
                failures()
            );
            self.sleep_ms(100).await;
        }
    }
}

/// Cuts the power of `broker`, which stays down until it is let start.
pub fn power_off(broker: &Cluster) {
    broker.keep_down();
    broker.power_loss(Duration::ZERO);
}

/// The bytes of all segments of `partition` on `broker`, with its tail and without padding.
pub fn log(broker: &Cluster, partition: i32) -> Vec<u8> {
    let disk = broker.disk();
    let dir = format!("{TOPIC}-{partition}/");
    let mut files = disk.files();
    files.retain(|path| path.starts_with(&dir) && path.ends_with(".log"));
    files.sort();

    let read = |path: &String| with_tail(&disk, path).expect("it is listed");
    let mut bytes: Vec<u8> = files.iter().flat_map(read).collect();

    let mut end = 0;
    while let Some(Ok(header)) = bytes.get(end..).map(BatchHeader::parse) {
        end += header.total_len();
    }
    if bytes.iter().skip(end).all(|byte| *byte == 0) {
        bytes.truncate(end);
    }
    bytes
}
