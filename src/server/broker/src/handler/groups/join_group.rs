//! JoinGroup: a member joins a group. The reply waits for the other members.

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::join_group_response::JoinGroupResponse;

use super::{ask, caller, refusal, user};
use crate::broker::Broker;
use crate::handler::undecodable;

/// The first version in which a response can be without a protocol (KIP-559).
const NULL_PROTOCOL_SINCE: i16 = 7;

/// Joins, and answers when the group is complete.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: JoinGroupRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();
    let member_id = body.member_id.detached();

    let group = body.group_id.clone();
    let join = GroupRequest::JoinGroup {
        caller: caller(&request),
        entropy: broker.runtime.entropy.random(),
        request: body,
    };
    let join = join.sent_by(user(&request));
    let answer = ask(broker, access, Operation::Read, &group, join).await;

    Box::pin(async move {
        let response = match answer.await {
            Ok(GroupReply::JoinGroup(response)) => response,
            Err(code @ ErrorCode::GroupAuthorizationFailed) => {
                let protocol_name = (ticket.version < NULL_PROTOCOL_SINCE).then(Str::new);
                JoinGroupResponse {
                    error_code: code.code(),
                    protocol_name,
                    ..Default::default()
                }
            }
            other => JoinGroupResponse {
                error_code: refusal(other),
                member_id,
                ..Default::default()
            },
        };
        Reply::of(ticket, &response)
    })
}
