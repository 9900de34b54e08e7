//! CreateTopics. Each topic is created completely or not at all, independently of the others. It
//! must never use a name or an id twice.

use std::collections::{BTreeMap, BTreeSet};

use milena_config::RESTORE_FROM;
use milena_mirror_rules::protocol::ORIGIN_KEY;
use milena_probe::{always, sometimes};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::internal_topics::CLUSTER_METADATA;
use milena_types::{ErrorCode, TopicId, TopicName, Uuid};
use milena_wire::Str;
use milena_wire::messages::clear_elr_record::ClearElrRecord;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use milena_wire::messages::create_topics_response::{
    CreatableTopicConfigs, CreatableTopicResult, CreateTopicsResponse,
};
use milena_wire::messages::topic_record::TopicRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::decide::Decision;
use crate::decide::configs::alter_configs::check_size;
use crate::decide::mirrors::new_copy;
use crate::decide::partitions::assignment::{fill_elr, new_partitions, partition_count};
use crate::features::ELIGIBLE_LEADER_REPLICAS;
use crate::image::{ConfigResource, Image, MIN_INSYNC_REPLICAS, Partition, partition_record};
use crate::mutation_quota::MutationQuota;
use crate::settings::Settings;
use crate::sickness::Sidelines;
use crate::topic_name::check_topic_name;

/// A request for more partitions is rejected as a whole.
const PARTITIONS_MAX: usize = 10_000;

/// Creates each topic that can be created. `entropy` has at least three numbers per topic.
pub(crate) fn create_topics(
    image: &Image,
    settings: &Settings,
    sidelines: &Sidelines,
    access: &Access,
    quota: &mut MutationQuota<'_>,
    request: CreateTopicsRequest,
    entropy: &[u64],
) -> (Decision, CreateTopicsResponse) {
    always!(
        entropy.len() >= 3 * request.topics.len(),
        "too little entropy for {} topics",
        request.topics.len()
    );

    let may_create_all = access.allows_cluster(Operation::Create);
    let mut denials = Vec::with_capacity(request.topics.len());
    let mut requested = 0;
    for topic in &request.topics {
        let denial = if has_foreign_records(topic) && !access.allows_cluster(Operation::Alter) {
            Some(ErrorCode::ClusterAuthorizationFailed)
        } else if may_create_all {
            None
        } else {
            access
                .check(Operation::Create, ResourceType::Topic, &topic.name)
                .err()
        };
        if denial.is_none() {
            requested += partition_count(settings, topic);
        }
        denials.push(denial);
    }

    if requested > PARTITIONS_MAX {
        sometimes!("a request for too many partitions was refused");
        let message = "Excessively large number of partitions per request.";
        let error = ApiError::new(ErrorCode::PolicyViolation, message);
        let topics = request
            .topics
            .iter()
            .map(|topic| failed_topic(&topic.name, &error))
            .collect();
        let response = CreateTopicsResponse {
            topics,
            ..Default::default()
        };
        return (Decision::nothing(), response);
    }

    let duplicates = duplicate_names(&request);
    let mut decision = Decision::nothing();
    let mut ids = BTreeSet::new();
    let mut topics = Vec::with_capacity(request.topics.len());
    for (index, topic) in request.topics.iter().enumerate() {
        // These get their errors below, once for each name.
        if duplicates.contains(&topic.name) || topic.name == CLUSTER_METADATA {
            continue;
        }

        if let Some(code) = denials[index] {
            let error = ApiError::new(code, "Authorization failed.");
            topics.push(failed_topic(&topic.name, &error));
            continue;
        }

        let entropy = &entropy[3 * index..];
        let id = fresh_id(image, &mut ids, entropy[0], entropy[1]);
        match create_topic(image, settings, sidelines, quota, topic, id, entropy[2]) {
            Ok((records, result)) => {
                decision.records.extend(records);
                topics.push(visible_part(access, result));
            }
            Err(error) => topics.push(failed_topic(&topic.name, &error)),
        }
    }

    let duplicate = ApiError::new(ErrorCode::InvalidRequest, "Duplicate topic name.");
    topics.extend(duplicates.iter().map(|name| failed_topic(name, &duplicate)));

    let asks_for_metadata = request
        .topics
        .iter()
        .any(|topic| topic.name == CLUSTER_METADATA);
    if asks_for_metadata && !duplicates.contains(CLUSTER_METADATA) {
        let message = format!("Creation of internal topic {CLUSTER_METADATA} is prohibited.");
        let error = ApiError::new(ErrorCode::InvalidRequest, message);
        topics.push(failed_topic(&Str::from(CLUSTER_METADATA), &error));
    }

    if request.validate_only {
        decision = Decision::nothing();
    }

    let response = CreateTopicsResponse {
        topics,
        throttle_time_ms: quota.throttle_time_ms(),
        ..Default::default()
    };
    (decision, response)
}

