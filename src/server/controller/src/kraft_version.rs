//! UpdateFeatures with a new level of `kraft.version` (KIP-853), which is stored in the quorum's
//! control records and not in metadata records. The whole request is authorized and validated
//! first, then the quorum changes its level, and then the other features are changed. After a
//! failure in between, a repeated request does the rest. An invalid request must never change the
//! level.

use milena_metadata::{ApiError, CommittedReply, KRAFT_VERSION, Reply, Request, Requester};
use milena_metalog::MetaLog;
use milena_types::{ErrorCode, HighWatermark};
use milena_wire::messages::update_features_request::UpdateFeaturesRequest;

use crate::{Controller, NotController};

/// The request and the new level, if the request changes `kraft.version`.
pub(crate) fn new_level(request: &Request) -> Option<(&UpdateFeaturesRequest, i16)> {
    let Request::UpdateFeatures(request) = request else {
        return None;
    };
    if request.validate_only {
        return None;
    }

    let update = request
        .feature_updates
        .iter()
        .find(|update| update.feature == *KRAFT_VERSION)?;
    Some((request, update.max_version_level))
}

/// Performs the request.
pub(crate) async fn update(
    controller: &Controller,
    metalog: &MetaLog,
    update: &UpdateFeaturesRequest,
    level: i16,
    requester: Option<Requester>,
) -> Result<CommittedReply, NotController> {
    let validation = UpdateFeaturesRequest {
        validate_only: true,
        ..update.clone()
    };
    let validated = controller
        .call(Request::UpdateFeatures(validation), requester.clone())
        .await?;
    if is_error(&validated.reply) {
        return Ok(validated);
    }

    let request = Request::UpdateFeatures(update.clone());
    match metalog.upgrade(level).await {
        Ok(()) => {}
        Err(ErrorCode::NotLeaderOrFollower) => {
            return Err(NotController {
                leader: metalog.leadership().leader,
            });
        }
        Err(code) => {
            let message = "The quorum has not changed the level of kraft.version, or not in \
                               time; try again.";
            let reply = request.error_reply(&ApiError::new(code, message));
            return Ok(CommittedReply { reply, ..validated });
        }
    }

    let answered = controller.call(request, requester).await?;

    // The level is not in the image. A node knows it after it has read the quorum's control
    // records.
    let known = metalog
        .known_high_watermark()
        .map_or(answered.visible_at, HighWatermark::offset);
    Ok(CommittedReply {
        visible_at: answered.visible_at.max(known),
        ..answered
    })
}

fn is_error(reply: &Reply) -> bool {
    let Reply::UpdateFeatures(response) = reply else {
        return true;
    };
    response.error_code != 0 || response.results.iter().any(|result| result.error_code != 0)
}
