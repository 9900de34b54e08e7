//! `kafka-topics --describe`.

use std::collections::BTreeMap;

use milena_client::{Configured, Reassignment, SettingSource};
use milena_terminal::output;
use milena_types::TopicName;
use milena_wire::Str;
use milena_wire::messages::describe_topic_partitions_request::{
    Cursor, DescribeTopicPartitionsRequest, TopicRequest,
};
use milena_wire::messages::describe_topic_partitions_response::{
    DescribeTopicPartitionsResponsePartition as Partition,
    DescribeTopicPartitionsResponseTopic as Topic,
};

use super::options::Topics;
use crate::command::kafka::failure::{Outcome, check};
use crate::command::kafka::java::{join, or_null, sort_as_hash_map};
use crate::command::kafka::session::Session;

pub async fn run(session: &Session, options: &Topics, names: &[TopicName]) -> Outcome {
    let shows_only_trouble = options.under_replicated_partitions
        || options.unavailable_partitions
        || options.under_min_isr_partitions
        || options.at_min_isr_partitions;

    // A user may describe a topic without the right to describe the cluster.
    let moves = match session.client.reassignments().await {
        Err(error) if error.is_denied() => Vec::new(),
        moves => moves?,
    };
    let mut by_partition = BTreeMap::new();
    for moving in &moves {
        let key = (
            moving.partition.topic.as_str(),
            moving.partition.partition.get(),
        );
        by_partition.insert(key, moving);
    }

    for (name, topic) in fetch(session, names, options.partition_size_limit_per_response).await? {
        let (overrides, min_isr) = settings(session, &name).await?;
        let move_of = |partition: &Partition| {
            by_partition
                .get(&(name.as_str(), partition.partition_index))
                .copied()
        };
        let factor_of = |partition: &Partition| match move_of(partition) {
            Some(moving) => moving.replicas.len().saturating_sub(moving.adding.len()),
            None => partition.replica_nodes.len(),
        };

        if options.topics_with_overrides && overrides.is_empty() {
            continue;
        }
        if !shows_only_trouble {
            output::line(format_args!(
                "Topic: {name}\tTopicId: {}\tPartitionCount: {}\tReplicationFactor: {}\tConfigs: {}",
                topic.topic_id,
                topic.partitions.len(),
                topic.partitions.first().map_or(0, factor_of),
                output::printable(&overrides.join(",")),
            ));
        }
        if options.topics_with_overrides {
            continue;
        }

        for partition in &topic.partitions {
            let in_sync = partition.isr_nodes.len();
            let is_offline = partition.leader_id < 0;
            let is_shown = !shows_only_trouble
                || (options.under_replicated_partitions && in_sync < factor_of(partition))
                || (options.unavailable_partitions && is_offline)
                || (options.under_min_isr_partitions && (is_offline || in_sync < min_isr))
                || (options.at_min_isr_partitions && in_sync == min_isr);
            if is_shown {
                output::line(show(&name, partition, move_of(partition)));
            }
        }
    }
    Ok(())
}

/// Metadata lacks the eligible leader replicas, so this reads the pages of DescribeTopicPartitions.
async fn fetch(
    session: &Session,
    names: &[TopicName],
    page: i32,
) -> Outcome<BTreeMap<String, Topic>> {
    let topics = names.iter().map(|name| TopicRequest {
        name: Str::from(name),
        ..Default::default()
    });
    let mut request = DescribeTopicPartitionsRequest {
        topics: topics.collect(),
        response_partition_limit: page.max(1),
        cursor: None,
        ..Default::default()
    };

    let mut found = BTreeMap::new();
    loop {
        let response = session.ask(&request).await?;
        for mut topic in response.topics {
            check(topic.error_code, None)?;
            let name = or_null(topic.name.as_deref()).to_owned();
            let partitions = std::mem::take(&mut topic.partitions);
            found
                .entry(name)
                .or_insert(topic)
                .partitions
                .extend(partitions);
        }

        let Some(next) = response.next_cursor else {
            return Ok(found);
        };
        request.cursor = Some(Cursor {
            topic_name: next.topic_name,
            partition_index: next.partition_index,
            ..Default::default()
        });
    }
}

/// The settings that are not defaults, as `KEY=VALUE`, and `min.insync.replicas`.
async fn settings(session: &Session, topic: &str) -> Outcome<(Vec<String>, usize)> {
    let mut all = session
        .client
        .settings_with_sources(Configured::Topic(topic))
        .await?;
    sort_as_hash_map(&mut all, |(setting, _)| &setting.name);

    let mut overrides = Vec::new();
    let mut min_isr = 1;
    for (setting, source) in all {
        let value = or_null(setting.value.as_deref());
        if setting.name == "min.insync.replicas" {
            min_isr = value.parse().unwrap_or(min_isr);
        }
        if source != SettingSource::Default {
            overrides.push(format!("{}={value}", setting.name));
        }
    }
    Ok((overrides, min_isr))
}

fn show(topic: &str, partition: &Partition, moving: Option<&Reassignment>) -> String {
    let leader = match partition.leader_id {
        ..0 => "none".to_owned(),
        id => id.to_string(),
    };

    let mut fields = vec![
        ("Topic", topic.to_owned()),
        ("Partition", partition.partition_index.to_string()),
        ("Leader", leader),
        ("Replicas", join(&partition.replica_nodes, ",")),
        ("Isr", join(&partition.isr_nodes, ",")),
    ];
    if let Some(moving) = moving {
        fields.push(("Adding Replicas", join(&moving.adding, ",")));
        fields.push(("Removing Replicas", join(&moving.removing, ",")));
    }
    fields.push((
        "Elr",
        join(partition.eligible_leader_replicas.iter().flatten(), ","),
    ));
    fields.push((
        "LastKnownElr",
        join(partition.last_known_elr.iter().flatten(), ","),
    ));

    join(
        fields
            .iter()
            .map(|(label, value)| format!("\t{label}: {value}")),
        "",
    )
}
