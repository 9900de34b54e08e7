//! Debezium's configuration keys that mean the same for every database.

use crate::tables::keys::unsupported;
use milena_connect_api::KeyType::{Boolean, Int, List, Long, Password, String as Text};
use milena_connect_api::{Config, Key, Problem};

const ADJUSTMENTS: &[&str] = &["none", "avro", "avro_unicode"];

pub const KEYS: &[Key] = &[
    Key::optional("database.password", Password, "The password of the user."),
    Key::optional(
        "database.initial.statements",
        Text,
        "SQL to run after connecting. Write ;; for a semicolon inside a statement.",
    ),
    Key::optional(
        "topic.delimiter",
        Text,
        "What separates the parts of a topic name.",
    )
    .or("."),
    Key::optional(
        "topic.heartbeat.prefix",
        Text,
        "The first part of the name of the heartbeat topic.",
    )
    .or("__debezium-heartbeat"),
    Key::optional(
        "topic.heartbeat.name",
        Text,
        "The whole name of the heartbeat topic.",
    ),
    Key::optional(
        "topic.transaction",
        Text,
        "The last part of the name of the transaction topic.",
    )
    .or("transaction"),
    Key::optional(
        "snapshot.mode.configuration.based.snapshot.data",
        Boolean,
        "Reads the existing rows at each start.",
    )
    .or("false"),
    Key::optional(
        "snapshot.mode.configuration.based.start.stream",
        Boolean,
        "Reads changes.",
    )
    .or("false"),
    Key::optional(
        "snapshot.mode.configuration.based.snapshot.on.data.error",
        Boolean,
        "Takes a snapshot if the log has lost the offset.",
    )
    .or("false"),
    Key::optional(
        "snapshot.include.collection.list",
        List,
        "Patterns of the tables in a snapshot.",
    ),
    Key::optional(
        "snapshot.select.statement.overrides",
        List,
        "Tables whose query is in snapshot.select.statement.overrides.SCHEMA.TABLE.",
    ),
    Key::optional(
        "table.include.list",
        List,
        "Patterns of the tables to read, as schema.table.",
    ),
    Key::optional(
        "table.exclude.list",
        List,
        "Patterns of the tables to leave out.",
    ),
    Key::optional(
        "column.include.list",
        List,
        "Patterns of the columns in a value, as schema.table.column.",
    ),
    Key::optional(
        "column.exclude.list",
        List,
        "Patterns of the columns to leave out of a value.",
    ),
    Key::optional(
        "message.key.columns",
        Text,
        "Keys other than the primary key: table:column,column;table:column.",
    ),
    Key::optional(
        "skipped.operations",
        List,
        "Events to leave out: c, u, d, t, or none.",
    )
    .or("t"),
    Key::optional(
        "skip.messages.without.change",
        Boolean,
        "Leaves out updates that change no included column.",
    )
    .or("false"),
    Key::optional(
        "tombstones.on.delete",
        Boolean,
        "Writes a tombstone after each delete.",
    )
    .or("true"),
    Key::optional(
        "provide.transaction.metadata",
        Boolean,
        "Writes the begin and end of transactions, and numbers their events.",
    )
    .or("false"),
    Key::optional(
        "extended.headers.enabled",
        Boolean,
        "Adds the headers __debezium.context.*.",
    )
    .or("true"),
    Key::optional(
        "heartbeat.interval.ms",
        Long,
        "How often a heartbeat is written; 0 for never.",
    )
    .at_least(0)
    .or("0"),
    Key::optional(
        "heartbeat.action.query",
        Text,
        "SQL to run at each heartbeat.",
    ),
    Key::optional("decimal.handling.mode", Text, "The form of exact numbers.")
        .one_of(&["precise", "double", "string"])
        .or("precise"),
    Key::optional("binary.handling.mode", Text, "The form of bytes.")
        .one_of(&["bytes", "base64", "base64-url-safe", "hex"])
        .or("bytes"),
    Key::optional(
        "event.converting.failure.handling.mode",
        Text,
        "A value that does not fit its field fails the task, or becomes null.",
    )
    .one_of(&["fail", "warn", "skip"])
    .or("warn"),
    Key::optional(
        "schema.name.adjustment.mode",
        Text,
        "How names of schemas are made valid for Avro.",
    )
    .one_of(ADJUSTMENTS)
    .or("none"),
    Key::optional(
        "field.name.adjustment.mode",
        Text,
        "How names of fields are made valid for Avro.",
    )
    .one_of(ADJUSTMENTS)
    .or("none"),
    Key::optional(
        "max.batch.size",
        Int,
        "The number of records after which a batch ends. More than 64 count as 64.",
    )
    .at_least(1)
    .or("2048"),
];

/// Keys that would change the events or the database, each with the value that changes nothing.
const UNSUPPORTED: &[(&str, &str)] = &[
    ("converters", ""),
    ("post.processors", ""),
    ("signal.data.collection", ""),
    ("signal.enabled.channels", "source"),
    ("notification.enabled.channels", "log"),
    ("column.propagate.source.type", ""),
    ("datatype.propagate.source.type", ""),
    ("include.schema.comments", "false"),
    ("snapshot.query.mode", "select_all"),
    ("openlineage.integration.enabled", "false"),
    (
        "transaction.metadata.factory",
        "io.debezium.pipeline.txmetadata.DefaultTransactionMetadataFactory",
    ),
];

/// Whether every source reads `key`, which is not among `KEYS`.
pub fn is_also_read(key: &str, config: &Config) -> bool {
    const OVERRIDES: &str = "snapshot.select.statement.overrides";

    if let Some(rest) = key.strip_prefix(OVERRIDES)
        && let Some(table) = rest.strip_prefix('.')
    {
        return config.list(OVERRIDES).contains(&table);
    }

    key.starts_with("column.mask.with.")
        || key.starts_with("column.truncate.to.")
        || key.starts_with("column.mask.hash.")
        || UNSUPPORTED.iter().any(|(name, _)| *name == key)
}

pub fn refusals(config: &Config) -> Vec<Problem> {
    let mut problems = unsupported(config, UNSUPPORTED);

    // The rest of such a key is a secret salt.
    if !config.under("column.mask.hash.").0.is_empty() {
        problems.push(Problem::new(
            "column.mask.hash",
            "`column.mask.hash.*` is not supported",
        ));
    }

    problems
}

/// What earlier releases have ignored, so that a stored connector must start in spite of it.
pub fn refusals_on_submission(config: &Config) -> Vec<Problem> {
    // With `fail`, Debezium publishes nothing if the lists match more tables than expected.
    let most_tables: i64 = config.parse("guardrail.collections.max").unwrap_or(0);
    if most_tables > 0 {
        config.unsupported(&[("guardrail.collections.limit.action", "warn")])
    } else {
        Vec::new()
    }
}
