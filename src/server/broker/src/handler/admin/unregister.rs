//! UnregisterBroker (KIP-746) and UnregisterController (KIP-1312): forwarded to the controller.

use std::sync::Arc;

use milena_metadata::{ApiError, Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::ApiKey;

use crate::broker::Broker;
use crate::controller::client::TIMEOUT_MAX;
use crate::handler::undecodable;

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let wanted = match request.key {
        ApiKey::UnregisterController => request
            .decode()
            .map(ControllerRequest::UnregisterController),
        _ => request.decode().map(ControllerRequest::UnregisterBroker),
    };
    let wanted = match wanted {
        Ok(wanted) => wanted,
        Err(error) => return undecodable(&error),
    };
    let unreachable = ApiError::new(
        ErrorCode::NotController,
        "No active controller could be reached.",
    );

    let otherwise = wanted.error_reply(&unreachable);
    match broker
        .controller
        .change_for(&request, wanted, TIMEOUT_MAX)
        .await
        .map_or(otherwise, |changed| changed.reply)
    {
        ControllerReply::UnregisterBroker(response) => Reply::of(&request, &response).ready(),
        ControllerReply::UnregisterController(response) => Reply::of(&request, &response).ready(),
        _ => Reply::Close {
            reason: "the controller sent an unexpected reply".to_owned(),
        }
        .ready(),
    }
}
