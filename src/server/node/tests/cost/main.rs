//! One more event costs a node about the same beside much state as beside little. The simulated
//! world runs on one thread, so all its work can be counted in allocations.

mod counting;
mod produce;
mod rig;

use std::time::Duration;

use milena_metadata::ConfigResource;
use milena_meter::{Meter, allocations};
use milena_mirror_rules::protocol::Command;
use milena_mirror_rules::{Login, Mirror, Options, Phase, Source};
use milena_runtime::Lane;
use milena_types::Timestamp;
use milena_wire::Str;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::create_partitions_request::{
    CreatePartitionsRequest, CreatePartitionsTopic,
};
use milena_wire::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use milena_wire::messages::metadata_request::MetadataRequest;
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;

use rig::{Session, simulate};

#[global_allocator]
static METER: Meter = Meter;

const STEPS: i32 = 9;

/// The timestamps with which ListOffsets asks for the end of a log, and for its last tiered record.
const LATEST: i64 = -1;
const LATEST_TIERED: i64 = -5;

/// The allocations of the median step, which leaves out what the node does from time to time.
async fn median<F: Future<Output = ()>>(step: impl Fn(i32) -> F) -> usize {
    let mut costs = Vec::new();
    for number in 0..STEPS {
        let before = allocations();
        step(number).await;
        costs.push(allocations() - before);
    }
    costs.sort_unstable();
    costs[costs.len() / 2]
}

fn assert_flat(what: &str, small: usize, large: usize) {
    assert!(
        large < small + small / 2,
        "{what}: {small} allocations, and then {large}"
    );
}

async fn offset(node: &Session, topic: &str, timestamp: i64) -> i64 {
    let topic = ListOffsetsTopic {
        name: Str::copy_from(topic),
        partitions: vec![ListOffsetsPartition {
            timestamp,
            ..Default::default()
        }],
        ..Default::default()
    };
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![topic],
        timeout_ms: 30_000,
        ..Default::default()
    };
    node.broker.call(&request).await.unwrap().topics[0].partitions[0].offset
}

fn all_topics() -> MetadataRequest {
    MetadataRequest {
        topics: None,
        ..Default::default()
    }
}

#[test]
fn a_change_of_metadata_costs_the_same_beside_many_topics() {
    async fn costs(node: &Session, name: &str) -> [usize; 3] {
        node.create(name, 1).await;
        let set = |kind, key| {
            median(move |n| async move {
                node.set(kind, name, key, &(50_000 + n).to_string()).await;
            })
        };
        [
            set(ConfigResource::TOPIC, "segment.ms").await,
            set(ConfigResource::GROUP, "consumer.session.timeout.ms").await,
            median(|n| async move { node.create(&format!("{name}.{n}"), 1).await }).await,
        ]
    }

    simulate(1, |node| async move {
        let small = costs(&node, "first").await;
        for number in 0..300 {
            node.create(&format!("other.{number}"), 1).await;
        }
        let large = costs(&node, "last").await;

        assert_flat("a setting of a topic", small[0], large[0]);
        assert_flat("a setting of a group", small[1], large[1]);
        assert_flat("a new topic", small[2], large[2]);
    });
}

