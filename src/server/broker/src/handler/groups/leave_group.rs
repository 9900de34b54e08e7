//! LeaveGroup: members leave their group.

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_wire::messages::leave_group_request::LeaveGroupRequest;
use milena_wire::messages::leave_group_response::LeaveGroupResponse;

use super::{ask, refusal};
use crate::broker::Broker;
use crate::handler::undecodable;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: LeaveGroupRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();
    let group = body.group_id.clone();
    let leave = GroupRequest::LeaveGroup {
        version: request.version,
        request: body,
    };

    let answer = ask(broker, access, Operation::Read, &group, leave).await;
    Box::pin(async move {
        let response = match answer.await {
            Ok(GroupReply::LeaveGroup(response)) => response,
            other => LeaveGroupResponse {
                error_code: refusal(other),
                ..Default::default()
            },
        };
        Reply::of(ticket, &response)
    })
}
