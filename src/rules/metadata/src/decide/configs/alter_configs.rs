//! IncrementalAlterConfigs (KIP-339). Each resource is changed completely or not at all,
//! independently of the others. It must never write a combination of values that a topic does not
//! allow.

use std::collections::{BTreeMap, BTreeSet};

use milena_config::{ClientMetricsConfig, HealingConfig, InvalidSubscription};
use milena_probe::sometimes;
use milena_security::acl::{self, Access};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::clear_elr_record::ClearElrRecord;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use milena_wire::messages::incremental_alter_configs_response::{
    AlterConfigsResourceResponse, IncrementalAlterConfigsResponse,
};
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::cordons;
use crate::api_error::ApiError;
use crate::decide::{Decision, RECORDS_MAX, mirrors};
use crate::feature_needs::check_dead_letter_topic;
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::{CORDONED_LOG_DIRS, ConfigResource, Image, MIN_INSYNC_REPLICAS, Topic, ids};
use crate::permissions::{check_config, check_dead_letter_change, check_healing_change};
use crate::settings::{ConfigRules, Settings};
use crate::topic_name::check_topic_name;

/// The maximum length of a value, as in Kafka: old versions of DescribeConfigs cannot return longer
/// ones.
const VALUE_BYTES_MAX: usize = i16::MAX as usize;

/// The wire value of [`Operation::Set`].
pub(super) const SET: i8 = 0;
/// The wire value of [`Operation::Delete`].
pub(super) const DELETE: i8 = 1;
/// The wire value of [`Operation::Append`].
const APPEND: i8 = 2;
/// The wire value of [`Operation::Subtract`].
pub(super) const SUBTRACT: i8 = 3;

/// An operation on a configuration key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Operation {
    Set,
    Delete,
    /// Adds items to a list, unless it has them.
    Append,
    /// Removes items from a list.
    Subtract,
}

impl Operation {
    pub(crate) fn of(number: i8) -> Result<Operation, ApiError> {
        Ok(match number {
            SET => Operation::Set,
            DELETE => Operation::Delete,
            APPEND => Operation::Append,
            SUBTRACT => Operation::Subtract,
            other => return Err(invalid_request(format!("Unknown operations type {other}"))),
        })
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Operation::Set => "SET",
            Operation::Delete => "DELETE",
            Operation::Append => "APPEND",
            Operation::Subtract => "SUBTRACT",
        }
    }
}

/// Changes each resource that can be changed.
pub(crate) fn alter_configs(
    image: &Image,
    settings: &Settings,
    access: &Access,
    request: IncrementalAlterConfigsRequest,
) -> (Decision, IncrementalAlterConfigsResponse) {
    let mut decision = Decision::nothing();
    let mut responses = Vec::with_capacity(request.resources.len());

    let mut seen = BTreeMap::new();
    for resource in &request.resources {
        let key = (resource.resource_type, &resource.resource_name);
        *seen.entry(key).or_insert(0) += 1;
    }

    for resource in &request.resources {
        let is_repeated = seen[&(resource.resource_type, &resource.resource_name)] > 1;
        let altered = if is_repeated {
            Err(invalid_request("Each resource must appear at most once."))
        } else {
            alter(image, settings, access, resource)
        };

        match altered {
            Ok(records) => {
                decision.records.extend(records);
                responses.push(answer(resource, None));
            }
            Err(error) => responses.push(answer(resource, Some(&error))),
        }
    }

    if decision.records.len() > RECORDS_MAX {
        sometimes!("a request for too many changes of configuration was refused");
        let message = "Excessively large number of changes per request.";
        let error = ApiError::new(ErrorCode::PolicyViolation, message);
        responses = request
            .resources
            .iter()
            .map(|resource| answer(resource, Some(&error)))
            .collect();
        decision = Decision::nothing();
    }

    if request.validate_only {
        decision = Decision::nothing();
    }

    let response = IncrementalAlterConfigsResponse {
        responses,
        ..Default::default()
    };
    (decision, response)
}

/// The result for one resource.
pub(crate) fn answer(
    resource: &AlterConfigsResource,
    error: Option<&ApiError>,
) -> AlterConfigsResourceResponse {
    AlterConfigsResourceResponse {
        error_code: error.map_or(ErrorCode::None, |error| error.code).code(),
        error_message: error.and_then(ApiError::text),
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.detached(),
        ..Default::default()
    }
}

pub(crate) fn invalid_request(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}

fn alter(
    image: &Image,
    settings: &Settings,
    access: &Access,
    resource: &AlterConfigsResource,
) -> Result<Vec<MetadataRecord>, ApiError> {
    check_form(resource)?;
    if resource.resource_type == ConfigResource::MIRROR {
        return mirrors::command(image, settings, access, resource);
    }

    check_config(
        access,
        acl::Operation::AlterConfigs,
        resource.resource_type,
        &resource.resource_name,
    )?;

    match resource.resource_type {
        ConfigResource::TOPIC => alter_topic(image, settings, resource),
        ConfigResource::BROKER => alter_broker(image, settings, access, resource),
        ConfigResource::GROUP => alter_group(image, settings, access, resource),
        ConfigResource::CLIENT_METRICS => alter_client_metrics(image, settings, resource),
        other => Err(invalid_request(format!("Unknown resource type {other}"))),
    }
}

