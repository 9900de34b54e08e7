//! Watches the replicas that move to another broker or disk.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use milena_client::Cluster;
use milena_types::{ErrorCode, NodeId, PartitionIndex, TopicName, TopicPartition};
use milena_wire::messages::describe_log_dirs_request::{
    DescribableLogDirTopic, DescribeLogDirsRequest,
};

use super::observer::Observer;
use super::topic;
use crate::finding::Finding;
use crate::rules::broker::{BrokerFacts, Contact};
use crate::rules::moves::{self, Destination, Moves};

/// A throttled replica fetches in bursts, and by default a throttle remembers them for 11 seconds.
const WATCH_TIME: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_secs(3);

/// The sizes of a broker's logs.
#[derive(Default)]
struct Sizes {
    current: BTreeMap<TopicPartition, u64>,
    /// The copies that are being made on another disk.
    future: BTreeMap<TopicPartition, u64>,
}

/// Returns as soon as all moves have shown progress.
pub(crate) async fn stalled(
    observer: &Observer,
    cluster: &Cluster,
    brokers: &[BrokerFacts],
    older_than: Duration,
) -> Vec<Finding> {
    let watch_time = older_than.clamp(PAUSE, WATCH_TIME);
    let mut standing = look(observer, cluster, brokers, None).await;
    let mut watched = Duration::ZERO;
    while !standing.is_empty() && watched < watch_time {
        observer.client.runtime().sleep(PAUSE).await;
        watched += PAUSE;

        let later = look(observer, cluster, brokers, Some(&standing)).await;
        moves::keep_standing(&mut standing, &later);
    }

    let findings = standing
        .iter()
        .map(|(destination, missing)| moves::stalled(*destination, missing, watched));
    findings.collect()
}

/// The moves of the topics in `cluster`. After an `earlier` look, it finds no new ones between disks.
async fn look(
    observer: &Observer,
    cluster: &Cluster,
    brokers: &[BrokerFacts],
    earlier: Option<&Moves>,
) -> Moves {
    let leader_of = |partition: &TopicPartition| {
        let topic = cluster.topics.get(&partition.topic)?;
        Some(topic.partitions.get(&partition.partition)?.leader)
    };

    let adding = topic::adding(observer, cluster).await;
    let mut wanted: BTreeMap<NodeId, BTreeSet<&TopicPartition>> = BTreeMap::new();
    for (partition, added) in adding.iter() {
        for broker in added.iter().copied().chain(leader_of(partition)) {
            wanted.entry(broker).or_default().insert(partition);
        }
    }
    for (destination, missing) in earlier.into_iter().flatten() {
        if let Destination::OtherDisk(broker) = destination {
            wanted.entry(*broker).or_default().extend(missing.keys());
        }
    }

    // Only the list of all its logs tells which ones a broker moves between its disks.
    let mut reached = BTreeSet::new();
    let mut questions = Vec::new();
    for broker in brokers {
        if broker.contact != Contact::Reached {
            continue;
        }
        reached.insert(broker.id);
        if earlier.is_none() && broker.log_dirs.len() > 1 {
            questions.push(sizes_of(observer, broker.id, None));
        } else if let Some(partitions) = wanted.get(&broker.id) {
            questions.push(sizes_of(observer, broker.id, Some(by_topic(partitions))));
        }
    }
    let sizes: BTreeMap<NodeId, Sizes> = join_all(questions).await.into_iter().flatten().collect();
    let size_at = |broker: NodeId, partition: &TopicPartition| {
        let logs = &sizes.get(&broker)?.current;
        Some(logs.get(partition).copied().unwrap_or(0))
    };

    let mut moves = Moves::new();
    let mut add = |destination, partition: &TopicPartition, bytes| {
        let missing = moves.entry(destination).or_default();
        missing.insert(partition.clone(), bytes);
    };
    for (partition, added) in adding.iter() {
        let Some(leader) = leader_of(partition) else {
            continue;
        };

        // A new replica that has caught up waits for the other new ones.
        let whole = size_at(leader, partition);
        let any_lags = added
            .iter()
            .any(|broker| size_at(*broker, partition) < whole);
        let isr = &cluster.topics[&partition.topic].partitions[&partition.partition].isr;
        for &broker in added.iter().filter(|broker| !isr.contains(broker)) {
            if !reached.contains(&broker) || !reached.contains(&leader) {
                add(Destination::Blocked(broker), partition, 0);
            } else if let Some((whole, copied)) = whole.zip(size_at(broker, partition))
                && (copied < whole || !any_lags)
            {
                add(
                    Destination::Broker(broker),
                    partition,
                    whole.saturating_sub(copied),
                );
            }
        }
    }
    for (&broker, own) in &sizes {
        for (partition, &copied) in &own.future {
            if let Some(whole) = own.current.get(partition)
                && cluster.topics.contains_key(&partition.topic)
            {
                add(
                    Destination::OtherDisk(broker),
                    partition,
                    whole.saturating_sub(copied),
                );
            }
        }
    }
    moves
}

fn by_topic(partitions: &BTreeSet<&TopicPartition>) -> Vec<DescribableLogDirTopic> {
    let mut topics = Vec::new();
    for same in Vec::from_iter(partitions).chunk_by(|one, next| one.topic == next.topic) {
        topics.push(DescribableLogDirTopic {
            topic: (&same[0].topic).into(),
            partitions: same.iter().map(|each| each.partition.get()).collect(),
            ..Default::default()
        });
    }
    topics
}

/// `Client::log_dirs` leaves out the future replicas.
async fn sizes_of(
    observer: &Observer,
    broker: NodeId,
    topics: Option<Vec<DescribableLogDirTopic>>,
) -> Option<(NodeId, Sizes)> {
    let what = format!("the moves of broker {broker}");
    let request = DescribeLogDirsRequest {
        topics,
        ..Default::default()
    };
    let call = async {
        Ok(observer
            .client
            .connection(broker)
            .await?
            .call(&request)
            .await?)
    };
    let response = observer.attempt(&what, Box::pin(call)).await?;
    if response.error_code != ErrorCode::None.code() {
        observer.note_unknown(format!("{what}: it does not describe its logs"));
        return None;
    }

    let mut sizes = Sizes::default();
    for topic in response
        .results
        .iter()
        .flat_map(|directory| &directory.topics)
    {
        let Ok(name) = TopicName::new(topic.name.as_str()) else {
            continue;
        };
        for replica in &topic.partitions {
            let partition = TopicPartition {
                topic: name.clone(),
                partition: PartitionIndex(replica.partition_index),
            };
            let logs = if replica.is_future_key {
                &mut sizes.future
            } else {
                &mut sizes.current
            };
            logs.insert(partition, replica.partition_size.try_into().unwrap_or(0));
        }
    }
    Some((broker, sizes))
}
