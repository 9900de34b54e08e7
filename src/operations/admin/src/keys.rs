//! Finds the partitions in which keys have a value.
//!
//! A record replaces or deletes its key only in its own partition. Producers hash keys in different
//! ways, and a topic may have grown, so only the logs tell which partition that must be.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use milena_client::{Client, ClientError, Configured, FetchOptions, OffsetSpec, partition_of_key};
use milena_runtime::BoxFuture;
use milena_types::{Isolation, PartitionIndex, TopicName};

/// The result of [`locate`].
#[derive(Default)]
pub struct Located {
    /// For each key that was seen, the partitions in which its last record is no tombstone.
    pub holders: BTreeMap<Bytes, BTreeSet<PartitionIndex>>,
    /// Whether all partitions were read to their ends.
    pub is_complete: bool,
}

/// Whether the records of `topic` replace those with the same key; `None` if that is not known.
pub async fn is_compacted(client: &Client, topic: &TopicName) -> Option<bool> {
    let settings = client
        .settings(Configured::Topic(topic.as_str()))
        .await
        .ok()?;
    let policy = settings
        .iter()
        .find(|setting| setting.name == "cleanup.policy")?;
    Some(policy.value.as_ref()?.contains("compact"))
}

/// Reads the committed records of a topic with so many `partitions`, for `time_max` at most.
pub fn locate<'a>(
    client: &'a Client,
    topic: &'a TopicName,
    partitions: i32,
    keys: &'a BTreeSet<Bytes>,
    time_max: Duration,
) -> BoxFuture<'a, Located> {
    Box::pin(async move {
        // The partitions that Java and librdkafka would choose come first.
        let mut likely = BTreeSet::new();
        for key in keys.iter().filter(|_| partitions > 0) {
            let of_librdkafka = crc32fast::hash(key) % partitions.unsigned_abs();
            likely.extend([
                partition_of_key(key, partitions),
                PartitionIndex(of_librdkafka.cast_signed()),
            ]);
        }
        let mut order = Vec::from_iter((0..partitions).map(PartitionIndex));
        order.sort_by_key(|partition| !likely.contains(partition));

        let mut located = Located::default();
        let reading = async {
            for partition in order {
                read(client, topic, partition, keys, &mut located).await?;
            }
            Ok::<(), ClientError>(())
        };
        let outcome = client.runtime().timeout(time_max, reading).await;
        located.is_complete = matches!(outcome, Ok(Ok(())));
        located
    })
}

async fn read(
    client: &Client,
    topic: &TopicName,
    partition: PartitionIndex,
    keys: &BTreeSet<Bytes>,
    located: &mut Located,
) -> Result<(), ClientError> {
    let isolation = Isolation::ReadCommitted;
    let options = FetchOptions {
        max_wait: Duration::ZERO,
        isolation,
        ..FetchOptions::default()
    };

    let start = client.list_offsets(topic, partition, OffsetSpec::Earliest, isolation);
    let mut offset = start.await?.offset;
    loop {
        let fetched = client.fetch(topic, partition, offset, &options).await?;
        for record in &fetched.records {
            if let Some(key) = record.key.as_ref().and_then(|key| keys.get(key)) {
                let holders = located.holders.entry(key.clone()).or_default();
                if record.value.is_some() {
                    holders.insert(partition);
                } else {
                    holders.remove(&partition);
                }
            }
        }

        offset = fetched.next_offset;
        if offset >= fetched.last_stable_offset.0 {
            return Ok(());
        }
    }
}
