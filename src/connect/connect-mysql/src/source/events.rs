//! What the records from MySQL have beyond those of every database: their source, and schema
//! changes. Pure.

use std::sync::Arc;

use milena_connect_api::{Field, Record, Schema, Type, Value};
use milena_connect_changes::envelope::{self, named, optional, required, text};
use milena_connect_changes::events::{self as common, Topic};
use milena_connect_changes::marks::mark_source;

use super::settings::Settings;

const CONNECTOR: &str = "mysql";

/// Where and when an event happened. Times are microseconds since 1970.
#[derive(Clone, Default, Debug)]
pub struct Place {
    pub is_snapshot: bool,
    /// 0 in a snapshot.
    pub server_id: u32,
    pub gtid: Option<String>,
    pub file: String,
    pub position: u32,
    /// The number of the row within its event of the log.
    pub row: i32,
    pub thread: Option<u32>,
    pub query: Option<String>,
    pub micros: i64,
    /// When the connector has read the event.
    pub now: i64,
}

pub fn source_field() -> Field {
    let own = vec![
        optional("table", Type::String),
        required("server_id", Type::Int64),
        optional("gtid", Type::String),
        required("file", Type::String),
        required("pos", Type::Int64),
        required("row", Type::Int32),
        optional("thread", Type::Int64),
        optional("query", Type::String),
    ];
    envelope::source_field(CONNECTOR, own)
}

pub struct Events {
    pub common: common::Events,
    schema_changes: Topic,
}

impl Events {
    /// `run` tells the events of this run of the task from others.
    pub fn new(settings: &Settings, run: &str) -> Events {
        Events {
            common: common::Events::new(&settings.capture, CONNECTOR, run),
            schema_changes: schema_change_topic(&settings.capture.naming.prefix),
        }
    }

    /// The values of the fields of `source_field`, in their order.
    pub fn source(&self, place: &Place, database: &str, table: Option<&str>) -> Value {
        let own = [
            table.map_or(Value::Null, text),
            Value::Int64(place.server_id.into()),
            place.gtid.as_deref().map_or(Value::Null, text),
            text(&place.file),
            Value::Int64(place.position.into()),
            Value::Int32(place.row),
            place
                .thread
                .map_or(Value::Null, |thread| Value::Int64(thread.into())),
            place.query.as_deref().map_or(Value::Null, text),
        ];
        self.common.source(database, place.micros, Value::Null, own)
    }

    pub fn schema_change(
        &self,
        database: &str,
        table: Option<&str>,
        sql: &str,
        place: &Place,
    ) -> Record {
        let mut source = self.source(place, database, table);
        if place.is_snapshot {
            mark_source(&mut source, "true");
        }

        let fields = vec![
            source,
            Value::Int64(place.now / 1000),
            text(database),
            Value::Null,
            text(sql),
            Value::Array(Vec::new()),
        ];
        Record {
            partition: Some(0),
            headers: self.common.headers.clone(),
            ..self.schema_changes.record(text(database), fields)
        }
    }
}

/// The list `tableChanges` is always empty. Its schema is Debezium's all the same, so that a
/// registry takes it as the same subject.
fn schema_change_topic(name: &str) -> Topic {
    let list = |items: Schema| Type::Array(Arc::new(items));
    let strings = || list(Schema::new(Type::String));

    let column = vec![
        required("name", Type::String),
        required("jdbcType", Type::Int32),
        optional("nativeType", Type::Int32),
        required("typeName", Type::String),
        optional("typeExpression", Type::String),
        optional("charsetName", Type::String),
        optional("length", Type::Int32),
        optional("scale", Type::Int32),
        required("position", Type::Int32),
        optional("optional", Type::Boolean),
        optional("autoIncremented", Type::Boolean),
        optional("generated", Type::Boolean),
        optional("comment", Type::String),
        optional("defaultValueExpression", Type::String),
        optional("enumValues", strings()),
    ];
    let table = vec![
        optional("defaultCharsetName", Type::String),
        optional("primaryKeyColumnNames", strings()),
        required(
            "columns",
            list(named("io.debezium.connector.schema.Column", column)),
        ),
        optional("comment", Type::String),
    ];
    let change = vec![
        required("type", Type::String),
        required("id", Type::String),
        Field::new(
            "table",
            named("io.debezium.connector.schema.Table", table).or_null(),
        ),
    ];
    let value = vec![
        source_field(),
        required("ts_ms", Type::Int64),
        optional("databaseName", Type::String),
        optional("schemaName", Type::String),
        optional("ddl", Type::String),
        required(
            "tableChanges",
            list(named("io.debezium.connector.schema.Change", change)),
        ),
    ];

    let key = vec![required("databaseName", Type::String)];
    Topic::new(
        name,
        named("io.debezium.connector.mysql.SchemaChangeKey", key),
        named("io.debezium.connector.mysql.SchemaChangeValue", value),
    )
}
