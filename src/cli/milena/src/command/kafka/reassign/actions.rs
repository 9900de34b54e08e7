//! Lists, starts, verifies and cancels moves.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use milena_broker_admin::moves::{PARTITIONS_PER_REQUEST, partition_in};
use milena_client::Client;
use milena_terminal::output;
use milena_types::{ErrorCode, NodeId, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};

use super::assignment::Assignment;
use super::stop::Stop;
use super::{directories, throttles};
use crate::command::kafka::failure::{Failure, Outcome, check};
use crate::command::kafka::java::{join, plural};
use crate::command::kafka::json_file;
use crate::command::kafka::session::Session;

const OTHERS_ARE_MOVING: &str = "Cannot execute because there is an existing partition \
    assignment.  Use --additional to override this and create a new partition assignment in \
    addition to the existing one. The --additional flag can also be used to change the throttle \
    by resubmitting the current reassignment.";

#[derive(Args)]
#[group(conflicts_with_all = ["generate", "verify", "cancel", "list"])]
pub struct Execution {
    /// Start although other moves are in progress, or change their throttle
    #[arg(long)]
    additional: bool,
    /// The most bytes per second from and to each broker, until --verify removes the limit
    #[arg(long, value_name = "BYTES")]
    throttle: Option<i64>,
    /// The same between the log directories of a broker
    #[arg(long, value_name = "BYTES")]
    replica_alter_log_dirs_throttle: Option<i64>,
    /// Refuse a move that changes the number of replicas
    #[arg(long)]
    disallow_replication_factor_change: bool,
}

pub async fn list(client: &Client) -> Outcome {
    let mut under_way = client.reassignments().await?;
    under_way.sort_by(|left, right| left.partition.cmp(&right.partition));

    output::line(if under_way.is_empty() {
        "No partition reassignments found."
    } else {
        "Current partition reassignments:"
    });
    for moving in under_way {
        let mut line = format!("{}:", moving.partition);
        for (name, brokers) in [
            ("replicas", moving.replicas),
            ("adding", moving.adding),
            ("removing", moving.removing),
        ] {
            if !brokers.is_empty() {
                line += &format!(" {name}: {}.", join(brokers, ","));
            }
        }
        output::line(line);
    }
    Ok(())
}

pub async fn execute(
    session: &Session,
    target: &Assignment,
    options: &Execution,
    timeout: Duration,
) -> Result<(), Stop> {
    let client = &session.client;
    target.check()?;
    let under_way = client.reassignments().await?;
    if !under_way.is_empty() && !options.additional {
        return Err(Stop::Refused(OTHERS_ARE_MOVING.to_owned()));
    }

    let current = starting_point(client, target).await?;
    output::line("Current partition replica assignment\n");
    output::line(current.to_json());
    output::line("\nSave this to use as the --reassignment-json-file option during rollback");

    // A negative rate means no limit.
    let broker_rate = options.throttle.filter(|rate| *rate >= 0);
    let directory_rate = options
        .replica_alter_log_dirs_throttle
        .filter(|rate| *rate >= 0);
    if broker_rate.is_some() || directory_rate.is_some() {
        output::line(
            "Warning: You must run --verify periodically, until the reassignment completes, to \
             ensure the throttle is removed.",
        );
    }
    if let Some(rate) = broker_rate {
        throttles::limit_brokers(client, &under_way, &current, target, rate).await?;
    }
    if let Some(rate) = directory_rate {
        throttles::limit_directories(client, target, rate).await?;
    }

    let moves = target
        .replicas
        .iter()
        .map(|(partition, to)| to_wire(partition, Some(to.as_slice())));
    let refused = submit(
        session,
        moves.collect(),
        !options.disallow_replication_factor_change,
    )
    .await?;
    if !refused.is_empty() {
        let lines = refused.join("\n");
        return Err(Stop::Refused(format!(
            "Error reassigning partition(s):\n{lines}"
        )));
    }
    output::line(format_args!(
        "Successfully started partition {} for {}",
        plural("reassignment", target.replicas.len()),
        join(target.replicas.keys(), ",")
    ));

    directories::start(client, &target.directories, timeout).await
}

