//! Explain and doctor against a node in the simulated world. Each test runs twice, and both runs
//! must be the same.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use milena_client::{
    AclBinding, Client, ClientConfig, Consumer, ConsumerConfig, ErrorCode, GroupProtocol, NewTopic,
    NodeId, OffsetReset, Operation, PatternType, Permission, Producer, ProducerConfig,
    ProducerRecord, ResourceType, ShareConsumer, ShareConsumerConfig, StreamsMember,
    StreamsMemberConfig, Subtopology, Tasks, TopicName, TransactionConfig, TransactionalProducer,
};
use milena_config::{ServerConfig, parse_properties};
use milena_diagnose::{
    Error, Explanation, Finding, OLDER_THAN, Right, Subject, Viewer, doctor, explain, explain_to,
    subject,
};
use milena_history::Question;
use milena_runtime::{BoxFuture, Runtime};
use milena_types::Timestamp;
use milena_world::{Loss, Node, World, double_run, start};

const LIMIT: Duration = Duration::from_secs(1200);
/// Long enough for a start, or for a member to join.
const PAUSE: Duration = Duration::from_secs(10);
/// Longer than the session of a member.
const SESSION: Duration = Duration::from_secs(60);

/// The types of groups. In these tests a group has the name of its type.
const PROTOCOLS: [&str; 4] = ["classic", "consumer", "share", "streams"];

const AUTHORIZER: &str = "\
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
    allow.everyone.if.no.acl.found=true\n";

