//! Logs that start again: after the leader's log started beyond the follower's end, after a topic
//! was deleted, and with smaller segments than before. Nothing of the old log is left, and
//! followers catch up.

use std::time::Duration;

use milena_types::{PartitionIndex, TopicName, TopicPartition};
use milena_world::{World, run};

use super::member::DATA;
use super::topic_changes::seeds;
use super::{Cluster, LIMIT, TOPIC};

impl Cluster {
    /// Elects any running replica of partition 0 as leader, even if it lacks records.
    async fn elect_uncleanly(&self) {
        let client = self.client();
        let elected = self.clients.run(|_| async move {
            let topic = TopicName::new(TOPIC).expect("a name");
            let partition = TopicPartition {
                topic,
                partition: PartitionIndex(0),
            };
            client.elect_leaders(Some(&[partition]), true).await
        });

        elected
            .await
            .expect("it runs")
            .expect("a leader can be elected");
    }

    async fn delete_topic(&self) {
        let client = self.client();
        let deleted = self.clients.run(|_| async move {
            client
                .delete_topics(&[TopicName::new(TOPIC).expect("a name")])
                .await
        });
        assert!(
            deleted.await.expect("it runs").expect("an answer")[0]
                .result
                .is_ok()
        );
    }

    /// The high watermark checkpoint of each member.
    fn high_watermarks(&self) -> Vec<String> {
        let file = |member: &super::Member| {
            member
                .node
                .disk(DATA)
                .contents("replication-offset-checkpoint")
        };
        let text =
            |bytes: Option<_>| String::from_utf8(bytes.expect("it was written")).expect("text");
        self.members
            .iter()
            .map(|member| text(file(member)))
            .collect()
    }
}

/// Kafka's log would start earlier in this case. Here such a log could not be written any more,
/// because no follower got into the ISR.
#[test]
fn a_follower_whose_log_starts_after_the_leaders_end_starts_again() {
    seeds(
        4,
        &["a follower gave up its log, which starts behind its leader's end"],
        |seed| {
            run(seed, LIMIT, move |world: World| async move {
                let cluster = Cluster::start(&world, "").await;
                let (last, others) = cluster.members.split_last().expect("three of them");
                cluster.write(0, 20, 5).await;
                last.node.power_loss();
                world.sleep(Duration::from_secs(5)).await;
                cluster.write(0, 40, 5).await;
                cluster.delete_records(0, 50).await;
                others.iter().for_each(|member| member.node.power_loss());
                last.boot();
                world.sleep(Duration::from_secs(5)).await;
                cluster.elect_uncleanly().await;
                cluster.heal();
                cluster
                    .until(
                        "the member with more records than its leader",
                        Cluster::all_in_sync,
                    )
                    .await;
                cluster.write(0, 60, 5).await;
                cluster.settle().await;
            })
        },
    );
}

/// After a crash it would be used for the new topic, and consumers would read uncommitted records.
#[test]
fn a_recreated_topic_does_not_use_the_old_high_watermark() {
    seeds(6, &[], |seed| {
        run(seed, LIMIT, |world: World| async move {
            let cluster = Cluster::start(&world, "").await;
            cluster.write(0, 60, 5).await;

            // checkpoints are written every second
            world.sleep(Duration::from_secs(2)).await;
            let says = |offset: i64| {
                let line = format!("{TOPIC} 0 {offset}\n");
                cluster
                    .high_watermarks()
                    .iter()
                    .filter(|text| text.contains(&line))
                    .count()
            };
            assert_eq!(says(60), 3);
            cluster.delete_topic().await;
            world.sleep(Duration::from_millis(50)).await;
            cluster.make_topic("2").await;
            world.sleep(Duration::from_millis(50)).await;
            assert_eq!(says(60), 0, "{:?}", cluster.high_watermarks());
        })
    });
}

/// An operator removes a partition's directory, and this member starts first. Kafka would make it
/// leader, and the others would truncate all their records.
#[test]
fn a_member_with_a_missing_log_does_not_lead() {
    seeds(4, &["a log that the metadata lists was missing"], |seed| {
        run(seed, LIMIT, move |world: World| async move {
            let cluster = Cluster::start(&world, "").await;
            cluster.write(0, 60, 5).await;

            // until the recovery point covers the records
            world.sleep(Duration::from_secs(3)).await;
            cluster
                .members
                .iter()
                .for_each(|member| member.node.power_loss());

            let last = cluster.members.last().expect("three of them");
            last.node.boot_idle();
            let renamed = last.node.run(|runtime| async move {
                let disk = runtime.storage.mount(DATA).await?;
                disk.rename(&format!("{TOPIC}-0"), "elsewhere").await?;
                disk.sync_dir("").await
            });
            renamed.await.expect("it runs").expect("the disk is whole");
            last.node.kill();
            last.boot();

            // longer than the others' sessions, so that it could become leader
            world.sleep(Duration::from_secs(5)).await;
            cluster.heal();
            cluster.settle().await;
            let held = cluster.log(last, 0).len();
            assert!(held > 60, "{held} bytes are left of 60 records");
        })
    });
}

#[test]
fn a_batch_larger_than_new_segments_is_replicated() {
    run(1, LIMIT, |world: World| async move {
        let cluster = Cluster::start(&world, "").await;
        cluster.write(0, 200, 100).await;
        cluster.alter(&[("internal.segment.bytes", "1000")]).await;
        cluster.replace_last_disk().await;
        world.sleep(Duration::from_secs(5)).await;
        cluster.settle().await;
    })
    .expect();
}
