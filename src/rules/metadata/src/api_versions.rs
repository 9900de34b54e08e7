//! The parts of ApiVersions that brokers and controllers share (KIP-511, KIP-584): features and
//! client names. Each listener adds the APIs that it serves.

use milena_types::Offset;
use milena_wire::Str;
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::api_versions_response::{
    ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};

use crate::features::{KRAFT_VERSION, registered_features, supported_features};
use crate::image::Image;

/// Checks the client's software name and version, which appear in metrics and logs (KIP-511).
pub fn has_valid_software_names(version: i16, request: &ApiVersionsRequest) -> bool {
    version < 3
        || (is_software_name(&request.client_software_name)
            && is_software_name(&request.client_software_version))
}

fn is_software_name(name: &str) -> bool {
    let is_alphanumeric = |c: char| c.is_ascii_alphanumeric();
    name.starts_with(is_alphanumeric)
        && name.ends_with(is_alphanumeric)
        && name
            .chars()
            .all(|c| is_alphanumeric(c) || matches!(c, '.' | '-'))
}

/// Adds the supported and the finalized feature levels to `response`. The level of `kraft.version`
/// is not in the image: the quorum stores it.
pub fn add_features(
    version: i16,
    image: &Image,
    kraft_version: i16,
    response: &mut ApiVersionsResponse,
) {
    // Our own features are listed only once they are on. Until then, tools see Kafka's list.
    let listed = registered_features()
        .filter(|feature| supported_features().contains(feature) || image.feature(feature.0) > 0);

    // Before version 4, a minimum of 0 breaks clients, so such features are left out (KAFKA-17492).
    let visible = listed.filter(|(_, levels)| version >= 4 || *levels.start() > 0);
    let supported = visible.map(|(name, levels)| SupportedFeatureKey {
        name: Str::from(*name),
        min_version: *levels.start(),
        max_version: *levels.end(),
        ..Default::default()
    });

    let quorum_feature = (kraft_version > 0).then_some((KRAFT_VERSION, kraft_version));
    let levels = image.finalized_features().chain(quorum_feature);
    let finalized = levels.map(|(name, level)| FinalizedFeatureKey {
        name: Str::copy_from(name),
        min_version_level: level,
        max_version_level: level,
        ..Default::default()
    });

    let last: Offset = image.next_offset().plus(-1);
    response.supported_features = supported.collect();
    response.finalized_features_epoch = last.get();
    response.finalized_features = finalized.collect();
}
