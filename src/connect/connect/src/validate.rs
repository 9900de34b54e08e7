//! The keys that every connector has, and what is wrong with a configuration.

use std::time::Duration;

use milena_client::TopicName;
use milena_connect_api::KeyType::{Boolean, Class, Int, List, Long, Short, String as Text};
use milena_connect_api::{Config, Context, Key, Open, Plugin, Problem};
use milena_connect_convert::{Converter, Transforms};

use crate::clients::ClientSettings;
use crate::secrets::Resolved;
use crate::settings::{WorkerConfig, is};
use crate::topic_creation::{TopicCreation, whole_match};
use crate::worker::Inner;

/// Less than clients wait for an answer.
const TRY_TIMEOUT: Duration = Duration::from_secs(20);
const NAME_BYTES_MAX: usize = 255;
pub(crate) const DEAD_LETTERS: &str = "errors.deadletterqueue.topic.name";
pub(crate) const OFFSETS_TOPIC: &str = "offsets.storage.topic";

/// A key and its group in a form.
type Grouped = (&'static str, Key);

#[rustfmt::skip]
const COMMON: &[Grouped] = &[
    ("Common", Key::required("name", Text, "The name of the connector, unique in the cluster.")),
    ("Common", Key::required("connector.class", Text, "The class of the connector, or the part after its last dot.")),
    ("Common", Key::optional("tasks.max", Int, "The most tasks of the connector.").at_least(1).or("1")),
    ("Common", Key::optional("key.converter", Class, "The format of keys in Kafka. The default is the worker's.")),
    ("Common", Key::optional("value.converter", Class, "The format of values in Kafka. The default is the worker's.")),
    ("Common", Key::optional("header.converter", Class, "The format of headers in Kafka. The default is the worker's.")),
    ("Transforms", Key::optional("transforms", List, "The names of the transforms, in their order.").or("")),
    ("Predicates", Key::optional("predicates", List, "The names of the predicates that transforms use.").or("")),
    ("Error Handling", Key::optional("errors.retry.timeout", Long, "How long a converter is tried again before the task is opened again, in milliseconds. -1: without limit.").at_least(-1).or("0")),
    ("Error Handling", Key::optional("errors.retry.delay.max.ms", Long, "The longest wait between two attempts.").at_least(0).or("60000")),
    ("Error Handling", Key::optional("errors.tolerance", Text, "With all, an unusable record is skipped. With none, the task fails.").one_of(&["none", "all"]).or("none")),
    ("Error Handling", Key::optional("errors.log.enable", Boolean, "Whether each skipped record is logged.").or("false")),
    ("Error Handling", Key::optional("errors.log.include.messages", Boolean, "Whether the log of a source shows the key and value of a skipped record.").or("false")),
];

#[rustfmt::skip]
const SOURCE: &[Grouped] = &[
    ("Topic Creation", Key::optional("topic.creation.groups", List, "The groups of topics with settings of their own.").or("")),
    ("Exactly Once Support", Key::optional("exactly.once.support", Text, "With required, the connector is refused unless it writes exactly once.").one_of(&["requested", "required"]).or("requested")),
    ("Exactly Once Support", Key::optional("transaction.boundary", Text, "Whether to commit soon after each poll, or at an interval.").one_of(&["poll", "interval"]).or("poll")),
    ("Exactly Once Support", Key::optional("transaction.boundary.interval.ms", Int, "The interval. The default is the worker's offset.flush.interval.ms.").at_least(0)),
    ("offsets.topic", Key::optional(OFFSETS_TOPIC, Text, "A further topic for the offsets, which takes precedence over the worker's.")),
];

#[rustfmt::skip]
const SINK: &[Grouped] = &[
    ("Common", Key::optional("topics", List, "The topics to read.").or("")),
    ("Common", Key::optional("topics.regex", Text, "A regular expression for the topics to read.").or("")),
    ("Error Handling", Key::optional(DEAD_LETTERS, Text, "The topic for unusable records.").or("")),
    ("Error Handling", Key::optional("errors.deadletterqueue.topic.replication.factor", Short, "The replication factor of that topic. The default is that of the brokers' offsets topic.").at_least(-1)),
    ("Error Handling", Key::optional("errors.deadletterqueue.context.headers.enable", Boolean, "Whether headers say where a record was read and why it is unusable.").or("false")),
];

/// The keys that a connector has besides its own.
pub(crate) fn common_keys(plugin: &Plugin) -> impl Iterator<Item = &'static Grouped> {
    let of_kind = if matches!(plugin.open, Open::Source(_)) { SOURCE } else { SINK };
    COMMON.iter().chain(of_kind).filter(|(_, key)| plugin.keys.iter().all(|own| own.name != key.name))
}

fn all_keys(plugin: &Plugin) -> Vec<Key> {
    common_keys(plugin).map(|(_, key)| key).chain(&plugin.keys).cloned().collect()
}

pub(crate) fn with_defaults(plugin: &Plugin, config: Config) -> Config {
    config.with_defaults(&all_keys(plugin))
}

/// All problems, with variables in place of provided values.
pub(crate) fn problems(worker: &WorkerConfig, plugin: &Plugin, resolved: &Resolved) -> Vec<Problem> {
    let config = with_defaults(plugin, resolved.config.clone());
    let mut problems = resolved.problems.clone();
    problems.extend(config.problems("", &all_keys(plugin)));
    if plugin.keys.iter().all(|key| problems.iter().all(|problem| problem.key != key.name)) {
        problems.extend((plugin.check)(&config));
    }
    problems.extend(config.0.get("name").and_then(|name| name_problem(name)));
    problems.extend(Converter::problems(&config));
    problems.extend(Transforms::problems(&config));
    problems.extend(overrides(worker, &config));
    problems.extend(match plugin.open {
        Open::Source(_) => source(worker, plugin, &config),
        Open::Sink(_) => sink(&config),
    });
    for problem in &mut problems {
        // a list of aliases makes keys of its items
        if ["transforms.", "predicates."].iter().any(|prefix| problem.key.starts_with(prefix))
            && !config.0.contains_key(&problem.key)
        {
            problem.key = resolved.secrets.hide(&problem.key);
        }
        problem.message = resolved.secrets.hide(&problem.message);
    }
    problems
}

