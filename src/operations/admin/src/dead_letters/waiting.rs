//! Finds and reads the letters that were not sent back yet.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use milena_client::{Client, ClientError, CommittedOffsets, FetchOptions, Fetched, Record};
use milena_runtime::BoxFuture;
use milena_types::{Isolation, Offset, TopicPartition};

/// The group whose offsets say which letters were sent back. It never has members.
pub const GROUP: &str = "milena-dead-letters";

const FETCH_BYTES: i32 = 256 << 10;

/// The offsets of the letters that wait. A partition without any has no entry.
pub type Waiting = BTreeMap<TopicPartition, Range<Offset>>;

/// What waits in `partitions` now. A record that fails again gets a letter after these, so sending
/// them comes to an end.
pub fn waiting<'a>(
    client: &'a Client,
    partitions: &'a BTreeSet<TopicPartition>,
) -> BoxFuture<'a, Result<Waiting, ClientError>> {
    Box::pin(async move {
        let sent = client.committed_offsets(&[GROUP]).await?.remove(GROUP);
        let sent =
            sent.ok_or_else(|| ClientError::Incomplete(format!("the offsets of {GROUP}")))??;

        let mut waiting = stored(client, partitions).await?;
        skip_committed(&mut waiting, &sent);
        Ok(waiting)
    })
}

/// All offsets that `partitions` hold.
pub async fn stored(
    client: &Client,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<Waiting, ClientError> {
    let mut stored = Waiting::new();
    for (partition, log) in crate::offsets::look_up(client, partitions, None).await? {
        let log = log?;
        if log.start < log.end {
            stored.insert(partition, log.start..log.end);
        }
    }
    Ok(stored)
}

/// Removes from `waiting` what a group has passed.
pub fn skip_committed(waiting: &mut Waiting, group: &CommittedOffsets) {
    waiting.retain(|partition, offsets| {
        if let Some(committed) = group.get(partition) {
            offsets.start = offsets.start.max(committed.offset);
        }
        offsets.start < offsets.end
    });
}

/// The first committed record of `partition` from `offset` on.
pub fn first_record<'a>(
    client: &'a Client,
    partition: &'a TopicPartition,
    mut offset: Offset,
) -> BoxFuture<'a, Result<Option<Record>, ClientError>> {
    Box::pin(async move {
        loop {
            let fetched = fetch(client, partition, offset).await?;
            if !fetched.records.is_empty() || fetched.next_offset <= offset {
                return Ok(fetched.records.into_iter().next());
            }
            offset = fetched.next_offset;
        }
    })
}

/// Fetches without waiting for new records. What was aborted must not come back.
pub(crate) async fn fetch(
    client: &Client,
    partition: &TopicPartition,
    offset: Offset,
) -> Result<Fetched, ClientError> {
    let options = FetchOptions {
        max_wait: Duration::ZERO,
        max_bytes: FETCH_BYTES,
        isolation: Isolation::ReadCommitted,
        ..FetchOptions::default()
    };
    client
        .fetch(&partition.topic, partition.partition, offset, &options)
        .await
}
