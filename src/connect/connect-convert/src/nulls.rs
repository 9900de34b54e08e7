//! Keeps a sink from writing the default of a field in place of a null.

use std::borrow::Cow;
use std::sync::Arc;

use milena_connect_api::{Config, Key, KeyType, Result, Schema, SinkRecord, Type};

use crate::cache::SchemaCache;

/// Removes the defaults from the schemas of values, if a sink's configuration asks for nulls. Then
/// no format and no rule that reads a field can replace them.
pub struct KeptNulls {
    is_on: bool,
    schemas: SchemaCache<Arc<Schema>>,
}

impl KeptNulls {
    /// The sink's own key.
    pub const KEY: Key = Key::optional(
        "replace.null.with.default",
        KeyType::Boolean,
        "Whether a field's default is written for null. By default the value converter decides.",
    );

    /// Follows [`KeptNulls::KEY`], or else the keys of the value converter.
    pub fn new(config: &Config) -> KeptNulls {
        let name = KeptNulls::KEY.name;
        let converter = config.under("value.converter.");
        let is_on = match config.get(name).or(converter.get(name)) {
            Some(replaces) => replaces.eq_ignore_ascii_case("false"),
            None => converter.flag("ignore.default.for.nullables"),
        };
        KeptNulls {
            is_on,
            schemas: SchemaCache::default(),
        }
    }

    /// `record` as the sink has to write it.
    pub fn apply<'a>(&mut self, record: &'a SinkRecord) -> Result<Cow<'a, SinkRecord>> {
        let mut kept = Cow::Borrowed(record);
        if self.is_on
            && let Some(schema) = &record.record.value.schema
        {
            let bare = self.schemas.get(schema, || Ok(without_defaults(schema)))?;
            kept.to_mut().record.value.schema = Some(bare.clone());
        }
        Ok(kept)
    }
}

/// A required field cannot hold null, and keeps its default.
fn without_defaults(schema: &Schema) -> Arc<Schema> {
    let mut bare = schema.clone();
    if bare.optional {
        bare.default = None;
    }

    match &mut bare.kind {
        Type::Array(inner) | Type::Map(_, inner) => *inner = without_defaults(inner),
        Type::Struct(fields) => {
            for field in fields {
                field.schema = without_defaults(&field.schema);
            }
        }
        _ => {}
    }
    Arc::new(bare)
}
