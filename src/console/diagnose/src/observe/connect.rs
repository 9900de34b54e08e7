//! The states of connectors. They come from Connect's status topic, so no worker's address is
//! needed.

use std::time::Duration;

use milena_client::{
    Client, ClientError, Cluster, FetchOptions, GroupFilter, GroupState, OffsetSpec, TopicInfo,
};
use milena_types::{Isolation, TopicName};

use super::observer::Observer;
use crate::rules::connect::{Connectors, is_status_topic};

/// The connectors and tasks in each status topic.
pub(crate) async fn all(observer: &Observer, cluster: &Cluster) -> Vec<(TopicName, Connectors)> {
    let mut all = Vec::new();
    for (name, info) in &cluster.topics {
        if is_status_topic(name.as_str()) {
            let what = format!("the connectors in {name}");
            let reading = Box::pin(read(&observer.client, name, info));
            if let Some(connectors) = observer.attempt(&what, reading).await {
                all.push((name.clone(), connectors));
            }
        }
    }
    all
}

/// How many groups of workers have members. An empty one is soon deleted.
pub(crate) async fn living_groups(observer: &Observer) -> Option<usize> {
    let filter = GroupFilter::default();
    let listing = observer.attempt("groups", observer.client.list_groups(&filter));
    let mut groups = listing.await?;
    groups.retain(|group| group.protocol_type == "connect" && group.state != GroupState::Empty);
    Some(groups.len())
}

async fn read(
    client: &Client,
    topic: &TopicName,
    info: &TopicInfo,
) -> Result<Connectors, ClientError> {
    let options = FetchOptions {
        max_wait: Duration::ZERO,
        ..FetchOptions::default()
    };

    let mut connectors = Connectors::default();
    for &partition in info.partitions.keys() {
        let start = client.list_offsets(
            topic,
            partition,
            OffsetSpec::Earliest,
            Isolation::ReadUncommitted,
        );
        let mut offset = start.await?.offset;
        loop {
            let fetched = client.fetch(topic, partition, offset, &options).await?;
            if fetched.next_offset <= offset {
                break;
            }

            for record in &fetched.records {
                let key = record.key.as_deref().unwrap_or_default();
                connectors.apply(
                    key,
                    record.value.as_deref().unwrap_or_default(),
                    record.timestamp,
                );
            }
            offset = fetched.next_offset;
        }
    }
    Ok(connectors)
}
