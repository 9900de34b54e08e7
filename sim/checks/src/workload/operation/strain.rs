//! Puts a healthy cluster under a strain, and checks what it does by itself. It must leave disks
//! alone that are only busy, and must get past a broker that fails only at a part of its work. This
//! comes after all other checks, so that nothing else can explain a change.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::error::Error;
use std::time::Duration;

use bytes::Bytes;
use milena_client::{
    Acks, Client, FetchOptions, NewTopic, Producer, ProducerConfig, ProducerRecord,
};
use milena_metadata::Partition;
use milena_runtime::{Runtime, select};
use milena_types::{NodeId, Offset, PartitionIndex, TopicName};
use milena_world::{DiskEffect, DiskFault, DiskOp, DiskPrices, DiskProfile, Ratio, Salt};

use crate::cluster::Cluster;
use crate::oracle::direct::{BUSY_CLUSTER, LONE_RECORDS, SICK_MINORITY};
use crate::oracle::progress::disruptions::Scope;
use crate::plan::typed::{arguments, words};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, client};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "strain",
    what: "at the end of a run without faults, saturates some disks, or lets one of at least three \
           brokers fail at a part of its work",
    ..performed_by!(run)
};

const TOPIC: &str = "t9000";
const LATER_TOPIC: &str = "t9001";
const FIRST: PartitionIndex = PartitionIndex(0);
const SECOND: Duration = Duration::from_secs(1);
/// For how long disks are saturated.
const BUSY_TIME: Duration = Duration::from_secs(15);
/// The time for the whole check. Without help, a broker with a partial fault holds up clients for ever.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Clients must be served promptly for longer than a disk works between two stalls.
const PROMPT_TIME: Duration = Duration::from_secs(6);
/// For how long followers get no records: it is far longer than it takes to notice that.
const CUT_TIME: Duration = Duration::from_secs(25);
const PACKET_BYTES: usize = 1_400;

words! {
    /// What the cluster must bear.
    Strain {
        /// One topic is written as fast as the equal disks of its brokers allow.
        Load = "load",
        /// A disk stalls for seconds, again and again.
        Stutter = "stutter",
        /// A disk takes writes, and its reads of records do not end.
        HungReads = "hung-reads",
        /// Large packets from one broker to the others are lost.
        LargePackets = "large-packets",
        /// The same, while that broker takes records with `acks=1`.
        LoneLeader = "lone-leader",
        /// A leader with a slow disk takes records with `acks=1`, which reach its followers late.
        LoneHandover = "lone-handover",
    }
}

arguments! {
    pub(crate) struct StrainArgs {
        how: Strain,
    }
}

type Checked<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

struct Trial {
    cluster: Cluster,
    client: Client,
    how: Strain,
}

async fn run(context: RunContext, runtime: Runtime, StrainArgs { how }: StrainArgs) {
    // A hunt or a shrinker may have changed the plan. After a fault, a broker may be on probation.
    let plan = context.cluster.plan();
    if plan.nodes < 3 || !plan.faults.is_empty() {
        return;
    }

    context.disrupt(Scope::All, TIMEOUT);
    let trial = Trial {
        cluster: context.cluster.clone(),
        client: client(&context, &runtime, "strain", 5 * SECOND),
        how,
    };

    let (rule, checked) = match how {
        Strain::Load => (
            &BUSY_CLUSTER,
            runtime.timeout(TIMEOUT, trial.saturate()).await,
        ),
        Strain::LoneLeader | Strain::LoneHandover => (
            &LONE_RECORDS,
            runtime.timeout(TIMEOUT, trial.write_with_acks_1()).await,
        ),
        _ => (
            &SICK_MINORITY,
            runtime.timeout(TIMEOUT, trial.get_past_fault()).await,
        ),
    };
    let result = match checked {
        Ok(result) => result.map_err(|error| format!("under {how:?}, {error}")),
        Err(_) => Err(format!(
            "under {how:?}, clients are still held up after {TIMEOUT:?}"
        )),
    };
    context.judge.check(rule, result);
    context.cluster.did(OPERATION.name);
}

