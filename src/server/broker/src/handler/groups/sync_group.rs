//! SyncGroup: a member gets its assignment, which the group's leader sends.

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_types::ErrorCode;
use milena_wire::messages::sync_group_request::SyncGroupRequest;
use milena_wire::messages::sync_group_response::SyncGroupResponse;

use super::{ask, refusal};
use crate::broker::Broker;
use crate::handler::undecodable;

/// The first version with the protocol's type and name, which must not be null (KIP-559).
const PROTOCOL_SINCE: i16 = 5;

/// Answers when the leader has sent the assignment.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: SyncGroupRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();

    let has_protocol = body.protocol_type.is_some() && body.protocol_name.is_some();
    if request.version >= PROTOCOL_SINCE && !has_protocol {
        let response = SyncGroupResponse {
            error_code: ErrorCode::InconsistentGroupProtocol.code(),
            ..Default::default()
        };
        return Reply::of(ticket, &response).ready();
    }

    let group = body.group_id.clone();
    let sync = GroupRequest::SyncGroup(body);
    let answer = ask(broker, access, Operation::Read, &group, sync).await;

    Box::pin(async move {
        let response = match answer.await {
            Ok(GroupReply::SyncGroup(response)) => response,
            other => SyncGroupResponse {
                error_code: refusal(other),
                ..Default::default()
            },
        };
        Reply::of(ticket, &response)
    })
}
