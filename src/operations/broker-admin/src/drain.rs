//! `milena cluster drain`: cordons a broker, and moves its partitions to the others.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{Client, Cluster, Move, Reassignment};
use milena_healing_rules::placement::{Broker, plan_drain};
use milena_types::{NodeId, TopicPartition};

use super::{brokers, cordon};
use crate::error::Error;
use crate::moves::{POLL_INTERVAL, Pace, at_pace, placed, reassignments, settled};
use crate::operator::Operator;

/// How often the metadata may show replicas on the broker although nothing moves any more.
const IDLE_ROUNDS_MAX: u32 = 60;

/// Cordons broker `id` so that it gets no new partitions, and moves those that it has.
pub async fn run(
    client: &Client,
    operator: &dyn Operator,
    id: i32,
    pace: Pace,
) -> Result<(), Error> {
    let broker = NodeId(id);
    let registered = brokers::survey(client).await?;
    let is_registered = registered.all.iter().any(|known| known.id == broker);

    // A drain that cannot be done leaves no cordon.
    let first = plan(client, &registered.all, broker).await?;
    if !is_registered && !holds_any(&first.cluster, broker) {
        return Err(Error::Refused(format!("there is no broker {id}")));
    }

    cordon::set(client, operator, &registered, broker).await?;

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
            operator.say(&format!("broker {id} holds nothing"));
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
            return Err(Error::Overtaken(format!(
                "broker {id} still holds partitions whose moves were cancelled or changed"
            )));
        }

        if !moves.is_empty() {
            at_pace(client, operator, &cluster, moves, pace).await?;
        }

        if !pace.wait {
            if !leaving.is_empty() {
                operator.say(&format!(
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
    cluster: Cluster,
    /// The partitions that are on their way already.
    leaving: Vec<TopicPartition>,
    moves: Vec<Move>,
}

async fn plan(client: &Client, brokers: &[Broker], drained: NodeId) -> Result<Plan, Error> {
    let under_way = reassignments(client).await?;
    let cluster = client.list_topics().await?;

    Ok(Plan {
        leaving: leaving(&under_way, drained),
        moves: away_from(&settled(cluster.clone(), &under_way), brokers, drained)?,
        cluster,
    })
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

/// The moves that empty the broker `drained`.
fn away_from(cluster: &Cluster, brokers: &[Broker], drained: NodeId) -> Result<Vec<Move>, Error> {
    // A broker may have failed since the drain began.
    let mut brokers = brokers.to_vec();
    for broker in &mut brokers {
        broker.is_open &= cluster.brokers.contains_key(&broker.id);
    }

    let partitions = placed(cluster, &BTreeMap::new());
    let planned = plan_drain(&brokers, &partitions, drained).map_err(|stuck| {
        Error::Refused(format!(
            "{} is on {} brokers, and there is no other one: add a broker, or reduce the number of \
             replicas first. Brokers that are down, cordoned or sidelined get none",
            stuck.partition,
            stuck.replicas.len()
        ))
    })?;

    let moves = planned.into_iter().map(|planned| Move {
        partition: planned.partition,
        to: Some(planned.to),
    });
    Ok(moves.collect())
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

    fn drain_first(cluster: &Cluster) -> Result<Vec<Move>, Error> {
        let brokers = cluster.brokers.keys().map(|&id| Broker {
            id,
            is_open: true,
            rack: None,
        });
        away_from(cluster, &Vec::from_iter(brokers), NodeId(1))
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
        assert_eq!(drain_first(&settled).unwrap(), []);
    }

    #[test]
    fn draining_without_another_broker_is_rejected() {
        let told = drain_first(&cluster(2, &[&[1, 2]]))
            .unwrap_err()
            .to_string();
        assert!(
            told.contains("t-0 is on 2 brokers") && told.contains("add a broker"),
            "{told}"
        );
    }
}
