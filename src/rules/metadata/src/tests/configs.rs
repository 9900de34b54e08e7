//! IncrementalAlterConfigs: Kafka's answers and records.

use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};

use super::*;
use crate::ConfigResource;

pub(super) const SET: i8 = 0;
pub(super) const DELETE: i8 = 1;
pub(super) const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

pub(super) fn resource(
    kind: i8,
    name: &str,
    configs: &[(&str, i8, Option<&str>)],
) -> AlterConfigsResource {
    let configs = configs
        .iter()
        .map(|(name, operation, value)| AlterableConfig {
            name: Str::copy_from(name),
            config_operation: *operation,
            value: value.map(Str::copy_from),
            ..Default::default()
        });

    AlterConfigsResource {
        resource_type: kind,
        resource_name: Str::copy_from(name),
        configs: configs.collect(),
        ..Default::default()
    }
}

/// Sets these keys of a topic. Keys without a value are deleted.
pub(super) fn setting(topic: &str, configs: &[(&str, Option<&str>)]) -> Request {
    let configs: Vec<_> = configs
        .iter()
        .map(|(name, value)| (*name, if value.is_some() { SET } else { DELETE }, *value))
        .collect();
    let resources = vec![resource(2, topic, &configs)];
    Request::AlterConfigs(IncrementalAlterConfigsRequest {
        resources,
        ..Default::default()
    })
}

/// Error code and message for each resource.
fn alter(
    world: &mut World,
    resources: Vec<AlterConfigsResource>,
    validate_only: bool,
) -> Vec<(i16, String)> {
    let request = IncrementalAlterConfigsRequest {
        resources,
        validate_only,
        ..Default::default()
    };

    match world.ask(Request::AlterConfigs(request)) {
        Reply::AlterConfigs(response) => response
            .responses
            .into_iter()
            .map(|result| {
                (
                    result.error_code,
                    result
                        .error_message
                        .map(|text| text.to_string())
                        .unwrap_or_default(),
                )
            })
            .collect(),
        other => panic!("{other:?}"),
    }
}

fn alter_topic(world: &mut World, configs: &[(&str, i8, Option<&str>)]) -> (i16, String) {
    alter(world, vec![resource(2, "orders", configs)], false).remove(0)
}

fn overrides(world: &World) -> Vec<(&str, &str)> {
    let all = world.controller.image().topic_overrides("orders").iter();
    all.map(|(name, value)| (name.as_str(), value.as_str()))
        .collect()
}

fn world() -> World {
    let mut world = World::new();
    world.start(1);
    assert_eq!(world.create(vec![topic("orders", 1, 1)])[0].error_code, 0);
    world.take_fresh();
    world
}

const OK: (i16, String) = (0, String::new());

#[test]
fn values_are_set_deleted_appended_and_subtracted() {
    let mut world = world();
    assert_eq!(
        alter_topic(
            &mut world,
            &[("retention.ms", SET, Some("5")), ("x", SET, Some(""))]
        ),
        OK
    );

    assert_eq!(overrides(&world), [("retention.ms", "5"), ("x", "")]);
    assert_eq!(
        alter_topic(
            &mut world,
            &[("x", DELETE, None), ("never", DELETE, Some("set"))]
        ),
        OK
    );

    assert_eq!(
        world.take_fresh().len(),
        3,
        "deleting a missing key writes no record"
    );

    assert_eq!(
        alter_topic(
            &mut world,
            &[("cleanup.policy", APPEND, Some("compact,delete"))]
        ),
        OK
    );

    assert_eq!(
        overrides(&world),
        [("cleanup.policy", "delete,compact"), ("retention.ms", "5")]
    );

    assert_eq!(
        alter_topic(
            &mut world,
            &[("cleanup.policy", SUBTRACT, Some("delete,none"))]
        ),
        OK
    );

    assert_eq!(
        overrides(&world),
        [("cleanup.policy", "compact"), ("retention.ms", "5")]
    );
    world.take_fresh();
    assert_eq!(
        alter_topic(&mut world, &[("retention.ms", SET, Some("5"))]),
        OK
    );
    assert_eq!(
        world.take_fresh(),
        [],
        "setting the same value writes no record"
    );
}

