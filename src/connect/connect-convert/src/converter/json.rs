//! Kafka's `JsonConverter`: plain JSON, or an envelope of `schema` and `payload`.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use milena_connect_api::{Config, Data, Field, Key, KeyType, Result, Schema, Type, Value};

use crate::cache::{CACHE_BYTES_MAX, SchemaCache, weight};
use crate::class::Invalid;
use crate::json::settings::{DECIMAL_FORMAT, REPLACE_NULL, style, utf8};
use crate::json::{self, Json, Plan, Reader, Style, write_schemaless};
use crate::model::{refuse, structure, type_name};

pub const KEYS: &[Key] = &[
    Key::optional(
        "schemas.enable",
        KeyType::Boolean,
        "Whether each record carries its schema.",
    )
    .or("true"),
    Key::optional(
        "schemas.cache.size",
        KeyType::Int,
        "Has no effect: the cache is limited in bytes.",
    )
    .or("1000"),
    Key::optional(
        "schema.content",
        KeyType::String,
        "For a sink: the schema of all records, which then carry none.",
    ),
    DECIMAL_FORMAT,
    REPLACE_NULL,
];

const BEFORE_SCHEMA: &str = r#"{"schema":"#;
const BEFORE_PAYLOAD: &str = r#","payload":"#;

pub struct JsonConverter {
    has_envelope: bool,
    style: Style,
    fixed_schema: Option<Arc<Schema>>,
    /// For each schema that was written: its plan, and the bytes before the payload.
    plans: SchemaCache<(Plan, Vec<u8>)>,
    /// The schemas that were read, by their text.
    schemas: BTreeMap<Vec<u8>, Option<Arc<Schema>>>,
    schema_bytes: usize,
    /// The size of the last payload, which is the guess for the next buffer.
    expected_bytes: usize,
}

impl JsonConverter {
    pub fn new(config: &Config) -> std::result::Result<JsonConverter, Invalid> {
        let style = style(config);
        let content = config
            .get("schema.content")
            .filter(|text| !text.is_empty())
            .unwrap_or("null");

        let fixed_schema = json::parse(content).and_then(|json| optional_schema(&json, style));
        Ok(JsonConverter {
            has_envelope: config.flag("schemas.enable"),
            style,
            fixed_schema: fixed_schema.map_err(|error| Invalid::new("schema.content", error))?,
            plans: SchemaCache::default(),
            schemas: BTreeMap::new(),
            schema_bytes: 0,
            expected_bytes: 0,
        })
    }

    pub fn encode(&mut self, data: &Data) -> Result<Option<Bytes>> {
        let has_envelope = self.has_envelope;
        let style = self.style;
        let (plan, start): (_, &[u8]) = match &data.schema {
            None if matches!(data.value, Value::Null) => return Ok(None),
            None if has_envelope => (None, br#"{"schema":null,"payload":"#),
            None => (None, b""),
            Some(schema) => {
                let (plan, start) = self.plans.get(schema, || {
                    let mut start = String::new();
                    if has_envelope {
                        let text = schema_json(schema, style)?.to_text();
                        start = [BEFORE_SCHEMA, &text, BEFORE_PAYLOAD].concat();
                    }
                    Ok((Plan::new(schema, style), start.into_bytes()))
                })?;
                (Some(plan), start)
            }
        };

        let mut out = Vec::with_capacity(start.len() + self.expected_bytes + 64);
        out.extend_from_slice(start);
        match plan {
            Some(plan) => plan.write(&data.value, &mut out)?,
            None => write_schemaless(&data.value, &mut out)?,
        }

        self.expected_bytes = (out.len() - start.len()).min(4096);
        if has_envelope {
            out.push(b'}');
        }

        Ok(Some(out.into()))
    }

    pub fn decode(&mut self, bytes: Option<Bytes>) -> Result<Data> {
        let Some(bytes) = bytes else {
            return Ok(Data::default());
        };

        let mut reader = Reader::new(self.style);
        let mut read = |schema: Option<Arc<Schema>>, json: &Json| {
            let value = reader.read(schema.as_deref(), json)?;
            Ok(Data { schema, value })
        };

        if !self.has_envelope {
            if bytes.trim_ascii().is_empty() {
                return Ok(Data::default());
            }
            return read(None, &json::parse(utf8(&bytes)?)?);
        }

        if self.fixed_schema.is_some() {
            return read(self.fixed_schema.clone(), &json::parse(utf8(&bytes)?)?);
        }
        if let Some((schema, payload)) = self.known_envelope(&bytes) {
            return read(schema, &payload);
        }

        let envelope = json::parse(utf8(&bytes)?)?;
        if envelope.members().len() == 2
            && let Some(schema) = envelope.get("schema")
            && let Some(payload) = envelope.get("payload")
        {
            return read(self.schema(schema)?, payload);
        }

        refuse!(
            "JsonConverter with schemas.enable requires \"schema\" and \"payload\" fields and may \
             not contain additional fields. If you are trying to deserialize plain JSON data, set \
             schemas.enable=false in your converter configuration."
        );
    }

    /// Skips the schema, which is most of a record, if a converter wrote it and it was read before.
    fn known_envelope<'a>(&self, bytes: &'a [u8]) -> Option<(Option<Arc<Schema>>, Json<'a>)> {
        let rest = bytes.strip_prefix(BEFORE_SCHEMA.as_bytes())?;

        // No schema's text starts with that of another, so only the closest one can match.
        let (text, schema) = self
            .schemas
            .range::<[u8], _>((Bound::Unbounded, Bound::Included(rest)))
            .next_back()?;
        let rest = rest
            .strip_prefix(&text[..])?
            .strip_prefix(BEFORE_PAYLOAD.as_bytes())?;
        let payload = json::parse_last_member(str::from_utf8(rest).ok()?)?;
        Some((schema.clone(), payload))
    }

