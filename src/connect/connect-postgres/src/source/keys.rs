//! The configuration keys of the source, which are Debezium's.

use milena_connect_api::KeyType::{Boolean, Int, List, Long, Password, String as Text};
use milena_connect_api::{Config, Key, Problem};

const ADJUSTMENTS: &[&str] = &["none", "avro", "avro_unicode"];

pub const KEYS: &[Key] = &[
    Key::required("database.hostname", Text, "The host of Postgres."),
    Key::optional("database.port", Int, "The port of Postgres.").or("5432"),
    Key::required(
        "database.user",
        Text,
        "A user with the REPLICATION attribute.",
    ),
    Key::optional("database.password", Password, "The password of the user."),
    Key::required(
        "database.dbname",
        Text,
        "The database whose changes are read.",
    ),
    Key::optional(
        "database.sslmode",
        Text,
        "disable, allow, prefer, require, verify-ca or verify-full. The default is prefer.",
    ),
    Key::optional(
        "database.sslrootcert",
        Text,
        "The file with the CAs for verify-ca and verify-full. The default is those of the system.",
    ),
    Key::optional(
        "database.sslcert",
        Text,
        "The file with the certificate of the client.",
    ),
    Key::optional(
        "database.sslkey",
        Text,
        "The file with the key of the client: PEM, DER, or PKCS12 or JKS with the certificate.",
    ),
    Key::optional(
        "database.sslpassword",
        Password,
        "The password of that key.",
    ),
    Key::optional(
        "database.query.timeout.ms",
        Long,
        "How long Postgres may be silent during a query; 0 for a day.",
    )
    .at_least(0)
    .or("600000"),
    Key::optional(
        "database.initial.statements",
        Text,
        "SQL to run after connecting. Write ;; for a semicolon inside a statement.",
    ),
    Key::required(
        "topic.prefix",
        Text,
        "The first part of all topic names, and the name under which the offset is stored.",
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
        "plugin.name",
        Text,
        "The slot uses pgoutput with either value.",
    )
    .one_of(&["decoderbufs", "pgoutput"])
    .or("decoderbufs"),
    Key::optional(
        "slot.name",
        Text,
        "The replication slot. It is created if it is missing.",
    )
    .or("debezium"),
    Key::optional(
        "slot.failover",
        Boolean,
        "Creates the slot as a failover slot, from Postgres 17 on.",
    )
    .or("false"),
    Key::optional(
        "publication.name",
        Text,
        "The publication that names the tables.",
    )
    .or("dbz_publication"),
    Key::optional(
        "publication.autocreate.mode",
        Text,
        "The tables of a publication that the connector creates.",
    )
    .one_of(&["all_tables", "filtered", "no_tables", "disabled"])
    .or("all_tables"),
    Key::optional(
        "publish.via.partition.root",
        Boolean,
        "A new publication reports partitions under their root table.",
    )
    .or("false"),
    Key::optional(
        "replica.identity.autoset.values",
        List,
        "Replica identities to set at the start: table:DEFAULT, FULL, NOTHING or INDEX name.",
    ),
    Key::optional(
        "lsn.flush.mode",
        Text,
        "With manual, the connector never advances the slot.",
    )
    .one_of(&["connector", "connector_and_driver", "manual"])
    .or("connector"),
    Key::optional(
        "status.update.interval.ms",
        Long,
        "How often the slot advances while there are no events.",
    )
    .at_least(1)
    .or("10000"),
    Key::optional(
        "internal.log.position.check.enable",
        Boolean,
        "Fails if the slot no longer has the stored offset.",
    )
    .or("true"),
    Key::optional("snapshot.mode", Text, "When the existing rows are read.")
        .one_of(&[
            "initial",
            "always",
            "initial_only",
            "no_data",
            "never",
            "when_needed",
            "configuration_based",
        ])
        .or("initial"),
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
        "Takes a snapshot if the slot has lost the offset.",
    )
    .or("false"),
    Key::optional(
        "snapshot.locking.mode",
        Text,
        "With shared, a snapshot blocks schema changes of all its tables from its start.",
    )
    .one_of(&["none", "shared"])
    .or("none"),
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
        "schema.include.list",
        List,
        "Patterns of the schemas to read.",
    ),
    Key::optional(
        "schema.exclude.list",
        List,
        "Patterns of the schemas to leave out.",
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
        "message.prefix.include.list",
        List,
        "Patterns of the prefixes of logical messages to read.",
    ),
    Key::optional(
        "message.prefix.exclude.list",
        List,
        "Patterns of the prefixes of logical messages to leave out.",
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
    Key::optional(
        "decimal.handling.mode",
        Text,
        "The form of numeric and money.",
    )
    .one_of(&["precise", "double", "string"])
    .or("precise"),
    Key::optional(
        "money.fraction.digits",
        Int,
        "The decimal places of money in the mode precise.",
    )
    .at_least(0)
    .or("2"),
    Key::optional(
        "time.precision.mode",
        Text,
        "The form of date, time and timestamp.",
    )
    .one_of(&[
        "adaptive",
        "adaptive_time_microseconds",
        "connect",
        "isostring",
        "microseconds",
        "nanoseconds",
    ])
    .or("adaptive"),
    Key::optional("binary.handling.mode", Text, "The form of bytea.")
        .one_of(&["bytes", "base64", "base64-url-safe", "hex"])
        .or("bytes"),
    Key::optional("interval.handling.mode", Text, "The form of interval.")
        .one_of(&["numeric", "string"])
        .or("numeric"),
    Key::optional("hstore.handling.mode", Text, "The form of hstore.")
        .one_of(&["json", "map"])
        .or("json"),
    Key::optional(
        "include.unknown.datatypes",
        Boolean,
        "Writes the text of other types as binary, instead of leaving the column out.",
    )
    .or("false"),
    Key::optional(
        "unavailable.value.placeholder",
        Text,
        "Stands for a large value that an update has not changed.",
    )
    .or(crate::unavailable::PLACEHOLDER),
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
    ("slot.drop.on.stop", "false"),
    ("slot.stream.params", ""),
    ("flush.lsn.source", "true"),
    ("xmin.fetch.interval.ms", "0"),
    ("snapshot.query.mode", "select_all"),
    ("openlineage.integration.enabled", "false"),
    (
        "topic.naming.strategy",
        "io.debezium.schema.SchemaTopicNamingStrategy",
    ),
    (
        "sourceinfo.struct.maker",
        "io.debezium.connector.postgresql.PostgresSourceInfoStructMaker",
    ),
    (
        "transaction.metadata.factory",
        "io.debezium.pipeline.txmetadata.DefaultTransactionMetadataFactory",
    ),
];