#[test]
fn each_resource_is_changed_completely_or_not_at_all() {
    let mut world = world();
    assert_eq!(world.create(vec![topic("other", 1, 1)])[0].error_code, 0);

    let bad = resource(
        2,
        "orders",
        &[
            ("retention.ms", SET, Some("5")),
            ("unknown.key", SET, Some("1")),
        ],
    );

    let good = resource(2, "other", &[("retention.ms", SET, Some("6"))]);
    let rejected = (40, "Unknown topic config name: unknown.key".to_owned());
    assert_eq!(
        alter(&mut world, vec![bad, good.clone()], false),
        [rejected, OK]
    );
    assert_eq!(overrides(&world), []);
    assert_eq!(world.controller.image().topic_overrides("other").len(), 1);
    world.take_fresh();

    let again = resource(2, "other", &[("retention.ms", SET, Some("7"))]);
    assert_eq!(alter(&mut world, vec![again], true), [OK], "only validated");
    assert_eq!(world.take_fresh(), []);
    let twice = (42, "Each resource must appear at most once.".to_owned());
    assert_eq!(
        alter(&mut world, vec![good.clone(), good], false),
        [twice.clone(), twice]
    );
}

#[test]
fn invalid_changes_get_kafkas_messages() {
    let mut world = world();
    let text = |result: (i16, String)| format!("{} {}", result.0, result.1);
    let message = |world: &mut World, configs: &[_]| text(alter_topic(world, configs));
    let twice = [("a", SET, Some("1")), ("a", DELETE, None)];
    assert_eq!(
        message(&mut world, &twice),
        "42 Error due to duplicate config keys"
    );

    let nulls = [("a", SET, None), ("b", APPEND, None), ("c", DELETE, None)];
    assert_eq!(
        message(&mut world, &nulls),
        "42 Null value not supported for : a, b"
    );
    assert_eq!(
        message(&mut world, &[("a", 9, Some("1"))]),
        "42 Unknown operations type 9"
    );

    let no_list = [("retention.ms", APPEND, Some("1"))];
    let expected = "40 Can't APPEND to key retention.ms because its type is not LIST.";
    assert_eq!(message(&mut world, &no_list), expected);
    let mut of = |kind, name: &str| {
        let one = resource(kind, name, &[("retention.ms", SET, Some("5"))]);
        text(alter(&mut world, vec![one], false).remove(0))
    };
    assert_eq!(of(2, "missing"), "3 The topic 'missing' does not exist.");
    assert_eq!(of(2, ""), "42 Default topic resources are not allowed.");
    assert_eq!(of(2, ".."), "17 Topic name is invalid: '..' is not allowed");
    assert_eq!(of(99, "x"), "42 Unknown resource type 99");
    assert_eq!(of(8, "1"), "42 Unknown resource type 8");
    assert_eq!(of(16, ""), "42 Subscription name can't be empty");
    assert_eq!(
        of(16, "all"),
        "42 Unknown client metrics configuration: retention.ms"
    );
    assert_eq!(of(32, ""), "42 Default group resources are not allowed.");
    assert_eq!(
        of(4, "one"),
        "42 Unable to parse broker name as a base 10 number."
    );
}

