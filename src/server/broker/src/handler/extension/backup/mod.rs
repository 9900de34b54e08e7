//! Answers the requests of a backup.

mod cut;
mod group_offsets;

use milena_mirror_rules::backup::{BackupRequest, ScramLogin, to_result};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::ErrorCode;
use milena_types::internal_topics::CONSUMER_OFFSETS;
use milena_wire::messages::describe_configs_response::{
    DescribeConfigsResponse, DescribeConfigsResult,
};

use crate::broker::Broker;

const SAVES_LOGINS: &str = "milena.backup.logins.enable";

/// Handles one request of a backup service.
pub async fn handle(
    broker: &Broker,
    access: &Access,
    request: BackupRequest,
) -> DescribeConfigsResponse {
    let answered = Box::pin(answer(broker, access, request)).await;
    let result = answered.unwrap_or_else(|code| DescribeConfigsResult {
        error_code: code.code(),
        ..to_result(&())
    });
    DescribeConfigsResponse {
        results: vec![result],
        ..Default::default()
    }
}

async fn answer(
    broker: &Broker,
    access: &Access,
    request: BackupRequest,
) -> Result<DescribeConfigsResult, ErrorCode> {
    // Whoever may set quotas can delay every client already.
    let is_broker = access.allows_cluster(Operation::ClusterAction);
    if !is_broker && request != BackupRequest::Logins {
        require(access, Operation::AlterConfigs)?;
    }
    let is_visible = |topic: &String| {
        is_broker
            || topic == CONSUMER_OFFSETS
            || access.allows(Operation::Describe, ResourceType::Topic, topic)
    };

    match request {
        BackupRequest::Bookmarks => Ok(to_result(&group_offsets::bookmarks(broker).await?)),
        BackupRequest::Cut { brokers, turns } if turns.iter().flatten().all(is_visible) => {
            Ok(to_result(&cut::conduct(broker, &brokers, turns).await?))
        }
        BackupRequest::Ends(topics) if topics.iter().all(is_visible) => {
            Ok(to_result(&cut::own_ends(broker, &topics).await?))
        }
        BackupRequest::Cut { .. } | BackupRequest::Ends(_) => {
            Err(ErrorCode::TopicAuthorizationFailed)
        }
        BackupRequest::Begin(id) => cut::begin(broker, id).await.map(|()| to_result(&())),
        BackupRequest::End(id) => cut::end(broker, id).map(|()| to_result(&())),
        BackupRequest::OffsetChanges(stretches) => {
            let mut changes = group_offsets::changes(broker, stretches).await?;
            changes.retain(|change| {
                is_visible(&change.topic)
                    && access.allows(Operation::Describe, ResourceType::Group, &change.group)
            });
            Ok(to_result(&changes))
        }
        BackupRequest::Logins => Ok(to_result(&logins(broker, access)?)),
    }
}

fn logins(broker: &Broker, access: &Access) -> Result<Vec<ScramLogin>, ErrorCode> {
    if broker.config.server.settings.value(SAVES_LOGINS).boolean() != Some(true) {
        return Err(ErrorCode::PolicyViolation);
    }
    // Whoever has this permission can replace every password.
    require(access, Operation::Alter)?;

    let snapshot = broker.snapshot_now();
    let all = snapshot.image.scram_credentials_from("");
    let logins = all.map(|(user, mechanism, credential)| ScramLogin {
        user: user.to_owned(),
        mechanism,
        iterations: credential.iterations,
        salt: credential.salt.to_vec(),
        keys: [&credential.stored_key[..], &credential.server_key[..]].concat(),
    });
    Ok(logins.collect())
}

/// Only a denial is audited, since a backup asks every few seconds.
fn require(access: &Access, operation: Operation) -> Result<(), ErrorCode> {
    if access.allows_cluster(operation) {
        return Ok(());
    }
    access.check_cluster(operation)
}
