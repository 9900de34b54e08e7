//! Logs that start again: after the leader's log started beyond the follower's end, after a topic
//! was deleted, and with smaller segments than before. Nothing of the old log is left, and
//! followers catch up.

use milena_client::Configured;
use milena_sim::cluster::Cluster;
use milena_types::{PartitionIndex, TopicPartition};

use super::operator::{FAILOVER_MS, TOPIC, log, power_off, topic};
use super::sweep;

/// Kafka's log would start earlier in this case. Here such a log could not be written any more,
/// because no follower got into the ISR.
#[test]
fn a_follower_whose_log_starts_after_the_leaders_end_starts_again() {
    let marks = ["a follower gave up its log, which starts behind its leader's end"];
    sweep(4, "", &marks, async |operator| {
        operator.run.judge().allow_loss("t3100");
        let (last, others) = operator.brokers.split_last().unwrap();
        operator.create_topic().await;
        operator.write(0, 20, 5).await;
        power_off(last);
        operator.sleep_ms(FAILOVER_MS).await;
        operator.write(0, 40, 5).await;
        operator.delete_records(0, 50).await;

        others.iter().for_each(power_off);
        last.let_start();
        operator.sleep_ms(FAILOVER_MS).await;
        let partition = TopicPartition {
            topic: topic(),
            partition: PartitionIndex(0),
        };
        let client = operator.run.client();
        client
            .elect_leaders(Some(&[partition]), true)
            .await
            .unwrap();

        others.iter().for_each(Cluster::let_start);
        operator.until_in_sync().await;
        operator.write(0, 60, 5).await;
        operator.until_equal(0).await;
        assert!(others.iter().all(|other| log(other, 0) == log(last, 0)));
    });
}

/// After a crash it would be used for the new topic, and consumers would read uncommitted records.
#[test]
fn a_recreated_topic_does_not_use_the_old_high_watermark() {
    let has_old_watermark = |broker: &Cluster| {
        let file = broker.disk().contents("replication-offset-checkpoint");
        String::from_utf8_lossy(&file.unwrap()).contains(&format!("{TOPIC} 0 60\n"))
    };

    sweep(6, "", &[], async move |operator| {
        operator.create_topic().await;
        operator.write(0, 60, 5).await;

        // checkpoints are written every second
        operator.sleep_ms(2_000).await;
        assert!(operator.brokers.iter().all(has_old_watermark));

        let deleted = operator.run.client().delete_topics(&[topic()]).await;
        assert!(deleted.unwrap()[0].result.is_ok());
        operator.sleep_ms(50).await;
        operator.create_topic().await;
        operator.sleep_ms(50).await;
        assert!(!operator.brokers.iter().any(has_old_watermark));
    });
}

#[test]
fn a_batch_larger_than_new_segments_is_replicated() {
    sweep(1, "", &[], async |operator| {
        operator.create_topic().await;
        operator.write(0, 200, 100).await;
        operator
            .alter(Configured::Topic(TOPIC), "internal.segment.bytes", "1000")
            .await;

        operator.replace_last_disk().await;
        operator.until_equal(0).await;
        assert_eq!(log(&operator.brokers[2], 0), log(&operator.brokers[0], 0));
    });
}
