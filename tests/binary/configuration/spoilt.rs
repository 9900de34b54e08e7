//! Spoils each security key in turn, in each source: the node refuses to start, or is as protected
//! as with the right setting. The keys come from the tables, so a new one is tested without a
//! change here.
//!
//! Most spoilt settings are judged by the typed configuration. If that is accepted and differs from
//! the right one, the real binary must refuse to start, since it also checks stores, JAAS entries
//! and key sets.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;

use milena_config::{
    Check, ConfigSources, HttpConfig, Key, Kind, NodeSettings, SecurityConfig, ServerConfig,
    parse_properties, parse_set, security_keys,
};

use super::variables::make_certificates;
use crate::support::{Scratch, milena};

const SEED: u64 = 40;

/// A node with TLS, each kind of SASL, ACLs and https. `FOLDER` stands for its directory.
const NODE: [(&str, &str); 17] = [
    (
        "listeners",
        "OUTER_TLS://127.0.0.1:0,CLIENT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
    ),
    (
        "listener.security.protocol.map",
        "OUTER_TLS:SSL,CLIENT:SASL_SSL,CONTROLLER:SASL_PLAINTEXT",
    ),
    ("inter.broker.listener.name", "CLIENT"),
    ("ssl.keystore.location", "node.pem"),
    ("ssl.truststore.location", "ca.crt"),
    ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,OAUTHBEARER"),
    ("java.security.auth.login.config", "jaas.conf"),
    (
        "sasl.oauthbearer.jwks.endpoint.url",
        "file://FOLDER/keys.json",
    ),
    ("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", "10"),
    ("sasl.oauthbearer.allow.unverified.audience", "true"),
    ("sasl.oauthbearer.allow.unverified.issuer", "true"),
    (
        "authorizer.class.name",
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    ),
    ("super.users", "User:admin"),
    ("allow.everyone.if.no.acl.found", "true"),
    ("milena.http.ssl.keystore.location", "node.pem"),
    ("offsets.topic.num.partitions", "1"),
    ("log.dirs", "data"),
];
const JAAS: &str =
    r#"KafkaServer { PlainLoginModule required username=admin password=pw user_admin=pw; };"#;
/// The public key of RFC 7517, appendix A.1.
const KEY_SET: &str = r#"{"keys":[{"kty":"EC","crv":"P-256","kid":"1","use":"sig",
    "x":"MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4","y":"4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM"}]}"#;

/// The right values of texts with a syntax or a file behind them. No spoilt form of these may
/// start.
const CHECKED_TEXTS: [(&str, &str); 23] = [
    (
        "authorizer.class.name",
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    ),
    ("java.security.auth.login.config", "jaas.conf"),
    (
        "listener.security.protocol.map",
        "OUTER_TLS:SSL,CLIENT:SASL_SSL,CONTROLLER:SASL_PLAINTEXT",
    ),
    (
        "principal.builder.class",
        "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
    ),
    (
        "sasl.client.callback.handler.class",
        "org.apache.kafka.common.security.authenticator.SaslClientCallbackHandler",
    ),
    ("sasl.enabled.mechanisms", "PLAIN"),
    (
        "sasl.jaas.config",
        "PlainLoginModule required username=admin password=pw user_admin=pw user_ann=pw;",
    ),
    (
        "sasl.login.callback.handler.class",
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
    ),
    (
        "sasl.login.class",
        "org.apache.kafka.common.security.authenticator.DefaultLogin",
    ),
    ("sasl.mechanism.controller.protocol", "PLAIN"),
    ("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-256"),
    (
        "sasl.oauthbearer.jwks.endpoint.url",
        "file://FOLDER/other-keys.json",
    ),
    (
        "sasl.oauthbearer.jwt.retriever.class",
        "org.apache.kafka.common.security.oauthbearer.FileJwtRetriever",
    ),
    (
        "sasl.oauthbearer.jwt.validator.class",
        "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator",
    ),
    (
        "sasl.server.callback.handler.class",
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    ),
    ("security.inter.broker.protocol", "SASL_SSL"),
    ("ssl.cipher.suites", "TLS_AES_256_GCM_SHA384"),
    ("ssl.enabled.protocols", "TLSv1.3"),
    ("ssl.endpoint.identification.algorithm", "https"),
    (
        "ssl.engine.factory.class",
        "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
    ),
    ("ssl.keystore.location", "other-node.pem"),
    ("ssl.principal.mapping.rules", "RULE:^CN=(.*)$/$1/,DEFAULT"),
    ("ssl.truststore.location", "other-ca.crt"),
];

/// The right value of all other texts, such as passwords, issuers and names. The node cannot know
/// that one of these is wrong, but it must use it: then it shuts out more clients, not fewer.
const FREE_TEXT: &str = "User:some-text";

