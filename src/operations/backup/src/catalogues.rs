//! Reads `__remote_log_metadata` as a client.

use std::collections::BTreeSet;

use milena_client::{Client, FetchOptions, Isolation, OffsetSpec};
use milena_runtime::BoxFuture;
use milena_tiering::{METADATA_TOPIC, Record, metadata_partition};
use milena_types::{ErrorCode, Offset, PartitionIndex, TopicIdPartition, TopicName};

use crate::TieredError;

/// Passes the committed records to `apply`, in order for each tiered partition. With `only`, it
/// reads just those partitions of the metadata topic that hold the records of `only`.
pub fn replay<'a>(
    client: &'a Client,
    only: Option<&'a [TopicIdPartition]>,
    apply: &'a mut (dyn FnMut(Record) + Send),
) -> BoxFuture<'a, Result<(), TieredError>> {
    Box::pin(async move {
        let topic = TopicName::new(METADATA_TOPIC).expect("a valid name");
        let cluster = match client.describe_topics(std::slice::from_ref(&topic)).await {
            Ok(cluster) => cluster,
            // Brokers create it when a topic is first tiered.
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => return Ok(()),
            Err(error) => return Err(error.into()),
        };

        let described = cluster.topics.get(&topic);
        let count = described.map_or(0, |info| info.partitions.len() as i32);
        let selected: BTreeSet<PartitionIndex> = match only {
            Some(tiered) if count > 0 => tiered
                .iter()
                .map(|partition| metadata_partition(*partition, count))
                .collect(),
            _ => (0..count).map(PartitionIndex).collect(),
        };

        for partition in selected {
            replay_partition(client, &topic, partition, apply).await?;
        }
        Ok(())
    })
}

/// Starts at offset 0, so that a partition whose first records were deleted is an error.
async fn replay_partition(
    client: &Client,
    topic: &TopicName,
    partition: PartitionIndex,
    apply: &mut (dyn FnMut(Record) + Send),
) -> Result<(), TieredError> {
    let isolation = Isolation::ReadUncommitted;
    let end = client.list_offsets(topic, partition, OffsetSpec::Latest, isolation);
    let end = end.await?.offset;

    let options = FetchOptions::default();
    let mut next = Offset::ZERO;
    while next < end {
        let fetched = client.fetch(topic, partition, next, &options).await?;

        for record in fetched.records {
            let offset = record.offset;
            let decoded = Record::decode(record.value.unwrap_or_default()).map_err(|error| {
                TieredError::BadRecord {
                    partition,
                    offset,
                    error,
                }
            })?;
            apply(decoded);
        }
        next = fetched.next_offset;
    }
    Ok(())
}
