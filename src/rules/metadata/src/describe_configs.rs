//! DescribeConfigs (KIP-133, KIP-226, KIP-569) of brokers and controllers: the effective
//! configuration of a topic, a group, a subscription to client metrics or the node itself, and its
//! sources. It must never show a password.

use std::collections::{BTreeMap, BTreeSet};

use milena_config::{
    DescribeTarget, Described, Dynamic, Settings, describe_broker, describe_client_metrics,
    describe_cluster, describe_group, describe_topic, only_named,
};
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResponse, DescribeConfigsResult,
    DescribeConfigsSynonym,
};

use crate::broker_loggers::{Loggers, describe_loggers};
use crate::image::{ConfigResource, Image};
use crate::topic_name::check_topic_name;

/// A request gets at most this many answers per resource, each for another selection of keys.
const CHOICES_MAX: usize = 8;

/// The wire type of a value with an unknown key.
const UNKNOWN_TYPE: i8 = 0;

/// Answers DescribeConfigs for `node`, which has these settings and loggers.
pub fn describe_configs(
    image: &Image,
    (node, settings): (NodeId, &Settings),
    loggers: &dyn Loggers,
    request: &DescribeConfigsRequest,
) -> DescribeConfigsResponse {
    let mut seen = BTreeMap::<_, BTreeSet<_>>::new();
    let mut results = Vec::new();
    for resource in &request.resources {
        // Repeated resources are dropped, so that a small request cannot get a large answer.
        let keys = resource.configuration_keys.as_ref();
        let keys = keys.map(|keys| keys.iter().map(Str::as_bytes).collect::<Vec<_>>());
        let choices = seen
            .entry((resource.resource_type, resource.resource_name.as_bytes()))
            .or_default();
        if choices.len() >= CHOICES_MAX || !choices.insert(keys) {
            continue;
        }

        let described = if resource.resource_type == ConfigResource::BROKER_LOGGER {
            describe_loggers(loggers, node, resource)
                .map_err(|message| (ErrorCode::InvalidRequest, Some(message)))
        } else {
            describe(image, node, settings, resource)
                .map(|(all, target)| selected(request, resource, all, target))
        };

        let mut result = match described {
            Ok(configs) => DescribeConfigsResult {
                error_message: None,
                configs,
                ..Default::default()
            },
            Err((code, message)) => DescribeConfigsResult {
                error_code: code.code(),
                error_message: message.map(Str::from),
                configs: Vec::new(),
                ..Default::default()
            },
        };
        result.resource_type = resource.resource_type;
        result.resource_name = resource.resource_name.detached();
        results.push(result);
    }

    DescribeConfigsResponse {
        results,
        ..Default::default()
    }
}

/// The dynamic configuration of `node`.
pub fn dynamic(image: &Image, node: NodeId) -> Dynamic<'_> {
    let own = image.overrides(&ConfigResource::broker(node));
    Dynamic {
        own,
        cluster: image.cluster_overrides(),
    }
}

/// An error code, with a message if there is one.
type Failure = (ErrorCode, Option<String>);

/// The effective configuration of `resource`.
fn describe<'a>(
    image: &Image,
    node: NodeId,
    settings: &Settings,
    resource: &'a DescribeConfigsResource,
) -> Result<(Vec<Described>, DescribeTarget<'a>), Failure> {
    let dynamic = dynamic(image, node);
    let target = DescribeTarget::of(
        resource.resource_type,
        resource.resource_name.as_str(),
        node,
    )
    .map_err(|message| (ErrorCode::InvalidRequest, Some(message)))?;

    let all = match target {
        DescribeTarget::Topic(name) => {
            check_topic_name(name).map_err(|error| (error.code, Some(error.message)))?;
            if image.topic(name).is_none() {
                return Err((ErrorCode::UnknownTopicOrPartition, None));
            }
            describe_topic(settings, image.topic_overrides(name), dynamic)
        }
        DescribeTarget::Group(id) => describe_group(
            settings,
            image.overrides(&ConfigResource::group(id)),
            dynamic,
        ),
        DescribeTarget::ClientMetrics(name) => {
            describe_client_metrics(image.overrides(&ConfigResource::client_metrics(name)))
        }
        DescribeTarget::AllBrokers => describe_cluster(dynamic.cluster),
        DescribeTarget::ThisNode => describe_broker(settings, dynamic),
    };
    Ok((all, target))
}

/// Selects the requested keys; all if none is named.
fn selected(
    request: &DescribeConfigsRequest,
    resource: &DescribeConfigsResource,
    all: Vec<Described>,
    target: DescribeTarget<'_>,
) -> Vec<DescribeConfigsResourceResult> {
    let keys: Vec<&str> = resource
        .configuration_keys
        .iter()
        .flatten()
        .map(|key| key.as_str())
        .collect();
    let wanted = only_named(all, &keys).into_iter();
    wanted
        .map(|described| entry(request, described, target))
        .collect()
}

fn entry(
    request: &DescribeConfigsRequest,
    described: Described,
    target: DescribeTarget<'_>,
) -> DescribeConfigsResourceResult {
    let mut synonyms = Vec::new();
    if request.include_synonyms {
        for synonym in &described.synonyms {
            synonyms.push(DescribeConfigsSynonym {
                name: Str::copy_from(&synonym.name),
                value: synonym.value.clone().map(Str::from),
                source: synonym.source as i8,
                ..Default::default()
            });
        }
    }

    let documentation = match described.key {
        Some(key) if request.include_documentation => Some(Str::from(key.documentation())),
        _ => None,
    };

    DescribeConfigsResourceResult {
        name: Str::copy_from(&described.name),
        read_only: target.is_read_only(&described.name),
        config_source: described.source as i8,
        is_sensitive: described.is_sensitive(),
        synonyms,
        config_type: described.key.map_or(UNKNOWN_TYPE, |key| key.kind().wire()),
        documentation,
        value: described.value.map(Str::from),
        ..Default::default()
    }
}
