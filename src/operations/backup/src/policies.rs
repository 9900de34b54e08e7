//! Reads the ACLs and quotas of a cluster, and gives them to another one.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{
    AclBinding, AclFilter, Client, ErrorCode, Operation, PatternType, Permission, ResourceType,
};
use milena_mirror_requests::{check, incomplete};
use milena_wire::Str;
use milena_wire::messages::alter_client_quotas_request::{
    AlterClientQuotasRequest, EntityData, EntryData, OpData,
};
use milena_wire::messages::describe_client_quotas_request::DescribeClientQuotasRequest;

use crate::error::{Result, refuse};
use crate::format::{SavedAcl, SavedQuota};

const ACLS_PER_REQUEST: usize = 500;

/// `None` if the cluster has no authorizer.
pub(crate) async fn acls(client: &Client) -> Result<Option<Vec<SavedAcl>>> {
    let all = match client.describe_acls(&AclFilter::ANY).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(None),
        other => other?,
    };
    let saved = all.into_iter().map(|acl| SavedAcl {
        resource_type: acl.resource_type.code(),
        name: acl.name,
        pattern_type: acl.pattern_type.code(),
        principal: acl.principal,
        host: acl.host,
        operation: acl.operation.code(),
        permission: acl.permission.code(),
    });
    Ok(Some(saved.collect()))
}

pub(crate) async fn create_acls(client: &Client, saved: &[SavedAcl]) -> Result<()> {
    let mut all = Vec::from_iter(saved.iter().cloned().map(binding));

    // Denials come first, so that no step allows more than the old cluster did.
    all.sort_by_key(|acl| acl.permission != Permission::Deny);
    for acls in all.chunks(ACLS_PER_REQUEST) {
        client.create_acls(acls).await?;
    }
    Ok(())
}

/// Whether one of `saved` denies something for the topic `old`, but not for the topic `new`.
pub(crate) fn escapes_denial(saved: &[SavedAcl], old: &str, new: &str) -> bool {
    saved.iter().cloned().map(binding).any(|acl| {
        acl.permission == Permission::Deny
            && acl.resource_type == ResourceType::Topic
            && acl.applies_to(old)
            && !acl.applies_to(new)
    })
}

fn binding(acl: SavedAcl) -> AclBinding {
    AclBinding {
        resource_type: ResourceType::from_code(acl.resource_type),
        name: acl.name,
        pattern_type: PatternType::from_code(acl.pattern_type),
        principal: acl.principal,
        host: acl.host,
        operation: Operation::from_code(acl.operation),
        permission: Permission::from_code(acl.permission),
    }
}

pub(crate) async fn quotas(client: &Client) -> Result<Vec<SavedQuota>> {
    let connection = client.any_connection().await?;
    if let Err(error) = connection
        .versions()
        .pick_up_to::<DescribeClientQuotasRequest>(i16::MAX)
    {
        return refuse(error.to_string());
    }
    let response = connection
        .call(&DescribeClientQuotasRequest::default())
        .await?;
    check(
        "describing quotas",
        response.error_code,
        response.error_message.as_ref(),
    )?;

    let mut quotas = Vec::new();
    for entry in response.entries.unwrap_or_default() {
        let mut entity = BTreeMap::new();
        for part in &entry.entity {
            entity.insert(
                part.entity_type.to_string(),
                part.entity_name.as_ref().map(Str::to_string),
            );
        }
        // JSON has no infinity, which is no limit anyway.
        for limit in entry.values.iter().filter(|limit| limit.value.is_finite()) {
            quotas.push(SavedQuota {
                entity: entity.clone(),
                key: limit.key.to_string(),
                value: limit.value,
            });
        }
    }
    Ok(quotas)
}

/// A limit that the cluster has already keeps its value.
pub(crate) async fn create_quotas(client: &Client, saved: &[SavedQuota]) -> Result<()> {
    const WHAT: &str = "setting a quota";

    if saved.is_empty() {
        return Ok(());
    }
    let existing = quotas(client).await?;
    let taken = BTreeSet::from_iter(existing.iter().map(|quota| (&quota.entity, &quota.key)));

    for quota in saved {
        if !taken.contains(&(&quota.entity, &quota.key)) {
            let response = client
                .any_connection()
                .await?
                .call(&request_for(quota))
                .await?;
            let result = response.entries.first().ok_or_else(|| incomplete(WHAT))?;
            check(WHAT, result.error_code, result.error_message.as_ref())?;
        }
    }
    Ok(())
}

fn request_for(quota: &SavedQuota) -> AlterClientQuotasRequest {
    let parts = quota.entity.iter().map(|(entity_type, name)| EntityData {
        entity_type: Str::copy_from(entity_type),
        entity_name: name.as_deref().map(Str::copy_from),
        ..Default::default()
    });
    let operation = OpData {
        key: Str::copy_from(&quota.key),
        value: quota.value,
        ..Default::default()
    };
    let entry = EntryData {
        entity: parts.collect(),
        ops: vec![operation],
        ..Default::default()
    };
    AlterClientQuotasRequest {
        entries: vec![entry],
        ..Default::default()
    }
}