#[derive(Clone, Copy, PartialEq, Debug)]
enum Source {
    File,
    Flag,
    /// `KAFKA_…`, with `__` for an underscore and `___` for a dash.
    ApacheVariable,
    /// `KAFKA_CFG_…`, with `_` for every separator.
    BitnamiVariable,
}

/// One setting as it is written in its source.
#[derive(Clone, Debug)]
struct Written {
    source: Source,
    name: String,
    value: String,
}

impl Written {
    fn new(source: Source, key: &str, value: &str) -> Written {
        let upper = key.to_ascii_uppercase();
        let name = match source {
            Source::File | Source::Flag => key.to_owned(),
            Source::ApacheVariable => {
                format!(
                    "KAFKA_{}",
                    upper
                        .replace('_', "__")
                        .replace('-', "___")
                        .replace('.', "_")
                )
            }
            Source::BitnamiVariable => format!("KAFKA_CFG_{}", upper.replace(['.', '-'], "_")),
        };

        Written {
            source,
            name,
            value: value.to_owned(),
        }
    }
}

/// All that decides who gets in.
#[derive(PartialEq, Debug)]
struct Protection {
    security: SecurityConfig,
    http: HttpConfig,
}

impl Protection {
    /// SASL's settings stay text. The case of a boolean or a mechanism means nothing, nor do quotes
    /// around a JAAS entry.
    fn of(config: ServerConfig) -> Protection {
        let mut security = config.security;
        let of_listeners = security
            .listeners
            .values_mut()
            .flat_map(|listener| &mut listener.sasl);

        for sasl in of_listeners
            .chain(&mut security.inter_broker.sasl)
            .chain(&mut security.controller.sasl)
        {
            for (key, value) in &mut sasl.values {
                if key.contains("mechanism") || key.contains(".allow.") {
                    value.make_ascii_lowercase();
                } else if key == "sasl.jaas.config" {
                    *value = value.trim_matches(['"', '\'']).to_owned();
                }
            }
        }

        Protection {
            security,
            http: config.http,
        }
    }

    /// Super users only have more permissions than others, so losing them opens nothing.
    fn is_at_least(&self, right: &Protection) -> bool {
        let mut security = self.security.clone();
        if let Some((own, right)) = security
            .authorizer
            .as_mut()
            .zip(right.security.authorizer.as_ref())
            && own.super_users.is_empty()
        {
            own.super_users.clone_from(&right.super_users);
        }

        security == right.security && self.http == right.http
    }
}

struct NoSources;

impl ConfigSources for NoSources {
    fn variable(&self, _: &str) -> Option<String> {
        None
    }

    fn file(&self, _: &str) -> Result<Option<Vec<u8>>, String> {
        Ok(None)
    }
}

/// The inputs of one start.
struct Start {
    file: String,
    variables: Vec<(String, String)>,
    flags: Vec<String>,
}

impl Start {
    fn new(others: &str, written: Option<&Written>) -> Start {
        let mut start = Start {
            file: others.to_owned(),
            variables: Vec::new(),
            flags: Vec::new(),
        };

        if let Some(Written {
            source,
            name,
            value,
        }) = written
        {
            match source {
                Source::File => start.file += &format!("{name}={value}\n"),
                Source::Flag => start.flags.push(format!("{name}={value}")),
                Source::ApacheVariable | Source::BitnamiVariable => {
                    start.variables.push((name.clone(), value.clone()));
                }
            }
        }

        start
    }

    fn protection(&self) -> Result<Protection, String> {
        let file = parse_properties(&self.file, "server.properties").unwrap();
        let flags = self
            .flags
            .iter()
            .map(|flag| parse_set(flag).unwrap())
            .collect();
        let node = NodeSettings::new(file, self.variables.clone(), flags, &NoSources);
        let config = node.and_then(|node| ServerConfig::new(node.settings));
        config
            .map(|(config, _)| Protection::of(config))
            .map_err(|error| error.to_string())
    }

    /// Runs the binary until it listens. The error is what it said if it ends before that.
    fn run(&self, folder: &Path) -> Result<(), String> {
        fs::write(folder.join("server.properties"), &self.file).unwrap();
        let mut command = milena(&["serve", "--config", "server.properties"]);
        command
            .env_clear()
            .envs(self.variables.clone())
            .current_dir(folder);
        command.args(self.flags.iter().flat_map(|flag| ["--set", flag.as_str()]));
        command
            .stdout(Stdio::piped())
            .stderr(fs::File::create(folder.join("errors")).unwrap());

        let mut child = command.spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let listens = lines.any(|line| line.unwrap().contains("listening on"));
        child.kill().unwrap();
        child.wait().unwrap();

        let _ = fs::remove_dir_all(folder.join("data"));
        if listens {
            Ok(())
        } else {
            Err(fs::read_to_string(folder.join("errors")).unwrap())
        }
    }
}

