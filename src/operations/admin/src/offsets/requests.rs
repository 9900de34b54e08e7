//! The requests of a reset.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{
    Client, ClientError, CommittedOffset, CommittedOffsets, OffsetAt, OffsetSpec, PerPartition,
};
use milena_runtime::BoxFuture;
use milena_types::{Isolation, Offset, Timestamp, TopicPartition};

use crate::offsets::target::LogOffsets;

/// Finds both ends of each log, and the first record since `time`. The result has an entry for each
/// of `partitions`.
pub fn look_up<'a>(
    client: &'a Client,
    partitions: &'a BTreeSet<TopicPartition>,
    time: Option<Timestamp>,
) -> BoxFuture<'a, Result<PerPartition<LogOffsets>, ClientError>> {
    Box::pin(async move {
        // The end comes before the time. Otherwise a record that arrives between the two questions
        // would be taken for an older one, and skipped.
        let list = |spec| client.partition_offsets(partitions, spec, Isolation::ReadUncommitted);
        let starts = list(OffsetSpec::Earliest).await?;
        let ends = list(OffsetSpec::Latest).await?;
        let times = match time {
            Some(time) => Some(list(OffsetSpec::At(time)).await?),
            None => None,
        };

        let log_of = |partition: &TopicPartition| {
            let start = offset_in(&starts, partition)?;
            let end = offset_in(&ends, partition)?.max(start);

            // The offset is -1 if there is no such record.
            let at_time = match &times {
                Some(times) => Some(offset_in(times, partition)?).filter(|at| at.get() >= 0),
                None => None,
            };
            Ok(LogOffsets {
                start,
                end,
                at_time,
            })
        };

        let mut logs = PerPartition::new();
        for partition in partitions {
            logs.insert(partition.clone(), log_of(partition));
        }
        Ok(logs)
    })
}

/// Stores the committed offsets of a group, or the start offsets of a share group. The coordinator
/// refuses this while the group has members. Returns the partitions that were not changed.
pub fn commit<'a>(
    client: &'a Client,
    group: &'a str,
    is_share_group: bool,
    offsets: &'a BTreeMap<TopicPartition, Offset>,
) -> BoxFuture<'a, Result<Vec<(TopicPartition, ClientError)>, ClientError>> {
    Box::pin(async move {
        if is_share_group {
            return client.alter_share_offsets(group, offsets).await;
        }

        let mut commits = CommittedOffsets::new();
        for (partition, offset) in offsets {
            commits.insert(partition.clone(), CommittedOffset::new(*offset));
        }
        client.alter_offsets(group, &commits).await
    })
}

fn offset_in(
    offsets: &PerPartition<OffsetAt>,
    partition: &TopicPartition,
) -> Result<Offset, ClientError> {
    match offsets.get(partition) {
        Some(Ok(found)) => Ok(found.offset),
        Some(Err(error)) => Err(error.clone()),
        None => Err(ClientError::Incomplete(format!(
            "listing offsets of {partition}"
        ))),
    }
}
