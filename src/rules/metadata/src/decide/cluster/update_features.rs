//! UpdateFeatures (KIP-584, KIP-778): raises feature levels, or lowers them if that loses nothing.
//! All updates of a request succeed, or none. It must never set a level that a node of the cluster
//! does not support.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use milena_probe::{always, sometimes};
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::clear_elr_record::ClearElrRecord;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::messages::feature_level_record::FeatureLevelRecord;
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use milena_wire::messages::update_features_response::{
    UpdatableFeatureResult, UpdateFeaturesResponse,
};
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::decide::Decision;
use crate::features::{
    ELIGIBLE_LEADER_REPLICAS, ELIGIBLE_SINCE, KRAFT_VERSION, METADATA_VERSION, changes_metadata,
    supported_levels,
};
use crate::image::{
    BrokerFeature, ConfigResource, Image, MIN_INSYNC_REPLICAS, cluster_config, ids,
};
use crate::quorum::Quorum;
use crate::settings::Settings;

/// Kafka's upgrade types.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;

/// Sets the levels, or returns the error.
pub(crate) fn update_features(
    image: &Image,
    settings: &Settings,
    request: &UpdateFeaturesRequest,
    quorum: Option<&Quorum>,
) -> (Decision, UpdateFeaturesResponse) {
    let records = match records_of(image, settings, request, quorum) {
        Ok(records) => records,
        Err(mut error) => {
            // Tools print this message for each feature of the request.
            error.message = format!(
                "The update failed for all features since the following feature had an error: {}",
                error.message
            );
            return (Decision::nothing(), answer(request, Some(&error)));
        }
    };
    if request.validate_only {
        return (Decision::nothing(), answer(request, None));
    }

    sometimes!("a feature level was changed", !records.is_empty());
    let mut decision = Decision::of(records);
    for update in &request.feature_updates {
        let name = &update.feature;
        let level = update.max_version_level;
        let before = current_level(image, quorum, name);
        decision.note(format!(
            "the level of {name} is now {level}; it was {before}"
        ));
    }

    (decision, answer(request, None))
}

/// The level of a feature before the request. That of `kraft.version` is not in the image.
fn current_level(image: &Image, quorum: Option<&Quorum>, name: &str) -> i16 {
    match name {
        KRAFT_VERSION => quorum.map_or(0, |quorum| quorum.kraft_version),
        name => image.feature(name),
    }
}

/// The response, with the same result for every feature.
pub(crate) fn answer(
    request: &UpdateFeaturesRequest,
    error: Option<&ApiError>,
) -> UpdateFeaturesResponse {
    let error_code = error.map_or(ErrorCode::None, |error| error.code).code();
    let error_message = error.and_then(ApiError::text);
    let results = request
        .feature_updates
        .iter()
        .map(|update| UpdatableFeatureResult {
            feature: update.feature.detached(),
            error_code,
            error_message: error_message.clone(),
            ..Default::default()
        });

    UpdateFeaturesResponse {
        error_code,
        error_message: error_message.clone(),
        results: results.collect(),
        ..Default::default()
    }
}

fn invalid(update: &FeatureUpdateKey, why: impl std::fmt::Display) -> ApiError {
    let feature = &update.feature;
    let level = update.max_version_level;
    let message = format!("Invalid update version {level} for feature {feature}. {why}");
    ApiError::new(ErrorCode::InvalidUpdateVersion, message)
}

/// All other voters must have registered their features: any of them may become the leader and must
/// be able to read the log.
fn check_voters(
    image: &Image,
    request: &UpdateFeaturesRequest,
    quorum: Option<&Quorum>,
) -> Result<(), ApiError> {
    let (Some(quorum), Some(update)) = (quorum, request.feature_updates.first()) else {
        return Ok(());
    };

    for voter in &quorum.others {
        if !image
            .controllers()
            .any(|controller| controller.id == *voter)
        {
            let why =
                format!("controller {voter} has not registered, and may not support this feature");
            return Err(invalid(update, why));
        }
    }

    Ok(())
}

