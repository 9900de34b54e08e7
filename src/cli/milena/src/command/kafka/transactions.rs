//! `kafka-transactions`.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use milena_client::{Client, ProducerState, TransactionFilter};
use milena_runtime::Runtime;
use milena_types::{
    NodeId, Offset, PartitionIndex, ProducerEpoch, ProducerId, Timestamp, TopicName, TopicPartition,
};

use super::failure::Outcome;
use super::java::join;
use super::session::{Brokers, PATIENCE};
use super::table::Table;
use super::table::Width::Fitted;

const MINUTE_MS: i64 = 60_000;

/// Lists, describes and aborts transactions, and finds hanging ones.
#[derive(Args)]
pub struct Transactions {
    #[command(flatten)]
    brokers: Brokers,
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// List the transactional ids
    List {
        /// Only ids whose latest transaction began longer ago; all if it is negative
        #[arg(long, value_name = "MS", allow_negative_numbers = true)]
        duration_filter: Option<i64>,
        /// Only ids that this regular expression matches as a whole
        #[arg(long, value_name = "PATTERN")]
        transactional_id_pattern: Option<String>,
    },
    /// Show the latest transaction of a transactional id
    Describe {
        /// The transactional id
        #[arg(long, value_name = "ID")]
        transactional_id: String,
    },
    /// Show the producers of a partition
    DescribeProducers {
        #[command(flatten)]
        partition: Partition,
        /// The replica to ask [default: the leader]
        #[arg(long, value_name = "ID")]
        broker_id: Option<i32>,
    },
    /// Abort a hanging transaction in one partition
    Abort(Abort),
    /// Find transactions that are open in a partition, although no coordinator will end them
    FindHanging(Search),
    /// Fence the producer of a transactional id, and abort its transaction in all partitions
    #[command(name = "forceTerminateTransaction")]
    ForceTerminate {
        /// The transactional id
        #[arg(long = "transactionalId", value_name = "ID")]
        transactional_id: String,
    },
}

#[derive(Args)]
struct Partition {
    /// The topic
    #[arg(long, value_parser = parse_topic)]
    topic: TopicName,
    /// The partition
    #[arg(long)]
    partition: i32,
}

impl Partition {
    fn get(&self) -> TopicPartition {
        TopicPartition {
            topic: self.topic.clone(),
            partition: PartitionIndex(self.partition),
        }
    }
}

#[derive(Args)]
struct Abort {
    #[command(flatten)]
    partition: Partition,
    /// The offset at which the transaction starts
    #[arg(long, value_name = "OFFSET")]
    start_offset: Option<i64>,
    /// The producer, in place of --start-offset
    #[arg(long, value_name = "ID")]
    producer_id: Option<i64>,
    /// The epoch of that producer
    #[arg(long, value_name = "EPOCH")]
    producer_epoch: Option<i16>,
    /// The epoch of its coordinator
    #[arg(long, value_name = "EPOCH", allow_negative_numbers = true)]
    coordinator_epoch: Option<i32>,
}

#[derive(Args)]
#[command(group(ArgGroup::new("scope").required(true).multiple(true)))]
struct Search {
    /// Search the partitions that have a replica on this broker
    #[arg(long, group = "scope", value_name = "ID")]
    broker_id: Option<i32>,
    /// Search this topic
    #[arg(long, group = "scope", value_parser = parse_topic)]
    topic: Option<TopicName>,
    /// Search only this partition of the topic
    #[arg(long, requires = "topic")]
    partition: Option<i32>,
    /// Only transactions whose last record is older
    #[arg(long, value_name = "MINUTES", default_value_t = 15)]
    max_transaction_timeout: u32,
}

fn parse_topic(text: &str) -> Result<TopicName, String> {
    TopicName::new(text).map_err(|error| error.to_string())
}

pub async fn run(runtime: &Runtime, options: Transactions) -> Outcome {
    let client = &options.brokers.connect(runtime, PATIENCE).await?.client;
    match options.action {
        Action::List {
            duration_filter,
            transactional_id_pattern,
        } => {
            let millis = duration_filter.and_then(|millis| u64::try_from(millis).ok());
            let mut filter = TransactionFilter::default();
            filter.older_than = millis.map(Duration::from_millis);
            filter.pattern = transactional_id_pattern.filter(|pattern| !pattern.is_empty());
            list(client, &filter).await
        }
        Action::Describe { transactional_id } => describe(client, &transactional_id).await,
        Action::DescribeProducers {
            partition,
            broker_id,
        } => {
            print_producers(&producers(client, partition.get(), broker_id.map(NodeId)).await?);
            Ok(())
        }
        Action::Abort(options) => abort(client, &options).await,
        Action::FindHanging(search) => find_hanging(client, &search).await,
        Action::ForceTerminate { transactional_id } => {
            Ok(client.fence_producer(&transactional_id).await?)
        }
    }
}

async fn list(client: &Client, filter: &TransactionFilter) -> Outcome {
    let mut rows = client.list_transactions(filter).await?;
    rows.sort_by_key(|row| row.coordinator);

    let mut table = Table::new(&rows);
    table.column("TransactionalId", Fitted, |row| &row.id);
    table.column("Coordinator", Fitted, |row| row.coordinator);
    table.column("ProducerId", Fitted, |row| row.producer_id);
    table.column("TransactionState", Fitted, |row| row.state);
    table.print_with("\t", "\t");
    Ok(())
}

