//! DescribeConfigs: the settings in effect for topics, and for this broker.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_metadata::{check_config, describe_configs};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_wire::messages::describe_configs_request::DescribeConfigsRequest;
use milena_wire::messages::describe_configs_response::DescribeConfigsResult;

use crate::broker::Broker;
use crate::handler::undecodable;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let mut body: DescribeConfigsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    // each denied resource once, so that a small request cannot cause a large response
    let mut denied = BTreeMap::new();
    body.resources.retain(|resource| {
        let kind = resource.resource_type;
        let name = &resource.resource_name;
        match check_config(access, Operation::DescribeConfigs, kind, name) {
            Ok(()) => true,
            Err(error) => {
                denied.insert((kind, name.detached()), error);
                false
            }
        }
    });

    let server = &broker.config.server;
    let this_node = (server.node_id, &server.settings);
    let loggers = &*broker.config.loggers;
    let mut response = describe_configs(&broker.snapshot().await.image, this_node, loggers, &body);
    for ((resource_type, resource_name), error) in denied {
        response.results.push(DescribeConfigsResult {
            error_code: error.code.code(),
            error_message: Some(error.message.into()),
            resource_type,
            resource_name,
            ..Default::default()
        });
    }

    Reply::of(&request, &response).ready()
}
