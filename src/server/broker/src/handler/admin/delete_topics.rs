//! DeleteTopics: forwarded to the controller, and answered once this broker does not show the
//! topics any more.

use std::sync::Arc;

use milena_metadata::{Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::{ErrorCode, TopicId};
use milena_wire::messages::delete_topics_request::DeleteTopicsRequest;
use milena_wire::messages::delete_topics_response::{DeletableTopicResult, DeleteTopicsResponse};

use crate::broker::Broker;
use crate::controller::client::{Changed, timeout};
use crate::handler::undecodable;

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let body: DeleteTopicsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let timeout = timeout(body.timeout_ms);
    let unanswered = no_controller(&body);
    let change = ControllerRequest::DeleteTopics(body);
    let result = broker
        .controller
        .change_for(&request, change, timeout)
        .await;
    let Ok(Changed {
        reply: ControllerReply::DeleteTopics(mut response),
        is_in_metadata,
    }) = result
    else {
        return Reply::of(&request, &unanswered).ready();
    };

    adapt_errors(request.version, &mut response);
    if !is_in_metadata {
        mark_late(broker, &mut response).await;
    }
    Reply::of(&request, &response).ready()
}

/// Before version 3, Kafka answers INVALID_REQUEST instead of TOPIC_DELETION_DISABLED.
fn adapt_errors(version: i16, response: &mut DeleteTopicsResponse) {
    for topic in &mut response.responses {
        if version < 3 && topic.error_code == ErrorCode::TopicDeletionDisabled.code() {
            topic.error_code = ErrorCode::InvalidRequest.code();
        }
    }
}

/// The response if no controller answered.
fn no_controller(body: &DeleteTopicsRequest) -> DeleteTopicsResponse {
    let result = |name: Option<_>, topic_id| DeletableTopicResult {
        name,
        topic_id,
        error_code: ErrorCode::NotController.code(),
        ..Default::default()
    };

    let by_name = body
        .topic_names
        .iter()
        .map(|name| result(Some(name.clone()), TopicId::ZERO));
    let by_either = body
        .topics
        .iter()
        .map(|topic| result(topic.name.clone(), topic.topic_id));

    DeleteTopicsResponse {
        responses: by_name.chain(by_either).collect(),
        ..Default::default()
    }
}

/// Topics that this broker still shows get REQUEST_TIMED_OUT, as in Kafka, although they are
/// deleted.
async fn mark_late(broker: &Broker, response: &mut DeleteTopicsResponse) {
    let snapshot = broker.snapshot().await;
    for topic in &mut response.responses {
        if topic.error_code == ErrorCode::None.code()
            && snapshot.image.topic_by_id(topic.topic_id).is_some()
        {
            topic.error_code = ErrorCode::RequestTimedOut.code();
        }
    }
}
