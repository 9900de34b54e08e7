//! Three brokers that replicate to each other, with one controller that never fails, while clients
//! write with acks=all. Whatever happens to the brokers, no acknowledged record is lost or
//! duplicated, and at the end all replicas have the same bytes.

use milena_world::{Node, RunResult, Salt, World, run};

mod controller;
mod disks;
mod faulty_leader;
mod log_starts;
mod member;
mod streams_groups;
mod topic_changes;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use milena_client::{
    Acks, Client, ClientConfig, FetchOptions, HostPort, NewTopic, Producer, ProducerConfig,
    ProducerRecord,
};
use milena_log::partition_metadata;
use milena_types::{Offset, PartitionIndex, TopicName, Uuid};

use controller::TestController;
use member::{CLUSTER, DATA, Member, PORT, config};

const TOPIC: &str = "t";
const PARTITIONS: i32 = 3;
const LIMIT: Duration = Duration::from_secs(1200);
const SEEDS: u64 = 12;

struct Cluster {
    world: World,
    controller: TestController,
    members: Vec<Member>,
    clients: Node,
    /// The acknowledged numbers of each partition in order.
    acknowledged: Arc<Mutex<BTreeMap<i32, Vec<u64>>>>,
}

impl Cluster {
    async fn start(world: &World, knobs: &str) -> Cluster {
        Cluster::start_with(world, knobs, "2").await
    }

    async fn start_with(world: &World, knobs: &str, min_insync_replicas: &str) -> Cluster {
        let controller = TestController::open(world, CLUSTER, &config(1, knobs));
        let members: Vec<Member> = (1..=3)
            .map(|id| Member::new(world, &controller, config(id, knobs)))
            .collect();
        members.iter().for_each(Member::boot);

        let expiring = controller.clone();
        let clock = world.clone();
        let clients = world.node("clients");
        clients.boot_idle();
        clients.spawn("controller-time", async move {
            loop {
                clock.sleep(Duration::from_millis(50)).await;
                expiring.expire();
            }
        });

        let cluster = Cluster {
            world: world.clone(),
            controller,
            members,
            clients,
            acknowledged: Arc::default(),
        };
        cluster.create_topic(min_insync_replicas).await;
        cluster
    }

    fn client(&self) -> Client {
        let runtime = self.clients.runtime().expect("it runs");
        let bootstrap = (1..=3).map(|id| HostPort {
            host: format!("member{id}"),
            port: PORT,
        });
        let config = ClientConfig {
            request_timeout: Duration::from_secs(5),
            connect_timeout: Duration::from_secs(2),
            api_timeout: Duration::from_secs(300),
            ..ClientConfig::default()
        };
        Client::new(&runtime, bootstrap.collect(), config)
    }

    async fn create_topic(&self, min_insync_replicas: &str) {
        // once all brokers serve, each partition has three replicas in the ISR
        self.world.sleep(Duration::from_secs(3)).await;
        self.make_topic(min_insync_replicas).await;
    }

    async fn make_topic(&self, min_insync_replicas: &str) {
        let mut topic = NewTopic::new(TOPIC, PARTITIONS, 3);

        // small segments, so that truncation affects several
        let configs = [
            ("min.insync.replicas", min_insync_replicas),
            ("internal.segment.bytes", "4000"),
            ("index.interval.bytes", "500"),
        ];
        topic
            .configs
            .extend(configs.map(|(name, value)| (name.to_owned(), value.to_owned())));

        let client = self.client();
        let made = self
            .clients
            .run(|_| async move { client.create_topics(&[topic]).await })
            .await;
        let made = made.expect("it runs").expect("an answer");
        assert!(made[0].result.is_ok(), "{made:?}");
    }

    /// Writes numbers to every partition until the end of the run, or `count` to each.
    fn produce(&self, count: u64) -> Arc<Mutex<u64>> {
        let left = Arc::new(Mutex::new(PARTITIONS as u64));
        for partition in 0..PARTITIONS {
            let client = self.client();
            let acknowledged = self.acknowledged.clone();
            let left = left.clone();
            let world = self.world.clone();
            self.clients.spawn("producer", async move {
                let config = ProducerConfig {
                    linger: Duration::ZERO,
                    ..ProducerConfig::default()
                };
                let config = ProducerConfig {
                    delivery_timeout: Duration::from_secs(300),
                    max_block: Duration::from_secs(300),
                    ..config
                };
                let producer = Producer::new(&client, config);

                for number in 0..count {
                    let value = format!("{partition}:{number}");
                    let topic = TopicName::new(TOPIC).expect("a name");
                    let record =
                        ProducerRecord::new(topic, value).partition(PartitionIndex(partition));
                    let delivery = match producer.send(record).await {
                        Ok(delivery) => delivery,
                        Err(error) => {
                            return world
                                .fail("producer", format!("{partition}:{number}: {error}"));
                        }
                    };
                    if let Err(error) = delivery.await {
                        return world.fail("producer", format!("{partition}:{number}: {error}"));
                    }

                    acknowledged
                        .lock()
                        .expect("unpoisoned")
                        .entry(partition)
                        .or_default()
                        .push(number);
                    world.sleep(Duration::from_millis(20)).await;
                }

                *left.lock().expect("unpoisoned") -= 1;
            });
        }

        left
    }

