//! The configuration keys of Confluent's and of Aiven's JDBC source. Both classes take all of them.

use milena_connect_api::Key;
use milena_connect_api::KeyType::{Boolean, Int, List, Long, Password, String as Text};

pub const KEYS: &[Key] = &[
    Key::required(
        "connection.url",
        Text,
        "jdbc:postgresql://HOST:PORT/DATABASE or jdbc:mysql://HOST:PORT/DATABASE, with the parameters \
     of the driver.",
    ),
    Key::optional("connection.user", Text, "The user."),
    Key::optional("connection.password", Password, "The password of the user."),
    Key::required(
        "mode",
        Text,
        "How new rows are found. With bulk, each poll reads all rows.",
    )
    .one_of(&[
        "bulk",
        "incrementing",
        "timestamp",
        "timestamp+incrementing",
    ]),
    Key::optional(
        "incrementing.column.name",
        Text,
        "The column whose numbers grow. If empty, the one that the database numbers.",
    ),
    Key::optional(
        "incrementing.column.mapping",
        List,
        "That column for each table, as pattern:column.",
    ),
    Key::optional(
        "incrementing.initial",
        Long,
        "Without an offset, only rows with a greater number are read.",
    ),
    Key::optional(
        "timestamp.column.name",
        List,
        "The columns with the time of a change. The first that is not null counts.",
    ),
    Key::optional(
        "timestamp.columns.mapping",
        List,
        "Those columns for each table, as pattern:[column|column].",
    ),
    Key::optional(
        "timestamp.initial",
        Long,
        "Without an offset, reading starts at these milliseconds since 1970; -1 means now.",
    ),
    Key::optional(
        "timestamp.initial.ms",
        Long,
        "Aiven's name for timestamp.initial.",
    ),
    Key::optional(
        "timestamp.delay.interval.ms",
        Long,
        "How old a timestamp must be before its row is read, so that its transaction has ended.",
    )
    .at_least(0)
    .or("0"),
    Key::optional(
        "validate.non.null",
        Boolean,
        "Refuses a table if the columns that the mode follows allow null.",
    )
    .or("true"),
    Key::optional("table.whitelist", List, "The names of the tables to read."),
    Key::optional(
        "table.blacklist",
        List,
        "The names of the tables to leave out.",
    ),
    Key::optional(
        "table.include.list",
        List,
        "Patterns for the schema.table of the tables to read.",
    ),
    Key::optional(
        "table.exclude.list",
        List,
        "Patterns for the schema.table of the tables to leave out.",
    ),
    Key::optional(
        "table.types",
        List,
        "Any of TABLE, VIEW, PARTITIONED TABLE, MATERIALIZED VIEW and FOREIGN TABLE.",
    )
    .or("TABLE"),
    Key::optional(
        "schema.pattern",
        Text,
        "A LIKE pattern for the schemas of Postgres.",
    ),
    Key::optional(
        "catalog.pattern",
        Text,
        "A LIKE pattern for the databases of MySQL.",
    ),
    Key::optional("query", Text, "A query to read instead of tables."),
    Key::optional(
        "query.masked",
        Password,
        "The same, for a query that must not be shown.",
    ),
    Key::optional("query.suffix", Text, "Text for the end of each query."),
    Key::optional(
        "topic.prefix",
        Text,
        "What precedes the name of a table in that of its topic. For a query, the topic.",
    ),
    Key::optional(
        "poll.interval.ms",
        Int,
        "The pause between two queries of a table.",
    )
    .at_least(0)
    .or("5000"),
    Key::optional(
        "table.poll.interval.ms",
        Long,
        "How often the list of tables is read.",
    )
    .at_least(0)
    .or("60000"),
    Key::optional(
        "batch.max.rows",
        Int,
        "The rows of a batch. It grows until the position changes.",
    )
    .at_least(1)
    .or("1000"),
    Key::optional(
        "numeric.mapping",
        Text,
        "Which NUMERIC columns of Postgres become integers or doubles.",
    )
    .one_of(&[
        "none",
        "precision_only",
        "best_fit",
        "best_fit_eager_double",
    ]),
    Key::optional(
        "numeric.precision.mapping",
        Boolean,
        "The former way to say precision_only.",
    )
    .or("false"),
    Key::optional(
        "timestamp.granularity",
        Text,
        "The type of the field for a timestamp.",
    )
    .one_of(&[
        "connect_logical",
        "micros_long",
        "micros_string",
        "micros_iso_datetime_string",
        "nanos_long",
        "nanos_string",
        "nanos_iso_datetime_string",
    ])
    .or("connect_logical"),
    Key::optional(
        "db.timezone",
        Text,
        "The time zone of timestamps that have none.",
    )
    .or("UTC"),
];

/// The keys that may have only one value, with that value.
pub const UNSUPPORTED: &[(&str, &str)] = &[
    ("date.calendar.system", "PROLEPTIC_GREGORIAN"),
    (
        "jdbc.credentials.provider.class",
        "io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider",
    ),
];
