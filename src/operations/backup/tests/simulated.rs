//! Writes backups, restores a topic and removes orphans in the simulated world. Each test runs twice,
//! and both runs must be the same.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use milena_backup::format::Checkpoint;
use milena_backup::orphans::{Kept, Policy, Survey};
use milena_backup::restore::{Plan, TopicOptions, stored_topics};
use milena_backup::restorer::{self, Request};
use milena_backup::writer::{self, Job, Mode};
use milena_backup::{Archive, TieredError};
use milena_bench::{BatchLimit, Benchmark, Controls, Options, ReadBack, Topic};
use milena_client::{
    Acks, Client, ClientConfig, FetchOptions, NewTopic, Producer, ProducerConfig, ProducerRecord,
};
use milena_config::{ServerConfig, parse_properties};
use milena_node::{Format, Formatting};
use milena_runtime::sync::Notify;
use milena_runtime::{ObjectStore, Runtime, StoreLocation};
use milena_types::{Offset, PartitionIndex, TopicName};
use milena_world::{Node, StoreFaults, World, double_run, start};

const LIMIT: Duration = Duration::from_secs(600);
/// Long enough for a start, or for a node to upload or delete its segments.
const PAUSE: Duration = Duration::from_secs(10);
const CLUSTER_ID: &str = "bWlsZW5hLXRlc3QtMDAwMQ";
const BUCKET: &str = "tier";
const BACKUP_BUCKET: &str = "backup";
const WITH_ABANDONED: Policy = Policy {
    min_age: Duration::ZERO,
    includes_unrecorded: false,
    includes_abandoned: true,
};

#[test]
fn another_cluster_restores_a_topic_and_keeps_its_objects() {
    simulate(|world| async move {
        let operator = boot(&world, &["old", "new"]).await;
        let finished = operator.run(|runtime| async move {
            let old = client(&runtime, "old");
            let new = client(&runtime, "new");
            let store = store(&runtime);
            let topic = fill(&old).await;
            assert_eq!(reasons(&new, Duration::ZERO).await, [Kept::Foreign]);

            let sources = stored_topics(&*store).await.unwrap();
            let options = TopicOptions {
                name: None,
                partitions: None,
                replication_factor: 1,
                settings: Vec::new(),
            };
            let plan = Plan::make(&*store, &sources[0], options).await.unwrap();
            let refusal = plan.create_topic(&old).await.err().unwrap();
            assert!(matches!(refusal, TieredError::StillExists(_)), "{refusal}");

            let restoring = plan.create_topic(&new).await.unwrap();
            restoring.until_adopted().await;
            assert!(restoring.unconfirmed_starts().await.is_empty());
            assert_eq!(
                first_value(&new, &topic).await,
                first_value(&old, &topic).await
            );
            assert_eq!(reasons(&new, Duration::ZERO).await, [Kept::Source]);
        });
        finished.await.unwrap();
    });
}

#[test]
fn an_upload_that_arrives_after_the_deletion_is_removed_once_it_is_old() {
    simulate(|world| async move {
        let operator = boot(&world, &["n1"]).await;
        let filled = operator.run(|runtime| async move {
            let client = client(&runtime, "n1");
            let topic = fill(&client).await;
            assert_eq!(reasons(&client, Duration::ZERO).await, [Kept::InUse]);
            topic
        });
        let topic = filled.await.unwrap();

        let bucket = world.bucket(BUCKET);
        let keys = bucket.keys();
        let late = keys.iter().find(|key| key.ends_with(".log")).unwrap();
        let deleted =
            operator.run(|runtime| async move { topic.delete(&client(&runtime, "n1")).await });
        deleted.await.unwrap().unwrap();
        world.sleep(PAUSE).await;
        bucket.write(late, "a late upload");
        bucket.write("notes.txt", "the file of another program");

        let cleaned = operator.run(|runtime| async move {
            let client = client(&runtime, "n1");
            assert_eq!(reasons(&client, PAUSE).await, [Kept::Young, Kept::Foreign]);

            runtime.sleep(2 * PAUSE).await;
            let found = survey(&client, PAUSE).await;
            assert_eq!(found.orphans().len(), 1);
            found.delete_orphans(&*store(&runtime)).await.unwrap();
        });
        cleaned.await.unwrap();

        assert!(bucket.contents(late).is_none());
        assert!(bucket.contents("notes.txt").is_some());
    });
}

