//! The moves of replicas between the log directories of their brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_broker_admin::disks;
use milena_client::Client;
use milena_terminal::output;
use milena_types::{ErrorCode, NodeId};

use super::assignment::{Assignment, Replica};
use super::stop::Stop;
use crate::command::contact;
use crate::command::kafka::failure::{Outcome, check};
use crate::command::kafka::java::{join, plural};
use crate::command::kafka::json_file;

/// The directories of the replicas of some brokers.
#[derive(Default)]
struct Locations {
    current: BTreeMap<Replica, String>,
    /// Where replicas are being copied to.
    future: BTreeMap<Replica, String>,
}

/// Adds the directories of the replicas on live brokers.
pub async fn add_current(client: &Client, assignment: &mut Assignment) -> Outcome {
    let live = client.describe_cluster().await?.brokers;
    let mut brokers = assignment.brokers();
    brokers.retain(|broker| live.contains_key(broker));

    assignment.directories = locate(client, brokers).await?.current;
    Ok(())
}

/// A broker refuses a move until it knows that it gets the replica, so this tries for `timeout`.
pub async fn start(
    client: &Client,
    targets: &BTreeMap<Replica, String>,
    timeout: Duration,
) -> Result<(), Stop> {
    let runtime = client.runtime();
    let deadline = runtime.clock.now().after(timeout);

    let mut waiting = Vec::from_iter(targets.keys());
    loop {
        for replica in std::mem::take(&mut waiting) {
            let Replica { broker, partition } = replica;
            let path = &targets[replica];
            match start_one(client, replica, path).await {
                Ok(()) => {
                    output::line(format_args!(
                        "Successfully started moving log directory to {path} for replica \
                         {partition} with broker {broker} "
                    ));
                }
                Err(failure) if failure.code == Some(ErrorCode::ReplicaNotAvailable) => {
                    waiting.push(replica)
                }
                Err(failure) => {
                    output::progress(failure);
                    return Err(format!("Failed to alter dir for {replica}").into());
                }
            }
        }

        if waiting.is_empty() {
            return Ok(());
        }
        if runtime.clock.now() >= deadline {
            return Err(Stop::Refused(format!(
                "Timed out before log directory {} could be started for: {}",
                plural("move", waiting.len()),
                join(&waiting, ",")
            )));
        }
        runtime.sleep(contact::PAUSE).await;
    }
}

/// A move is cancelled by a move to the directory in which the replica is.
pub async fn cancel(client: &Client, target: &Assignment, timeout: Duration) -> Result<(), Stop> {
    let Locations {
        mut current,
        future,
    } = locate(client, target.brokers_with_directories()).await?;
    current.retain(|replica, _| {
        target.directories.contains_key(replica) && future.contains_key(replica)
    });

    if current.is_empty() {
        // Kafka's tool does not end this line either.
        output::bytes(&[b"None of the specified partition moves are active."]);
    }
    start(client, &current, timeout).await
}

/// Prints the state of each move, and returns whether all have ended.
pub async fn verify(client: &Client, target: &Assignment) -> Outcome<bool> {
    let locations = locate(client, target.brokers_with_directories()).await?;

    let mut have_ended = true;
    let mut lines = Vec::new();
    for (replica, wanted) in &target.directories {
        let Replica { broker, partition } = replica;
        let current = locations.current.get(replica);
        let future = locations.future.get(replica);
        have_ended &= current.is_some() && future.is_none();

        lines.push(match (current, future) {
            (None, _) => format!(
                "Partition {partition} is not found in any live log dir on broker {broker}. There \
                 is likely an offline log directory on the broker."
            ),
            (Some(current), None) if current == wanted => {
                format!("Reassignment of replica {replica} completed successfully.")
            }
            (Some(current), None) => format!(
                "Partition {partition} on broker {broker} is not being moved from log dir \
                 {current} to {wanted}."
            ),
            (_, Some(future)) if future == wanted => {
                format!("Reassignment of replica {replica} is still in progress.")
            }
            (_, Some(future)) => format!(
                "Partition {partition} on broker {broker} is being moved to log dir {future} \
                 instead of {wanted}."
            ),
        });
    }

    output::line(lines.join("\n"));
    Ok(have_ended)
}

async fn start_one(client: &Client, replica: &Replica, path: &str) -> Outcome {
    let response = disks::submit(client, replica.broker, &[&replica.partition], path).await?;
    let result = response
        .results
        .first()
        .and_then(|topic| topic.partitions.first());
    check(
        result.ok_or("the broker's answer is empty")?.error_code,
        None,
    )
}

async fn locate(client: &Client, brokers: BTreeSet<NodeId>) -> Outcome<Locations> {
    let mut locations = Locations::default();
    for broker in brokers {
        for directory in disks::describe(client, broker).await? {
            for topic in &directory.topics {
                for copy in &topic.partitions {
                    let partition = json_file::partition(&topic.name, copy.partition_index)?;
                    let paths = if copy.is_future_key {
                        &mut locations.future
                    } else {
                        &mut locations.current
                    };
                    paths.insert(Replica { broker, partition }, directory.log_dir.to_string());
                }
            }
        }
    }
    Ok(locations)
}