/// Checks an update of `kraft.version`. Its level is stored in the quorum's control records, which
/// contain the voters' directory ids since level 1 (KIP-853). The shell first sends the request
/// with `validate_only`, then raises the level in the quorum, and then sends the request again.
fn check_kraft_version(
    request: &UpdateFeaturesRequest,
    quorum: Option<&Quorum>,
) -> Result<(), ApiError> {
    let Some(update) = request
        .feature_updates
        .iter()
        .find(|update| update.feature == *KRAFT_VERSION)
    else {
        return Ok(());
    };

    let Some(quorum) = quorum else {
        return Err(invalid(update, "The quorum has no leader here."));
    };

    if update.max_version_level <= quorum.kraft_version {
        return Ok(());
    }

    if !quorum.unready.is_empty() {
        let voters: Vec<String> = quorum.unready.iter().map(NodeId::to_string).collect();
        let voters = voters.join(", ");
        let why = format!(
            "These voters have not confirmed to the active controller that they support it: \
             {voters}. A running voter that is reachable at its endpoints does so within seconds; \
             try again."
        );
        return Err(invalid(update, why));
    }

    if !request.validate_only {
        return Err(invalid(
            update,
            "The quorum has not changed its level; try again.",
        ));
    }

    Ok(())
}

/// Checks the request, and returns its records.
fn records_of(
    image: &Image,
    settings: &Settings,
    request: &UpdateFeaturesRequest,
    quorum: Option<&Quorum>,
) -> Result<Vec<MetadataRecord>, ApiError> {
    if image.supports_controller_registration() {
        check_voters(image, request, quorum)?;
    }

    let updates = &request.feature_updates;
    let distinct: BTreeSet<&Str> = updates.iter().map(|update| &update.feature).collect();
    if distinct.len() != updates.len() {
        return Err(ApiError::new(
            ErrorCode::InvalidRequest,
            "The request names a feature twice.",
        ));
    }

    let proposed: BTreeMap<&str, i16> = updates
        .iter()
        .map(|update| (update.feature.as_str(), update.max_version_level))
        .collect();

    let mut records = Vec::new();
    for update in updates {
        let name = update.feature.as_str();
        let level = update.max_version_level;
        let before = current_level(image, quorum, name);
        check(image, update, &proposed, before)?;
        always!(supported_levels(name).is_some_and(|levels| levels.contains(&level)));
        if name == KRAFT_VERSION {
            continue;
        }

        records.push(MetadataRecord::FeatureLevel(FeatureLevelRecord {
            name: update.feature.detached(),
            feature_level: level,
            ..Default::default()
        }));

        if name == ELIGIBLE_LEADER_REPLICAS && level != before {
            if level == 0 {
                records.extend(disable_elr(image));
            } else {
                records.extend(set_cluster_min_isr(image, settings));
                records.extend(set_last_known_elr(image));
            }
        }
    }

    check_kraft_version(request, quorum)?;
    Ok(records)
}

/// Clears the ELR. Partitions with an empty ISR get the members that the ISR would have kept
/// without the feature.
fn disable_elr(image: &Image) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for (topic, index, partition) in image.partitions() {
        if !partition.isr.is_empty() {
            continue;
        }

        let last = if partition.elr.is_empty() {
            &partition.last_known_elr
        } else {
            &partition.elr
        };

        // The last leader may no longer be a replica, after a cancelled reassignment.
        let last: Vec<NodeId> = last
            .iter()
            .copied()
            .filter(|replica| partition.replicas.contains(replica))
            .collect();

        records.push(MetadataRecord::PartitionChange(PartitionChangeRecord {
            partition_id: index.get(),
            topic_id: topic,
            isr: Some(ids(&last)),
            eligible_leader_replicas: Some(Vec::new()),
            ..Default::default()
        }));
    }

    records.push(MetadataRecord::ClearElr(ClearElrRecord::default()));
    records
}

/// For partitions without a leader, the last member of the ISR is the best candidate.
fn set_last_known_elr(image: &Image) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for (topic, index, partition) in image.partitions() {
        if partition.leader.is_none() && partition.isr.len() == 1 {
            records.push(MetadataRecord::PartitionChange(PartitionChangeRecord {
                partition_id: index.get(),
                topic_id: topic,
                last_known_elr: Some(ids(&partition.isr)),
                ..Default::default()
            }));
        }
    }
    records
}

/// The ELR needs one `min.insync.replicas` that all nodes know: sets the cluster's default and
/// removes the values of single brokers.
fn set_cluster_min_isr(image: &Image, settings: &Settings) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for (resource, overrides) in &image.configs {
        let is_single_broker = resource.kind == ConfigResource::BROKER && !resource.name.is_empty();
        if is_single_broker && overrides.contains_key(MIN_INSYNC_REPLICAS) {
            records.push(MetadataRecord::Config(ConfigRecord {
                resource_type: resource.kind,
                resource_name: Str::copy_from(&resource.name),
                name: Str::from(MIN_INSYNC_REPLICAS),
                value: None,
                ..Default::default()
            }));
        }
    }

    if !image.cluster_overrides().contains_key(MIN_INSYNC_REPLICAS) {
        records.push(cluster_config(
            MIN_INSYNC_REPLICAS,
            settings.min_insync_replicas.to_string(),
        ));
    }

    records
}

