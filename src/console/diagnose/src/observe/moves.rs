//! Watches the replicas that move to another broker or disk.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use milena_client::Cluster;
use milena_types::{ErrorCode, NodeId, PartitionIndex, TopicName, TopicPartition};
use milena_wire::messages::describe_log_dirs_request::DescribeLogDirsRequest;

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
    let mut standing = look(observer, cluster, brokers).await;
    let mut watched = Duration::ZERO;
    while !standing.is_empty() && watched < watch_time {
        observer.client.runtime().sleep(PAUSE).await;
        watched += PAUSE;

        let later = look(observer, cluster, brokers).await;
        standing.retain(|destination, earlier| {
            later
                .get(destination)
                .is_some_and(|later| !moves::has_progressed(earlier, later))
        });
    }

    let findings = standing
        .iter()
        .map(|(destination, missing)| moves::stalled(*destination, missing, watched));
    findings.collect()
}

/// The moves of the topics in `cluster`. None if a broker withholds its sizes.
async fn look(observer: &Observer, cluster: &Cluster, brokers: &[BrokerFacts]) -> Moves {
    let leader_of = |partition: &TopicPartition| {
        let topic = cluster.topics.get(&partition.topic)?;
        Some(topic.partitions.get(&partition.partition)?.leader)
    };

    let adding = topic::adding(observer, cluster).await;
    let mut involved = BTreeSet::new();
    for (partition, added) in adding.iter() {
        involved.extend(leader_of(partition));
        involved.extend(added.iter().copied());
    }

    let mut questions = Vec::new();
    for broker in brokers
        .iter()
        .filter(|broker| broker.contact == Contact::Reached)
    {
        if involved.contains(&broker.id) || broker.log_dirs.len() > 1 {
            questions.push(sizes_of(observer, broker.id));
        }
    }
    let sizes: Option<BTreeMap<NodeId, Sizes>> = join_all(questions).await.into_iter().collect();
    let Some(sizes) = sizes else {
        return Moves::new();
    };
    let size_at = |broker: NodeId, partition: &TopicPartition| {
        Some(
            sizes
                .get(&broker)?
                .current
                .get(partition)
                .copied()
                .unwrap_or(0),
        )
    };

    let mut moves = Moves::new();
    let mut add =
        |destination, partition: &TopicPartition, whole: Option<u64>, copied: Option<u64>| {
            let missing = whole
                .zip(copied)
                .map(|(whole, copied)| whole.saturating_sub(copied));
            moves
                .entry(destination)
                .or_default()
                .insert(partition.clone(), missing);
        };
    for (partition, added) in adding.iter() {
        let Some(leader) = leader_of(partition) else {
            continue;
        };

        // A new replica that has caught up waits for the other new ones.
        let whole = size_at(leader, partition);
        let lags = |broker: NodeId| whole.is_none() || size_at(broker, partition) < whole;
        let isr = &cluster.topics[&partition.topic].partitions[&partition.partition].isr;
        let any_lags = added.iter().copied().any(lags);
        for &broker in added {
            if !isr.contains(&broker) && (lags(broker) || !any_lags) {
                add(
                    Destination::Broker(broker),
                    partition,
                    whole,
                    size_at(broker, partition),
                );
            }
        }
    }
    for (&broker, own) in &sizes {
        for (partition, &copied) in &own.future {
            if cluster.topics.contains_key(&partition.topic) {
                add(
                    Destination::OtherDisk(broker),
                    partition,
                    size_at(broker, partition),
                    Some(copied),
                );
            }
        }
    }
    moves
}

/// `Client::log_dirs` leaves out the future replicas.
async fn sizes_of(observer: &Observer, broker: NodeId) -> Option<(NodeId, Sizes)> {
    let what = format!("the moves of broker {broker}");
    let request = DescribeLogDirsRequest {
        topics: None,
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