/// Returns whether no move needs a throttle any more, including moves that `target` does not name.
pub async fn verify(session: &Session, target: &Assignment) -> Outcome<bool> {
    let client = &session.client;
    let under_way = moving_partitions(client).await?;
    // The controller knows of the end of a move before the broker that describes the replicas.
    session.settle().await;
    let cluster = client.list_topics().await?;

    output::line("Status of partition reassignment:");
    for (partition, wanted) in &target.replicas {
        let replicas = partition_in(&cluster, partition).map(|info| &info.replicas);
        output::line(if under_way.contains(partition) {
            format!("Reassignment of partition {partition} is still in progress.")
        } else if replicas == Some(wanted) {
            format!("Reassignment of partition {partition} is completed.")
        } else {
            format!(
                "There is no active reassignment of partition {partition}, but replica set is {} \
                 rather than {}.",
                join(replicas.into_iter().flatten(), ","),
                join(wanted, ",")
            )
        });
    }

    Ok(directories::verify(client, target).await? && under_way.is_empty())
}

pub async fn cancel(session: &Session, target: &Assignment, timeout: Duration) -> Result<(), Stop> {
    let mut active = moving_partitions(&session.client).await?;
    active.retain(|partition| target.replicas.contains_key(partition));

    let moves = active.iter().map(|partition| to_wire(partition, None));
    let refused = submit(session, moves.collect(), true).await?;
    if !refused.is_empty() {
        return Err(Stop::Refused(format!(
            "Error cancelling partition {} for:\n{}",
            plural("reassignment", refused.len()),
            refused.join("\n")
        )));
    }

    if active.is_empty() {
        output::line("None of the specified partition reassignments are active.");
    } else {
        output::line(format_args!(
            "Successfully cancelled partition {} for: {}",
            plural("reassignment", active.len()),
            join(&active, ",")
        ));
    }
    directories::cancel(&session.client, target, timeout).await
}

/// Where the partitions of `target` are now. Fails unless they exist, and its brokers are live.
async fn starting_point(client: &Client, target: &Assignment) -> Outcome<Assignment> {
    let live = client.describe_cluster().await?.brokers;
    if let Some(unknown) = target.brokers().iter().find(|id| !live.contains_key(*id)) {
        return Err(format!("Unknown broker id {unknown}").into());
    }

    let mut current = Assignment::of_topics(client, target.topics()).await?;
    current
        .replicas
        .retain(|partition, _| target.replicas.contains_key(partition));
    if current.replicas.len() < target.replicas.len() {
        let missing = target
            .replicas
            .keys()
            .filter(|wanted| !current.replicas.contains_key(*wanted));
        let message = format!("Unable to find partition: {}", join(missing, ", "));
        return Err(Failure::refused(
            ErrorCode::UnknownTopicOrPartition,
            Some(message),
        ));
    }

    directories::add_current(client, &mut current).await?;
    Ok(current)
}

async fn moving_partitions(client: &Client) -> Outcome<BTreeSet<TopicPartition>> {
    let under_way = client.reassignments().await?;
    Ok(under_way
        .into_iter()
        .map(|moving| moving.partition)
        .collect())
}

/// Returns a line for each move that was refused.
async fn submit(
    session: &Session,
    moves: Vec<ReassignableTopic>,
    allow_replication_factor_change: bool,
) -> Outcome<Vec<String>> {
    let mut refused = BTreeMap::new();
    for moves in moves.chunks(PARTITIONS_PER_REQUEST) {
        let request = AlterPartitionReassignmentsRequest {
            allow_replication_factor_change,
            topics: moves.to_vec(),
            ..Default::default()
        };
        let response = session.ask(&request).await?;
        check(response.error_code, response.error_message.as_ref())?;

        for topic in &response.responses {
            for result in &topic.partitions {
                if let Err(failure) = check(result.error_code, result.error_message.as_ref()) {
                    let partition = json_file::partition(&topic.name, result.partition_index)?;
                    let line = format!("{partition}: {}", failure.message);
                    refused.insert(partition, line);
                }
            }
        }
    }
    Ok(refused.into_values().collect())
}

fn to_wire(partition: &TopicPartition, to: Option<&[NodeId]>) -> ReassignableTopic {
    ReassignableTopic {
        name: Str::from(&partition.topic),
        partitions: vec![ReassignablePartition {
            partition_index: partition.partition.get(),
            replicas: to.map(|brokers| brokers.iter().map(|broker| broker.get()).collect()),
            ..Default::default()
        }],
        ..Default::default()
    }
}
