//! CreateTopics: forwarded to the controller, and answered once this broker shows the new topics.

use std::sync::Arc;

use milena_metadata::{Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::create_topics_request::CreateTopicsRequest;
use milena_wire::messages::create_topics_response::{CreatableTopicResult, CreateTopicsResponse};

use crate::broker::Broker;
use crate::controller::client::{Changed, timeout};
use crate::handler::undecodable;

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let body: CreateTopicsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let response = create(broker, &request, body).await;
    Reply::of(&request, &response).ready()
}

async fn create(
    broker: &Broker,
    from: &Request,
    request: CreateTopicsRequest,
) -> CreateTopicsResponse {
    let validate_only = request.validate_only;
    let timeout = timeout(request.timeout_ms);
    let names: Vec<Str> = request
        .topics
        .iter()
        .map(|topic| topic.name.clone())
        .collect();

    let change = ControllerRequest::CreateTopics(request);
    let result = broker.controller.change_for(from, change, timeout).await;
    let Ok(Changed {
        reply: ControllerReply::CreateTopics(mut response),
        is_in_metadata,
    }) = result
    else {
        return no_controller(names);
    };

    if !validate_only && !is_in_metadata {
        mark_late(broker, &mut response).await;
    }
    response
}

/// The response if no controller answered.
fn no_controller(names: Vec<Str>) -> CreateTopicsResponse {
    let topics = names
        .into_iter()
        .map(|name| CreatableTopicResult {
            name,
            error_code: ErrorCode::NotController.code(),
            ..Default::default()
        })
        .collect();
    CreateTopicsResponse {
        topics,
        ..Default::default()
    }
}

/// Topics that this broker does not show in time get REQUEST_TIMED_OUT, as in Kafka, although they
/// exist.
async fn mark_late(broker: &Broker, response: &mut CreateTopicsResponse) {
    let snapshot = broker.snapshot().await;
    for topic in &mut response.topics {
        if topic.error_code == ErrorCode::None.code()
            && snapshot.image.topic_by_id(topic.topic_id).is_none()
        {
            topic.error_code = ErrorCode::RequestTimedOut.code();
        }
    }
}
