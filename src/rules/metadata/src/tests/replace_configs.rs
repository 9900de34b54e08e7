//! AlterConfigs: the request defines the complete configuration.

use milena_wire::messages::alter_configs_request::{
    AlterConfigsRequest, AlterConfigsResource, AlterableConfig,
};

use super::configs::setting;
use super::*;
use crate::ConfigResource;

const OK: (i16, String) = (0, String::new());

fn resource(kind: i8, name: &str, configs: &[(&str, Option<&str>)]) -> AlterConfigsResource {
    let configs = configs.iter().map(|(name, value)| AlterableConfig {
        name: Str::copy_from(name),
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

/// Error code and message for each resource.
fn replace(
    world: &mut World,
    resources: Vec<AlterConfigsResource>,
    validate_only: bool,
) -> Vec<(i16, String)> {
    let request = AlterConfigsRequest {
        resources,
        validate_only,
        ..Default::default()
    };
    let Reply::ReplaceConfigs(response) = world.ask(Request::ReplaceConfigs(request)) else {
        panic!("the reply is for another request");
    };

    let text = |message: Option<Str>| message.map(|text| text.to_string()).unwrap_or_default();
    response
        .responses
        .into_iter()
        .map(|result| (result.error_code, text(result.error_message)))
        .collect()
}

fn overrides(world: &World, kind: i8, name: &str) -> Vec<(String, String)> {
    let resource = ConfigResource {
        kind,
        name: name.to_owned(),
    };
    let all = world.controller.image().overrides(&resource).iter();
    all.map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

fn pairs(of: &[(&str, &str)]) -> Vec<(String, String)> {
    of.iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect()
}

fn world() -> World {
    let mut world = World::new();
    world.start(1);
    assert_eq!(world.create(vec![topic("orders", 1, 1)])[0].error_code, 0);
    world.ask(setting(
        "orders",
        &[("retention.ms", Some("5")), ("segment.ms", Some("6"))],
    ));
    world.take_fresh();
    world
}

#[test]
fn keys_that_the_request_omits_are_deleted() {
    let mut world = world();
    let one = resource(
        2,
        "orders",
        &[("retention.ms", Some("5")), ("flush.ms", Some("7"))],
    );
    assert_eq!(
        replace(&mut world, vec![one.clone()], true),
        [OK],
        "only validated"
    );
    assert_eq!(world.take_fresh(), []);
    assert_eq!(replace(&mut world, vec![one], false), [OK]);
    assert_eq!(
        overrides(&world, 2, "orders"),
        pairs(&[("flush.ms", "7"), ("retention.ms", "5")])
    );
    assert_eq!(
        world.take_fresh().len(),
        2,
        "one key is new, one is deleted, and one stays"
    );
    assert_eq!(
        replace(&mut world, vec![resource(2, "orders", &[])], false),
        [OK]
    );
    assert_eq!(overrides(&world, 2, "orders"), []);
}

#[test]
fn a_rejected_request_changes_nothing() {
    let mut world = world();
    let mut rejected = |resources: Vec<AlterConfigsResource>| {
        let results = replace(&mut world, resources, false);
        assert_eq!(world.take_fresh(), []);
        results
            .into_iter()
            .map(|(code, text)| format!("{code} {text}"))
            .collect::<Vec<_>>()
    };

    let orders = |configs: &[_]| vec![resource(2, "orders", configs)];
    assert_eq!(
        rejected(orders(&[("a", None), ("b", None)])),
        ["42 Null value not supported for : a, b"]
    );

    let twice = [("a", Some("1")), ("a", Some("2"))];
    assert_eq!(
        rejected(orders(&twice)),
        ["42 Error due to duplicate config keys"]
    );
    assert_eq!(
        rejected(orders(&[("unknown.key", Some("1"))])),
        ["40 Unknown topic config name: unknown.key"]
    );
    assert_eq!(
        rejected(vec![resource(2, "missing", &[])]),
        ["3 The topic 'missing' does not exist."]
    );
    assert_eq!(
        rejected(vec![resource(99, "x", &[])]),
        ["42 Unknown resource type 99"]
    );

    let again = [orders(&[]), orders(&[("flush.ms", Some("7"))])].concat();
    assert_eq!(
        rejected(again),
        ["42 Each resource must appear at most once."; 2]
    );

    let long = "1".repeat(1 << 15);
    let too_long = "40 The configuration value cannot be added because it exceeds the maximum value size of 32767 bytes.";
    assert_eq!(rejected(orders(&[("flush.ms", Some(&long))])), [too_long]);
}

#[test]
fn the_cluster_default_of_min_insync_replicas_cannot_be_deleted() {
    let mut world = world();
    let minimum = ("min.insync.replicas", Some("2"));
    let cluster = |configs: &[_]| vec![resource(4, "", configs)];
    assert_eq!(
        replace(
            &mut world,
            cluster(&[minimum, ("log.retention.ms", Some("5"))]),
            false
        ),
        [OK]
    );

    let before = overrides(&world, 4, "");
    let rejected = replace(
        &mut world,
        cluster(&[("log.retention.ms", Some("6"))]),
        false,
    );
    assert_eq!(
        rejected[0].0,
        ErrorCode::InvalidConfig.code(),
        "{rejected:?}"
    );
    assert_eq!(overrides(&world, 4, ""), before);
    assert_eq!(replace(&mut world, cluster(&[minimum]), false), [OK]);
    assert_eq!(
        overrides(&world, 4, ""),
        pairs(&[("min.insync.replicas", "2")])
    );
}

#[test]
fn a_topic_is_protected_until_a_request_names_the_protection() {
    let mut world = world();
    let id = world.controller.image().topic("orders").unwrap().id;
    let mut delete_after = |key, value, deletion| {
        let orders = resource(ConfigResource::TOPIC, "orders", &[(key, Some(value))]);
        assert_eq!(replace(&mut world, vec![orders], false), [OK]);
        let Reply::DeleteTopics(response) = world.ask(deletion) else {
            panic!("the reply is for another request");
        };
        response.responses[0].error_code
    };

    let key = milena_config::DELETION_PROTECTION;
    let refused = code(ErrorCode::PolicyViolation);
    assert_eq!(delete_after(key, "true", delete(&["orders"], &[])), refused);
    assert_eq!(delete_after("segment.ms", "7", delete(&[], &[id])), refused);
    assert_eq!(delete_after(key, "false", delete(&[], &[id])), 0);
}

#[test]
fn the_checks_of_cordons_see_the_keys_of_brokers_only() {
    for kind in [ConfigResource::BROKER, ConfigResource::TOPIC] {
        let request = Request::ReplaceConfigs(AlterConfigsRequest {
            resources: vec![resource(kind, "1", &[("cordoned.log.dirs", Some("/a"))])],
            ..Default::default()
        });
        assert_eq!(request.sets_cordons(), kind == ConfigResource::BROKER);
    }
}
