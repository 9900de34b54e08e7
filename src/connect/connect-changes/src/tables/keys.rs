//! The configuration keys of Confluent's, Aiven's and Debezium's JDBC sink.

use milena_connect_api::KeyType::{Boolean, List, Password, String as Text};
use milena_connect_api::{Config, Error, Key, Problem};

/// Whose sink a connector stands for. Aiven's began as a copy of Confluent's.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Flavor {
    Confluent,
    Aiven,
    Debezium,
}

const URL: Key = Key::required(
    "connection.url",
    Text,
    "jdbc:postgresql://HOST:PORT/DATABASE or jdbc:mysql://HOST:PORT/DATABASE, with the parameters \
     of the driver.",
);
const PASSWORD: Key = Key::optional("connection.password", Password, "The password of the user.");
const INSERT_MODE: Key = Key::optional("insert.mode", Text, "The statement for a record.")
    .one_of(&["insert", "upsert", "update"])
    .or("insert");
const DELETES: Key = Key::optional(
    "delete.enabled",
    Boolean,
    "Tombstones and delete events delete their row.",
)
.or("false");

const CONFLUENT_KEYS: &[Key] = &[
    URL,
    Key::optional("connection.user", Text, "The user."),
    PASSWORD,
    INSERT_MODE,
    DELETES,
    Key::optional(
        "table.name.format",
        Text,
        "The table, or schema.table. ${topic} stands for the topic.",
    )
    .or("${topic}"),
    Key::optional("pk.mode", Text, "Where the primary key comes from.")
        .one_of(&["none", "kafka", "record_key", "record_value"])
        .or("none"),
    Key::optional(
        "pk.fields",
        List,
        "The fields of the primary key; all if empty.",
    ),
    Key::optional(
        "fields.whitelist",
        List,
        "The fields of the value to write; all if empty.",
    ),
    Key::optional("auto.create", Boolean, "Creates missing tables.").or("false"),
    Key::optional("auto.evolve", Boolean, "Adds missing columns.").or("false"),
    Key::optional(
        "quote.sql.identifiers",
        Text,
        "With never, names are in lower case.",
    )
    .one_of(&["always", "never"])
    .or("always"),
    Key::optional(
        "replace.null.with.default",
        Boolean,
        "Writes the default of a field instead of null.",
    )
    .or("true"),
    Key::optional(
        "string.output.value.column.name",
        Text,
        "The column for a value that is a string.",
    )
    .or("record_value"),
    Key::optional(
        "db.timezone",
        Text,
        "The time zone of columns that have none.",
    )
    .or("UTC"),
    Key::optional(
        "date.timezone",
        Text,
        "With UTC, db.timezone does not apply to dates.",
    )
    .one_of(&["DB_TIMEZONE", "UTC"])
    .or("DB_TIMEZONE"),
];

/// Aiven's sink has these beside Confluent's.
const AIVEN_KEYS: &[Key] = &[
    INSERT_MODE.one_of(&["insert", "multi", "upsert", "update"]),
    Key::optional(
        "sql.quote.identifiers",
        Boolean,
        "With false, names are in lower case.",
    )
    .or("true"),
    Key::optional(
        "table.name.normalize",
        Boolean,
        "Replaces all but letters and digits in the name of a table with underscores.",
    )
    .or("false"),
    Key::optional(
        "topics.to.tables.mapping",
        List,
        "The tables of single topics, as topic:table.",
    ),
];

const DEBEZIUM_KEYS: &[Key] = &[
    URL,
    Key::optional("connection.username", Text, "The user."),
    PASSWORD,
    INSERT_MODE,
    DELETES,
    Key::optional(
        "truncate.enabled",
        Boolean,
        "Truncate events empty their table.",
    )
    .or("false"),
    Key::optional(
        "collection.name.format",
        Text,
        "The table, or schema.table, with ${topic} and ${source.FIELD}. The default is ${topic}.",
    ),
    Key::optional(
        "primary.key.mode",
        Text,
        "Where the primary key comes from.",
    )
    .one_of(&["none", "kafka", "record_key", "record_value"])
    .or("none"),
    Key::optional(
        "primary.key.fields",
        List,
        "The fields of the primary key; all if empty.",
    ),
    Key::optional(
        "field.include.list",
        List,
        "The fields of the value to write, as field or topic:field.",
    ),
    Key::optional(
        "field.exclude.list",
        List,
        "The fields of the value to leave out, as field or topic:field.",
    ),
    Key::optional(
        "schema.evolution",
        Text,
        "With basic, missing tables and columns are created.",
    )
    .one_of(&["none", "basic"])
    .or("none"),
    Key::optional(
        "quote.identifiers",
        Boolean,
        "With false, names are in lower case.",
    )
    .or("false"),
];

