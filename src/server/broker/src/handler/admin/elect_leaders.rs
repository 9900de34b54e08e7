//! ElectLeaders (KIP-460): forwarded to the controller, and answered once this broker shows the new
//! leaders.

use std::sync::Arc;

use milena_metadata::{Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::messages::elect_leaders_request::ElectLeadersRequest;

use super::{forward, unexpected_reply};
use crate::broker::Broker;
use crate::controller::client::timeout;
use crate::handler::undecodable;

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let body: ElectLeadersRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let timeout = timeout(body.timeout_ms);
    let change = ControllerRequest::ElectLeaders(body);

    // the elections are done, even if this broker does not show them in time
    let reply = forward(broker, &request, change, timeout).await;
    let ControllerReply::ElectLeaders(mut response) = reply else {
        return unexpected_reply().ready();
    };

    // version 0 has errors only for partitions
    if request.version == 0 {
        response.error_code = ErrorCode::None.code();
    }
    Reply::of(&request, &response).ready()
}