/// One sentence for each key without effect.
pub(crate) async fn warnings(worker: &Inner, config: &Config) -> Vec<String> {
    let Ok(plugin) = worker.plugins.of(config) else { return Vec::new() };
    let resolved = worker.config.providers.fetch(&worker.runtime, config).await;
    crate::warnings::of_connector(plugin, worker.plugins.validator(plugin), &resolved.config)
}

/// What the connector finds when it tries a valid configuration against the other system.
pub(crate) async fn try_out(worker: &Inner, plugin: &Plugin, config: &Config) -> Vec<Problem> {
    let Some(validator) = worker.plugins.validator(plugin) else { return Vec::new() };
    let resolved = worker.config.providers.fetch(&worker.runtime, config).await;
    let context = Context {
        runtime: worker.runtime.clone(),
        connector: config.get("name").unwrap_or_default().to_owned(),
        task: 0,
        tasks: 1,
        config: with_defaults(plugin, resolved.config),
        offsets: Vec::new(),
    };

    let Ok(mut problems) = worker.runtime.timeout(TRY_TIMEOUT, validator.validate(context)).await else {
        let message = format!("The connector's system did not answer within {} s", TRY_TIMEOUT.as_secs());
        return vec![Problem::new("connector.class", message)];
    };
    for problem in &mut problems {
        problem.message = resolved.secrets.hide(&problem.message);
    }
    problems
}

fn name_problem(name: &str) -> Option<Problem> {
    let reason = match name {
        _ if name.trim().is_empty() => "String may not be empty",
        _ if name.contains(char::is_control) => "String may not contain control characters",
        _ if name.len() > NAME_BYTES_MAX => "String must have at most 255 bytes",
        _ => return None,
    };
    Some(Problem::invalid("name", &name.escape_debug().to_string(), reason))
}

fn overrides(worker: &WorkerConfig, config: &Config) -> Vec<Problem> {
    let refused = ClientSettings::default().apply(config, "override.");
    if is(&worker.values, "connector.client.config.override.policy", "None") {
        let is_override = |key: &&String| {
            ["producer.override.", "consumer.override.", "admin.override."].iter().any(|p| key.starts_with(p))
        };
        let forbidden = |key| Problem::new(key, format!("The worker's policy None does not allow {key}"));
        return config.0.keys().filter(is_override).map(forbidden).collect();
    }
    let unsupported =
        |key: &String| Problem::new(key, format!("The worker's client has no setting for {key}"));
    let security = crate::security::problems(&worker.values, config, "override.");
    refused.unsupported.iter().map(unsupported).chain(refused.invalid).chain(security).collect()
}

fn topic_problem(key: &str, name: &str) -> Option<Problem> {
    TopicName::new(name).err().map(|error| Problem::invalid(key, name, error))
}

fn source(worker: &WorkerConfig, plugin: &Plugin, config: &Config) -> Vec<Problem> {
    const SUPPORT: &str = "exactly.once.support";
    let mut problems = TopicCreation::new(config).err().unwrap_or_default();
    if is(config, SUPPORT, "required") && !worker.exactly_once {
        problems
            .push(Problem::new(SUPPORT, "This worker does not have exactly-once source support enabled."));
    } else if is(config, SUPPORT, "required") && !plugin.exactly_once {
        problems
            .push(Problem::new(SUPPORT, "The connector cannot read the same records again from an offset."));
    }
    if let Some(name) = config.get(OFFSETS_TOPIC) {
        problems.extend(topic_problem(OFFSETS_TOPIC, name));
        if [&worker.configs, &worker.statuses].iter().any(|topic| topic.name.as_str() == name) {
            problems.push(Problem::invalid(
                OFFSETS_TOPIC,
                name,
                "The worker keeps other records in this topic",
            ));
        }
    }
    problems
}

fn sink(config: &Config) -> Vec<Problem> {
    let (topics, pattern) = (config.list("topics"), config.get("topics.regex").unwrap_or_default());
    let both = |message| vec![Problem::new("topics", message), Problem::new("topics.regex", message)];
    let mut problems = match (topics.is_empty(), pattern.is_empty()) {
        (true, true) => both("Must configure one of topics or topics.regex"),
        (false, false) => both("topics and topics.regex are mutually exclusive options, but both are set."),
        _ => topics.iter().filter_map(|name| topic_problem("topics", name)).collect(),
    };
    let regex = whole_match("topics.regex", pattern).map_err(|problem| problems.push(problem));
    if let Some(name) = config.get(DEAD_LETTERS).filter(|name| !name.is_empty()) {
        problems.extend(topic_problem(DEAD_LETTERS, name));
        let own = |key, what: String| {
            let message =
                format!("The DLQ topic '{name}' may not be included in {what} consumed by the connector");
            Problem::new(key, message)
        };
        if topics.contains(&name) {
            problems.push(own("topics", format!("the list of topics ('topics=[{}]')", topics.join(", "))));
        } else if let Ok(regex) = regex {
            match regex.matches(name) {
                Ok(true) => {
                    problems.push(own("topics.regex", format!("the topics ('topics.regex={pattern}')")))
                }
                Ok(false) => {}
                Err(error) => problems.push(Problem::invalid("topics.regex", pattern, error)),
            }
        }
    }
    problems
}
