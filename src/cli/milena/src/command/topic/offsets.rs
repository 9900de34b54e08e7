//! `milena topic offsets`: where partitions start and end, and how large they are.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use milena_client::{Client, Cluster, Isolation, OffsetSpec};
use milena_runtime::Runtime;
use milena_terminal::input::position::{Moment, parse_moment};
use milena_terminal::{Problem, output};
use milena_types::{NodeId, TopicPartition};
use serde_json::json;

use crate::command::{Bootstrap, partitions};

/// The options of `milena topic offsets`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena topic offsets orders
  milena topic offsets orders --at 2026-11-05T14:30

END is the offset of the next record. BYTES is the size of the leader's replica on its disk.")]
pub struct Offsets {
    /// The topics [default: all]
    names: Vec<String>,
    /// Also show the first offset of this time or later: 2026-11-05T14:30 (UTC unless it has a
    /// zone), an age such as 15m, or @MILLISECONDS since 1970
    #[arg(long, value_name = "TIME", value_parser = parse_moment, allow_hyphen_values = true)]
    at: Option<Moment>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// A number for each partition that has one.
type Column = BTreeMap<TopicPartition, i64>;

/// Prints what can be found out, and then fails if an offset is missing.
pub async fn run(runtime: &Runtime, options: Offsets) -> Result<(), Problem> {
    let topics = partitions::topic_names(&options.names)?;
    let client = options.bootstrap.client(runtime).await?;
    let cluster = if topics.is_empty() {
        let all = client.list_topics().await;
        all.map_err(|error| error.to_string())?
    } else {
        partitions::describe(&client, &topics).await?
    };
    let selected = BTreeSet::from_iter(partitions::select(&cluster, None)?);

    let mut questions = vec![("start", OffsetSpec::Earliest), ("end", OffsetSpec::Latest)];
    if let Some(moment) = options.at {
        questions.push(("at", OffsetSpec::At(moment.as_of(runtime.clock.wall()))));
    }

    let mut columns = Vec::new();
    let mut first_error = None;
    for (name, spec) in questions {
        let answers = client
            .partition_offsets(&selected, spec, Isolation::ReadUncommitted)
            .await
            .map_err(|error| error.to_string())?;

        let mut column = Column::new();
        for (partition, answer) in answers {
            match answer {
                Ok(found) if found.offset.get() >= 0 => {
                    column.insert(partition, found.offset.get());
                }
                // All records are older than the time.
                Ok(_) => {}
                Err(error) => {
                    first_error.get_or_insert(error.to_string());
                }
            }
        }
        columns.push((name, column));
    }
    columns.push(("bytes", sizes(&client, &cluster).await));

    if options.json {
        print_json(&selected, &columns);
    } else {
        print_table(&selected, &columns);
    }
    first_error.map_or(Ok(()), Err)
}

/// The sizes of the leaders' replicas. They need a right on the cluster that readers of a topic
/// often lack, so a failure is only a warning.
async fn sizes(client: &Client, cluster: &Cluster) -> Column {
    let mut by_leader = BTreeMap::<NodeId, Vec<TopicPartition>>::new();
    for (topic, described) in &cluster.topics {
        for (index, info) in &described.partitions {
            by_leader
                .entry(info.leader)
                .or_default()
                .push(TopicPartition {
                    topic: topic.clone(),
                    partition: *index,
                });
        }
    }
    by_leader.remove(&NodeId::NONE);

    let mut sizes = Column::new();
    for (leader, led) in by_leader {
        match client.log_dirs(leader, Some(&led)).await {
            Ok(directories) => {
                for (partition, bytes) in directories.into_iter().flat_map(|found| found.replicas) {
                    sizes.insert(partition, i64::try_from(bytes).unwrap_or(i64::MAX));
                }
            }
            Err(error) => output::problem(format_args!("warning: sizes are missing: {error}")),
        }
    }
    sizes
}

fn print_json(partitions: &BTreeSet<TopicPartition>, columns: &[(&str, Column)]) {
    output::json_array(partitions.iter().map(|partition| {
        let mut object = json!({
            "topic": partition.topic.as_str(),
            "partition": partition.partition.get(),
        });
        for (name, column) in columns {
            object[*name] = json!(column.get(partition));
        }
        object
    }));
}

fn print_table(partitions: &BTreeSet<TopicPartition>, columns: &[(&str, Column)]) {
    let names = Vec::from_iter(columns.iter().map(|(name, _)| name.to_uppercase()));
    let mut heading = vec!["TOPIC", "PARTITION"];
    heading.extend(names.iter().map(String::as_str));

    let mut rows = Vec::new();
    for partition in partitions {
        let mut row = vec![partition.topic.to_string(), partition.partition.to_string()];
        for (_, column) in columns {
            row.push(column.get(partition).map_or("-".to_owned(), i64::to_string));
        }
        rows.push(row);
    }
    output::table(&heading, &rows);
}