#[test]
fn configurations_of_one_broker_or_all_can_change() {
    let mut world = world();
    let mut of = |name: &str, configs: &[(&str, i8, Option<&str>)]| {
        alter(&mut world, vec![resource(4, name, configs)], false).remove(0)
    };
    assert_eq!(of("1", &[("log.retention.ms", SET, Some("5"))]), OK);

    assert_eq!(
        of(
            "",
            &[
                ("log.retention.ms", SET, Some("6")),
                ("min.insync.replicas", SET, Some("2"))
            ]
        ),
        OK
    );

    // Kafka's tools do this after each reassignment, with or without a throttle
    assert_eq!(
        of("2", &[("leader.replication.throttled.rate", DELETE, None)]),
        OK
    );

    let rejected = (
        42,
        "Cannot update these configs dynamically: [num.partitions]".to_owned(),
    );

    assert_eq!(
        of(
            "1",
            &[
                ("num.partitions", SET, Some("3")),
                ("log.retention.ms", SET, Some("7"))
            ]
        ),
        rejected
    );

    let minimum = |code: (i16, String)| {
        (
            code.0,
            code.1.split(' ').next().unwrap_or_default().to_owned(),
        )
    };
    assert_eq!(
        minimum(of("1", &[("min.insync.replicas", SET, Some("1"))])),
        (40, "Broker-level".to_owned())
    );
    assert_eq!(
        minimum(of("", &[("min.insync.replicas", DELETE, None)])),
        (40, "Cluster-level".to_owned())
    );

    let image = world.controller.image();
    let own = |name: &str| {
        image
            .overrides(&ConfigResource {
                kind: 4,
                name: name.to_owned(),
            })
            .clone()
    };

    assert_eq!(
        own("1"),
        [("log.retention.ms".to_owned(), "5".to_owned())].into()
    );
    assert_eq!(own("")["min.insync.replicas"], "2");
    assert_eq!(image.min_insync_replicas("orders"), 2);
}

#[test]
fn a_topic_syncs_before_it_acknowledges_only_if_all_brokers_do() {
    let mut world = world();
    let mut of = |kind, name: &str, key, value| {
        assert_eq!(
            alter(
                &mut world,
                vec![resource(kind, name, &[(key, SET, Some(value))])],
                false
            ),
            [OK]
        );

        world.controller.image().syncs_before_ack("orders")
    };
    assert!(of(4, "", "log.flush.interval.messages", "1"));
    assert!(!of(4, "2", "log.flush.interval.messages", "100"));
    assert!(
        of(2, "orders", "flush.messages", "1"),
        "the topic's own value wins"
    );
}

#[test]
fn a_new_min_insync_replicas_clears_the_elr() {
    let mut world = world();
    assert_eq!(
        alter_topic(&mut world, &[("min.insync.replicas", SET, Some("2"))]),
        OK
    );

    let kinds: Vec<bool> = world
        .take_fresh()
        .iter()
        .map(|record| matches!(record, MetadataRecord::ClearElr(clear) if clear.topic_name.as_str() == "orders"))
        .collect();
    assert_eq!(kinds, [false, true]);
}

#[test]
fn a_new_min_insync_replicas_keeps_the_elr_if_the_isr_is_empty() {
    let mut world = World::new();
    world.start(1);
    world.create(vec![topic("orders", 1, 1)]);
    world.pass(SESSION + Duration::from_millis(1));
    assert_eq!(world.partition("orders", 0).elr, [NodeId(1)]);
    assert_eq!(
        alter_topic(&mut world, &[("min.insync.replicas", SET, Some("1"))]).0,
        0
    );
    assert_eq!(
        world.partition("orders", 0).elr,
        [NodeId(1)],
        "otherwise an operator who lowers the value could never get a leader"
    );
}

#[test]
fn under_a_lower_minimum_a_single_leader_clears_the_elr() {
    let mut world = World::new();
    world.start(1);
    world.start(2);
    world.create(vec![with_config(
        topic("orders", 1, 2),
        &[("min.insync.replicas", Some("2"))],
    )]);
    world.pass(SESSION + Duration::from_millis(1));
    assert_eq!(world.partition("orders", 0).elr.len(), 2);
    assert_eq!(
        alter_topic(&mut world, &[("min.insync.replicas", SET, Some("1"))]).0,
        0
    );

    let back = world.heartbeat(1);
    world.beat(back);
    let partition = world.partition("orders", 0);
    assert_eq!(
        (partition.leader, &partition.elr[..]),
        (Some(NodeId(1)), &[][..]),
        "the leader now commits alone"
    );
}

