//! `milena cluster balance`: plans the moves that even out the brokers, makes them, or cancels them.

mod execute;
mod watcher;

use std::collections::BTreeMap;

use milena_client::{Client, Cluster, Move, Reassignment};
use milena_healing_rules::placement::{PlannedMove, plan_balance};
use milena_runtime::{BoxFuture, select};
use milena_types::{ErrorCode, NodeId, TopicPartition};

pub use self::watcher::{Progress, Proposal, Watcher};
use crate::brokers::{self, Brokers};
use crate::error::Error;
use crate::moves::{self, led_by_others, placed, reassignments, settled};
use crate::operator::Operator;
use crate::{healing, throttle};

/// The bytes per second if neither `--throttle` nor the cluster has a rate.
const DEFAULT_RATE: u64 = 50_000_000;

/// What a user can do after a run has stopped.
const HOW_TO_GO_ON: &str = "moves that have begun go on under their throttle. Continue with milena \
    cluster balance --execute, or use --cancel; both remove the throttle";

/// Plans a balance, and changes nothing.
pub async fn propose(client: &Client) -> Result<Proposal, Error> {
    let brokers = brokers::survey(client).await?;
    let under_way = reassignments(client).await?;
    let cluster = client.list_topics().await?;

    // The plan starts where the moves in progress end.
    let sizes = sizes(client, &cluster).await?;
    let cluster = settled(cluster, &under_way);
    let is_open = |id| {
        brokers
            .all
            .iter()
            .any(|broker| broker.id == id && broker.is_open)
    };

    Ok(Proposal {
        plan: plan_balance(&brokers.all, &placed(&cluster, &sizes)),
        under_way: under_way
            .iter()
            .map(|begun| as_move(begun, &sizes))
            .collect(),
        elections: led_by_others(&cluster, is_open).len(),
        brokers,
    })
}

/// Plans a balance, makes its moves at `rate` bytes per second, and waits for them.
pub fn run<'a>(
    client: &'a Client,
    operator: &'a dyn Operator,
    watcher: &'a dyn Watcher,
    rate: Option<u64>,
) -> BoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        if throttle::is_in_use(client).await? {
            return Err(Error::Refused(
                "another command is moving partitions under its throttle: wait until it has \
                ended, or stop it"
                    .to_owned(),
            ));
        }

        let mut proposal = propose(client).await?;
        watcher.review(&mut proposal);

        // This comes first, so that a refusal leaves the moves in progress under their throttle.
        execute::check_receivers(client, &proposal.under_way)
            .await
            .map_err(|error| error.with_advice(HOW_TO_GO_ON))?;

        let interruption = operator.interruption().map_err(Error::Operator)?;
        let rate = take_over_throttle(client, operator, rate).await?;

        let work = execute::run(
            client,
            proposal.under_way,
            proposal.plan.moves,
            rate,
            watcher,
        );
        let done = select! {
            done = throttle::while_in_use(client, work) => done,
            () = interruption => Err(Error::Interrupted),
        };
        done.map_err(|error| error.with_advice(HOW_TO_GO_ON))
    })
}

/// Cancels the moves in progress, except those of a drain or of healing, and removes their throttle.
/// Returns their number.
pub async fn cancel(client: &Client, operator: &dyn Operator) -> Result<usize, Error> {
    let is_throttle_in_use = throttle::is_in_use(client).await?;
    let brokers = brokers::survey(client).await?;
    let mut under_way = reassignments(client).await?;

    // Healing would start its moves again, with empty copies.
    let of_healing = moves_of_healing(client).await.unwrap_or_default();
    if !of_healing.is_empty() {
        under_way.retain(|begun| !of_healing.contains(&begun.partition.to_string()));
        operator.warn("the moves of healing go on: milena cluster heal --cancel cancels those");
    }
    let cancelled = cancel_moves(client, &brokers, &under_way).await?;

    if is_throttle_in_use {
        operator.warn("another command still runs, and removes its throttle itself");
    } else {
        throttle::remove_leftovers(client).await?;
    }
    Ok(cancelled)
}

