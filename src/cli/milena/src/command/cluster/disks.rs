//! `milena cluster disks` and `milena cluster move-to-disk`.

use std::collections::BTreeSet;

use clap::Args;
use milena_broker_admin::disks;
use milena_client::{Client, LogDir};
use milena_host::Host;
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::{NodeId, TopicName, TopicPartition};
use serde_json::{Value, json};

use super::sizes::size;
use crate::command::Bootstrap;
use crate::command::operator::Terminal;

/// The options of `milena cluster disks`.
#[derive(Args)]
pub struct Disks {
    /// Show only this broker
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// List each replica
    #[arg(long)]
    replicas: bool,
    /// Print JSON, which always has the replicas
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// The options of `milena cluster move-to-disk`.
#[derive(Args)]
#[command(after_help = "Examples:
  milena cluster move-to-disk /disk2 --broker 3 --topic orders --partition 0
  milena cluster move-to-disk /disk2 --broker 3 --from /disk1 --wait")]
pub struct MoveToDisk {
    /// The log directory that gets the replicas, as milena cluster disks shows it
    directory: String,
    /// The broker
    #[arg(long, value_name = "ID")]
    broker: i32,
    /// Move the replicas of this topic
    #[arg(long, required_unless_present = "from")]
    topic: Option<String>,
    /// Move only this partition of the topic
    #[arg(long, requires = "topic")]
    partition: Option<i32>,
    /// Move the replicas in this log directory
    #[arg(long, value_name = "DIRECTORY")]
    from: Option<String>,
    /// Wait until the replicas have been moved
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Lists the log directories of the running brokers.
pub async fn list(runtime: &Runtime, options: Disks) -> Result<(), Problem> {
    let client = &options.bootstrap.client(runtime).await?;
    let mut all = Vec::new();
    for broker in running(client, options.broker).await? {
        for directory in disks::list(client, broker).await? {
            all.push((broker, directory));
        }
    }

    if options.json {
        output::json_array(
            all.iter()
                .map(|(broker, directory)| to_json(*broker, directory)),
        );
    } else if options.replicas {
        show_replicas(&all);
    } else {
        show_directories(&all);
    }
    Ok(())
}

/// Moves the chosen replicas.
pub async fn move_replicas(host: &Host, options: MoveToDisk) -> Result<(), Problem> {
    if let Some(topic) = &options.topic {
        TopicName::new(topic).map_err(|error| error.to_string())?;
    }

    let client = &options.bootstrap.client(&host.runtime()).await?;
    let broker = NodeId(options.broker);
    running(client, Some(options.broker)).await?;

    let directories = disks::list(client, broker).await?;
    let target = disks::find(&directories, &options.directory)?;
    let sources = match &options.from {
        Some(path) => std::slice::from_ref(disks::find(&directories, path)?),
        None => directories.as_slice(),
    };

    let mut chosen = BTreeSet::new();
    let mut moving = 0;
    let mut bytes = 0_u64;
    for (partition, replica_bytes) in sources.iter().flat_map(|source| &source.replicas) {
        if !options.selects(partition) {
            continue;
        }

        chosen.insert(partition.clone());
        if !target.replicas.contains_key(partition) {
            moving += 1;
            bytes = bytes.saturating_add(*replica_bytes);
        }
    }
    if chosen.is_empty() {
        return Err(format!(
            "broker {broker} has no such replica: see milena cluster disks --replicas"
        ));
    }

    disks::check_target(target, bytes)?;
    disks::begin(client, broker, &chosen, &target.path).await?;
    output::line(format_args!(
        "{moving} replicas with {} are on their way; {} are there already",
        size(bytes),
        chosen.len() - moving
    ));

    if options.wait {
        disks::until_arrived(client, &Terminal(host), broker, &chosen, &target.path).await?;
    }
    Ok(())
}

impl MoveToDisk {
    fn selects(&self, partition: &TopicPartition) -> bool {
        self.topic
            .as_deref()
            .is_none_or(|topic| topic == partition.topic.as_str())
            && self
                .partition
                .is_none_or(|index| index == partition.partition.get())
    }
}

/// The running brokers, or `only` that one.
async fn running(client: &Client, only: Option<i32>) -> Result<Vec<NodeId>, Problem> {
    let cluster = client
        .describe_cluster()
        .await
        .map_err(|error| error.to_string())?;
    match only.map(NodeId) {
        None => Ok(cluster.brokers.keys().copied().collect()),
        Some(id) if cluster.brokers.contains_key(&id) => Ok(vec![id]),
        Some(id) => Err(format!("broker {id} is not running")),
    }
}

fn state(directory: &LogDir) -> &'static str {
    if !directory.is_online {
        "offline"
    } else if directory.is_cordoned {
        "cordoned"
    } else {
        "online"
    }
}

fn show_directories(all: &[(NodeId, LogDir)]) {
    let if_known = |bytes: Option<u64>| bytes.map_or_else(|| "-".to_owned(), size);

    let mut rows = Vec::new();
    for (broker, directory) in all {
        let bytes = directory
            .replicas
            .values()
            .copied()
            .fold(0, u64::saturating_add);
        rows.push(vec![
            broker.to_string(),
            directory.path.clone(),
            state(directory).to_owned(),
            directory.replicas.len().to_string(),
            size(bytes),
            if_known(directory.usable_bytes),
            if_known(directory.total_bytes),
        ]);
    }
    output::table(
        &[
            "BROKER",
            "DIRECTORY",
            "STATE",
            "REPLICAS",
            "SIZE",
            "FREE",
            "VOLUME",
        ],
        &rows,
    );
}

fn show_replicas(all: &[(NodeId, LogDir)]) {
    let mut rows = Vec::new();
    for (broker, directory) in all {
        for (partition, bytes) in &directory.replicas {
            rows.push(vec![
                broker.to_string(),
                directory.path.clone(),
                partition.topic.to_string(),
                partition.partition.to_string(),
                size(*bytes),
            ]);
        }
    }
    output::table(
        &["BROKER", "DIRECTORY", "TOPIC", "PARTITION", "SIZE"],
        &rows,
    );
}

fn to_json(broker: NodeId, directory: &LogDir) -> Value {
    let replicas = directory.replicas.iter().map(|(partition, bytes)| {
        json!({
            "topic": partition.topic.as_str(),
            "partition": partition.partition.get(),
            "bytes": bytes,
        })
    });
    json!({
        "broker": broker.get(),
        "directory": directory.path,
        "state": state(directory),
        "free_bytes": directory.usable_bytes,
        "total_bytes": directory.total_bytes,
        "replicas": Vec::from_iter(replicas),
    })
}
