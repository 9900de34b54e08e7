//! What was derived from a schema, found by the address of its `Arc`.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_connect_api::{Result, Schema, Type, Value};

/// The schemas of one cache take about this much memory at most.
pub const CACHE_BYTES_MAX: usize = 16 << 20;

/// Each entry holds its schema, so no other schema can get that address. The order of addresses has
/// no effect.
pub struct SchemaCache<T> {
    entries: BTreeMap<usize, (Arc<Schema>, T)>,
    /// The address of the schema that was added last.
    newest: usize,
    bytes: usize,
}

impl<T> Default for SchemaCache<T> {
    fn default() -> SchemaCache<T> {
        SchemaCache {
            entries: BTreeMap::new(),
            newest: 0,
            bytes: 0,
        }
    }
}

impl<T> SchemaCache<T> {
    /// The result of `derive` for this schema. An error is not kept.
    pub fn get(
        &mut self,
        schema: &Arc<Schema>,
        derive: impl FnOnce() -> Result<T>,
    ) -> Result<&mut T> {
        let mut address = Arc::as_ptr(schema).addr();
        if !self.entries.contains_key(&address) {
            // Some sources build an equal schema for each record.
            let newest = self.entries.get(&self.newest);
            if newest.is_some_and(|(newest, _)| newest == schema) {
                address = self.newest;
            } else {
                let derived = derive()?;
                let bytes = weight(schema);
                if self.bytes + bytes > CACHE_BYTES_MAX {
                    *self = SchemaCache::default();
                }

                self.bytes += bytes;
                self.newest = address;
                self.entries.insert(address, (schema.clone(), derived));
            }
        }

        let (_, derived) = self
            .entries
            .get_mut(&address)
            .expect("found or inserted above");
        Ok(derived)
    }
}

/// About the bytes that a schema takes, with shared parts counted for each use.
pub fn weight(schema: &Schema) -> usize {
    let children = match &schema.kind {
        Type::Array(items) => weight(items),
        Type::Map(keys, values) => weight(keys) + weight(values),
        _ => schema
            .fields()
            .iter()
            .map(|field| weight(&field.schema))
            .sum(),
    };
    own_weight(schema) + children
}

/// Like [`weight`], but without the nested schemas.
pub fn own_weight(schema: &Schema) -> usize {
    let mut bytes = size_of::<Schema>();
    bytes += schema.name.as_ref().map_or(0, String::len);
    bytes += schema.doc.as_ref().map_or(0, String::len);
    bytes += schema.default.as_ref().map_or(0, value_weight);
    for field in schema.fields() {
        bytes += field.name.len();
    }
    for (name, value) in &schema.parameters {
        bytes += name.len() + value.len();
    }
    bytes
}

/// About the bytes that a value takes.
pub fn value_weight(value: &Value) -> usize {
    let inner = match value {
        Value::String(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        Value::Array(values) | Value::Struct(values) => values.iter().map(value_weight).sum(),
        Value::Map(entries) => entries
            .iter()
            .map(|(key, value)| value_weight(key) + value_weight(value))
            .sum(),
        _ => 0,
    };
    size_of::<Value>() + inner
}
