//! Tests of the parts that need no brokers. `cargo sim connect` and `tests/binary/connect/mod.rs`
//! run whole workers.

use std::cell::Cell;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Waker};

use milena_config::{ConfigSources, parse_properties};
use milena_connect_api::{Config, Error, Key, KeyType, Open, Plugin, SourceOffset};
use proptest::prelude::*;
use serde_json::json;

use crate::plugins::Plugins;
use crate::rest::tests::loaded_worker;
use crate::store::configs::{self, Configs, Target};
use crate::store::offsets::SourceOffsets;
use crate::store::statuses::{self, Phase, Status, Statuses};
use crate::store::{Entry, State};
use crate::topic_creation::TopicCreation;
use crate::{StartError, WorkerConfig, validate};

struct Environment;

impl ConfigSources for Environment {
    fn variable(&self, name: &str) -> Option<String> {
        (name == "SECRET").then(|| "hunter2".to_owned())
    }

    fn file(&self, _: &str) -> Result<Option<Vec<u8>>, String> {
        Ok(None)
    }
}

pub(crate) fn worker(text: &str) -> Result<WorkerConfig, StartError> {
    let class = "org.apache.kafka.common.config.provider.EnvVarConfigProvider";
    let text = format!("config.providers=env\nconfig.providers.env.class={class}\n{text}");
    WorkerConfig::with_sources(parse_properties(&text, "f").unwrap(), Arc::new(Environment))
}

pub(crate) fn config(text: &str) -> Config {
    parse_properties(text, "f")
        .unwrap()
        .into_iter()
        .map(|setting| (setting.key, setting.value))
        .collect()
}

pub(crate) fn plugins() -> Plugins {
    let source = Open::Source(|_| Box::pin(async { Err(Error::Fatal(String::new())) }));
    let sink = Open::Sink(|_| Box::pin(async { Err(Error::Fatal(String::new())) }));
    let keys = vec![Key::optional("port", KeyType::Int, "")];
    let all = vec![
        Plugin {
            max_tasks: 3,
            ..Plugin::new("a.InConnector", keys, source)
        },
        Plugin::new("a.Out", Vec::new(), sink),
    ];

    Plugins {
        all,
        validators: Vec::new(),
    }
}

/// The keys with problems, and all messages.
fn problems(worker_text: &str, text: &str) -> (Vec<String>, String) {
    let worker = worker(worker_text).unwrap();
    let config = config(&format!("name=n\n{text}"));
    let found = validate::problems(
        &worker,
        plugins().of(&config).unwrap(),
        &worker.providers.resolve(&config),
    );
    found
        .into_iter()
        .map(|problem| (problem.key, problem.message))
        .unzip()
}

pub(crate) fn replay<S: State>(entries: impl IntoIterator<Item = Entry>) -> S {
    let mut state = S::default();
    for (offset, (key, value)) in (0..).zip(entries) {
        state.apply(offset, str::from_utf8(&key).unwrap(), value);
    }
    state
}

#[test]
fn a_worker_refuses_what_it_cannot_do_and_names_what_it_ignores() {
    for (text, reason) in [
        ("security.protocol=SASL_SSL", "sasl.mechanism"),
        ("admin.security.protocol=TLS", "The security of the admin"),
        (
            "listeners=https://:8443",
            "needs listeners.https.ssl.keystore.location",
        ),
        (
            "listeners=http://:8083\nmilena.http.ssl.keystore.location=a.pem",
            "must be https",
        ),
        ("rest.extension.classes=a.BasicAuth", "milena.http.users"),
        ("milena.http.user=ann:x", "is not a key"),
        (
            "milena.connect.allowed.path=/data",
            "did you mean `milena.connect.allowed.paths`",
        ),
        ("value.converter=a.Missing", "could not be found"),
        ("producer.linger.ms=soon", "Not a number"),
        ("status.storage.topic=connect-offsets", "must differ"),
        (
            "session.timeout.ms=${env:SECRET}",
            "Invalid value ${env:SECRET} for",
        ),
    ] {
        let message = worker(text).err().expect(text).to_string();
        assert!(message.contains(reason), "{message}");
    }

    let warnings = worker("plugin.path=/x\nproducer.linger.ms=1\nconsumer.ssl.x=1")
        .unwrap()
        .warnings;
    assert!(
        matches!(&warnings[..], [a, b] if a.contains("consumer.ssl.x") && b.contains("plugin.path"))
    );
}

#[test]
fn validation_names_each_wrong_key() {
    let source = "connector.class=In\ntasks.max=0\nexactly.once.support=required\nproducer.override.x=1\n\
        producer.override.acks=2\ntransaction.boundary=connector\nkey.converter=No";
    let expected = "tasks.max transaction.boundary key.converter producer.override.x producer.override.acks \
        exactly.once.support";
    assert_eq!(problems("", source).0.join(" "), expected);
    let sink = "connector.class=a.Out\ntopics.regex=dead.*\nconsumer.override.max.poll.records=5";
    assert_eq!(problems("", sink).0, [""; 0]);

    assert_eq!(
        problems(
            "",
            &format!("{sink}\nerrors.deadletterqueue.topic.name=dead")
        )
        .0,
        ["topics.regex"]
    );

    let forbidden = problems("connector.client.config.override.policy=None", sink);
    assert_eq!(forbidden.0, ["consumer.override.max.poll.records"]);
}

