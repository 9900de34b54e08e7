//! The requests of administrators about topics, configurations, security and the cluster. Most
//! changes are forwarded to the controller.

pub mod alter_configs;
pub mod alter_replica_log_dirs;
pub mod alter_security;
pub mod create_partitions;
pub mod create_topics;
pub mod delegation_tokens;
pub mod delete_records;
pub mod delete_topics;
pub mod describe_configs;
pub mod describe_log_dirs;
pub mod describe_metadata;
pub mod elect_leaders;
pub mod pass_on;
pub mod reassignments;
pub mod unregister;
pub mod update_features;

use std::time::Duration;

use milena_metadata::{ApiError, Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, Request};
use milena_types::ErrorCode;

use crate::broker::Broker;

/// The error message if a request did not reach the controller.
const UNREACHABLE: &str = "No active controller could be reached.";

/// Sends `change` to the controller for the client of `request`, and waits up to `timeout` until
/// this broker shows it. Without a controller, the reply has the error `NOT_CONTROLLER`.
async fn forward(
    broker: &Broker,
    request: &Request,
    change: ControllerRequest,
    timeout: Duration,
) -> ControllerReply {
    let error_reply = change.error_reply(&ApiError::new(ErrorCode::NotController, UNREACHABLE));
    match broker.controller.change_for(request, change, timeout).await {
        Ok(changed) => changed.reply,
        Err(_) => error_reply,
    }
}

/// Closes the connection after the controller has sent the reply of another API.
fn unexpected_reply() -> Reply {
    Reply::Close {
        reason: "the controller sent an unexpected reply".to_owned(),
    }
}
