//! ShareGroupHeartbeat: a member of a share group joins, stays or leaves (KIP-932).

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use milena_wire::messages::share_group_heartbeat_response::ShareGroupHeartbeatResponse;

use super::{ask, caller, check_share_group, check_topics, refusal, user};
use crate::broker::Broker;
use crate::handler::undecodable;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: ShareGroupHeartbeatRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let refused = |error_code| ShareGroupHeartbeatResponse {
        error_code,
        ..Default::default()
    };
    let snapshot = broker.snapshot().await;
    let topics = body.subscribed_topic_names.iter().flatten();
    let allowed = check_share_group(&snapshot, access, Operation::Read, &body.group_id)
        .and_then(|()| check_topics(access, topics));
    if let Err(code) = allowed {
        return Reply::of(&request, &refused(code.code())).ready();
    }

    let ticket = request.ticket();
    let group = body.group_id.clone();
    let heartbeat = GroupRequest::ShareHeartbeat {
        caller: caller(&request),
        request: body,
    };

    let heartbeat = heartbeat.sent_by(user(&request));
    let answer = ask(broker, access, Operation::Read, &group, heartbeat).await;
    Box::pin(async move {
        let response = match answer.await {
            Ok(GroupReply::ShareHeartbeat(response)) => response,
            other => refused(refusal(other)),
        };
        Reply::of(ticket, &response)
    })
}
