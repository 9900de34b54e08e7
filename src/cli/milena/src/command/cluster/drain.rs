//! `milena cluster drain`: cordons a broker, and moves its partitions to the others.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{Client, Cluster, ConfigChange, Configured, Move, Reassignment};
use milena_host::Host;
use milena_maintenance::Broker;
use milena_types::{ErrorCode, NodeId, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};

use super::brokers::{self, ALL, CORDONED};
use crate::command::moves::{POLL_INTERVAL, Pace, at_pace, reassignments, settled};
use crate::{Problem, output};

/// How long the controller may take to learn of a cordon.
const CORDON_MAX: Duration = Duration::from_secs(30);
/// How often the metadata may show replicas on the broker although nothing moves any more.
const IDLE_ROUNDS_MAX: u32 = 60;
/// The name of the topic whose creation is only validated.
const PROBE_TOPIC: &str = "milena-drain-probe";

/// Cordons broker `id` so that it gets no new partitions, and moves those that it has.
pub async fn run(host: &Host, client: &Client, id: i32, pace: Pace) -> Result<(), Problem> {
    let broker = NodeId(id);
    let registered = brokers::survey(client).await?;
    let is_registered = registered.all.iter().any(|known| known.id == broker);

    // A drain that cannot be done leaves no cordon.
    let first = plan(client, &registered.all, broker).await?;
    if !is_registered && !holds_any(&first.cluster, broker) {
        return Err(format!("there is no broker {id}"));
    }

    let cordon = ConfigChange::Set(CORDONED.to_owned(), ALL.to_owned());
    client
        .alter(Configured::Broker(broker), &[cordon])
        .await
        .map_err(|error| error.to_string())?;

    let others = registered.all.iter().map(|other| other.id);
    let usable = others.filter(|other| *other != broker && !registered.cordoned.contains(other));
    until_controller_knows(client, broker, usable.count()).await?;
    output::line(format_args!(
        "broker {id} takes no new partitions, until milena cluster alter --broker {id} --unset \
         {CORDONED}"
    ));

    // Until now, new topics could get replicas on the broker. So the moves are planned again, and
    // with `--wait` until nothing is left.
    let mut begun = BTreeSet::new();
    let mut idle_rounds = 0;
    loop {
        let Plan {
            cluster,
            leaving,
            mut moves,
        } = plan(client, &registered.all, broker).await?;
        if leaving.is_empty() && !holds_any(&cluster, broker) {
            output::line(format_args!("broker {id} holds nothing"));
            return Ok(());
        }

        // A broker with old metadata still shows the old and the new replicas of a move that has
        // ended. A second move of that partition would add a replica.
        begun.extend(leaving.iter().cloned());
        moves.retain(|planned| begun.insert(planned.partition.clone()));
        if moves.is_empty() && leaving.is_empty() {
            idle_rounds += 1;
        }
        if idle_rounds > IDLE_ROUNDS_MAX {
            return Err(format!(
                "broker {id} still holds partitions whose moves were cancelled or changed"
            ));
        }

        if !moves.is_empty() {
            at_pace(host, client, &cluster, moves, pace).await?;
        }

        if !pace.wait {
            if !leaving.is_empty() {
                output::line(format_args!(
                    "{} partitions were on their way from it before",
                    leaving.len()
                ));
            }
            return Ok(());
        }

        client.runtime().sleep(POLL_INTERVAL).await;
    }
}

/// What is left to do.
struct Plan {
    /// The cluster, with only those brokers that may get replicas.
    cluster: Cluster,
    /// The partitions that are on their way already.
    leaving: Vec<TopicPartition>,
    moves: Vec<Move>,
}

async fn plan(client: &Client, brokers: &[Broker], drained: NodeId) -> Result<Plan, Problem> {
    let under_way = reassignments(client).await?;
    let mut cluster = client
        .list_topics()
        .await
        .map_err(|error| error.to_string())?;

    let is_open = |id: NodeId| {
        brokers
            .iter()
            .any(|broker| broker.id == id && broker.is_open)
    };
    cluster.brokers.retain(|id, _| is_open(*id));

    Ok(Plan {
        leaving: leaving(&under_way, drained),
        moves: away_from(&settled(cluster.clone(), &under_way), drained)?,
        cluster,
    })
}

/// Waits until the controller places new replicas on at most `usable` brokers. A controller of
/// Apache Kafka learns of a cordon only from a heartbeat of the broker, and no request shows what it
/// knows. But it then refuses a topic with one more replica, even one that it should only validate.
async fn until_controller_knows(
    client: &Client,
    broker: NodeId,
    usable: usize,
) -> Result<(), Problem> {
    let probe = CreatableTopic {
        name: Str::from(PROBE_TOPIC),
        num_partitions: 1,
        replication_factor: i16::try_from(usable + 1).unwrap_or(i16::MAX),
        ..Default::default()
    };
    let request = CreateTopicsRequest {
        topics: vec![probe],
        validate_only: true,
        ..Default::default()
    };
    let ask = async || {
        let connection = client.any_connection().await.ok()?;
        let reply = connection.call(&request).await.ok()?;
        ErrorCode::from_wire(reply.topics.first()?.error_code)
    };

    let runtime = client.runtime();
    let deadline = runtime.clock.now().after(CORDON_MAX);
    while runtime.clock.now() < deadline {
        match ask().await {
            Some(ErrorCode::InvalidReplicationFactor) => return Ok(()),
            Some(code) if code.is_error() && !code.is_retriable() => {
                output::problem(format_args!(
                    "cannot check that the controller knows of the cordon ({}): one of Milena \
                     does, and one of Apache Kafka will within seconds",
                    code.name()
                ));
                return Ok(());
            }
            _ => runtime.sleep(POLL_INTERVAL).await,
        }
    }

    Err(format!(
        "after {CORDON_MAX:?}, the controller still places new replicas on broker {broker}, so \
         nothing was moved: check that the broker runs, and that metadata.version is 4.3 or newer"
    ))
}

/// Removes the cordon of broker `id`.
pub async fn lift_cordon(client: &Client, id: i32) -> Result<(), Problem> {
    let lifted = ConfigChange::Unset(CORDONED.to_owned());
    client
        .alter(Configured::Broker(NodeId(id)), &[lifted])
        .await
        .map_err(|error| error.to_string())
}

/// The partitions that are being moved away from `broker`.
fn leaving(under_way: &[Reassignment], broker: NodeId) -> Vec<TopicPartition> {
    under_way
        .iter()
        .filter(|reassignment| reassignment.removing.contains(&broker))
        .map(|reassignment| reassignment.partition.clone())
        .collect()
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
    use milena_types::{LeaderEpoch, PartitionIndex, TopicName};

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
