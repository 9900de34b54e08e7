//! `kafka-streams-groups`.

mod describe;
mod internal_topics;

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use milena_client::{Client, StreamsGroupDescription};
use milena_runtime::Runtime;
use milena_terminal::output;
use milena_types::{ErrorCode, TopicName, TopicPartition};

use super::delete::Deletion;
use super::options::Common;
use super::reset::{self, Reset};
use super::{Kind, connect, delete, list, print_error};
use crate::command::group::scope::{self, Scope};
use crate::command::kafka::failure::Outcome;

const KIND: Kind = Kind::Streams;
const WITHOUT_TOPICS: [&str; 3] = ["list", "describe", "delete"];

/// Lists, describes and deletes streams groups, and resets their offsets.
#[derive(Args)]
pub struct StreamsGroups {
    #[command(flatten)]
    common: Common,
    /// An input topic, or some of its partitions, such as orders:0,1
    #[arg(long, group = "topics", conflicts_with_all = WITHOUT_TOPICS, value_name = "TOPIC")]
    input_topic: Vec<Scope>,
    /// All partitions of input topics for which the group has an offset
    #[arg(long, group = "topics", conflicts_with_all = WITHOUT_TOPICS)]
    all_input_topics: bool,
    /// Delete this topic after a reset; may be given several times
    #[arg(long, value_name = "TOPIC")]
    delete_internal_topic: Vec<String>,
    /// Delete the changelog and repartition topics after a reset, or with the group
    #[arg(long, conflicts_with = "delete_internal_topic")]
    delete_all_internal_topics: bool,
}

impl StreamsGroups {
    fn check(&self) -> Outcome {
        let common = &self.common;
        common.demand_execute_or_dry_run()?;

        let has_partitions =
            self.all_input_topics || !self.input_topic.is_empty() || common.from_file.is_some();
        let problem = if !common.reset_offsets && (common.execute || common.dry_run) {
            "--execute and --dry-run are for --reset-offsets"
        } else if common.reset_offsets && !has_partitions {
            "--reset-offsets needs --input-topic or --all-input-topics"
        } else if !self.delete_internal_topic.is_empty() && !common.execute {
            "--delete-internal-topic needs --reset-offsets --execute"
        } else if self.delete_all_internal_topics && !common.execute && !common.delete {
            "--delete-all-internal-topics needs --delete, or --reset-offsets --execute"
        } else {
            return Ok(());
        };
        Err(problem.into())
    }

    /// The partitions of `--input-topic` or `--all-input-topics`.
    async fn partitions(&self, client: &Client, group: &str) -> Outcome<BTreeSet<TopicPartition>> {
        if !self.all_input_topics {
            return Ok(scope::partitions(client, &self.input_topic).await?);
        }

        let topology = description(client, group).await?.topology;
        let sources = BTreeSet::from_iter(topology.into_values().flat_map(|part| part.sources));
        let committed = client.committed_offsets(&[group]).await?.remove(group);
        let partitions = committed.transpose()?.unwrap_or_default().into_keys();
        Ok(partitions
            .filter(|partition| sources.contains(partition.topic.as_str()))
            .collect())
    }
}

pub async fn run(runtime: &Runtime, options: StreamsGroups) -> Outcome {
    options.check()?;
    let client = connect(runtime, &options.common).await?;
    KIND.report(act(&client, &options).await)
}

async fn act(client: &Client, options: &StreamsGroups) -> Outcome {
    let common = &options.common;
    if common.list {
        return list::of_kind(client, KIND, common).await;
    }

    let groups = KIND.selected(client, common).await?;
    if common.describe {
        describe::run(client, common, &groups).await
    } else if common.reset_offsets {
        reset_offsets(client, options, &groups).await
    } else if common.delete_offsets {
        let group = delete::only_group(&groups)?;
        delete::offsets(client, group, options.partitions(client, group).await?).await
    } else if options.delete_all_internal_topics {
        delete_with_topics(client, &groups).await
    } else {
        assert!(common.delete, "the parser demands an action");
        delete::groups(client, KIND, &groups).await
    }
}

async fn description(client: &Client, group: &str) -> Outcome<StreamsGroupDescription> {
    let described = client
        .describe_streams_groups(&[group])
        .await?
        .remove(group);
    Ok(described.ok_or("the answer lacks the group")??)
}

async fn reset_offsets(client: &Client, options: &StreamsGroups, groups: &[String]) -> Outcome {
    let mut named = Vec::new();
    for topic in &options.delete_internal_topic {
        named.push(TopicName::new(topic).map_err(|error| error.to_string())?);
    }

    let mut rows = Vec::new();
    for (group, described) in KIND.describe(client, groups).await? {
        let exists = described.is_ok();
        if !reset::is_inactive(&group, described)? {
            continue;
        }

        let reset = Reset::begin(client, KIND, &options.common, &group).await?;
        let partitions = options.partitions(client, &group).await?;
        if !partitions
            .iter()
            .all(|partition| reset.current.contains_key(partition))
        {
            // The internal topics stay: with its old offsets, the group would not rebuild its state.
            print_error(format_args!(
                "One or more topics are not part of the group '{group}'."
            ));
            if options.common.shift_by.is_some() || options.common.to_current {
                // These start from the group's offsets, so the tool fails if there is no such group.
                description(client, &group).await?;
            }
            continue;
        }

        let applied = reset.apply(partitions).await?;
        let lacks_plan = applied.is_empty() && options.common.from_file.is_some();
        rows.extend(applied);
        if !exists || lacks_plan {
            continue;
        }

        let topics = if options.delete_all_internal_topics {
            internal_topics::of_group(client, &group).await?
        } else {
            named.clone()
        };
        if let Some((_, failure)) = internal_topics::delete(client, &topics).await?.pop() {
            let reason = match failure.code {
                Some(ErrorCode::UnknownTopicOrPartition) => {
                    "because the topics do not exist.".to_owned()
                }
                _ => format!("due to {failure}"),
            };
            print_error(format_args!(
                "Deleting internal topics for group '{group}' failed {reason}"
            ));
        }
    }

    reset::print(KIND, &options.common, &rows);
    Ok(())
}

async fn delete_with_topics(client: &Client, groups: &[String]) -> Outcome {
    // A deleted group no longer names its topics.
    let mut deletion = Deletion::check(client, KIND, groups).await?;
    let mut topics_of = BTreeMap::new();
    for group in &deletion.groups {
        topics_of.insert(
            group.clone(),
            internal_topics::of_group(client, group).await?,
        );
    }

    deletion.execute(client).await?;
    topics_of.retain(|group, topics| deletion.groups.contains(group) && !topics.is_empty());

    let mut failures = BTreeMap::new();
    for (group, topics) in &topics_of {
        for (topic, failure) in internal_topics::delete(client, topics).await? {
            output::line(format_args!("Failed to delete internal topic: {topic}"));
            failures.insert(output::printable(group), failure);
        }
    }

    deletion.print();
    if !failures.is_empty() {
        output::line("Deletion of some associated internal topics failed:");
        for (group, failure) in failures {
            output::line(format_args!(
                "* Internal topics of the streams group '{group}' could not be deleted due to: \
                 {failure}"
            ));
        }
    } else if !topics_of.is_empty() {
        let names = delete::quoted(topics_of.keys());
        output::line(format_args!(
            "Deletion of associated internal topics of the streams groups ({names}) was successful."
        ));
    }
    Ok(())
}
