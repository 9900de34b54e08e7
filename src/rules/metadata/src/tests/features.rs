//! Feature levels are raised and lowered as in Apache Kafka, with its error messages.

use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use milena_wire::messages::update_features_response::UpdateFeaturesResponse;

use super::*;
use crate::features::{ELIGIBLE_LEADER_REPLICAS, METADATA_VERSION};

impl World {
    /// Updates feature levels: name, level and upgrade type of each.
    pub(super) fn update(&mut self, updates: &[(&str, i16, i8)]) -> UpdateFeaturesResponse {
        let update = |(name, level, upgrade_type): &(&str, i16, i8)| FeatureUpdateKey {
            feature: Str::copy_from(name),
            max_version_level: *level,
            upgrade_type: *upgrade_type,
            ..Default::default()
        };
        let feature_updates = updates.iter().map(update).collect();
        self.update_features(UpdateFeaturesRequest {
            feature_updates,
            ..Default::default()
        })
    }

    fn update_features(&mut self, request: UpdateFeaturesRequest) -> UpdateFeaturesResponse {
        match self.ask(Request::UpdateFeatures(request)) {
            Reply::UpdateFeatures(response) => response,
            other => panic!("{other:?}"),
        }
    }

    /// The error message of an invalid update.
    fn update_error(&mut self, name: &str, level: i16, upgrade_type: i8) -> String {
        self.take_fresh();
        let response = self.update(&[(name, level, upgrade_type)]);
        assert_eq!(response.error_code, code(ErrorCode::InvalidUpdateVersion));
        assert_eq!(self.take_fresh(), [], "an invalid update changes nothing");

        let message = response
            .error_message
            .expect("the error has a message")
            .to_string();
        message
            .strip_prefix(
                "The update failed for all features since the following feature had an error: ",
            )
            .expect("the message says that nothing has changed")
            .trim_start_matches(&format!(
                "Invalid update version {level} for feature {name}. "
            ))
            .to_owned()
    }
}

#[test]
fn levels_can_be_lowered_and_raised_again() {
    let mut world = World::new();
    world.start(1);
    let level = |world: &World, name: &str| world.controller.image().feature(name);
    assert_eq!(
        world
            .update(&[("group.version", 0, 2), ("share.version", 1, 3)])
            .error_code,
        0
    );

    assert_eq!(
        (
            level(&world, "group.version"),
            level(&world, "share.version")
        ),
        (0, 1)
    );

    assert_eq!(world.update(&[("group.version", 1, 1)]).error_code, 0);
    assert_eq!(level(&world, "group.version"), 1);
    assert_eq!(
        world.update(&[("kraft.version", 1, 1)]).error_code,
        0,
        "the level stays the same"
    );

    let both = world.update(&[("group.version", 0, 2), ("share.version", 9, 1)]);
    assert_eq!(both.error_code, code(ErrorCode::InvalidUpdateVersion));
    assert_eq!(level(&world, "group.version"), 1, "all or nothing");
}

#[test]
fn kraft_version_can_be_raised_when_all_voters_support_it() {
    let mut world = World::new();
    world.start(1);
    world.kraft_version = 0;
    world.unready = vec![NodeId(7), NodeId(8)];

    let error = world.update_error("kraft.version", 1, 1);
    assert!(error.contains("that they support it: 7, 8."), "{error}");
    world.unready.clear();
    assert!(
        world
            .update_error("kraft.version", 1, 1)
            .contains("has not changed"),
        "only the quorum can raise it"
    );

    let feature = Str::from("kraft.version");
    let update = FeatureUpdateKey {
        feature,
        max_version_level: 1,
        upgrade_type: 1,
        ..Default::default()
    };
    let validation = UpdateFeaturesRequest {
        validate_only: true,
        feature_updates: vec![update],
        ..Default::default()
    };
    assert_eq!(
        world.update_features(validation).error_code,
        0,
        "it can be raised"
    );
}

#[test]
fn only_enabling_the_elr_needs_its_metadata_version() {
    for (version, level, is_accepted) in [(22, 0, true), (22, 1, false), (23, 1, true)] {
        let mut world = World::at_metadata_version(version);
        let response = world.update(&[(ELIGIBLE_LEADER_REPLICAS, level, 1)]);
        assert_eq!(response.error_code == 0, is_accepted, "{version} {level}");
    }
}

#[test]
fn disabling_the_elr_puts_its_members_into_the_isr() {
    let mut world = World::new();
    world.start(1);
    world.create(vec![topic("t", 1, 1)]);
    world.pass(SESSION + Duration::from_millis(1));
    assert_eq!(world.partition("t", 0).elr, [NodeId(1)]);
    assert_eq!(
        world.update(&[(ELIGIBLE_LEADER_REPLICAS, 0, 2)]).error_code,
        0
    );

    assert_eq!(
        (
            &world.partition("t", 0).elr[..],
            &world.partition("t", 0).isr[..]
        ),
        (&[][..], &[NodeId(1)][..])
    );

    let back = world.heartbeat(1);
    world.beat(back);
    assert_eq!(
        world.partition("t", 0).leader,
        Some(NodeId(1)),
        "the only replica leads"
    );
}

#[test]
fn disabling_the_elr_leaves_out_brokers_that_are_no_replicas() {
    let mut world = World::new();
    world.start(1);
    world.create(vec![topic("t", 1, 1)]);
    let topic_id = world
        .controller
        .image()
        .topic("t")
        .expect("the topic exists")
        .id;

    // the state after a cancelled reassignment whose new replica was the last leader
    let lost = PartitionChangeRecord {
        topic_id,
        partition_id: 0,
        leader: -1,
        isr: Some(Vec::new()),
        last_known_elr: Some(vec![3]),
        ..Default::default()
    };
    world.commit(vec![MetadataRecord::PartitionChange(lost)]);
    assert_eq!(
        world.update(&[(ELIGIBLE_LEADER_REPLICAS, 0, 2)]).error_code,
        0
    );
    assert_eq!(world.partition("t", 0).isr, []);
}

#[test]
fn invalid_updates_get_kafkas_messages() {
    let mut world = World::new();
    let mut old = world.registration(1, -1);
    let group = old
        .features
        .iter_mut()
        .find(|feature| feature.name == *"share.version")
        .expect("the feature exists");
    group.max_supported_version = 2;
    assert_eq!(world.register(old).error_code, 0);
    assert_eq!(
        world.update_error("group.version", 0, 1),
        "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade."
    );
    assert_eq!(
        world.update_error("group.version", 1, 0),
        "The controller does not support the given upgrade type."
    );
    assert_eq!(
        world.update_error("group.version", -1, 2),
        "A feature version cannot be less than 0."
    );
    assert_eq!(
        world.update_error("group.version", 2, 1),
        "The active controller only supports versions 0-1"
    );

    for (level, upgrade_type) in [(1, 1), (0, 1), (0, 2), (0, 3)] {
        let error = world.update_error("no.such", level, upgrade_type);
        assert_eq!(
            error,
            "The active controller does not support this feature."
        );
    }

    assert_eq!(
        world.update_error("kraft.version", 0, 2),
        "The level of kraft.version cannot be lowered."
    );
    assert_eq!(
        world.update_error(METADATA_VERSION, 32, 2),
        "Unsupported metadata.version downgrade from 33 to 32. Refusing to perform the requested downgrade because it \
         might delete metadata information."
    );
    assert_eq!(
        world.update_error(METADATA_VERSION, 30, 3),
        "Unsupported metadata.version downgrade from 33 to 30. Unsafe metadata downgrade is not supported in this version."
    );
}
