//! What the user of a request may see and do. The brokers answer each question, on a connection on
//! which the user is logged in.

use std::collections::BTreeSet;

use milena_access::{Caller, Need, Operation};
use milena_types::{ErrorCode, TopicName};
use milena_wire::Str;
use milena_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::offset_delete_request::OffsetDeleteRequest;

use crate::error::{Error, Result};

const KEYS_PER_REQUEST: usize = 1000;

/// A resource that has a coordinator, with its key type in FindCoordinator.
#[derive(Clone, Copy)]
pub enum Coordinated {
    Group = 0,
    Transaction = 1,
}

pub async fn allows(caller: &Caller, need: Need) -> Result<bool> {
    let needs = [need];
    Ok(caller.grants(&needs).await?.allows(&needs[0]))
}

/// Those of `topics` that the user may describe.
pub async fn visible_topics(
    caller: &Caller,
    topics: BTreeSet<TopicName>,
) -> Result<BTreeSet<TopicName>> {
    allowed_topics(caller, Operation::Describe, topics).await
}

/// Those of `topics` on which the user has `operation`.
pub async fn allowed_topics(
    caller: &Caller,
    operation: Operation,
    mut topics: BTreeSet<TopicName>,
) -> Result<BTreeSet<TopicName>> {
    if !caller.is_limited() {
        return Ok(topics);
    }

    let need = |topic: &TopicName| Need::topic(operation, topic);
    let needs = Vec::from_iter(topics.iter().map(need));
    let grants = caller.grants(&needs).await?;
    topics.retain(|topic| grants.allows(&need(topic)));
    Ok(topics)
}

/// Those of `names` that the user may describe. Any broker tells that, since it names a coordinator
/// only to such a user.
pub async fn visible(
    caller: &Caller,
    kind: Coordinated,
    names: Vec<String>,
) -> Result<BTreeSet<String>> {
    let Some(connection) = caller.connection().await? else {
        return Ok(BTreeSet::from_iter(names));
    };

    let mut allowed = BTreeSet::new();
    for names in names.chunks(KEYS_PER_REQUEST) {
        let request = FindCoordinatorRequest {
            key_type: kind as i8,
            coordinator_keys: names.iter().map(|name| Str::copy_from(name)).collect(),
            ..Default::default()
        };

        for coordinator in connection.call(&request).await?.coordinators {
            let code = ErrorCode::from_wire(coordinator.error_code);
            if let Some(ErrorCode::None | ErrorCode::CoordinatorNotAvailable) = code {
                allowed.insert(coordinator.key.to_string());
            }
        }
    }
    Ok(allowed)
}

pub async fn require_visible(caller: &Caller, kind: Coordinated, name: &str) -> Result<()> {
    let allowed = visible(caller, kind, vec![name.to_owned()]).await?;
    if allowed.contains(name) {
        return Ok(());
    }

    let resource = match kind {
        Coordinated::Group => "group",
        Coordinated::Transaction => "transactional id",
    };
    let need = format!("Describe on {resource} {name:?}");
    Err(caller.forbid(need).into())
}

/// Fails unless the user may commit offsets for `group`.
///
/// Only the coordinator of a group reports the operations that a user has on it, and the user is
/// logged in at another broker. But each broker checks Read before it refuses the heartbeat of an
/// unknown member, which changes nothing.
pub async fn require_group_read(caller: &Caller, group: &str) -> Result<()> {
    let Some(connection) = caller.connection().await? else {
        return Ok(());
    };

    let request = HeartbeatRequest {
        group_id: Str::copy_from(group),
        generation_id: -1,
        member_id: Str::copy_from("milena-console"),
        ..Default::default()
    };
    let code = connection.call(&request).await?.error_code;
    judge_probe(caller, Operation::Read, group, code)
}

/// Fails unless the user may delete `group`. As for Read, it sends a request that changes nothing:
/// to delete the offsets of no topic.
pub async fn require_group_delete(caller: &Caller, group: &str) -> Result<()> {
    let Some(connection) = caller.connection().await? else {
        return Ok(());
    };

    let request = OffsetDeleteRequest {
        group_id: Str::copy_from(group),
        ..Default::default()
    };
    let code = connection.call(&request).await?.error_code;
    judge_probe(caller, Operation::Delete, group, code)
}

/// Fails unless `code` is one that a broker sends only after it has checked `operation`.
fn judge_probe(caller: &Caller, operation: Operation, group: &str, code: i16) -> Result<()> {
    match ErrorCode::from_wire(code) {
        Some(
            ErrorCode::None
            | ErrorCode::UnknownMemberId
            | ErrorCode::NonEmptyGroup
            | ErrorCode::GroupIdNotFound
            | ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress,
        ) => Ok(()),
        Some(ErrorCode::GroupAuthorizationFailed) => Err(caller
            .forbid(format!("{operation} on group {group:?}"))
            .into()),
        _ => Err(Error::unavailable(format!(
            "The broker does not tell whether the user may change the group (error {code})."
        ))),
    }
}
