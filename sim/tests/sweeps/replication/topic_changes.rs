//! What happens to logs beside crashes: their first records are deleted, their topics get other
//! settings, and their disks are replaced. All followers get into the ISR again.

use std::time::Duration;

use milena_client::{ConfigChange, Configured, Producer, ProducerConfig, ProducerRecord};
use milena_types::{ErrorCode, NodeId, PartitionIndex, TopicName};
use milena_wire::Str;
use milena_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use milena_world::{RunResult, Salt, World, run};

use super::member::DATA;
use super::{Cluster, LIMIT, PARTITIONS, TOPIC};

impl Cluster {
    /// Writes `count` records with a few keys to `partition`, in batches of `a_batch`.
    pub async fn write(&self, partition: i32, count: usize, a_batch: usize) {
        let client = self.client();
        let written = self.clients.run(move |_| async move {
            let config = ProducerConfig {
                linger: Duration::from_millis(50),
                ..ProducerConfig::default()
            };
            let producer = Producer::new(&client, config);

            for batch in 0..count / a_batch {
                let mut deliveries = Vec::new();
                for number in 0..a_batch {
                    let topic = TopicName::new(TOPIC).expect("a name");
                    let record = ProducerRecord::new(topic, format!("noise:{batch} {number}"));
                    let record = record
                        .key(format!("{number}"))
                        .partition(PartitionIndex(partition));
                    deliveries.push(producer.send(record).await.expect("it is buffered"));
                }

                for delivery in deliveries {
                    delivery.await.expect("it is acknowledged");
                }
            }
        });
        written.await.expect("it runs");
    }

    /// Deletes the records of `partition` below `to`, through its leader.
    pub async fn delete_records(&self, partition: i32, to: i64) {
        let client = self.client();
        let members: Vec<_> = self.members.iter().map(|member| member.id).collect();
        let deleted = self.clients.run(move |_| async move {
            let partition = DeleteRecordsPartition {
                partition_index: partition,
                offset: to,
                ..Default::default()
            };
            let name = Str::copy_from(TOPIC);
            let topic = DeleteRecordsTopic {
                name,
                partitions: vec![partition],
                ..Default::default()
            };
            let request = DeleteRecordsRequest {
                topics: vec![topic],
                timeout_ms: 3_000,
                ..Default::default()
            };
            let topic = TopicName::new(TOPIC).expect("a name");
            client
                .describe_topics(&[topic])
                .await
                .expect("a broker answers");

            for id in members {
                let Ok(connection) = client.connection(id).await else {
                    continue;
                };
                let Ok(reply) = connection.call(&request).await else {
                    continue;
                };
                if reply.topics[0].partitions[0].error_code == ErrorCode::None.code() {
                    return true;
                }
            }

            false
        });
        assert!(deleted.await.expect("it runs"), "it has a leader");
    }

    /// The error code of each running member for a fetch at `offset`.
    async fn asked_for(&self, partition: i32, offset: i64) -> Vec<i16> {
        let client = self.client();
        let members: Vec<_> = self
            .members
            .iter()
            .filter(|member| member.node.is_up())
            .map(|member| member.id)
            .collect();

        let asked = self.clients.run(move |_| async move {
            let wanted = FetchPartition {
                partition,
                fetch_offset: offset,
                partition_max_bytes: 1_000,
                ..Default::default()
            };
            let topic = FetchTopic {
                topic: Str::copy_from(TOPIC),
                partitions: vec![wanted],
                ..Default::default()
            };
            let request = FetchRequest {
                topics: vec![topic],
                max_bytes: 1_000,
                ..Default::default()
            };
            let topic = TopicName::new(TOPIC).expect("a name");
            client
                .describe_topics(&[topic])
                .await
                .expect("a broker answers");

            let mut codes = Vec::new();
            for id in members {
                let connection = client.connection(id).await.expect("it runs");
                // with topic names, and from followers as well (KIP-392)
                let reported = connection.call_at(12, &request).await.expect("it answers");
                codes.push(reported.responses[0].partitions[0].error_code);
            }

            codes
        });
        asked.await.expect("it runs")
    }

