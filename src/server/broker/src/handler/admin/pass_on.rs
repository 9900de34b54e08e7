//! Requests for the metadata quorum: forwarded unchanged to the active controller, and so is its
//! answer (KIP-590).

use std::sync::Arc;

use milena_metalog::wire::{describe_quorum, voters};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::ApiKey;

use crate::broker::Broker;
use crate::handler::undecodable;

/// The error message if no controller answered.
const NO_CONTROLLER: &str = "No active controller answered in time.";

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    match broker.controller.pass_on(request.clone()).await {
        Ok(reply) => reply.ready(),
        Err(_) => match unanswered(&request) {
            Ok(reply) => reply.ready(),
            Err(error) => undecodable(&error),
        },
    }
}

/// The answer if there was none from a controller: REQUEST_TIMED_OUT, as in Kafka.
fn unanswered(request: &Request) -> Result<Reply, milena_wire::DecodeError> {
    let code = ErrorCode::RequestTimedOut;
    Ok(match request.key {
        ApiKey::DescribeQuorum => {
            let response = describe_quorum::error_response(&request.decode()?, code);
            Reply::of(request, &response)
        }
        ApiKey::AddRaftVoter => Reply::of(request, &voters::add_response(code, NO_CONTROLLER)),
        ApiKey::RemoveRaftVoter => {
            Reply::of(request, &voters::remove_response(code, NO_CONTROLLER))
        }
        other => Reply::Close {
            reason: format!("no active controller answered {}", other.name()),
        },
    })
}