/// A linear congruential generator, with Knuth's constants.
struct Random(u64);

impl Random {
    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        items[(self.0 >> 33) as usize % items.len()]
    }

    /// `text` with one letter lost, doubled or replaced.
    fn misspell(&mut self, text: &str) -> String {
        let letters = text.match_indices(|c: char| c.is_ascii_alphabetic());
        let (index, letter) = self.pick(&letters.collect::<Vec<_>>());
        let doubled = letter.repeat(2);
        let instead = self.pick(&["", doubled.as_str(), "q"]);
        format!("{}{instead}{}", &text[..index], &text[index + 1..])
    }
}

fn checked_text(key: &Key) -> Option<&'static str> {
    CHECKED_TEXTS
        .iter()
        .find(|(name, _)| *name == key.name())
        .map(|(_, value)| *value)
}

/// The strictest value, and whether it is free text.
fn right_value(key: &Key) -> (&'static str, bool) {
    if let Some(value) = checked_text(key) {
        return (value, false);
    }

    match (key.kind(), key.check()) {
        (Kind::Boolean, _) => ("false", false),
        (Kind::Short | Kind::Int | Kind::Long | Kind::Double, _) => ("77", false),
        (_, Check::OneOf(choices) | Check::OneOfAnyCase(choices)) => (
            choices
                .iter()
                .find(|choice| Some(**choice) != key.default().text())
                .unwrap(),
            false,
        ),
        (Kind::Class, _) => panic!("add the class that {} accepts to CHECKED_TEXTS", key.name()),
        _ if key.name().ends_with("allowed.paths") => ("/some/path", true),
        _ => (FREE_TEXT, true),
    }
}

/// The listener, perhaps with a mechanism, under which `key` is tested too.
fn scope(key: &str) -> Option<&'static str> {
    match key {
        "sasl.server.max.receive.size" => None,
        _ if key.starts_with("sasl.mechanism.") => None,
        "sasl.enabled.mechanisms" => Some("client"),
        "sasl.jaas.config" => Some("client.plain"),
        "connections.max.reauth.ms" => Some("client.scram-sha-256"),
        _ if key.starts_with("sasl.") => Some("client.oauthbearer"),
        _ if key.starts_with("ssl.") || key == "principal.builder.class" => Some("outer_tls"),
        _ => None,
    }
}

/// The node's file without `key`, and with what that needs beside it. `key` may have the prefix of
/// a listener.
fn file_beside(key: &str) -> String {
    let mut settings: BTreeMap<String, &str> =
        NODE.map(|(key, value)| (key.to_owned(), value)).into();
    settings.remove(key);

    // A store is either a file or text.
    for (text, partner, file) in [
        (
            "keystore.key",
            Some("keystore.certificate.chain"),
            "keystore.location",
        ),
        (
            "keystore.certificate.chain",
            Some("keystore.key"),
            "keystore.location",
        ),
        ("truststore.certificates", None, "truststore.location"),
    ] {
        if let Some(prefix) = key.strip_suffix(text) {
            settings.insert(format!("{prefix}{file}"), "");
            settings.extend(partner.map(|partner| (format!("{prefix}{partner}"), FREE_TEXT)));
        }
    }

    // A listener that asks for no certificates does not read its trust store.
    if key.ends_with("ssl.truststore.location") {
        settings.insert(
            "listener.name.outer_tls.ssl.client.auth".to_owned(),
            "required",
        );
    }
    if key == "security.inter.broker.protocol" {
        settings.remove("inter.broker.listener.name");
        settings.remove("listener.security.protocol.map");
        settings.insert(
            "listeners".to_owned(),
            "PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0",
        );
    }
    if let Some((_, claim)) = key.split_once("allow.unverified.") {
        settings.insert(format!("sasl.oauthbearer.expected.{claim}"), FREE_TEXT);
    }
    settings
        .iter()
        .map(|(key, value)| format!("{key}={value}\n"))
        .collect()
}

fn spoilt_values(right: &Written, random: &mut Random) -> Vec<Written> {
    let value = &right.value;
    let quote = random.pick(&["\"", "'"]);
    let mut values = vec![
        random
            .pick(&["nonsense", "yes", "on", "enabled"])
            .to_owned(),
        value.to_ascii_uppercase(),
        value.to_ascii_lowercase(),
        format!("{quote}{value}{quote}"),
    ];

    // The names of listeners in the map.
    if value.contains("CONTROLLER:") {
        values.extend(
            ["OUTER_TLS", "CONTROLLER"].map(|name| value.replace(name, &random.misspell(name))),
        );
        values.push(format!("CLIENT:PLAINTEXT,{value}"));
    }
    values
        .into_iter()
        .map(|value| Written {
            value,
            ..right.clone()
        })
        .collect()
}

