//! AlterShareGroupOffsets: sets the start offsets of a share group without members (KIP-932).

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::ErrorCode;
use milena_wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestTopic,
};
use milena_wire::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponse, AlterShareGroupOffsetsResponsePartition,
    AlterShareGroupOffsetsResponseTopic,
};

use super::{ask, check_share_group, denial_message, refusal, user};
use crate::broker::Broker;
use crate::handler::undecodable;

/// Answers when the share coordinators have stored the offsets.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let mut body: AlterShareGroupOffsetsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let refused = |error_code| AlterShareGroupOffsetsResponse {
        error_code,
        error_message: denial_message(error_code),
        ..Default::default()
    };
    let snapshot = broker.snapshot().await;
    let group = body.group_id.clone();
    if let Err(code) = check_share_group(&snapshot, access, Operation::Read, &group) {
        return Reply::of(&request, &refused(code.code())).ready();
    }

    let mut denied = Vec::new();
    for topic in std::mem::take(&mut body.topics) {
        match access.check(Operation::Read, ResourceType::Topic, &topic.topic_name) {
            Ok(()) => body.topics.push(topic),
            Err(code) => denied.push(refused_topic(topic, code)),
        }
    }

    let ticket = request.ticket();
    let alter = GroupRequest::AlterShareOffsets(body);
    let alter = alter.sent_by(user(&request));
    let answer = ask(broker, access, Operation::Read, &group, alter).await;
    Box::pin(async move {
        let mut response = match answer.await {
            Ok(GroupReply::AlterShareOffsets(response)) => response,
            other => refused(refusal(other)),
        };

        if response.error_code == ErrorCode::None.code() {
            response.responses.extend(denied);
        }
        Reply::of(ticket, &response)
    })
}

fn refused_topic(
    topic: AlterShareGroupOffsetsRequestTopic,
    code: ErrorCode,
) -> AlterShareGroupOffsetsResponseTopic {
    let mut partitions = Vec::new();
    for partition in topic.partitions {
        partitions.push(AlterShareGroupOffsetsResponsePartition {
            partition_index: partition.partition_index,
            error_code: code.code(),
            error_message: denial_message(code.code()),
            ..Default::default()
        });
    }

    AlterShareGroupOffsetsResponseTopic {
        topic_name: topic.topic_name,
        partitions,
        ..Default::default()
    }
}