    pub async fn alter(&self, changes: &[(&str, &str)]) {
        let set = |(name, value): &(&str, &str)| {
            ConfigChange::Set((*name).to_owned(), (*value).to_owned())
        };
        let changes: Vec<ConfigChange> = changes.iter().map(set).collect();
        let client = self.client();
        let altered = self
            .clients
            .run(|_| async move { client.alter(Configured::Topic(TOPIC), &changes).await });
        altered
            .await
            .expect("it runs")
            .expect("an administrator is heard");
    }

    async fn alter_brokers(&self, key: &str, value: u64) {
        let change = ConfigChange::Set(key.to_owned(), value.to_string());
        let client = self.client();
        let altered = self
            .clients
            .run(|_| async move { client.alter(Configured::Brokers, &[change]).await });
        altered
            .await
            .expect("it runs")
            .expect("an administrator is heard");
    }

    /// The leader of each partition according to `member`.
    async fn leaders_told_by(&self, member: NodeId) -> Vec<i32> {
        let client = self.client();
        let reported = self.clients.run(move |_| async move {
            let topic = TopicName::new(TOPIC).expect("a name");
            client
                .describe_topics(&[topic])
                .await
                .expect("a broker answers");

            let connection = client.connection(member).await.expect("it is up");
            let topic = MetadataRequestTopic {
                name: Some(Str::copy_from(TOPIC)),
                ..Default::default()
            };
            let request = MetadataRequest {
                topics: Some(vec![topic]),
                ..Default::default()
            };
            let reported = connection.call(&request).await.expect("it answers");
            reported.topics[0]
                .partitions
                .iter()
                .map(|partition| partition.leader_id)
                .collect()
        });
        reported.await.expect("it runs")
    }

    /// Replaces the disk of the last member by an empty one.
    pub async fn replace_last_disk(&self) {
        let last = self.members.last().expect("three of them");
        last.node.power_loss();
        last.node.disk(DATA).replace();
        last.boot();
    }

    /// Whether all replicas are in the ISR. Their logs may start at different batches.
    pub fn is_in_sync(&self) -> bool {
        (0..PARTITIONS).all(|index| {
            let in_sync = self
                .controller
                .partition(TOPIC, index)
                .is_some_and(|partition| partition.isr.len() == 3);
            let logs: Vec<Vec<u8>> = self
                .members
                .iter()
                .map(|member| self.log(member, index))
                .collect();
            let longest = logs
                .iter()
                .max_by_key(|log| log.len())
                .expect("three of them");
            in_sync
                && logs
                    .iter()
                    .all(|log| !log.is_empty() && longest.ends_with(log))
        })
    }

    pub async fn until(&self, what: &str, is_so: impl Fn(&Cluster) -> bool) {
        // replication with a limited rate takes more than a minute
        for _ in 0..1_200 {
            if is_so(self) {
                return;
            }
            self.world.sleep(Duration::from_millis(100)).await;
        }

        let isr = |index| {
            self.controller
                .partition(TOPIC, index)
                .map(|partition| partition.isr)
        };
        let isrs: Vec<_> = (0..PARTITIONS).map(isr).collect();
        self.world.fail("wear", format!("{what}: {isrs:?}"));
    }

    pub fn all_in_sync(&self) -> bool {
        (0..PARTITIONS).all(|index| {
            self.controller
                .partition(TOPIC, index)
                .is_some_and(|partition| partition.isr.len() == 3)
        })
    }
}

