//! Moves partitions to other brokers, cancels and lists moves, and elects leaders. The new
//! placement for a broker that is drained is computed here by pure functions.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use milena_client::{Client, Cluster, ConfigChange, Configured, Move, Reassignment};
use milena_host::Host;
use milena_runtime::{Runtime, select};
use milena_types::{NodeId, PartitionIndex, TopicName, TopicPartition};
use serde_json::json;

use crate::{Problem, output};

/// The interval for checking whether moves are complete.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The topic settings that select the throttled replicas, and the broker settings with their rates
/// (KIP-73).
const THROTTLED: [&str; 2] = [
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];
const RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];
/// The log directories of a broker that get no new partitions (KIP-1066).
const CORDONED: &str = "cordoned.log.dirs";
const ALL: &str = "*";

/// Options for the speed of moves, and for waiting.
#[derive(Args, Clone, Copy)]
pub struct Pace {
    /// Wait until the partitions have been moved
    #[arg(long)]
    wait: bool,
    /// Copy at most this many bytes per second from and to each broker, until this command returns
    #[arg(long, value_name = "BYTES", requires = "wait")]
    throttle: Option<u64>,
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

/// Moves all partitions of broker `id` to other brokers, and cordons it so that it gets no new
/// ones.
pub async fn drain(host: &Host, client: &Client, id: i32, pace: Pace) -> Result<(), Problem> {
    let broker = NodeId(id);
    let mut cluster = client
        .list_topics()
        .await
        .map_err(|error| error.to_string())?;
    let under_way = reassignments(client).await?;

    // Brokers that are cordoned get none of the partitions.
    let others: Vec<NodeId> = cluster
        .brokers
        .keys()
        .copied()
        .filter(|other| *other != broker)
        .collect();
    for other in others {
        let settings = client
            .settings(Configured::Broker(other))
            .await
            .map_err(|error| error.to_string())?;
        let is_cordoned = settings
            .iter()
            .any(|setting| setting.name == CORDONED && setting.value.as_deref() == Some(ALL));
        if is_cordoned {
            cluster.brokers.remove(&other);
        }
    }

    let is_known = cluster.brokers.contains_key(&broker) || holds_any(&cluster, broker);
    if !is_known {
        return Err(format!("there is no broker {id}"));
    }

    let leaving = leaving(&under_way, broker);
    let moves = away_from(&settled(cluster.clone(), &under_way), broker)?;

    let cordon = ConfigChange::Set(CORDONED.to_owned(), ALL.to_owned());
    client
        .alter(Configured::Broker(broker), &[cordon])
        .await
        .map_err(|error| error.to_string())?;
    output::line(format_args!(
        "broker {id} takes no new partitions, until milena cluster alter --broker {id} --unset \
         {CORDONED}"
    ));

    if !moves.is_empty() {
        at_pace(host, client, &cluster, moves, pace).await?;
    }

    if leaving > 0 && !pace.wait {
        output::line(format_args!(
            "{leaving} partitions were on their way from it before"
        ));
        return Ok(());
    }

    until_empty(&host.runtime(), client, broker, pace.wait).await
}

/// Removes the cordon of broker `id`.
pub async fn lift_cordon(client: &Client, id: i32) -> Result<(), Problem> {
    let lifted = ConfigChange::Unset(CORDONED.to_owned());
    client
        .alter(Configured::Broker(NodeId(id)), &[lifted])
        .await
        .map_err(|error| error.to_string())
}

/// If `wait` is set, waits until all moves away from `broker` are complete. Then prints whether the
/// broker is empty.
async fn until_empty(
    runtime: &Runtime,
    client: &Client,
    broker: NodeId,
    wait: bool,
) -> Result<(), Problem> {
    if wait {
        while leaving(&reassignments(client).await?, broker) > 0 {
            runtime.sleep(POLL_INTERVAL).await;
        }
    }

    let cluster = client
        .list_topics()
        .await
        .map_err(|error| error.to_string())?;
    if !holds_any(&cluster, broker) {
        output::line(format_args!("broker {broker} holds nothing"));
    }

    Ok(())
}

async fn reassignments(client: &Client) -> Result<Vec<Reassignment>, Problem> {
    client
        .reassignments()
        .await
        .map_err(|error| error.to_string())
}

/// The number of partitions that are being moved away from `broker`.
fn leaving(under_way: &[Reassignment], broker: NodeId) -> usize {
    under_way
        .iter()
        .filter(|reassignment| reassignment.removing.contains(&broker))
        .count()
}

/// Whether `broker` has any partition, including those that are being moved away.
fn holds_any(cluster: &Cluster, broker: NodeId) -> bool {
    let mut partitions = cluster
        .topics
        .values()
        .flat_map(|topic| topic.partitions.values());
    partitions.any(|partition| partition.replicas.contains(&broker))
}

/// A partition whose only in-sync replica is on `broker`.
pub fn last_copy_on(cluster: &Cluster, broker: NodeId) -> Option<TopicPartition> {
    for (topic, info) in &cluster.topics {
        for (index, partition) in &info.partitions {
            let has_other_copy = partition.isr.iter().any(|replica| *replica != broker);
            if partition.replicas.contains(&broker) && !has_other_copy {
                return Some(TopicPartition {
                    topic: topic.clone(),
                    partition: *index,
                });
            }
        }
    }
    None
}

/// Runs the moves, with a throttle if one is requested, which is removed in any case.
async fn at_pace(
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

    let settings = client
        .settings(Configured::Brokers)
        .await
        .map_err(|error| error.to_string())?;

    if let Some(known) = settings
        .iter()
        .find(|setting| RATES.contains(&setting.name.as_str()))
    {
        let name = &known.name;
        let value = known.value.as_deref().unwrap_or_default();
        return Err(format!(
            "{name} is already {value}, perhaps for another move: wait until that is complete, or \
             remove the setting with milena cluster alter --unset {name}"
        ));
    }

    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;
    let throttled = throttled(cluster, &moves);
    let set = |name: &str, value: &str| ConfigChange::Set(name.to_owned(), value.to_owned());
    let unset = |names: [&str; 2]| names.map(|name| ConfigChange::Unset(name.to_owned()));
    let alter = async |of: Configured<'_>, changes: &[ConfigChange]| {
        client
            .alter(of, changes)
            .await
            .map_err(|error| error.to_string())
    };