    fn schema(&mut self, json: &Json) -> Result<Option<Arc<Schema>>> {
        let text = json.to_text().into_bytes();
        if let Some(known) = self.schemas.get(&text) {
            return Ok(known.clone());
        }

        let schema = optional_schema(json, self.style)?;
        let bytes = text.len() + schema.as_deref().map_or(0, weight);
        if self.schema_bytes + bytes > CACHE_BYTES_MAX {
            self.schemas = BTreeMap::new();
            self.schema_bytes = 0;
        }

        self.schema_bytes += bytes;
        self.schemas.insert(text, schema.clone());
        Ok(schema)
    }
}

fn schema_json(schema: &Arc<Schema>, style: Style) -> Result<Json<'static>> {
    let json = match &schema.kind {
        Type::Float32 => Json::of_type("float"),
        Type::Float64 => Json::of_type("double"),
        Type::Array(items) => Json::of_type("array").with("items", schema_json(items, style)?),
        Type::Map(keys, values) => Json::of_type("map")
            .with("keys", schema_json(keys, style)?)
            .with("values", schema_json(values, style)?),
        Type::Struct(fields) => {
            let mut described = Vec::new();
            for field in fields {
                described
                    .push(schema_json(&field.schema, style)?.with("field", field.name.as_str()));
            }
            Json::of_type("struct").with("fields", Json::Array(described))
        }
        kind => Json::of_type(type_name(kind)),
    };

    let default = schema
        .default
        .as_ref()
        .map(|default| Plan::new(schema, style).document(default));

    Ok(json
        .with("optional", schema.optional)
        .with_some("name", schema.written_name())
        .with_some("version", schema.version)
        .with_some("doc", schema.doc.as_deref())
        .with_some("parameters", Json::of_parameters(&schema.parameters))
        .with_some("default", default.transpose()?))
}

fn optional_schema(json: &Json, style: Style) -> Result<Option<Arc<Schema>>> {
    if *json == Json::Null {
        Ok(None)
    } else {
        parse_schema(json, style).map(Some)
    }
}

fn parse_schema(json: &Json, style: Style) -> Result<Arc<Schema>> {
    let part = |key: &str| match json.get(key) {
        Some(part) => parse_schema(part, style),
        None => refuse!("the schema of an array or map has no `{key}`"),
    };
    let field = |field: &Json| match field.text("field") {
        Some(name) => Ok(Field::new(name, parse_schema(field, style)?)),
        None => refuse!("a field of a struct schema has no name in `field`"),
    };

    let kind = match (json.text("type"), json.get("fields")) {
        (Some("boolean"), _) => Type::Boolean,
        (Some("int8"), _) => Type::Int8,
        (Some("int16"), _) => Type::Int16,
        (Some("int32"), _) => Type::Int32,
        (Some("int64"), _) => Type::Int64,
        (Some("float"), _) => Type::Float32,
        (Some("double"), _) => Type::Float64,
        (Some("bytes"), _) => Type::Bytes,
        (Some("string"), _) => Type::String,
        (Some("array"), _) => Type::Array(part("items")?),
        (Some("map"), _) => Type::Map(part("keys")?, part("values")?),
        (Some("struct"), Some(Json::Array(fields))) => {
            structure(fields.iter().map(field).collect::<Result<_>>()?)?
        }
        (Some("struct"), _) => refuse!("a struct schema has no array `fields`"),
        (Some(other), _) => refuse!("Unknown schema type: {other}"),
        (None, _) => refuse!("Schema must contain 'type' field"),
    };

    let mut parameters = Vec::new();
    for (name, value) in json.get("parameters").map_or(&[][..], Json::members) {
        let Some(value) = value.as_str() else {
            refuse!("Schema parameters must have string values.");
        };
        parameters.push((name.to_string(), value.to_owned()));
    }

    let mut schema = Schema {
        optional: json.is_true("optional"),
        name: json.text("name").map(str::to_owned),
        version: json.int("version"),
        doc: json.text("doc").map(str::to_owned),
        parameters,
        ..Schema::new(kind)
    };

    if let Some(default) = json.get("default") {
        let default = Reader::new(style).read(Some(&schema), default)?;
        schema.default = Some(default).filter(|default| *default != Value::Null);
    }

    Ok(Arc::new(schema))
}