/// Rejects values that are too long for responses.
pub(crate) fn check_size(value: &str) -> Result<(), ApiError> {
    if value.len() <= VALUE_BYTES_MAX {
        return Ok(());
    }

    let message = format!(
        "The configuration value cannot be added because it exceeds the maximum value size of \
         {VALUE_BYTES_MAX} bytes."
    );
    Err(ApiError::new(ErrorCode::InvalidConfig, message))
}

/// The overrides of the resource after the change.
fn altered(
    settings: &Settings,
    before: &BTreeMap<String, String>,
    resource: &AlterConfigsResource,
) -> Result<BTreeMap<String, String>, ApiError> {
    altered_under(&*settings.rules, before, resource)
}

/// As [`altered`], for a node that is not a controller.
pub(super) fn altered_under(
    rules: &dyn ConfigRules,
    before: &BTreeMap<String, String>,
    resource: &AlterConfigsResource,
) -> Result<BTreeMap<String, String>, ApiError> {
    let mut after = before.clone();
    for config in &resource.configs {
        match new_value(rules, after.get(config.name.as_str()), config)? {
            Some(value) => {
                check_size(&value)?;
                after.insert(config.name.to_string(), value);
            }
            None => {
                after.remove(config.name.as_str());
            }
        }
    }

    Ok(after)
}

fn alter_topic(
    image: &Image,
    settings: &Settings,
    resource: &AlterConfigsResource,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let name = &resource.resource_name;
    let before = image.topic_overrides(name);
    let after = altered(settings, before, resource)?;

    // Kafka checks the values before it checks whether the topic exists.
    if name.is_empty() {
        return Err(invalid_request("Default topic resources are not allowed."));
    }

    check_topic_name(name)?;
    let checked = settings.rules.check_topic_change(before, &after);
    checked.map_err(|message| ApiError::new(ErrorCode::InvalidConfig, message))?;
    let Some(topic) = image.topic(name) else {
        let message = format!("The topic '{name}' does not exist.");
        return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message));
    };

    sometimes!("a topic's configuration was altered", after != *before);
    Ok(records(image, resource, before, &after, [topic]))
}

/// Changes the configuration of a group, which need not exist (KIP-848).
fn alter_group(
    image: &Image,
    settings: &Settings,
    access: &Access,
    resource: &AlterConfigsResource,
) -> Result<Vec<MetadataRecord>, ApiError> {
    if resource.resource_name.is_empty() {
        return Err(invalid_request("Default group resources are not allowed."));
    }

    let before = image.overrides(&ConfigResource::group(&resource.resource_name));
    let after = altered(settings, before, resource)?;
    check_dead_letter_change(image, access, before, &after)?;

    let checked = settings
        .rules
        .check_group_change(before, &after)
        .and_then(|()| check_dead_letter_topic(image, before, &after));
    checked.map_err(|message| ApiError::new(ErrorCode::InvalidConfig, message))?;
    Ok(records(image, resource, before, &after, []))
}

/// Changes a subscription to client metrics (KIP-714). It exists while one of its keys is set.
fn alter_client_metrics(
    image: &Image,
    settings: &Settings,
    resource: &AlterConfigsResource,
) -> Result<Vec<MetadataRecord>, ApiError> {
    if resource.resource_name.is_empty() {
        return Err(invalid_request("Subscription name can't be empty"));
    }

    let before = image.overrides(&ConfigResource::client_metrics(&resource.resource_name));
    let after = altered(settings, before, resource)?;
    ClientMetricsConfig::parse(&after).map_err(|invalid| match invalid {
        InvalidSubscription::Request(message) => invalid_request(message),
        InvalidSubscription::Config(message) => ApiError::new(ErrorCode::InvalidConfig, message),
    })?;
    Ok(records(image, resource, before, &after, []))
}

/// Changes the configuration of one broker, or with an empty name the default of all brokers
/// (KIP-226).
fn alter_broker(
    image: &Image,
    settings: &Settings,
    access: &Access,
    resource: &AlterConfigsResource,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let name = resource.resource_name.as_str();
    if !name.is_empty() && name.parse::<i32>().is_err() {
        return Err(invalid_request(
            "Unable to parse broker name as a base 10 number.",
        ));
    }

    let broker = ConfigResource {
        kind: ConfigResource::BROKER,
        name: name.to_owned(),
    };
    let before = image.overrides(&broker);
    let after = altered(settings, before, resource)?;
    check_healing_change(access, before, &after)?;
    if image.feature(ELIGIBLE_LEADER_REPLICAS) > 0 {
        check_min_insync_replicas(resource, &after)?;
    }

    let changed: BTreeMap<String, String> = after
        .iter()
        .filter(|(key, value)| before.get(*key) != Some(*value))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect();
    settings
        .rules
        .check_broker(&changed)
        .map_err(invalid_request)?;
    if name.is_empty() {
        let checked = milena_config::check_cluster_wide(changed.keys().map(String::as_str));
        checked.map_err(|error| invalid_request(error.to_string()))?;
    } else if let Some(key) = changed
        .keys()
        .find(|key| key.starts_with(HealingConfig::PREFIX))
    {
        return Err(invalid_request(format!(
            "{key} can only be set for all brokers."
        )));
    }
    if let Some(value) = changed.get(CORDONED_LOG_DIRS) {
        cordons::check_level(image, before.get(CORDONED_LOG_DIRS), value)?;
    }

    sometimes!("a broker's configuration was altered", after != *before);
    Ok(records(image, resource, before, &after, image.topics()))
}