#[test]
fn quoted_text_is_plain_in_the_pattern_of_a_sink() {
    let sink =
        "connector.class=a.Out\ntopics.regex=\\\\Qa.b\\\\E\nerrors.deadletterqueue.topic.name=";
    assert_eq!(
        problems("", &format!("{sink}a.b")).0,
        ["topics.regex"],
        "it would read its own dead letters"
    );
    assert_eq!(problems("", &format!("{sink}axb")).0, [""; 0]);
}

#[test]
fn each_key_of_a_connector_without_effect_is_named() {
    let read = "name=n\nconnector.class=In\nport=1\nerrors.tolerance=all\nproducer.override.acks=1\n\
        topic.creation.groups=g\ntopic.creation.g.include=a\ntopic.creation.default.partitions=1\n\
        value.converter=BinaryDataConverter\nvalue.converter.delegate.converter.type=Avro\n\
        value.converter.delegate.converter.type.schema.registry.ssl.keystore.location=a\n\
        header.converter=Json\nheader.converter.schemas.enable=false\n\
        transforms=a.b\ntransforms.a.b.type=ReplaceField$Value\ntransforms.a.b.blacklist=x\ntransforms.a.b.predicate=p\n\
        predicates=p\npredicates.p.type=HasHeaderKey\npredicates.p.name=h";
    let warnings = |more: &str| {
        let config = config(&format!("{read}\n{more}"));
        crate::warnings::of_connector(plugins().of(&config).unwrap(), None, &config)
    };
    assert_eq!(warnings(""), [""; 0]);

    for (key, reason) in [
        ("prot", "this connector does not use it"),
        ("topics", "this connector does not use it"),
        ("producer.acks", "this connector does not use it"),
        (
            "producer.override.ssl.keystore.locaton",
            "this connector does not use it",
        ),
        ("topic.creation.h.include", "this connector does not use it"),
        (
            "key.converter.schemas.enable",
            "it counts only if the same configuration sets `key.converter`",
        ),
        (
            "value.converter.schemas.enable",
            "BinaryDataConverter does not use it",
        ),
        (
            "value.converter.delegate.converter.type.schemas.enable",
            "AvroConverter does not use it",
        ),
        (
            "transforms.a.b.fields",
            "ReplaceField$Value does not use it",
        ),
        (
            "transforms.c.type",
            "its alias is not listed in `transforms`",
        ),
        ("predicates.p.negate", "HasHeaderKey does not use it"),
    ] {
        assert_eq!(
            warnings(&format!("{key}=x")),
            [format!("`{key}` has no effect: {reason}")]
        );
    }

    let many: String = (0..1000).map(|number| format!("key{number}=x\n")).collect();
    assert_eq!(warnings(&many).len(), 101);
}

#[test]
fn a_worker_names_the_keys_that_its_converters_and_providers_ignore() {
    let text = "key.converter.schemas.enable=false\nvalue.converter=StringConverter\n\
        value.converter.schemas.enable=false\nconfig.providers.file.class=a.B";
    assert_eq!(
        worker(text).unwrap().warnings,
        [
            "`config.providers.file.class` has no effect: its provider is not listed in `config.providers`",
            "`value.converter.schemas.enable` has no effect: StringConverter does not use it",
        ]
    );
}

#[test]
fn a_disabled_class_is_not_found_under_any_name() {
    let left = Plugins::without(plugins().all, &["In"]).unwrap();
    assert!(left.find("a.InConnector").is_none() && left.find("Out").is_some());
    assert!(Plugins::without(plugins().all, &["Inn"]).is_err());
}

#[test]
fn provided_values_reach_the_task_but_no_message() {
    let text = "connector.class=In\nport=x${env:SECRET}\nroute=${topic}-${other:a}\nuser=${env:UNSET}\n\
        transforms=${env:SECRET}";
    let resolved = worker("").unwrap().providers.resolve(&config(text)).config;
    assert_eq!(
        (resolved.get("port"), resolved.get("route")),
        (Some("xhunter2"), Some("${topic}-${other:a}"))
    );

    let (keys, messages) = problems("", text);
    assert_eq!(keys, ["user", "port", "transforms.${env:SECRET}.type"]);
    assert!(
        messages.contains("Invalid value x${env:SECRET}") && !messages.contains("hunter2"),
        "{messages}"
    );
}

