//! The permissions that requests to a controller need, and Kafka's errors for missing ones.
//! Requests about topics, configurations and tokens are checked in their decisions, for each
//! resource.

use std::collections::BTreeMap;

use milena_config::{GroupConfig, HealingConfig, Settings};
use milena_security::acl::{Access, CLUSTER_NAME, Operation, ResourceType};
use milena_types::ErrorCode;
use milena_wire::ApiKey;

use crate::api_error::ApiError;
use crate::image::{ConfigResource, Image};

/// The operation on the cluster that every request of this API needs at a controller, if there is
/// one.
pub fn cluster_operation(key: ApiKey) -> Option<Operation> {
    Some(match key {
        ApiKey::ApiVersions
        | ApiKey::SaslHandshake
        | ApiKey::SaslAuthenticate
        | ApiKey::CreateTopics
        | ApiKey::DeleteTopics
        | ApiKey::CreatePartitions
        | ApiKey::DescribeConfigs
        | ApiKey::AlterConfigs
        | ApiKey::IncrementalAlterConfigs
        | ApiKey::CreateDelegationToken
        | ApiKey::RenewDelegationToken
        | ApiKey::DescribeDelegationToken
        | ApiKey::ExpireDelegationToken => return None,
        ApiKey::DescribeQuorum
        | ApiKey::DescribeAcls
        | ApiKey::DescribeUserScramCredentials
        | ApiKey::ListPartitionReassignments => Operation::Describe,
        ApiKey::ElectLeaders
        | ApiKey::AlterPartitionReassignments
        | ApiKey::UnregisterBroker
        | ApiKey::UnregisterController
        | ApiKey::UpdateFeatures
        | ApiKey::CreateAcls
        | ApiKey::DeleteAcls
        | ApiKey::AlterUserScramCredentials
        | ApiKey::AddRaftVoter
        | ApiKey::RemoveRaftVoter
        // This differs from DescribeCluster at a broker.
        | ApiKey::DescribeCluster => Operation::Alter,
        ApiKey::AlterClientQuotas => Operation::AlterConfigs,
        // This covers the requests of nodes, and any API that is added without a line above.
        _ => Operation::ClusterAction,
    })
}

/// Checks the [`cluster_operation`] of an API.
pub fn check_api(access: &Access, key: ApiKey) -> Result<(), ApiError> {
    let Some(operation) = cluster_operation(key) else {
        return Ok(());
    };

    access.check_cluster(operation).map_err(|code| match key {
        ApiKey::AddRaftVoter | ApiKey::RemoveRaftVoter | ApiKey::AlterClientQuotas => denied(code),
        _ => {
            let operation = constant_name(operation.name());
            ApiError::new(
                code,
                format!("Request {} needs {operation} permission.", key.name()),
            )
        }
    })
}

/// Checks `operation` on the resource that has a configuration of this type and name. That is the
/// cluster for all types but topics and groups.
pub fn check_config(
    access: &Access,
    operation: Operation,
    kind: i8,
    name: &str,
) -> Result<(), ApiError> {
    let checked = match kind {
        ConfigResource::TOPIC => access.check(operation, ResourceType::Topic, name),
        ConfigResource::GROUP => access.check(operation, ResourceType::Group, name),
        _ => access.check(operation, ResourceType::Cluster, CLUSTER_NAME),
    };
    checked.map_err(denied)
}

/// Checks a change of brokers' settings from `before` to `after`. The keys of healing start and
/// cancel reassignments, so they need the permission for those.
pub(crate) fn check_healing_change(
    access: &Access,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<(), ApiError> {
    let keys = before.keys().chain(after.keys());
    let mut changed = keys.filter(|key| before.get(*key) != after.get(*key));
    if changed.any(|key| {
        key.starts_with(HealingConfig::PREFIX) || key.starts_with("milena.throttle.healing.")
    }) {
        access.check_cluster(Operation::Alter).map_err(denied)?;
    }
    Ok(())
}

/// Checks a change of a group's settings from `before` to `after`. Brokers write dead letters, and
/// may create their topic, with their own permissions. So the user who names the topic, or has
/// records copied into it, must be allowed to do the same.
pub(crate) fn check_dead_letter_change(
    image: &Image,
    access: &Access,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<(), ApiError> {
    // The brokers' own parser, so that no spelling of a value means something else to them.
    let before = GroupConfig::new(&Settings::default(), before).share;
    let after = GroupConfig::new(&Settings::default(), after).share;
    let Some(topic) = &after.dead_letter_topic else {
        return Ok(());
    };

    let starts_copying = after.copies_dead_letters && !before.copies_dead_letters;
    if after.dead_letter_topic == before.dead_letter_topic && !starts_copying {
        return Ok(());
    }

    // This comes first, so that only a user who may describe the topic learns whether it exists.
    if let Err(code) = access.check(Operation::Write, ResourceType::Topic, topic) {
        let message = "A dead-letter topic needs WRITE permission on that topic.";
        return Err(ApiError::new(code, message));
    }

    if image.topic(topic).is_none()
        && !access.allows_cluster(Operation::Create)
        && let Err(code) = access.check(Operation::Create, ResourceType::Topic, topic)
    {
        let message = "A dead-letter topic that does not exist yet needs CREATE permission.";
        return Err(ApiError::new(code, message));
    }
    Ok(())
}

/// The error with Kafka's default message.
pub(crate) fn denied(code: ErrorCode) -> ApiError {
    let message = match code {
        ErrorCode::TopicAuthorizationFailed => "Topic authorization failed.",
        ErrorCode::GroupAuthorizationFailed => "Group authorization failed.",
        _ => "Cluster authorization failed.",
    };
    ApiError::new(code, message)
}

/// A name as Kafka's messages have it: `CLUSTER_ACTION` for `ClusterAction`.
pub(crate) fn constant_name(name: &str) -> String {
    let mut constant = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !constant.is_empty() {
            constant.push('_');
        }
        constant.push(letter.to_ascii_uppercase());
    }
    constant
}
