//! Checks before the start that the configured controllers belong to the node's cluster, before
//! anything on its disks is changed. Controllers that do not answer are ignored. One controller of
//! the right cluster is enough, because the others may be configured wrongly.

use std::time::Duration;

use milena_config::{Endpoint, ServerConfig};
use milena_log::meta_properties::MetaProperties;
use milena_metadata::EndpointType;
use milena_probe::sometimes;
use milena_rpc::{ClientSecurity, RpcClient, RpcConfig, RpcError};
use milena_runtime::{Lane, Runtime};
use milena_types::ErrorCode;
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::describe_cluster_request::DescribeClusterRequest;
use milena_wire::{ApiKey, Str};

/// The timeout for each controller.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of controllers to ask.
const CONTROLLERS_MAX: usize = 9;
/// The first version of ApiVersions with the cluster id of the intended receiver (KIP-1242).
const CLUSTER_ID_SINCE: i16 = 5;

/// Asks the controllers, and fails if only controllers of another cluster answer. `own` has the
/// addresses of this node's controller.
pub(crate) async fn check(
    runtime: &Runtime,
    config: &ServerConfig,
    properties: &MetaProperties,
    own: &[milena_metalog::Endpoint],
    security: &ClientSecurity,
) -> Result<(), String> {
    if config.quorum.is_own {
        return Ok(());
    }

    let is_own = |server: &Endpoint| {
        own.iter()
            .any(|own| own.host == server.host && own.port == server.port)
    };

    let servers = config.quorum.servers();
    let others = servers.iter().filter(|server| !is_own(server));

    let mut foreign = None;
    for server in others.take(CONTROLLERS_MAX) {
        let cluster = cluster_of(runtime, config, &properties.cluster_id, server, security);
        let Ok(answer) = runtime.timeout(TIMEOUT, cluster).await else {
            tracing::debug!(%server, "a controller did not return its cluster in time");
            continue;
        };

        match answer {
            Ok(cluster) if cluster == properties.cluster_id => return Ok(()),
            Ok(cluster) => foreign = Some((server.clone(), cluster)),
            Err(error) => {
                tracing::debug!(%server, %error, "a controller could not be asked for its cluster")
            }
        }
    }

    let Some((server, cluster)) = foreign else {
        return Ok(());
    };

    sometimes!("a node found only the controllers of another cluster");
    Err(format!(
        "the controller at {server} belongs to cluster {cluster}, but the data directory {} \
         belongs to cluster {}. Nothing was changed. Choose another directory with --data, or set \
         controller.quorum.bootstrap.servers to this cluster's controllers",
        config.metadata_log_dir, properties.cluster_id
    ))
}

/// The cluster of the controller at `server`. The request contains this node's cluster id.
async fn cluster_of(
    runtime: &Runtime,
    config: &ServerConfig,
    own: &str,
    server: &Endpoint,
    security: &ClientSecurity,
) -> Result<String, RpcError> {
    let rpc = RpcConfig {
        connect_timeout: TIMEOUT,
        request_timeout: TIMEOUT,
        lane: Lane::Control,
        security: security.clone(),
        ..RpcConfig::new(&format!("node-{}", config.node_id))
    };

    let client = RpcClient::connect_with(runtime, &server.host, server.port, &rpc).await?;

    // A controller that is told the expected cluster id answers with an error if it has another.
    // Only then, or if it is too old for that, it is asked for its id.
    let versions = client.versions().of_peer(ApiKey::ApiVersions);
    if versions.is_some_and(|versions| versions.contains(&CLUSTER_ID_SINCE)) {
        let request = ApiVersionsRequest {
            client_software_name: Str::from("milena"),
            client_software_version: Str::from(env!("CARGO_PKG_VERSION")),
            cluster_id: Some(Str::copy_from(own)),
            ..Default::default()
        };
        let response = client.call_at(CLUSTER_ID_SINCE, &request).await?;
        if response.error_code == ErrorCode::None.code() {
            return Ok(own.to_owned());
        }
    }

    let request = DescribeClusterRequest {
        endpoint_type: EndpointType::Controller as i8,
        ..Default::default()
    };
    let response = client.call(&request).await?;
    if response.cluster_id.is_empty() {
        let error =
            ErrorCode::from_wire(response.error_code).unwrap_or(ErrorCode::UnknownServerError);
        return Err(RpcError::Refused { error });
    }

    Ok(response.cluster_id.to_string())
}
