//! Repeats what `tests/data/golden/DynamicSettings.java` asked a running Kafka 4.4.0, and compares the
//! answers. That file explains the lines.

use std::collections::BTreeSet;

use milena_host::Host;
use milena_rpc::RpcClient;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::describe_configs_response::DescribeConfigsResourceResult;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};

use super::connect;
use crate::support::{Scratch, Server, free_port, host};

const RECORDED: &str = include_str!("../../data/golden/dynamic-settings.txt");

/// Kafka's number of the resource type BROKER.
const BROKER: i8 = 4;

/// The intended differences: a part of the request, and the reason.
const INTENDED: &[(&str, &str)] = &[
    (
        ".class=x",
        "no class is loaded, and a listener that would use it is refused",
    ),
    (
        "try 1 min.insync.replicas=",
        "both refuse it for one broker; Kafka looks at the value first",
    ),
    (
        "try all cordoned.log.dirs=",
        "it can be set for all brokers",
    ),
    ("try all sasl.kerberos.", "it can be set for all brokers"),
    (
        "try all listener.name.other.ssl.keystore.location=",
        "a store can be set for all brokers",
    ),
    ("try 1 metric.reporters=x", "no class is loaded"),
    (
        "listeners=PLAINTEXT://127.0.0.1:{free},",
        "Kafka accepts another port for a listener, and keeps the old one",
    ),
];

/// The requests that both refuse, in other words.
const OWN_WORDS: &[&str] = &[
    "listeners=",
    "listener.security.protocol.map=",
    "log.cleaner.min.cleanable.ratio=2",
    "log.cleaner.threads=0",
    "max.connections.per.ip.overrides=",
    "num.io.threads+=",
];

