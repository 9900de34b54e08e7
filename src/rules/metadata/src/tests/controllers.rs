//! Controllers register, limit the feature levels to those that they support, and can be
//! unregistered when they no longer vote (KIP-919, KIP-1312).

use milena_wire::messages::controller_registration_request::{self, ControllerRegistrationRequest};
use milena_wire::messages::unregister_controller_request::UnregisterControllerRequest;
use milena_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};

use super::*;

impl World {
    /// Registers a controller with the features of this version.
    pub(super) fn controller_starts(&mut self, controller_id: i32) {
        assert_eq!(self.register_controller(controller_id), 0);
    }

    fn register_controller(&mut self, controller_id: i32) -> i16 {
        let features = supported_features().iter().map(|(name, levels)| {
            controller_registration_request::Feature {
                name: Str::from(*name),
                min_supported_version: *levels.start(),
                max_supported_version: *levels.end(),
                ..Default::default()
            }
        });
        let features = features.collect();
        let request = ControllerRegistrationRequest {
            controller_id,
            features,
            ..Default::default()
        };

        match self.ask(Request::RegisterController(request)) {
            Reply::RegisterController(response) => response.error_code,
            other => panic!("{other:?}"),
        }
    }

    fn unregister_controller(&mut self, id: NodeId) -> i16 {
        let request = UnregisterControllerRequest {
            controller_id: id.get(),
            ..Default::default()
        };

        match self.ask(Request::UnregisterController(request)) {
            Reply::UnregisterController(response) => response.error_code,
            other => panic!("{other:?}"),
        }
    }

    fn set_level(&mut self, feature: &str, max_version_level: i16) -> Option<String> {
        let feature = Str::copy_from(feature);
        let update = FeatureUpdateKey {
            feature,
            max_version_level,
            upgrade_type: 2,
            ..Default::default()
        };
        let request = UpdateFeaturesRequest {
            feature_updates: vec![update],
            ..Default::default()
        };

        match self.ask(Request::UpdateFeatures(request)) {
            Reply::UpdateFeatures(response) => {
                response.error_message.map(|message| message.to_string())
            }
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_voter_without_a_registration_prevents_feature_updates() {
    let mut world = World::new();
    world.voters = vec![NodeId(101)];
    let error = world
        .set_level("group.version", 0)
        .expect("the features of 101 are unknown");
    assert!(error.ends_with("controller 101 has not registered, and may not support this feature"));
    world.controller_starts(101);
    assert_eq!(world.set_level("group.version", 0), None);
}

#[test]
fn only_controllers_that_do_not_vote_can_be_unregistered() {
    let mut world = World::new();
    let voter = NodeId(101);
    let removed = NodeId(102);
    world.voters = vec![voter];
    world.controller_starts(voter.get());
    world.controller_starts(removed.get());
    world.take_fresh();

    for id in [ACTIVE, voter] {
        assert_eq!(
            world.unregister_controller(id),
            code(ErrorCode::InvalidRequest)
        );
    }

    assert_eq!(
        world.unregister_controller(NodeId(103)),
        code(ErrorCode::ControllerIdNotRegistered)
    );
    assert_eq!(world.take_fresh(), []);
    assert_eq!(world.unregister_controller(removed), 0);

    let remaining: Vec<NodeId> = world
        .controller
        .image()
        .controllers()
        .map(|controller| controller.id)
        .collect();
    assert_eq!(remaining, [voter]);
    assert_eq!(
        world.unregister_controller(removed),
        code(ErrorCode::ControllerIdNotRegistered)
    );
}

#[test]
fn a_cluster_that_predates_registrations_is_upgraded_without_them() {
    let mut world = World::at_metadata_version(14);
    world.voters = vec![NodeId(101)];
    assert_eq!(
        world.register_controller(101),
        code(ErrorCode::UnsupportedVersion)
    );

    assert_eq!(world.update(&[("metadata.version", 15, 1)]).error_code, 0);
    world.controller_starts(101);
}

#[test]
fn an_idle_controller_writes_empty_records_only_with_an_interval() {
    let second = Duration::from_secs(1);
    for (no_op_interval, count) in [(None, 0), (Some(2 * second), 3)] {
        let mut world = World::with(Settings {
            no_op_interval,
            ..settings()
        });
        world.take_fresh();

        for _ in 0..7 {
            world.pass(second);
        }
        assert_eq!(
            world.take_fresh(),
            vec![MetadataRecord::NoOp(Default::default()); count]
        );
    }
}

#[test]
fn a_request_for_another_type_of_endpoint_is_refused() {
    for (wanted, version, expected) in [
        (2, 1, None),
        (1, 1, Some(ErrorCode::MismatchedEndpointType)),
        (1, 0, Some(ErrorCode::InvalidRequest)),
        (3, 1, Some(ErrorCode::UnsupportedEndpointType)),
    ] {
        let refusal = crate::EndpointType::Controller.refusal(wanted, version);
        assert_eq!(
            refusal.map(|refusal| refusal.error_code),
            expected.map(code)
        );
    }
}
