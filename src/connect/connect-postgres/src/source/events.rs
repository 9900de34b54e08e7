//! Debezium's records: change events, logical messages, transaction boundaries and heartbeats.
//! Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_connect_api::{Data, Field, Header, Headers, Record, Schema, Type, Value};
use milena_text::date::iso::push_digits;

use super::envelope::{named, optional, required, source_field, text, transaction_field};
use super::pgoutput::Lsn;
use super::settings::Settings;
use super::table::Table;
use super::types::Binary;

/// The release of Debezium whose events these equal.
const VERSION: &str = "3.7.1.Final";
const SOURCE_IN_ENVELOPE: usize = 2;
const SNAPSHOT_IN_SOURCE: usize = 4;

/// Where and when an event happened. Times are microseconds since 1970.
#[derive(Clone, Default, Debug)]
pub struct Place {
    pub lsn: Lsn,
    pub last_commit: Option<Lsn>,
    pub xid: Option<u32>,
    pub micros: i64,
    /// The replication origin of the transaction.
    pub origin: Option<(String, Lsn)>,
    /// When the connector has read the event.
    pub now: i64,
}

impl Place {
    /// The field `source.sequence`: the last commit and this position, as a JSON array of strings.
    fn sequence(&self) -> Value {
        let mut sequence = String::with_capacity(40);
        for (separator, lsn) in [('[', self.last_commit), (',', Some(self.lsn))] {
            sequence.push(separator);
            match lsn {
                Some(lsn) => {
                    sequence.push('"');
                    push_digits(&mut sequence, lsn, 1);
                    sequence.push('"');
                }
                None => sequence.push_str("null"),
            }
        }

        sequence.push(']');
        Value::String(sequence)
    }

    pub fn transaction_id(&self) -> Value {
        Value::String(format!("{}:{}", self.xid.unwrap_or(0), self.lsn))
    }
}

/// What a change event says.
pub struct Event {
    pub operation: &'static str,
    pub key: Data,
    pub before: Value,
    pub after: Value,
    /// The other key of an update that has changed the key, and the fields that `after` lacks.
    pub headers: Vec<Header>,
}

/// A topic whose records have one shape.
struct Topic {
    name: Arc<str>,
    key: Arc<Schema>,
    value: Arc<Schema>,
}

impl Topic {
    fn new(name: &str, key: Schema, value: Schema) -> Topic {
        Topic {
            name: name.into(),
            key: Arc::new(key),
            value: Arc::new(value),
        }
    }

    fn record(&self, key: Value, value: Vec<Value>) -> Record {
        Record::new(
            self.name.clone(),
            Data::new(&self.key, Value::Struct(vec![key])),
            Data::new(&self.value, Value::Struct(value)),
        )
    }
}

fn postgres_struct(name: &str, fields: Vec<Field>) -> Schema {
    named(&format!("io.debezium.connector.postgresql.{name}"), fields)
}

fn common_struct(name: &str, fields: Vec<Field>) -> Schema {
    named(&format!("io.debezium.connector.common.{name}"), fields)
}

fn message_topic(name: &str, binary: Binary) -> Topic {
    let prefix = optional("prefix", Type::String);
    let content = Field::new("content", binary.schema().or_null());
    let message = postgres_struct("Message", vec![prefix.clone(), content]);
    let fields = vec![
        required("op", Type::String),
        optional("ts_ms", Type::Int64),
        source_field(),
        transaction_field(),
        Field::new("message", message),
    ];

    let key = postgres_struct("MessageKey", vec![prefix]);
    Topic::new(name, key, postgres_struct("MessageValue", fields))
}

fn transaction_topic(name: &str) -> Topic {
    let table = named(
        "event.collection",
        vec![
            required("data_collection", Type::String),
            required("event_count", Type::Int64),
        ],
    );
    let id = required("id", Type::String);
    let fields = vec![
        required("status", Type::String),
        id.clone(),
        optional("event_count", Type::Int64),
        optional("data_collections", Type::Array(Arc::new(table.or_null()))),
        required("ts_ms", Type::Int64),
    ];

    let key = common_struct("TransactionMetadataKey", vec![id]);
    Topic::new(name, key, common_struct("TransactionMetadataValue", fields))
}

fn heartbeat_topic(name: &str) -> Topic {
    let key = common_struct("ServerNameKey", vec![required("serverName", Type::String)]);
    let value = common_struct("Heartbeat", vec![required("ts_ms", Type::Int64)]);
    Topic::new(name, key, value)
}

