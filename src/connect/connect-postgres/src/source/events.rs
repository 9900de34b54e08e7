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
        let string = Arc::new(Schema::new(Type::String));
        let header = |(name, value)| Header {
            name: format!("__debezium.context.{name}"),
            value: Data::new(&string, text(value)),
        };
        let context = [
            ("connectorLogicalName", naming.prefix.as_str()),
            ("taskId", "0"),
            ("connectorName", "postgresql"),
            ("runId", run),
        ];
        let own =
            |name: &str, fields| named(&format!("io.debezium.connector.postgresql.{name}"), fields);
        let common =
            |name: &str, fields| named(&format!("io.debezium.connector.common.{name}"), fields);

        let prefix = optional("prefix", Type::String);
        let message = Field::new(
            "message",
            own(
                "Message",
                vec![
                    prefix.clone(),
                    Field::new("content", binary.schema().or_null()),
                ],
            ),
        );

        let message = vec![
            required("op", Type::String),
            optional("ts_ms", Type::Int64),
            source_field(),
            transaction_field(),
            message,
        ];

        let table = named(
            "event.collection",
            vec![
                required("data_collection", Type::String),
                required("event_count", Type::Int64),
            ],
        );

        let id = required("id", Type::String);
        let time = required("ts_ms", Type::Int64);
        let tables = optional("data_collections", Type::Array(Arc::new(table.or_null())));
        let boundary = vec![
            required("status", Type::String),
            id.clone(),
            optional("event_count", Type::Int64),
            tables,
            time.clone(),
        ];

        let server = common("ServerNameKey", vec![required("serverName", Type::String)]);
        Events {
            prefix: naming.prefix.clone(),
            database: settings.login.database.clone(),
            binary,
            headers: context
                .into_iter()
                .filter(|_| settings.has_context_headers)
                .map(header)
                .collect(),
            messages: Topic::new(
                &format!("{}.message", naming.prefix),
                own("MessageKey", vec![prefix]),
                own("MessageValue", message),
            ),
            transactions: Topic::new(
                &naming.transaction_topic,
                common("TransactionMetadataKey", vec![id]),
                common("TransactionMetadataValue", boundary),
            ),
            heartbeats: Topic::new(
                &naming.heartbeat_topic,
                server,
                common("Heartbeat", vec![time]),
            ),
        }
    }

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

        Record {
            headers,
            ..Record::new(
                table.topic.clone(),
                event.key,
                Data::new(&table.envelope, envelope),
            )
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
        self.messages.record(
            text(prefix),
            vec![
                text("m"),
                Value::Int64(place.now / 1000),
                self.source(place, "", ""),
                transaction,
                message,
            ],
        )
    }

    /// The begin of a transaction, or its end with the number of events of each table.
    pub fn boundary(&self, place: &Place, counts: Option<&BTreeMap<String, i64>>) -> Record {
        let table =
            |(name, count): (&String, &i64)| Value::Struct(vec![text(name), Value::Int64(*count)]);
        let (status, total, tables) = match counts {
            Some(counts) => (
                "END",
                Value::Int64(counts.values().sum()),
                Value::Array(counts.iter().map(table).collect()),
            ),
            None => ("BEGIN", Value::Null, Value::Null),
        };

        let id = place.transaction_id();
        self.transactions.record(
            id.clone(),
            vec![
                text(status),
                id,
                total,
                tables,
                Value::Int64(place.micros / 1000),
            ],
        )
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