const CONFLUENT_UNSUPPORTED: &[(&str, &str)] = &[
    ("timestamp.fields.list", ""),
    (
        "jdbc.credentials.provider.class",
        "io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider",
    ),
];

const DEBEZIUM_UNSUPPORTED: &[(&str, &str)] = &[
    ("collection.table.format", "${table}"),
    (
        "collection.naming.strategy",
        "io.debezium.sink.naming.DefaultCollectionNamingStrategy",
    ),
    (
        "table.naming.strategy",
        "io.debezium.connector.jdbc.naming.DefaultTableNamingStrategy",
    ),
    (
        "column.naming.strategy",
        "io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy",
    ),
];

impl Flavor {
    pub fn class(self) -> &'static str {
        match self {
            Flavor::Confluent => "io.confluent.connect.jdbc.JdbcSinkConnector",
            Flavor::Aiven => "io.aiven.connect.jdbc.JdbcSinkConnector",
            Flavor::Debezium => "io.debezium.connector.jdbc.JdbcSinkConnector",
        }
    }

    pub fn keys(self) -> Vec<Key> {
        let mut keys = self.choose(CONFLUENT_KEYS, DEBEZIUM_KEYS).to_vec();
        if self == Flavor::Aiven {
            keys.retain(|key| AIVEN_KEYS.iter().all(|own| own.name != key.name));
            keys.extend_from_slice(AIVEN_KEYS);
        }
        keys
    }

    pub fn user_key(self) -> &'static str {
        self.choose("connection.user", "connection.username")
    }

    /// The keys that may have only one value, with that value.
    pub fn unsupported_keys(self) -> &'static [(&'static str, &'static str)] {
        self.choose(CONFLUENT_UNSUPPORTED, DEBEZIUM_UNSUPPORTED)
    }

    /// Whether the settings use `key`, which is not among `keys`.
    pub fn also_reads(self, key: &str, config: &Config) -> bool {
        match key {
            "table.name.format" => config.get("collection.name.format").is_none(),
            "dialect.name" | "date.calendar.system" => self != Flavor::Debezium,
            // These count as read, since the only value that they may have is what the sink does.
            _ => self.unsupported_keys().iter().any(|(name, _)| *name == key),
        }
    }

    /// The keys with which the Java sink would act otherwise, but that a stored connector may have.
    pub fn check_submitted(self, config: &Config) -> Vec<Problem> {
        let mut problems = Vec::new();
        for (key, value) in &config.0 {
            let reason = match (self, key.as_str()) {
                (Flavor::Confluent, "date.calendar.system") if value.trim() == "LEGACY" => {
                    "dates before 1582 are always Gregorian"
                }
                (Flavor::Debezium, "hibernate.agroal.initialSQL") => {
                    "the sink runs no such statement"
                }
                (Flavor::Debezium, key) if key.starts_with("hibernate.connection.") => {
                    "put the parameters of the driver into connection.url"
                }
                _ => continue,
            };
            problems.push(Problem::new(
                key,
                format!("{key} is not supported: {reason}"),
            ));
        }
        problems
    }

    /// The first value is for Confluent's sink and for Aiven's.
    pub fn choose<T>(self, confluent: T, debezium: T) -> T {
        if self == Flavor::Debezium {
            debezium
        } else {
            confluent
        }
    }
}

/// The problems of `keys` that must be empty or have the given value.
pub fn unsupported(config: &Config, keys: &[(&str, &str)]) -> Vec<Problem> {
    config.unsupported(keys)
}

/// The error of a task whose configuration has `problems`.
pub fn invalid(problems: Vec<Problem>) -> Error {
    match problems.into_iter().next() {
        Some(first) => Error::from(first),
        None => Error::Fatal("The configuration is incomplete".to_owned()),
    }
}