/// A restored topic shows the records of any topic in the store. So only those may restore who can
/// change ACLs, and could give themselves every right anyway. The same holds for a mirror's topic.
fn has_foreign_records(topic: &CreatableTopic) -> bool {
    topic
        .configs
        .iter()
        .any(|config| config.name == RESTORE_FROM || config.name == ORIGIN_KEY)
}

/// Leaves out the configuration of a new topic, unless the client may describe it (KIP-525).
fn visible_part(access: &Access, result: CreatableTopicResult) -> CreatableTopicResult {
    if access.allows(
        Operation::DescribeConfigs,
        ResourceType::Topic,
        &result.name,
    ) {
        return result;
    }

    CreatableTopicResult {
        topic_config_error_code: ErrorCode::TopicAuthorizationFailed.code(),
        num_partitions: -1,
        replication_factor: -1,
        configs: Some(Vec::new()),
        ..result
    }
}

/// The result of a topic that was not created.
pub(crate) fn failed_topic(name: &Str, error: &ApiError) -> CreatableTopicResult {
    CreatableTopicResult {
        name: name.detached(),
        error_code: error.code.code(),
        error_message: error.text(),
        num_partitions: -1,
        replication_factor: -1,
        configs: Some(Vec::new()),
        ..Default::default()
    }
}

fn duplicate_names(request: &CreateTopicsRequest) -> BTreeSet<Str> {
    let mut seen = BTreeSet::new();
    let mut duplicates = BTreeSet::new();
    for topic in &request.topics {
        if !seen.insert(&topic.name) {
            duplicates.insert(topic.name.clone());
        }
    }
    duplicates
}

/// An id that no topic has. Random ids practically never collide; if they do, the next free one is
/// used.
fn fresh_id(image: &Image, taken: &mut BTreeSet<TopicId>, high: u64, low: u64) -> TopicId {
    let candidates = (0..).map(|step| Uuid::from_entropy(high, low.wrapping_add(step)));
    let mut free = candidates.filter(|id| image.topic_by_id(*id).is_none() && !taken.contains(id));
    let id = free.next().expect("there are more ids than topics");
    always!(!id.is_reserved() && !id.is_zero(), "{id} is reserved");
    taken.insert(id);
    id
}

