//! Compares this crate with Kafka 4.4.0's own configuration classes: which values are valid, how
//! they are parsed, and the error messages, for every key and for keys together.
//! `tests/data/golden/Verdicts.java` recorded Kafka's results.

use std::collections::BTreeSet;

use milena_config::{
    Default as Initial, Dynamic, Key, Kind, Origin, ServerConfig, Setting, TopicConfig, Value,
    broker_key, dynamic_key, topic_key, validate_topic_config,
};

const VERDICTS: &str = include_str!("../../../../tests/data/golden/verdicts.txt");

/// The intended differences: a part of the reported line, and the reason.
const INTENDED: &[(&str, &str)] = &[
    (
        "| Kafka: Class ",
        "Milena loads no classes; the key has no effect, with a warning",
    ),
    (
        "| Kafka: principal.builder.class must implement",
        "Milena loads no classes",
    ),
    (
        "authorizer.class.name=",
        "only the StandardAuthorizer is built in",
    ),
    (
        "remote.log.storage.system.enable=",
        "a broker needs a store too; Kafka stops later",
    ),
    (
        "client.quota.callback.class=",
        "the quotas of a class would silently not apply",
    ),
    (
        ".policy.class.name=",
        "the policy of a class would silently not apply",
    ),
    (
        "ssl.client.auth=required",
        "a broker without TLS and SASL would serve everybody",
    ),
    (
        "broker.heartbeat.interval.ms=",
        "Kafka starts, but sends heartbeats without a pause",
    ),
    (
        "broker.session.timeout.ms=",
        "Kafka starts with a warning, but fences every broker at once",
    ),
    (
        "initial.broker.registration.timeout.ms=",
        "Kafka starts, but stops before it can register",
    ),
    (
        "request.timeout.ms=",
        "Kafka starts, but all its own requests time out",
    ),
    (
        "broker.id=-1 ",
        "files of earlier releases use -1 for a generated id",
    ),
    (
        "controller.quorum.bootstrap.servers= ",
        "a single node needs no bootstrap servers",
    ),
    (
        "controller.quorum.bootstrap.servers=http://a:1 ",
        "this is not a valid host name",
    ),
    (
        "controller.quorum.voters=1@localhost:9093,1@b:1 ",
        "Kafka silently uses the last one",
    ),
    (
        "listener.security.protocol.map=SASL_SSL:",
        "a controller listener without an entry is PLAINTEXT",
    ),
    (
        "cordoned.log.dirs=/tmp/kafka-logs",
        "the default of log.dir differs",
    ),
    ("=NaN ", "NaN passes every range check but has no meaning"),
    ("=0x1p3 ", "hexadecimal numbers are not supported"),
    (
        "log.cleaner.min.compaction.lag.ms=5 log.cleaner.max.compaction.lag.ms=4",
        "Kafka stops a little later",
    ),
];

/// The keys with Milena's own error messages, most of which contain more than Kafka's.
const OWN_WORDS: &[&str] = &[
    "advertised.listeners",
    "broker.id",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "listeners",
    "log.cleaner.threads",
    "max.connections.per.ip.overrides",
    "node.id",
    "process.roles",
    "security.inter.broker.protocol",
];

/// A key and its value. `topic.` precedes the keys of topics, `running.` those that can only be set
/// dynamically.
type Pair<'a> = (&'a str, &'a str);

/// The result for a value.
#[derive(PartialEq)]
enum Verdict<'a> {
    /// It is valid; the parsed value as text.
    Taken(&'a str),
    /// It is invalid, with the reason.
    Refused(&'a str),
}

impl std::fmt::Display for Verdict<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Verdict::Taken(text) => write!(f, "taken as '{text}'"),
            Verdict::Refused(reason) => f.write_str(reason),
        }
    }
}