#[test]
fn the_segments_of_a_topic_that_is_gone_are_removed_only_on_request() {
    simulate(|world| async move {
        let operator = boot(&world, &["n1"]).await;
        let bucket = world.bucket(BUCKET);
        let filled = operator.run(|runtime| async move { fill(&client(&runtime, "n1")).await });
        let topic = filled.await.unwrap();

        // The store refuses the broker, so the segments outlive their topic.
        bucket.set_faults(|faults| faults.refuses_keys = true);
        bucket.set_node_faults(&operator, Some(StoreFaults::default()));

        let cleaned = operator.run(|runtime| async move {
            let client = client(&runtime, "n1");
            let store = store(&runtime);
            let while_it_exists = survey_with_abandoned(&client).await;
            assert!(while_it_exists.orphans().is_empty());

            topic.delete(&client).await.unwrap();
            runtime.sleep(PAUSE).await;
            assert_eq!(reasons(&client, Duration::ZERO).await, [Kept::Abandoned]);

            let found = survey_with_abandoned(&client).await;
            found.delete_orphans(&*store).await.unwrap();
            assert_eq!(reasons(&client, Duration::ZERO).await, []);
        });
        cleaned.await.unwrap();
    });
}

#[test]
fn a_broker_without_its_controller_cannot_say_that_a_topic_is_gone() {
    simulate(|world| async move {
        let controller = boot_node(
            &world,
            "controller",
            "process.roles=controller\nnode.id=2\n\
             controller.quorum.voters=2@controller:9093\n\
             listeners=CONTROLLER://controller:9093\n",
        );
        let broker = boot_node(
            &world,
            "n1",
            "process.roles=broker\nnode.id=1\n\
             controller.quorum.voters=2@controller:9093\n\
             listeners=PLAINTEXT://n1:9092\n",
        );
        let operator = boot(&world, &[]).await;
        let filled = operator.run(|runtime| async move { fill(&client(&runtime, "n1")).await });
        let topic = filled.await.unwrap();

        let bucket = world.bucket(BUCKET);
        bucket.set_faults(|faults| faults.refuses_keys = true);
        bucket.set_node_faults(&operator, Some(StoreFaults::default()));
        let deleted = operator.run(|runtime| async move {
            let client = client(&runtime, "n1");
            topic.delete(&client).await.unwrap();
            runtime.sleep(PAUSE).await;
            assert!(!survey_with_abandoned(&client).await.orphans().is_empty());
        });
        deleted.await.unwrap();

        // From now on, the broker would also deny a topic that it has only not heard of.
        world.partition(&[broker], &[controller]);
        let refused = operator.run(|runtime| async move {
            let client = client(&runtime, "n1");
            let store = store(&runtime);
            let refusal = Survey::take(&client, &*store, WITH_ABANDONED).await.err();
            assert!(
                matches!(refusal, Some(TieredError::StaleMetadata)),
                "{refusal:?}"
            );
            assert_eq!(reasons(&client, Duration::ZERO).await, [Kept::InUse]);
        });
        refused.await.unwrap();
    });
}

#[test]
fn a_checkpoint_names_exactly_the_topics_whose_copy_may_lack_tombstones() {
    simulate(|world| async move {
        let operator = boot(&world, &["n1"]).await;
        let finished = operator.run(|runtime| async move {
            let client = client(&runtime, "n1");
            for (topic, tombstone_ms, keys) in [
                ("late", "0", "abcdeefg"),
                ("in-time", "3600000", "abcdeefg"),
                ("without-gaps", "0", "abcdefgh"),
            ] {
                let settings = [
                    ("cleanup.policy", "compact"),
                    ("delete.retention.ms", tombstone_ms),
                    ("internal.segment.bytes", "1000"),
                    ("min.cleanable.dirty.ratio", "0"),
                ];
                create(&client, topic, &settings).await;
                produce(&client, topic, keys).await;
            }
            runtime.sleep(6 * PAUSE).await;

            let mut doubts = save(&client).await.state.left_out;
            doubts.retain(|phrase| phrase.contains("tombstones"));
            assert!(
                matches!(&doubts[..], [only] if only.contains("of late,")),
                "{doubts:?}"
            );
        });
        finished.await.unwrap();
    });
}

