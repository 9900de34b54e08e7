//! ListConfigResources (KIP-1142; version 0 lists client metrics only): the resources whose
//! configurations can be described.

use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::list_config_resources_request::ListConfigResourcesRequest;
use milena_wire::messages::list_config_resources_response::{
    ConfigResource as Listed, ListConfigResourcesResponse,
};

use crate::image::{ConfigResource, Image};

const BROKER_LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;

/// The resource types that can be listed, in Kafka's order.
const LISTED: [i8; 5] = [
    ConfigResource::GROUP,
    CLIENT_METRICS,
    BROKER_LOGGER,
    ConfigResource::BROKER,
    ConfigResource::TOPIC,
];

/// Answers a request of `version` that arrived on `listener`.
pub fn list_config_resources(
    image: &Image,
    listener: &str,
    version: i16,
    request: &ListConfigResourcesRequest,
) -> ListConfigResourcesResponse {
    let listed = if version == 0 {
        &[CLIENT_METRICS][..]
    } else {
        &LISTED
    };

    if request
        .resource_types
        .iter()
        .any(|kind| !listed.contains(kind))
    {
        return ListConfigResourcesResponse {
            error_code: ErrorCode::UnsupportedVersion.code(),
            ..Default::default()
        };
    }

    let is_requested =
        |kind: &&i8| request.resource_types.is_empty() || request.resource_types.contains(kind);
    let config_resources = listed.iter().filter(is_requested).flat_map(|kind| {
        names(image, listener, *kind)
            .into_iter()
            .map(|name| Listed {
                resource_name: name,
                resource_type: *kind,
                ..Default::default()
            })
    });

    ListConfigResourcesResponse {
        config_resources: config_resources.collect(),
        ..Default::default()
    }
}

fn names(image: &Image, listener: &str, kind: i8) -> Vec<Str> {
    match kind {
        ConfigResource::TOPIC => image.topics().map(|topic| Str::from(&topic.name)).collect(),
        ConfigResource::BROKER => {
            let reachable = image
                .brokers()
                .filter(|broker| broker.endpoint(listener).is_some());
            reachable
                .map(|broker| Str::from(broker.id.to_string()))
                .collect()
        }
        // logger levels cannot be set or described yet
        BROKER_LOGGER => Vec::new(),
        _ => image.configured(kind).map(Str::copy_from).collect(),
    }
}
