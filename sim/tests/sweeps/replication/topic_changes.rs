//! What happens to logs beside crashes: their first records are deleted, their topics get other
//! settings, and their disks are replaced. All followers get into the ISR again.

use std::time::Duration;

use milena_client::Configured::{Brokers, Topic};
use milena_sim::cluster::Cluster;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::metadata_request::MetadataRequest;

use super::operator::{FAILOVER_MS, Operator, PARTITIONS, TOPIC, log, power_off};
use super::sweep;

#[test]
fn a_replaced_disk_is_filled_from_a_log_that_starts_inside_a_batch() {
    let marks = [
        "a follower restarted its log at its leader's start",
        "log: a log began with the batch that it starts in",
    ];

    sweep(4, "", &marks, async |operator| {
        operator.create_topic().await;
        for partition in 0..PARTITIONS {
            operator.write(partition, 60, 5).await;
            operator
                .delete_records(partition, 13 + i64::from(partition))
                .await;
        }

        operator.replace_last_disk().await;
        for partition in 0..PARTITIONS {
            operator.until_equal(partition).await;
        }

        // it can also become leader, and have followers
        power_off(&operator.brokers[0]);
        operator.write(0, 20, 5).await;
        operator.brokers[0].let_start();
        operator.until_equal(0).await;
    });
}

/// The error of `broker` for a fetch of the first partition at `offset`.
async fn fetch_error(operator: &Operator, broker: &Cluster, offset: i64) -> ErrorCode {
    let request = FetchRequest {
        topics: vec![FetchTopic {
            topic: Str::copy_from(TOPIC),
            partitions: vec![FetchPartition {
                fetch_offset: offset,
                partition_max_bytes: 1_000,
                ..Default::default()
            }],
            ..Default::default()
        }],
        max_bytes: 1_000,
        ..Default::default()
    };

    // This version has topic names, and followers answer it too (KIP-392).
    let reply = operator.ask(broker, 12, &request).await;
    ErrorCode::from_wire(reply.responses[0].partitions[0].error_code).unwrap()
}

#[test]
fn deleted_records_are_gone_on_every_broker() {
    let marks = ["DeleteRecords waited for followers"];
    sweep(8, "", &marks, async |operator| {
        operator.create_topic().await;
        operator.write(0, 60, 5).await;

        for (to, running) in [(13, 3), (30, 2)] {
            operator.delete_records(0, to).await;
            for broker in &operator.brokers[..running] {
                let below = fetch_error(operator, broker, to - 1).await;
                assert_eq!(below, ErrorCode::OffsetOutOfRange);
                assert_eq!(fetch_error(operator, broker, to).await, ErrorCode::None);
            }

            // a broker that is down is not waited for
            power_off(&operator.brokers[2]);
            operator.sleep_ms(FAILOVER_MS).await;
        }
    });
}

#[test]
fn a_replaced_disk_is_filled_from_a_compacted_log() {
    let knobs = "log.cleaner.backoff.ms=100 log.cleaner.min.cleanable.ratio=0.01";
    let marks = [
        "log: a cleaned segment was swapped in",
        "a follower took over what its leader's compaction left",
    ];

    sweep(4, knobs, &marks, async |operator| {
        operator.create_topic().await;
        operator
            .alter(Topic(TOPIC), "cleanup.policy", "compact")
            .await;
        operator.write(0, 300, 5).await;
        operator.sleep_ms(5_000).await;

        operator
            .alter(Topic(TOPIC), "cleanup.policy", "delete")
            .await;
        operator.sleep_ms(1_000).await;
        operator.replace_last_disk().await;
        operator.until_in_sync().await;
    });
}

/// Durability settings change while records are written. No power is lost, so no acknowledged
/// record is.
#[test]
fn topic_settings_change_under_load() {
    let workload = "\ntopic partitions=3 flush.messages=3 internal.segment.bytes=4000\n\
                    producer records=600 pause_us=50000";
    let faults = ["kill down_us", "pause us", "node-cut other=3 way=both us"];
    let marks = [
        "a leader became a follower",
        "a partition with unsynced records was set to sync every append",
    ];

    sweep(8, workload, &marks, async move |operator| {
        // That oracle knows only the alterations of a plan.
        operator.run.judge().suspend(&["altered"]);

        let random = &operator.random;
        for _ in 0..8 {
            let flush = random.pick(&["1", "3", "100000"]);
            operator.alter(Topic("t0"), "flush.messages", flush).await;
            let bytes = random.pick(&["4000", "1000", "100000"]);
            operator
                .alter(Topic("t0"), "internal.segment.bytes", bytes)
                .await;

            operator.sleep_ms(random.between(100, 1_100)).await;
            if random.below(2) == 0 {
                operator.strike(&faults).await;
            }
        }
        operator.run.finish().await;
    });
}

/// A hanging disk delays its own partitions, but not the node's metadata.
#[test]
fn a_hanging_disk_does_not_delay_metadata() {
    let workload = "\ntopic partitions=3 internal.segment.bytes=4000\n\
                    producer mode=leader records=800";
    let marks = [
        "metadata went on without a partition whose disk is slow",
        "a partition was told of metadata later, as it was busy",
    ];

    sweep(4, workload, &marks, async |operator| {
        let hanging = &operator.brokers[2];
        operator.sleep_ms(1_000).await;
        hanging.disk().stall();
        operator.sleep_ms(1_000).await;
        operator.brokers[0].take_down();
        operator.sleep_ms(FAILOVER_MS).await;

        let all_topics = MetadataRequest {
            topics: None,
            ..Default::default()
        };
        let reply = operator.ask(hanging, 12, &all_topics).await;
        let partitions = &reply.topics[0].partitions;
        assert_eq!(partitions.len(), 3);
        assert!(partitions.iter().all(|partition| partition.leader_id != 1));
        operator.run.finish().await;
    });
}

/// A replaced disk is filled at a configured rate, limited at its leaders or at itself (KIP-73).
/// Followers in the ISR are not limited.
#[test]
fn replication_of_a_replaced_disk_is_throttled() {
    const RATE: u64 = 5_000;
    let knobs = "replica.fetch.max.bytes=1000";

    for (role, mark) in [
        ("leader", "a follower was throttled by its leader"),
        ("follower", "a follower throttled its own fetches"),
    ] {
        sweep(2, knobs, &[mark], async move |operator| {
            let key = |name| format!("{role}.replication.throttled.{name}");
            operator.create_topic().await;
            operator.alter(Topic(TOPIC), &key("replicas"), "*").await;
            operator
                .alter(Brokers, &key("rate"), &RATE.to_string())
                .await;

            let began = operator.world.now();
            let mut bytes = 0;
            for partition in 0..PARTITIONS {
                operator.write(partition, 1_000, 50).await;
                bytes += log(&operator.brokers[0], partition).len() as u64;
            }

            let takes = Duration::from_secs(bytes / RATE);
            assert!(takes > Duration::from_secs(4), "{bytes} bytes");
            assert!(
                operator.world.now() - began < takes,
                "followers in the ISR are not throttled"
            );

            operator.replace_last_disk().await;
            let replaced = operator.world.now();
            for partition in 0..PARTITIONS {
                operator.until_equal(partition).await;
            }
            let took = operator.world.now() - replaced;

            // several leaders send at the same time, each with its own rate, and the last answer is
            // counted after it has arrived
            assert!(took > takes / 4, "{bytes} bytes came within {took:?}");
        });
    }
}
