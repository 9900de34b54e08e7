//! AlterConfigs (KIP-133) and IncrementalAlterConfigs (KIP-339): forwarded to the controller, except
//! for the log levels of this node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_metadata::{Reply as ControllerReply, Request as ControllerRequest, alter_loggers};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::Access;
use milena_types::DirectoryId;
use milena_wire::Str;
use milena_wire::messages::incremental_alter_configs_response::IncrementalAlterConfigsResponse;

use super::{forward, unexpected_reply};
use crate::broker::Broker;
use crate::controller::client::TIMEOUT_MAX;
use crate::handler::undecodable;

/// How long an answer waits until the controller knows of a cordon.
const CORDON_TIMEOUT: Duration = Duration::from_secs(5);

/// Replaces the whole configuration of resources.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let change = match request.decode() {
        Ok(body) => ControllerRequest::ReplaceConfigs(body),
        Err(error) => return undecodable(&error),
    };

    match alter(broker, &request, change).await {
        ControllerReply::ReplaceConfigs(response) => Reply::of(&request, &response).ready(),
        _ => unexpected_reply().ready(),
    }
}

/// Alters single keys of resources.
pub async fn handle_incremental(
    broker: &Arc<Broker>,
    access: &Access,
    request: Request,
) -> ReplyFuture {
    let mut body = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    // Log levels must change while no controller answers: that is when operators need them.
    let config = &broker.config;
    let mut responses = alter_loggers(&*config.loggers, config.server.node_id, access, &mut body);

    if !body.resources.is_empty() {
        match alter(broker, &request, ControllerRequest::AlterConfigs(body)).await {
            ControllerReply::AlterConfigs(decided) => responses.extend(decided.responses),
            _ => return unexpected_reply().ready(),
        }
    }

    let response = IncrementalAlterConfigsResponse {
        responses,
        ..Default::default()
    };
    Reply::of(&request, &response).ready()
}

async fn alter(
    broker: &Broker,
    request: &Request,
    mut change: ControllerRequest,
) -> ControllerReply {
    for paths in change.cordons_mut(broker.config.server.node_id) {
        *paths = as_in_log_dirs(broker, paths);
    }
    let cordoned_before = broker.directories.cordoned_ids();

    // the requests have no timeout, and their responses no error for a change that this broker does
    // not show yet
    let reply = forward(broker, request, change, TIMEOUT_MAX).await;

    let cordoned = broker.directories.cordoned_ids();
    if cordoned != cordoned_before {
        until_registered(broker, &cordoned).await;
    }
    reply
}

/// Spells a list of `paths` as `log.dirs` does. DescribeLogDirs shows them from the root, but a
/// stored cordon is valid only in that spelling, for Kafka too.
fn as_in_log_dirs(broker: &Broker, paths: &str) -> Str {
    let storage = &broker.runtime.storage;
    let mut spellings = BTreeMap::new();
    for configured in &broker.config.server.log_dirs {
        spellings.insert(storage.absolute_path(configured), configured.as_str());
    }

    let mut respelled = String::new();
    for path in paths.split(',') {
        respelled.push_str(spellings.get(path.trim()).unwrap_or(&path));
        respelled.push(',');
    }
    respelled.pop();
    Str::from(respelled)
}

/// Waits until a heartbeat has put the `cordoned` directories into this broker's registration. Only
/// then does the controller follow them when it places the client's next topic.
async fn until_registered(broker: &Broker, cordoned: &[DirectoryId]) {
    let cordoned = BTreeSet::from_iter(cordoned);
    let registered = broker.until(|snapshot| {
        let own = snapshot.image.broker(broker.config.server.node_id);
        let known = own.and_then(|own| own.cordoned_log_dirs.as_deref());
        let is_known = BTreeSet::from_iter(known.unwrap_or_default()) == cordoned;
        is_known || !snapshot.image.supports_cordoned_dirs()
    });

    if broker
        .runtime
        .timeout(CORDON_TIMEOUT, registered)
        .await
        .is_err()
    {
        tracing::warn!("the controller does not know the cordoned log directories yet");
    }
}
