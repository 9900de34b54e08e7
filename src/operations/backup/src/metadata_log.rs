//! How far a broker has read the metadata log, and whether its answers are therefore up to date.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_client::{Client, ClientError, RpcClient};
use milena_types::{ErrorCode, TopicId};
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};

use crate::TieredError;

/// How long the search for a broker with the latest metadata may take.
const SEARCH_MAX: Duration = Duration::from_secs(20);
/// How long one broker may take to show that it has the latest metadata.
const ATTEMPT_MAX: Duration = Duration::from_secs(4);
const RETRY_DELAY: Duration = Duration::from_millis(100);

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

    let finding = client.runtime().timeout(SEARCH_MAX, current_broker(client));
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

/// Tries one broker after another, until one has read all that the quorum has committed.
async fn current_broker(client: &Client) -> Result<RpcClient, TieredError> {
    loop {
        // A broker without a controller does not answer for a long time.
        let attempt = client.runtime().timeout(ATTEMPT_MAX, try_a_broker(client));
        if let Ok(result) = attempt.await
            && let Some(broker) = result?
        {
            return Ok(broker);
        }
        client.runtime().sleep(RETRY_DELAY).await;
    }
}

/// Some broker, if it has caught up with the quorum.
async fn try_a_broker(client: &Client) -> Result<Option<RpcClient>, TieredError> {
    let Some(high_watermark) = quorum_high_watermark(client).await? else {
        return Ok(None);
    };

    let broker = client.any_connection().await?;
    while last_read(&broker).await? + 1 < high_watermark {
        client.runtime().sleep(RETRY_DELAY).await;
    }
    Ok(Some(broker))
}

/// `None` during an election. A deposed leader may still answer for a few seconds, which is far less
/// than the usual minimum age of an orphan.
async fn quorum_high_watermark(client: &Client) -> Result<Option<i64>, TieredError> {
    let response = client.describe_quorum().await?;
    if response.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
        return Err(TieredError::QuorumHidden);
    }

    let mut logs = response.topics.iter().flat_map(|topic| &topic.partitions);
    let known = logs.find(|log| log.error_code == 0 && log.high_watermark >= 0);
    Ok(known.map(|log| log.high_watermark))
}
