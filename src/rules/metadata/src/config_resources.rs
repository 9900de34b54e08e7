//! ListConfigResources (KIP-1142; version 0 lists client metrics only): the resources whose
//! configurations can be described.

use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::list_config_resources_request::ListConfigResourcesRequest;
use milena_wire::messages::list_config_resources_response::{
    ConfigResource as Listed, ListConfigResourcesResponse,
};

use crate::image::{ConfigResource, Image};

/// The resource types that can be listed, in Kafka's order.
const LISTED: [i8; 5] = [
    ConfigResource::GROUP,
    ConfigResource::CLIENT_METRICS,
    ConfigResource::BROKER_LOGGER,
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
        &[ConfigResource::CLIENT_METRICS][..]
    } else {
        &LISTED
    };

    let requested = &request.resource_types;
    if requested.iter().any(|kind| !listed.contains(kind)) {
        return ListConfigResourcesResponse {
            error_code: ErrorCode::UnsupportedVersion.code(),
            ..Default::default()
        };
    }

    let mut config_resources = Vec::new();
    for &kind in listed {
        if !requested.is_empty() && !requested.contains(&kind) {
            continue;
        }

        for name in names(image, listener, kind) {
            config_resources.push(Listed {
                resource_name: name,
                resource_type: kind,
                ..Default::default()
            });
        }
    }

    ListConfigResourcesResponse {
        config_resources,
        ..Default::default()
    }
}

fn names(image: &Image, listener: &str, kind: i8) -> Vec<Str> {
    match kind {
        ConfigResource::TOPIC => image.topics().map(|topic| Str::from(&topic.name)).collect(),
        ConfigResource::BROKER | ConfigResource::BROKER_LOGGER => {
            let reachable = image
                .brokers()
                .filter(|broker| broker.endpoint(listener).is_some());
            reachable
                .map(|broker| Str::from(broker.id.to_string()))
                .collect()
        }
        _ => image.configured(kind).map(Str::copy_from).collect(),
    }
}
