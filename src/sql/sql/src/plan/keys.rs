//! The keys of records inside a query. They stay bytes, so that they keep their partitions.

use bytes::Bytes;
use milena_sql_core::{SqlType, Value};
use milena_sql_formats::{Format, KnownSchemas, Part, Reader, Unread, Writer};
use milena_streams::{BoxError, Serde};

use super::Row;
use crate::error::Result;
use crate::source::{KeyWindow, Source};

/// When a query takes two keys in JSON, DELIMITED or PROTOBUF_NOSR for the same. These formats can
/// spell a value in several ways: a `STRING` column reads both `1` and `"1"` as the same text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyComparison {
    /// If they have the same bytes, unless they are JSON objects. A stored query that names no
    /// comparison has built its topics and stores this way.
    #[default]
    Bytes,
    /// If they have the same values. A join repartitions such keys, since each spelling has its own
    /// partition.
    Values,
}

#[derive(Clone)]
pub enum KeyCodec {
    /// The encoding of [`encode`].
    Internal,
    /// The format of a source.
    Topic(Part),
}

pub fn encode(values: &[Value], out: &mut Vec<u8>) {
    for value in values {
        value.encode(out);
    }
}

pub fn decode(mut bytes: &[u8]) -> Option<Row> {
    let mut row = Row::new();
    while !bytes.is_empty() {
        row.push(Value::decode(&mut bytes)?);
    }
    Some(row)
}

impl KeyCodec {
    /// Equal keys then have different bytes if their schema ids differ.
    pub fn uses_registry(&self) -> bool {
        matches!(self, KeyCodec::Topic(part) if part.encoding.format.in_registry().is_some())
    }

    /// Whether the bytes of two sources can be compared. Schema ids differ, and so do the case and
    /// order of JSON fields.
    pub fn is_joinable(&self, comparison: KeyComparison) -> bool {
        if comparison == KeyComparison::Values {
            return self.is_canonical();
        }
        let KeyCodec::Topic(part) = self else {
            return true;
        };

        let has_json_fields = part.encoding.format == Format::Json
            && part.ty().contains(&|ty| matches!(ty, SqlType::Struct(_)));
        !self.uses_registry() && !has_json_fields
    }

    /// Whether a key has only one spelling, whatever has written it.
    pub fn is_canonical(&self) -> bool {
        match self {
            KeyCodec::Internal => true,
            KeyCodec::Topic(part) => part.encoding.format == Format::Kafka,
        }
    }

    /// Whether equal keys have the same bytes in both.
    pub fn is_same(&self, other: &KeyCodec) -> bool {
        match (self, other) {
            (KeyCodec::Topic(left), KeyCodec::Topic(right)) => {
                left.encoding == right.encoding && left.ty() == right.ty() && !self.uses_registry()
            }
            (KeyCodec::Internal, KeyCodec::Internal) => true,
            _ => false,
        }
    }

    pub fn reader(&self) -> Result<KeyReader> {
        let KeyCodec::Topic(part) = self else {
            return Ok(KeyReader(None));
        };

        let reader = Reader::new(part, (0..).map(Some))?;
        Ok(KeyReader(Some((reader, part.fields.len()))))
    }

    pub fn writer(&self) -> Result<KeyWriter> {
        let KeyCodec::Topic(part) = self else {
            return Ok(KeyWriter(None));
        };
        Ok(KeyWriter(Some(Writer::new(part, None)?)))
    }
}

/// The serde for keys of `source` that reach a store without a repartition topic. It writes each
/// key in one spelling. `None` if they need none.
pub fn respelling(source: &Source) -> Result<Option<Serde<Bytes>>> {
    let part = source.key_part();
    let codec = KeyCodec::Topic(part.clone());
    if codec.is_canonical() || codec.uses_registry() || part.fields.is_empty() {
        return Ok(None);
    }

    let respell = Respell {
        reader: codec.reader()?,
        writer: Writer::new(&part, None)?,
        window: source.window,
    };
    Ok(Some(Serde::new(respell)))
}

struct Respell {
    reader: KeyReader,
    writer: Writer,
    window: Option<KeyWindow>,
}

impl milena_streams::Format<Bytes> for Respell {
    fn serialize(&self, _: &str, whole: &Bytes, out: &mut Vec<u8>) -> Result<(), BoxError> {
        let key = self
            .window
            .and_then(|window| window.split(whole))
            .map_or(&whole[..], |(key, _)| key);
        let values = self.reader.read(key, &KnownSchemas::new()).ok();
        let respelled = values.and_then(|values| self.writer.write(&values).ok().flatten());

        out.extend_from_slice(respelled.as_deref().unwrap_or(key));
        out.extend_from_slice(&whole[key.len()..]);
        Ok(())
    }

    fn deserialize(&self, _: &str, bytes: &[u8]) -> Result<Bytes, BoxError> {
        Ok(Bytes::copy_from_slice(bytes))
    }
}

/// The reader of a topic's keys and their number of columns; `None` for internal keys.
#[derive(Clone)]
pub struct KeyReader(Option<(Reader, usize)>);

impl KeyReader {
    pub fn read(&self, key: &[u8], known: &KnownSchemas) -> Result<Row, Unread> {
        let Some((reader, width)) = &self.0 else {
            return decode(key).ok_or_else(|| Unread::Invalid("an internal key is damaged".into()));
        };
        let mut row = vec![Value::Null; *width];
        reader.read(key, &[], known, &mut row)?;
        Ok(row)
    }
}

#[derive(Clone)]
pub struct KeyWriter(Option<Writer>);

impl KeyWriter {
    /// `None` if a value is NULL: such rows neither join nor form a group.
    pub fn write(&self, values: &[Value]) -> Option<Bytes> {
        match &self.0 {
            _ if values.iter().any(Value::is_null) => None,
            Some(writer) => writer.write(values).ok().flatten(),
            None => {
                let mut out = Vec::new();
                encode(values, &mut out);
                Some(out.into())
            }
        }
    }
}
