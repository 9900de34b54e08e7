//! UnregisterController (KIP-1312): removes a controller that will not return, so that its
//! supported features no longer limit the cluster. It must never remove a voter, which could return
//! to feature levels that it does not support (KAFKA-20865).

use milena_probe::sometimes;
use milena_types::{ErrorCode, NodeId};
use milena_wire::messages::unregister_controller_record::UnregisterControllerRecord;
use milena_wire::messages::unregister_controller_request::UnregisterControllerRequest;
use milena_wire::messages::unregister_controller_response::UnregisterControllerResponse;
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::decide::Decision;
use crate::features::{METADATA_VERSION, UNREGISTER_CONTROLLER_SINCE};
use crate::image::Image;
use crate::quorum::Quorum;

/// Unregisters the controller.
pub(crate) fn unregister_controller(
    image: &Image,
    request: &UnregisterControllerRequest,
    quorum: Option<&Quorum>,
) -> (Decision, UnregisterControllerResponse) {
    let id = NodeId(request.controller_id);
    if let Err(error) = check(image, id, quorum) {
        let response = UnregisterControllerResponse {
            error_code: error.code.code(),
            error_message: error.text(),
            ..Default::default()
        };
        return (Decision::nothing(), response);
    }

    sometimes!("a controller was unregistered");
    let mut decision = Decision::nothing();
    decision.note(format!("controller {id} is unregistered"));
    let record = UnregisterControllerRecord {
        controller_id: id.get(),
        ..Default::default()
    };
    decision
        .records
        .push(MetadataRecord::UnregisterController(record));
    (decision, UnregisterControllerResponse::default())
}

fn check(image: &Image, id: NodeId, quorum: Option<&Quorum>) -> Result<(), ApiError> {
    let Some(quorum) = quorum else {
        return Err(ApiError::new(
            ErrorCode::NotController,
            "This controller is not the active one.",
        ));
    };

    if quorum.own == id {
        let message = "Controller cannot unregister itself while it is active.";
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    if quorum.others.contains(&id) {
        let message =
            format!("Cannot unregister controller {id} because it is part of the voter set.");
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    if image.feature(METADATA_VERSION) < UNREGISTER_CONTROLLER_SINCE {
        let message =
            "The current MetadataVersion is too old to support controller unregistration.";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    if !image.controllers().any(|controller| controller.id == id) {
        let message = format!("Controller ID {id} is not currently registered.");
        return Err(ApiError::new(ErrorCode::ControllerIdNotRegistered, message));
    }

    Ok(())
}
