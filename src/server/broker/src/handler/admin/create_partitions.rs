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

use crate::broker::Broker;
use crate::controller::client::{Changed, timeout};
use crate::handler::undecodable;

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let asked: CreatePartitionsRequest = match request.decode() {
        Ok(asked) => asked,
        Err(error) => return undecodable(&error),
    };
    let timeout = timeout(asked.timeout_ms);
    let validate_only = asked.validate_only;
    let counts: BTreeMap<Str, i32> = asked
        .topics
        .iter()
        .map(|topic| (topic.name.clone(), topic.count))
        .collect();
    let wanted = ControllerRequest::CreatePartitions(asked);
    let unreachable = ApiError::new(
        ErrorCode::NotController,
        "No active controller could be reached.",
    );

    let otherwise = wanted.error_reply(&unreachable);
    let (answer, is_shown) = match broker
        .controller
        .change_for(&request, wanted, timeout)
        .await
    {
        Ok(Changed { reply, is_shown }) => (reply, is_shown),
        Err(_) => (otherwise, true),
    };

    let ControllerReply::CreatePartitions(mut response) = answer else {
        return Reply::Close {
            reason: "the controller sent an unexpected reply".to_owned(),
        }
        .ready();
    };

    if !is_shown && !validate_only {
        mark_late(&broker.snapshot().await.image, &counts, &mut response);
    }

    Reply::of(&request, &response).ready()
}

/// Partitions that this broker does not show in time get REQUEST_TIMED_OUT, although they exist.
fn mark_late(image: &Image, counts: &BTreeMap<Str, i32>, response: &mut CreatePartitionsResponse) {
    for one in response
        .results
        .iter_mut()
        .filter(|one| one.error_code == ErrorCode::None.code())
    {
        let wanted = counts.get(&one.name).copied().unwrap_or(i32::MAX);
        let shown = image
            .topic(&one.name)
            .map_or(0, |topic| topic.partitions.len());
        if i32::try_from(shown).unwrap_or(i32::MAX) < wanted {
            one.error_code = ErrorCode::RequestTimedOut.code();
        }
    }
}
