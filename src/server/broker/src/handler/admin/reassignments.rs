//! AlterPartitionReassignments and ListPartitionReassignments (KIP-455): forwarded to the
//! controller.

use std::sync::Arc;

use milena_metadata::{ApiError, Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::ApiKey;
use milena_wire::messages::alter_partition_reassignments_request::AlterPartitionReassignmentsRequest;
use milena_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;

use crate::broker::Broker;
use crate::controller::client::timeout;
use crate::handler::undecodable;

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let decoded = match request.key {
        ApiKey::AlterPartitionReassignments => {
            let asked = request.decode::<AlterPartitionReassignmentsRequest>();
            asked.map(|asked| {
                (
                    timeout(asked.timeout_ms),
                    ControllerRequest::AlterReassignments(asked),
                )
            })
        }
        _ => {
            let asked = request.decode::<ListPartitionReassignmentsRequest>();
            asked.map(|asked| {
                (
                    timeout(asked.timeout_ms),
                    ControllerRequest::ListReassignments(asked),
                )
            })
        }
    };

    let (timeout, wanted) = match decoded {
        Ok(decoded) => decoded,
        Err(error) => return undecodable(&error),
    };
    let unreachable = ApiError::new(
        ErrorCode::NotController,
        "No active controller could be reached.",
    );
    let otherwise = wanted.error_reply(&unreachable);

    // the reassignments have started, even if this broker does not show them in time
    match broker
        .controller
        .change_for(&request, wanted, timeout)
        .await
        .map_or(otherwise, |changed| changed.reply)
    {
        ControllerReply::AlterReassignments(response) => Reply::of(&request, &response).ready(),
        ControllerReply::ListReassignments(response) => Reply::of(&request, &response).ready(),
        _ => Reply::Close {
            reason: "the controller sent an unexpected reply".to_owned(),
        }
        .ready(),
    }
}
