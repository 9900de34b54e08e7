//! `milena topic add-partitions`.

use clap::{Args, value_parser};
use milena_broker_admin::request::{ask_any, check};
use milena_client::Client;
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::TopicName;
use milena_wire::Str;
use milena_wire::messages::create_partitions_request::{
    CreatePartitionsRequest, CreatePartitionsTopic,
};

use super::CHANGE_MS;
use crate::command::{Bootstrap, partitions};

/// The options of `milena topic add-partitions`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena topic add-partitions orders --count 2
  milena topic add-partitions orders --total 12

Records stay where they are, so new records of a key may go to another partition than its old ones.")]
pub struct AddPartitions {
    /// The topic
    name: String,
    /// The number of partitions to add
    #[arg(
        long,
        short = 'n',
        value_parser = value_parser!(i32).range(1..),
        required_unless_present = "total"
    )]
    count: Option<i32>,
    /// The number of partitions that the topic has afterwards
    #[arg(long, value_parser = value_parser!(i32).range(1..), conflicts_with = "count")]
    total: Option<i32>,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Adds the partitions.
pub async fn run(runtime: &Runtime, options: AddPartitions) -> Result<(), Problem> {
    let topic = TopicName::new(&options.name).map_err(|error| error.to_string())?;
    let client = options.bootstrap.client(runtime).await?;
    let cluster = partitions::describe(&client, std::slice::from_ref(&topic)).await?;

    let existing = partitions::select(&cluster, None)?.len();
    let existing = i32::try_from(existing).unwrap_or(i32::MAX);
    let added = options.count.unwrap_or_default();
    let total = options.total.unwrap_or(existing.saturating_add(added));
    grow(&client, &topic, existing, total).await
}

/// Takes `topic` from its `existing` partitions to `total`.
pub async fn grow(
    client: &Client,
    topic: &TopicName,
    existing: i32,
    total: i32,
) -> Result<(), Problem> {
    if total < existing {
        return Err(format!(
            "{topic} has {existing} partitions, and none can be removed; for fewer, copy its \
             records to a new topic"
        ));
    }

    if total > existing {
        let request = CreatePartitionsRequest {
            topics: vec![CreatePartitionsTopic {
                name: Str::from(topic),
                count: total,
                assignments: None,
                ..Default::default()
            }],
            timeout_ms: CHANGE_MS,
            ..Default::default()
        };

        let response = ask_any(client, &request).await?;
        let result = response.results.first().ok_or("the response is empty")?;
        check(result.error_code, result.error_message.as_ref())
            .map_err(|problem| format!("{topic}: {problem}"))?;
    }

    output::line(format_args!("{topic} has {total} partitions"));
    Ok(())
}