    /// Writes with acks=1, so that logs differ after a leader is lost. These records may be lost.
    fn produce_unreliably(&self) {
        for partition in 0..PARTITIONS {
            let client = self.client();
            let world = self.world.clone();
            self.clients.spawn("noise", async move {
                let config = ProducerConfig {
                    acks: Acks::Leader,
                    idempotent: false,
                    linger: Duration::ZERO,
                    delivery_timeout: Duration::from_secs(5),
                    ..ProducerConfig::default()
                };
                let producer = Producer::new(&client, config);

                for number in 0..800 {
                    let topic = TopicName::new(TOPIC).expect("a name");
                    let record = ProducerRecord::new(topic, format!("noise:{number}"));

                    // the result does not matter
                    drop(
                        producer
                            .send(record.partition(PartitionIndex(partition)))
                            .await,
                    );
                    world.sleep(Duration::from_millis(7)).await;
                }
            });
        }
    }

    fn log(&self, member: &Member, partition: i32) -> Vec<u8> {
        let disk = member.node.disk(DATA);
        let dir = format!("{TOPIC}-{partition}/");
        let mut files: Vec<String> = disk.files();
        files.retain(|path| path.starts_with(&dir) && path.ends_with(".log"));
        files.sort();
        files
            .iter()
            .flat_map(|path| disk.contents(path).expect("it is listed"))
            .collect()
    }

    fn is_in_sync_everywhere(&self) -> bool {
        (0..PARTITIONS).all(|index| {
            let in_sync = self
                .controller
                .partition(TOPIC, index)
                .is_some_and(|partition| partition.isr.len() == 3);
            let first = self.log(&self.members[0], index);
            in_sync
                && self
                    .members
                    .iter()
                    .all(|member| self.log(member, index) == first)
        })
    }

    /// Repairs all faults.
    fn heal(&self) {
        for member in &self.members {
            self.controller.cut_off(member.id, false);
            if !member.node.is_up() {
                member.boot();
            }
            member.node.resume();
        }

        self.world.heal_all();
    }

    /// Waits until all replicas are equal.
    async fn settle(&self) {
        for _ in 0..600 {
            if self.is_in_sync_everywhere() {
                return;
            }
            self.world.sleep(Duration::from_millis(100)).await;
        }

        let partitions: Vec<_> = (0..PARTITIONS)
            .map(|index| self.controller.partition(TOPIC, index))
            .collect();

        let lengths: Vec<Vec<usize>> = (0..PARTITIONS)
            .map(|index| {
                self.members
                    .iter()
                    .map(|member| self.log(member, index).len())
                    .collect()
            })
            .collect();
        self.world
            .fail("whole", format!("{lengths:?} {partitions:?}"));
    }

    /// L8, I1: every acknowledged number is read once and in order.
    async fn read_back(&self) {
        for partition in 0..PARTITIONS {
            let client = self.client();
            let read = self
                .clients
                .run(|_| async move { read_all(&client, partition).await })
                .await;
            let read = read.expect("it runs");
            let acknowledged = self
                .acknowledged
                .lock()
                .expect("unpoisoned")
                .get(&partition)
                .cloned();
            let acknowledged = acknowledged.unwrap_or_default();
            assert!(
                read.is_sorted_by(|offset, next| offset < next),
                "I1: partition {partition}: {read:?}"
            );

            for number in &acknowledged {
                assert!(
                    read.binary_search(number).is_ok(),
                    "L8: {partition}:{number} is lost: {read:?}"
                );
            }
        }
    }
}

