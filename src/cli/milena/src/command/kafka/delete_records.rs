//! `kafka-delete-records`.

use clap::Args;
use milena_admin::records;
use milena_broker_admin::moves::partition_in;
use milena_client::{Client, ClientError};
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_types::{ErrorCode, NodeId, Offset, TopicPartition};
use serde::Deserialize;

use super::failure::{Failure, Outcome};
use super::json_file;
use super::session::{Brokers, CHANGE_MS, PATIENCE};
use crate::command::contact;

/// Deletes the records of partitions up to an offset.
#[derive(Args)]
pub struct DeleteRecords {
    #[command(flatten)]
    brokers: Brokers,
    /// A list "partitions" of "topic", "partition" and "offset"; the offset -1 deletes all records
    #[arg(long, value_name = "FILE")]
    offset_json_file: String,
}

#[derive(Deserialize)]
struct Before {
    offset: i64,
}

pub async fn run(runtime: &Runtime, options: DeleteRecords) -> Outcome {
    let targets = json_file::partitions(&options.offset_json_file, "Offset json file")?;
    let client = options.brokers.connect(runtime, PATIENCE).await?.client;

    output::line("Executing records delete operation\nRecords delete operation completed:");
    let deadline = runtime.clock.now().after(PATIENCE);

    // In rounds, so that a partition without a leader does not use up the time of the others.
    let mut waiting: Vec<(TopicPartition, Before)> = targets;
    loop {
        let may_retry = runtime.clock.now() < deadline;
        for (partition, before) in std::mem::take(&mut waiting) {
            match delete(&client, &partition, Offset(before.offset)).await {
                Err(error) if may_retry && is_temporary(&error) => {
                    waiting.push((partition, before))
                }
                result => report(&partition, result),
            }
        }

        if waiting.is_empty() {
            return Ok(());
        }
        runtime.sleep(contact::PAUSE).await;
    }
}

async fn delete(
    client: &Client,
    partition: &TopicPartition,
    before: Offset,
) -> Result<i64, ClientError> {
    let no_leader = |code| ClientError::Api {
        what: "finding the leader".to_owned(),
        code,
        message: None,
    };

    let topics = std::slice::from_ref(&partition.topic);
    let cluster = client.describe_topics(topics).await?;
    match partition_in(&cluster, partition) {
        None => Err(no_leader(ErrorCode::UnknownTopicOrPartition)),
        Some(info) if info.leader == NodeId::NONE => Err(no_leader(ErrorCode::LeaderNotAvailable)),
        Some(info) => records::delete(client, info.leader, partition, before, CHANGE_MS).await,
    }
}

fn is_temporary(error: &ClientError) -> bool {
    error.is_retriable() && error.code() != Some(ErrorCode::UnknownTopicOrPartition)
}

fn report(partition: &TopicPartition, result: Result<i64, ClientError>) {
    let text = match result {
        Ok(start) => format!("low_watermark: {start}"),
        Err(error) => {
            output::progress(format_args!("{partition}: {error}"));
            let refusal = error.code().map(|code| Failure::refused(code, None));
            format!("error: {}", refusal.unwrap_or_else(|| error.into()))
        }
    };
    output::line(format_args!("partition: {partition}\t{text}"));
}