fn create_topic(
    image: &Image,
    settings: &Settings,
    sidelines: &Sidelines,
    quota: &mut MutationQuota<'_>,
    topic: &CreatableTopic,
    id: TopicId,
    seed: u64,
) -> Result<(Vec<MetadataRecord>, CreatableTopicResult), ApiError> {
    let name = check_name(image, &topic.name)?;
    let overrides = check_overrides(settings, topic)?;
    let origin = topic
        .configs
        .iter()
        .find(|config| config.name == ORIGIN_KEY);
    let copy = match origin.and_then(|config| config.value.as_deref()) {
        Some(origin) => Some(new_copy(image, id, origin)?),
        None => None,
    };

    let mut partitions = new_partitions(image, settings, sidelines, topic, seed)?;
    quota.take(partitions.len())?;

    let min_insync_replicas = overrides
        .get(MIN_INSYNC_REPLICAS)
        .and_then(|value| value.trim().parse().ok())
        .unwrap_or_else(|| image.min_insync_replicas(name.as_str()));
    fill_elr(image, min_insync_replicas, &mut partitions);
    always!(!partitions.is_empty(), "a topic has partitions");
    let mut records = records_of(image, &name, id, &overrides, &partitions);
    records.extend(copy);

    let effective = settings
        .rules
        .effective_topic(&overrides, image.cluster_overrides());
    let configs = effective.into_iter().map(|entry| CreatableTopicConfigs {
        name: Str::from(entry.name),
        value: if entry.sensitive {
            None
        } else {
            entry.value.map(Str::from)
        },
        read_only: false,
        config_source: entry.source as i8,
        is_sensitive: entry.sensitive,
        ..Default::default()
    });

    let result = CreatableTopicResult {
        name: Str::from(&name),
        topic_id: id,
        error_code: ErrorCode::None.code(),
        error_message: None,
        num_partitions: partitions.len() as i32,
        replication_factor: partitions[0].replicas.len() as i16,
        configs: Some(configs.collect()),
        ..Default::default()
    };
    Ok((records, result))
}

fn check_name(image: &Image, name: &str) -> Result<TopicName, ApiError> {
    let legal = check_topic_name(name)?;

    // Kafka checks for the same name first, because the name also collides with itself.
    if image.topic(name).is_some() {
        return Err(ApiError::new(
            ErrorCode::TopicAlreadyExists,
            format!("Topic '{name}' already exists."),
        ));
    }

    if let Some(other) = image.metric_collision(name) {
        let message = format!("Topic '{name}' collides with existing topic: {other}");
        return Err(ApiError::new(ErrorCode::InvalidTopicException, message));
    }

    Ok(legal)
}

fn check_overrides(
    settings: &Settings,
    topic: &CreatableTopic,
) -> Result<BTreeMap<String, String>, ApiError> {
    let invalid = |message: String| ApiError::new(ErrorCode::InvalidConfig, message);
    let mut overrides = BTreeMap::new();
    let mut nulls = Vec::new();
    for config in &topic.configs {
        match &config.value {
            Some(value) => {
                overrides.insert(config.name.to_string(), value.to_string());
            }
            None => nulls.push(config.name.as_str()),
        }
    }
    if !nulls.is_empty() {
        return Err(invalid(format!(
            "Null value not supported for topic configs: {}",
            nulls.join(",")
        )));
    }

    for value in overrides.values() {
        check_size(value)?;
    }
    overrides.remove(ORIGIN_KEY);
    settings.rules.check_topic(&overrides).map_err(invalid)?;
    Ok(overrides)
}

/// The records in Kafka's order: topic, configuration, partitions.
fn records_of(
    image: &Image,
    name: &TopicName,
    id: TopicId,
    overrides: &BTreeMap<String, String>,
    partitions: &[Partition],
) -> Vec<MetadataRecord> {
    let topic = TopicRecord {
        name: Str::from(name),
        topic_id: id,
        ..Default::default()
    };

    let mut records = vec![MetadataRecord::Topic(topic)];
    for (key, value) in overrides {
        records.push(MetadataRecord::Config(ConfigRecord {
            resource_type: ConfigResource::TOPIC,
            resource_name: Str::from(name),
            name: Str::copy_from(key),
            value: Some(Str::copy_from(value)),
            ..Default::default()
        }));
    }

    // The ELR depends on min.insync.replicas, so a new value clears it (KIP-966).
    if overrides.contains_key(MIN_INSYNC_REPLICAS) && image.feature(ELIGIBLE_LEADER_REPLICAS) > 0 {
        let clear = ClearElrRecord {
            topic_name: Str::from(name),
            ..Default::default()
        };
        records.push(MetadataRecord::ClearElr(clear));
    }

    for (index, partition) in (0..).zip(partitions) {
        let record = partition_record(id, index, partition);
        records.push(MetadataRecord::Partition(record));
    }
    records
}
