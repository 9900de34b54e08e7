//! Statements as the parser reads them.

use super::{Expr, Name, Query};
use crate::{Position, SqlType, Value};

/// A statement of ksqlDB.
#[derive(Clone, Debug, PartialEq)]
#[expect(
    missing_docs,
    reason = "the syntax on each variant explains its fields"
)]
pub enum Statement {
    /// `SELECT …`
    Query(Box<Query>),
    /// `CREATE [OR REPLACE] [SOURCE] STREAM|TABLE [IF NOT EXISTS] name [(columns)] [WITH (…)]`
    CreateSource(CreateSource),
    /// `CREATE [OR REPLACE] STREAM|TABLE [IF NOT EXISTS] name [WITH (…)] AS query`
    CreateAs(CreateAs),
    /// `INSERT INTO target [WITH (…)] query`
    InsertInto {
        target: Name,
        properties: Properties,
        query: Box<Query>,
    },
    /// `INSERT INTO target [(columns)] VALUES (values)`
    InsertValues(Row),
    /// `DROP STREAM|TABLE [IF EXISTS] name [DELETE TOPIC]`
    DropSource {
        kind: SourceKind,
        name: Name,
        if_exists: bool,
        delete_topic: bool,
    },
    /// `ALTER STREAM|TABLE name ADD [COLUMN] name type, …`
    AlterSource {
        kind: SourceKind,
        name: Name,
        columns: Vec<ColumnDefinition>,
    },
    /// `CREATE SOURCE|SINK CONNECTOR [IF NOT EXISTS] name WITH (…)`
    CreateConnector {
        kind: ConnectorKind,
        name: Name,
        if_not_exists: bool,
        properties: Properties,
    },
    /// `DROP CONNECTOR [IF EXISTS] name`
    DropConnector { name: Name, if_exists: bool },
    /// `CREATE TYPE [IF NOT EXISTS] name AS type`
    CreateType {
        name: Name,
        ty: SqlType,
        if_not_exists: bool,
    },
    /// `DROP TYPE [IF EXISTS] name`
    DropType { name: Name, if_exists: bool },
    /// `SHOW …` or `LIST …`
    Show(Show),
    /// `DESCRIBE name [EXTENDED]`
    Describe { name: Name, extended: bool },
    /// `DESCRIBE STREAMS|TABLES [EXTENDED]`
    DescribeAll { kind: SourceKind, extended: bool },
    /// `DESCRIBE FUNCTION name`
    DescribeFunction(Name),
    /// `DESCRIBE CONNECTOR name`
    DescribeConnector(Name),
    /// `EXPLAIN statement`, with the text of the inner statement.
    Explain {
        statement: Box<Statement>,
        text: String,
    },
    /// `EXPLAIN query_id`
    ExplainQuery(Name),
    /// `PRINT topic [FROM BEGINNING] [INTERVAL|SAMPLE n] [LIMIT n]`; the topic keeps its case.
    Print {
        topic: String,
        from_beginning: bool,
        interval: Option<u64>,
        limit: Option<u64>,
    },
    /// `TERMINATE query_id`, or `TERMINATE ALL` for `None`.
    Terminate(Option<Name>),
    /// `PAUSE query_id`, or `PAUSE ALL` for `None`.
    Pause(Option<Name>),
    /// `RESUME query_id`, or `RESUME ALL` for `None`.
    Resume(Option<Name>),
    /// `SET 'name' = 'value'`
    Set { name: String, value: String },
    /// `UNSET 'name'`
    Unset { name: String },
    /// `ALTER SYSTEM 'name' = 'value'`
    AlterSystem { name: String, value: String },
    /// `DEFINE name = 'value'`; the name keeps its case.
    Define { name: String, value: String },
    /// `UNDEFINE name`
    Undefine { name: String },
    /// `ASSERT [NOT EXISTS] TOPIC topic [WITH (…)] [TIMEOUT n unit]`
    AssertTopic {
        exists: bool,
        topic: String,
        properties: Properties,
        timeout_ms: Option<i64>,
    },
    /// `ASSERT [NOT EXISTS] SCHEMA [SUBJECT subject] [ID id] [TIMEOUT n unit]`; it has a subject,
    /// an id or both.
    AssertSchema {
        exists: bool,
        subject: Option<String>,
        id: Option<i32>,
        timeout_ms: Option<i64>,
    },
    /// `ASSERT VALUES target [(columns)] VALUES (values)`, in test files.
    AssertValues(Row),
    /// `ASSERT NULL VALUES target [(columns)] KEY (values)`, in test files.
    AssertTombstone(Row),
    /// `ASSERT STREAM|TABLE name [(columns)] [WITH (…)]`, in test files.
    AssertSource(CreateSource),
    /// `RUN SCRIPT 'path'`
    RunScript(String),
}