    let work = async {
        let rates = RATES.map(|name| set(name, &rate.to_string()));
        alter(Configured::Brokers, &rates).await?;

        let [leader_key, follower_key] = THROTTLED;
        for (topic, [leaders, followers]) in &throttled {
            let changes = [set(leader_key, leaders), set(follower_key, followers)];
            alter(Configured::Topic(topic.as_str()), &changes).await?;
        }

        begin(runtime, client, moves, true).await
    };

    let mut done = select! {
        done = work => done,
        _ = signals.next() => Err("interrupted: the moves continue without a throttle".to_owned()),
    };

    // Remove all throttles even after an error, and report the first error.
    for topic in throttled.keys() {
        let removed = alter(Configured::Topic(topic.as_str()), &unset(THROTTLED)).await;
        done = done.and(removed);
    }
    let removed = alter(Configured::Brokers, &unset(RATES)).await;
    done.and(removed)
}

/// For each topic, the throttled replicas on the sending and on the receiving side, as
/// partition:broker.
fn throttled(cluster: &Cluster, moves: &[Move]) -> BTreeMap<TopicName, [String; 2]> {
    let mut all: BTreeMap<TopicName, [Vec<String>; 2]> = BTreeMap::new();
    for Move { partition, to } in moves {
        let TopicPartition {
            topic,
            partition: index,
        } = partition;
        let known = cluster
            .topics
            .get(topic)
            .and_then(|topic| topic.partitions.get(index));
        let held = known.map_or(&[][..], |known| &known.replicas);

        let [leaders, followers] = all.entry(topic.clone()).or_default();
        for broker in held {
            leaders.push(format!("{index}:{broker}"));
        }
        for broker in to.iter().flatten() {
            if !held.contains(broker) {
                followers.push(format!("{index}:{broker}"));
            }
        }
    }

    all.into_iter()
        .map(|(topic, lists)| (topic, lists.map(|list| list.join(","))))
        .collect()
}