async fn read_all(client: &Client, partition: i32) -> Vec<u64> {
    let topic = TopicName::new(TOPIC).expect("a name");
    let mut reader = client.reader(&topic, PartitionIndex(partition), Offset::ZERO);
    let mut numbers = Vec::new();
    loop {
        let options = FetchOptions {
            max_wait: Duration::from_millis(10),
            ..FetchOptions::default()
        };

        let fetched = reader.next(&options).await.expect("there is a leader");
        for record in &fetched.records {
            let value =
                String::from_utf8(record.value.clone().expect("a value").to_vec()).expect("text");
            let (of, number) = value.split_once(':').expect("two numbers");
            if of == "noise" {
                continue;
            }

            assert_eq!(of, partition.to_string());
            numbers.push(number.parse().expect("a number"));
        }

        if fetched.records.is_empty() && fetched.next_offset >= fetched.high_watermark.offset() {
            return numbers;
        }
    }
}

/// Injects a fault of one member; sometimes all members lose power.
async fn inject_fault(cluster: &Cluster) {
    let random = cluster.world.random(Salt::Faults);
    let pause = Duration::from_millis(200 + random.below(4_000));

    if random.below(8) == 0 {
        cluster
            .members
            .iter()
            .for_each(|member| member.node.power_loss());
    } else {
        for _ in 0..1 + random.below(2) {
            let member = random.pick(&cluster.members);
            let others = cluster.members.iter().filter(|other| other.id != member.id);
            let others: Vec<Node> = others.map(|other| other.node.clone()).collect();

            match random.below(5) {
                0 => member.node.kill(),
                1 => member.node.power_loss(),
                2 => member.node.pause(),
                3 => cluster
                    .world
                    .partition(std::slice::from_ref(&member.node), &others),
                _ => cluster.controller.cut_off(member.id, true),
            }
        }
    }

    cluster.world.sleep(pause).await;
    cluster.heal();
    cluster
        .world
        .sleep(Duration::from_millis(random.below(3_000)))
        .await;
}

fn under_faults(seed: u64, faults: usize) -> RunResult {
    run(seed, LIMIT, move |world| async move {
        let cluster = Cluster::start(&world, "").await;
        let left = cluster.produce(300);
        if seed.is_multiple_of(2) {
            cluster.produce_unreliably();
        }

        for _ in 0..faults {
            inject_fault(&cluster).await;
        }
        settle_and_check(&cluster, &left).await;
    })
}

/// After the repair: stops the producers, waits until replicas are equal, and checks the
/// acknowledged records.
async fn settle_and_check(cluster: &Cluster, left: &Mutex<u64>) {
    cluster.heal();
    while *left.lock().expect("unpoisoned") > 0 {
        cluster.world.sleep(Duration::from_millis(100)).await;
    }
    cluster.settle().await;
    cluster.read_back().await;
}

#[test]
fn three_brokers_have_the_same_bytes() {
    under_faults(1, 0).expect();
}

#[test]
fn no_acknowledged_record_is_lost_under_faults() {
    let mut marks: BTreeMap<&str, u64> = BTreeMap::new();
    for seed in 0..SEEDS {
        let result = under_faults(seed, 8);
        for (mark, hits) in &result.marks {
            *marks.entry(mark).or_default() += hits;
        }
        result.expect();
    }

    for mark in [
        "an ISR shrank",
        "an ISR grew",
        "a leader became a follower",
        "a follower cut its log",
    ] {
        assert!(
            marks.get(mark).is_some_and(|hits| *hits > 0),
            "{mark}: {marks:?}"
        );
    }
}

/// Member 3 is paused while another process with its id tries to register. Then the others lose
/// power, and member 3 becomes leader: it must have all acknowledged records.
fn with_a_duplicate_id(seed: u64) -> RunResult {
    run(seed, LIMIT, move |world| async move {
        let cluster = Cluster::start(&world, "").await;
        let left = cluster.produce(300);
        let duplicate = Member::duplicate(&world, &cluster.controller, config(3, ""));
        duplicate.may_end();
        duplicate.boot();

        let random = world.random(Salt::Faults);
        world
            .sleep(Duration::from_millis(random.below(1_000)))
            .await;

        let [others @ .., third] = &cluster.members[..] else {
            unreachable!("three members")
        };

        third.node.pause();

        // shorter than its session
        world
            .sleep(Duration::from_millis(500 + random.below(1_000)))
            .await;
        duplicate.node.kill();
        others.iter().for_each(|member| member.node.power_loss());
        third.node.resume();
        world.sleep(Duration::from_secs(5)).await;
        settle_and_check(&cluster, &left).await;
    })
}

#[test]
fn a_broker_with_a_duplicate_id_is_not_registered() {
    for seed in 0..SEEDS {
        let result = with_a_duplicate_id(seed);
        assert!(
            result
                .marks
                .contains_key("a second broker wanted the id of one that is alive"),
            "{seed}"
        );
        result.expect();
    }
}

