//! DeleteRecords (KIP-107): raises the start of logs. Answered once that is durable here and all
//! live replicas have deleted the records, or after the timeout. Topics that are protected or only
//! compacted are rejected.

use std::sync::Arc;
use std::time::Duration;

use milena_metadata::Topic;
use milena_probe::sometimes;
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_tiering::METADATA_TOPIC;
use milena_types::internal_topics::is_internal;
use milena_types::{ErrorCode, Instant, Offset, PartitionIndex};
use milena_wire::messages::delete_records_request::DeleteRecordsRequest;
use milena_wire::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsResponse, DeleteRecordsTopicResult,
};

use crate::broker::Broker;
use crate::fetch::waiters::Kind;
use crate::handler::undecodable;
use crate::partition::Partition;
use crate::snapshot::Snapshot;

/// The low watermark of a partition with an error.
const NO_WATERMARK: i64 = -1;

/// A partition whose followers may not have deleted the records yet.
struct Pending {
    /// The index of its topic in the response.
    topic_position: usize,
    /// Its index within that topic.
    partition_position: usize,
    partition: Arc<Partition>,
    /// The new start of the log.
    to: Offset,
}

/// Deletes and answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: DeleteRecordsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let wait = Duration::from_millis(u64::try_from(body.timeout_ms).unwrap_or(0));
    let deadline = broker.runtime.clock.now().after(wait);
    let snapshot = broker.snapshot().await;

    let mut response = DeleteRecordsResponse::default();
    let mut pending = Vec::new();
    for topic in &body.topics {
        let mut answers = DeleteRecordsTopicResult {
            name: topic.name.detached(),
            ..Default::default()
        };
        let allowed = snapshot.allowed_topic_named(access, Operation::Delete, &topic.name);

        for partition in &topic.partitions {
            let index = partition.partition_index;
            let mut result = DeleteRecordsPartitionResult {
                partition_index: index,
                ..Default::default()
            };
            match delete(&snapshot, allowed, index, Offset(partition.offset)).await {
                Ok((partition, to)) => pending.push(Pending {
                    topic_position: response.topics.len(),
                    partition_position: answers.partitions.len(),
                    partition,
                    to,
                }),
                Err(code) => set_result(&mut result, Err(code)),
            }
            answers.partitions.push(result);
        }

        response.topics.push(answers);
    }

    // the memory of the request is freed before the wait, because it counts against the limit for
    // all requests
    let broker = broker.clone();
    let ticket = request.ticket();
    Box::pin(async move {
        for deletion in pending {
            let low_watermark =
                until_deleted(&broker, &deletion.partition, deletion.to, deadline).await;
            let topic = &mut response.topics[deletion.topic_position];
            set_result(
                &mut topic.partitions[deletion.partition_position],
                low_watermark,
            );
        }

        Reply::of(ticket, &response)
    })
}

fn set_result(result: &mut DeleteRecordsPartitionResult, low_watermark: Result<Offset, ErrorCode>) {
    result.low_watermark = low_watermark.map_or(NO_WATERMARK, Offset::get);
    result.error_code = low_watermark.err().unwrap_or(ErrorCode::None).code();
}

/// Waits until no live replica has records below `to`. Returns the low watermark.
async fn until_deleted(
    broker: &Broker,
    partition: &Partition,
    to: Offset,
    deadline: Instant,
) -> Result<Offset, ErrorCode> {
    let mut low_watermark = partition.low_watermark().await?.offset();
    if low_watermark >= to {
        return Ok(low_watermark);
    }

    sometimes!("DeleteRecords waited for followers");
    let waiting = broker
        .purgatory
        .add(Kind::Replication, &[&partition.waiters], deadline)
        .await;

    loop {
        low_watermark = partition.low_watermark().await?.offset();
        if low_watermark >= to {
            return Ok(low_watermark);
        }

        waiting
            .changed()
            .await
            .map_err(|_| ErrorCode::RequestTimedOut)?;
    }
}

async fn delete(
    snapshot: &Snapshot,
    topic: Result<&Topic, ErrorCode>,
    index: i32,
    to: Offset,
) -> Result<(Arc<Partition>, Offset), ErrorCode> {
    let topic = topic?;
    let name = topic.name.as_str();
    let is_brokers_own = is_internal(name) || name == METADATA_TOPIC;
    if is_brokers_own && topic.partition(PartitionIndex(index)).is_some() {
        return Err(ErrorCode::InvalidTopicException);
    }

    let (partition, settings) = snapshot.partition_of(topic, index)?;
    let policy = settings.cleanup_policy;
    if settings.is_protected || (policy.compact && !policy.delete) {
        return Err(ErrorCode::PolicyViolation);
    }

    let to = partition.delete_records(to).await?;
    Ok((partition, to))
}
