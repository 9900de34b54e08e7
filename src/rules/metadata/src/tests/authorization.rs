//! The permissions and quotas of the clients that ask for decisions.

use milena_security::acl::{CLUSTER_NAME, Operation, ResourceType};
use milena_wire::messages::alter_configs_request::{AlterConfigsRequest, AlterConfigsResource};
use milena_wire::messages::create_partitions_request::{
    CreatePartitionsRequest, CreatePartitionsTopic,
};
use milena_wire::messages::incremental_alter_configs_request::{
    self as incremental, IncrementalAlterConfigsRequest,
};

use super::security::{acls_of, allow, error, quota, secured, upsertion};
use super::*;

const DENIED: ErrorCode = ErrorCode::TopicAuthorizationFailed;
const CLUSTER_DENIED: ErrorCode = ErrorCode::ClusterAuthorizationFailed;

impl World {
    /// A world with a broker and the topics `a` and `b`, whose requests come from `ann`.
    fn of_ann() -> World {
        let mut world = World::with(secured());
        world.start(1);
        world.create(vec![topic("a", 1, 1), topic("b", 1, 1)]);
        world.log_in("ann");
        world
    }

    /// Allows `ann` an operation on a topic, or on the cluster.
    fn grant(&mut self, operation: Operation, name: &str) {
        let kind = if name == CLUSTER_NAME {
            ResourceType::Cluster
        } else {
            ResourceType::Topic
        };
        self.log_in("admin");
        assert_eq!(
            self.create_acls(vec![allow("ann", operation, kind, name)]),
            [ErrorCode::None]
        );
        self.log_in("ann");
    }

    fn delete_one(&mut self, names: &[&str], ids: &[Uuid]) -> (ErrorCode, Option<String>, Uuid) {
        let reply = self.ask(delete(names, ids));
        let Reply::DeleteTopics(response) = reply else {
            panic!("{reply:?}")
        };

        let result = &response.responses[0];
        (
            error(result.error_code),
            result.name.as_ref().map(Str::to_string),
            result.topic_id,
        )
    }

    fn grow(&mut self, name: &str, count: i32) -> ErrorCode {
        let topic = CreatePartitionsTopic {
            name: Str::copy_from(name),
            count,
            assignments: None,
            ..Default::default()
        };
        let reply = self.ask(Request::CreatePartitions(CreatePartitionsRequest {
            topics: vec![topic],
            ..Default::default()
        }));
        let Reply::CreatePartitions(response) = reply else {
            panic!("{reply:?}")
        };

        error(response.results[0].error_code)
    }
}

#[test]
fn a_topic_is_restored_only_by_those_who_may_alter_the_cluster() {
    let mut restored = topic("c", 1, 1);
    restored.configs.push(CreatableTopicConfig {
        name: Str::from(milena_config::RESTORE_FROM),
        value: Some(Str::from("a-q1Sh-9_ISia_zwGINzRvyQ")),
        ..Default::default()
    });
    let create = |world: &mut World| error(world.create(vec![restored.clone()])[0].error_code);

    let mut world = World::of_ann();
    world.grant(Operation::Create, CLUSTER_NAME);
    assert_eq!(create(&mut world), CLUSTER_DENIED);

    world.grant(Operation::Alter, CLUSTER_NAME);
    assert_eq!(create(&mut world), ErrorCode::None);
}

#[test]
fn a_topic_is_created_and_described_only_with_permission() {
    let mut world = World::of_ann();
    world.grant(Operation::Create, "c");
    world.grant(Operation::Create, "d");
    world.grant(Operation::DescribeConfigs, "d");

    let results = world.create(vec![
        topic("a", 1, 1),
        topic("c", 2, 1),
        topic("d", 2, 1),
        topic("e", 20_000, 1),
    ]);

    let seen = results.iter().map(|result| {
        (
            error(result.error_code),
            error(result.topic_config_error_code),
            result.num_partitions,
        )
    });

    let none = ErrorCode::None;
    assert_eq!(
        Vec::from_iter(seen),
        [
            (DENIED, none, -1),
            (none, DENIED, -1),
            (none, none, 2),
            (DENIED, none, -1)
        ]
    );

    assert_eq!(results[1].configs, Some(Vec::new()));
    assert_eq!(world.replayed.topic_count(), 4);
    world.grant(Operation::Create, CLUSTER_NAME);
    assert_eq!(world.create(vec![topic("e", 1, 1)])[0].error_code, 0);
}