/// What a name in the catalogue stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceKind {
    /// `STREAM`
    Stream,
    /// `TABLE`
    Table,
}

/// The direction of a connector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectorKind {
    /// `SOURCE`
    Source,
    /// `SINK`
    Sink,
}

/// What `SHOW` lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(
    missing_docs,
    reason = "the syntax on each variant explains its fields"
)]
pub enum Show {
    /// `STREAMS|TABLES [EXTENDED]`
    Sources { kind: SourceKind, extended: bool },
    /// `[ALL] TOPICS [EXTENDED]`
    Topics { all: bool, extended: bool },
    /// `QUERIES [EXTENDED]`
    Queries { extended: bool },
    /// `[SOURCE|SINK] CONNECTORS`
    Connectors(Option<ConnectorKind>),
    /// `CONNECTOR PLUGINS`
    ConnectorPlugins,
    /// `FUNCTIONS`
    Functions,
    /// `TYPES`
    Types,
    /// `VARIABLES`
    Variables,
    /// `PROPERTIES`
    Properties,
}

/// A stream or table over a topic.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateSource {
    /// Stream or table.
    pub kind: SourceKind,
    /// Its name.
    pub name: Name,
    /// `OR REPLACE`
    pub or_replace: bool,
    /// `IF NOT EXISTS`
    pub if_not_exists: bool,
    /// `SOURCE`
    pub read_only: bool,
    /// Empty if the columns come from the registry. Their names differ.
    pub columns: Vec<ColumnDefinition>,
    /// `WITH`
    pub properties: Properties,
}

/// A stream or table that a query fills.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateAs {
    /// Stream or table.
    pub kind: SourceKind,
    /// Its name.
    pub name: Name,
    /// `OR REPLACE`
    pub or_replace: bool,
    /// `IF NOT EXISTS`
    pub if_not_exists: bool,
    /// `WITH`
    pub properties: Properties,
    /// `AS`
    pub query: Box<Query>,
}

/// A declared column.
#[derive(Clone, Debug, PartialEq)]
pub struct ColumnDefinition {
    /// Its name.
    pub name: Name,
    /// Its type; the names of `CREATE TYPE` are resolved.
    pub ty: SqlType,
    /// The part of the record that holds it.
    pub role: ColumnRole,
}

/// The part of a record that holds a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ColumnRole {
    /// The value.
    Value,
    /// `KEY`
    Key,
    /// `PRIMARY KEY`
    PrimaryKey,
    /// `HEADERS`
    Headers,
    /// `HEADER('key')`
    Header(String),
}

/// The values of one record.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// The stream or table.
    pub target: Name,
    /// Empty for all columns; otherwise as many as `values`.
    pub columns: Vec<Name>,
    /// The values.
    pub values: Vec<Expr>,
}

/// The entries of `WITH (…)` in their order. Their names differ.
pub type Properties = Vec<Property>;

/// `name = literal`
#[derive(Clone, Debug, PartialEq)]
pub struct Property {
    /// In upper case, unless it was quoted or a string.
    pub name: String,
    /// NULL, a boolean, a number or a string.
    pub value: Value,
    /// Where the name stands.
    pub at: Position,
}
