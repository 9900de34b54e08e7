//! Decides whether a controller with empty directories founds a quorum or joins one. An empty disk
//! looks the same at a cluster's first start and after a loss, so the other controllers decide.

use std::time::Duration;

use milena_config::ServerConfig;
use milena_metalog::{Endpoint, RpcPort, epoch_of};
use milena_runtime::Runtime;

use crate::error::StartError;
use crate::quorum::{controller_listener, port_config};
use crate::security::NodeSecurity;

const RETRY_DELAY: Duration = Duration::from_millis(500);
/// A wait is logged once in so many rounds.
const ROUNDS_PER_WARNING: u64 = 60;

/// What a controller does if its directories are empty, and no initial voters are configured.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IfEmpty {
    /// It joins the quorum, which need not exist yet.
    Join,
    /// It leaves the directories empty until another controller knows a quorum, and then joins.
    Wait,
    /// Like `Wait`, but it founds the quorum once all other controllers answer that they know none.
    /// Only one controller of a cluster may do this.
    Found,
}

/// Whether this controller founds the quorum. Waits until the answer is certain.
pub(crate) async fn is_founder(
    runtime: &Runtime,
    config: &ServerConfig,
    cluster_id: &str,
    if_empty: IfEmpty,
) -> Result<bool, StartError> {
    if if_empty == IfEmpty::Join {
        return Ok(false);
    }

    let security = NodeSecurity::load(runtime, config, Some(cluster_id)).await?;
    let port = RpcPort::new(
        runtime,
        port_config(config, cluster_id, security.controller.clone()),
    );

    let mut others = config.quorum.servers();
    for own in &config.advertised_controllers {
        others.retain(|server| *server != own.endpoint);
    }

    let mut round: u64 = 0;
    loop {
        let mut silent = Vec::new();
        for server in &others {
            let endpoint = Endpoint {
                name: controller_listener(config),
                host: server.host.clone(),
                port: server.port,
            };
            match epoch_of(&port, endpoint).await {
                Ok(epoch) if epoch.get() > 0 => return Ok(false),
                Ok(_) => {}
                Err(_) => silent.push(server.to_string()),
            }
        }

        // A controller that does not answer may have the cluster's only metadata log.
        if silent.is_empty() && if_empty == IfEmpty::Found {
            return Ok(true);
        }

        if round.is_multiple_of(ROUNDS_PER_WARNING) {
            warn_of_wait(&config.metadata_log_dir, &silent);
        }
        round += 1;
        runtime.sleep(RETRY_DELAY).await;
    }
}

fn warn_of_wait(directory: &str, silent: &[String]) {
    if silent.is_empty() {
        tracing::warn!(
            "{directory} is empty, and no other controller knows a quorum: restore the directory, \
             or start a new, empty cluster with --if-empty=found"
        );
    } else {
        tracing::warn!(
            "{directory} is empty: waiting to learn from {} whether the cluster exists",
            silent.join(", ")
        );
    }
}
