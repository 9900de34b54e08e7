//! Connect's values in JSON.

mod parse;
mod read;
pub mod settings;
mod tokens;
mod write;

use std::sync::Arc;

use milena_connect_api::{Result, Schema, Value};
pub use milena_text::json::Json;
pub use parse::{parse, parse_last_member};
pub use read::{Reader, primitive as read_primitive};
pub use write::{Plan, Style, schemaless as write_schemaless, schemaless_document};

use crate::cache::SchemaCache;

/// The name of a struct that has one field for each branch of a JSON Schema's `oneOf`.
pub const ONE_OF: &str = "io.confluent.connect.json.OneOf";

/// Values as JSON without an envelope, for connectors that read or write JSON themselves.
pub struct PlainJson {
    plans: SchemaCache<Plan>,
    style: Style,
}

impl Default for PlainJson {
    /// Decimals are numbers, and null stays null.
    fn default() -> PlainJson {
        let style = Style {
            numeric_decimals: true,
            ..Style::default()
        };
        let plans = SchemaCache::default();
        PlainJson { plans, style }
    }
}

impl PlainJson {
    /// Writes as Kafka's `JsonConverter` does: a field's default replaces null, and decimals are
    /// numbers or their bytes in base64.
    pub fn like_converter(numeric_decimals: bool) -> PlainJson {
        let style = Style {
            numeric_decimals,
            null_as_default: true,
            is_confluent: false,
        };
        let plans = SchemaCache::default();
        PlainJson { plans, style }
    }

    /// Appends one line of JSON without a line break.
    /// Fails with `Error::Data` if the value does not fit its schema.
    pub fn write(
        &mut self,
        schema: Option<&Arc<Schema>>,
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let style = self.style;
        match schema {
            Some(schema) if *value != Value::Null => {
                let plan = self.plans.get(schema, || Ok(Plan::new(schema, style)))?;
                plan.write(value, out)
            }
            _ => write::schemaless(value, out),
        }
    }

    /// A value without a schema: objects become maps, and numbers `Int64` or `Float64`.
    /// Fails with `Error::Data` if `text` is not one JSON value, or has an integer that needs more
    /// than 64 bits.
    pub fn read(text: &str) -> Result<Value> {
        read::schemaless(&parse(text)?)
    }
}
