//! `milena cluster balance`: shows the moves that even out the brokers, makes them, or cancels them.
//! It keeps no state: each run plans from what the cluster says, and so continues an earlier one.

mod execute;
mod report;

use std::collections::BTreeMap;

use clap::Args;
use milena_client::{Client, Cluster, Move, Reassignment};
use milena_host::Host;
use milena_maintenance::{PlannedMove, plan_balance};
use milena_runtime::select;
use milena_terminal::Problem;
use milena_types::{ErrorCode, NodeId, TopicName, TopicPartition};

use self::report::Report;
use super::brokers::{self, Brokers};
use crate::command::moves::{self, led_by_others, placed, reassignments, settled};
use crate::command::{Bootstrap, throttle};

/// The bytes per second if neither `--throttle` nor the cluster has a rate.
const DEFAULT_RATE: u64 = 50_000_000;

/// What a user can do after a run has stopped.
const HOW_TO_GO_ON: &str = "moves that have begun go on under their throttle. Continue with milena \
    cluster balance --execute, or use --cancel; both remove the throttle";

/// The options.
#[derive(Args)]
#[command(after_help = "Examples:
  milena cluster balance
  milena cluster balance --execute --throttle 20000000")]
pub struct Balance {
    /// Make the moves and wait for them, instead of only showing them
    #[arg(long)]
    execute: bool,
    /// Copy at most this many bytes per second from and to each broker [default: 50000000]
    #[arg(
        long,
        value_name = "BYTES",
        requires = "execute",
        value_parser = clap::value_parser!(u64).range(1..=i64::MAX as u64)
    )]
    throttle: Option<u64>,
    /// Cancel the moves in progress, except those of a drain, and remove their throttle
    #[arg(long, conflicts_with = "execute")]
    cancel: bool,
    /// Print JSON, one object on each line
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Runs the command.
pub async fn run(host: &Host, options: Balance) -> Result<(), Problem> {
    let client = &options.bootstrap.client(&host.runtime()).await?;
    let report = Report {
        as_json: options.json,
    };

    let changes_cluster = options.execute || options.cancel;
    let is_throttle_in_use = changes_cluster && throttle::is_in_use(client).await?;
    if is_throttle_in_use && options.execute {
        return Err(
            "another command is moving partitions under its throttle: wait until it has \
                    ended, or stop it"
                .to_owned(),
        );
    }

    let brokers = brokers::survey(client).await?;
    let under_way = reassignments(client).await?;
    let cluster = client
        .list_topics()
        .await
        .map_err(|error| error.to_string())?;
    let topics: Vec<TopicName> = cluster.topics.keys().cloned().collect();

    if options.cancel {
        let cancelled = cancel(client, &brokers, &under_way).await?;
        if is_throttle_in_use {
            milena_terminal::output::problem(
                "another command still runs, and removes its throttle itself",
            );
        } else {
            throttle::remove_leftovers(client, &topics).await?;
        }
        report.cancelled(cancelled);
        return Ok(());
    }

    // The plan starts where the moves in progress end.
    let sizes = sizes(client, &cluster).await?;
    let cluster = settled(cluster, &under_way);
    let plan = plan_balance(&brokers.all, &placed(&cluster, &sizes));

    let is_open = |id| {
        brokers
            .all
            .iter()
            .any(|broker| broker.id == id && broker.is_open)
    };
    let elections = led_by_others(&cluster, is_open).len();
    report.plan(&brokers, &plan, under_way.len(), elections);

    if !options.execute {
        if !plan.moves.is_empty() || elections > 0 {
            report.preview_ends();
        }
        return Ok(());
    }

    // This comes first, so that a refusal leaves the moves in progress under their throttle.
    let earlier = Vec::from_iter(under_way.iter().map(|begun| as_move(begun, &sizes)));
    execute::check_receivers(client, &earlier)
        .await
        .map_err(|problem| format!("{problem}; {HOW_TO_GO_ON}"))?;

    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;
    let rate = take_over_throttle(client, &topics, options.throttle).await?;

    let work = execute::run(client, earlier, plan.moves, rate, report);
    let done = select! {
        done = throttle::while_in_use(client, work) => done,
        _ = signals.next() => Err("interrupted".to_owned()),
    };
    done.map_err(|problem| format!("{problem}; {HOW_TO_GO_ON}"))
}

/// Removes the throttle of an interrupted run. Returns the rate to set; `None` if a user has set
/// one.
async fn take_over_throttle(
    client: &Client,
    topics: &[TopicName],
    requested: Option<u64>,
) -> Result<Option<u64>, Problem> {
    match throttle::remove_leftovers(client, topics).await? {
        None => Ok(Some(requested.unwrap_or(DEFAULT_RATE))),
        Some(known) if requested.is_some() => Err(known.conflict()),
        Some(known) => {
            milena_terminal::output::problem(format_args!(
                "{known}, so the moves use that throttle"
            ));
            Ok(None)
        }
    }
}

/// The size of the largest replica of each partition.
async fn sizes(
    client: &Client,
    cluster: &Cluster,
) -> Result<BTreeMap<TopicPartition, u64>, Problem> {
    let mut sizes = BTreeMap::new();
    for &broker in cluster.brokers.keys() {
        let directories = client
            .log_dirs(broker, None)
            .await
            .map_err(|error| format!("broker {broker}: {error}"))?;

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
async fn cancel(
    client: &Client,
    brokers: &Brokers,
    under_way: &[Reassignment],
) -> Result<usize, Problem> {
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
        Some(error) => Err(error.to_string()),
        None => Ok(cancellations.len() - refused.len()),
    }
}