/// All members lose power, and one comes back first with an empty disk that has the same directory
/// id.
fn with_a_log_that_is_gone(seed: u64) -> RunResult {
    run(seed, LIMIT, move |world| async move {
        let cluster = Cluster::start(&world, "").await;
        let left = cluster.produce(300);
        let random = world.random(Salt::Faults);
        world
            .sleep(Duration::from_millis(random.below(2_000)))
            .await;
        cluster
            .members
            .iter()
            .for_each(|member| member.node.power_loss());

        let emptied = random.pick(&cluster.members);
        emptied.node.disk(DATA).replace();
        emptied.boot();

        // longer than the others' sessions, so that it could become leader
        world
            .sleep(Duration::from_millis(3_000 + random.below(3_000)))
            .await;
        settle_and_check(&cluster, &left).await;
    })
}

#[test]
fn a_broker_that_lost_its_log_does_not_lead() {
    let mut gone = 0;
    for seed in 0..SEEDS {
        let result = with_a_log_that_is_gone(seed);
        gone += result
            .marks
            .get("a log that the metadata lists was missing")
            .copied()
            .unwrap_or_default();
        result.expect();
    }

    assert!(gone > 0, "no log was gone");
}

/// All members lose power, and one comes back first with logs that name another topic.
fn with_logs_of_another_topic(seed: u64) -> RunResult {
    run(seed, LIMIT, move |world| async move {
        let cluster = Cluster::start(&world, "").await;
        let left = cluster.produce(300);
        let random = world.random(Salt::Faults);
        world
            .sleep(Duration::from_millis(500 + random.below(1_500)))
            .await;
        for member in &cluster.members {
            member.node.power_loss();
        }

        let damaged = random.pick(&cluster.members);
        let other_topic = partition_metadata::encode(Uuid([7; 16]));
        for partition in 0..PARTITIONS {
            let path = format!("{TOPIC}-{partition}/partition.metadata");
            let disk = damaged.node.disk(DATA);
            disk.write_durable(&path, other_topic.as_bytes());
        }
        damaged.boot();

        // longer than the others' sessions, so that it could become leader
        world
            .sleep(Duration::from_millis(3_000 + random.below(3_000)))
            .await;
        settle_and_check(&cluster, &left).await;
    })
}

#[test]
fn a_broker_whose_log_is_of_another_topic_does_not_lead() {
    let mut has_lost_one = false;
    for seed in 0..SEEDS {
        let result = with_logs_of_another_topic(seed);
        has_lost_one |= result
            .marks
            .contains_key("a log that the metadata lists was missing");
        result.expect();
    }

    assert!(has_lost_one, "no log was reported as lost");
}

/// All members lose power, and in every other run the controller as well, and one member stays
/// down. One replica in the ISR is enough, so the others must not be ignored as if that member had
/// gone on alone.
fn without_one_after_a_power_loss(seed: u64) -> RunResult {
    run(seed, LIMIT, move |world| async move {
        let cluster = Cluster::start_with(&world, "", "1").await;
        let left = cluster.produce(100);
        let random = world.random(Salt::Faults);
        world
            .sleep(Duration::from_millis(random.below(1_500)))
            .await;
        cluster
            .members
            .iter()
            .for_each(|member| member.node.power_loss());

        if seed.is_multiple_of(2) {
            // the new controller knows nothing of the other members
            cluster.controller.succeed();
            world
                .sleep(Duration::from_millis(random.below(1_000)))
                .await;
        } else {
            world
                .sleep(Duration::from_millis(4_000 + random.below(3_000)))
                .await;
        }

        let away = random.pick(&cluster.members).id;
        cluster
            .members
            .iter()
            .filter(|member| member.id != away)
            .for_each(Member::boot);
        while *left.lock().expect("unpoisoned") > 0 {
            world.sleep(Duration::from_millis(100)).await;
        }

        settle_and_check(&cluster, &left).await;
    })
}

#[test]
fn partitions_get_a_leader_without_a_member_that_stays_down() {
    let mut waited = 0;
    for seed in 0..SEEDS {
        let result = without_one_after_a_power_loss(seed);
        waited += u64::from(
            result
                .marks
                .contains_key("a crashed broker's registration waited for others"),
        );
        result.expect();
    }

    assert_eq!(waited, SEEDS / 2);
}

#[test]
fn two_runs_of_a_seed_are_equal() {
    assert_eq!(under_faults(3, 4).hash, under_faults(3, 4).hash);
}