#[test]
fn values_are_accepted_and_refused_as_in_kafka() {
    let mut lines = VERDICTS.lines().filter(|line| !line.is_empty());
    let base = lines
        .next()
        .and_then(|line| line.strip_prefix("base "))
        .expect("the minimal configuration is first");
    let mut judge = Judge::new(
        texts(base)
            .map(|(key, value)| (key, value.expect("key=value")))
            .collect(),
    );

    let mut keys = Vec::new();
    let mut are_judged = false;
    for line in lines {
        let (mark, rest) = line.split_once(' ').expect("a mark begins each line");
        let (reason, listed) = rest.rsplit_once(": ").unwrap_or(("", rest));

        match mark {
            "broker" | "running" | "topic" => {
                if std::mem::take(&mut are_judged) {
                    keys.clear();
                }
                keys.push(judge.key(mark, rest));
            }
            "+" | "-" => {
                are_judged = true;
                for (value, text) in texts(if mark == "+" { rest } else { listed }) {
                    for key in &keys {
                        judge.alone(
                            (key.as_str(), value),
                            match mark {
                                "+" => Verdict::Taken(text.unwrap_or(value)),
                                _ => Verdict::Refused(reason),
                            },
                        );
                    }
                }
            }
            "also" => judge.together(rest, None),
            "not" => judge.together(listed, Some(reason)),
            _ => panic!("no such mark: {line}"),
        }
    }

    judge.finish();
}

/// The texts of a line, each with the text after its `=`.
fn texts(mut rest: &str) -> impl Iterator<Item = (&str, Option<&str>)> {
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }

        let (text, after) = first_text(rest);
        let (second, after) = match after.strip_prefix('=').map(first_text) {
            Some((second, after)) => (Some(second), after),
            None => (None, after),
        };
        rest = after.trim_start();
        Some((text, second))
    })
}

/// Splits off the first text, which is quoted if it is empty or contains blanks.
fn first_text(line: &str) -> (&str, &str) {
    match line.strip_prefix('\'') {
        Some(quoted) => quoted.split_once('\'').expect("a closing quote"),
        None => line.split_at(line.find([' ', '=']).unwrap_or(line.len())),
    }
}

/// Compares Milena's results with Kafka's.
struct Judge<'a> {
    base: Vec<Pair<'a>>,
    node: ServerConfig,
    disagreements: Vec<String>,
    /// The indexes of the `INTENDED` differences that occurred.
    met: BTreeSet<usize>,
}

