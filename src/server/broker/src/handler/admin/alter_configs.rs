//! AlterConfigs (KIP-133) and IncrementalAlterConfigs (KIP-339): forwarded to the controller.

use std::sync::Arc;

use milena_metadata::{Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};

use super::{forward, unexpected_reply};
use crate::broker::Broker;
use crate::controller::client::TIMEOUT_MAX;
use crate::handler::undecodable;

/// Replaces the whole configuration of resources.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    match request.decode() {
        Ok(body) => alter(broker, &request, ControllerRequest::ReplaceConfigs(body)).await,
        Err(error) => undecodable(&error),
    }
}

/// Alters single keys of resources.
pub async fn handle_incremental(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    match request.decode() {
        Ok(body) => alter(broker, &request, ControllerRequest::AlterConfigs(body)).await,
        Err(error) => undecodable(&error),
    }
}

async fn alter(broker: &Broker, request: &Request, change: ControllerRequest) -> ReplyFuture {
    // the requests have no timeout, and their responses no error for a change that this broker does
    // not show yet
    match forward(broker, request, change, TIMEOUT_MAX).await {
        ControllerReply::ReplaceConfigs(response) => Reply::of(request, &response).ready(),
        ControllerReply::AlterConfigs(response) => Reply::of(request, &response).ready(),
        _ => unexpected_reply().ready(),
    }
}
