//! DescribeCluster at a controller (KIP-919): the registered controllers, and which of them is
//! active.

use milena_metadata::{EndpointType, Image};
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

    if let Some(response) = EndpointType::Controller.refusal(body.endpoint_type, request.version) {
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
        endpoint_type: EndpointType::Controller as i8,
        cluster_id: Str::copy_from(&config.cluster_id),
        controller_id: active.unwrap_or(NodeId::NONE).get(),
        brokers,
        cluster_authorized_operations: operations,
        ..Default::default()
    };
    Reply::of(request, &response)
}

/// The answer in a cluster whose controllers do not register. It has the cluster id, by which a
/// node that starts recognizes a foreign controller.
pub(crate) fn too_old(config: &ServiceConfig, request: &Request) -> Reply {
    let message = "Tools can use controllers only from metadata.version 3.7-IV0 on: ask a broker.";
    let response = DescribeClusterResponse {
        error_code: ErrorCode::UnsupportedVersion.code(),
        error_message: Some(Str::from(message)),
        cluster_id: Str::copy_from(&config.cluster_id),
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
