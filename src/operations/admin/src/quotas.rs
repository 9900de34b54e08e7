//! The limits of users, client ids and addresses.

use std::collections::BTreeMap;

use milena_client::{ClientError, RpcClient};
use milena_wire::Str;
use milena_wire::messages::alter_client_quotas_request::{
    AlterClientQuotasRequest, EntityData, EntryData, OpData,
};
use milena_wire::messages::describe_client_quotas_request::DescribeClientQuotasRequest;

use crate::reply::{check, only};

/// The names of Kafka's quotas.
pub const QUOTAS: [&str; 5] = [
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
    "connection_creation_rate",
];

/// Kafka's entity types, in the order in which they are shown.
pub const ENTITY_TYPES: [&str; 3] = ["user", "client-id", "ip"];

/// Whom a quota limits: a name for some entity types. `None` is the default of its type.
pub type Entity = BTreeMap<String, Option<String>>;

/// Sets the quotas that have a limit, and deletes the others.
pub async fn alter(
    connection: &RpcClient,
    entity: &Entity,
    changes: &[(String, Option<f64>)],
    validate_only: bool,
) -> Result<(), ClientError> {
    const WHAT: &str = "altering quotas";

    let parts = entity.iter().map(|(entity_type, name)| EntityData {
        entity_type: Str::copy_from(entity_type),
        entity_name: name.as_deref().map(Str::copy_from),
        ..Default::default()
    });
    let operations = changes.iter().map(|(quota, limit)| OpData {
        key: Str::copy_from(quota),
        value: limit.unwrap_or_default(),
        remove: limit.is_none(),
        ..Default::default()
    });
    let request = AlterClientQuotasRequest {
        entries: vec![EntryData {
            entity: parts.collect(),
            ops: operations.collect(),
            ..Default::default()
        }],
        validate_only,
        ..Default::default()
    };

    let response = connection.call(&request).await?;
    let result = only(WHAT, &response.entries)?;
    check(WHAT, result.error_code, result.error_message.as_deref())
}

/// All quotas of the cluster with their limits, in order.
pub async fn describe(connection: &RpcClient) -> Result<Vec<(Entity, String, f64)>, ClientError> {
    let response = connection
        .call(&DescribeClientQuotasRequest::default())
        .await?;
    check(
        "describing quotas",
        response.error_code,
        response.error_message.as_deref(),
    )?;

    let mut limits = BTreeMap::new();
    for entry in response.entries.unwrap_or_default() {
        let mut entity = Entity::new();
        for part in &entry.entity {
            let name = part.entity_name.as_ref().map(Str::to_string);
            entity.insert(part.entity_type.to_string(), name);
        }

        for value in &entry.values {
            limits.insert((entity.clone(), value.key.to_string()), value.value);
        }
    }

    let quotas = limits.into_iter();
    Ok(quotas
        .map(|((entity, quota), limit)| (entity, quota, limit))
        .collect())
}

/// Such as `user ann, default client-id`.
pub fn label(entity: &Entity) -> String {
    let mut parts = Vec::new();
    for entity_type in ENTITY_TYPES {
        match entity.get(entity_type) {
            Some(Some(name)) => parts.push(format!("{entity_type} {name}")),
            Some(None) => parts.push(format!("default {entity_type}")),
            None => {}
        }
    }
    parts.join(", ")
}
