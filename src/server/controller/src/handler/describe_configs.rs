//! DescribeConfigs at a controller (KIP-919): the effective configuration of a topic or of this
//! node.

use milena_metadata::{ApiError, check_config, describe_configs};
use milena_rpc::{Reply, Request};
use milena_security::acl::{Access, Operation};
use milena_wire::Str;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::describe_configs_response::{
    DescribeConfigsResponse, DescribeConfigsResult,
};

use super::undecodable;
use crate::Controller;
use crate::service_config::ServiceConfig;

/// Answers DescribeConfigs.
pub(crate) async fn answer(
    config: &ServiceConfig,
    controller: &Controller,
    access: &Access,
    request: &Request,
) -> Reply {
    let mut body: DescribeConfigsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(error),
    };

    let mut denied = Vec::new();
    body.resources.retain(|resource| {
        let checked = check_config(
            access,
            Operation::DescribeConfigs,
            resource.resource_type,
            &resource.resource_name,
        );
        if let Err(error) = &checked {
            denied.push(failed(resource, error));
        }
        checked.is_ok()
    });

    let node = config.node_id;
    let settings = config.settings.clone();
    let loggers = config.loggers.clone();
    let response = controller
        .read(move |image| describe_configs(image, (node, &settings), &*loggers, &body))
        .await;
    let Some(mut response) = response else {
        return Reply::Close {
            reason: "the controller has ended".to_owned(),
        };
    };

    response.results.extend(denied);
    Reply::of(request, &response)
}

/// The response that gives `error` to all resources.
pub(crate) fn refused(
    request: &DescribeConfigsRequest,
    error: &ApiError,
) -> DescribeConfigsResponse {
    let results = request
        .resources
        .iter()
        .map(|resource| failed(resource, error));
    DescribeConfigsResponse {
        results: results.collect(),
        ..Default::default()
    }
}

fn failed(resource: &DescribeConfigsResource, error: &ApiError) -> DescribeConfigsResult {
    DescribeConfigsResult {
        error_code: error.code.code(),
        error_message: Some(Str::copy_from(&error.message)),
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.detached(),
        ..Default::default()
    }
}
