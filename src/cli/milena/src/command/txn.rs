//! `milena txn`: lists, describes and aborts transactions, and finds hanging ones.

use std::time::Duration;

use clap::{Args, Subcommand};
use milena_client::{
    Client, HangingTransaction, TransactionDescription, TransactionFilter, TransactionListing,
    TransactionState,
};
use milena_runtime::Runtime;
use milena_terminal::input::time::{parse_duration, show_time};
use milena_terminal::{Problem, output};
use milena_types::{ErrorCode, Offset, TopicPartition};
use serde_json::{Value, json};

use super::Bootstrap;
use super::dry_run::DryRun;
use super::group::partition_json;
use super::group::scope::{self, Scope};

/// List, describe and abort transactions; find hanging ones.
#[derive(Args)]
pub struct Txn {
    #[command(subcommand)]
    action: Action,
}

#[derive(Args)]
struct Common {
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

#[derive(Subcommand)]
enum Action {
    /// List transactional ids
    #[command(after_help = "Examples:
  milena txn list
  milena txn list --state ongoing --older-than 5m")]
    List {
        /// Only ids in these states, separated by commas: empty, ongoing, preparecommit,
        /// completeabort, …
        #[arg(long, value_name = "STATES", value_delimiter = ',')]
        state: Vec<TransactionState>,
        /// Only ids whose latest transaction began longer ago, for example 30s or 1h
        #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
        older_than: Option<Duration>,
        /// Only ids that this regular expression matches as a whole
        #[arg(long, value_name = "REGEX")]
        matching: Option<String>,
        #[command(flatten)]
        common: Common,
    },
    /// Show the producer, the timeout and the partitions of transactions
    #[command(after_help = "Example:\n  milena txn describe billing-1")]
    Describe {
        /// The transactional ids
        #[arg(required = true)]
        ids: Vec<String>,
        #[command(flatten)]
        common: Common,
    },
    /// Abort an open transaction and fence its producer, or abort a hanging transaction in one
    /// partition
    #[command(after_help = "Examples:
  milena txn abort billing-1
  milena txn abort --topic orders:2 --start-offset 1550     as find-hanging shows it")]
    Abort {
        /// The transactional id
        #[arg(required_unless_present = "topic", conflicts_with_all = ["topic", "start_offset"])]
        id: Option<String>,
        /// The partition of a hanging transaction
        #[arg(long, value_name = "TOPIC:PARTITION", requires = "start_offset")]
        topic: Option<Scope>,
        /// The offset at which the hanging transaction starts
        #[arg(long, value_name = "OFFSET", requires = "topic")]
        start_offset: Option<i64>,
        #[command(flatten)]
        dry_run: DryRun,
        #[command(flatten)]
        common: Common,
    },
    /// Find transactions that are open in a partition, although no coordinator will end them
    #[command(after_help = "Examples:
  milena txn find-hanging
  milena txn find-hanging --topic orders --older-than 15m")]
    FindHanging {
        /// Search only this topic, or some partitions: orders, orders:0,1; may be given several
        /// times
        #[arg(long, value_name = "TOPIC")]
        topic: Vec<Scope>,
        /// Only transactions whose last record is older, for example 30s or 1h
        #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
        older_than: Option<Duration>,
        #[command(flatten)]
        common: Common,
    },
}

/// Runs the selected action.
pub async fn run(runtime: &Runtime, txn: Txn) -> Result<(), Problem> {
    let (Action::List { common, .. }
    | Action::Describe { common, .. }
    | Action::Abort { common, .. }
    | Action::FindHanging { common, .. }) = &txn.action;
    let client = &common.bootstrap.client(runtime).await?;
    let json = common.json;

    match txn.action {
        Action::List {
            state,
            older_than,
            matching,
            ..
        } => {
            let mut filter = TransactionFilter::default();
            filter.states = state;
            filter.older_than = older_than;
            filter.pattern = matching;

            let all = client
                .list_transactions(&filter)
                .await
                .map_err(|error| error.to_string())?;
            print_list(&all, json);
        }
        Action::Describe { ids, .. } => {
            let mut all = Vec::new();
            for id in &ids {
                all.push(describe(client, id).await?);
            }
            print_descriptions(&all, json);
        }
        Action::Abort {
            dry_run,
            topic: Some(topic),
            start_offset: Some(start),
            ..
        } => {
            abort_hanging(client, topic, Offset(start), dry_run, json).await?;
        }
        Action::Abort { dry_run, id, .. } => {
            abort(client, &id.unwrap_or_default(), dry_run, json).await?
        }
        Action::FindHanging {
            topic, older_than, ..
        } => {
            let all = find_hanging(client, &topic, older_than.unwrap_or_default()).await?;
            print_hanging(&all, json);
        }
    }

    Ok(())
}

async fn describe(client: &Client, id: &str) -> Result<TransactionDescription, Problem> {
    client
        .describe_transaction(id)
        .await
        .map_err(|error| match error.code() {
            Some(ErrorCode::TransactionalIdNotFound) => {
                format!("there is no transactional id {id:?}")
            }
            _ => error.to_string(),
        })
}

async fn abort(client: &Client, id: &str, dry_run: DryRun, json: bool) -> Result<(), Problem> {
    let open = describe(client, id).await?;
    if open.state != TransactionState::Ongoing {
        return Err(format!(
            "{id:?} has no open transaction: its state is {}",
            open.state
        ));
    }

    if !dry_run.is_on {
        client
            .fence_producer(id)
            .await
            .map_err(|error| error.to_string())?;
    }

    if json {
        output::line(json!({ "transactional_id": id, "producer_id": open.producer_id.get() }))
    } else if dry_run.is_on {
        let partitions = scope::show(&open.partitions);
        output::line(format!(
            "would abort the transaction of {id:?} in {partitions}"
        ))
    } else {
        // the producer may have committed in the meantime
        output::line(format!(
            "fenced the producer of {id:?}, and aborted what it had not committed"
        ))
    };

    Ok(())
}

async fn find_hanging(
    client: &Client,
    scopes: &[Scope],
    older_than: Duration,
) -> Result<Vec<HangingTransaction>, Problem> {
    let mut partitions = scope::partitions(client, scopes).await?;
    if scopes.is_empty() {
        let cluster = client
            .list_topics()
            .await
            .map_err(|error| error.to_string())?;
        for (topic, info) in cluster.topics {
            partitions.extend(info.partitions.into_keys().map(|partition| TopicPartition {
                topic: topic.clone(),
                partition,
            }));
        }
    }

    client
        .find_hanging_transactions(&partitions, older_than)
        .await
        .map_err(|error| error.to_string())
}

async fn abort_hanging(
    client: &Client,
    scope: Scope,
    start: Offset,
    dry_run: DryRun,
    json: bool,
) -> Result<(), Problem> {
    let scopes = [scope];
    let partitions = scope::partitions(client, &scopes).await?;
    let shown = scope::show(&partitions);
    if partitions.len() != 1 {
        return Err(format!("--topic must name one partition, not {shown}"));
    }

    let all = find_hanging(client, &scopes, Duration::ZERO).await?;

    // a marker in one partition would tear a transaction that its producer commits later
    let Some(hanging) = all.iter().find(|hanging| hanging.start == start) else {
        return Err(format!(
            "no hanging transaction starts at offset {start} of {shown}; to abort one that its \
             coordinator knows, give its transactional id"
        ));
    };
    if !dry_run.is_on {
        client
            .abort_hanging_transaction(hanging)
            .await
            .map_err(|error| error.to_string())?;
    }

    if json {
        output::line(hanging_json(hanging))
    } else {
        let aborted = if dry_run.is_on {
            "would abort"
        } else {
            "aborted"
        };
        output::line(format!(
            "{aborted} the transaction at offset {start} of {shown}"
        ))
    };

    Ok(())
}

fn print_list(all: &[TransactionListing], json: bool) {
    if json {
        output::json_array(all.iter().map(|transaction| {
            json!({
                "transactional_id": transaction.id,
                "state": transaction.state.name(),
                "producer_id": transaction.producer_id.get(),
                "coordinator": transaction.coordinator.get(),
            })
        }));
        return;
    }

    let mut rows = Vec::new();
    for transaction in all {
        rows.push(vec![
            transaction.id.clone(),
            transaction.state.to_string(),
            transaction.producer_id.to_string(),
            transaction.coordinator.to_string(),
        ]);
    }
    output::table(&["ID", "STATE", "PRODUCER", "COORDINATOR"], &rows);
}

fn print_descriptions(all: &[TransactionDescription], json: bool) {
    if json {
        output::json_array(all.iter().map(|transaction| {
            let partitions: Value = transaction.partitions.iter().map(partition_json).collect();
            json!({
                "transactional_id": transaction.id,
                "state": transaction.state.name(),
                "producer_id": transaction.producer_id.get(),
                "producer_epoch": transaction.producer_epoch.get(),
                "coordinator": transaction.coordinator.get(),
                "timeout_ms": transaction.timeout.as_millis() as u64,
                "start_timestamp": transaction.started.map(|time| time.get()),
                "partitions": partitions,
            })
        }));
        return;
    }

    let heading = [
        "ID",
        "STATE",
        "PRODUCER",
        "EPOCH",
        "COORDINATOR",
        "TIMEOUT",
        "STARTED",
        "PARTITIONS",
    ];
    let mut rows = Vec::new();
    for transaction in all {
        rows.push(vec![
            transaction.id.clone(),
            transaction.state.to_string(),
            transaction.producer_id.to_string(),
            transaction.producer_epoch.to_string(),
            transaction.coordinator.to_string(),
            format!("{:?}", transaction.timeout),
            transaction.started.map_or("-".to_owned(), show_time),
            scope::show(&transaction.partitions),
        ]);
    }
    output::table(&heading, &rows);
}

fn hanging_json(hanging: &HangingTransaction) -> Value {
    let HangingTransaction {
        partition,
        start,
        producer,
        ..
    } = hanging;
    json!({
        "topic": partition.topic.as_str(),
        "partition": partition.partition.get(),
        "start_offset": start.get(),
        "producer_id": producer.id.get(),
        "producer_epoch": producer.epoch.get(),
        "last_timestamp": producer.last_timestamp.get(),
    })
}

fn print_hanging(all: &[HangingTransaction], json: bool) {
    if json {
        output::json_array(all.iter().map(hanging_json));
        return;
    }

    let heading = [
        "PARTITION",
        "START-OFFSET",
        "PRODUCER",
        "EPOCH",
        "LAST-RECORD",
    ];
    let mut rows = Vec::new();
    for hanging in all {
        rows.push(vec![
            scope::show([&hanging.partition]),
            hanging.start.to_string(),
            hanging.producer.id.to_string(),
            hanging.producer.epoch.to_string(),
            show_time(hanging.producer.last_timestamp),
        ]);
    }
    output::table(&heading, &rows);
}
