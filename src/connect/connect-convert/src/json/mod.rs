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
#[derive(Default)]
pub struct PlainJson {
    plans: SchemaCache<Plan>,
}

impl PlainJson {
    /// Appends one line of JSON without a line break. Decimals are numbers, and null stays null.
    /// Fails with `Error::Data` if the value does not fit its schema.
    pub fn write(
        &mut self,
        schema: Option<&Arc<Schema>>,
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let style = Style {
            numeric_decimals: true,
            ..Style::default()
        };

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