impl Trial {
    async fn saturate(&self) -> Checked {
        let world = &self.cluster.world;
        let random = world.random(Salt::Faults);
        self.create(TOPIC, 1, *random.pick(&[1, 1, 2, 3])).await?;

        let mut prices = DiskPrices::CLOUD;
        prices.bytes_per_second = random.between(600_000, 1_200_000);
        for broker in self.cluster.members() {
            broker.disks().for_each(|disk| disk.set_prices(prices));
        }

        let before = self.partitions(|_| true);
        let producer = Producer::new(&self.client, ProducerConfig::default());
        let value = Bytes::from(vec![b'v'; 400_000]);
        let burst = random.between(1, 5);

        let end = world.now() + BUSY_TIME;
        while world.now() < end {
            let mut deliveries = Vec::new();
            for _ in 0..burst {
                deliveries.push(
                    producer
                        .send(ProducerRecord::new(topic(), value.clone()))
                        .await?,
                );
            }
            for delivery in deliveries {
                delivery.await?;
            }
        }

        match before
            .iter()
            .zip(&self.partitions(|_| true))
            .find(|(old, new)| old != new)
        {
            Some((old, new)) => Err(format!(
                "a partition changed from the leader {:?} and the ISR {:?} to {:?} and {:?}",
                old.leader, old.isr, new.leader, new.isr
            )
            .into()),
            None => Ok(()),
        }
    }

    async fn get_past_fault(&self) -> Checked {
        let sick = self.create(TOPIC, 3, 3).await?;
        let check = async {
            let controllers = self.until_prompt().await;
            self.create(LATER_TOPIC, self.cluster.plan().nodes.into(), 2)
                .await?;

            // A new controller learns who is sick only from the next heartbeats.
            if self.active_controllers() != controllers {
                return Ok(());
            }
            let partitions = self.partitions(|name| name == LATER_TOPIC);
            if partitions
                .iter()
                .any(|partition| partition.replicas.contains(&sick.node_id()))
            {
                return Err("a new topic has a replica on the sick broker".into());
            }
            Checked::Ok(())
        };

        select! {
            never = self.keep_sick(&sick) => match never {},
            checked = check => checked,
        }
    }

    /// Waits until each partition keeps taking records, and serving its oldest, within a second, and
    /// under the same active controllers. Returns those.
    async fn until_prompt(&self) -> Vec<NodeId> {
        let world = &self.cluster.world;
        let config = ProducerConfig {
            request_timeout: 5 * SECOND,
            ..ProducerConfig::default()
        };
        let producer = Producer::new(&self.client, config);

        let mut prompt_since = world.now();
        let mut controllers = self.active_controllers();
        while world.now() < prompt_since + PROMPT_TIME {
            for partition in (0..3).map(PartitionIndex) {
                let began = world.now();
                let is_served = self.write_and_read(&producer, partition).await.is_ok();
                if !is_served || world.now() > began + SECOND {
                    prompt_since = world.now();
                }
            }
            world.sleep(SECOND / 2).await;

            let before = std::mem::replace(&mut controllers, self.active_controllers());
            if before != controllers {
                prompt_since = world.now();
            }
        }
        controllers
    }

    /// There are two while one has not learnt that it was replaced.
    fn active_controllers(&self) -> Vec<NodeId> {
        let is_active = |node: &Cluster| node.voters().is_some_and(|(_, leads)| leads);
        let active = self.cluster.nodes().filter(is_active);
        active.map(|node| node.node_id()).collect()
    }

    async fn write_and_read(&self, producer: &Producer, partition: PartitionIndex) -> Checked {
        let record = ProducerRecord::new(topic(), large_value(0)).partition(partition);
        let delivery = producer.send(record).await?;
        delivery.await?;

        let options = FetchOptions {
            max_bytes: 1,
            ..FetchOptions::default()
        };
        self.client
            .fetch(&topic(), partition, Offset::ZERO, &options)
            .await?;
        Ok(())
    }

