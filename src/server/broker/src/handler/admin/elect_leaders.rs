//! ElectLeaders (KIP-460): forwarded to the controller, and answered once this broker shows the new
//! leaders.

use std::sync::Arc;

use milena_metadata::{ApiError, Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::messages::elect_leaders_request::ElectLeadersRequest;

use crate::broker::Broker;
use crate::controller::client::timeout;
use crate::handler::undecodable;

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let asked: ElectLeadersRequest = match request.decode() {
        Ok(asked) => asked,
        Err(error) => return undecodable(&error),
    };
    let timeout = timeout(asked.timeout_ms);
    let wanted = ControllerRequest::ElectLeaders(asked);
    let unreachable = ApiError::new(
        ErrorCode::NotController,
        "No active controller could be reached.",
    );
    let otherwise = wanted.error_reply(&unreachable);

    // the elections are done, even if this broker does not show them in time
    match broker
        .controller
        .change_for(&request, wanted, timeout)
        .await
        .map_or(otherwise, |changed| changed.reply)
    {
        ControllerReply::ElectLeaders(mut response) => {
            // version 0 has errors only for partitions
            if request.version == 0 {
                response.error_code = ErrorCode::None.code();
            }
            Reply::of(&request, &response).ready()
        }
        _ => Reply::Close {
            reason: "the controller sent an unexpected reply".to_owned(),
        }
        .ready(),
    }
}
