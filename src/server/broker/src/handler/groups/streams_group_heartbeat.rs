//! StreamsGroupHeartbeat: a member of a streams group joins, stays or leaves. The internal topics
//! of its topology are created in the background; a later heartbeat finds them.

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::internal_topics::is_internal;
use milena_types::{ErrorCode, TopicName};
use milena_wire::Str;
use milena_wire::messages::streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;
use milena_wire::messages::streams_group_heartbeat_response::StreamsGroupHeartbeatResponse;

use super::{ask, caller, check_topics, is_enabled, refusal, user};
use crate::broker::Broker;
use crate::controller::client::requester;
use crate::handler::{check_creation, undecodable};

/// The most denied topics in a status.
const NAMED_MAX: usize = 10;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: StreamsGroupHeartbeatRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let refused = |error_code| StreamsGroupHeartbeatResponse {
        error_code,
        ..Default::default()
    };
    if !is_enabled(broker, "streams", "streams.version").await {
        return Reply::of(&request, &refused(ErrorCode::UnsupportedVersion.code())).ready();
    }

    let allowed = access.check(Operation::Read, ResourceType::Group, &body.group_id);
    if let Err(code) = allowed.and_then(|()| check_topology(access, &body)) {
        return Reply::of(&request, &refused(code.code())).ready();
    }

    let ticket = request.ticket();
    let group = body.group_id.clone();
    let creation = broker.auto_topic_creation.clone();
    let heartbeat = GroupRequest::StreamsHeartbeat {
        caller: caller(&request),
        request: Box::new(body),
    };

    let heartbeat = heartbeat.sent_by(user(&request));
    let answer = ask(broker, access, Operation::Read, &group, heartbeat).await;
    let access = access.clone();
    let requester = requester(&request);
    Box::pin(async move {
        let mut reply = match answer.await {
            Ok(GroupReply::StreamsHeartbeat(reply)) => reply,
            other => return Reply::of(ticket, &refused(refusal(other))),
        };

        let missing = reply.missing_topics.iter().map(|topic| topic.name.as_str());
        let denied: Vec<&str> = missing
            .filter(|name| check_creation(&access, name).is_err())
            .collect();
        if !denied.is_empty() {
            reply.explain_missing_topics(&denial_message(&denied));
        } else if !reply.missing_topics.is_empty()
            && let Some(reason) = creation
                .begin_as_given(requester, &reply.missing_topics)
                .await
        {
            reply.explain_missing_topics(&format!("Creation failed: {reason}"));
        }

        Reply::of(ticket, &reply.response)
    })
}

/// The status for internal topics that the client may not create.
fn denial_message(denied: &[&str]) -> String {
    let named = denied[..denied.len().min(NAMED_MAX)].join(", ");
    let more = if denied.len() > NAMED_MAX {
        " and others"
    } else {
        ""
    };
    format!("Unauthorized to CREATE on topics {named}{more}.")
}

/// Whether the client may describe all topics of the topology. As in Kafka, an invalid topology is
/// reported first.
fn check_topology(access: &Access, body: &StreamsGroupHeartbeatRequest) -> Result<(), ErrorCode> {
    let Err(code) = check_topics(access, topics_of(body)) else {
        return Ok(());
    };

    if topics_of(body).any(|name| is_internal(name) || TopicName::new(name).is_err()) {
        return Err(ErrorCode::StreamsInvalidTopology);
    }
    Err(code)
}

/// All topics that the topology in a heartbeat reads or writes.
fn topics_of(heartbeat: &StreamsGroupHeartbeatRequest) -> impl Iterator<Item = &Str> {
    heartbeat
        .topology
        .iter()
        .flat_map(|topology| &topology.subtopologies)
        .flat_map(|part| {
            let internal = part
                .repartition_source_topics
                .iter()
                .chain(&part.state_changelog_topics);
            part.source_topics
                .iter()
                .chain(&part.repartition_sink_topics)
                .chain(internal.map(|topic| &topic.name))
        })
}
