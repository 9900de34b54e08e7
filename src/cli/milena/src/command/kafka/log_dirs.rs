//! `kafka-log-dirs`.

use std::collections::BTreeSet;

use clap::Args;
use milena_broker_admin::disks;
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_text::json::Json;
use milena_types::NodeId;
use milena_wire::messages::describe_log_dirs_response::DescribeLogDirsResult;

use super::failure::{Outcome, check, exception};
use super::java::{entries, join, number, object};
use super::session::{Brokers, PATIENCE};

/// Prints the log directories of brokers as JSON, with the size of each replica.
#[derive(Args)]
#[command(mut_arg("bootstrap_server", |flag| flag.alias(None::<&'static str>)))]
pub struct LogDirs {
    #[command(flatten)]
    brokers: Brokers,
    /// The only action
    #[arg(long, required = true)]
    describe: bool,
    /// The topics, separated by commas [default: all]
    #[arg(long, value_name = "TOPICS")]
    topic_list: Option<String>,
    /// The ids of brokers, separated by commas [default: all]
    #[arg(long, value_name = "IDS")]
    broker_list: Option<String>,
}

pub async fn run(runtime: &Runtime, options: LogDirs) -> Outcome {
    let topics = BTreeSet::from_iter(entries(options.topic_list.as_deref().unwrap_or_default()));
    let mut listed = BTreeSet::new();
    for id in entries(options.broker_list.as_deref().unwrap_or_default()) {
        listed.insert(NodeId(
            id.parse()
                .map_err(|_| "--broker-list takes the ids of brokers")?,
        ));
    }

    let client = options.brokers.connect(runtime, PATIENCE).await?.client;
    let live = BTreeSet::from_iter(client.describe_cluster().await?.brokers.into_keys());
    if let Some(unknown) = listed.difference(&live).next() {
        let live = join(&live, ",");
        return Err(format!("broker {unknown} is not among the live brokers {live}").into());
    }
    let selected = if listed.is_empty() { live } else { listed };

    output::line("Querying brokers for log directories information");
    let mut brokers = Vec::new();
    for &broker in &selected {
        let directories = disks::describe(&client, broker).await?;
        let directories = directories
            .iter()
            .map(|directory| to_json(directory, &topics));
        brokers.push(object([
            ("broker", number(broker)),
            ("logDirs", Json::Array(directories.collect())),
        ]));
    }

    let ids = join(selected, ",");
    output::line(format_args!(
        "Received log directory information from brokers {ids}"
    ));
    output::line(object([
        ("brokers", Json::Array(brokers)),
        ("version", number(1)),
    ]));
    Ok(())
}

fn to_json(directory: &DescribeLogDirsResult, topics: &BTreeSet<&str>) -> Json<'static> {
    let mut replicas = Vec::new();
    for topic in &directory.topics {
        if !topics.is_empty() && !topics.contains(topic.name.as_str()) {
            continue;
        }
        for replica in &topic.partitions {
            let name = format!("{}-{}", topic.name, replica.partition_index);
            replicas.push(object([
                ("partition", name.as_str().into()),
                ("size", number(replica.partition_size)),
                ("offsetLag", number(replica.offset_lag)),
                ("isFuture", replica.is_future_key.into()),
            ]));
        }
    }

    let error = check(directory.error_code, None)
        .err()
        .and_then(|failure| failure.code);
    object([
        ("partitions", Json::Array(replicas)),
        (
            "error",
            error.map_or(Json::Null, |code| exception(code).as_str().into()),
        ),
        ("logDir", directory.log_dir.as_str().into()),
    ])
}
