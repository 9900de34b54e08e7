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
    let mut decision = Decision::nothing();
    let before = |name: &str| match name {
        KRAFT_VERSION => quorum.map_or(0, |quorum| quorum.kraft_version),
        name => image.feature(name),
    };

    let others = quorum.map_or(&[][..], |quorum| &quorum.others);
    let records = check_voters(image, request, others)
        .and_then(|()| check_kraft_version(request, quorum))
        .and_then(|()| records_of(image, settings, request, &before));
    let error = match records {
        Ok(records) if !request.validate_only => {
            for update in &request.feature_updates {
                let name = &update.feature;
                let level = update.max_version_level;
                decision.note(format!(
                    "the level of {name} is now {level}; it was {}",
                    before(name)
                ));
            }

            sometimes!("a feature level was changed", !records.is_empty());
            decision.records = records;
            None
        }
        Ok(_) => None,
        Err(error) => Some(error),
    };
    (decision, answer(request, error.as_ref()))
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
    others: &[NodeId],
) -> Result<(), ApiError> {
    let is_known = |voter: &&NodeId| {
        image
            .controllers()
            .any(|controller| controller.id == **voter)
    };

    match (
        request.feature_updates.first(),
        others.iter().find(|voter| !is_known(voter)),
    ) {
        (Some(update), Some(voter)) => {
            let why =
                format!("controller {voter} has not registered, and may not support this feature");
            Err(invalid(update, why))
        }
        _ => Ok(()),
    }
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

    let Some(Quorum {
        kraft_version,
        unready,
        ..
    }) = quorum
    else {
        return Err(invalid(update, "The quorum has no leader here."));
    };

    if update.max_version_level <= *kraft_version {
        return Ok(());
    }

    if !unready.is_empty() {
        let voters: Vec<String> = unready.iter().map(NodeId::to_string).collect();
        let voters = voters.join(", ");
        let why = format!(
            "These voters have not confirmed to the active controller that they support it: {voters}. A running voter that is reachable at its endpoints \
             does so within seconds; try again."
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

fn records_of(
    image: &Image,
    settings: &Settings,
    request: &UpdateFeaturesRequest,
    before: &dyn Fn(&str) -> i16,
) -> Result<Vec<MetadataRecord>, ApiError> {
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
        check(image, update, &proposed, before(name))?;
        always!(supported_levels(name).is_some_and(|levels| levels.contains(&level)));
        if name == KRAFT_VERSION {
            continue;
        }

        records.push(MetadataRecord::FeatureLevel(FeatureLevelRecord {
            name: update.feature.detached(),
            feature_level: level,
            ..Default::default()
        }));

        if name == ELIGIBLE_LEADER_REPLICAS && level != before(name) {
            if level == 0 {
                records.extend(disable_elr(image));
            } else {
                records.extend(set_cluster_min_isr(image, settings));
                records.extend(set_last_known_elr(image));
            }
        }
    }

    Ok(records)
}

/// Clears the ELR. Partitions with an empty ISR get the members that the ISR would have kept
/// without the feature.
fn disable_elr(image: &Image) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for (topic, index, partition) in image
        .partitions()
        .filter(|(.., partition)| partition.isr.is_empty())
    {
        let last = if partition.elr.is_empty() {
            &partition.last_known_elr
        } else {
            &partition.elr
        };

        // the last leader may no longer be a replica, after a cancelled reassignment
        let last: Vec<NodeId> = last
            .iter()
            .copied()
            .filter(|one| partition.replicas.contains(one))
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
fn set_last_known_elr(image: &Image) -> impl Iterator<Item = MetadataRecord> {
    let leaderless = image
        .partitions()
        .filter(|(.., partition)| partition.leader.is_none());
    leaderless
        .filter(|(.., partition)| partition.isr.len() == 1)
        .map(|(topic, index, partition)| {
            MetadataRecord::PartitionChange(PartitionChangeRecord {
                partition_id: index.get(),
                topic_id: topic,
                last_known_elr: Some(ids(&partition.isr)),
                ..Default::default()
            })
        })
}

/// The ELR needs one `min.insync.replicas` that all nodes know: sets the cluster's default and
/// removes the values of single brokers.
fn set_cluster_min_isr(image: &Image, settings: &Settings) -> Vec<MetadataRecord> {
    let own = image.configs.iter().filter(|(resource, overrides)| {
        let is_one = resource.kind == ConfigResource::BROKER && !resource.name.is_empty();
        is_one && overrides.contains_key(MIN_INSYNC_REPLICAS)
    });

    let delete = |resource: &ConfigResource| ConfigRecord {
        resource_type: resource.kind,
        resource_name: Str::copy_from(&resource.name),
        name: Str::from(MIN_INSYNC_REPLICAS),
        value: None,
        ..Default::default()
    };

    let mut records: Vec<MetadataRecord> = own
        .map(|(resource, _)| MetadataRecord::Config(delete(resource)))
        .collect();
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

    // version 0 of the request has a flag instead of the upgrade type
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
        let why = "Can't downgrade the version of this feature without setting the upgrade type to either safe or \
                   unsafe downgrade.";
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

    if name == METADATA_VERSION {
        return check_metadata_version(current, level, upgrade_type);
    }

    let metadata_version = proposed
        .get(METADATA_VERSION)
        .copied()
        .unwrap_or(image.feature(METADATA_VERSION));
    if name == ELIGIBLE_LEADER_REPLICAS && level > 0 && metadata_version < ELIGIBLE_SINCE {
        let why = format!(
            "{name} could not be set to {level} because it depends on {METADATA_VERSION} level {ELIGIBLE_SINCE}"
        );
        return Err(invalid(update, why));
    }

    Ok(())
}

/// Every node of the cluster must support the level.
fn check_support(image: &Image, update: &FeatureUpdateKey) -> Result<(), ApiError> {
    let check = |node: String, levels: Option<RangeInclusive<i16>>| {
        let levels = levels.unwrap_or(0..=0);
        if levels.contains(&update.max_version_level) {
            return Ok(());
        }

        Err(invalid(
            update,
            match *levels.end() {
                0 => format!("{node} does not support this feature."),
                end => format!("{node} only supports versions {}-{end}", levels.start()),
            },
        ))
    };

    let name = update.feature.as_str();
    let Some(own) = supported_levels(name) else {
        return Err(invalid(
            update,
            "The active controller does not support this feature.",
        ));
    };

    let range = |feature: Option<&BrokerFeature>| feature.map(|levels| levels.min..=levels.max);
    check("The active controller".to_owned(), Some(own))?;

    for broker in image.brokers() {
        check(
            format!("Broker {}", broker.id),
            range(broker.features.get(name)),
        )?;
    }

    for controller in image.controllers() {
        check(
            format!("Controller {}", controller.id),
            range(controller.features.get(name)),
        )?;
    }

    Ok(())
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
            "Refusing to perform the requested downgrade because it might delete metadata information."
        }
    };
    let message =
        format!("Unsupported metadata.version downgrade from {current} to {level}. {why}");
    Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message))
}