#[test]
fn a_running_writer_adds_no_checkpoint_once_its_quorum_is_replaced() {
    simulate(|world| async move {
        let operator = boot(&world, &["n1"]).await;
        let finished = operator.run(|runtime| async move {
            let client = client(&runtime, "n1");
            let archive = archive(&runtime);
            let job = Job::default();

            let watch = Box::pin(async {
                runtime.sleep(3 * PAUSE).await;
                let before = archive.checkpoints().await.unwrap();
                assert!(!before.is_empty());

                runtime.sleep(3 * PAUSE).await;
                assert_eq!(archive.checkpoints().await.unwrap(), before);
            });
            let writing = writer::run(&client, &archive, &job, Mode::Standby, &|_| {}, watch);
            writing.await.unwrap();
        });

        // The writer of a recovered cluster stores this object before it waits for the claim.
        let fence = async {
            world.sleep(2 * PAUSE).await;
            world.bucket(BACKUP_BUCKET).write("fences/000", "\n");
        };
        join(finished, fence).await.0.unwrap();
    });
}

#[test]
fn the_next_writer_copies_only_new_records() {
    simulate(|world| async move {
        let operator = boot(&world, &["n1"]).await;
        let finished = operator.run(|runtime| async move {
            let client = client(&runtime, "n1");
            create(&client, "orders", &[]).await;
            produce(&client, "orders", "ab").await;
            let first = save(&client).await;

            produce(&client, "orders", "cd").await;
            assert_eq!(save(&client).await.contents.bytes, 2 * first.contents.bytes);
        });
        finished.await.unwrap();
    });
}

#[test]
fn two_topics_are_not_restored_under_one_name() {
    simulate(|world| async move {
        let operator = boot(&world, &["n1"]).await;
        let finished = operator.run(|runtime| async move {
            let client = client(&runtime, "n1");
            create(&client, "orders", &[]).await;
            create(&client, "refunds", &[]).await;
            save(&client).await;

            let request = Request {
                topics: Some("orders|refunds".to_owned()),
                new_name: Some("copy".to_owned()),
                ..Request::default()
            };
            let plan = restorer::prepare(&client, &archive(&runtime), &request).await;
            let refusal = plan.err().unwrap().to_string();
            assert!(refusal.contains("exactly one topic"), "{refusal}");
        });
        finished.await.unwrap();
    });
}

fn simulate<Test: Future<Output = ()> + 'static>(test: fn(World) -> Test) {
    let result = double_run(0, LIMIT, test);
    result
        .unwrap_or_else(|diverged| panic!("{diverged}"))
        .expect();
}