pub fn seeds(count: u64, marks: &[&str], test: impl Fn(u64) -> RunResult) {
    let mut seen = std::collections::BTreeMap::<&str, u64>::new();
    for seed in 0..count {
        let result = test(seed);
        for (mark, hits) in &result.marks {
            *seen.entry(mark).or_default() += hits;
        }
        result.expect();
    }

    for mark in marks {
        assert!(
            seen.get(mark).is_some_and(|hits| *hits > 0),
            "{mark}: {seen:?}"
        );
    }
}

#[test]
fn a_replaced_disk_is_filled_from_a_log_that_starts_inside_a_batch() {
    let marks = [
        "a follower restarted its log at its leader's start",
        "log: a log began with the batch that it starts in",
    ];

    seeds(4, &marks, |seed| {
        run(seed, LIMIT, move |world: World| async move {
            let cluster = Cluster::start(&world, "").await;
            for partition in 0..PARTITIONS {
                cluster.write(partition, 60, 5).await;
                cluster
                    .delete_records(partition, 13 + i64::from(partition))
                    .await;
            }

            cluster.replace_last_disk().await;
            world.sleep(Duration::from_secs(5)).await;
            cluster
                .until(
                    "a follower of a log that starts inside a batch",
                    Cluster::is_in_sync,
                )
                .await;

            // it can also become leader, and have followers
            cluster.members[0].node.power_loss();
            cluster.write(0, 20, 5).await;
            cluster.heal();
            cluster
                .until("the followers of the new leader", Cluster::is_in_sync)
                .await;
        })
    });
}

#[test]
fn deleted_records_are_gone_on_every_member() {
    seeds(8, &["DeleteRecords waited for followers"], |seed| {
        run(seed, LIMIT, move |world: World| async move {
            let cluster = Cluster::start(&world, "").await;
            cluster.write(0, 60, 5).await;

            for to in [13, 30] {
                cluster.delete_records(0, to).await;
                let gone = cluster.asked_for(0, to - 1).await;
                let next = cluster.asked_for(0, to).await;
                assert!(
                    gone.iter()
                        .all(|code| *code == ErrorCode::OffsetOutOfRange.code()),
                    "{to}: {gone:?}"
                );
                assert!(
                    next.iter().all(|code| *code == ErrorCode::None.code()),
                    "{to}: {next:?}"
                );

                // a member that is down is not waited for
                cluster
                    .members
                    .last()
                    .expect("there are three")
                    .node
                    .power_loss();
                world.sleep(Duration::from_secs(5)).await;
            }
        })
    });
}

#[test]
fn a_replaced_disk_is_filled_from_a_compacted_log() {
    const KNOBS: &str = "log.cleaner.backoff.ms=100";

    seeds(
        4,
        &[
            "log: a cleaned segment was swapped in",
            "a follower took over what its leader's compaction left",
        ],
        |seed| {
            run(seed, LIMIT, move |world: World| async move {
                let cluster = Cluster::start(&world, KNOBS).await;
                cluster
                    .alter(&[
                        ("cleanup.policy", "compact"),
                        ("min.cleanable.dirty.ratio", "0.01"),
                    ])
                    .await;
                for partition in 0..PARTITIONS {
                    cluster.write(partition, 300, 5).await;
                }

                world.sleep(Duration::from_secs(5)).await;
                cluster.alter(&[("cleanup.policy", "delete")]).await;
                world.sleep(Duration::from_secs(1)).await;
                cluster.replace_last_disk().await;
                world.sleep(Duration::from_secs(5)).await;
                cluster
                    .until("a follower of a log with gaps", Cluster::all_in_sync)
                    .await;
            })
        },
    );
}