/// The names of the partitions that healing is moving. `None` if the controller does not tell.
async fn moves_of_healing(client: &Client) -> Option<Vec<String>> {
    let connection = client.any_connection().await.ok()?;
    let status = healing::status(&connection).await.ok()??;

    let begun = status.moves.iter().filter(|shown| shown.copied.is_some());
    Some(
        begun
            .map(|shown| format!("{}-{}", shown.topic, shown.partition))
            .collect(),
    )
}

/// Removes the throttle of an interrupted run. Returns the rate to set; `None` if a user has set
/// one.
async fn take_over_throttle(
    client: &Client,
    operator: &dyn Operator,
    requested: Option<u64>,
) -> Result<Option<u64>, Error> {
    match throttle::remove_leftovers(client).await? {
        None => Ok(Some(requested.unwrap_or(DEFAULT_RATE))),
        Some(known) if requested.is_some() => Err(known.conflict()),
        Some(known) => {
            operator.warn(&format!("{known}, so the moves use that throttle"));
            Ok(None)
        }
    }
}

/// The size of the largest replica of each partition.
async fn sizes(client: &Client, cluster: &Cluster) -> Result<BTreeMap<TopicPartition, u64>, Error> {
    let mut sizes = BTreeMap::new();
    for &broker in cluster.brokers.keys() {
        let directories = client
            .log_dirs(broker, None)
            .await
            .map_err(|error| Error::at_broker(broker, error))?;

        for (partition, bytes) in directories
            .into_iter()
            .flat_map(|directory| directory.replicas)
        {
            let largest: &mut u64 = sizes.entry(partition).or_default();
            *largest = bytes.max(*largest);
        }
    }
    Ok(sizes)
}

fn as_move(begun: &Reassignment, sizes: &BTreeMap<TopicPartition, u64>) -> PlannedMove {
    let without = |left_out: &[NodeId]| {
        let replicas = begun.replicas.iter().copied();
        replicas.filter(|id| !left_out.contains(id)).collect()
    };
    PlannedMove {
        partition: begun.partition.clone(),
        from: without(&begun.adding),
        to: without(&begun.removing),
        bytes: sizes.get(&begun.partition).copied().unwrap_or(0),
    }
}

/// Cancels the moves in progress, except those that leave a cordoned broker. Returns their number.
async fn cancel_moves(
    client: &Client,
    brokers: &Brokers,
    under_way: &[Reassignment],
) -> Result<usize, Error> {
    let mut cancellations = Vec::new();
    for begun in under_way {
        if !begun
            .removing
            .iter()
            .any(|id| brokers.cordoned.contains(id))
        {
            cancellations.push(Move {
                partition: begun.partition.clone(),
                to: None,
            });
        }
    }

    // A move may have been completed in the meantime.
    let refused = moves::reassign(client, &cancellations).await?;
    let completed = Some(ErrorCode::NoReassignmentInProgress);
    match refused.iter().find(|error| error.code() != completed) {
        Some(error) => Err(Error::Client(error.clone())),
        None => Ok(cancellations.len() - refused.len()),
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, TopicName};

    use super::*;

    /// A balance requests the move again, so a wrong target would keep a replica for good.
    #[test]
    fn a_move_in_progress_keeps_its_origin_and_its_target() {
        let begun = Reassignment {
            partition: TopicPartition {
                topic: TopicName::new("orders").unwrap(),
                partition: PartitionIndex(0),
            },
            replicas: [3, 1, 2].map(NodeId).into(),
            adding: vec![NodeId(3)],
            removing: vec![NodeId(2)],
        };

        let planned = as_move(&begun, &BTreeMap::new());
        assert_eq!(planned.from, [1, 2].map(NodeId));
        assert_eq!(planned.to, [3, 1].map(NodeId));
    }
}
