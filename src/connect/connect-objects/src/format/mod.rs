//! The formats of objects. Pure.
//!
//! A record becomes a [`Row`] when it arrives, so that an unusable one is refused while the worker
//! can still skip it. Rows become an object when that is written.

pub mod avro;
mod compression;

use std::sync::Arc;

use milena_connect_api::{Config, Data, Error, Problem, Result, Schema, Value};
use milena_connect_convert::{PlainAvro, PlainJson, SchemaCache, schema_weight, value_weight};
use milena_connect_parquet as parquet;

pub use self::compression::Compression;
use crate::keys::{invalid, is, text};

const PACKAGE: &str = "io.confluent.connect.s3.format.";

/// The value of `format.class`, with its keys.
pub enum Format {
    Json(Lines),
    Bytes(Lines),
    Avro(avro::Codec),
    Parquet(parquet::Codec),
}

/// The text before, between and after the records of an object.
pub struct Lines {
    start: &'static str,
    separator: String,
    end: String,
}

/// What all rows of an object have in common.
pub struct Shape {
    pub schema: Option<Arc<Schema>>,
    /// About the bytes that it takes.
    pub weight: usize,
    layout: Layout,
}

enum Layout {
    Json,
    Bytes,
    Avro(PlainAvro),
    Parquet(parquet::Table),
}

/// A record's value, as it waits to be written.
pub enum Row {
    Encoded(Box<[u8]>),
    /// Parquet is written by columns, so all rows are encoded together.
    Value(Value),
}

/// Makes rows, and remembers what it has derived from their schemas.
pub struct Encoder {
    config: Config,
    json: PlainJson,
    shapes: SchemaCache<Arc<Shape>>,
    schemaless: Option<Arc<Shape>>,
}

impl Format {
    /// From Confluent's keys, with the extension of its objects.
    pub fn read(config: &Config) -> std::result::Result<(Format, &str), Problem> {
        let is_compressed = is(config, "s3.compression.type", "gzip");
        let lines = |separator| Lines::new("", separator, separator);

        match text(config, "format.class").strip_prefix(PACKAGE) {
            Some("json.JsonFormat") => Ok((Format::Json(lines("\n")), ".json")),
            Some("bytearray.ByteArrayFormat") => {
                // The separator may be white space, which `get` would remove.
                let separator = config.0.get("format.bytearray.separator");
                let extension = text(config, "format.bytearray.extension");
                let separator = separator.map_or("\n", String::as_str);
                Ok((Format::Bytes(lines(separator)), extension))
            }
            Some("avro.AvroFormat" | "parquet.ParquetFormat") if is_compressed => {
                let reason = "It is for JSON and bytes; use avro.codec or parquet.codec";
                Err(invalid(config, "s3.compression.type", reason))
            }
            Some("avro.AvroFormat") => Ok((Format::Avro(avro::Codec::read(config)), ".avro")),
            Some("parquet.ParquetFormat") => {
                let codec = parquet::Codec::named(text(config, "parquet.codec"));
                Ok((Format::Parquet(codec), codec.extension()))
            }
            _ => {
                let reason = format!(
                    "The classes in {PACKAGE}* are json.JsonFormat, avro.AvroFormat, \
                     parquet.ParquetFormat and bytearray.ByteArrayFormat"
                );
                Err(invalid(config, "format.class", reason))
            }
        }
    }

    /// The content of an object. An [`Encoder`] has made `shape` and `rows` for this format.
    pub fn render(&self, shape: &Shape, rows: &[Row], compression: Compression) -> Result<Vec<u8>> {
        let encoded = rows.iter().filter_map(Row::as_encoded);
        let rendered = match (self, &shape.layout) {
            (Format::Json(lines) | Format::Bytes(lines), _) => Ok(lines.render(encoded)),
            (Format::Avro(codec), Layout::Avro(plain)) => {
                avro::render(plain.schema_text(), *codec, encoded)
            }
            (Format::Parquet(codec), Layout::Parquet(table)) => {
                let values = rows.iter().filter_map(Row::as_value);
                table.render(*codec, values).map_err(std::io::Error::other)
            }
            _ => unreachable!("a shape has the layout of its format"),
        };
        rendered
            .and_then(|plain| compression.apply(plain))
            .map_err(|error| Error::Fatal(format!("an object cannot be encoded: {error}")))
    }
}

