//! DescribeCluster (KIP-700, KIP-1073): the brokers and the cluster id. Only controllers answer
//! requests for controllers (KIP-919).

use std::sync::Arc;

use milena_metadata::EndpointType;
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::Access;
use milena_types::NodeId;
use milena_wire::Str;
use milena_wire::messages::describe_cluster_request::DescribeClusterRequest;
use milena_wire::messages::describe_cluster_response::{
    DescribeClusterBroker, DescribeClusterResponse,
};

use super::metadata::cluster_operations;
use super::undecodable;
use crate::broker::Broker;

/// The first version that can include fenced brokers.
const FENCED_SINCE: i16 = 2;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: DescribeClusterRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    if let Some(response) = EndpointType::Broker.refusal(body.endpoint_type, request.version) {
        return Reply::of(&request, &response).ready();
    }

    let snapshot = broker.snapshot().await;
    let with_fenced = request.version >= FENCED_SINCE && body.include_fenced_brokers;
    let listener = &request.connection.listener;
    let mut brokers = Vec::new();
    for registered in snapshot.image.brokers() {
        if registered.fenced && !with_fenced {
            continue;
        }
        let Some(endpoint) = registered.endpoint(listener) else {
            continue;
        };

        brokers.push(DescribeClusterBroker {
            broker_id: registered.id.get(),
            host: Str::copy_from(&endpoint.host),
            port: i32::from(endpoint.port),
            rack: registered.rack.as_deref().map(Str::copy_from),
            is_fenced: registered.fenced,
            ..Default::default()
        });
    }

    // KRaft hides the controller, as in Metadata
    let controller = brokers.iter().find(|listed| !listed.is_fenced);
    let controller_id = controller.map_or(NodeId::NONE.get(), |listed| listed.broker_id);

    let operations = body.include_cluster_authorized_operations;
    let response = DescribeClusterResponse {
        endpoint_type: EndpointType::Broker as i8,
        cluster_id: Str::copy_from(&broker.config.cluster_id),
        controller_id,
        brokers,
        cluster_authorized_operations: cluster_operations(access, operations),
        ..Default::default()
    };
    Reply::of(&request, &response).ready()
}
