//! Waits until an application has processed what its topics hold. It looks only at the ends of the
//! topics and at the committed offsets of the group, so it does not matter which instances do the
//! work.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_client::{
    Client, ClientError, Isolation, Offset, OffsetSpec, TopicName, TopicPartition,
};
use milena_machine::exponential_backoff;
use milena_streams_core::{Source, Topology};
use milena_types::ErrorCode;

/// The pause between two looks at the committed offsets doubles from the first to the second.
const POLL_MIN: Duration = Duration::from_millis(5);
const POLL_MAX: Duration = Duration::from_millis(100);

/// Returns when the application has processed and committed the records that its source topics have
/// now, and what these cause in its repartition topics. In a foreign-key join, the last responses
/// may still be on their way.
///
/// It waits for as long as no instance runs. The wait can be cancelled.
pub async fn until_caught_up(client: &Client, topology: &Topology) -> Result<(), ClientError> {
    let mut walk = Walk::new(topology);
    for subtopology in topology.subtopologies() {
        for source in &subtopology.sources {
            walk.visit(source);
        }
    }

    until_processed(client, topology.application_id(), &walk.order).await
}

/// The sources whose records lead to the repartition topic `topic`, upstream first. In a
/// foreign-key join, records go round in a circle, so the topic itself can be among them.
pub(crate) fn upstream_of<'a>(topology: &'a Topology, topic: &TopicName) -> Vec<&'a Source> {
    let mut walk = Walk::new(topology);
    walk.visit_writers_of(topic);
    walk.order
}

/// A depth-first search that lists each source after those that lead to it.
struct Walk<'a> {
    topology: &'a Topology,
    visited: BTreeSet<&'a TopicName>,
    order: Vec<&'a Source>,
}

impl<'a> Walk<'a> {
    fn new(topology: &'a Topology) -> Walk<'a> {
        Walk {
            topology,
            visited: BTreeSet::new(),
            order: Vec::new(),
        }
    }

    fn visit(&mut self, source: &'a Source) {
        if self.visited.insert(&source.topic) {
            self.visit_writers_of(&source.topic);
            self.order.push(source);
        }
    }

    fn visit_writers_of(&mut self, topic: &TopicName) {
        for subtopology in self.topology.subtopologies() {
            if subtopology.repartition_sinks.contains(topic) {
                for source in &subtopology.sources {
                    self.visit(source);
                }
            }
        }
    }
}

/// Waits until the group has committed the end of each source in turn. An offset is committed only
/// after the output for it is written, so the end of the next source includes that output.
pub(crate) async fn until_processed(
    client: &Client,
    group: &str,
    sources: &[&Source],
) -> Result<(), ClientError> {
    for source in sources {
        let ends = ends_of(client, source).await?;
        let mut polls = 0;
        while !has_committed(client, group, &ends).await? {
            let pause = exponential_backoff(POLL_MIN, POLL_MAX, polls);
            client.runtime().sleep(pause).await;
            polls = polls.saturating_add(1);
        }
    }

    Ok(())
}

async fn has_committed(
    client: &Client,
    group: &str,
    ends: &BTreeMap<TopicPartition, Offset>,
) -> Result<bool, ClientError> {
    let mut by_group = client.committed_offsets(&[group]).await?;
    let committed = match by_group.remove(group) {
        Some(Ok(committed)) => committed,
        Some(Err(error)) if error.code() != Some(ErrorCode::GroupIdNotFound) => return Err(error),
        // A group that does not exist yet has committed nothing.
        Some(Err(_)) | None => BTreeMap::new(),
    };

    Ok(ends.iter().all(|(partition, end)| {
        let offset = committed
            .get(partition)
            .map_or(Offset::ZERO, |committed| committed.offset);
        offset >= *end
    }))
}

/// The end of each partition.
pub(crate) async fn ends_of(
    client: &Client,
    source: &Source,
) -> Result<BTreeMap<TopicPartition, Offset>, ClientError> {
    let is_repartition = source.repartition.is_some();
    let topics = std::slice::from_ref(&source.topic);
    let cluster = match client.describe_topics(topics).await {
        // The group has not created it yet.
        Err(error)
            if is_repartition && error.code() == Some(ErrorCode::UnknownTopicOrPartition) =>
        {
            return Ok(BTreeMap::new());
        }
        described => described?,
    };

    let mut partitions = BTreeSet::new();
    if let Some(info) = cluster.topics.get(&source.topic) {
        for partition in info.partitions.keys() {
            partitions.insert(TopicPartition {
                topic: source.topic.clone(),
                partition: *partition,
            });
        }
    }

    // In a repartition topic, committed output can lie behind the open transaction of another
    // thread, or still wait for its marker. Those transactions end soon, unlike one that a foreign
    // producer has open in a source topic.
    let isolation = if is_repartition {
        Isolation::ReadUncommitted
    } else {
        Isolation::ReadCommitted
    };
    let listed = client
        .partition_offsets(&partitions, OffsetSpec::Latest, isolation)
        .await?;

    let mut ends = BTreeMap::new();
    for (partition, end) in listed {
        ends.insert(partition, end?.offset);
    }
    Ok(ends)
}
