//! Moves partitions to other brokers, cancels and lists moves, and elects leaders.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use milena_client::{Client, ClientError, Cluster, Move, PartitionInfo, Reassignment};
use milena_host::Host;
use milena_maintenance::{Placed, PlannedMove};
use milena_runtime::{Runtime, select};
use milena_terminal::{Problem, output};
use milena_types::{NodeId, PartitionIndex, TopicName, TopicPartition};
use serde_json::json;

use super::throttle::{self, Throttle};

/// The interval for checking whether moves are complete.
pub const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The most moves or elections in one request. A controller refuses more than 10,000.
const PARTITIONS_PER_REQUEST: usize = 1_000;

/// Options for the speed of moves, and for waiting.
#[derive(Args, Clone, Copy)]
pub struct Pace {
    /// Wait until the partitions have been moved
    #[arg(long)]
    pub wait: bool,
    /// Copy at most this many bytes per second from and to each broker, until this command returns
    #[arg(long, value_name = "BYTES", requires = "wait")]
    throttle: Option<u64>,
}

impl Pace {
    /// Without a throttle, and until the moves have ended.
    pub const WAIT: Pace = Pace {
        wait: true,
        throttle: None,
    };
}

/// Moves all partitions of a topic, or one of them, to `brokers`. The order of the brokers differs
/// between partitions, so that the leaders are spread.
pub async fn send(
    host: &Host,
    client: &Client,
    name: &str,
    partition: Option<i32>,
    brokers: Option<&[i32]>,
    pace: Pace,
) -> Result<(), Problem> {
    let topic = TopicName::new(name).map_err(|error| error.to_string())?;
    let names = [topic.clone()];
    let cluster = client
        .describe_topics(&names)
        .await
        .map_err(|error| error.to_string())?;
    let partitions = match partition {
        Some(index) => vec![TopicPartition {
            topic,
            partition: PartitionIndex(index),
        }],
        None => partitions_of(&cluster, &topic),
    };

    let mut moves = Vec::new();
    for partition in partitions {
        let to = brokers.map(|brokers| rotated(brokers, partition.partition));
        moves.push(Move { partition, to });
    }
    at_pace(host, client, &cluster, moves, pace).await
}

/// `brokers` in the order for the partition `index`.
fn rotated(brokers: &[i32], index: PartitionIndex) -> Vec<NodeId> {
    let mut replicas: Vec<NodeId> = brokers.iter().copied().map(NodeId).collect();
    let first = usize::try_from(index.get()).unwrap_or(0) % replicas.len().max(1);
    replicas.rotate_left(first);
    replicas
}

fn partitions_of(cluster: &Cluster, topic: &TopicName) -> Vec<TopicPartition> {
    let Some(info) = cluster.topics.get(topic) else {
        return Vec::new();
    };
    info.partitions
        .keys()
        .map(|index| TopicPartition {
            topic: topic.clone(),
            partition: *index,
        })
        .collect()
}

/// All moves in progress.
pub async fn reassignments(client: &Client) -> Result<Vec<Reassignment>, Problem> {
    client
        .reassignments()
        .await
        .map_err(|error| error.to_string())
}

/// Runs the moves, with a throttle if one is requested, which is removed in any case.
pub async fn at_pace(
    host: &Host,
    client: &Client,
    cluster: &Cluster,
    moves: Vec<Move>,
    pace: Pace,
) -> Result<(), Problem> {
    let runtime = &host.runtime();
    let Some(rate) = pace.throttle else {
        return begin(runtime, client, moves, pace.wait).await;
    };

    if let Some(known) = throttle::cluster_rate(client).await? {
        return Err(known.conflict());
    }

    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;

    let mut planned = Vec::new();
    for Move { partition, to } in &moves {
        let known = partition_in(cluster, partition);
        planned.push(PlannedMove {
            partition: partition.clone(),
            from: known.map_or_else(Vec::new, |known| known.replicas.clone()),
            to: to.clone().unwrap_or_default(),
            bytes: 0,
        });
    }
    let throttle = Throttle::new(&planned, Some(rate));

    let work = async {
        throttle.set(client).await?;
        begin(runtime, client, moves, true).await
    };
    let done = select! {
        done = throttle::while_in_use(client, work) => done,
        _ = signals.next() => Err("interrupted: the moves continue without a throttle".to_owned()),
    };

    // Remove the throttle even after an error, and report the first error.
    let removed = throttle.remove(client).await;
    done.and(removed)
}

/// The state of `partition`, if it exists.
pub fn partition_in<'a>(
    cluster: &'a Cluster,
    partition: &TopicPartition,
) -> Option<&'a PartitionInfo> {
    let topic = cluster.topics.get(&partition.topic)?;
    topic.partitions.get(&partition.partition)
}

/// All partitions of `cluster`.
pub fn all_partitions(cluster: &Cluster) -> impl Iterator<Item = (TopicPartition, &PartitionInfo)> {
    cluster.topics.iter().flat_map(|(topic, info)| {
        info.partitions.iter().map(move |(index, info)| {
            let partition = TopicPartition {
                topic: topic.clone(),
                partition: *index,
            };
            (partition, info)
        })
    })
}

/// The partitions of `cluster` for a plan. Those that `sizes` leaves out count as empty.
pub fn placed(cluster: &Cluster, sizes: &BTreeMap<TopicPartition, u64>) -> Vec<Placed> {
    let partitions = all_partitions(cluster).map(|(partition, info)| Placed {
        bytes: sizes.get(&partition).copied().unwrap_or(0),
        partition,
        replicas: info.replicas.clone(),
        is_pinned: info.leader == NodeId::NONE,
    });
    partitions.collect()
}