    /// Writes to a sick leader until it has handed over. If its followers get no records, it must
    /// go on taking them instead.
    async fn write_with_acks_1(&self) -> Checked {
        let world = &self.cluster.world;
        let sick = self.create(TOPIC, 1, 3).await?;
        let partition = || self.partitions(|name| name == TOPIC).remove(0);
        let config = ProducerConfig {
            acks: Acks::Leader,
            idempotent: false,
            ..ProducerConfig::default()
        };
        let producer = Producer::new(&self.client, config);

        let is_cut_off = self.how == Strain::LoneLeader;
        if is_cut_off {
            self.lose_large_packets(&sick);
        } else {
            self.slow_down(&sick);
        }

        let healed_at = world.now() + CUT_TIME;
        let mut missing = BTreeSet::new();
        while partition().leader == Some(sick.node_id()) && !(is_cut_off && world.now() > healed_at)
        {
            let value = large_value(missing.len());
            let delivery = producer
                .send(ProducerRecord::new(topic(), value.clone()))
                .await?;
            delivery.await?;
            missing.insert(value);
            if is_cut_off {
                world.sleep(SECOND / 2).await;
            }
        }

        // A former leader may not have heard of the change, and the producer has not.
        let late = large_value(missing.len());
        let record = ProducerRecord::new(topic(), late.clone());
        producer.send(record).await?.await?;
        missing.insert(late);

        world.heal_all();
        sick.disks()
            .for_each(|disk| disk.set_profile(DiskProfile::default()));
        world.sleep(5 * SECOND).await;
        while partition().isr.len() < 3 {
            world.sleep(SECOND).await;
        }

        let options = FetchOptions::default();
        let fetched = self
            .client
            .fetch(&topic(), FIRST, Offset::ZERO, &options)
            .await?;
        for record in fetched.records {
            missing.retain(|value| record.value.as_deref() != Some(value.as_bytes()));
        }

        match missing.len() {
            0 => Ok(()),
            count => Err(format!("{count} acknowledged records have left their topic").into()),
        }
    }

    async fn keep_sick(&self, sick: &Cluster) -> Infallible {
        let world = &self.cluster.world;
        match self.how {
            Strain::Stutter => loop {
                let stall = world.random(Salt::Faults).span(SECOND * 3 / 2, SECOND * 3);
                sick.disks().for_each(|disk| disk.stall());
                world.sleep(stall).await;
                sick.disks().for_each(|disk| disk.unstall());
                world.sleep(SECOND * 4 - stall).await;
            },
            Strain::HungReads => {
                let hang =
                    DiskFault::rate(DiskOp::Read, DiskEffect::Slow(TIMEOUT), Ratio::percent(100));
                sick.disks()
                    .for_each(|disk| disk.inject(hang.clone().under(TOPIC)));
            }
            _ => self.lose_large_packets(sick),
        }
        std::future::pending().await
    }

    /// Slows the disks of `sick` down, and its links even more: it is ahead of its followers.
    fn slow_down(&self, sick: &Cluster) {
        let profile = DiskProfile {
            sync_ns: (250_000_000, 300_000_000),
            ..DiskProfile::default()
        };
        sick.disks()
            .for_each(|disk| disk.set_profile(profile.clone()));

        let world = &self.cluster.world;
        for other in self.others(sick) {
            world.link(&sick.node, &other.node, |link| {
                link.latency_ns = (350_000_000, 400_000_000)
            });
        }
    }

    fn others(&self, sick: &Cluster) -> impl Iterator<Item = Cluster> {
        let members = self.cluster.members();
        members.filter(|other| other.node_id() != sick.node_id())
    }

    fn lose_large_packets(&self, sick: &Cluster) {
        let world = &self.cluster.world;
        for other in self.others(sick) {
            world.link(&sick.node, &other.node, |link| {
                link.segment_bytes_max = Some(PACKET_BYTES)
            });
        }
    }

    /// Creates a topic, and returns the leader of its first partition.
    async fn create(&self, name: &str, partitions: i32, replicas: i16) -> Checked<Cluster> {
        let topics = [NewTopic::new(name, partitions, replicas)];
        self.client.create_topics(&topics).await?;
        self.cluster.world.sleep(2 * SECOND).await;

        let first = self.cluster.metadata().partition(name, FIRST);
        let leader = first.and_then(|partition| partition.leader);
        let found = self
            .cluster
            .members()
            .find(|broker| Some(broker.node_id()) == leader);
        found.ok_or_else(|| format!("the new topic {name} has no leader").into())
    }

    fn partitions(&self, is_wanted: fn(&str) -> bool) -> Vec<Partition> {
        self.cluster.metadata().with_image(|image| {
            let topics = image
                .topics()
                .filter(|topic| is_wanted(topic.name.as_str()));
            topics
                .flat_map(|topic| topic.partitions.values().cloned())
                .collect()
        })
    }
}

fn topic() -> TopicName {
    TopicName::new(TOPIC).expect("the name is valid")
}

fn large_value(number: usize) -> String {
    format!("<{number}>{}", "v".repeat(2 * PACKET_BYTES))
}
