//! The background work of a node follows its settings, and goes on while a disk is full or hangs.

use std::time::Duration;

use milena_client::{
    ConfigChange, Configured, NewTopic, Producer, ProducerConfig, ProducerRecord, TopicName,
};
use milena_runtime::Runtime;
use milena_world::{DiskControl, Node, World};

use crate::support::{boot_broker, client_machine, connect, play_twice};

/// Long enough for several rounds of each task.
const PAUSE: Duration = Duration::from_secs(10);
/// Each record fills a segment.
const RECORD_BYTES: usize = 500_000;

#[test]
fn as_many_logs_are_cleaned_at_once_as_there_are_threads() {
    play_twice(0, async |world| {
        const TOPICS: [&str; 3] = ["one", "two", "three"];
        let (node, client) = boot(&world, "data").await;
        let disk = node.disk("data");

        alter(&client, "log.cleaner.backoff.ms=1000000").await;
        alter(&client, "log.cleaner.io.max.bytes.per.second=300000").await;
        for topic in TOPICS {
            create(&client, topic, "cleanup.policy=compact").await;
            assert!(write(&client, topic, 3).await);
        }

        alter(&client, "log.cleaner.threads=2").await;
        let mut most_at_once = 0;
        for _ in 0..600 {
            world.sleep(Duration::from_millis(100)).await;
            let mut files = disk.files();
            files.retain(|file| file.ends_with(".log.cleaned"));
            most_at_once = most_at_once.max(files.len());
        }

        assert_eq!(most_at_once, 2);
        assert_eq!(
            TOPICS.map(|topic| log_bytes(&disk, topic) / RECORD_BYTES),
            [2; 3]
        );
    });
}

#[test]
fn a_cleaning_ends_when_its_topic_is_no_longer_compacted() {
    play_twice(0, async |world| {
        let (node, client) = boot(&world, "data").await;
        let disk = node.disk("data");

        alter(&client, "log.cleaner.backoff.ms=1000000").await;
        alter(&client, "log.cleaner.io.max.bytes.per.second=100000").await;
        create(&client, "one", "cleanup.policy=compact").await;
        assert!(write(&client, "one", 3).await);

        alter(&client, "log.cleaner.backoff.ms=1000").await;
        while !disk.files().iter().any(|file| file.ends_with(".cleaned")) {
            world.sleep(Duration::from_millis(100)).await;
        }

        alter_resource(&client, Configured::Topic("one"), "cleanup.policy=delete").await;
        world.sleep(3 * PAUSE).await;
        assert_eq!(log_bytes(&disk, "one") / RECORD_BYTES, 3);
    });
}

#[test]
fn the_controller_follows_a_cordon_once_it_is_answered() {
    play_twice(0, async |world| {
        let (_node, client) = boot(&world, "data,data2").await;

        for (setting, has_room) in [
            ("cordoned.log.dirs=data,data2", false),
            ("cordoned.log.dirs=data", true),
        ] {
            alter(&client, setting).await;
            let topics = [NewTopic::new("new", 1, 1)];
            let created = connect(&client).create_topics(&topics).await.unwrap();
            assert_eq!(created[0].result.is_ok(), has_room);
        }
    });
}

#[test]
fn a_full_disk_drains_once_the_store_works() {
    play_twice(0, async |world| {
        let bucket = world.bucket("tier");
        bucket.set_faults(|faults| faults.refuses_keys = true);
        let (node, client) = boot(&world, "data").await;
        create(
            &client,
            "tiered",
            "remote.storage.enable=true local.retention.bytes=1",
        )
        .await;
        assert!(write(&client, "tiered", 8).await);
        world.sleep(PAUSE).await;

        let disk = node.disk("data");
        let capacity = bytes_of(&disk, &disk.files());
        disk.set_capacity(Some(disk.used()));
        assert!(!write(&client, "tiered", 1).await);

        // The simulated disk frees a removed file only when its directory is synced. A real one does so
        // by itself within seconds.
        bucket.heal();
        for _ in 0..30 {
            world.sleep(Duration::from_secs(1)).await;
            let free = capacity.saturating_sub(bytes_of(&disk, &disk.files()));
            disk.set_capacity(Some(disk.used() + free as u64));
        }
        assert!(log_bytes(&disk, "tiered") < 2 * RECORD_BYTES);
        assert!(write(&client, "tiered", 1).await);
    });
}