/// Eligible leader replicas need one `min.insync.replicas` that all nodes know (KIP-966).
fn check_min_insync_replicas(
    resource: &AlterConfigsResource,
    after: &BTreeMap<String, String>,
) -> Result<(), ApiError> {
    let is_named = resource
        .configs
        .iter()
        .any(|config| config.name.as_str() == MIN_INSYNC_REPLICAS);
    if !is_named {
        return Ok(());
    }

    if !resource.resource_name.is_empty() {
        let message = "Broker-level min.insync.replicas cannot be altered while ELR is enabled.";
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    }
    if !after.contains_key(MIN_INSYNC_REPLICAS) {
        let message = "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.";
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    }
    Ok(())
}

/// Checks that apply to all resource types.
pub(crate) fn check_form(resource: &AlterConfigsResource) -> Result<(), ApiError> {
    let mut names = BTreeSet::new();
    let mut nulls = Vec::new();
    for config in &resource.configs {
        if !names.insert(config.name.as_str()) {
            return Err(invalid_request("Error due to duplicate config keys"));
        }
        if config.value.is_none() && config.config_operation != DELETE {
            nulls.push(config.name.as_str());
        }
    }

    if !nulls.is_empty() {
        let message = format!("Null value not supported for : {}", nulls.join(", "));
        return Err(invalid_request(message));
    }
    Ok(())
}

/// The value of a key after the change; `None` if it is deleted.
fn new_value(
    rules: &dyn ConfigRules,
    current: Option<&String>,
    config: &AlterableConfig,
) -> Result<Option<String>, ApiError> {
    let operation = Operation::of(config.config_operation)?;
    let given = config.value.as_deref().unwrap_or_default();
    match operation {
        Operation::Set => return Ok(Some(given.to_owned())),
        Operation::Delete => return Ok(None),
        Operation::Append | Operation::Subtract => {}
    }

    let name = config.name.as_str();
    let Some(default) = rules.list_default(name) else {
        let message = format!(
            "Can't {} to key {name} because its type is not LIST.",
            operation.name()
        );
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    };

    let list = current.map_or(default, String::clone);
    let mut items: Vec<&str> = list.split(',').filter(|item| !item.is_empty()).collect();
    for item in given.split(',') {
        let position = items.iter().position(|listed| *listed == item);
        match (operation, position) {
            (Operation::Append, None) => items.push(item),
            (Operation::Subtract, Some(position)) => {
                items.remove(position);
            }
            _ => {}
        }
    }

    Ok(Some(items.join(",")))
}

/// One record for each changed key. `topics` are those whose `min.insync.replicas` may change.
fn records<'a>(
    image: &Image,
    resource: &AlterConfigsResource,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
    topics: impl IntoIterator<Item = &'a Topic>,
) -> Vec<MetadataRecord> {
    let names: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    let mut records = Vec::new();
    let mut has_new_min_isr = false;
    for name in names {
        if before.get(name) == after.get(name) {
            continue;
        }

        has_new_min_isr |= name == MIN_INSYNC_REPLICAS;
        records.push(MetadataRecord::Config(ConfigRecord {
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.detached(),
            name: Str::copy_from(name),
            value: after.get(name).map(|value| Str::copy_from(value)),
            ..Default::default()
        }));
    }

    // The ELR depends on min.insync.replicas, so a new value clears it (KIP-966). An empty name
    // stands for all topics.
    if has_new_min_isr && image.feature(ELIGIBLE_LEADER_REPLICAS) > 0 {
        let clear = ClearElrRecord {
            topic_name: resource.resource_name.detached(),
            ..Default::default()
        };
        records.push(MetadataRecord::ClearElr(clear));
        records.extend(topics.into_iter().flat_map(restored_elr));
    }

    records
}

/// Restores the ELR of partitions with an empty ISR: since it became empty, nothing was committed,
/// so those replicas stay eligible under any `min.insync.replicas`.
fn restored_elr(topic: &Topic) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for (index, partition) in &topic.partitions {
        let has_elr = !partition.elr.is_empty() || !partition.last_known_elr.is_empty();
        if partition.isr.is_empty() && has_elr {
            records.push(MetadataRecord::PartitionChange(PartitionChangeRecord {
                partition_id: index.get(),
                topic_id: topic.id,
                eligible_leader_replicas: Some(ids(&partition.elr)),
                last_known_elr: Some(ids(&partition.last_known_elr)),
                ..Default::default()
            }));
        }
    }
    records
}