/// Starts or cancels `moves`. Returns the error of each one that was refused.
pub async fn reassign(client: &Client, moves: &[Move]) -> Result<Vec<ClientError>, Problem> {
    let mut errors = Vec::new();
    for moves in moves.chunks(PARTITIONS_PER_REQUEST) {
        let refused = client
            .reassign(moves)
            .await
            .map_err(|error| error.to_string())?;
        errors.extend(refused.into_iter().map(|(_, error)| error));
    }
    Ok(errors)
}

/// The partitions whose preferred leader is in sync but does not lead, if `includes` accepts it.
pub fn led_by_others(cluster: &Cluster, includes: impl Fn(NodeId) -> bool) -> Vec<TopicPartition> {
    let mut partitions = Vec::new();
    for (partition, info) in all_partitions(cluster) {
        if let Some(&preferred) = info.replicas.first()
            && info.leader != preferred
            && info.isr.contains(&preferred)
            && includes(preferred)
        {
            partitions.push(partition);
        }
    }
    partitions
}

/// Lets the preferred replicas lead `partitions`.
pub async fn elect_preferred(
    client: &Client,
    partitions: &[TopicPartition],
) -> Result<(), Problem> {
    for partitions in partitions.chunks(PARTITIONS_PER_REQUEST) {
        client
            .elect_leaders(Some(partitions), false)
            .await
            .map_err(|error| error.to_string())?;
    }
    Ok(())
}

async fn begin(
    runtime: &Runtime,
    client: &Client,
    moves: Vec<Move>,
    wait: bool,
) -> Result<(), Problem> {
    let refused = reassign(client, &moves).await?;
    let begun = moves.len() - refused.len();

    if let Some(first) = refused.first() {
        let others = if refused.len() > 1 {
            format!(", and {} more", refused.len() - 1)
        } else {
            String::new()
        };
        return Err(format!("{first}{others}; {begun} are on their way"));
    }

    output::line(format_args!("{begun} partitions are on their way"));
    if !wait {
        return Ok(());
    }

    let moved: BTreeSet<&TopicPartition> = moves.iter().map(|begun| &begun.partition).collect();
    let mut last_printed = None;
    loop {
        let under_way = reassignments(client).await?;
        let left = under_way
            .iter()
            .filter(|reassignment| moved.contains(&reassignment.partition))
            .count();

        if last_printed != Some(left) {
            last_printed = Some(left);
            let arrived = begun.saturating_sub(left);
            output::line(format_args!("{arrived} of {begun} have arrived"));
        }
        if left == 0 {
            return Ok(());
        }

        runtime.sleep(POLL_INTERVAL).await;
    }
}

/// Lists the moves in progress.
pub async fn list(client: &Client, as_json: bool) -> Result<(), Problem> {
    let under_way = reassignments(client).await?;

    if as_json {
        let numbers = |nodes: &[NodeId]| nodes.iter().map(|node| node.get()).collect::<Vec<_>>();
        let objects = under_way.iter().map(|reassignment| {
            json!({
                "topic": reassignment.partition.topic.as_str(),
                "partition": reassignment.partition.partition.get(),
                "replicas": numbers(&reassignment.replicas),
                "adding": numbers(&reassignment.adding),
                "removing": numbers(&reassignment.removing),
            })
        });
        output::line(serde_json::Value::Array(objects.collect()));
        return Ok(());
    }

    let ids = |nodes: &[NodeId]| {
        nodes
            .iter()
            .map(NodeId::to_string)
            .collect::<Vec<_>>()
            .join(",")
    };
    let mut rows = Vec::new();
    for reassignment in &under_way {
        rows.push(vec![
            reassignment.partition.topic.to_string(),
            reassignment.partition.partition.to_string(),
            ids(&reassignment.replicas),
            ids(&reassignment.adding),
            ids(&reassignment.removing),
        ]);
    }
    output::table(
        &["TOPIC", "PARTITION", "REPLICAS", "TO CATCH UP", "TO GO"],
        &rows,
    );
    Ok(())
}

/// Elects preferred leaders, or any replica for an unclean election.
pub async fn elect(client: &Client, name: Option<&str>, unclean: bool) -> Result<(), Problem> {
    let named = match name {
        None => None,
        Some(name) => {
            let topic = TopicName::new(name).map_err(|error| error.to_string())?;
            let names = [topic.clone()];
            let cluster = client
                .describe_topics(&names)
                .await
                .map_err(|error| error.to_string())?;
            Some(partitions_of(&cluster, &topic))
        }
    };

    let elected = client
        .elect_leaders(named.as_deref(), unclean)
        .await
        .map_err(|error| error.to_string())?;
    output::line(format_args!("{elected} partitions have another leader"));
    Ok(())
}

/// The state of `cluster` after all moves in progress are complete.
pub fn settled(mut cluster: Cluster, under_way: &[Reassignment]) -> Cluster {
    for Reassignment {
        partition,
        removing,
        ..
    } in under_way
    {
        if let Some(topic) = cluster.topics.get_mut(&partition.topic)
            && let Some(info) = topic.partitions.get_mut(&partition.partition)
        {
            info.replicas.retain(|replica| !removing.contains(replica));
        }
    }

    cluster
}
