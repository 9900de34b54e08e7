//! AlterConfigs (KIP-133) and IncrementalAlterConfigs (KIP-339): forwarded to the controller.

use std::sync::Arc;

use milena_metadata::{ApiError, Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;

use crate::broker::Broker;
use crate::controller::client::TIMEOUT_MAX;
use crate::handler::undecodable;

/// Replaces the whole configuration of resources.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    match request.decode() {
        Ok(asked) => forward(broker, &request, ControllerRequest::ReplaceConfigs(asked)).await,
        Err(error) => undecodable(&error),
    }
}

/// Alters single keys of resources.
pub async fn handle_incremental(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    match request.decode() {
        Ok(asked) => forward(broker, &request, ControllerRequest::AlterConfigs(asked)).await,
        Err(error) => undecodable(&error),
    }
}

async fn forward(broker: &Broker, request: &Request, wanted: ControllerRequest) -> ReplyFuture {
    let unreachable = ApiError::new(
        ErrorCode::NotController,
        "No active controller could be reached.",
    );
    let otherwise = wanted.error_reply(&unreachable);

    // the requests have no timeout, and their responses no error for a change that this broker does
    // not show yet
    match broker
        .controller
        .change_for(request, wanted, TIMEOUT_MAX)
        .await
        .map_or(otherwise, |changed| changed.reply)
    {
        ControllerReply::ReplaceConfigs(response) => Reply::of(request, &response).ready(),
        ControllerReply::AlterConfigs(response) => Reply::of(request, &response).ready(),
        _ => Reply::Close {
            reason: "the controller sent an unexpected reply".to_owned(),
        }
        .ready(),
    }
}