/// Checks an update with Kafka's errors in Kafka's order.
fn check(
    image: &Image,
    update: &FeatureUpdateKey,
    proposed: &BTreeMap<&str, i16>,
    current: i16,
) -> Result<(), ApiError> {
    let name = update.feature.as_str();
    let level = update.max_version_level;

    // Version 0 of the request has a flag instead of the upgrade type.
    let upgrade_type = if update.allow_downgrade {
        SAFE_DOWNGRADE
    } else {
        update.upgrade_type
    };
    if !(UPGRADE..=UNSAFE_DOWNGRADE).contains(&upgrade_type) {
        return Err(invalid(
            update,
            "The controller does not support the given upgrade type.",
        ));
    }

    if level < 0 {
        return Err(invalid(update, "A feature version cannot be less than 0."));
    }

    check_support(image, update)?;
    if level < current && upgrade_type == UPGRADE {
        let why = "Can't downgrade the version of this feature without setting the upgrade type \
                   to either safe or unsafe downgrade.";
        return Err(invalid(update, why));
    }
    if level > current && upgrade_type != UPGRADE {
        return Err(invalid(update, "Can't downgrade to a newer version."));
    }

    if name == KRAFT_VERSION && level < current {
        return Err(invalid(
            update,
            "The level of kraft.version cannot be lowered.",
        ));
    }

    if name == milena_mirror_rules::protocol::FEATURE
        && level < current
        && (upgrade_type != UNSAFE_DOWNGRADE
            || image.configured(ConfigResource::MIRROR).next().is_some())
    {
        let why = "It needs an unsafe downgrade, after all mirrors are deleted: a node without this \
                   feature can take new writes to a promoted topic for duplicates.";
        return Err(invalid(update, why));
    }

    if name == METADATA_VERSION {
        return check_metadata_version(current, level, upgrade_type);
    }

    let metadata_version = proposed
        .get(METADATA_VERSION)
        .copied()
        .unwrap_or(image.feature(METADATA_VERSION));
    if name == ELIGIBLE_LEADER_REPLICAS && level > 0 && metadata_version < ELIGIBLE_SINCE {
        let why = format!(
            "{name} could not be set to {level} because it depends on {METADATA_VERSION} level \
             {ELIGIBLE_SINCE}"
        );
        return Err(invalid(update, why));
    }

    Ok(())
}

/// Every node of the cluster must support the level.
fn check_support(image: &Image, update: &FeatureUpdateKey) -> Result<(), ApiError> {
    let name = update.feature.as_str();
    let Some(own_levels) = supported_levels(name) else {
        return Err(invalid(
            update,
            "The active controller does not support this feature.",
        ));
    };
    check_node(update, "The active controller", own_levels)?;

    // A node that does not name the feature supports only level 0.
    let range =
        |feature: Option<&BrokerFeature>| feature.map_or(0..=0, |levels| levels.min..=levels.max);
    for broker in image.brokers() {
        let levels = range(broker.features.get(name));
        check_node(update, &format!("Broker {}", broker.id), levels)?;
    }
    for controller in image.controllers() {
        let levels = range(controller.features.get(name));
        check_node(update, &format!("Controller {}", controller.id), levels)?;
    }

    Ok(())
}

fn check_node(
    update: &FeatureUpdateKey,
    node: &str,
    levels: RangeInclusive<i16>,
) -> Result<(), ApiError> {
    if levels.contains(&update.max_version_level) {
        return Ok(());
    }

    let why = match *levels.end() {
        0 => format!("{node} does not support this feature."),
        end => format!("{node} only supports versions {}-{end}", levels.start()),
    };
    Err(invalid(update, why))
}

/// The metadata version can be lowered only if the newer levels added no records: older nodes could
/// not read the log.
fn check_metadata_version(current: i16, level: i16, upgrade_type: i8) -> Result<(), ApiError> {
    if level >= current || !changes_metadata(level, current) {
        return Ok(());
    }

    let why = match upgrade_type {
        UNSAFE_DOWNGRADE => "Unsafe metadata downgrade is not supported in this version.",
        _ => {
            "Refusing to perform the requested downgrade because it might delete metadata \
             information."
        }
    };
    let message =
        format!("Unsupported metadata.version downgrade from {current} to {level}. {why}");
    Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message))
}
