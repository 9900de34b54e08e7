//! The states of connectors. They come from Connect's status topic, so no worker's address is
//! needed.

use std::time::Duration;

use milena_client::{
    Client, ClientError, Cluster, FetchOptions, GroupFilter, GroupState, OffsetSpec, TopicInfo,
};
use milena_types::{Isolation, TopicName};

use super::observer::Observer;
use crate::rules::connect::{Connectors, is_status_topic};

/// The connectors and tasks of each group of workers.
pub(crate) async fn all(observer: &Observer, cluster: &Cluster) -> Vec<Connectors> {
    let mut all = Vec::new();
    for (name, info) in &cluster.topics {
        if is_status_topic(name.as_str()) {
            let what = format!("the connectors in {name}");
            let reading = Box::pin(read(&observer.client, name, info));
            all.extend(observer.attempt(&what, reading).await);
        }
    }
    all
}

/// Whether workers have run here, and all have left. A mirror or a restore copies the status topic,
/// but not the group of its workers.
pub(crate) async fn lacks_workers(observer: &Observer) -> bool {
    let filter = GroupFilter::default();
    let listing = observer.attempt("groups", observer.client.list_groups(&filter));
    let mut groups = listing.await.unwrap_or_default();
    groups.retain(|group| group.protocol_type == "connect");

    if groups.is_empty() {
        observer.note_unknown("whether connectors run: no group of workers was found".to_owned());
        return false;
    }
    groups.iter().all(|group| group.state == GroupState::Empty)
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
