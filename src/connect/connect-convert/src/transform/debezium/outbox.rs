//! The outbox `EventRouter`: turns each new row of an outbox table into the message that it
//! describes.

use std::mem::take;
use std::sync::Arc;

use milena_connect_api::KeyType::{Boolean, List, String as Text};
use milena_connect_api::{Config, Data, Error, Field, Header, Key, Record, Result, Schema, Value};

use super::expand::Expansion;
use super::{envelope, field};
use crate::class::Invalid;
use crate::model::{or_default, refuse, structure};
use crate::transform::metadata::Router;
use crate::transform::shape::text;
use crate::transform::{Build, Built, Definition, on_record};

const PLACEMENT: &str = "table.fields.additional.placement";

pub const EVENT_ROUTER: Definition = Definition {
    class: "io.debezium.transforms.outbox.EventRouter",
    keys: &[
        Key::optional(
            "table.field.event.id",
            Text,
            "The column for the header id.",
        )
        .or("id"),
        Key::optional("table.field.event.key", Text, "The column for the key.").or("aggregateid"),
        Key::optional(
            "table.field.event.payload",
            Text,
            "The column for the value.",
        )
        .or("payload"),
        Key::optional(
            "table.field.event.timestamp",
            Text,
            "The column for the timestamp.",
        ),
        Key::optional(
            "table.field.event.schema.version",
            Text,
            "The column for the version of the envelope.",
        ),
        Key::optional(
            PLACEMENT,
            List,
            "Entries such as column:header:alias; also envelope or partition.",
        ),
        Key::optional(
            "table.field.additional.missing",
            Text,
            "What a missing additional column is.",
        )
        .or("error")
        .one_of(&["error", "ignore"]),
        Key::optional(
            "table.op.invalid.behavior",
            Text,
            "What an update of the table causes.",
        )
        .or("warn")
        .one_of(&["warn", "error", "fatal"]),
        Key::optional(
            "table.expand.json.payload",
            Boolean,
            "Whether JSON in the payload becomes a struct.",
        )
        .or("false"),
        Key::optional(
            "table.json.payload.null.behavior",
            Text,
            "What null in it becomes.",
        )
        .or("ignore")
        .one_of(&["ignore", "optional_bytes"]),
        Key::optional(
            "table.json.payload.empty.array.behavior",
            Text,
            "What an empty array in it becomes.",
        )
        .or("ignore")
        .one_of(&["ignore", "optional_string"]),
        Key::optional("route.by.field", Text, "The column that selects the topic.")
            .or("aggregatetype"),
        Key::optional(
            "route.topic.regex",
            Text,
            "A regular expression for that column.",
        )
        .or("(?<routedByValue>.*)"),
        Key::optional("route.topic.replacement", Text, "The topic.")
            .or("outbox.event.${routedByValue}"),
        Key::optional(
            "route.tombstone.on.empty.payload",
            Boolean,
            "Whether an empty payload is a tombstone.",
        )
        .or("false"),
    ],
    build: Build::Record(build),
};

#[derive(Clone, Copy, PartialEq)]
enum Place {
    Header,
    Envelope,
    Partition,
}

/// An entry of `table.fields.additional.placement`.
struct Addition {
    column: String,
    place: Place,
    alias: String,
}

impl Addition {
    fn parse(spec: &str) -> std::result::Result<Addition, Invalid> {
        let invalid = || {
            Invalid::new(
                PLACEMENT,
                "Expected column:header, column:envelope or column:partition, then :alias",
            )
        };

        let parts: Vec<_> = spec.split(':').map(str::trim).collect();
        let (column, place, alias) = match parts[..] {
            [column, place] => (column, place, column),
            [column, place, alias] => (column, place, alias),
            _ => return Err(invalid()),
        };
        let place = match place.to_ascii_lowercase().as_str() {
            "header" => Place::Header,
            "envelope" => Place::Envelope,
            "partition" => Place::Partition,
            _ => return Err(invalid()),
        };

        Ok(Addition {
            column: column.to_owned(),
            place,
            alias: alias.to_owned(),
        })
    }
}

struct Outbox {
    config: Config,
    router: Router,
    additions: Vec<Addition>,
    expansion: Option<Expansion>,
}

fn build(config: &Config) -> Built {
    let keeps = |key| !text(config, key).eq_ignore_ascii_case("ignore");
    let mut outbox = Outbox {
        config: config.clone(),
        router: Router::new(config, "route.topic.regex", "route.topic.replacement")?,
        additions: config
            .list(PLACEMENT)
            .into_iter()
            .map(Addition::parse)
            .collect::<std::result::Result<_, _>>()?,
        expansion: config.flag("table.expand.json.payload").then(|| Expansion {
            keeps_nulls: keeps("table.json.payload.null.behavior"),
            keeps_empty_arrays: keeps("table.json.payload.empty.array.behavior"),
        }),
    };
    on_record(move |record, _| outbox.apply(record))
}

type Row<'a> = (&'a Schema, &'a Value);

fn column(row: Row, name: &str) -> Result<Data> {
    let (schema, value) = field(row, name)
        .ok_or_else(|| Error::Data(format!("Unable to find field {name} in event")))?;
    Ok(Data::new(schema, or_default(schema, value).clone()))
}

