//! DescribeCluster at a controller (KIP-919): the registered controllers, and which of them is
//! active.

use milena_metadata::Image;
use milena_rpc::{Reply, Request};
use milena_security::acl::{Access, CLUSTER_NAME, ResourceType};
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::describe_cluster_request::DescribeClusterRequest;
use milena_wire::messages::describe_cluster_response::{
    DescribeClusterBroker, DescribeClusterResponse,
};

use super::undecodable;
use crate::Controller;
use crate::service_config::ServiceConfig;

/// The endpoint type of controllers.
const CONTROLLERS: i8 = 2;
/// The first version with an endpoint type.
const TYPE_SINCE: i16 = 1;
/// Kafka's value of the authorized operations when the client did not ask for them.
const OPERATIONS_OMITTED: i32 = i32::MIN;

/// Answers DescribeCluster. `active` is the active controller, if known.
pub(crate) async fn answer(
    config: &ServiceConfig,
    controller: &Controller,
    access: &Access,
    active: Option<NodeId>,
    request: &Request,
) -> Reply {
    let body: DescribeClusterRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(error),
    };

    if request.version < TYPE_SINCE || body.endpoint_type != CONTROLLERS {
        let message =
            "The request is for brokers, but this is a controller: use --bootstrap-controller";
        let response = DescribeClusterResponse {
            error_code: ErrorCode::MismatchedEndpointType.code(),
            error_message: Some(Str::from(message)),
            endpoint_type: CONTROLLERS,
            ..Default::default()
        };
        return Reply::of(request, &response);
    }

    let listener = request.connection.listener.clone();
    let brokers = controller
        .read_summary(move |image| controllers(image, &listener))
        .await;
    let operations = if body.include_cluster_authorized_operations {
        access.authorized_operations(ResourceType::Cluster, CLUSTER_NAME)
    } else {
        OPERATIONS_OMITTED
    };

    let response = DescribeClusterResponse {
        endpoint_type: CONTROLLERS,
        cluster_id: Str::copy_from(&config.cluster_id),
        controller_id: active.unwrap_or(NodeId::NONE).get(),
        brokers,
        cluster_authorized_operations: operations,
        ..Default::default()
    };
    Reply::of(request, &response)
}

/// The registered controllers that have `listener`, with their addresses on it.
fn controllers(image: &Image, listener: &str) -> Vec<DescribeClusterBroker> {
    let mut found = Vec::new();
    for controller in image.controllers() {
        let mut endpoints = controller.endpoints.iter();
        if let Some(endpoint) = endpoints.find(|endpoint| endpoint.name == listener) {
            found.push(DescribeClusterBroker {
                broker_id: controller.id.get(),
                host: Str::copy_from(&endpoint.host),
                port: i32::from(endpoint.port),
                ..Default::default()
            });
        }
    }

    found
}
