//! ControllerRegistration: a controller that has started reports its endpoints and features
//! (KIP-919). It must support all finalized features.

use std::collections::BTreeSet;

use milena_probe::sometimes;
use milena_types::{ErrorCode, NodeId};
use milena_wire::messages::controller_registration_request::ControllerRegistrationRequest;
use milena_wire::messages::controller_registration_response::ControllerRegistrationResponse;
use milena_wire::messages::register_controller_record::{
    ControllerEndpoint, ControllerFeature, RegisterControllerRecord,
};
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::decide::Decision;
use crate::image::{Controller, Image};

/// The maximum number of endpoints and features: a registration must fit into one record.
const ITEMS_MAX: usize = 1000;

/// Registers the controller. A repeated registration is logged only if it differs.
pub(crate) fn register_controller(
    image: &Image,
    request: &ControllerRegistrationRequest,
) -> (Decision, ControllerRegistrationResponse) {
    if let Err(error) = check(image, request) {
        let mut decision = Decision::nothing();
        decision.note(format!(
            "controller {} cannot register: {}",
            request.controller_id, error.message
        ));

        let response = ControllerRegistrationResponse {
            error_code: error.code.code(),
            error_message: error.text(),
            ..Default::default()
        };
        return (decision, response);
    }

    let record = record_of(request);
    let new = Controller::from(&record);
    if image.controllers().any(|known| *known == new) {
        return (
            Decision::nothing(),
            ControllerRegistrationResponse::default(),
        );
    }

    sometimes!(
        "a controller registered again",
        image
            .controllers()
            .any(|known| known.id == NodeId(request.controller_id))
    );

    let decision = Decision::of(vec![MetadataRecord::RegisterController(record)]);
    (decision, ControllerRegistrationResponse::default())
}

fn check(image: &Image, request: &ControllerRegistrationRequest) -> Result<(), ApiError> {
    // Brokers of the releases that such a cluster may still have cannot read the record.
    if !image.supports_controller_registration() {
        let message = "Controllers register only from metadata.version 3.7-IV0 on.";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }

    if request.controller_id < 0 {
        let message = format!("Controller id {} is negative", request.controller_id);
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }

    let names: BTreeSet<_> = request
        .listeners
        .iter()
        .map(|listener| &listener.name)
        .collect();
    let is_possible = names.len() == request.listeners.len()
        && names.len() <= ITEMS_MAX
        && request.features.len() <= ITEMS_MAX;
    if !is_possible {
        let message = "Duplicate listener name in request, or too many listeners or features";
        return Err(ApiError::new(ErrorCode::InvalidRegistration, message));
    }

    for (name, level) in image.finalized_features().filter(|(_, level)| *level != 0) {
        let range = request
            .features
            .iter()
            .find(|feature| feature.name == *name);
        let (min, max) = match range {
            Some(range) => (range.min_supported_version, range.max_supported_version),
            None => (0, 0),
        };
        if !(min..=max).contains(&level) {
            let message = format!(
                "Unable to register because the controller does not support finalized version \
                 {level} of {name}. The controller wants a version between {min} and {max}, \
                 inclusive."
            );
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
        }
    }

    Ok(())
}

fn record_of(request: &ControllerRegistrationRequest) -> RegisterControllerRecord {
    let end_points = request.listeners.iter().map(|listener| ControllerEndpoint {
        name: listener.name.detached(),
        host: listener.host.detached(),
        port: listener.port,
        security_protocol: listener.security_protocol,
        ..Default::default()
    });

    let features = request.features.iter().map(|feature| ControllerFeature {
        name: feature.name.detached(),
        min_supported_version: feature.min_supported_version,
        max_supported_version: feature.max_supported_version,
        ..Default::default()
    });

    RegisterControllerRecord {
        controller_id: request.controller_id,
        incarnation_id: request.incarnation_id,
        zk_migration_ready: request.zk_migration_ready,
        end_points: end_points.collect(),
        features: features.collect(),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{Offset, Uuid};
    use milena_wire::Str;
    use milena_wire::messages::controller_registration_request::{Feature, Listener};

    use super::*;

    fn image_at_level(level: i16) -> Image {
        let mut image = Image::new();
        image.features.insert("metadata.version".to_owned(), level);
        image
    }

    fn request(levels: (i16, i16)) -> ControllerRegistrationRequest {
        let (min_supported_version, max_supported_version) = levels;
        let name = Str::from("metadata.version");
        ControllerRegistrationRequest {
            controller_id: 7,
            incarnation_id: Uuid::ONE,
            listeners: vec![Listener {
                name: Str::from("CONTROLLER"),
                host: Str::from("a"),
                port: 9093,
                ..Default::default()
            }],
            features: vec![Feature {
                name,
                min_supported_version,
                max_supported_version,
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    #[test]
    fn a_registered_controller_is_in_the_image() {
        let mut image = image_at_level(30);
        let (decision, reply) = register_controller(&image, &request((7, 33)));
        assert_eq!(reply.error_code, 0);
        decision
            .records
            .iter()
            .zip(0..)
            .for_each(|(record, at)| image.apply(record, Offset(at)));

        let known: Vec<_> = image
            .controllers()
            .map(|controller| (controller.id, controller.endpoints[0].port))
            .collect();
        assert_eq!(known, [(NodeId(7), 9093)]);
        assert_eq!(
            register_controller(&image, &request((7, 33))).0.records,
            [],
            "an equal registration is not logged"
        );
    }

    #[test]
    fn invalid_registrations_are_rejected() {
        let image = image_at_level(30);
        let code = |request| register_controller(&image, &request).1.error_code;
        assert_eq!(code(request((7, 29))), ErrorCode::UnsupportedVersion.code());
        assert_eq!(code(request((7, 30))), 0);
        let mut twice = request((7, 30));
        twice.listeners.push(twice.listeners[0].clone());
        assert_eq!(code(twice), ErrorCode::InvalidRegistration.code());

        let negative = ControllerRegistrationRequest {
            controller_id: -1,
            ..request((7, 30))
        };
        assert_eq!(code(negative), ErrorCode::InvalidRequest.code());
    }
}