#[test]
fn retention_and_compaction_go_on_while_another_disk_hangs() {
    play_twice(0, async |world| {
        let (node, client) = boot(&world, "data,data2").await;
        let healthy = node.disk("data2");

        // The directories get new partitions in turn.
        let policies = [
            ("deleted", "retention.bytes=1"),
            ("compacted", "cleanup.policy=compact"),
        ];
        for (topic, setting) in policies {
            create(&client, &format!("stuck-{topic}"), setting).await;
            create(&client, topic, setting).await;
        }

        // An append that hangs keeps its partition locked.
        node.disk("data").stall();
        assert!(!write(&client, "stuck-compacted", 1).await);

        let mut records_left = Vec::new();
        for (topic, _) in policies {
            assert!(write(&client, topic, 4).await);
            world.sleep(PAUSE).await;
            records_left.push(log_bytes(&healthy, topic) / RECORD_BYTES);
        }
        assert_eq!(records_left, [1, 2]);
    });
}

/// A node with these log `directories`, and a machine for clients.
async fn boot(world: &World, directories: &str) -> (Node, Runtime) {
    let properties = format!(
        "log.dirs={directories}
         metadata.log.dir=metadata
         log.initial.task.delay.ms=0
         log.retention.check.interval.ms=500
         log.cleaner.backoff.ms=500
         log.cleaner.min.cleanable.ratio=0.1
         log.segment.delete.delay.ms=0
         milena.remote.storage.url=s3://tier
         remote.log.manager.task.interval.ms=500
         remote.log.manager.task.retry.backoff.max.ms=1000
         rlmm.config.remote.log.metadata.topic.num.partitions=1"
    );

    let node = world.node("n1");
    for disk in directories.split(',').chain(["metadata"]) {
        node.disk(disk);
    }
    boot_broker(&node, &properties);

    world.sleep(PAUSE).await;
    (node, client_machine(world))
}

async fn alter(client: &Runtime, setting: &str) {
    alter_resource(client, Configured::Brokers, setting).await;
}

async fn alter_resource(client: &Runtime, resource: Configured<'static>, setting: &str) {
    let (key, value) = setting.split_once('=').unwrap();
    let change = ConfigChange::Set(key.to_owned(), value.to_owned());
    connect(client).alter(resource, &[change]).await.unwrap();
}

async fn create(client: &Runtime, name: &str, settings: &str) {
    let mut topic = NewTopic::new(name, 1, 1);
    for setting in settings.split(' ').chain(["internal.segment.bytes=600000"]) {
        let (key, value) = setting.split_once('=').unwrap();
        topic.configs.push((key.to_owned(), value.to_owned()));
    }

    let created = connect(client).create_topics(&[topic]).await;
    created.unwrap().remove(0).result.unwrap();
    client.sleep(PAUSE).await;
}

/// Writes `count` records with one key. Returns whether all were acknowledged.
async fn write(client: &Runtime, topic: &'static str, count: usize) -> bool {
    let config = ProducerConfig {
        request_timeout: Duration::from_secs(1),
        delivery_timeout: Duration::from_secs(2),
        ..ProducerConfig::default()
    };
    let producer = Producer::new(&connect(client), config);

    for _ in 0..count {
        let mut record = ProducerRecord::new(TopicName::new(topic).unwrap(), vec![0; RECORD_BYTES]);
        record.key = Some("key".into());
        if producer.send(record).await.unwrap().await.is_err() {
            return false;
        }
    }
    true
}

fn log_bytes(disk: &DiskControl, topic: &str) -> usize {
    let mut files = disk.files();
    files.retain(|file| file.starts_with(topic) && file.ends_with(".log"));
    bytes_of(disk, &files)
}

fn bytes_of(disk: &DiskControl, files: &[String]) -> usize {
    files
        .iter()
        .map(|file| disk.contents(file).unwrap().len())
        .sum()
}
