//! The states of connectors. They come from Connect's status topic, so no worker's address is
//! needed.

use std::time::Duration;

use milena_client::{Client, ClientError, Cluster, FetchOptions, OffsetSpec, TopicInfo};
use milena_types::{Isolation, TopicName};

use super::observer::Observer;
use crate::rules::connect::{Failures, is_status_topic};

/// The failed connectors and tasks of each group of workers.
pub(crate) async fn failures(observer: &Observer, cluster: &Cluster) -> Vec<Failures> {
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

async fn read(
    client: &Client,
    topic: &TopicName,
    info: &TopicInfo,
) -> Result<Failures, ClientError> {
    let options = FetchOptions {
        max_wait: Duration::ZERO,
        ..FetchOptions::default()
    };

    let mut failures = Failures::default();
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
                failures.apply(key, record.value.as_deref().unwrap_or_default());
            }
            offset = fetched.next_offset;
        }
    }
    Ok(failures)
}