async fn describe(client: &Client, id: &str) -> Outcome {
    let rows = [client.describe_transaction(id).await?];

    let mut table = Table::new(&rows);
    table.column("CoordinatorId", Fitted, |row| row.coordinator);
    table.column("TransactionalId", Fitted, |row| &row.id);
    table.column("ProducerId", Fitted, |row| row.producer_id);
    table.column("ProducerEpoch", Fitted, |row| row.producer_epoch);
    table.column("TransactionState", Fitted, |row| row.state);
    table.column("TransactionTimeoutMs", Fitted, |row| {
        row.timeout.as_millis()
    });
    table.column("CurrentTransactionStartTimeMs", Fitted, |row| {
        or_none(row.started.map(|time| time.get()))
    });
    table.column("TransactionDurationMs", Fitted, |row| {
        or_none(row.started.map(|time| millis_since(client, time)))
    });
    table.column("TopicPartitions", Fitted, |row| join(&row.partitions, ","));
    table.print_with("\t", "\t");
    Ok(())
}

async fn producers(
    client: &Client,
    partition: TopicPartition,
    broker: Option<NodeId>,
) -> Outcome<Vec<ProducerState>> {
    let partitions = BTreeSet::from([partition]);
    let found = client.describe_producers_at(broker, &partitions).await?;
    Ok(found.into_values().flatten().collect())
}

fn print_producers(rows: &[ProducerState]) {
    let mut table = Table::new(rows);
    table.column("ProducerId", Fitted, |row| row.id);
    table.column("ProducerEpoch", Fitted, |row| row.epoch);
    table.column("LatestCoordinatorEpoch", Fitted, |row| {
        row.coordinator_epoch
    });
    table.column("LastSequence", Fitted, |row| row.last_sequence.get());
    table.column("LastTimestamp", Fitted, |row| row.last_timestamp.get());
    table.column("CurrentTransactionStartOffset", Fitted, |row| {
        or_none(row.transaction_start)
    });
    table.print_with("\t", "\t");
}

/// Like Kafka's tool, and unlike `milena txn abort`, this does not check that the transaction hangs.
async fn abort(client: &Client, options: &Abort) -> Outcome {
    let partition = options.partition.get();
    let (producer, epoch, coordinator_epoch) = match *options {
        Abort {
            start_offset: Some(start),
            ..
        } => {
            let all = producers(client, partition.clone(), None).await?;
            let found = all
                .iter()
                .find(|producer| producer.transaction_start == Some(Offset(start)));
            let open = found.ok_or_else(|| {
                format!("no open transaction starts at offset {start} of {partition}")
            })?;
            (open.id, open.epoch, open.coordinator_epoch)
        }
        Abort {
            producer_id: Some(id),
            producer_epoch: Some(epoch),
            coordinator_epoch: Some(coordinator_epoch),
            ..
        } => (ProducerId(id), ProducerEpoch(epoch), coordinator_epoch),
        _ => {
            let needs =
                "--start-offset, or --producer-id, --producer-epoch and --coordinator-epoch";
            return Err(format!("abort needs {needs}").into());
        }
    };

    Ok(client
        .write_abort_marker(&partition, producer, epoch, coordinator_epoch)
        .await?)
}

async fn find_hanging(client: &Client, search: &Search) -> Outcome {
    let partitions = partitions_to_search(client, search).await?;
    let older_than = Duration::from_secs(60) * search.max_transaction_timeout;
    let rows = client
        .find_hanging_transactions(&partitions, older_than)
        .await?;

    let mut table = Table::new(&rows);
    table.column("Topic", Fitted, |row| &row.partition.topic);
    table.column("Partition", Fitted, |row| row.partition.partition);
    table.column("ProducerId", Fitted, |row| row.producer.id);
    table.column("ProducerEpoch", Fitted, |row| row.producer.epoch);
    table.column("CoordinatorEpoch", Fitted, |row| {
        row.producer.coordinator_epoch
    });
    table.column("StartOffset", Fitted, |row| row.start);
    table.column("LastTimestamp", Fitted, |row| {
        row.producer.last_timestamp.get()
    });
    table.column("Duration(min)", Fitted, |row| {
        millis_since(client, row.producer.last_timestamp) / MINUTE_MS
    });
    table.print_with("\t", "\t");
    Ok(())
}

async fn partitions_to_search(
    client: &Client,
    search: &Search,
) -> Outcome<BTreeSet<TopicPartition>> {
    let cluster = match &search.topic {
        Some(topic) => client.describe_topics(std::slice::from_ref(topic)).await?,
        None => client.list_topics().await?,
    };

    let mut partitions = BTreeSet::new();
    let mut exists = false;
    for (topic, info) in cluster.topics {
        for (partition, state) in info.partitions {
            if search
                .partition
                .is_some_and(|wanted| wanted != partition.get())
            {
                continue;
            }

            exists = true;
            if search
                .broker_id
                .is_none_or(|id| state.replicas.contains(&NodeId(id)))
            {
                partitions.insert(TopicPartition {
                    topic: topic.clone(),
                    partition,
                });
            }
        }
    }

    // An empty table would say that nothing hangs.
    match &search.topic {
        Some(topic) if !exists => Err(format!("{topic} or its partition does not exist").into()),
        _ => Ok(partitions),
    }
}

fn millis_since(client: &Client, time: Timestamp) -> i64 {
    client
        .runtime()
        .clock
        .wall()
        .get()
        .saturating_sub(time.get())
}

fn or_none(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "None".to_owned(), |value| value.to_string())
}