fn spoilt_names(
    right: &Written,
    key: &str,
    scope: Option<&str>,
    random: &mut Random,
) -> Vec<Written> {
    let mut keys = Vec::new();
    match scope {
        None => keys.push(random.misspell(key)),
        Some(scope) => {
            keys.push(format!("listener.name.{scope}.{}", random.misspell(key)));
            keys.push(format!("listener.name.{}.{key}", random.misspell(scope)));
            keys.push(format!(
                "listener.name.{}.{key}",
                scope.to_ascii_uppercase()
            ));
            keys.push(format!("listener.name.ssl.{key}"));
            keys.push(format!(
                "{}.{scope}.{key}",
                random.misspell("listener.name")
            ));
        }
    }
    let mut spoilt: Vec<Written> = keys
        .iter()
        .map(|key| Written::new(right.source, key, &right.value))
        .collect();

    let mut names = vec![
        right.name.to_ascii_uppercase(),
        right.name.to_ascii_lowercase(),
    ];
    if right.source == Source::File {
        names.push(format!("\"{}\"", right.name));
    }
    spoilt.extend(names.into_iter().map(|name| Written {
        name,
        ..right.clone()
    }));
    spoilt
}

fn write_files(folder: &Path) {
    make_certificates(folder);
    fs::write(folder.join("jaas.conf"), JAAS).unwrap();
    fs::write(folder.join("keys.json"), KEY_SET).unwrap();
    for name in ["node.pem", "ca.crt", "keys.json"] {
        fs::copy(folder.join(name), folder.join(format!("other-{name}"))).unwrap();
    }
}

/// Spoils `key`, under the prefix of `scope`, in all ways. Returns the settings with which the node
/// starts although it is less protected.
fn holes(key: &Key, scope: Option<&str>, folder: &Path, random: &mut Random) -> Vec<String> {
    let name = scope.map_or(key.name().to_owned(), |scope| {
        format!("listener.name.{scope}.{}", key.name())
    });
    let (value, is_free_text) = right_value(key);
    let with_folder = |text: &str| text.replace("FOLDER", folder.to_str().unwrap());
    let value = with_folder(value);
    let others = with_folder(&file_beside(&name));
    let without_key = Start::new(&others, None).protection().ok();

    let mut holes = Vec::new();
    // The binary need not judge the same configuration again for each source.
    let mut judged: Vec<Protection> = Vec::new();
    for source in [
        Source::File,
        Source::Flag,
        Source::ApacheVariable,
        Source::BitnamiVariable,
    ] {
        let written = Written::new(source, &name, &value);
        let right_start = Start::new(&others, Some(&written));
        let right = right_start
            .protection()
            .unwrap_or_else(|error| panic!("{written:?} is refused: {error}"));

        let mut all = spoilt_values(&written, random);
        all.extend(spoilt_names(&written, key.name(), scope, random));
        for spoilt in all {
            let start = Start::new(&others, Some(&spoilt));
            let Ok(protection) = start.protection() else {
                continue;
            };
            let is_in_effect =
                spoilt.name == written.name && Some(&protection) != without_key.as_ref();
            if protection.is_at_least(&right)
                || (is_free_text && is_in_effect)
                || judged.contains(&protection)
            {
                continue;
            }

            // Otherwise a refusal would prove nothing.
            if judged.is_empty()
                && let Err(errors) = right_start.run(folder)
            {
                holes.push(format!(
                    "{spoilt:?} is accepted, and the right value does not start: {errors}"
                ));
            }
            if start.run(folder).is_ok() {
                holes.push(format!("{spoilt:?}"));
            }
            judged.push(protection);
        }
    }
    holes
}

#[test]
fn a_spoilt_security_key_stops_the_start_or_protects_as_well() {
    let scratch = Scratch::new("spoilt");
    write_files(scratch.path());
    let mut random = Random(SEED);

    let mut found = Vec::new();
    for key in security_keys() {
        // Kafka reads this key only with a prefix.
        if key.name() != "sasl.jaas.config" {
            found.extend(holes(key, None, scratch.path(), &mut random));
        }
        if let Some(scope) = scope(key.name()) {
            found.extend(holes(key, Some(scope), scratch.path(), &mut random));
        }
    }
    assert!(
        found.is_empty(),
        "with seed {SEED}, the node starts less protected with:\n{}",
        found.join("\n")
    );

    for (name, _) in CHECKED_TEXTS {
        assert!(
            security_keys().any(|key| key.name() == name),
            "{name} is not among the security keys"
        );
    }
}