#[test]
fn a_denied_deletion_reveals_only_what_the_client_may_describe() {
    let mut world = World::of_ann();
    let id = world.replayed.topic("a").unwrap().id;
    let named = |name: &str| Some(name.to_owned());
    assert_eq!(
        world.delete_one(&["a"], &[]),
        (DENIED, named("a"), Uuid::ZERO)
    );
    assert_eq!(
        world.delete_one(&["x"], &[]),
        (DENIED, named("x"), Uuid::ZERO)
    );
    assert_eq!(world.delete_one(&[], &[id]), (DENIED, None, id));
    assert_eq!(world.delete_one(&["a"], &[id]), (DENIED, None, id));
    world.grant(Operation::Describe, "*");
    assert_eq!(
        world.delete_one(&["a"], &[]),
        (DENIED, named("a"), Uuid::ZERO)
    );
    assert_eq!(
        world.delete_one(&["x"], &[]).0,
        ErrorCode::UnknownTopicOrPartition
    );
    assert_eq!(world.delete_one(&[], &[id]), (DENIED, named("a"), id));
    assert_eq!(world.replayed.topic_count(), 2);
    world.grant(Operation::Delete, "a");
    assert_eq!(world.delete_one(&[], &[id]).0, ErrorCode::None);
    world.grant(Operation::Delete, CLUSTER_NAME);
    assert_eq!(world.delete_one(&["b"], &[]).0, ErrorCode::None);
}

#[test]
fn dead_letters_go_only_where_the_user_may_write() {
    const TOPIC: &str = "errors.deadletterqueue.topic.name";
    const COPY: &str = "errors.deadletterqueue.copy.record.enable";
    let set = |world: &mut World, key: &str, value: &str| {
        let change = [(key, configs::SET, Some(value))];
        let reply = world.ask(Request::AlterConfigs(IncrementalAlterConfigsRequest {
            resources: vec![configs::resource(
                crate::ConfigResource::GROUP,
                "g",
                &change,
            )],
            ..Default::default()
        }));
        let Reply::AlterConfigs(response) = reply else {
            panic!("{reply:?}")
        };
        error(response.responses[0].error_code)
    };

    let mut world = World::of_ann();
    world.log_in("admin");
    let owns_group = allow("ann", Operation::AlterConfigs, ResourceType::Group, "g");
    world.create_acls(vec![owns_group]);
    assert_eq!(set(&mut world, TOPIC, "a"), ErrorCode::None);

    // She may leave the administrator's topic as it is, or remove it.
    world.log_in("ann");
    assert_eq!(set(&mut world, COPY, " TRUE"), DENIED);
    assert_eq!(set(&mut world, TOPIC, "b"), DENIED);
    assert_eq!(set(&mut world, COPY, "false"), ErrorCode::None);
    assert_eq!(set(&mut world, TOPIC, ""), ErrorCode::None);

    world.grant(Operation::Write, "*");
    assert_eq!(set(&mut world, TOPIC, " b "), ErrorCode::None);
    assert_eq!(set(&mut world, COPY, "true"), ErrorCode::None);
    assert_eq!(set(&mut world, TOPIC, "new"), DENIED);

    world.grant(Operation::Create, "new");
    assert_eq!(set(&mut world, TOPIC, "new"), ErrorCode::None);
}

#[test]
fn partitions_and_configurations_need_permission_on_their_resource() {
    let mut world = World::of_ann();
    world.grant(Operation::Alter, "a");
    world.grant(Operation::AlterConfigs, "b");
    assert_eq!(
        [world.grow("a", 2), world.grow("b", 2), world.grow("x", 2)],
        [ErrorCode::None, DENIED, DENIED]
    );

    let resources = [(2, "a"), (2, "b"), (4, ""), (32, "b")].map(|(resource_type, name)| {
        AlterConfigsResource {
            resource_type,
            resource_name: Str::from(name),
            ..Default::default()
        }
    });

    let reply = world.ask(Request::ReplaceConfigs(AlterConfigsRequest {
        resources: resources.to_vec(),
        ..Default::default()
    }));
    let Reply::ReplaceConfigs(response) = reply else {
        panic!("{reply:?}")
    };

    let errors = Vec::from_iter(
        response
            .responses
            .iter()
            .map(|result| error(result.error_code)),
    );
    assert_eq!(
        errors,
        [
            DENIED,
            ErrorCode::None,
            CLUSTER_DENIED,
            ErrorCode::GroupAuthorizationFailed
        ]
    );

    world.take_fresh();
    world.ask(configs::setting("a", &[("retention.ms", Some("1"))]));
    assert_eq!(world.take_fresh(), []);
}

