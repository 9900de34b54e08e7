//! Finds out what lies in the object store, with requests that any Kafka answers.

use std::collections::BTreeSet;

use milena_client::{Client, ClientError, OffsetSpec};
use milena_types::{Timestamp, TopicName};

/// Asks ListOffsets for the first offset on the leader's disk.
pub const EARLIEST_LOCAL: OffsetSpec = OffsetSpec::At(Timestamp(-4));
/// Asks ListOffsets for the last offset in the store. It is negative if there is none.
pub const LATEST_TIERED: OffsetSpec = OffsetSpec::At(Timestamp(-5));

/// Those of `topics` that are tiered.
pub async fn tiered_topics(
    client: &Client,
    topics: &[TopicName],
) -> Result<BTreeSet<TopicName>, ClientError> {
    let mut tiered = BTreeSet::new();
    for (topic, settings) in client
        .topic_settings(topics, &["remote.storage.enable"])
        .await?
    {
        if settings
            .iter()
            .any(|setting| setting.value.as_deref() == Some("true"))
        {
            tiered.insert(topic);
        }
    }
    Ok(tiered)
}