impl Lines {
    pub fn new(start: &'static str, separator: &str, end: &str) -> Lines {
        Lines {
            start,
            separator: separator.to_owned(),
            end: end.to_owned(),
        }
    }

    fn render<'a>(&self, rows: impl Iterator<Item = &'a [u8]>) -> Vec<u8> {
        let mut text = Vec::new();
        for (index, row) in rows.enumerate() {
            let before = if index == 0 {
                self.start
            } else {
                &self.separator
            };
            text.extend_from_slice(before.as_bytes());
            text.extend_from_slice(row);
        }
        text.extend_from_slice(self.end.as_bytes());
        text
    }
}

impl Shape {
    fn new(format: &Format, schema: Option<&Arc<Schema>>, config: &Config) -> Result<Arc<Shape>> {
        let plain = schema.map(Arc::as_ref);
        let layout = match format {
            Format::Json(_) => Layout::Json,
            Format::Bytes(_) => Layout::Bytes,
            Format::Avro(_) => Layout::Avro(PlainAvro::new(plain, config)?),
            Format::Parquet(_) => {
                Layout::Parquet(parquet::Table::new(schema, parquet::Times::OfConnect)?)
            }
        };

        Ok(Arc::new(Shape {
            schema: schema.cloned(),
            weight: plain.map_or(0, schema_weight),
            layout,
        }))
    }
}

impl Row {
    /// About the bytes that it takes.
    pub fn weight(&self) -> usize {
        match self {
            Row::Encoded(bytes) => size_of::<Row>() + bytes.len(),
            Row::Value(value) => value_weight(value),
        }
    }

    fn as_encoded(&self) -> Option<&[u8]> {
        match self {
            Row::Encoded(bytes) => Some(bytes),
            Row::Value(_) => None,
        }
    }

    fn as_value(&self) -> Option<&Value> {
        match self {
            Row::Encoded(_) => None,
            Row::Value(value) => Some(value),
        }
    }
}

impl Encoder {
    pub fn new(config: &Config) -> Encoder {
        Encoder {
            config: config.clone(),
            json: PlainJson::like_converter(is(config, "json.decimal.format", "NUMERIC")),
            shapes: SchemaCache::default(),
            schemaless: None,
        }
    }

    /// Fails with `Error::Data` if `format` cannot hold `data`.
    pub fn encode(&mut self, format: &Format, data: &Data) -> Result<(Arc<Shape>, Row)> {
        let schema = data.schema.as_ref();
        let shape = self.shape(format, schema)?;

        let mut bytes = Vec::new();
        match (&shape.layout, &data.value) {
            (Layout::Json, value) => self.json.write(schema, value, &mut bytes)?,
            (Layout::Avro(plain), value) => {
                plain.write(schema.map(Arc::as_ref), value, &mut bytes)?
            }
            (Layout::Bytes, Value::Bytes(value)) => bytes.extend_from_slice(value),
            (Layout::Bytes, _) => {
                let message = "the ByteArrayFormat needs bytes; use the ByteArrayConverter";
                return Err(Error::Data(message.to_owned()));
            }
            (Layout::Parquet(table), value) => {
                table.check(value)?;
                return Ok((shape, Row::Value(detached(value))));
            }
        }
        Ok((shape, Row::Encoded(bytes.into())))
    }

    fn shape(&mut self, format: &Format, schema: Option<&Arc<Schema>>) -> Result<Arc<Shape>> {
        let derive = || Shape::new(format, schema, &self.config);
        match (schema, &self.schemaless) {
            (Some(schema), _) => self.shapes.get(schema, derive).cloned(),
            (None, Some(shape)) => Ok(shape.clone()),
            (None, None) => Ok(self.schemaless.insert(derive()?).clone()),
        }
    }
}

/// A copy that shares no memory. Bytes may be a slice of a whole fetch, and would keep it alive.
fn detached(value: &Value) -> Value {
    match value {
        Value::Bytes(bytes) => Value::Bytes(bytes.to_vec().into()),
        Value::Array(items) => Value::Array(items.iter().map(detached).collect()),
        Value::Struct(fields) => Value::Struct(fields.iter().map(detached).collect()),
        Value::Map(entries) => {
            let copy = |(key, value): &(Value, Value)| (detached(key), detached(value));
            Value::Map(entries.iter().map(copy).collect())
        }
        _ => value.clone(),
    }
}
