//! CreateAcls, DeleteAcls, AlterClientQuotas and AlterUserScramCredentials: forwarded to the
//! controller, and answered once this broker shows the change.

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
        ApiKey::CreateAcls => request.decode().map(ControllerRequest::CreateAcls),
        ApiKey::DeleteAcls => request.decode().map(ControllerRequest::DeleteAcls),
        ApiKey::AlterClientQuotas => request.decode().map(ControllerRequest::AlterClientQuotas),
        _ => request
            .decode()
            .map(ControllerRequest::AlterScramCredentials),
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

    // the responses have no error for a change that this broker does not show yet
    let changed = broker
        .controller
        .change_for(&request, wanted, TIMEOUT_MAX)
        .await;

    match changed.map_or(otherwise, |changed| changed.reply) {
        ControllerReply::CreateAcls(response) => Reply::of(&request, &response).ready(),
        ControllerReply::DeleteAcls(response) => Reply::of(&request, &response).ready(),
        ControllerReply::AlterClientQuotas(response) => Reply::of(&request, &response).ready(),
        ControllerReply::AlterScramCredentials(response) => Reply::of(&request, &response).ready(),
        _ => Reply::Close {
            reason: "the controller sent an unexpected reply".to_owned(),
        }
        .ready(),
    }
}