/// Starts a cluster of one node on each host, all with one store. Returns a machine for clients.
async fn boot(world: &World, hosts: &[&'static str]) -> Node {
    for &host in hosts {
        let role = format!(
            "process.roles=broker,controller\nnode.id=1\n\
             listeners=PLAINTEXT://{host}:9092,CONTROLLER://{host}:9093\n\
             advertised.listeners=PLAINTEXT://{host}:9092\n"
        );
        boot_node(world, host, &role);
    }
    world.sleep(PAUSE).await;

    let operator = world.node("operator");
    operator.boot_idle();
    operator
}

/// `role` has the properties that give the node its place in a cluster.
fn boot_node(world: &World, host: &str, role: &str) -> Node {
    let properties = format!(
        "{role}log.dirs=data\n\
         controller.listener.names=CONTROLLER\n\
         milena.remote.storage.url=s3://{BUCKET}\n\
         fetch.max.bytes=1024\n\
         remote.log.manager.task.interval.ms=500\n\
         rlmm.config.remote.log.metadata.topic.num.partitions=1\n\
         rlmm.config.remote.log.metadata.topic.replication.factor=1\n"
    );
    let settings = parse_properties(&properties, "the test").unwrap();
    let (config, _) = ServerConfig::new(settings).unwrap();

    let node = world.node(host);
    node.disk("data");
    node.boot(start(move |runtime: Runtime| {
        let config = config.clone();
        async move {
            // Nodes that form a cluster together need the same id.
            if !config.quorum.voters.is_empty() {
                let formatting = Formatting::of_the_rest(CLUSTER_ID, Format::Configured);
                milena_node::format(&runtime, &config, formatting)
                    .await
                    .unwrap();
            }
            let node = milena_node::Node::start(&runtime, config).await.unwrap();
            panic!("the node failed: {}", node.failed().await);
        }
    }));
    node
}

fn client(runtime: &Runtime, host: &str) -> Client {
    let address = format!("{host}:9092").parse().unwrap();
    Client::new(runtime, vec![address], ClientConfig::default())
}

fn store(runtime: &Runtime) -> Arc<dyn ObjectStore> {
    let location = StoreLocation {
        url: format!("s3://{BUCKET}"),
        options: BTreeMap::new(),
    };
    runtime.objects.open(&location).unwrap()
}

fn archive(runtime: &Runtime) -> Archive {
    let location = StoreLocation {
        url: format!("s3://{BACKUP_BUCKET}"),
        options: BTreeMap::new(),
    };
    Archive::open(runtime, &location).unwrap()
}

/// Runs a new writer for one checkpoint.
async fn save(client: &Client) -> Checkpoint {
    let archive = archive(client.runtime());
    let job = Job::default();
    let never = Box::pin(std::future::pending());
    let writing = writer::run(client, &archive, &job, Mode::Once, &|_| {}, never);
    writing.await.unwrap();

    let (last, _) = archive.find(None).await.unwrap();
    archive.checkpoint(last).await.unwrap()
}

async fn create(client: &Client, name: &str, settings: &[(&str, &str)]) {
    let mut topic = NewTopic::new(name, 1, 1);
    for &(key, value) in settings {
        topic.configs.push((key.into(), value.into()));
    }
    let mut created = client.create_topics(&[topic]).await.unwrap();
    created.remove(0).result.unwrap();
}

/// Writes one batch for each letter of `keys`. No two batches fit into a fetch response.
async fn produce(client: &Client, topic: &str, keys: &str) {
    let producer = Producer::new(client, ProducerConfig::default());
    for key in keys.bytes() {
        let record = ProducerRecord::new(TopicName::new(topic).unwrap(), vec![0_u8; 600]);
        let delivery = producer.send(record.key(vec![key])).await.unwrap();
        delivery.await.unwrap();
    }
}

/// Writes a few segments to a new tiered topic, and waits for their upload.
async fn fill(client: &Client) -> Topic {
    let settings = [
        ("remote.storage.enable", "true"),
        ("internal.segment.bytes", "1000"),
    ];
    let options = Options {
        duration: Duration::from_secs(2),
        warm_up: Duration::ZERO,
        rate: Some(10),
        record_size: 100,
        batch_limit: BatchLimit::Records(1),
        request_batches: 1,
        connections: 1,
        in_flight: 1,
        acks: Acks::All,
        topic: None,
        partitions: 1,
        replication_factor: None,
        settings: settings
            .map(|(key, value)| (key.into(), value.into()))
            .into(),
        keep: false,
        existing: false,
        read_back: ReadBack::Live,
        check_last: None,
    };
    let benchmark = Benchmark::new(client.runtime(), options).unwrap();
    let topic = benchmark.choose_topic(client).await.unwrap();
    topic.create(client).await.unwrap();

    let interrupts = Notify::new();
    let controls = Controls {
        progress: |_| {},
        interrupts: &interrupts,
        precise_sleep: None,
    };
    let config = ClientConfig::default();
    let report = benchmark
        .measure(client, &config, &topic, controls)
        .await
        .unwrap();
    assert_eq!(report.verdict(), Ok(()));
    assert_eq!(report.to_json()["records"], 20);

    client.runtime().sleep(PAUSE).await;
    topic
}

async fn first_value(client: &Client, topic: &Topic) -> Vec<u8> {
    let options = FetchOptions::default();
    let fetched = client.fetch(&topic.name, PartitionIndex(0), Offset::ZERO, &options);
    let records = fetched.await.unwrap().records;
    records[0].value.as_ref().unwrap().to_vec()
}

async fn survey(client: &Client, min_age: Duration) -> Survey {
    let policy = Policy {
        min_age,
        includes_unrecorded: true,
        includes_abandoned: false,
    };
    let store = store(client.runtime());
    Survey::take(client, &*store, policy).await.unwrap()
}

async fn survey_with_abandoned(client: &Client) -> Survey {
    let store = store(client.runtime());
    Survey::take(client, &*store, WITH_ABANDONED).await.unwrap()
}

/// Why the objects stay. Fails if there is an orphan.
async fn reasons(client: &Client, min_age: Duration) -> Vec<Kept> {
    let found = survey(client, min_age).await;
    assert!(found.orphans().is_empty());
    found.kept.into_keys().collect()
}
