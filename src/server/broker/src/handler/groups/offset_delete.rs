//! OffsetDelete: deletes committed offsets of a group. Partitions that do not exist are rejected
//! here, the others are passed on to the group's coordinator.

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_types::{ErrorCode, PartitionIndex};
use milena_wire::messages::offset_delete_request::{OffsetDeleteRequest, OffsetDeleteRequestTopic};
use milena_wire::messages::offset_delete_response::{
    OffsetDeleteResponse, OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};

use super::{ask, refusal};
use crate::broker::Broker;
use crate::handler::undecodable;
use crate::snapshot::Snapshot;

/// Deletes, and answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let mut body: OffsetDeleteRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();

    let snapshot = broker.snapshot().await;
    let mut unknown = Vec::new();
    body.topics.retain_mut(|topic| {
        unknown.extend(take_unknown(&snapshot, access, topic));
        !topic.partitions.is_empty()
    });

    let group = body.group_id.clone();
    let delete = GroupRequest::OffsetDelete(body);
    let answer = ask(broker, access, Operation::Delete, &group, delete).await;

    Box::pin(async move {
        let mut response = match answer.await {
            Ok(GroupReply::OffsetDelete(response)) => response,
            other => OffsetDeleteResponse {
                error_code: refusal(other),
                ..Default::default()
            },
        };

        // an error of the whole request has no topics
        if response.error_code == ErrorCode::None.code() {
            merge(&mut response, unknown);
        }
        Reply::of(ticket, &response)
    })
}

/// Removes the partitions of `topic` that do not exist or are denied, and returns the answer for
/// them.
fn take_unknown(
    snapshot: &Snapshot,
    access: &Access,
    topic: &mut OffsetDeleteRequestTopic,
) -> Option<OffsetDeleteResponseTopic> {
    let known = snapshot.allowed_topic_named(access, Operation::Read, &topic.name);
    let code = known.err().unwrap_or(ErrorCode::UnknownTopicOrPartition);

    let mut partitions = Vec::new();
    topic.partitions.retain(|partition| {
        let index = PartitionIndex(partition.partition_index);
        let exists = known.is_ok_and(|known| known.partition(index).is_some());
        if !exists {
            partitions.push(OffsetDeleteResponsePartition {
                partition_index: partition.partition_index,
                error_code: code.code(),
            });
        }

        exists
    });

    (!partitions.is_empty()).then(|| OffsetDeleteResponseTopic {
        name: topic.name.detached(),
        partitions,
    })
}

/// Adds the answers for unknown partitions. Kafka has each topic once.
fn merge(response: &mut OffsetDeleteResponse, unknown: Vec<OffsetDeleteResponseTopic>) {
    for topic in unknown {
        let listed = response
            .topics
            .iter_mut()
            .find(|known| known.name == topic.name);
        match listed {
            Some(known) => known.partitions.extend(topic.partitions),
            None => response.topics.push(topic),
        }
    }
}
