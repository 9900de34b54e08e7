//! CreateAcls, DeleteAcls, AlterClientQuotas and AlterUserScramCredentials: forwarded to the
//! controller, and answered once this broker shows the change.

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
        ApiKey::CreateAcls => request.decode().map(ControllerRequest::CreateAcls),
        ApiKey::DeleteAcls => request.decode().map(ControllerRequest::DeleteAcls),
        ApiKey::AlterClientQuotas => request.decode().map(ControllerRequest::AlterClientQuotas),
        _ => request
            .decode()
            .map(ControllerRequest::AlterScramCredentials),
    };
    let change = match decoded {
        Ok(change) => change,
        Err(error) => return undecodable(&error),
    };

    // the responses have no error for a change that this broker does not show yet
    match forward(broker, &request, change, TIMEOUT_MAX).await {
        ControllerReply::CreateAcls(response) => Reply::of(&request, &response).ready(),
        ControllerReply::DeleteAcls(response) => Reply::of(&request, &response).ready(),
        ControllerReply::AlterClientQuotas(response) => Reply::of(&request, &response).ready(),
        ControllerReply::AlterScramCredentials(response) => Reply::of(&request, &response).ready(),
        _ => unexpected_reply().ready(),
    }
}