#[test]
fn changes_of_the_cluster_need_permission_on_it() {
    let mut world = World::of_ann();
    let attempt = |world: &mut World| {
        let heartbeat = world.heartbeat(1);
        let quotas = vec![quota(
            &[("user", None)],
            &[("request_percentage", Some(5.0))],
        )];

        [
            world.beat(heartbeat).error_code == code(CLUSTER_DENIED),
            world.alter_quotas(quotas, false) == ["Cluster authorization failed."],
            world.alter_users(vec![], vec![upsertion("eve", 1, 4096)]) == [CLUSTER_DENIED],
            world.create_acls(vec![allow("eve", Operation::All, ResourceType::Topic, "*")])
                == [CLUSTER_DENIED],
            world.delete_acls(vec![acls_of(None)]) == [(CLUSTER_DENIED, 0)],
        ]
    };

    world.take_fresh();
    assert_eq!(
        (attempt(&mut world), world.take_fresh()),
        ([true; 5], vec![])
    );
    world.grant(Operation::ClusterAction, CLUSTER_NAME);
    assert_eq!(attempt(&mut world), [false, true, true, true, true]);
    world.grant(Operation::AlterConfigs, CLUSTER_NAME);
    assert_eq!(attempt(&mut world), [false, false, true, true, true]);
    world.grant(Operation::Alter, CLUSTER_NAME);
    assert_eq!(attempt(&mut world), [false; 5]);
    assert_eq!(attempt(&mut world), [true; 5], "ann has deleted all ACLs");
}

#[test]
fn new_versions_are_rejected_and_old_ones_throttled_above_the_mutation_quota() {
    let mut world = World::of_ann();
    world.log_in("admin");

    world.alter_quotas(
        vec![quota(
            &[("client-id", Some("app"))],
            &[("controller_mutation_rate", Some(1.0))],
        )],
        false,
    );

    let create = |world: &mut World, name, partitions| {
        let topics = vec![topic(name, partitions, 1)];
        let reply = world.ask(Request::CreateTopics(CreateTopicsRequest {
            topics,
            ..Default::default()
        }));
        let Reply::CreateTopics(response) = &reply else {
            panic!("{reply:?}")
        };

        (
            error(response.topics[0].error_code),
            reply.throttle_time_ms(),
        )
    };

    let exceeded = ErrorCode::ThrottlingQuotaExceeded;

    // a full bucket has 11 partitions
    assert_eq!(create(&mut world, "c", 14), (ErrorCode::None, 0));
    assert_eq!(create(&mut world, "d", 1), (exceeded, 3_000));
    assert_eq!(
        (world.grow("a", 2), world.delete_one(&["a"], &[]).0),
        (exceeded, exceeded)
    );

    assert_eq!(
        (
            world.replayed.topic_count(),
            world.replayed.topic("a").unwrap().partitions.len()
        ),
        (3, 1)
    );

    world.log_in("admin").version = 5;
    assert_eq!(create(&mut world, "d", 1), (ErrorCode::None, 4_000));
    world.log_in("admin").client_id = "other".to_owned();
    assert_eq!(create(&mut world, "e", 1), (ErrorCode::None, 0));
    world.log_in("admin");
    world.pass(Duration::from_secs(4));
    assert_eq!(world.grow("a", 2), ErrorCode::None);
}

#[test]
fn the_keys_of_healing_need_the_permission_for_reassignments() {
    for key in ["milena.healing.mode", "milena.throttle.healing.ledger"] {
        let config = incremental::AlterableConfig {
            name: Str::from(key),
            value: Some(Str::from("act")),
            ..Default::default()
        };
        let resource = incremental::AlterConfigsResource {
            resource_type: crate::ConfigResource::BROKER,
            configs: vec![config],
            ..Default::default()
        };
        let request = IncrementalAlterConfigsRequest {
            resources: vec![resource],
            ..Default::default()
        };

        let mut world = World::of_ann();
        for (granted, is_denied) in [(Operation::AlterConfigs, true), (Operation::Alter, false)] {
            world.grant(granted, CLUSTER_NAME);
            let reply = world.ask(Request::AlterConfigs(request.clone()));
            let Reply::AlterConfigs(response) = reply else {
                panic!("{reply:?}")
            };
            assert_eq!(
                error(response.responses[0].error_code) == CLUSTER_DENIED,
                is_denied,
                "{key}"
            );
        }
    }
}