#[test]
fn a_new_partition_and_a_join_cost_the_same_with_a_wide_topic() {
    async fn grow(node: &Session, name: &'static str, count: i32) {
        let topic = CreatePartitionsTopic {
            name: Str::from(name),
            count,
            assignments: None,
            ..Default::default()
        };
        let request = CreatePartitionsRequest {
            topics: vec![topic],
            timeout_ms: 30_000,
            ..Default::default()
        };
        assert_eq!(
            node.broker.call(&request).await.unwrap().results[0].error_code,
            0
        );
    }

    async fn join_consumers(node: &Session, topic: &'static str, number: i32) {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: format!("consumers-{topic}").into(),
            member_id: number.to_string().into(),
            rebalance_timeout_ms: 30_000,
            subscribed_topic_names: Some(vec![Str::from(topic)]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        assert_eq!(node.broker.call(&request).await.unwrap().error_code, 0);
    }

    async fn join_workers(node: &Session, topic: &'static str, number: i32) {
        let request = ShareGroupHeartbeatRequest {
            group_id: format!("workers-{topic}").into(),
            member_id: number.to_string().into(),
            subscribed_topic_names: Some(vec![Str::from(topic)]),
            ..Default::default()
        };
        assert_eq!(node.broker.call(&request).await.unwrap().error_code, 0);
    }

    async fn costs(node: &Session, topic: &'static str, partitions: i32) -> [usize; 3] {
        node.create(topic, partitions).await;
        // The first member has the share state of all partitions initialized.
        join_workers(node, topic, STEPS).await;
        node.settle().await;
        [
            median(|n| join_consumers(node, topic, n)).await,
            median(|n| join_workers(node, topic, n)).await,
            median(|n| grow(node, topic, partitions + n + 1)).await,
        ]
    }

    simulate(1, |node| async move {
        let request = FindCoordinatorRequest {
            coordinator_keys: vec![Str::from("any")],
            ..Default::default()
        };
        node.broker.call(&request).await.unwrap();
        node.settle().await;

        let small = costs(&node, "narrow", 5).await;
        let large = costs(&node, "wide", 500).await;
        assert_flat("a consumer", small[0], large[0]);
        assert_flat("a member of a share group", small[1], large[1]);
        assert_flat("a new partition", small[2], large[2]);
    });
}

#[test]
fn a_record_overtakes_the_listings_that_came_before_it() {
    const CLIENTS: usize = 200;

    simulate(1, |node| async move {
        let runtime = &node.runtime;
        node.create("t", 1).await;
        let mut clients = Vec::new();
        for _ in 0..CLIENTS {
            clients.push(node.open("n1").await.broker);
        }

        let answered = runtime.shared(0);
        for (number, client) in clients.into_iter().enumerate() {
            let answered = answered.clone();
            runtime.spawn(Lane::Data, "listing", async move {
                if number % 2 == 0 {
                    client.call(&all_topics()).await.unwrap();
                } else {
                    client
                        .call(&DescribeLogDirsRequest::default())
                        .await
                        .unwrap();
                }
                answered.with_now(|count| *count += 1);
            });
        }

        // By then all listings have reached the node.
        runtime.sleep(Duration::from_millis(5)).await;
        node.produce("t", runtime.clock.wall()).await;
        let ahead = answered.with_now(|count| *count);
        assert!(ahead < CLIENTS / 4, "the record has waited for {ahead}");

        node.settle().await;
        assert_eq!(answered.with_now(|count| *count), CLIENTS);
    });
}

#[test]
fn a_tiered_segment_costs_the_same_in_a_long_backlog() {
    async fn cost(node: &Session, topic: &str, segments: u16) -> usize {
        node.create(topic, 1).await;
        node.set(ConfigResource::TOPIC, topic, "segment.ms", "60000")
            .await;
        for number in 0..=i64::from(segments) {
            node.produce(topic, Timestamp(1 + number * 61_000)).await;
        }

        let before = allocations();
        node.set(
            ConfigResource::TOPIC,
            topic,
            "remote.storage.enable",
            "true",
        )
        .await;
        while offset(node, topic, LATEST_TIERED).await < i64::from(segments) - 1 {
            node.runtime.sleep(Duration::from_secs(1)).await;
        }
        (allocations() - before) / usize::from(segments)
    }

    simulate(1, |node| async move {
        cost(&node, "creates-the-metadata-topic", 1).await;
        let small = cost(&node, "short", 50).await;
        let large = cost(&node, "long", 1000).await;
        assert!(
            large < small + small / 10,
            "{small} allocations, and then {large}"
        );
    });
}

#[test]
fn a_mirrored_record_costs_the_same_beside_idle_partitions() {
    async fn copy_one(source: &Session) {
        source.produce("busy", source.runtime.clock.wall()).await;
    }

    simulate(2, |source| async move {
        let target = source.open("n2").await;
        source.create("busy", 1).await;
        let cluster = source.broker.call(&all_topics()).await.unwrap();
        let mirror = Mirror {
            source: Source {
                servers: vec!["n1:9092".to_owned()],
                cluster_id: cluster.cluster_id.unwrap().to_string(),
            },
            options: Options {
                topics: ".*".to_owned(),
                ..Options::default()
            },
            phase: Phase::Following,
        };
        let request = Command::Create(Box::new(mirror), Login::default()).to_request("m");
        let response = target.broker.call(&request).await.unwrap();
        assert_eq!(response.responses[0].error_code, 0, "{response:?}");

        source.settle().await;
        let small = median(|_| copy_one(&source)).await;
        source.create("idle", 800).await;
        source.settle().await;
        let large = median(|_| copy_one(&source)).await;
        assert_flat("a record", small, large);

        // A partition that is always busy does not keep the others waiting.
        source.produce("idle", source.runtime.clock.wall()).await;
        for _ in 0..50 {
            copy_one(&source).await;
        }
        assert_eq!(offset(&target, "idle", LATEST).await, 1);
    });
}
