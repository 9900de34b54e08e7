//! Rejects a second controller with the same node id while both are running. Otherwise they would
//! replace each other's registration again and again. Two running controllers are recognized by
//! their directory ids: both fetch the metadata log at the same time. A controller with a new disk
//! or a new address must never be rejected. Limits: two copies of one disk cannot be distinguished,
//! nor any disks below `kraft.version` 1, and at the start of an epoch the second controller may
//! register first. A controller with the same endpoints as the registered one is the same node
//! after a restart, because a second process could not listen there.

use std::time::Duration;

use milena_metadata::{ApiError, CommittedReply, Request, Requester};
use milena_metalog::MetaLog;
use milena_probe::sometimes;
use milena_types::{ErrorCode, NodeId};
use milena_wire::messages::controller_registration_request::ControllerRegistrationRequest;

use crate::{Controller, NotController};

/// A running replica fetches at least twice within this time.
const FETCHED_WITHIN: Duration = Duration::from_millis(1_500);

/// Registers a controller, unless another running one has its id. Milena's controllers fetch the
/// log before they register.
pub(crate) async fn register(
    controller: &Controller,
    metalog: &MetaLog,
    registration: &ControllerRegistrationRequest,
    requester: Option<Requester>,
) -> Result<CommittedReply, NotController> {
    let id = NodeId(registration.controller_id);
    let incarnation = registration.incarnation_id;
    let request = Request::RegisterController(registration.clone());

    let has_other_endpoints = controller.read_summary(|image| {
        let mut controllers = image.controllers();
        let Some(known) =
            controllers.find(|known| known.id == id && known.incarnation != incarnation)
        else {
            return false;
        };

        let registered = known
            .endpoints
            .iter()
            .map(|endpoint| (endpoint.host.as_str(), endpoint.port));
        let requested = registration
            .listeners
            .iter()
            .map(|listener| (listener.host.as_str(), listener.port));
        !registered.eq(requested)
    });
    if !has_other_endpoints.await || !has_two_live_replicas(metalog, id).await {
        return controller.call(request, requester).await;
    }

    sometimes!("a controller with a duplicate id was rejected");
    let message = format!(
        "Another controller with node.id={id} runs: give one of the two another id, or stop it."
    );
    tracing::warn!("a controller cannot register: {message}");

    let error = ApiError::new(ErrorCode::DuplicateBrokerRegistration, message);
    let reply = request.error_reply(&error);
    let visible_at = controller.read_summary(|image| image.next_offset()).await;
    Ok(CommittedReply { reply, visible_at })
}

/// Whether replicas with that id and two directory ids fetch at the same time.
async fn has_two_live_replicas(metalog: &MetaLog, id: NodeId) -> bool {
    let Some(described) = metalog.describe().await else {
        return false;
    };

    let now = described.at.monotonic;
    let quorum = &described.description;
    let mut live = 0;
    for replica in quorum.voters.iter().chain(&quorum.observers) {
        let is_fetching = replica
            .fetched_at
            .is_some_and(|fetched_at| now.since(fetched_at) < FETCHED_WITHIN);
        if replica.key.id == id && is_fetching {
            live += 1;
        }
    }

    live > 1
}
