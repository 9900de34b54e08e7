//! AlterPartitionReassignments and ListPartitionReassignments (KIP-455): forwarded to the
//! controller.

use std::sync::Arc;

use milena_metadata::{Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_wire::messages::alter_partition_reassignments_request::AlterPartitionReassignmentsRequest;
use milena_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use milena_wire::{ApiKey, DecodeError};

use super::{forward, unexpected_reply};
use crate::broker::Broker;
use crate::controller::client::timeout;
use crate::handler::undecodable;

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let (change, timeout_ms) = match decode(&request) {
        Ok(decoded) => decoded,
        Err(error) => return undecodable(&error),
    };

    // the reassignments have started, even if this broker does not show them in time
    match forward(broker, &request, change, timeout(timeout_ms)).await {
        ControllerReply::AlterReassignments(response) => Reply::of(&request, &response).ready(),
        ControllerReply::ListReassignments(response) => Reply::of(&request, &response).ready(),
        _ => unexpected_reply().ready(),
    }
}

/// The request for the controller, and its timeout in milliseconds.
fn decode(request: &Request) -> Result<(ControllerRequest, i32), DecodeError> {
    if request.key == ApiKey::AlterPartitionReassignments {
        let body: AlterPartitionReassignmentsRequest = request.decode()?;
        let timeout_ms = body.timeout_ms;
        Ok((ControllerRequest::AlterReassignments(body), timeout_ms))
    } else {
        let body: ListPartitionReassignmentsRequest = request.decode()?;
        let timeout_ms = body.timeout_ms;
        Ok((ControllerRequest::ListReassignments(body), timeout_ms))
    }
}
