//! CreatePartitions: forwarded to the controller, and answered once this broker shows the new
//! partitions.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_metadata::{ApiError, Image, Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::create_partitions_request::CreatePartitionsRequest;
use milena_wire::messages::create_partitions_response::CreatePartitionsResponse;

use super::{UNREACHABLE, unexpected_reply};
use crate::broker::Broker;
use crate::controller::client::{Changed, timeout};
use crate::handler::undecodable;

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let body: CreatePartitionsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let timeout = timeout(body.timeout_ms);
    let validate_only = body.validate_only;
    let counts: BTreeMap<Str, i32> = body
        .topics
        .iter()
        .map(|topic| (topic.name.clone(), topic.count))
        .collect();

    let change = ControllerRequest::CreatePartitions(body);
    let error_reply = change.error_reply(&ApiError::new(ErrorCode::NotController, UNREACHABLE));
    let result = broker
        .controller
        .change_for(&request, change, timeout)
        .await;
    let (reply, is_late) = match result {
        Ok(Changed {
            reply,
            is_in_metadata,
        }) => (reply, !is_in_metadata),
        Err(_) => (error_reply, false),
    };

    let ControllerReply::CreatePartitions(mut response) = reply else {
        return unexpected_reply().ready();
    };

    if is_late && !validate_only {
        mark_late(&broker.snapshot().await.image, &counts, &mut response);
    }

    Reply::of(&request, &response).ready()
}

/// Partitions that this broker does not show in time get REQUEST_TIMED_OUT, although they exist.
fn mark_late(image: &Image, counts: &BTreeMap<Str, i32>, response: &mut CreatePartitionsResponse) {
    for result in &mut response.results {
        if result.error_code != ErrorCode::None.code() {
            continue;
        }

        let wanted = counts.get(&result.name).copied().unwrap_or(i32::MAX);
        let shown = image
            .topic(&result.name)
            .map_or(0, |topic| topic.partitions.len());
        if i32::try_from(shown).unwrap_or(i32::MAX) < wanted {
            result.error_code = ErrorCode::RequestTimedOut.code();
        }
    }
}
