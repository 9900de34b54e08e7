//! The configuration keys of Confluent's and of Debezium's JDBC sink, and their values. Pure.

use milena_connect_api::KeyType::{Boolean, List, Password, String as Text};
use milena_connect_api::{Config, Key, Problem};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::connection::Login;
use crate::tls;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Flavor {
    Confluent,
    Debezium,
}

const URL: Key = Key::required(
    "connection.url",
    Text,
    "jdbc:postgresql://HOST:PORT/DATABASE, with user, password, currentSchema and sslmode as \
     parameters.",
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
    ("dialect.name", "PostgreSqlDatabaseDialect"),
    ("db.timezone", "UTC"),
    ("timestamp.fields.list", ""),
    (
        "jdbc.credentials.provider.class",
        "io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider",
    ),
];

const DEBEZIUM_UNSUPPORTED: &[(&str, &str)] = &[
    ("use.time.zone", "UTC"),
    ("database.time_zone", "UTC"),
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
        self.choose(
            "io.confluent.connect.jdbc.JdbcSinkConnector",
            "io.debezium.connector.jdbc.JdbcSinkConnector",
        )
    }

    /// Whether `Settings::read` uses `key`, which is not among `keys`.
    pub fn also_reads(self, key: &str, config: &Config) -> bool {
        if let Some(parameter) = key.strip_prefix("connection.") {
            return parameter == "currentSchema" || tls::PARAMETERS.contains(&parameter);
        }
        if key == "table.name.format" {
            return config.get("collection.name.format").is_none();
        }

        // These count as read, since the only value that they may have is what the sink does.
        self.choose(CONFLUENT_UNSUPPORTED, DEBEZIUM_UNSUPPORTED)
            .iter()
            .any(|(name, _)| *name == key)
    }

    pub fn keys(self) -> &'static [Key] {
        self.choose(CONFLUENT_KEYS, DEBEZIUM_KEYS)
    }

    pub fn choose<T>(self, confluent: T, debezium: T) -> T {
        if self == Flavor::Confluent {
            confluent
        } else {
            debezium
        }
    }
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum InsertMode {
    Insert,
    Upsert,
    Update,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum KeyMode {
    None,
    /// The topic, partition and offset of the record.
    Kafka,
    RecordKey,
    RecordValue,
}

pub struct Settings {
    pub flavor: Flavor,
    pub login: Login,
    pub insert_mode: InsertMode,
    pub key_mode: KeyMode,
    pub key_fields: Vec<String>,
    pub table_format: String,
    pub included: Vec<String>,
    pub excluded: Vec<String>,
    pub string_column: String,
    pub deletes: bool,
    pub truncates: bool,
    pub creates_tables: bool,
    pub adds_columns: bool,
    pub keeps_case: bool,
    pub replaces_null: bool,
}

impl Settings {
    pub fn read(flavor: Flavor, config: &Config) -> Result<Settings, Vec<Problem>> {
        let config = &config.clone().with_defaults(flavor.keys());
        let choice = |key| config.get(key).unwrap_or("").to_lowercase();
        let list = |key| {
            config
                .list(key)
                .into_iter()
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };

        let (mode_key, fields_key) = flavor.choose(
            ("pk.mode", "pk.fields"),
            ("primary.key.mode", "primary.key.fields"),
        );
        let insert_mode = match choice("insert.mode").as_str() {
            "upsert" => InsertMode::Upsert,
            "update" => InsertMode::Update,
            _ => InsertMode::Insert,
        };
        let key_mode = match choice(mode_key).as_str() {
            "kafka" => KeyMode::Kafka,
            "record_key" => KeyMode::RecordKey,
            "record_value" => KeyMode::RecordValue,
            _ => KeyMode::None,
        };

        let key_fields = list(fields_key);
        let deletes = config.flag("delete.enabled");
        let included = list(flavor.choose("fields.whitelist", "field.include.list"));
        let excluded = flavor.choose(Vec::new(), list("field.exclude.list"));

        let mut problems = crate::unsupported(
            config,
            flavor.choose(CONFLUENT_UNSUPPORTED, DEBEZIUM_UNSUPPORTED),
        );
        let mut refuse = |key: &str, reason: &str| {
            problems.push(Problem::invalid(key, config.get(key).unwrap_or(""), reason));
        };
        if insert_mode != InsertMode::Insert && key_mode == KeyMode::None {
            refuse(mode_key, "upsert and update need a primary key");
        }
        if deletes && key_mode != KeyMode::RecordKey {
            refuse(mode_key, "delete.enabled=true needs record_key");
        }
        if key_mode == KeyMode::Kafka && ![0, 3].contains(&key_fields.len()) {
            refuse(fields_key, "the mode kafka needs three names or none");
        }
        if !included.is_empty() && !excluded.is_empty() {
            refuse(
                "field.exclude.list",
                "`field.include.list` is already specified",
            );
        }

        let login = match login(flavor, config) {
            Ok(login) => login,
            Err(problem) => {
                problems.extend(problem);
                return Err(problems);
            }
        };

        let format = flavor
            .choose(None, config.get("collection.name.format"))
            .or(config.get("table.name.format"));
        let evolves = choice("schema.evolution") == "basic";
        let settings = Settings {
            flavor,
            login,
            insert_mode,
            key_mode,
            key_fields,
            table_format: format.unwrap_or("${topic}").to_owned(),
            included,
            excluded,
            string_column: config
                .get("string.output.value.column.name")
                .unwrap_or("record_value")
                .to_owned(),
            deletes,
            truncates: flavor.choose(false, config.flag("truncate.enabled")),
            creates_tables: flavor.choose(config.flag("auto.create"), evolves),
            adds_columns: flavor.choose(config.flag("auto.evolve"), evolves),
            keeps_case: flavor.choose(
                choice("quote.sql.identifiers") != "never",
                config.flag("quote.identifiers"),
            ),
            replaces_null: flavor.choose(config.flag("replace.null.with.default"), false),
        };

        if problems.is_empty() {
            Ok(settings)
        } else {
            Err(problems)
        }
    }
}

/// Fails without a problem if the URL is missing, which its key reports.
fn login(flavor: Flavor, config: &Config) -> Result<Login, Option<Problem>> {
    let url = config.get("connection.url").ok_or(None)?;

    // Confluent's sink passes other keys under `connection.` to the driver, where those in the URL
    // win.
    let mut options = String::new();
    for name in ["currentSchema"].into_iter().chain(tls::PARAMETERS) {
        if let Some(value) = config.get(&format!("connection.{name}")) {
            let value = utf8_percent_encode(value, NON_ALPHANUMERIC);
            options += &format!("{name}={value}&");
        }
    }
    let (place, query) = url.split_once('?').unwrap_or((url, ""));
    let url = format!("{place}?{options}{query}");

    let user = config
        .get(flavor.choose("connection.user", "connection.username"))
        .unwrap_or("");
    let password = config
        .0
        .get("connection.password")
        .map_or("", String::as_str);
    super::url::login(&url, user, password)
        .map_err(|reason| Some(Problem::invalid("connection.url", "[hidden]", reason)))
}