/// Keys of Debezium 1. Ignoring one could publish tables or columns that were meant to be left out.
const RENAMED: &[(&str, &str)] = &[
    ("schema.whitelist", "schema.include.list"),
    ("schema.blacklist", "schema.exclude.list"),
    ("table.whitelist", "table.include.list"),
    ("table.blacklist", "table.exclude.list"),
    ("column.whitelist", "column.include.list"),
    ("column.blacklist", "column.exclude.list"),
    ("sanitize.field.names", "field.name.adjustment.mode"),
    ("toasted.value.placeholder", "unavailable.value.placeholder"),
    ("truncate.handling.mode", "skipped.operations"),
];

/// Whether the source reads `key`, which is not among `KEYS`.
pub fn is_also_read(key: &str, config: &Config) -> bool {
    const OVERRIDES: &str = "snapshot.select.statement.overrides";

    let parameter = key
        .strip_prefix("database.")
        .or(key.strip_prefix("driver."));
    if let Some(name) = parameter {
        return crate::tls::PARAMETERS.contains(&name);
    }

    if let Some(rest) = key.strip_prefix(OVERRIDES)
        && let Some(table) = rest.strip_prefix('.')
    {
        return config.list(OVERRIDES).contains(&table);
    }

    key.starts_with("column.mask.with.")
        || key.starts_with("column.truncate.to.")
        || key.starts_with("column.mask.hash.")
        || RENAMED.iter().any(|(old, _)| *old == key)
        || UNSUPPORTED.iter().any(|(name, _)| *name == key)
}

pub fn refusals(config: &Config) -> Vec<Problem> {
    let mut problems = crate::unsupported(config, UNSUPPORTED);
    for (old, new) in RENAMED.iter().filter(|(old, _)| config.get(old).is_some()) {
        problems.push(Problem::new(
            *new,
            format!("`{old}` is a key of Debezium 1; use `{new}`"),
        ));
    }

    // The rest of such a key is a secret salt.
    if !config.under("column.mask.hash.").0.is_empty() {
        problems.push(Problem::new(
            "column.mask.hash",
            "`column.mask.hash.*` is not supported",
        ));
    }

    problems
}
