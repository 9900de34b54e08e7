//! ConsumerGroupHeartbeat: the one request of the members of a consumer group (KIP-848).

use std::sync::Arc;

use milena_group::{Caller, Client, Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;

use super::{ask, caller, check_topics, is_enabled, refusal, user};
use crate::broker::Broker;
use crate::handler::undecodable;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: ConsumerGroupHeartbeatRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let refused = |error_code| ConsumerGroupHeartbeatResponse {
        error_code,
        ..Default::default()
    };
    if !is_enabled(broker, "consumer", "group.version").await {
        return Reply::of(&request, &refused(ErrorCode::UnsupportedVersion.code())).ready();
    }

    let topics = body.subscribed_topic_names.iter().flatten();
    let allowed = access
        .check(Operation::Read, ResourceType::Group, &body.group_id)
        .and_then(|()| check_topics(access, topics));
    if let Err(code) = allowed {
        return Reply::of(&request, &refused(code.code())).ready();
    }

    let client = access.caller().map(|caller| Client {
        principal: Str::copy_from(caller.principal.as_str()),
        address: caller.address,
    });
    let ticket = request.ticket();
    let caller = caller(&request);
    let group = body.group_id.clone();
    let entropy = broker.runtime.entropy.random();
    let heartbeat = GroupRequest::ConsumerHeartbeat {
        caller: Caller { client, ..caller },
        entropy,
        request: body,
    };

    let heartbeat = heartbeat.sent_by(user(&request));
    let answer = ask(broker, access, Operation::Read, &group, heartbeat).await;
    Box::pin(async move {
        let response = match answer.await {
            Ok(GroupReply::ConsumerHeartbeat(response)) => response,
            other => refused(refusal(other)),
        };
        Reply::of(ticket, &response)
    })
}