#[test]
fn the_first_matching_group_gives_a_topic_its_settings() {
    let text = "groups=a,b\ndefault.partitions=3\ndefault.replication.factor=2\ndefault.retention.ms=1\n\
        a.include=x.*\na.exclude=(?!xz)x.\na.partitions=7\nb.include=x.\nb.cleanup.policy=compact";
    let config: Config = config(text)
        .0
        .iter()
        .map(|(key, value)| (format!("topic.creation.{key}"), value))
        .collect();

    let creation = TopicCreation::new(&config).unwrap().unwrap();
    let settings = |name| {
        let topic = creation.topic(name).unwrap();
        format!(
            "{} {} {:?}",
            topic.partitions, topic.replication_factor, topic.configs
        )
    };
    assert_eq!(settings("xz"), "7 2 []");
    assert_eq!(settings("xy"), r#"3 2 [("cleanup.policy", "compact")]"#);
    assert_eq!(settings("ax"), r#"3 2 [("retention.ms", "1")]"#);
}

#[test]
fn quoted_text_is_plain_in_the_patterns_of_a_group_of_topics() {
    for (patterns, expected) in [
        (r"g.include=\\Qa.b\\E", [7, 3]),
        ("g.include=.*\ng.exclude=\\\\Qa.b\\\\E", [3, 7]),
    ] {
        let text = format!(
            "groups=g\ndefault.partitions=3\ndefault.replication.factor=1\ng.partitions=7\n{patterns}"
        );
        let config: Config = config(&text)
            .0
            .iter()
            .map(|(key, value)| (format!("topic.creation.{key}"), value))
            .collect();
        let creation = TopicCreation::new(&config).unwrap().unwrap();
        assert_eq!(
            ["a.b", "axb"].map(|name| creation.topic(name).unwrap().partitions),
            expected,
            "{patterns}"
        );
    }
}

#[test]
fn a_target_state_survives_compaction_and_changes_but_not_deletion() {
    let put = || configs::put("a-1", &config("connector.class=In\ntasks.max=5"));
    let mut entries = [
        vec![
            configs::target("a-1", Target::Stopped),
            configs::fenced("a-1", 2),
        ],
        put(),
        put(),
    ]
    .concat();

    let state: Configs = replay(entries.clone());
    assert_eq!(
        (
            state.connectors["a-1"].target,
            state.connectors["a-1"].version
        ),
        (Target::Stopped, 4)
    );

    assert!(plugins().tasks(&state).is_empty());
    entries.extend([configs::delete("a-1"), put()].concat());
    let state: Configs = replay(entries);
    assert_eq!(
        (plugins().tasks(&state).len(), state.fencing["a-1"].tasks),
        (3, 2)
    );
}

#[test]
fn an_offset_is_stored_under_the_key_that_java_has_used() {
    const KEY: &str = r#"["c",{"table":"t","db":"d"}]"#;

    let state: SourceOffsets = replay([(KEY.into(), Some(json!({ "at": 1 })))]);
    let [stored] = &state.of("c")[..] else {
        panic!("one offset")
    };

    assert_eq!(stored.partition, json!({ "db": "d", "table": "t" }));
    let removal = state.entry(
        "c",
        &SourceOffset {
            offset: json!(null),
            ..stored.clone()
        },
    );
    assert_eq!(removal, (KEY.into(), None));
    assert!(
        replay::<SourceOffsets>([(KEY.into(), Some(json!({}))), removal])
            .of("c")
            .is_empty()
    );
}

#[test]
fn a_status_keeps_only_the_end_of_its_log() {
    let mut status = Status {
        state: Phase::Failed,
        ..Status::default()
    };
    (0..60).for_each(|time| status.append(time, statuses::shorten("ä".repeat(5000))));

    assert_eq!(
        (
            status.log.len(),
            status.log[0].time,
            status.log[0].message.len()
        ),
        (50, 10, 2003)
    );

    let id = crate::assignment::TaskId {
        connector: "a-1".to_owned(),
        task: 2,
    };
    let state: Statuses = replay([
        statuses::task(&id, Some(&status), 1),
        statuses::topic("a:b", "t", Some((0, 0))),
    ]);
    assert_eq!(
        (&state.tasks[&id], state.topics_of("a:b")),
        (&status, vec!["t".to_owned()])
    );
}

proptest! {
    #[test]
    fn hiding_undoes_resolving(value in r"(\$\{|\}|:|env|SECRET|.){0,12}") {
        let written: Config = [("key", &value)].into_iter().collect();
        let resolved = worker("").unwrap().providers.resolve(&written);
        prop_assert_eq!(resolved.secrets.hide(&resolved.config.0["key"]), value);
    }
}

#[test]
fn reports_of_tasks_do_not_wake_the_supervisor() {
    let host = milena_host::Host::new(Default::default()).unwrap();
    let worker = loaded_worker(&host.runtime());
    let steps = Cell::new(0);
    let mut supervisor = pin!(worker.changed.until(|| {
        steps.set(steps.get() + 1);
        false
    }));

    let mut cx = Context::from_waker(Waker::noop());
    for _ in 0..10 {
        assert!(supervisor.as_mut().poll(&mut cx).is_pending());
        worker.report(|reports| reports.is_urgent = true);
    }
    assert_eq!(steps.get(), 1);
}
