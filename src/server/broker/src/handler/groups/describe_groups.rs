//! DescribeGroups: the state and the members of classic groups.

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::ErrorCode;
use milena_wire::messages::describe_groups_request::DescribeGroupsRequest;
use milena_wire::messages::describe_groups_response::{DescribeGroupsResponse, DescribedGroup};

use super::{ask, distinct, refusal};
use crate::broker::Broker;
use crate::handler::undecodable;

/// Answers. Each group is described once, so that a small request cannot cause a large response.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: DescribeGroupsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();

    let mut answers = Vec::new();
    for group_id in distinct(&body.groups) {
        let describe = GroupRequest::DescribeGroup {
            version: request.version,
            group_id: group_id.clone(),
        };
        let answer = ask(broker, access, Operation::Describe, group_id, describe).await;
        answers.push((group_id.detached(), answer));
    }

    let with_operations = body.include_authorized_operations;
    let access = access.clone();
    Box::pin(async move {
        let mut groups = Vec::new();
        for (group_id, answer) in answers {
            let mut group = match answer.await {
                Ok(GroupReply::DescribeGroup(group)) => group,
                other => DescribedGroup {
                    group_id,
                    error_code: refusal(other),
                    ..Default::default()
                },
            };

            if with_operations && group.error_code == ErrorCode::None.code() {
                group.authorized_operations =
                    access.authorized_operations(ResourceType::Group, &group.group_id);
            }

            groups.push(group);
        }

        let response = DescribeGroupsResponse {
            groups,
            ..Default::default()
        };
        Reply::of(ticket, &response)
    })
}
