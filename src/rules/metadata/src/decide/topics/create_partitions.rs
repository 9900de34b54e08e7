//! CreatePartitions: adds partitions to existing topics. Each topic is changed completely or not at
//! all, independently of the others. It must never remove or change existing partitions.

use std::collections::BTreeSet;

use milena_probe::{always, sometimes};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_tiering::METADATA_TOPIC;
use milena_types::internal_topics::is_internal;
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::create_partitions_request::{
    CreatePartitionsRequest, CreatePartitionsTopic,
};
use milena_wire::messages::create_partitions_response::{
    CreatePartitionsResponse, CreatePartitionsTopicResult,
};
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::decide::Decision;
use crate::decide::partitions::assignment::{assigned_partition, fill_elr, placed_partitions};
use crate::image::{Image, Topic, partition_record};
use crate::mutation_quota::MutationQuota;
use crate::sickness::Sidelines;

/// More new partitions in one request are rejected.
const PARTITIONS_MAX: usize = 10_000;

/// Creates the partitions of each topic that can get them. `entropy` has at least one number per
/// topic.
pub(crate) fn create_partitions(
    image: &Image,
    sidelines: &Sidelines,
    access: &Access,
    quota: &mut MutationQuota<'_>,
    request: &CreatePartitionsRequest,
    entropy: &[u64],
) -> (Decision, CreatePartitionsResponse) {
    always!(
        entropy.len() >= request.topics.len(),
        "too little entropy for {} topics",
        request.topics.len()
    );

    let mut decision = Decision::nothing();
    let mut results = Vec::with_capacity(request.topics.len());

    let mut seen = BTreeSet::new();
    let mut duplicates = BTreeSet::new();
    for topic in &request.topics {
        if !seen.insert(&topic.name) {
            duplicates.insert(&topic.name);
        }
    }
    let duplicate = ApiError::new(ErrorCode::InvalidRequest, "Duplicate topic name.");
    results.extend(duplicates.iter().map(|name| answer(name, Some(&duplicate))));

    for (requested, seed) in request.topics.iter().zip(entropy) {
        if duplicates.contains(&requested.name) {
            continue;
        }
        if let Err(code) = access.check(Operation::Alter, ResourceType::Topic, &requested.name) {
            results.push(CreatePartitionsTopicResult {
                error_code: code.code(),
                ..answer(&requested.name, None)
            });
            continue;
        }

        let room = PARTITIONS_MAX - decision.records.len();
        match create(image, sidelines, quota, requested, room, *seed) {
            Ok(records) => {
                decision.records.extend(records);
                results.push(answer(&requested.name, None));
            }
            Err(error) => results.push(answer(&requested.name, Some(&error))),
        }
    }

    if request.validate_only {
        decision = Decision::nothing();
    }

    let response = CreatePartitionsResponse {
        results,
        throttle_time_ms: quota.throttle_time_ms(),
        ..Default::default()
    };
    (decision, response)
}

/// The result for one topic.
pub(crate) fn answer(name: &Str, error: Option<&ApiError>) -> CreatePartitionsTopicResult {
    CreatePartitionsTopicResult {
        name: name.detached(),
        error_code: error.map_or(ErrorCode::None, |error| error.code).code(),
        error_message: error.and_then(ApiError::text),
        ..Default::default()
    }
}

/// The records of the new partitions of one topic. The request may still add `room` partitions.
fn create(
    image: &Image,
    sidelines: &Sidelines,
    quota: &mut MutationQuota<'_>,
    requested: &CreatePartitionsTopic,
    room: usize,
    seed: u64,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let Some(topic) = image.topic(&requested.name) else {
        let message = "This server does not host this topic-partition.";
        return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message));
    };

    if topic.name.as_str() == METADATA_TOPIC {
        let message = "Brokers find remote segments by the number of partitions of this topic.";
        return Err(ApiError::new(ErrorCode::InvalidTopicException, message));
    }

    let existing = topic.partitions.len();
    let additional = additional(topic, requested)?;
    if is_internal(topic.name.as_str()) {
        let message = "Brokers find coordinators by the number of partitions of this topic.";
        return Err(ApiError::new(ErrorCode::InvalidTopicException, message));
    }
    if additional > room {
        let message = "Excessively large number of partitions per request.";
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }

    let mut new = match &requested.assignments {
        Some(assignments) if assignments.len() != additional => {
            let message = format!(
                "Attempted to add {additional} additional partition(s), but only {} assignment(s) \
                 were specified.",
                assignments.len()
            );
            return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
        }
        Some(assignments) => {
            let replicas = Some(topic.replication_factor());
            let mut assigned = Vec::new();
            for (index, assignment) in (existing..).zip(assignments) {
                let brokers = assignment.broker_ids.iter().copied().map(NodeId).collect();
                assigned.push(assigned_partition(image, index as i32, brokers, replicas)?);
            }
            assigned
        }
        None => placed_partitions(
            image,
            sidelines,
            additional,
            topic.replication_factor(),
            seed,
        )?,
    };

    always!(
        new.len() == additional,
        "{} partitions instead of {additional}",
        new.len()
    );

    quota.take(additional)?;
    let min_insync_replicas = image.min_insync_replicas(topic.name.as_str());
    fill_elr(image, min_insync_replicas, &mut new);
    sometimes!("a topic got more partitions");

    let records = (existing..).zip(&new).map(|(index, partition)| {
        MetadataRecord::Partition(partition_record(topic.id, index as i32, partition))
    });
    Ok(records.collect())
}

/// The number of partitions to add.
fn additional(topic: &Topic, requested: &CreatePartitionsTopic) -> Result<usize, ApiError> {
    let existing = topic.partitions.len();
    let count = requested.count;
    let wanted = usize::try_from(count).unwrap_or(0);
    let invalid = |message| Err(ApiError::new(ErrorCode::InvalidPartitions, message));
    if wanted == existing {
        return invalid(format!("Topic already has {existing} partition(s)."));
    }

    if wanted < existing {
        let name = &requested.name;
        return invalid(format!(
            "The topic {name} currently has {existing} partition(s); {count} would not be an \
             increase."
        ));
    }

    Ok(wanted - existing)
}
