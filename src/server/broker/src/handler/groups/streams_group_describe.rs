//! StreamsGroupDescribe: the topology, the members and the tasks of streams groups.

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::ErrorCode;
use milena_wire::messages::streams_group_describe_request::StreamsGroupDescribeRequest;
use milena_wire::messages::streams_group_describe_response::{
    DescribedGroup, StreamsGroupDescribeResponse,
};

use super::{ask, check_topics, distinct, is_enabled, refusal};
use crate::broker::Broker;
use crate::handler::undecodable;

/// Kafka keeps the processors of a topology only in a plugin (KIP-1331). This is the status without
/// a description.
const DESCRIPTION_NOT_STORED: i8 = 1;

/// Answers. Each group is described once, so that a small request cannot cause a large response.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: StreamsGroupDescribeRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();
    let refused = |group_id, error_code| DescribedGroup {
        group_id,
        error_code,
        ..Default::default()
    };
    let is_enabled = is_enabled(broker, "streams", "streams.version").await;

    let mut answers = Vec::new();
    let mut groups = Vec::new();
    for group_id in distinct(&body.group_ids) {
        if is_enabled {
            let describe = GroupRequest::StreamsDescribe(group_id.clone());
            let answer = ask(broker, access, Operation::Describe, group_id, describe).await;
            answers.push((group_id.clone(), answer));
        } else {
            let error_code = ErrorCode::UnsupportedVersion.code();
            groups.push(refused(group_id.clone(), error_code));
        }
    }

    let with_operations = body.include_authorized_operations;
    let with_description = body.include_topology_description;
    let access = access.clone();
    Box::pin(async move {
        for (group_id, answer) in answers {
            let mut group = match answer.await {
                Ok(GroupReply::StreamsDescribe(group)) => hide_denied(&access, *group),
                other => refused(group_id, refusal(other)),
            };

            let is_found = group.error_code == ErrorCode::None.code();
            if is_found && with_operations {
                group.authorized_operations =
                    access.authorized_operations(ResourceType::Group, &group.group_id);
            }

            if is_found && with_description {
                group.topology_description_status = DESCRIPTION_NOT_STORED;
            }

            groups.push(group);
        }

        let response = StreamsGroupDescribeResponse {
            groups,
            ..Default::default()
        };
        Reply::of(ticket, &response)
    })
}

/// Replaces a group by an error if the client may not describe a topic of its topology.
fn hide_denied(access: &Access, group: DescribedGroup) -> DescribedGroup {
    let parts = group
        .topology
        .iter()
        .flat_map(|topology| topology.subtopologies.iter().flatten());

    let topics = parts.flat_map(|part| {
        let internal = part
            .repartition_source_topics
            .iter()
            .chain(&part.state_changelog_topics);
        part.source_topics
            .iter()
            .chain(&part.repartition_sink_topics)
            .chain(internal.map(|topic| &topic.name))
    });
    let Err(code) = check_topics(access, topics) else {
        return group;
    };

    let error_message = Some(
        "The described group uses topics that the client is not authorized to describe.".into(),
    );
    DescribedGroup {
        group_id: group.group_id,
        error_code: code.code(),
        error_message,
        ..Default::default()
    }
}
