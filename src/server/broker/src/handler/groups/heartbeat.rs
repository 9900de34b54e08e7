//! Heartbeat: a member shows that it is alive, and learns of rebalances.

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_types::ErrorCode;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::heartbeat_response::HeartbeatResponse;

use super::{ask, refusal};
use crate::broker::Broker;
use crate::handler::undecodable;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: HeartbeatRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();

    let group = body.group_id.clone();
    let heartbeat = GroupRequest::Heartbeat(body);
    let answer = ask(broker, access, Operation::Read, &group, heartbeat).await;

    Box::pin(async move {
        let response = match answer.await {
            Ok(GroupReply::Heartbeat(response)) => response,
            // all members get a full session after the load, so nothing is wrong
            Err(ErrorCode::CoordinatorLoadInProgress) => HeartbeatResponse::default(),
            other => HeartbeatResponse {
                error_code: refusal(other),
                ..Default::default()
            },
        };
        Reply::of(ticket, &response)
    })
}
