//! How far a broker has read the metadata log, and whether its answers are therefore up to date.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_client::{Client, ClientError, RpcClient};
use milena_types::{ErrorCode, TopicId};
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};

use crate::TieredError;

/// How long a broker may take to read what the quorum has committed.
const CATCH_UP_MAX: Duration = Duration::from_secs(10);
const CATCH_UP_PAUSE: Duration = Duration::from_millis(100);

/// The offset of the last metadata record that `broker` has read.
pub(crate) async fn last_read(broker: &RpcClient) -> Result<i64, ClientError> {
    let request = ApiVersionsRequest {
        client_software_name: "milena".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    };
    Ok(broker.call(&request).await?.finalized_features_epoch)
}

/// Those of `topics` that no longer exist. Each of them must have existed before this call.
///
/// The list of all topics cannot tell. It also omits those that the user may not describe, and
/// those that its broker has not heard of yet.
pub(crate) async fn vanished_topics(
    client: &Client,
    topics: &BTreeSet<TopicId>,
) -> Result<BTreeSet<TopicId>, TieredError> {
    if topics.is_empty() {
        return Ok(BTreeSet::new());
    }

    let finding = client
        .runtime()
        .timeout(CATCH_UP_MAX, current_broker(client));
    let broker = finding.await.map_err(|_| TieredError::StaleMetadata)??;

    let by_id = |id: &TopicId| MetadataRequestTopic {
        topic_id: *id,
        name: None,
        ..Default::default()
    };
    let request = MetadataRequest {
        topics: Some(topics.iter().map(by_id).collect()),
        allow_auto_topic_creation: false,
        ..Default::default()
    };
    let reply = broker.call(&request).await.map_err(ClientError::from)?;

    // Any other code leaves it open whether the topic exists, so its objects stay.
    let unknown = reply
        .topics
        .iter()
        .filter(|topic| topic.error_code == ErrorCode::UnknownTopicId.code());
    Ok(unknown.map(|topic| topic.topic_id).collect())
}

/// Waits for a broker that has read all that the quorum had committed when this call began.
async fn current_broker(client: &Client) -> Result<RpcClient, TieredError> {
    let committed_end = committed_end(client).await?;

    let broker = client.any_connection().await?;
    while last_read(&broker).await? + 1 < committed_end {
        client.runtime().sleep(CATCH_UP_PAUSE).await;
    }
    Ok(broker)
}

/// The high watermark of the metadata log.
async fn committed_end(client: &Client) -> Result<i64, TieredError> {
    let response = client.describe_quorum().await?;
    if response.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
        return Err(TieredError::QuorumHidden);
    }

    let mut logs = response.topics.iter().flat_map(|topic| &topic.partitions);
    match logs.next() {
        // A new leader of the quorum does not know the high watermark yet, and says -1.
        Some(log) if log.error_code == 0 && log.high_watermark >= 0 => Ok(log.high_watermark),
        _ => Err(TieredError::StaleMetadata),
    }
}
