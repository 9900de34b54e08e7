//! ApiVersions of this controller. A node that expects another cluster or another node gets an
//! error (KIP-1242), and another cluster is also logged.

use milena_metadata::{add_features, has_valid_software_names};
use milena_metalog::MetaLog;
use milena_rpc::{Reply, Request};
use milena_types::ErrorCode;
use milena_wire::ApiKey;
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};

use super::undecodable;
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
        Err(error) => return undecodable(error),
    };

    let error_response = |code: ErrorCode| {
        let response = ApiVersionsResponse {
            error_code: code.code(),
            ..Default::default()
        };
        Reply::of(request, &response)
    };
    if !has_valid_software_names(request.version, &body) {
        return error_response(ErrorCode::InvalidRequest);
    }
    if is_misrouted(config, request, &body) {
        return error_response(ErrorCode::RebootstrapRequired);
    }

    request.connection.note_software(
        body.client_software_name.as_str(),
        body.client_software_version.as_str(),
    );

    let mut response = ApiVersionsResponse::default();
    for &key in ApiKey::ALL.iter() {
        if let Some(versions) = apis::versions(key) {
            response.api_keys.push(ApiVersion {
                api_key: key.code(),
                min_version: *versions.start(),
                max_version: *versions.end(),
                ..Default::default()
            });
        }
    }

    let kraft_version = metalog.kraft_version();
    controller
        .read_summary(|image| add_features(request.version, image, kraft_version, &mut response))
        .await;
    Reply::of(request, &response)
}

/// Whether the sender expects another cluster or another node here.
fn is_misrouted(own: &ServiceConfig, request: &Request, body: &ApiVersionsRequest) -> bool {
    if let Some(theirs) = body.cluster_id.as_deref()
        && theirs != own.cluster_id
    {
        let peer = request.connection.peer;
        let ours = &own.cluster_id;
        tracing::warn!(
            %peer,
            "rejected a node of cluster {theirs} that connected to this node of cluster {ours}"
        );
        return true;
    }

    body.node_id >= 0 && body.node_id != own.node_id.get()
}
