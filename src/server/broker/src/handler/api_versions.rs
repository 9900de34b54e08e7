//! ApiVersions: the APIs of this broker with their versions, and the feature levels of the cluster.

use std::sync::Arc;

use milena_metadata::{add_features, has_valid_software_names};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::ApiKey;
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};

use super::undecodable;
use crate::broker::Broker;

/// Answers with those of the `served` APIs that this broker offers.
pub async fn handle(broker: &Arc<Broker>, served: &[ApiKey], request: Request) -> ReplyFuture {
    let body: ApiVersionsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    if !has_valid_software_names(request.version, &body) {
        let rejection = ApiVersionsResponse {
            error_code: ErrorCode::InvalidRequest.code(),
            ..Default::default()
        };
        return Reply::of(&request, &rejection).ready();
    }

    if let Some(code) = misrouted(broker, &body) {
        let rejection = ApiVersionsResponse {
            error_code: code.code(),
            ..Default::default()
        };
        return Reply::of(&request, &rejection).ready();
    }

    request.connection.note_software(
        body.client_software_name.as_str(),
        body.client_software_version.as_str(),
    );
    let response = versions(broker, served, request.version).await;
    Reply::of(&request, &response).ready()
}

/// A client that names another cluster or node as its destination must return to its bootstrap
/// servers (KIP-1242).
fn misrouted(broker: &Broker, body: &ApiVersionsRequest) -> Option<ErrorCode> {
    let other_cluster = body
        .cluster_id
        .as_deref()
        .is_some_and(|cluster| cluster != broker.config.cluster_id);
    let other_node = body.node_id >= 0 && body.node_id != broker.config.server.node_id.get();
    (other_cluster || other_node).then_some(ErrorCode::RebootstrapRequired)
}

async fn versions(broker: &Broker, served: &[ApiKey], version: i16) -> ApiVersionsResponse {
    let offered = served.iter().filter(|key| broker.config.offers(**key));
    let api_keys = offered.map(|key| {
        let versions = key.advertised_versions();
        ApiVersion {
            api_key: key.code(),
            min_version: *versions.start(),
            max_version: *versions.end(),
            ..Default::default()
        }
    });

    let mut response = ApiVersionsResponse {
        api_keys: api_keys.collect(),
        ..Default::default()
    };
    let snapshot = broker.snapshot().await;
    add_features(
        version,
        &snapshot.image,
        snapshot.kraft_version,
        &mut response,
    );
    response
}