fn int32(data: Data, what: &str) -> Result<Option<i32>> {
    match data.value {
        Value::Null => Ok(None),
        Value::Int32(number) => Ok(Some(number)),
        _ => refuse!("the column for the {what} is not an int32"),
    }
}

impl Outbox {
    /// The column that the setting `key` names.
    fn configured(&self, row: Row, key: &str) -> Result<Data> {
        column(row, self.config.get(key).unwrap_or(""))
    }

    fn is_set_to(&self, key: &str, value: &str) -> bool {
        self.config
            .get(key)
            .is_some_and(|given| given.eq_ignore_ascii_case(value))
    }

    /// Returns whether the record is kept.
    fn apply(&mut self, record: &mut Record) -> Result<bool> {
        // Other records than change events pass unchanged, except for tombstones.
        let Some(schema) = envelope(&record.value).cloned() else {
            return Ok(record.value.value != Value::Null);
        };

        let event = take(&mut record.value.value);
        let event = (&*schema, &event);
        if matches!(field(event, "op"), Some((_, Value::String(op))) if op == "u") {
            if self.is_set_to("table.op.invalid.behavior", "fatal") {
                refuse!("a row of the outbox table was updated");
            }
            tracing::warn!("skipped an update of the outbox table of {}", record.topic);
            return Ok(false);
        }

        // The deletion of a row has no `after`, and is dropped.
        let Some((schema, row @ Value::Struct(_))) = field(event, "after") else {
            return Ok(false);
        };

        let row = (&**schema, row);
        let Value::String(route) = self.configured(row, "route.by.field")?.value else {
            refuse!("the column of `route.by.field` is not a string");
        };

        record.timestamp = self.timestamp(event, row)?;
        record.key = self.configured(row, "table.field.event.key")?;
        record.partition = None;
        let id = self.configured(row, "table.field.event.id")?;
        record.headers.to_mut().push(Header {
            name: "id".into(),
            value: id,
        });

        let mut beside = Vec::new();
        for addition in &self.additions {
            let value = match column(row, &addition.column) {
                Ok(value) => value,
                Err(_) if self.is_set_to("table.field.additional.missing", "ignore") => continue,
                Err(error) => return Err(error),
            };

            match addition.place {
                Place::Header => {
                    let name = addition.alias.clone();
                    record.headers.to_mut().push(Header { name, value });
                }
                Place::Envelope => beside.push((addition.alias.as_str(), value)),
                Place::Partition => record.partition = int32(value, "partition")?,
            }
        }

        record.value = self.value(row, &route, beside)?;
        let route = Arc::from(route);
        record.topic = self.router.route(&route)?.unwrap_or(route);
        Ok(true)
    }

    fn timestamp(&self, event: Row, row: Row) -> Result<Option<i64>> {
        if let Some(name) = self.config.get("table.field.event.timestamp") {
            let Data { schema, value } = column(row, name)?;
            match (schema.and_then(|schema| schema.timestamp_units()), value) {
                (_, Value::Null) => {}
                (Some(units), Value::Int64(time)) => return Ok(Some(time / (units / 1000))),
                _ => refuse!("the column `{name}` is not a timestamp without time zone"),
            }
        }

        match field(event, "ts_ms") {
            Some((_, Value::Int64(time))) => Ok(Some(*time)),
            _ => Ok(None),
        }
    }

    /// The payload, inside an envelope if columns are placed `beside` it.
    fn value(&self, row: Row, route: &str, beside: Vec<(&str, Data)>) -> Result<Data> {
        let name = self.config.get("table.field.event.payload").unwrap_or("");
        let mut payload = column(row, name)?;
        if let (Some(expansion), Value::String(json)) = (self.expansion, &payload.value) {
            payload = expansion.expand(name, json).unwrap_or(payload);
        }

        let is_empty = matches!(&payload.value, Value::String(text) if text.trim().is_empty())
            || payload.value == Value::Null;
        if is_empty && self.config.flag("route.tombstone.on.empty.payload") {
            return Ok(Data::default());
        }

        let has_envelope = self
            .additions
            .iter()
            .any(|addition| addition.place == Place::Envelope);
        if !has_envelope {
            return Ok(payload);
        }

        let mut fields = Vec::new();
        let mut values = Vec::new();
        for (name, data) in [("payload", payload)].into_iter().chain(beside) {
            if let Some(schema) = data.schema {
                fields.push(Field::new(name, schema));
                values.push(data.value);
            }
        }

        // The route goes before the last part of the name of the row's schema.
        let (row_schema, _) = row;
        let name = match row_schema.name.as_deref() {
            Some(name) => match name.rsplit_once('.') {
                Some((start, end)) => format!("{start}.{route}.{end}"),
                None => format!("{route}.{name}"),
            },
            None => route.to_owned(),
        };

        let version = match self.config.get("table.field.event.schema.version") {
            Some(name) => int32(column(row, name)?, "schema version")?,
            None => None,
        };
        let schema = Schema {
            version,
            ..Schema::new(structure(fields)?).named(name)
        };
        Ok(Data::new(&Arc::new(schema), Value::Struct(values)))
    }
}
