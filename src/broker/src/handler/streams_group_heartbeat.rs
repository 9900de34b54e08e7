//! StreamsGroupHeartbeat: a member of a streams group joins, stays or leaves. The internal topics of its topology are
//! created in the background; a later heartbeat finds them.

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::messages::streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;
use milena_wire::messages::streams_group_heartbeat_response::StreamsGroupHeartbeatResponse;

use super::groups::{ask, caller, is_enabled, refusal};
use super::undecodable;
use crate::broker::Broker;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let asked: StreamsGroupHeartbeatRequest = match request.decode() {
        Ok(asked) => asked,
        Err(error) => return undecodable(&error),
    };
    let refused = |error_code| StreamsGroupHeartbeatResponse { error_code, ..Default::default() };
    if !is_enabled(broker, "streams", "streams.version").await {
        return Reply::of(&request, &refused(ErrorCode::UnsupportedVersion.code())).ready();
    }
    let (ticket, group, creation) =
        (request.ticket(), asked.group_id.clone(), broker.auto_topic_creation.clone());
    let heartbeat = GroupRequest::StreamsHeartbeat { caller: caller(&request), request: Box::new(asked) };
    let answer = ask(broker, &group, heartbeat).await;
    Box::pin(async move {
        let mut reply = match answer.await {
            Ok(GroupReply::StreamsHeartbeat(reply)) => reply,
            other => return Reply::of(ticket, &refused(refusal(other))),
        };
        if !reply.missing_topics.is_empty()
            && let Some(reason) = creation.begin_as_given(&reply.missing_topics).await
        {
            reply.explain_missing_topics(&reason);
        }
        Reply::of(ticket, &reply.response)
    })
}
