//! The keys that every connector has.

use milena_connect_api::KeyType::{Boolean, Class, Int, List, Long, Short, String as Text};
use milena_connect_api::{Config, Key, Open, Plugin};

pub(crate) const DEAD_LETTERS: &str = "errors.deadletterqueue.topic.name";
pub(crate) const OFFSETS_TOPIC: &str = "offsets.storage.topic";

/// A key and its group in a form.
type Grouped = (&'static str, Key);

const COMMON: &[Grouped] = &[
    (
        "Common",
        Key::required(
            "name",
            Text,
            "The name of the connector, unique in the cluster.",
        ),
    ),
    (
        "Common",
        Key::required(
            "connector.class",
            Text,
            "The class of the connector, or the part after its last dot.",
        ),
    ),
    (
        "Common",
        Key::optional("tasks.max", Int, "The most tasks of the connector.")
            .at_least(1)
            .or("1"),
    ),
    (
        "Common",
        Key::optional(
            "key.converter",
            Class,
            "The format of keys in Kafka. The default is the worker's.",
        ),
    ),
    (
        "Common",
        Key::optional(
            "value.converter",
            Class,
            "The format of values in Kafka. The default is the worker's.",
        ),
    ),
    (
        "Common",
        Key::optional(
            "header.converter",
            Class,
            "The format of headers in Kafka. The default is the worker's.",
        ),
    ),
    (
        "Transforms",
        Key::optional(
            "transforms",
            List,
            "The names of the transforms, in their order.",
        )
        .or(""),
    ),
    (
        "Predicates",
        Key::optional(
            "predicates",
            List,
            "The names of the predicates that transforms use.",
        )
        .or(""),
    ),
    (
        "Error Handling",
        Key::optional(
            "errors.retry.timeout",
            Long,
            "How long a converter is tried again before the task is opened again, in \
             milliseconds. -1: without limit.",
        )
        .at_least(-1)
        .or("0"),
    ),
    (
        "Error Handling",
        Key::optional(
            "errors.retry.delay.max.ms",
            Long,
            "The longest wait between two attempts.",
        )
        .at_least(0)
        .or("60000"),
    ),
    (
        "Error Handling",
        Key::optional(
            "errors.tolerance",
            Text,
            "With all, an unusable record is skipped. With none, the task fails.",
        )
        .one_of(&["none", "all"])
        .or("none"),
    ),
    (
        "Error Handling",
        Key::optional(
            "errors.log.enable",
            Boolean,
            "Whether each skipped record is logged.",
        )
        .or("false"),
    ),
    (
        "Error Handling",
        Key::optional(
            "errors.log.include.messages",
            Boolean,
            "Whether the log of a source shows the key and value of a skipped record.",
        )
        .or("false"),
    ),
];

const SOURCE: &[Grouped] = &[
    (
        "Topic Creation",
        Key::optional(
            "topic.creation.groups",
            List,
            "The groups of topics with settings of their own.",
        )
        .or(""),
    ),
    (
        "Exactly Once Support",
        Key::optional(
            "exactly.once.support",
            Text,
            "With required, the connector is refused unless it writes exactly once.",
        )
        .one_of(&["requested", "required"])
        .or("requested"),
    ),
    (
        "Exactly Once Support",
        Key::optional(
            "transaction.boundary",
            Text,
            "Whether to commit soon after each poll, or at an interval.",
        )
        .one_of(&["poll", "interval"])
        .or("poll"),
    ),
    (
        "Exactly Once Support",
        Key::optional(
            "transaction.boundary.interval.ms",
            Int,
            "The interval. The default is the worker's offset.flush.interval.ms.",
        )
        .at_least(0),
    ),
    (
        "offsets.topic",
        Key::optional(
            OFFSETS_TOPIC,
            Text,
            "A further topic for the offsets, which takes precedence over the worker's.",
        ),
    ),
];

const SINK: &[Grouped] = &[
    (
        "Common",
        Key::optional("topics", List, "The topics to read.").or(""),
    ),
    (
        "Common",
        Key::optional(
            "topics.regex",
            Text,
            "A regular expression for the topics to read.",
        )
        .or(""),
    ),
    (
        "Error Handling",
        Key::optional(DEAD_LETTERS, Text, "The topic for unusable records.").or(""),
    ),
    (
        "Error Handling",
        Key::optional(
            "errors.deadletterqueue.topic.replication.factor",
            Short,
            "The replication factor of that topic. The default is that of the brokers' offsets \
             topic.",
        )
        .at_least(-1),
    ),
    (
        "Error Handling",
        Key::optional(
            "errors.deadletterqueue.context.headers.enable",
            Boolean,
            "Whether headers say where a record was read and why it is unusable.",
        )
        .or("false"),
    ),
];

/// The keys that a connector has besides its own.
pub(crate) fn common_keys(plugin: &Plugin) -> impl Iterator<Item = &'static Grouped> {
    let of_kind = if matches!(plugin.open, Open::Source(_)) {
        SOURCE
    } else {
        SINK
    };
    let is_redefined = |key: &Key| plugin.keys.iter().any(|own| own.name == key.name);
    COMMON
        .iter()
        .chain(of_kind)
        .filter(move |(_, key)| !is_redefined(key))
}

pub(crate) fn all_keys(plugin: &Plugin) -> Vec<Key> {
    common_keys(plugin)
        .map(|(_, key)| key)
        .chain(&plugin.keys)
        .cloned()
        .collect()
}

pub(crate) fn with_defaults(plugin: &Plugin, config: Config) -> Config {
    config.with_defaults(&all_keys(plugin))
}
