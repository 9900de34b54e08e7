//! The requests to group coordinators, and what their handlers share.

pub mod alter_share_group_offsets;
pub mod consumer_group_describe;
pub mod consumer_group_heartbeat;
pub mod delete_groups;
pub mod delete_share_group_offsets;
pub mod describe_groups;
pub mod describe_share_group_offsets;
pub mod heartbeat;
pub mod join_group;
pub mod leave_group;
pub mod list_groups;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
pub mod share_group_describe;
pub mod share_group_heartbeat;
pub mod streams_group_describe;
pub mod streams_group_heartbeat;
pub mod streams_topology_description;
pub mod sync_group;
pub mod txn_offset_commit;

use std::collections::BTreeSet;
use std::net::IpAddr;

use milena_group::{Caller, Request};
use milena_security::acl::{Access, Operation, ResourceType, host_text};
use milena_types::ErrorCode;
use milena_wire::Str;

use crate::broker::Broker;
use crate::coordinators::GroupAnswer;
use crate::snapshot::Snapshot;

/// The message for a group that is not described because of the topics in it.
const HIDDEN_TOPICS: &str =
    "The group has described topic(s) that the client is not authorized to describe.";

/// Whether `group.coordinator.rebalance.protocols` lists `protocol`, and the cluster has enabled
/// its `feature`.
async fn is_enabled(broker: &Broker, protocol: &str, feature: &str) -> bool {
    let protocols = broker
        .config
        .server
        .settings
        .value("group.coordinator.rebalance.protocols");
    protocols.list().iter().any(|name| name == protocol)
        && broker.snapshot().await.image.feature(feature) > 0
}

/// Whether the cluster has enabled share groups, and the client may do `operation` to `group`.
fn check_share_group(
    snapshot: &Snapshot,
    access: &Access,
    operation: Operation,
    group: &str,
) -> Result<(), ErrorCode> {
    if !snapshot.has_share_groups() {
        return Err(ErrorCode::UnsupportedVersion);
    }
    access.check(operation, ResourceType::Group, group)
}

/// The client that sent `request`.
fn caller(request: &milena_rpc::Request) -> Caller {
    Caller {
        version: request.version,
        client_id: request.client_id.clone().unwrap_or_default(),
        client_host: client_host(request.connection.peer.ip()),
        client: None,
    }
}

/// Sends a request about `group` to its coordinator, if the client may do `operation` to that
/// group. When this returns, the request is sent.
async fn ask(
    broker: &Broker,
    access: &Access,
    operation: Operation,
    group: &str,
    request: Request,
) -> impl Future<Output = GroupAnswer> + Send + use<> {
    let snapshot = broker.snapshot().await;
    let coordinators = &broker.coordinators.groups;
    let config = &broker.config.server.groups;
    let checked = access
        .check(operation, ResourceType::Group, group)
        .and_then(|()| request.check(config.min_session_timeout..=config.max_session_timeout));

    let sent = match checked {
        Ok(()) => Ok(coordinators.ask(&snapshot, group, request).await),
        Err(code) => Err(code),
    };
    async move { sent?.await }
}

/// The user that sent `request`.
fn user(request: &milena_rpc::Request) -> &str {
    request.connection.identity.principal.as_str()
}

/// Each of `group_ids` once, in their order.
fn distinct(group_ids: &[Str]) -> impl Iterator<Item = &Str> {
    let mut seen = BTreeSet::new();
    group_ids
        .iter()
        .filter(move |group_id| seen.insert(group_id.as_bytes()))
}

/// Whether the client may describe all of `topics`.
fn check_topics<'a>(
    access: &Access,
    topics: impl Iterator<Item = &'a Str>,
) -> Result<(), ErrorCode> {
    if access.is_open() {
        return Ok(());
    }

    let names: BTreeSet<&Str> = topics.collect();
    for name in names {
        access.check(Operation::Describe, ResourceType::Topic, name)?;
    }
    Ok(())
}

/// Kafka's message for a denial, which its responses about the offsets of share groups have.
fn denial_message(error_code: i16) -> Option<Str> {
    match ErrorCode::from_wire(error_code)? {
        ErrorCode::GroupAuthorizationFailed => Some("Group authorization failed.".into()),
        ErrorCode::TopicAuthorizationFailed => Some("Topic authorization failed.".into()),
        _ => None,
    }
}

/// The error code of an answer that is not the expected reply.
fn refusal(answer: GroupAnswer) -> i16 {
    answer.err().unwrap_or(ErrorCode::UnknownServerError).code()
}

/// The client's address as Java prints it: `/10.0.0.1`.
fn client_host(address: IpAddr) -> Str {
    Str::from(format!("/{}", host_text(address)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_look_as_in_java() {
        for (address, host) in [
            ("10.0.0.1", "/10.0.0.1"),
            ("::1", "/0:0:0:0:0:0:0:1"),
            ("::ffff:10.0.0.1", "/10.0.0.1"),
            ("2001:db8::ff00:42:8329", "/2001:db8:0:0:0:ff00:42:8329"),
        ] {
            assert_eq!(
                client_host(address.parse().expect("it is an address")),
                host
            );
        }
    }
}