#[test]
fn a_member_that_dies_is_named_for_ten_minutes() {
    simulate(|world| async move {
        let (_, operator) = boot(&world, "").await;
        for protocol in PROTOCOLS {
            let machine = world.node(protocol);
            machine.boot(start(move |runtime| member(runtime, protocol, "orders")));
            world.sleep(PAUSE).await;

            let group = Subject::Group(protocol.to_owned());
            let healthy = explained(&operator, &group).await.unwrap();
            assert_eq!(healthy.findings, []);
            assert!(healthy.summary.contains("joined"), "{}", healthy.summary);

            machine.kill();
            world.sleep(SESSION).await;
            let findings = explained(&operator, &group).await.unwrap().findings;
            assert_eq!(codes(&findings), ["member-removed"]);
            let cause = findings[0].cause.as_ref().unwrap();
            assert!(cause.contains(r#"client "two\nlines""#), "{cause}");
        }

        world.sleep(10 * SESSION).await;
        let later = explained(&operator, &Subject::Group("consumer".to_owned())).await;
        assert_eq!(later.unwrap().findings, []);
    });
}

#[test]
fn a_group_says_that_its_topic_is_missing_and_then_that_it_has_changed() {
    simulate(|world| async move {
        let (_, operator) = boot(&world, "auto.create.topics.enable=false").await;
        let cases = [
            ("consumer", "no-partitions", None),
            ("share", "no-partitions", None),
            (
                "streams",
                "not-ready",
                Some("source topics do not exist: refunds"),
            ),
        ];
        for (protocol, ..) in cases {
            let join = move |runtime| member(runtime, protocol, "refunds");
            world.node(protocol).boot(start(join));
        }
        world.sleep(PAUSE).await;

        for (protocol, code, cause) in cases {
            let group = Subject::Group(protocol.to_owned());
            let findings = explained(&operator, &group).await.unwrap().findings;
            assert_eq!(codes(&findings), [code], "{protocol}");
            assert_eq!(findings[0].cause.as_deref(), cause);
        }

        create_topic(&operator, "refunds").await;
        world.sleep(2 * PAUSE).await;

        for (protocol, ..) in cases {
            let group = Subject::Group(protocol.to_owned());
            let Explanation {
                summary, findings, ..
            } = explained(&operator, &group).await.unwrap();
            assert_eq!(findings, []);
            assert!(
                summary.ends_with("its topics or their partitions changed"),
                "{summary}"
            );
        }
    });
}

#[test]
fn a_share_group_gets_the_records_that_replace_a_lost_end() {
    simulate(|world| async move {
        let (node, operator) = boot(&world, "").await;
        let created = operator.run(|runtime| async move {
            let topics = [NewTopic {
                configs: vec![("flush.messages".to_owned(), "1000".to_owned())],
                ..NewTopic::new("jobs", 1, 1)
            }];
            client(&runtime).create_topics(&topics).await.unwrap();
        });
        created.await.unwrap();

        let worker = operator.run(|runtime| async move {
            let config = ShareConsumerConfig::new("share");
            let mut consumer = ShareConsumer::new(&client(&runtime), config, ["jobs"]).unwrap();
            let mut values = Vec::new();
            while let Ok(job) = runtime.timeout(SESSION, consumer.next()).await {
                let job = job.unwrap();
                values.push(job.value.clone().unwrap());
                job.accept().await.unwrap();
            }
            values
        });

        let send = |value: &'static str, count: usize| {
            operator.run(move |runtime| async move {
                let producer = Producer::new(&client(&runtime), ProducerConfig::default());
                for _ in 0..count {
                    let record = ProducerRecord::new(TopicName::new("jobs").unwrap(), value);
                    producer.send(record).await.unwrap().await.unwrap();
                }
            })
        };
        let disk = node.disk("data");
        let is_unsynced_segment = |path: &String| {
            let is_segment = path.starts_with("jobs-0/") && path.ends_with(".log");
            is_segment && disk.contents(path) != disk.durable(path)
        };
        let incident = async {
            world.sleep(PAUSE).await;

            // The simulator rolls segments at random, and a roll syncs the log.
            let mut old_count = 0;
            while !disk.files().iter().any(is_unsynced_segment) || old_count == 0 {
                send("old", 20).await.unwrap();
                old_count += 20;
                world.sleep(Duration::from_secs(1)).await;
            }

            disk.set_loss(Some(Loss::All));
            node.power_loss();
            node.restart();
            world.sleep(PAUSE).await;
            send("new", 25).await.unwrap();
            old_count
        };

        let (values, old_count) = join(worker, incident).await;
        assert_eq!(
            values.unwrap(),
            [vec!["old"; old_count], vec!["new"; 25]].concat()
        );
        assert!(codes(&checked(&operator).await).contains(&"share-group-rewound"));
    });
}

#[test]
fn one_record_that_a_share_group_never_finishes_is_named() {
    simulate(|world| async move {
        let (_, operator) = boot(&world, "").await;
        let join = |runtime| member(runtime, "share", "orders");
        world.node("worker").boot(start(join));
        world.sleep(PAUSE).await;

        let sent = operator.run(|runtime| async move {
            let producer = Producer::new(&client(&runtime), ProducerConfig::default());
            for value in ["quick", "quick", "endless"] {
                let record = ProducerRecord::new(TopicName::new("orders").unwrap(), value);
                producer.send(record).await.unwrap().await.unwrap();
            }
        });
        sent.await.unwrap();
        world.sleep(PAUSE).await;

        let group = Subject::Group("share".to_owned());
        assert_eq!(explained(&operator, &group).await.unwrap().findings, []);

        world.sleep(OLDER_THAN).await;
        let findings = explained(&operator, &group).await.unwrap().findings;
        assert_eq!(codes(&findings), ["lagging"]);
        let cause = findings[0].cause.as_ref().unwrap();
        assert!(cause.contains("offset 2 of orders-0"), "{cause}");
        assert!(cause.contains(r#"client "two\nlines""#), "{cause}");
    });
}

#[test]
fn doctor_finds_nothing_and_then_a_full_disk_and_a_wrong_clock() {
    simulate(|world| async move {
        let (node, operator) = boot(&world, "").await;
        let check = async || {
            let checkup = operator
                .run(|runtime| async move { doctor(&client(&runtime), OLDER_THAN).await.unwrap() });
            let checkup = checkup.await.unwrap();
            assert!(checkup.unknown.is_empty(), "{:?}", checkup.unknown);
            codes(&checkup.findings)
        };
        assert_eq!(check().await, [""; 0]);

        let disk = node.disk("data");
        disk.set_capacity(Some(disk.used()));
        node.jump_wall(-30_000);
        assert_eq!(check().await, ["disk-full", "clock-skew"]);
    });
}

#[test]
fn a_state_topic_that_cannot_be_created_is_named() {
    simulate(|world| async move {
        let (_, operator) =
            boot(&world, "share.coordinator.state.topic.replication.factor=3").await;
        let join = |runtime| member(runtime, "share", "orders");
        world.node("worker").boot(start(join));
        world.sleep(PAUSE).await;

        let findings = checked(&operator).await;
        assert_eq!(codes(&findings), ["internal-topic"]);
        assert!(findings[0].what.contains("__share_group_state"));

        let group = explained(&operator, &Subject::Group("share".to_owned())).await;
        assert_eq!(group.unwrap().findings[0], findings[0]);
    });
}

#[test]
fn old_timestamps_are_no_lag_until_the_group_stops() {
    simulate(|world| async move {
        let (_, operator) = boot(&world, "").await;
        world
            .node("replay")
            .boot(start(|runtime: Runtime| async move {
                let producer = Producer::new(&client(&runtime), ProducerConfig::default());
                loop {
                    let mut record = ProducerRecord::new(TopicName::new("orders").unwrap(), "old");
                    record.timestamp = Some(Timestamp(runtime.clock.wall().get() - 3_600_000));
                    producer.send(record).await.unwrap().await.unwrap();
                    runtime.sleep(Duration::from_millis(500)).await;
                }
            }));
        let reader = world.node("reader");
        reader.boot(start(|runtime: Runtime| async move {
            let config = ConsumerConfig::new("readers");
            let mut consumer =
                Consumer::with_protocol(&client(&runtime), config, GroupProtocol::Classic);
            consumer.subscribe(["orders"]).unwrap();
            loop {
                consumer.next().await.unwrap();
            }
        }));
        world.sleep(2 * PAUSE).await;

        for _ in 0..3 {
            world.sleep(Duration::from_secs(2)).await;
            assert_eq!(checked(&operator).await, []);
        }

        reader.kill();
        world.sleep(PAUSE).await;
        let findings = checked(&operator).await;
        assert_eq!(codes(&findings), ["lagging"]);
        assert!(findings[0].what.starts_with(r#"group "readers""#));

        world.sleep(OLDER_THAN).await;
        assert_eq!(codes(&checked(&operator).await), ["no-members"]);
    });
}

#[test]
fn a_group_that_was_stopped_is_named_by_doctor_but_is_no_finding() {
    simulate(|world| async move {
        let (_, operator) = boot(&world, "").await;
        let checks = operator.run(|runtime| async move {
            let client = client(&runtime);
            let producer = Producer::new(&client, ProducerConfig::default());
            for _ in 0..5 {
                let record = ProducerRecord::new(TopicName::new("orders").unwrap(), "x");
                producer.send(record).await.unwrap().await.unwrap();
            }

            for (group, protocol) in [
                ("daily", GroupProtocol::Classic),
                ("nightly", GroupProtocol::Consumer { assignor: None }),
            ] {
                let mut config = ConsumerConfig::new(group);
                config.offset_reset = OffsetReset::Earliest;
                let mut consumer = Consumer::with_protocol(&client, config, protocol);
                consumer.subscribe(["orders"]).unwrap();
                consumer.next().await.unwrap();
                consumer.close().await.unwrap();
            }
            runtime.sleep(2 * OLDER_THAN).await;

            let checkup = doctor(&client, OLDER_THAN).await.unwrap();
            assert_eq!(checkup.findings, []);
            assert!(checkup.unknown.concat().contains(r#""daily", "nightly""#));
        });
        checks.await.unwrap();
    });
}

#[test]
fn a_topology_is_not_explained_to_a_viewer_who_may_not_describe_its_topics() {
    simulate(|world| async move {
        let (_, operator) = boot(&world, "auto.create.topics.enable=false").await;
        let join = |runtime| member(runtime, "streams", "payroll");
        world.node("streams").boot(start(join));
        world.sleep(PAUSE).await;

        let explanation = operator.run(|runtime| async move {
            let group = Subject::Group("streams".to_owned());
            explain_to(Arc::new(Knows(&[])), &client(&runtime), &group, OLDER_THAN).await
        });
        let explanation = explanation.await.unwrap().unwrap();
        assert_eq!(codes(&explanation.findings), ["not-ready"]);
        assert!(!format!("{explanation:?}").contains("payroll"));
    });
}

#[test]
fn an_open_transaction_is_explained_without_the_names_that_the_viewer_may_not_describe() {
    simulate(|world| async move {
        let (_, operator) = boot(&world, "").await;
        create_topic(&operator, "payroll").await;

        let checks = operator.run(|runtime| async move {
            let client = client(&runtime);
            let config = TransactionConfig::new("bonus");
            let mut producer = TransactionalProducer::init(&client, config).await.unwrap();
            let mut transaction = producer.begin().await.unwrap();
            for topic in ["orders", "payroll"] {
                let record = ProducerRecord::new(TopicName::new(topic).unwrap(), "x");
                transaction.send(record).await.unwrap();
            }
            runtime.sleep(2 * PAUSE).await;

            for (kind, name, viewer) in [
                ("topic", "orders", Knows(&["orders"])),
                ("topic", "orders", Knows(&["orders", "bonus"])),
                ("topic", "orders", Knows(&["orders", "bonus", "payroll"])),
                ("transaction", "bonus", Knows(&["bonus"])),
            ] {
                let known = viewer.0;
                let subject = subject(kind, name).unwrap();
                let explanation = explain_to(Arc::new(viewer), &client, &subject, PAUSE).await;
                let text = format!("{:?}", explanation.unwrap());
                for name in ["orders", "bonus", "payroll"] {
                    assert_eq!(text.contains(name), known.contains(&name), "{text}");
                }
            }
        });
        checks.await.unwrap();
    });
}

#[test]
fn a_restart_rebuilds_the_history_of_brokers() {
    simulate(|world| async move {
        let (node, operator) = boot(&world, "").await;
        let broker = Subject::Broker(NodeId(1));
        let before = explained(&operator, &broker).await.unwrap().history;
        assert_eq!(before[0].text, "broker 1 started and registered");

        node.kill();
        node.restart();
        world.sleep(2 * PAUSE).await;

        let after = explained(&operator, &broker).await.unwrap();
        assert_eq!(after.findings, []);
        assert_eq!(after.history[..before.len()], before);
        assert!(after.history.len() > before.len());
    });
}

#[test]
fn names_that_do_not_exist_are_said_so() {
    simulate(|world| async move {
        let (_, operator) = boot(&world, "").await;
        let longest = "x".repeat(32_000);
        for (kind, name) in [
            ("topic", "nothing"),
            ("group", &longest),
            ("transaction", "a:b"),
            ("broker", "7"),
        ] {
            let error = explained(&operator, &subject(kind, name).unwrap())
                .await
                .unwrap_err();
            assert!(matches!(error, Error::NotFound(_)), "{kind}: {error}");
        }
    });

    for (kind, name) in [("broker", "one"), ("user", "ann"), ("group", "")] {
        assert!(matches!(subject(kind, name), Err(Error::Invalid(_))));
    }
}

#[test]
fn a_node_refuses_the_questions_of_those_who_may_not_describe_the_subject() {
    simulate(|world| async move {
        let (_, operator) = boot(&world, AUTHORIZER).await;
        operator.run(ask_without_permission).await.unwrap();
    });
}

async fn ask_without_permission(runtime: Runtime) {
    let client = client(&runtime);
    let deny = |resource_type, name: &str| AclBinding {
        resource_type,
        name: name.to_owned(),
        pattern_type: PatternType::Literal,
        principal: "User:*".to_owned(),
        host: "*".to_owned(),
        operation: Operation::Describe,
        permission: Permission::Deny,
    };
    let acls = [
        deny(ResourceType::Topic, "secret"),
        deny(ResourceType::Group, "secret"),
        deny(ResourceType::TransactionalId, "secret"),
        deny(ResourceType::Cluster, "kafka-cluster"),
    ];
    client.create_acls(&acls).await.unwrap();
    runtime.sleep(PAUSE).await;

    let connection = client.any_connection().await.unwrap();
    for (kind, name, expected) in [
        ("topic", "secret", ErrorCode::TopicAuthorizationFailed),
        ("group", "secret", ErrorCode::GroupAuthorizationFailed),
        (
            "transaction",
            "secret",
            ErrorCode::TransactionalIdAuthorizationFailed,
        ),
        ("broker", "1", ErrorCode::ClusterAuthorizationFailed),
        ("topic", "orders", ErrorCode::None),
    ] {
        for question in [Question::BrokerHistory, Question::ControllerHistory] {
            let request = question(subject(kind, name).unwrap()).to_request();
            let result = connection.call(&request).await.unwrap().results.remove(0);
            assert_eq!(result.error_code, expected.code(), "{kind} {name}");
            assert_eq!(result.configs.is_empty(), expected.is_error());
        }
    }

    let response = connection
        .call(&Question::Metrics.to_request())
        .await
        .unwrap();
    assert_eq!(
        response.results[0].error_code,
        ErrorCode::ClusterAuthorizationFailed.code()
    );
}

/// A user who has all rights on these names, and none on others.
struct Knows(&'static [&'static str]);

impl Viewer for Knows {
    fn allowed(
        &self,
        _: Right,
        mut names: BTreeSet<String>,
    ) -> BoxFuture<'_, Result<BTreeSet<String>, String>> {
        names.retain(|name| self.0.contains(&name.as_str()));
        Box::pin(async { Ok(names) })
    }
}

fn simulate<Test: Future<Output = ()> + 'static>(test: fn(World) -> Test) {
    let result = double_run(0, LIMIT, test);
    result
        .unwrap_or_else(|diverged| panic!("{diverged}"))
        .expect();
}

/// A node that serves the topic `orders`, and a machine for commands.
async fn boot(world: &World, more: &str) -> (Node, Node) {
    let properties = format!(
        "process.roles=broker,controller\nnode.id=1\nlog.dirs=data\n\
         listeners=PLAINTEXT://n1:9092,CONTROLLER://n1:9093\n\
         advertised.listeners=PLAINTEXT://n1:9092\n\
         offsets.topic.num.partitions=1\noffsets.topic.replication.factor=1\n\
         transaction.state.log.num.partitions=1\ntransaction.state.log.replication.factor=1\n\
         transaction.state.log.min.isr=1\nshare.coordinator.state.topic.num.partitions=1\n\
         share.coordinator.state.topic.replication.factor=1\n\
         share.coordinator.state.topic.min.isr=1\n{more}"
    );
    let settings = parse_properties(&properties, "the test").unwrap();
    let (config, _) = ServerConfig::new(settings).unwrap();

    let node = world.node("n1");
    node.disk("data");
    node.boot(start(move |runtime: Runtime| {
        let config = config.clone();
        async move {
            let node = milena_node::Node::start(&runtime, config).await.unwrap();
            panic!("the node failed: {}", node.failed().await);
        }
    }));
    world.sleep(PAUSE).await;

    let operator = world.node("operator");
    operator.boot_idle();
    create_topic(&operator, "orders").await;
    (node, operator)
}

async fn create_topic(operator: &Node, name: &'static str) {
    let created = operator.run(move |runtime| async move {
        let topics = [NewTopic::new(name, 1, 1)];
        client(&runtime).create_topics(&topics).await.unwrap();
    });
    created.await.unwrap();
}

fn client(runtime: &Runtime) -> Client {
    let config = ClientConfig {
        client_id: "two\nlines".to_owned(),
        ..ClientConfig::default()
    };
    Client::new(runtime, vec!["n1:9092".parse().unwrap()], config)
}

/// A member of the group that has the name of its protocol.
async fn member(runtime: Runtime, protocol: &str, topic: &str) {
    let client = client(&runtime);
    let of_consumer = match protocol {
        "share" => return share_member(&client, topic).await,
        "streams" => return streams_member(&client, topic).await,
        "consumer" => GroupProtocol::Consumer { assignor: None },
        _ => GroupProtocol::Classic,
    };

    let mut consumer = Consumer::with_protocol(&client, ConsumerConfig::new(protocol), of_consumer);
    consumer.subscribe([topic]).unwrap();
    consumer.next().await.unwrap();
}

/// Accepts all records but the one with the value `endless`, whose lock it renews for ever.
async fn share_member(client: &Client, topic: &str) {
    let config = ShareConsumerConfig::new("share");
    let mut consumer = ShareConsumer::new(client, config, [topic]).unwrap();
    loop {
        let job = consumer.next().await.unwrap();
        while job.value.as_deref() == Some(b"endless") {
            job.renew().await.unwrap();
            client.runtime().sleep(PAUSE).await;
        }
        job.accept().await.unwrap();
    }
}

async fn streams_member(client: &Client, topic: &str) {
    let mut subtopology = Subtopology::default();
    subtopology.sources.insert(topic.to_owned());
    let topology = [("0".to_owned(), subtopology)].into();
    let config = StreamsMemberConfig::new("streams", "process", topology);

    let mut member = StreamsMember::new(client, config);
    let mut tasks = Tasks::default();
    loop {
        tasks = member.heartbeat(&tasks).await.unwrap().tasks;
        client.runtime().sleep(Duration::from_secs(2)).await;
    }
}

async fn checked(operator: &Node) -> Vec<Finding> {
    let checkup =
        operator.run(|runtime| async move { doctor(&client(&runtime), OLDER_THAN).await });
    checkup.await.unwrap().unwrap().findings
}

async fn explained(operator: &Node, subject: &Subject) -> Result<Explanation, Error> {
    let subject = subject.clone();
    let explanation = operator
        .run(|runtime| async move { explain(&client(&runtime), &subject, OLDER_THAN).await });
    explanation.await.unwrap()
}

fn codes(findings: &[Finding]) -> Vec<&'static str> {
    findings.iter().map(|finding| finding.code).collect()
}
