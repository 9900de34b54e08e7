//! What the clients of our workloads and those of an application's test have in common.

use milena_client::{Client, ClientError, FetchOptions, Isolation, OffsetSpec, Record, TopicName};
use milena_types::{Offset, PartitionIndex};

/// The replication factor of a topic that uses the brokers' default (`default.replication.factor`).
pub const BROKERS_CHOICE: i16 = -1;

/// The committed records of a partition, from the offset `from` to its last stable offset.
pub async fn read_committed(
    client: &Client,
    topic: &TopicName,
    partition: PartitionIndex,
    from: Offset,
) -> Result<Vec<Record>, ClientError> {
    let isolation = Isolation::ReadCommitted;
    let options = FetchOptions {
        isolation,
        ..FetchOptions::default()
    };

    // A fetch may go to a follower, which learns the end later than the leader.
    let end = client
        .list_offsets(topic, partition, OffsetSpec::Latest, isolation)
        .await?;

    let mut reader = client.reader(topic, partition, from);
    let mut records = Vec::new();
    let mut position = from;
    while position < end.offset {
        let fetched = reader.next(&options).await?;
        position = fetched.next_offset;
        records.extend(fetched.records);
    }
    Ok(records)
}
