//! UnregisterBroker (KIP-746) and UnregisterController (KIP-1312): forwarded to the controller.

use std::sync::Arc;

use milena_metadata::{Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_wire::ApiKey;

use super::{forward, unexpected_reply};
use crate::broker::Broker;
use crate::controller::client::TIMEOUT_MAX;
use crate::handler::undecodable;

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let decoded = match request.key {
        ApiKey::UnregisterController => request
            .decode()
            .map(ControllerRequest::UnregisterController),
        _ => request.decode().map(ControllerRequest::UnregisterBroker),
    };
    let change = match decoded {
        Ok(change) => change,
        Err(error) => return undecodable(&error),
    };

    match forward(broker, &request, change, TIMEOUT_MAX).await {
        ControllerReply::UnregisterBroker(response) => Reply::of(&request, &response).ready(),
        ControllerReply::UnregisterController(response) => Reply::of(&request, &response).ready(),
        _ => unexpected_reply().ready(),
    }
}