pub struct Events {
    prefix: String,
    database: String,
    binary: Binary,
    headers: Headers,
    messages: Topic,
    transactions: Topic,
    heartbeats: Topic,
}

impl Events {
    /// `run` tells the events of this run of the task from others.
    pub fn new(settings: &Settings, run: &str) -> Events {
        let naming = &settings.naming;
        let binary = settings.modes.binary;

        let mut headers = Vec::new();
        if settings.has_context_headers {
            let string = Arc::new(Schema::new(Type::String));
            let context = [
                ("connectorLogicalName", naming.prefix.as_str()),
                ("taskId", "0"),
                ("connectorName", "postgresql"),
                ("runId", run),
            ];
            for (name, value) in context {
                headers.push(Header {
                    name: format!("__debezium.context.{name}"),
                    value: Data::new(&string, text(value)),
                });
            }
        }

        Events {
            prefix: naming.prefix.clone(),
            database: settings.login.database.clone(),
            binary,
            headers: headers.into_iter().collect(),
            messages: message_topic(&format!("{}.message", naming.prefix), binary),
            transactions: transaction_topic(&naming.transaction_topic),
            heartbeats: heartbeat_topic(&naming.heartbeat_topic),
        }
    }

    /// The values of the fields of `envelope::source_field`, in their order.
    fn source(&self, place: &Place, schema: &str, table: &str) -> Value {
        let origin = place.origin.as_ref();
        Value::Struct(vec![
            text(VERSION),
            text("postgresql"),
            text(&self.prefix),
            Value::Int64(place.micros / 1000),
            Value::Null,
            text(&self.database),
            place.sequence(),
            Value::Int64(place.micros),
            Value::Int64(place.micros.saturating_mul(1000)),
            text(schema),
            text(table),
            place
                .xid
                .map_or(Value::Null, |xid| Value::Int64(xid.into())),
            Value::Int64(place.lsn),
            Value::Null,
            origin.map_or(Value::Null, |(name, _)| text(name)),
            origin.map_or(Value::Null, |(_, lsn)| Value::Int64(*lsn)),
        ])
    }

    pub fn change(&self, table: &Table, event: Event, place: &Place, transaction: Value) -> Record {
        let envelope = Value::Struct(vec![
            event.before,
            event.after,
            self.source(place, &table.definition.schema, &table.definition.name),
            transaction,
            text(event.operation),
            Value::Int64(place.now / 1000),
            Value::Int64(place.now),
            Value::Int64(place.now.saturating_mul(1000)),
        ]);

        let headers = if event.headers.is_empty() {
            self.headers.clone()
        } else {
            event
                .headers
                .into_iter()
                .chain(self.headers.iter().cloned())
                .collect()
        };

        let value = Data::new(&table.envelope, envelope);
        Record {
            headers,
            ..Record::new(table.topic.clone(), event.key, value)
        }
    }

    pub fn message(
        &self,
        prefix: &str,
        content: &[u8],
        place: &Place,
        transaction: Value,
    ) -> Record {
        let message = Value::Struct(vec![text(prefix), self.binary.value(content.to_vec())]);
        let fields = vec![
            text("m"),
            Value::Int64(place.now / 1000),
            self.source(place, "", ""),
            transaction,
            message,
        ];
        self.messages.record(text(prefix), fields)
    }

    /// The begin of a transaction, or its end with the number of events of each table.
    pub fn boundary(&self, place: &Place, counts: Option<&BTreeMap<String, i64>>) -> Record {
        let id = place.transaction_id();
        let time = Value::Int64(place.micros / 1000);
        let Some(counts) = counts else {
            let fields = vec![text("BEGIN"), id.clone(), Value::Null, Value::Null, time];
            return self.transactions.record(id, fields);
        };

        let total = Value::Int64(counts.values().sum());
        let tables = counts
            .iter()
            .map(|(name, count)| Value::Struct(vec![text(name), Value::Int64(*count)]))
            .collect();
        let fields = vec![text("END"), id.clone(), total, Value::Array(tables), time];
        self.transactions.record(id, fields)
    }

    pub fn heartbeat(&self, now: i64) -> Record {
        self.heartbeats
            .record(text(&self.prefix), vec![Value::Int64(now / 1000)])
    }
}

/// Sets `source.snapshot` of a change event.
pub fn mark_snapshot(record: &mut Record, mark: &str) {
    if let Value::Struct(envelope) = &mut record.value.value
        && let Value::Struct(source) = &mut envelope[SOURCE_IN_ENVELOPE]
    {
        source[SNAPSHOT_IN_SOURCE] = text(mark);
    }
}
