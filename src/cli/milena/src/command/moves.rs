//! Moves partitions to other brokers, cancels and lists moves, and elects leaders.

use clap::Args;
use milena_broker_admin::moves::{self, at_pace, reassignments};
use milena_client::{Client, Cluster, Move};
use milena_host::Host;
use milena_terminal::{Problem, output};
use milena_types::{NodeId, PartitionIndex, TopicName, TopicPartition};
use serde_json::json;

use super::operator::Terminal;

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

impl From<Pace> for moves::Pace {
    fn from(Pace { wait, throttle }: Pace) -> moves::Pace {
        moves::Pace { wait, throttle }
    }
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
    Ok(at_pace(client, &Terminal(host), &cluster, moves, pace.into()).await?)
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
