//! Starts and awaits moves of partitions, and reads where partitions are.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{Client, ClientError, Cluster, Move, PartitionInfo, Reassignment};
use milena_healing_rules::placement::{Placed, PlannedMove};
use milena_runtime::select;
use milena_types::{NodeId, TopicPartition};

use crate::error::Error;
use crate::operator::Operator;
use crate::throttle::{self, Throttle};

/// The interval for checking whether moves are complete.
pub const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The most moves or elections in one request. A controller refuses more than 10,000.
pub const PARTITIONS_PER_REQUEST: usize = 1_000;

/// The speed of moves, and whether to wait for them.
#[derive(Clone, Copy)]
pub struct Pace {
    /// Whether to wait until the partitions have been moved.
    pub wait: bool,
    /// The most bytes per second from and to each broker. Throttled moves are always awaited.
    pub throttle: Option<u64>,
}

impl Pace {
    /// Without a throttle, and until the moves have ended.
    pub const WAIT: Pace = Pace {
        wait: true,
        throttle: None,
    };
}

/// All moves in progress.
pub async fn reassignments(client: &Client) -> Result<Vec<Reassignment>, Error> {
    client.reassignments().await.map_err(Error::from)
}

/// Runs the moves, with a throttle if one is requested, which is removed in any case.
pub async fn at_pace(
    client: &Client,
    operator: &dyn Operator,
    cluster: &Cluster,
    moves: Vec<Move>,
    pace: Pace,
) -> Result<(), Error> {
    let leaderless = moves.iter().find(|sent| {
        let known = partition_in(cluster, &sent.partition);
        sent.to.is_some() && known.is_some_and(|known| known.leader == NodeId::NONE)
    });
    if let Some(Move { partition, .. }) = leaderless {
        operator.warn(&format!(
            "partitions without a leader, such as {partition}, cannot arrive until they have one"
        ));
    }

    let Some(rate) = pace.throttle else {
        return begin(client, operator, moves, pace).await;
    };

    if let Some(known) = throttle::cluster_rate(client).await? {
        return Err(known.conflict());
    }

    let interruption = operator.interruption().map_err(Error::Operator)?;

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
        begin(client, operator, moves, pace).await
    };
    let done = select! {
        done = throttle::while_in_use(client, work) => done,
        () = interruption => Err(Error::ThrottleInterrupted),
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
pub async fn reassign(client: &Client, moves: &[Move]) -> Result<Vec<ClientError>, Error> {
    Ok(submit(client, moves).await?.into_values().collect())
}

/// Like [`reassign`], with the partition of each error.
async fn submit(
    client: &Client,
    moves: &[Move],
) -> Result<BTreeMap<TopicPartition, ClientError>, Error> {
    let mut errors = BTreeMap::new();
    for moves in moves.chunks(PARTITIONS_PER_REQUEST) {
        let refused = client.reassign(moves).await?;
        errors.extend(refused);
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
pub async fn elect_preferred(client: &Client, partitions: &[TopicPartition]) -> Result<(), Error> {
    for partitions in partitions.chunks(PARTITIONS_PER_REQUEST) {
        client.elect_leaders(Some(partitions), false).await?;
    }
    Ok(())
}

async fn begin(
    client: &Client,
    operator: &dyn Operator,
    moves: Vec<Move>,
    pace: Pace,
) -> Result<(), Error> {
    let refused = submit(client, &moves).await?;
    let accepted: BTreeSet<&TopicPartition> = moves
        .iter()
        .map(|sent| &sent.partition)
        .filter(|partition| !refused.contains_key(*partition))
        .collect();
    let begun = accepted.len();

    if let Some(first) = refused.values().next() {
        let others = if refused.len() > 1 {
            format!(", and {} more", refused.len() - 1)
        } else {
            String::new()
        };
        if begun == 0 || pace.throttle.is_none() {
            return Err(Error::Refused(format!(
                "{first}{others}; {begun} are on their way"
            )));
        }

        // The throttle ends with this command, and the accepted moves still need it.
        operator.warn(&format!("{first}{others}; waiting for the other moves"));
        await_arrival(client, operator, &accepted).await?;
        return Err(Error::Refused(format!(
            "{first}{others}; {begun} have arrived"
        )));
    }

    if begun > 0 && moves.iter().all(|sent| sent.to.is_none()) {
        operator.say(&format!("{begun} moves are cancelled"));
        return Ok(());
    }

    operator.say(&format!("{begun} partitions are on their way"));
    if pace.wait || pace.throttle.is_some() {
        await_arrival(client, operator, &accepted).await?;
    }
    Ok(())
}

/// Waits until no partition of `moved` is on its way.
async fn await_arrival(
    client: &Client,
    operator: &dyn Operator,
    moved: &BTreeSet<&TopicPartition>,
) -> Result<(), Error> {
    let begun = moved.len();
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
            operator.say(&format!("{arrived} of {begun} have arrived"));
        }
        if left == 0 {
            return Ok(());
        }

        client.runtime().sleep(POLL_INTERVAL).await;
    }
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
