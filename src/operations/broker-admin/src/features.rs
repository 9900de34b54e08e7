//! Reads and changes the feature levels of a cluster (KIP-584).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use milena_client::Client;
use milena_wire::Str;
use milena_wire::messages::api_versions_response::ApiVersionsResponse;
use milena_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};

use crate::error::Error;
use crate::request::{api_versions, ask_any, check};

/// How a level may change, with Kafka's numbers.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Direction {
    /// It rises.
    Upgrade = 1,
    /// It falls, unless metadata would be lost.
    SafeDowngrade = 2,
    /// It falls even then, if the controller supports that.
    UnsafeDowngrade = 3,
}

/// A feature.
#[derive(Default)]
#[non_exhaustive]
pub struct Feature {
    /// Its level in the cluster; 0 if it is off.
    pub level: i16,
    /// The levels of the node that was asked, if it names them.
    pub supported: Option<RangeInclusive<i16>>,
}

/// A new level of a feature.
pub struct Update {
    /// The feature.
    pub name: String,
    /// The level.
    pub level: i16,
    /// How it may change.
    pub direction: Direction,
}

/// All features by name.
pub async fn list(client: &Client) -> Result<BTreeMap<String, Feature>, Error> {
    let versions = ask_any(client, &api_versions()).await?;
    check(versions.error_code, None)?;
    Ok(named_in(&versions))
}

/// The features that a node has named in its answer.
pub fn named_in(versions: &ApiVersionsResponse) -> BTreeMap<String, Feature> {
    let mut features: BTreeMap<String, Feature> = BTreeMap::new();
    for supported in &versions.supported_features {
        let feature = features.entry(supported.name.to_string()).or_default();
        feature.supported = Some(supported.min_version..=supported.max_version);
    }
    for finalized in &versions.finalized_features {
        features
            .entry(finalized.name.to_string())
            .or_default()
            .level = finalized.max_version_level;
    }
    features
}

/// Makes the `updates`, or with `validate_only` lets the controller check them.
pub async fn update(client: &Client, updates: &[Update], validate_only: bool) -> Result<(), Error> {
    let request = update_request(updates, validate_only);
    let response = ask_any(client, &request).await?;
    check(response.error_code, response.error_message.as_ref())?;
    for result in &response.results {
        check(result.error_code, result.error_message.as_ref())?;
    }
    Ok(())
}

/// The request of [`update`].
pub fn update_request(updates: &[Update], validate_only: bool) -> UpdateFeaturesRequest {
    let keys = updates.iter().map(|update| FeatureUpdateKey {
        feature: Str::copy_from(&update.name),
        max_version_level: update.level,
        upgrade_type: update.direction as i8,
        ..Default::default()
    });
    UpdateFeaturesRequest {
        feature_updates: keys.collect(),
        validate_only,
        ..Default::default()
    }
}
