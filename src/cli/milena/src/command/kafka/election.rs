//! `kafka-leader-election`.

use std::collections::BTreeMap;

use clap::{ArgGroup, Args};
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_types::{ErrorCode, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::elect_leaders_request::{ElectLeadersRequest, TopicPartitions};
use milena_wire::messages::elect_leaders_response::ElectLeadersResponse;
use serde::Deserialize;

use super::failure::{Outcome, check};
use super::java::join;
use super::json_file;
use super::session::{Brokers, CHANGE_MS, PATIENCE};

/// Elects the leaders of partitions.
#[derive(Args)]
#[command(group(ArgGroup::new("selection").required(true)))]
#[command(mut_arg("command_config", |flag| flag.visible_alias("admin.config")))]
pub struct Election {
    #[command(flatten)]
    brokers: Brokers,
    /// An unclean election gives a partition without a leader one that may lack records
    #[arg(long, value_name = "TYPE", value_parser = ["preferred", "unclean"], ignore_case = true)]
    election_type: String,
    /// All partitions that need the election
    #[arg(long, group = "selection")]
    all_topic_partitions: bool,
    /// The topic of --partition
    #[arg(long, group = "selection", requires = "partition")]
    topic: Option<String>,
    /// One partition
    #[arg(long, conflicts_with_all = ["all_topic_partitions", "path_to_json_file"])]
    partition: Option<i32>,
    /// A list "partitions" of "topic" and "partition"
    #[arg(long, group = "selection", value_name = "FILE")]
    path_to_json_file: Option<String>,
}

#[derive(Deserialize)]
struct NoFields {}

impl Election {
    /// `None` stands for all partitions.
    fn partitions(&self) -> Outcome<Option<Vec<TopicPartition>>> {
        if let Some(path) = &self.path_to_json_file {
            let entries = json_file::partitions::<NoFields>(path, "Replica election data")?;
            return Ok(Some(
                entries
                    .into_iter()
                    .map(|(partition, _)| partition)
                    .collect(),
            ));
        }
        if let (Some(topic), Some(index)) = (&self.topic, self.partition) {
            return Ok(Some(vec![json_file::partition(topic, index)?]));
        }

        assert!(self.all_topic_partitions, "the parser demands a selection");
        Ok(None)
    }
}

pub async fn run(runtime: &Runtime, options: Election) -> Outcome {
    let kind = options.election_type.to_ascii_uppercase();
    let request = ElectLeadersRequest {
        election_type: i8::from(kind == "UNCLEAN"),
        topic_partitions: options.partitions()?.as_deref().map(by_topic),
        timeout_ms: CHANGE_MS,
        ..Default::default()
    };

    let session = options.brokers.connect(runtime, PATIENCE).await?;
    let response = session.ask(&request).await?;
    if response.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
        output::line("Not authorized to perform leader election");
    }
    check(response.error_code, None)?;

    session.settle().await;
    report(&kind, &response)
}

fn by_topic(partitions: &[TopicPartition]) -> Vec<TopicPartitions> {
    let topics = partitions.chunk_by(|left, right| left.topic == right.topic);
    let topics = topics.map(|of_topic| TopicPartitions {
        topic: Str::from(&of_topic[0].topic),
        partitions: of_topic.iter().map(|one| one.partition.get()).collect(),
        ..Default::default()
    });
    topics.collect()
}

fn report(kind: &str, response: &ElectLeadersResponse) -> Outcome {
    let mut results = BTreeMap::new();
    for topic in &response.replica_election_results {
        for result in &topic.partition_result {
            let partition = json_file::partition(&topic.topic, result.partition_id)?;
            results.insert(
                partition,
                check(result.error_code, result.error_message.as_ref()),
            );
        }
    }

    let mut elected = Vec::new();
    let mut unchanged = Vec::new();
    let mut failed = Vec::new();
    for (partition, result) in results {
        match result {
            Ok(()) => elected.push(partition),
            Err(failure) if failure.code == Some(ErrorCode::ElectionNotNeeded) => {
                unchanged.push(partition)
            }
            Err(failure) => failed.push(format!("{partition}: {failure}")),
        }
    }

    if !elected.is_empty() {
        let names = join(elected, ", ");
        output::line(format_args!(
            "Successfully completed leader election ({kind}) for partitions {names}"
        ));
    }
    if !unchanged.is_empty() {
        let names = join(unchanged, ", ");
        output::line(format_args!(
            "Valid replica already elected for partitions {names}"
        ));
    }
    for failure in &failed {
        output::line(format_args!(
            "Error completing leader election ({kind}) for partition: {failure}"
        ));
    }
    match failed.len() {
        0 => Ok(()),
        count => Err(format!("{count} replica(s) could not be elected").into()),
    }
}
