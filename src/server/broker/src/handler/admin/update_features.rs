//! UpdateFeatures: forwarded to the controller, and answered once this broker shows the new levels.

use std::sync::Arc;

use milena_metadata::{Reply as ControllerReply, Request as ControllerRequest};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::update_features_request::UpdateFeaturesRequest;
use milena_wire::messages::update_features_response::{
    UpdatableFeatureResult, UpdateFeaturesResponse,
};

use super::{forward, unexpected_reply};
use crate::broker::Broker;
use crate::controller::client::timeout;
use crate::handler::undecodable;

/// The upgrade type of a downgrade without data loss.
const SAFE_DOWNGRADE: i8 = 2;
/// The first version with one result for all features instead of one for each.
const SINGLE_RESULT_SINCE: i16 = 2;

/// Forwards the request and answers.
pub async fn handle(broker: &Arc<Broker>, request: Request) -> ReplyFuture {
    let mut body: UpdateFeaturesRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    for update in &mut body.feature_updates {
        // version 0 has a flag instead of the upgrade type
        if std::mem::take(&mut update.allow_downgrade) {
            update.upgrade_type = SAFE_DOWNGRADE;
        }
    }

    let features: Vec<Str> = body
        .feature_updates
        .iter()
        .map(|update| update.feature.clone())
        .collect();
    let timeout = timeout(body.timeout_ms);
    let change = ControllerRequest::UpdateFeatures(body);

    // the levels are set, even if this broker does not show them in time
    let reply = forward(broker, &request, change, timeout).await;
    let ControllerReply::UpdateFeatures(response) = reply else {
        return unexpected_reply().ready();
    };

    Reply::of(&request, &adapt(request.version, &features, response)).ready()
}

/// Adapts the response, which has the newest version, to the version of the client.
fn adapt(
    version: i16,
    features: &[Str],
    mut response: UpdateFeaturesResponse,
) -> UpdateFeaturesResponse {
    response.results = Vec::new();

    let is_denied = response.error_code == ErrorCode::ClusterAuthorizationFailed.code();
    if version < SINGLE_RESULT_SINCE && !is_denied {
        for feature in features {
            response.results.push(UpdatableFeatureResult {
                feature: feature.clone(),
                error_code: response.error_code,
                error_message: response.error_message.clone(),
                ..Default::default()
            });
        }
    }
    response
}
