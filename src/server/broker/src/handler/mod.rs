//! The request handlers, one file for each API. They translate between requests and the other
//! modules, and contain no rules of their own.

pub mod admin;
pub mod api_versions;
pub mod describe_cluster;
pub mod describe_topic_partitions;
pub(crate) mod extension;
pub mod fetch;
pub mod find_coordinator;
pub mod groups;
mod leader_hints;
pub mod list_offsets;
pub mod metadata;
pub mod offset_for_leader_epoch;
pub mod produce;
pub mod sasl;
pub mod share;
pub mod share_state;
pub mod telemetry;
pub mod transactions;
pub(crate) mod unopened;

use milena_rpc::{Reply, ReplyFuture};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::{ErrorCode, Isolation};
use milena_wire::DecodeError;

/// Whether the client may have `topic` created for it. Only a denial is logged; the controller logs
/// the creation.
fn check_creation(access: &Access, topic: &str) -> Result<(), ErrorCode> {
    if access.allows_cluster(Operation::Create)
        || access.allows(Operation::Create, ResourceType::Topic, topic)
    {
        return Ok(());
    }
    access.check(Operation::Create, ResourceType::Topic, topic)
}

/// Closes the connection after a request that cannot be decoded, as in Kafka.
pub(crate) fn undecodable(error: &DecodeError) -> ReplyFuture {
    Reply::Close {
        reason: error.to_string(),
    }
    .ready()
}

/// The isolation level in a request. Kafka has no error of its own for an unknown one.
fn isolation(level: i8) -> Result<Isolation, ErrorCode> {
    let isolation = Isolation::from_code(level);
    if isolation.code() == level {
        Ok(isolation)
    } else {
        Err(ErrorCode::UnknownServerError)
    }
}