#[test]
fn subscriptions_to_client_metrics_are_checked_and_stored() {
    let mut world = World::new();
    let mut change = |key, operation, value| {
        let changes = [(key, operation, Some(value))];
        alter(&mut world, vec![resource(16, "apps", &changes)], false)[0].0
    };

    assert_eq!(change("metrics", SET, "a.,b."), 0);
    assert_eq!(change("metrics", APPEND, "c."), 0);
    assert_eq!(change("interval.ms", SET, "99"), 42);
    assert_eq!(change("interval.ms", SET, "soon"), 40);
    for invalid in ["client_id", "colour=red", "client_id=("] {
        assert_eq!(change("match", SET, invalid), 40, "{invalid}");
    }

    let stored = world
        .controller
        .image()
        .overrides(&ConfigResource::client_metrics("apps"));
    assert_eq!(format!("{stored:?}"), r#"{"metrics": "a.,b.,c."}"#);
}

#[test]
fn a_cordon_of_all_directories_applies_before_the_next_heartbeat() {
    let mut world = World::new();
    world.start(1);

    let cordon = resource(4, "1", &[("cordoned.log.dirs", SET, Some("*"))]);
    assert_eq!(alter(&mut world, vec![cordon], false)[0].0, 0);
    assert_eq!(
        world.create(vec![topic("t", 1, 1)])[0].error_code,
        code(ErrorCode::InvalidReplicationFactor)
    );

    let lift = resource(4, "1", &[("cordoned.log.dirs", DELETE, None)]);
    assert_eq!(alter(&mut world, vec![lift], false)[0].0, 0);
    assert_eq!(world.create(vec![topic("t", 1, 1)])[0].error_code, 0);
}

fn set_cordon(world: &mut World, value: &str) -> i16 {
    let cordon = resource(4, "1", &[("cordoned.log.dirs", SET, Some(value))]);
    alter(world, vec![cordon], false)[0].0
}

#[test]
fn a_cordoned_broker_keeps_its_replicas_and_is_assigned_no_others() {
    let mut world = World::new();
    world.start(1);
    world.start(2);
    world.create(vec![assigned("t", &[(0, &[1]), (1, &[2])])]);
    assert_eq!(set_cordon(&mut world, "*"), 0);

    let refused = code(ErrorCode::InvalidReplicaAssignment);
    let created = world.create(vec![assigned("new", &[(0, &[1])])]);
    assert_eq!(created[0].error_code, refused);
    assert_eq!(world.reassign("t", 1, Some(&[2, 1]), true).0, refused);
    assert_eq!(world.reassign("t", 0, Some(&[2, 1]), true).0, 0);
}

#[test]
fn an_old_cluster_cordons_all_directories_or_none() {
    let mut world = World::at_metadata_version(29);
    let refused = code(ErrorCode::InvalidConfig);

    for (value, expected) in [
        ("/a", refused),
        ("", refused),
        ("*", 0),
        ("/a", refused),
        ("", 0),
    ] {
        assert_eq!(set_cordon(&mut world, value), expected, "{value}");
    }
}

#[test]
fn a_request_that_no_broker_has_seen_cordons_no_new_path() {
    let mut world = World::new();
    assert_eq!(set_cordon(&mut world, "/a, /b"), 0);

    for (broker, operation, value, is_allowed) in [
        ("1", SET, "/b", true),
        ("1", SET, "", true),
        ("1", SUBTRACT, "/c", true),
        ("2", SET, "*", true),
        ("1", SET, "/a,/c", false),
        ("1", APPEND, "/c", false),
        ("2", SET, "/a", false),
    ] {
        let change = [("cordoned.log.dirs", operation, Some(value))];
        let request = Request::AlterConfigs(IncrementalAlterConfigsRequest {
            resources: vec![resource(4, broker, &change)],
            ..Default::default()
        });
        let checked = request.check_direct_cordons(world.controller.image());
        assert_eq!(checked.is_ok(), is_allowed, "{broker} {change:?}");
    }
}