impl<'a> Judge<'a> {
    fn new(base: Vec<Pair<'a>>) -> Judge<'a> {
        let node = server(&base, &[]).expect("Kafka accepts it");
        Judge {
            base,
            node,
            disagreements: Vec::new(),
            met: BTreeSet::new(),
        }
    }

    /// Compares type and default of the key in a line, and returns its name.
    fn key(&mut self, of: &str, line: &str) -> String {
        let facts: Vec<&str> = texts(line).map(|(text, _)| text).collect();
        let [kind, name, initial] = facts[..] else {
            panic!("type, name, default: {line}")
        };

        let key = match of {
            "topic" => topic_key(name),
            "running" => dynamic_key(name),
            _ => broker_key(name),
        };

        let key = key.unwrap_or_else(|| panic!("{name} is an unknown key"));
        let ours = match key.kafka_default() {
            Initial::Required => "required".to_owned(),
            Initial::Null => "null".to_owned(),
            Initial::Text(text) => {
                shown(key, &Value::parse(key, text).expect("defaults are valid"))
            }
        };

        if (key.kind().name(), ours.as_str()) != (kind, initial) {
            self.disagreements.push(format!(
                "{line}: in Milena it is {} {ours}",
                key.kind().name()
            ));
        }

        if of == "broker" {
            name.to_owned()
        } else {
            format!("{of}.{name}")
        }
    }

    fn alone(&mut self, setting: Pair, kafkas: Verdict) {
        let ours = self.ours(&[setting]);
        // A running broker refuses more than a file may have; tests/binary compares that with Kafka.
        let own = [(setting.0.to_owned(), setting.1.to_owned())].into();
        let none = Default::default();
        let before = Dynamic {
            own: &none,
            cluster: &none,
        };
        let after = Dynamic {
            own: &own,
            ..before
        };
        let is_taken_while_it_runs = dynamic_key(setting.0).is_some()
            && self.node.settings.check_dynamic([setting]).is_ok()
            && self.node.check_change(before, after).is_ok();
        if is_taken_while_it_runs && ours.is_err() {
            self.disagree(format!(
                "{}={} | Milena: a dynamic change has another result",
                setting.0, setting.1
            ));
        }

        self.compare(
            &[setting],
            kafkas,
            ours.as_ref()
                .map_or_else(|why| Verdict::Refused(why), |text| Verdict::Taken(text)),
        );
    }

    fn together(&mut self, settings: &str, refused: Option<&str>) {
        let settings: Vec<Pair> = texts(settings)
            .map(|(key, value)| (key, value.expect("key=value")))
            .collect();
        let ours = self.ours(&settings);
        let verdict = |reason| Verdict::Refused(reason);
        self.compare(
            &settings,
            refused.map_or(Verdict::Taken(""), verdict),
            ours.as_ref()
                .map_or_else(|reason| verdict(reason), |_| Verdict::Taken("")),
        );
    }

    fn compare(&mut self, settings: &[Pair], kafkas: Verdict, ours: Verdict) {
        let has_own_words = || settings.iter().any(|(key, _)| OWN_WORDS.contains(key));
        let is_same = match (&kafkas, &ours) {
            (Verdict::Refused(_), Verdict::Refused(_)) => kafkas == ours || has_own_words(),
            _ => kafkas == ours,
        };
        if is_same {
            return;
        }

        let settings: Vec<String> = settings
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        self.disagree(format!(
            "{} | Kafka: {kafkas} | Milena: {ours}",
            settings.join(" ")
        ));
    }

    fn disagree(&mut self, line: String) {
        match INTENDED.iter().position(|(part, _)| line.contains(part)) {
            Some(index) => drop(self.met.insert(index)),
            None => self.disagreements.push(line),
        }
    }

    /// The parsed value of the last setting as text, or the reason why the settings are refused.
    fn ours(&self, settings: &[Pair]) -> Result<String, String> {
        let mut nodes = Vec::new();
        let mut topics = Vec::new();
        let mut running = Vec::new();
        for (key, value) in settings {
            match key.split_once('.') {
                Some(("topic", name)) => topics.push((name, *value)),
                Some(("running", name)) => running.push((name, *value)),
                _ => nodes.push((*key, *value)),
            }
        }

        let decide = || {
            let node = if nodes.is_empty() {
                self.node.clone()
            } else {
                server(&self.base, &nodes)?
            };

            let check = || {
                node.settings.check_dynamic(running.iter().copied())?;
                topics
                    .iter()
                    .try_for_each(|(key, value)| validate_topic_config(key, value))?;
                TopicConfig::new(&node.settings, topics.iter().copied()).map(drop)
            };
            check().map_err(|error| error.to_string())
        };

        let last = topics.last().map(|(name, value)| (topic_key(name), value));
        let last = last.or(running
            .last()
            .map(|(name, value)| (dynamic_key(name), value)));
        let last = last.or(nodes.last().map(|(name, value)| (broker_key(name), value)));
        let (Some(key), text) = last.expect("at least one setting") else {
            panic!("{settings:?} has an unknown key")
        };

        match decide() {
            Ok(()) => Ok(shown(
                key,
                &Value::parse(key, text).expect("the value was accepted"),
            )),
            Err(error) => match error.split_once(&format!(" for configuration {}: ", key.name())) {
                Some((_, reason)) => Err(reason.to_owned()),
                None => Err(error),
            },
        }
    }

    fn finish(mut self) {
        let stale = (0..INTENDED.len()).filter(|index| !self.met.contains(index));
        self.disagreements.extend(stale.map(|index| {
            format!(
                "an intended difference no longer occurs: {:?}",
                INTENDED[index]
            )
        }));

        let count = self.disagreements.len();
        assert!(
            count == 0,
            "{count} disagreements:\n{}",
            self.disagreements.join("\n")
        );
    }
}

/// The configuration of a node with `base` and `settings`.
fn server(base: &[Pair], settings: &[Pair]) -> Result<ServerConfig, String> {
    let set = base.iter().chain(settings).map(|(key, value)| Setting {
        key: (*key).to_owned(),
        value: (*value).to_owned(),
        origin: Origin::CommandLine,
    });
    let made = ServerConfig::new(set).map_err(|error| error.to_string());
    made.map(|(config, _)| config)
        .map_err(|error| error.trim_start_matches("--set: ").to_owned())
}

/// The value as Kafka would print it.
fn shown(key: &Key, value: &Value) -> String {
    match key.kind() {
        Kind::Password => "[hidden]".to_owned(),
        _ => value.to_text().unwrap_or_else(|| "null".to_owned()),
    }
}
