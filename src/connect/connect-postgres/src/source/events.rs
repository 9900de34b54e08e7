//! What the records from Postgres have beyond those of every database: their source, and logical
//! messages. Pure.

use milena_connect_api::{Field, Record, Schema, Type, Value};
use milena_connect_changes::envelope::{named, optional, required, text, transaction_field};
use milena_connect_changes::events::{self as common, Event, Topic};
use milena_text::date::iso::push_digits;

use super::envelope::{CONNECTOR, source_field};
use super::pgoutput::Lsn;
use super::settings::Settings;
use super::table::Table;
use super::types::Binary;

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

    pub fn transaction_id(&self) -> String {
        format!("{}:{}", self.xid.unwrap_or(0), self.lsn)
    }
}

fn postgres_struct(name: &str, fields: Vec<Field>) -> Schema {
    named(&format!("io.debezium.connector.postgresql.{name}"), fields)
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

pub struct Events {
    pub common: common::Events,
    database: String,
    binary: Binary,
    messages: Topic,
}

impl Events {
    /// `run` tells the events of this run of the task from others.
    pub fn new(settings: &Settings, run: &str) -> Events {
        let binary = settings.modes.binary;
        let messages = format!("{}.message", settings.capture.naming.prefix);

        Events {
            common: common::Events::new(&settings.capture, CONNECTOR, run),
            database: settings.login.database.clone(),
            binary,
            messages: message_topic(&messages, binary),
        }
    }

    /// The values of the fields of `envelope::source_field`, in their order.
    fn source(&self, place: &Place, schema: &str, table: &str) -> Value {
        let origin = place.origin.as_ref();
        let own = [
            text(schema),
            text(table),
            place
                .xid
                .map_or(Value::Null, |xid| Value::Int64(xid.into())),
            Value::Int64(place.lsn),
            Value::Null,
            origin.map_or(Value::Null, |(name, _)| text(name)),
            origin.map_or(Value::Null, |(_, lsn)| Value::Int64(*lsn)),
        ];
        self.common
            .source(&self.database, place.micros, place.sequence(), own)
    }

    pub fn change(&self, table: &Table, event: Event, place: &Place, transaction: Value) -> Record {
        let source = self.source(place, &table.definition.schema, &table.definition.name);
        self.common
            .change(&table.layout, event, source, transaction, place.now)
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
}
