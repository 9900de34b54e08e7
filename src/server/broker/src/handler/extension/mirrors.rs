//! Tells clients about mirrors and their copies.

use milena_metadata::ConfigResource;
use milena_mirror_rules::protocol::ORIGIN_KEY;
use milena_security::acl::{Access, Operation};
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResponse, DescribeConfigsResult,
};

use crate::broker::Broker;

/// A service has only a few topics.
const STATUS_TOPICS_MAX: usize = 16;

/// The report of this broker.
pub(super) fn report(broker: &Broker, access: &Access) -> DescribeConfigsResponse {
    let mut result = DescribeConfigsResult {
        resource_type: ConfigResource::MIRROR,
        error_message: None,
        ..Default::default()
    };
    if let Err(code) = access.check_cluster(Operation::Describe) {
        result.error_code = code.code();
    } else if let Some(mirrors) = broker.mirrors.with_now(|slot| slot.clone()) {
        result.configs = mirrors.report(&broker.snapshot_now()).to_entries();
    }

    DescribeConfigsResponse {
        results: vec![result],
        ..Default::default()
    }
}

/// Whether `request` asks topics for nothing but [`ORIGIN_KEY`].
pub(super) fn asks_for_status(request: &DescribeConfigsRequest) -> bool {
    let asks = |resource: &DescribeConfigsResource| {
        let keys = resource.configuration_keys.as_deref();
        resource.resource_type == ConfigResource::TOPIC
            && matches!(keys, Some([key]) if key.as_str() == ORIGIN_KEY)
    };
    (1..=STATUS_TOPICS_MAX).contains(&request.resources.len()) && request.resources.iter().all(asks)
}

/// A copy has the value `read-only`, and after its cut-over the time at which its copying began.
/// Other topics have no value, as in any Kafka.
pub(super) fn status(
    broker: &Broker,
    access: &Access,
    request: &DescribeConfigsRequest,
) -> DescribeConfigsResponse {
    let snapshot = broker.snapshot_now();
    let image = &snapshot.image;

    let mut response = DescribeConfigsResponse::default();
    for resource in &request.resources {
        let name = &resource.resource_name;
        let topic = snapshot.allowed_topic_named(access, Operation::DescribeConfigs, name);
        let value = match topic {
            Ok(topic) if image.is_read_only_copy(topic) => Some("read-only".to_owned()),
            Ok(topic) => image
                .origin(topic.id)
                .map(|origin| origin.since_ms.to_string()),
            Err(_) => None,
        };
        let entry = value.map(|value| DescribeConfigsResourceResult {
            name: ORIGIN_KEY.into(),
            value: Some(value.into()),
            ..Default::default()
        });

        response.results.push(DescribeConfigsResult {
            error_code: topic.err().map_or(0, |code| code.code()),
            error_message: None,
            resource_type: ConfigResource::TOPIC,
            resource_name: name.detached(),
            configs: Vec::from_iter(entry),
            ..Default::default()
        });
    }
    response
}
