//! `milena topic delete-records`: moves the start of partitions forward.

use std::ops::Range;

use clap::Args;
use milena_admin::records::{
    FORBIDDEN_BY_TOPIC, PAST_THE_END, delete, in_words, is_only_compacted, is_protected,
};
use milena_client::{Client, Configured, Isolation};
use milena_runtime::Runtime;
use milena_terminal::input::position::{Moment, Position, parse_position};
use milena_terminal::input::time::show_time;
use milena_terminal::{Problem, output};
use milena_types::{NodeId, Offset, TopicName, TopicPartition};

use super::CHANGE_MS;
use crate::command::dry_run::DryRun;
use crate::command::{Bootstrap, contact, partitions};

/// The options of `milena topic delete-records`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena topic delete-records orders --before 1000 --partition 0
  milena topic delete-records orders --before 2026-11-05 --dry-run
  milena topic delete-records orders --before end          all records")]
pub struct DeleteRecords {
    /// The topic
    name: String,
    /// The first record that stays: an offset, a time (UTC unless it has a zone), an age such as
    /// 7d, or end
    #[arg(long, value_name = "POSITION", value_parser = parse_position, allow_hyphen_values = true)]
    before: Position,
    /// Only in this partition
    #[arg(long, short = 'p')]
    partition: Option<i32>,
    #[command(flatten)]
    dry_run: DryRun,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Deletes the records, in one partition after the other.
pub async fn run(runtime: &Runtime, options: DeleteRecords) -> Result<(), Problem> {
    let topic = TopicName::new(&options.name).map_err(|error| error.to_string())?;
    let client = options.bootstrap.client(runtime).await?;
    let cluster = partitions::describe(&client, std::slice::from_ref(&topic)).await?;

    let selected = partitions::select(&cluster, options.partition)?;
    if matches!(options.before, Position::At(_)) && selected.len() > 1 {
        return Err(format!(
            "each of the {} partitions of {topic} has its own offsets; choose one with --partition",
            selected.len()
        ));
    }

    // In a real run, the leaders check this.
    if options.dry_run.is_on
        && let Ok(settings) = client.settings(Configured::Topic(topic.as_str())).await
        && (is_protected(&settings) || is_only_compacted(&settings))
    {
        return Err(format!("{topic}: {FORBIDDEN_BY_TOPIC}"));
    }

    // An age is the same time in all partitions.
    let mut before = options.before;
    let mut of_time = String::new();
    if let Position::Time(moment) = before {
        let time = moment.as_of(runtime.clock.wall());
        before = Position::Time(Moment::At(time));
        of_time = format!(", before {}", show_time(time));
    }

    // Nothing is deleted unless all offsets can be found.
    let mut planned = Vec::new();
    for partition in selected {
        let leader = format!("the leader of {partition}");
        let search = offsets_before(&client, &partition, before, options.dry_run);
        let offsets = contact::wait_for(runtime, &leader, search).await?;
        planned.push((partition, offsets));
    }

    let cluster = partitions::describe(&client, std::slice::from_ref(&topic)).await?;
    for (partition, offsets) in planned {
        let what = format!("{} of {partition}{of_time}", in_words(&offsets));
        if options.dry_run.is_on {
            output::line(format_args!("would delete {what}"));
            continue;
        }

        let described = cluster.topics.get(&topic);
        let leader = described
            .and_then(|info| info.partitions.get(&partition.partition))
            .map_or(NodeId::NONE, |info| info.leader);

        let deletion = async {
            let start = delete(&client, leader, &partition, offsets.end, CHANGE_MS).await;
            start.map_err(|error| error.to_string())
        };
        let start = contact::wait_for(runtime, &format!("the replicas of {partition}"), deletion)
            .await
            .map_err(|problem| format!("{partition}: {problem}"))?;
        output::progress(format_args!("deleted {what}"));
        output::line(format_args!("{partition} starts at offset {start}"));
    }
    Ok(())
}

async fn offsets_before(
    client: &Client,
    partition: &TopicPartition,
    before: Position,
    dry_run: DryRun,
) -> Result<Range<Offset>, Problem> {
    let find =
        |position| partitions::offset_of(client, partition, position, Isolation::ReadUncommitted);
    let start = find(Position::Beginning).await?;
    let first_kept = find(before).await?;

    // In a real run, the leader checks this.
    if dry_run.is_on && first_kept > find(Position::End).await? {
        return Err(format!("{partition}: {PAST_THE_END}"));
    }
    Ok(start..first_kept)
}
