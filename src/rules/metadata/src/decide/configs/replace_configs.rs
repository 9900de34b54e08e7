//! AlterConfigs (KIP-133): replaces the configuration of each resource by the keys of the request,
//! and deletes all other dynamic keys. The request is converted to IncrementalAlterConfigs, so that
//! both follow the same rules.

use std::collections::BTreeSet;

use milena_config::DELETION_PROTECTION;
use milena_security::acl::Access;
use milena_wire::Str;
use milena_wire::messages::alter_configs_request::{AlterConfigsRequest, AlterConfigsResource};
use milena_wire::messages::alter_configs_response::{
    AlterConfigsResourceResponse, AlterConfigsResponse,
};
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource as Changes, AlterableConfig as Change, IncrementalAlterConfigsRequest,
};

use super::alter_configs::{DELETE, SET, alter_configs};
use crate::api_error::ApiError;
use crate::decide::Decision;
use crate::image::{ConfigResource, Image};
use crate::settings::Settings;

/// Replaces the configuration of each resource that can be changed.
pub(crate) fn replace_configs(
    image: &Image,
    settings: &Settings,
    access: &Access,
    request: AlterConfigsRequest,
) -> (Decision, AlterConfigsResponse) {
    let mut seen = BTreeSet::new();
    let mut resources = Vec::new();
    for resource in &request.resources {
        // A repeated resource is rejected anyway, so its deletions are not needed.
        let is_first = seen.insert((resource.resource_type, &resource.resource_name));
        resources.push(changes(image, resource, is_first));
    }

    let incremental = IncrementalAlterConfigsRequest {
        resources,
        validate_only: request.validate_only,
        ..Default::default()
    };

    let (decision, response) = alter_configs(image, settings, access, incremental);
    let responses = response
        .responses
        .into_iter()
        .map(|result| AlterConfigsResourceResponse {
            error_code: result.error_code,
            error_message: result.error_message,
            resource_type: result.resource_type,
            resource_name: result.resource_name,
            ..Default::default()
        });

    let response = AlterConfigsResponse {
        responses: responses.collect(),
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
        error_code: error.map_or(0, |error| error.code.code()),
        error_message: error.and_then(ApiError::text),
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.detached(),
        ..Default::default()
    }
}

/// Sets the named keys. `with_deletions` also deletes all others.
pub(super) fn changes(
    image: &Image,
    resource: &AlterConfigsResource,
    with_deletions: bool,
) -> Changes {
    let change = |name, config_operation, value| Change {
        name,
        config_operation,
        value,
        ..Default::default()
    };

    let mut configs = Vec::new();
    for config in &resource.configs {
        configs.push(change(config.name.clone(), SET, config.value.clone()));
    }

    if with_deletions {
        let named: BTreeSet<&str> = resource
            .configs
            .iter()
            .map(|config| config.name.as_str())
            .collect();
        let target = ConfigResource {
            kind: resource.resource_type,
            name: resource.resource_name.to_string(),
        };
        for name in image.overrides(&target).keys() {
            // A tool that does not know the protection must not lift it by leaving it out.
            let must_stay = target.kind == ConfigResource::TOPIC
                && name == DELETION_PROTECTION
                && image.is_protected(&target.name);
            if !named.contains(name.as_str()) && !must_stay {
                configs.push(change(Str::copy_from(name), DELETE, None));
            }
        }
    }

    Changes {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.clone(),
        configs,
        ..Default::default()
    }
}
