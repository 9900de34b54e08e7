//! AlterClientQuotas (KIP-546). Each entity is changed completely or not at all, independently of
//! the others. It must never remove a value that is not stored.

use std::collections::{BTreeMap, BTreeSet};

use milena_security::quota::{Entity, Kind};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::alter_client_quotas_request::{
    AlterClientQuotasRequest, EntryData, OpData,
};
use milena_wire::messages::alter_client_quotas_response::{
    AlterClientQuotasResponse, EntityData, EntryData as EntryResult,
};
use milena_wire::messages::client_quota_record::{ClientQuotaRecord, EntityData as RecordEntity};
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::decide::{Decision, RECORDS_MAX, too_many_records};
use crate::image::Image;

/// The names of an entity by type. Of a repeated type the last name counts, as in Kafka.
type Parts<'a> = BTreeMap<&'a str, Option<&'a str>>;

/// Changes the quotas of each entity that can be changed.
pub(crate) fn alter_client_quotas(
    image: &Image,
    request: &AlterClientQuotasRequest,
) -> Result<(Decision, AlterClientQuotasResponse), ApiError> {
    let mut decision = Decision::nothing();
    let mut results = BTreeMap::new();
    for entry in &request.entries {
        let parts = parts(entry);
        let mut keys = BTreeSet::new();
        let repeats_key = entry.ops.iter().any(|op| !keys.insert(&op.key));

        // Kafka has one message for a repeated entity and a repeated key, and keeps the first
        // change of a repeated entity.
        let altered = if results.contains_key(&parts) || repeats_key {
            invalid(format!("Ignoring duplicate entity {}", entity_text(&parts)))
        } else {
            alter(image, &parts, &entry.ops)
        };
        results.insert(parts, answer(entry, altered.as_ref().err()));
        decision.records.extend(altered.unwrap_or_default());
        if decision.records.len() > RECORDS_MAX {
            return Err(too_many_records());
        }
    }

    if request.validate_only {
        decision = Decision::nothing();
    }

    let response = AlterClientQuotasResponse {
        entries: results.into_values().collect(),
        ..Default::default()
    };
    Ok((decision, response))
}

/// The result for one entity.
pub(crate) fn answer(entry: &EntryData, error: Option<&ApiError>) -> EntryResult {
    let entity = parts(entry).into_iter().map(|(kind, name)| EntityData {
        entity_type: Str::copy_from(kind),
        entity_name: name.map(Str::copy_from),
        ..Default::default()
    });
    EntryResult {
        error_code: ApiError::code_of(error),
        error_message: error.and_then(ApiError::text),
        entity: entity.collect(),
        ..Default::default()
    }
}

fn parts(entry: &EntryData) -> Parts<'_> {
    entry
        .entity
        .iter()
        .map(|part| (part.entity_type.as_str(), part.entity_name.as_deref()))
        .collect()
}

fn entity_text(parts: &Parts<'_>) -> String {
    let parts = parts
        .iter()
        .map(|(kind, name)| format!("{kind}={}", name.unwrap_or("null")));
    format!(
        "ClientQuotaEntity(entries={{{}}})",
        parts.collect::<Vec<_>>().join(", ")
    )
}

fn invalid<T>(message: impl Into<String>) -> Result<T, ApiError> {
    Err(ApiError::new(ErrorCode::InvalidRequest, message))
}

fn alter(
    image: &Image,
    parts: &Parts<'_>,
    ops: &[OpData],
) -> Result<Vec<MetadataRecord>, ApiError> {
    let entity = check_entity(parts)?;
    let stored = |op: &OpData| image.client_quotas().get(&entity, &op.key);

    let mut records = Vec::new();
    for op in ops {
        let value = if op.remove {
            None
        } else {
            check_value(&entity, &op.key, op.value)?;
            Some(op.value)
        };

        if value != stored(op) {
            records.push(record(&entity, &op.key, value));
        }
    }

    Ok(records)
}

fn check_entity(parts: &Parts<'_>) -> Result<Entity, ApiError> {
    if parts.is_empty() {
        return invalid("Invalid empty client quota entity");
    }

    for (kind, name) in parts {
        if ![Entity::USER, Entity::CLIENT_ID, Entity::IP].contains(kind) {
            return invalid(format!("Unhandled client quota entity type: {kind}"));
        }
        if *name == Some("") {
            return invalid(format!("Empty {kind} not supported"));
        }
    }

    match Entity::from_parts(parts.clone()) {
        Some(entity) => Ok(entity),
        None => invalid(
            "Invalid quota entity combination, IP entity should not be combined with User or \
             ClientId",
        ),
    }
}

fn check_value(entity: &Entity, key: &str, value: f64) -> Result<(), ApiError> {
    // Addresses have only the quota of connections, and no other entity has that.
    let is_address = matches!(entity, Entity::Ip(_));
    let kind = Kind::of_key(key).filter(|kind| (*kind == Kind::Connection) == is_address);
    let Some(kind) = kind else {
        return invalid(format!("Invalid configuration key {key}"));
    };
    if !value.is_finite() {
        return invalid(format!("Quota {key} must be a finite number"));
    }
    if value <= 0.0 {
        return invalid(format!("Quota {key} must be greater than 0"));
    }

    let (max, type_name) = match kind {
        Kind::Produce | Kind::Fetch => (i64::MAX as f64, "a LONG"),
        Kind::Connection => (f64::from(i32::MAX), "an INT"),
        Kind::Request | Kind::Mutation => return Ok(()),
    };
    if value > max {
        return invalid(format!(
            "Proposed value for {key} is too large for {type_name}."
        ));
    }
    if value.fract() > 1e-6 {
        return invalid(format!("{key} cannot be a fractional value."));
    }

    Ok(())
}

fn record(entity: &Entity, key: &Str, value: Option<f64>) -> MetadataRecord {
    let entity = entity.parts().into_iter().map(|(kind, name)| RecordEntity {
        entity_type: Str::from(kind),
        entity_name: name.map(Str::copy_from),
        ..Default::default()
    });

    MetadataRecord::ClientQuota(ClientQuotaRecord {
        entity: entity.collect(),
        key: key.detached(),
        value: value.unwrap_or_default(),
        remove: value.is_none(),
        ..Default::default()
    })
}
