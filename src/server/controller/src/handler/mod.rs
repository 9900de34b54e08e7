//! The requests that each controller answers itself, one file per API. Decisions and requests to
//! the metadata log are elsewhere.

pub(crate) mod api_versions;
pub(crate) mod describe_cluster;
pub(crate) mod describe_configs;
pub(crate) mod describe_security;
pub(crate) mod envelope;
pub(crate) mod node_metrics;
pub(crate) mod questions;
pub(crate) mod refusal;
pub(crate) mod sasl;

use milena_rpc::Reply;
use milena_wire::DecodeError;

/// The result of a request.
pub(crate) enum Outcome {
    /// The reply.
    Reply(Reply),
    /// This node is not the active controller. The reply contains that error.
    NotController(Reply),
}

impl Outcome {
    pub(crate) fn reply(self) -> Reply {
        match self {
            Outcome::Reply(reply) | Outcome::NotController(reply) => reply,
        }
    }
}

/// The reply to a request whose body cannot be decoded: the connection is closed.
pub(crate) fn undecodable(error: DecodeError) -> Reply {
    Reply::Close {
        reason: error.to_string(),
    }
}