async fn begin(
    runtime: &Runtime,
    client: &Client,
    moves: Vec<Move>,
    wait: bool,
) -> Result<(), Problem> {
    let refused = client
        .reassign(&moves)
        .await
        .map_err(|error| error.to_string())?;
    let begun = moves.len() - refused.len();

    if let Some((_, first)) = refused.first() {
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

    let moved: Vec<&TopicPartition> = moves.iter().map(|begun| &begun.partition).collect();
    let mut last_printed = None;
    loop {
        let under_way = reassignments(client).await?;
        let left = under_way
            .iter()
            .filter(|reassignment| moved.contains(&&reassignment.partition))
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
fn settled(mut cluster: Cluster, under_way: &[Reassignment]) -> Cluster {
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

/// The moves that empty the broker `leaving`. Each replica is replaced by one on the broker with
/// the fewest replicas that does not have this partition yet.
fn away_from(cluster: &Cluster, leaving: NodeId) -> Result<Vec<Move>, Problem> {
    let mut replica_counts: BTreeMap<NodeId, usize> = cluster
        .brokers
        .keys()
        .filter(|broker| **broker != leaving)
        .map(|broker| (*broker, 0))
        .collect();

    let mut to_move = Vec::new();
    for (topic, info) in &cluster.topics {
        for (index, partition) in &info.partitions {
            for replica in &partition.replicas {
                replica_counts
                    .entry(*replica)
                    .and_modify(|count| *count += 1);
            }
            if partition.replicas.contains(&leaving) {
                let id = TopicPartition {
                    topic: topic.clone(),
                    partition: *index,
                };
                to_move.push((id, &partition.replicas));
            }
        }
    }

    let mut moves = Vec::new();
    for (partition, replicas) in to_move {
        let emptiest = replica_counts
            .iter_mut()
            .filter(|(broker, _)| !replicas.contains(broker))
            .min_by_key(|(broker, count)| (**count, **broker));
        let Some((&next, count)) = emptiest else {
            return Err(format!(
                "{partition} is on {} brokers, and there is no other one: add a broker, or reduce \
                 the number of replicas first",
                replicas.len()
            ));
        };

        *count += 1;
        let to = replicas
            .iter()
            .map(|replica| if *replica == leaving { next } else { *replica });
        moves.push(Move {
            partition,
            to: Some(to.collect()),
        });
    }

    Ok(moves)
}

#[cfg(test)]
mod tests {
    use milena_client::{HostPort, PartitionInfo, TopicInfo};
    use milena_types::LeaderEpoch;

    use super::*;

    fn cluster(brokers: i32, partitions: &[&[i32]]) -> Cluster {
        let nodes = |ids: &[i32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
        let info = |replicas: &&[i32]| PartitionInfo {
            leader: NodeId(replicas[0]),
            leader_epoch: LeaderEpoch(0),
            replicas: nodes(replicas),
            isr: nodes(replicas),
            offline: Vec::new(),
        };

        let partitions = (0..)
            .map(PartitionIndex)
            .zip(partitions.iter().map(info))
            .collect();
        let topic = TopicInfo {
            id: Default::default(),
            is_internal: false,
            partitions,
        };
        let address = || HostPort {
            host: "h".to_owned(),
            port: 1,
        };
        Cluster {
            brokers: (1..=brokers).map(|id| (NodeId(id), address())).collect(),
            topics: [(TopicName::new("t").unwrap(), topic)].into(),
            ..Cluster::default()
        }
    }

    fn to(moves: &[Move]) -> Vec<Vec<i32>> {
        let ids = |planned: &Move| planned.to.iter().flatten().map(|node| node.get()).collect();
        moves.iter().map(ids).collect()
    }

    #[test]
    fn replicas_of_a_drained_broker_are_spread_evenly() {
        let moves = away_from(
            &cluster(4, &[&[1, 2], &[2, 1], &[1, 3], &[3, 4]]),
            NodeId(1),
        )
        .unwrap();
        assert_eq!(to(&moves), [vec![4, 2], vec![2, 3], vec![2, 3]]);
        assert_eq!(away_from(&cluster(4, &[&[3, 4]]), NodeId(1)).unwrap(), []);
    }

    #[test]
    fn sending_and_receiving_replicas_are_throttled() {
        let moves = away_from(&cluster(4, &[&[1, 2], &[2, 1], &[3, 4]]), NodeId(1)).unwrap();
        let throttled = throttled(&cluster(4, &[&[1, 2], &[2, 1], &[3, 4]]), &moves);
        let lists = throttled.values().next().unwrap();
        assert_eq!(lists, &["0:1,0:2,1:2,1:1".to_owned(), "0:3,1:4".to_owned()]);
    }

    #[test]
    fn partitions_that_are_already_leaving_are_not_moved_again() {
        let leaving = Reassignment {
            partition: TopicPartition {
                topic: TopicName::new("t").unwrap(),
                partition: PartitionIndex(0),
            },
            replicas: vec![NodeId(4), NodeId(2), NodeId(1)],
            adding: vec![NodeId(4)],
            removing: vec![NodeId(1)],
        };
        let settled = settled(cluster(4, &[&[4, 2, 1]]), &[leaving]);
        assert_eq!(away_from(&settled, NodeId(1)).unwrap(), []);
    }

    #[test]
    fn draining_without_another_broker_is_rejected() {
        let told = away_from(&cluster(2, &[&[1, 2]]), NodeId(1)).unwrap_err();
        assert!(
            told.contains("t-0 is on 2 brokers") && told.contains("add a broker"),
            "{told}"
        );
    }
}
