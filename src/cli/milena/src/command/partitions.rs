//! Finds the partitions that a command names, and offsets in them.

use milena_client::{Client, Cluster, Isolation, OffsetSpec};
use milena_terminal::Problem;
use milena_terminal::input::position::Position;
use milena_types::{ErrorCode, Offset, PartitionIndex, TopicName, TopicPartition};

/// Checks the names of topics.
pub fn topic_names(names: &[String]) -> Result<Vec<TopicName>, Problem> {
    names
        .iter()
        .map(|name| TopicName::new(name).map_err(|error| error.to_string()))
        .collect()
}

/// Describes topics that must exist.
pub async fn describe(client: &Client, topics: &[TopicName]) -> Result<Cluster, Problem> {
    client.describe_topics(topics).await.map_err(|error| {
        if error.code() == Some(ErrorCode::UnknownTopicOrPartition) {
            format!("{error}; the topic does not exist, and milena topic list shows those that do")
        } else {
            error.to_string()
        }
    })
}

/// All partitions of the described topics, or the partition `only` of each.
pub fn select(cluster: &Cluster, only: Option<i32>) -> Result<Vec<TopicPartition>, Problem> {
    let only = only.map(PartitionIndex);

    let mut selected = Vec::new();
    for (topic, info) in &cluster.topics {
        if let Some(only) = only
            && !info.partitions.contains_key(&only)
        {
            return Err(format!(
                "{topic} has {} partitions, numbered from 0, but no partition {only}",
                info.partitions.len()
            ));
        }

        for &partition in info.partitions.keys() {
            if only.is_none_or(|only| only == partition) {
                selected.push(TopicPartition {
                    topic: topic.clone(),
                    partition,
                });
            }
        }
    }
    Ok(selected)
}

/// The offset of `position`. If all records are older than a time, it is that of the end.
pub async fn offset_of(
    client: &Client,
    partition: &TopicPartition,
    position: Position,
    isolation: Isolation,
) -> Result<Offset, Problem> {
    let find = async |spec| {
        let found = client
            .list_offsets(&partition.topic, partition.partition, spec, isolation)
            .await;
        found
            .map(|found| found.offset)
            .map_err(|error| error.to_string())
    };

    match position {
        Position::At(offset) => Ok(offset),
        Position::Beginning => find(OffsetSpec::Earliest).await,
        Position::End => find(OffsetSpec::Latest).await,
        Position::Time(moment) => {
            // The end comes first. A record that arrives between the two questions must not be
            // taken for an older one.
            let end = find(OffsetSpec::Latest).await?;
            let time = moment.as_of(client.runtime().clock.wall());
            let offset = find(OffsetSpec::At(time)).await?;
            Ok(if offset.get() < 0 { end } else { offset })
        }
    }
}