#[test]
fn changes_get_the_answers_of_kafka() {
    let scratch = Scratch::new("dynamic-verdicts");
    let client = free_port();
    let controller = free_port();
    let file = scratch.path().join("node.properties");
    let properties = format!(
        "log.dirs={}/data
         listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}
         advertised.listeners=PLAINTEXT://127.0.0.1:{client}
         inter.broker.listener.name=PLAINTEXT
         controller.listener.names=CONTROLLER
         listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
         num.network.threads=3
         num.io.threads=8
         log.retention.hours=168",
        scratch.path().display()
    );
    std::fs::write(&file, properties).unwrap();
    let _server = Server::begin(&file).serves();

    let host = host();
    let admin = Admin {
        client: connect(&host, client).unwrap(),
        host: &host,
        ports: [
            ("{client}", client),
            ("{controller}", controller),
            ("{free}", free_port()),
        ],
    };
    let described = admin.describe("1");
    let is_read_only = |key: &str| {
        let entry = described.iter().find(|entry| entry.name.as_str() == key);
        entry.map(|entry| entry.read_only)
    };

    let mut differences = Vec::new();
    let mut met = BTreeSet::new();
    for line in RECORDED.lines() {
        let (request, kafkas) = line.split_once(" -> ").unwrap_or((line, ""));
        let words: Vec<&str> = request.split(' ').collect();
        let ours = match words[0] {
            "fixed" | "changeable" => {
                let is_fixed = words[0] == "fixed";
                for key in &words[1..] {
                    let answer = admin.alter("1", true, &[&format!("{key}=1")]);
                    let is_refused = answer.contains("Cannot update these configs dynamically");
                    if is_read_only(key) != Some(is_fixed) || is_refused != is_fixed {
                        differences.push(format!("{key} is {} in Kafka: {answer}", words[0]));
                    }
                }
                continue;
            }
            "show" => admin.show(words[1], words[2]),
            verb => admin.alter(words[1], verb == "try", &words[2..]),
        };

        if !agree(request, kafkas, &ours) {
            match INTENDED.iter().find(|(part, _)| request.contains(part)) {
                Some(intended) => drop(met.insert(intended)),
                None => differences.push(format!("{line}\n    Milena: {ours}")),
            }
        }
    }

    for stale in INTENDED.iter().filter(|intended| !met.contains(intended)) {
        differences.push(format!("no longer occurs: {stale:?}"));
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

/// Kafka wraps some sentences in the text of a Java exception, which Milena leaves out.
fn agree(request: &str, kafkas: &str, ours: &str) -> bool {
    if request.starts_with("show") || kafkas == "NONE" {
        return kafkas == ours;
    }

    let (code, sentence) = ours.split_once(' ').unwrap_or((ours, ""));
    let has_own_words = OWN_WORDS.iter().any(|part| request.contains(part));
    kafkas.starts_with(code) && (has_own_words || kafkas.contains(sentence))
}

struct Admin<'a> {
    host: &'a Host,
    client: RpcClient,
    /// The placeholders for ports.
    ports: [(&'static str, u16); 3],
}

impl Admin<'_> {
    fn alter(&self, target: &str, validate_only: bool, changes: &[&str]) -> String {
        let mut configs = Vec::new();
        for change in changes {
            let mut change = (*change).to_owned();
            for (placeholder, port) in self.ports {
                change = change.replace(placeholder, &port.to_string());
            }

            // The operations are 0 for SET, 1 for DELETE and 2 for APPEND.
            let (name, config_operation, value) = match change.split_once('=') {
                Some((name, value)) if name.ends_with('+') => {
                    (name.trim_end_matches('+'), 2, Some(value))
                }
                Some((name, value)) => (name, 0, Some(value)),
                None => (change.as_str(), 1, None),
            };
            configs.push(AlterableConfig {
                name: Str::copy_from(name),
                config_operation,
                value: value.map(Str::copy_from),
                ..Default::default()
            });
        }

        let request = IncrementalAlterConfigsRequest {
            resources: vec![AlterConfigsResource {
                resource_type: BROKER,
                resource_name: name_of(target),
                configs,
                ..Default::default()
            }],
            validate_only,
            ..Default::default()
        };
        let reply = self
            .host
            .block_on(async { self.client.call(&request).await })
            .unwrap();
        assert_eq!(reply.responses.len(), 1, "{changes:?}");

        let result = &reply.responses[0];
        match ErrorCode::from_wire(result.error_code).unwrap() {
            ErrorCode::None => "NONE".to_owned(),
            code => format!("{} {}", code.name(), text(&result.error_message)),
        }
    }

    fn describe(&self, target: &str) -> Vec<DescribeConfigsResourceResult> {
        let request = DescribeConfigsRequest {
            resources: vec![DescribeConfigsResource {
                resource_type: BROKER,
                resource_name: name_of(target),
                configuration_keys: None,
                ..Default::default()
            }],
            include_synonyms: true,
            ..Default::default()
        };
        let mut reply = self
            .host
            .block_on(async { self.client.call(&request).await })
            .unwrap();
        reply.results.remove(0).configs
    }

    fn show(&self, target: &str, key: &str) -> String {
        let all = self.describe(target);
        let Some(entry) = all.iter().find(|entry| entry.name.as_str() == key) else {
            return "absent".to_owned();
        };

        let mut shown = format!("{} {}", text(&entry.value), source(entry.config_source));
        if entry.read_only {
            shown += " read-only";
        }
        if entry.is_sensitive {
            shown += " sensitive";
        }
        for synonym in &entry.synonyms {
            let value = text(&synonym.value);
            shown += &format!(" | {}={value} {}", synonym.name, source(synonym.source));
        }
        shown
    }
}

fn name_of(target: &str) -> Str {
    Str::copy_from(if target == "all" { "" } else { target })
}

fn text(value: &Option<Str>) -> &str {
    value.as_deref().unwrap_or("null")
}

fn source(number: i8) -> &'static str {
    match number {
        2 => "DYNAMIC_BROKER_CONFIG",
        3 => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        4 => "STATIC_BROKER_CONFIG",
        5 => "DEFAULT_CONFIG",
        _ => "UNKNOWN",
    }
}