/// Durability settings change while records are written. No power is lost, so no acknowledged
/// record is.
#[test]
fn topic_settings_change_under_load() {
    let marks = [
        "a leader became a follower",
        "a partition with unsynced records was set to sync every append",
    ];

    seeds(8, &marks, |seed| {
        run(seed, LIMIT, move |world: World| async move {
            let cluster = Cluster::start(&world, "").await;
            let left = cluster.produce(200);
            let random = world.random(Salt::Faults);

            while *left.lock().expect("unpoisoned") > 0 {
                let flush = random.pick(&["1", "3", "100000"]);
                let segment = random.pick(&["4000", "1000", "100000"]);
                cluster
                    .alter(&[
                        ("flush.messages", flush),
                        ("internal.segment.bytes", segment),
                    ])
                    .await;
                world
                    .sleep(Duration::from_millis(100 + random.below(1_000)))
                    .await;

                let member = random.pick(&cluster.members);
                match random.below(6) {
                    0 => member.node.kill(),
                    1 => member.node.pause(),
                    2 => cluster.controller.cut_off(member.id, true),
                    _ => continue,
                }

                world
                    .sleep(Duration::from_millis(200 + random.below(3_000)))
                    .await;
                cluster.heal();
            }

            cluster.heal();
            cluster.alter(&[("flush.messages", "1")]).await;
            cluster.settle().await;
            cluster.read_back().await;
        })
    });
}

/// A hanging disk delays its own partitions, but not the node's metadata.
#[test]
fn a_hanging_disk_does_not_delay_metadata() {
    let marks = [
        "metadata went on without a partition whose disk is slow",
        "a partition was told of metadata later, as it was busy",
    ];

    seeds(4, &marks, |seed| {
        run(seed, LIMIT, move |world: World| async move {
            let cluster = Cluster::start(&world, "").await;
            cluster.produce_unreliably();
            world.sleep(Duration::from_secs(1)).await;
            let last = cluster.members.last().expect("three of them");
            last.node.disk(DATA).stall();
            world.sleep(Duration::from_secs(1)).await;
            cluster.members[0].node.kill();

            // its session expires, and another member becomes leader
            world.sleep(Duration::from_secs(6)).await;
            let reported = cluster.leaders_told_by(last.id).await;
            assert!(
                reported.len() == PARTITIONS as usize && !reported.contains(&1),
                "{reported:?}"
            );
            last.node.disk(DATA).unstall();
            cluster.heal();
            world.sleep(Duration::from_secs(10)).await;
            cluster.until("a disk that hung", Cluster::is_in_sync).await;
        })
    });
}

/// A replaced disk is filled at a configured rate, limited at its leaders or at itself (KIP-73).
/// Followers in the ISR are not limited.
#[test]
fn replication_of_a_replaced_disk_is_throttled() {
    const RATE: u64 = 5_000;

    for (role, mark) in [
        ("leader", "a follower was throttled by its leader"),
        ("follower", "a follower throttled its own fetches"),
    ] {
        seeds(2, &[mark], |seed| {
            run(seed, LIMIT, move |world: World| async move {
                let cluster = Cluster::start(&world, "replica.fetch.max.bytes=1000").await;
                cluster
                    .alter(&[(&format!("{role}.replication.throttled.replicas"), "*")])
                    .await;
                cluster
                    .alter_brokers(&format!("{role}.replication.throttled.rate"), RATE)
                    .await;
                let began = world.now();

                let mut bytes = 0;
                for partition in 0..PARTITIONS {
                    cluster.write(partition, 1_000, 50).await;
                    bytes += cluster.log(&cluster.members[0], partition).len() as u64;
                }

                let takes = Duration::from_secs(bytes / RATE);
                assert!(takes > Duration::from_secs(4), "{bytes} bytes");
                assert!(
                    world.now() - began < takes,
                    "followers in the ISR are not throttled"
                );
                cluster.replace_last_disk().await;

                let replaced = world.now();
                world.sleep(Duration::from_secs(1)).await;
                cluster
                    .until("a disk that fills slowly", Cluster::is_in_sync)
                    .await;
                let took = world.now() - replaced;

                // several leaders send at the same time, each with its own rate, and the last
                // answer is counted after it has arrived
                assert!(took > takes / 4, "{bytes} bytes came within {took:?}");
            })
        });
    }
}
