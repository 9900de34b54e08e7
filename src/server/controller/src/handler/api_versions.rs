//! ApiVersions of this controller. A node that expects another cluster or another node gets an
//! error (KIP-1242), and another cluster is also logged.

use milena_metadata::{add_features, has_valid_software_names};
use milena_metalog::MetaLog;
use milena_rpc::{Reply, Request};
use milena_types::ErrorCode;
use milena_wire::ApiKey;
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};

use crate::service_config::ServiceConfig;
use crate::{Controller, apis};

/// Answers ApiVersions.
pub(crate) async fn answer(
    config: &ServiceConfig,
    controller: &Controller,
    metalog: &MetaLog,
    request: &Request,
) -> Reply {
    let body: ApiVersionsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => {
            return Reply::Close {
                reason: error.to_string(),
            };
        }
    };

    let error_response = |code: ErrorCode| {
        Reply::of(
            request,
            &ApiVersionsResponse {
                error_code: code.code(),
                ..Default::default()
            },
        )
    };
    if !has_valid_software_names(request.version, &body) {
        return error_response(ErrorCode::InvalidRequest);
    }
    if is_misrouted(config, request, &body) {
        return error_response(ErrorCode::RebootstrapRequired);
    }

    let served = ApiKey::ALL
        .iter()
        .filter_map(|key| Some((key, apis::versions(*key)?)));
    let version = |(key, versions): (&ApiKey, std::ops::RangeInclusive<i16>)| ApiVersion {
        api_key: key.code(),
        min_version: *versions.start(),
        max_version: *versions.end(),
        ..Default::default()
    };
    let response = ApiVersionsResponse {
        api_keys: served.map(version).collect(),
        ..Default::default()
    };
    let request_version = request.version;
    let kraft_version = metalog.kraft_version();
    let response = controller.read_summary(move |image| {
        let mut response = response;
        add_features(request_version, image, kraft_version, &mut response);
        response
    });
    Reply::of(request, &response.await)
}

fn is_misrouted(own: &ServiceConfig, request: &Request, body: &ApiVersionsRequest) -> bool {
    let other_cluster = body
        .cluster_id
        .as_deref()
        .filter(|cluster| *cluster != own.cluster_id);

    if let Some(theirs) = other_cluster {
        let peer = request.connection.peer;
        let ours = &own.cluster_id;
        tracing::warn!(%peer, "rejected a node of cluster {theirs} that connected to this node of cluster {ours}");
    }
    other_cluster.is_some() || (body.node_id >= 0 && body.node_id != own.node_id.get())
}
