//! Writes a value as a Protobuf message. Fields are matched by name, and written in the order of
//! their numbers.

use milena_connect_api::{Config, Data, Result, Schema, Value};
use milena_schema::varint::put_signed;
use milena_text::date::Calendar;
use prost_reflect::prost::encoding::WireType::{
    self, LengthDelimited, SixtyFourBit, ThirtyTwoBit, Varint,
};
use prost_reflect::prost::encoding::{encode_key, encode_varint};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use super::{DATE, DECIMAL, TIME, TIMESTAMP, identifier, is_wrapper, union_name};
use crate::java::Decimal;
use crate::model::{
    Logical, entry_schemas, in_field, integer, item_schema, or_default, refuse, value_name,
};
use crate::registry::Writer;
use crate::registry::keys::{IGNORE_DEFAULT, SCRUB};

pub struct ProtobufWriter {
    message: MessageDescriptor,
    /// The message indexes.
    prefix: Vec<u8>,
    fills_defaults: bool,
    scrubs: bool,
}

impl Writer for ProtobufWriter {
    fn write(&self, data: &Data, out: &mut Vec<u8>) -> Result<()> {
        out.extend_from_slice(&self.prefix);
        self.message(&self.message, data.schema.as_deref(), &data.value, out)
    }
}

type Part<'a> = (FieldDescriptor, Option<&'a Schema>, &'a Value);

impl ProtobufWriter {
    /// Writes the file's message `name`, or else its first.
    pub fn new(
        schema: &milena_schema::Schema,
        name: Option<&str>,
        config: &Config,
    ) -> Result<ProtobufWriter> {
        let Some((message, prefix)) = schema
            .find_message(name)
            .or_else(|| schema.find_message(None))
        else {
            refuse!("the record's message indexes name no message of the schema");
        };

        Ok(ProtobufWriter {
            message,
            prefix,
            fills_defaults: !config.flag(IGNORE_DEFAULT),
            scrubs: config.flag(SCRUB),
        })
    }

    fn message(
        &self,
        of: &MessageDescriptor,
        schema: Option<&Schema>,
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let mut parts = Vec::new();
        let owned = logical_parts(of.full_name(), schema.and_then(Logical::of), value)?;

        match (value, schema) {
            _ if !owned.is_empty() => parts.extend(
                of.fields()
                    .zip(&owned)
                    .map(|(field, value)| (field, None, value)),
            ),
            (Value::Struct(values), Some(schema)) => self.collect(of, schema, values, &mut parts),
            (Value::Map(entries), _) => {
                parts.extend(entries.iter().filter_map(|(key, value)| match key {
                    Value::String(name) => {
                        Some((self.field_of(of, name)?, entry_schemas(schema).1, value))
                    }
                    _ => None,
                }))
            }
            _ if is_wrapper(of.full_name()) => {
                parts.extend(of.fields().map(|field| (field, None, value)))
            }
            _ => refuse!(
                "the Protobuf type is {}, but the value is {}",
                of.full_name(),
                value_name(value)
            ),
        }

        parts.sort_by_key(|(field, ..)| field.number());
        parts.into_iter().try_for_each(|(field, schema, value)| {
            self.field(&field, schema, value, out)
                .map_err(|error| in_field(field.name(), error))
        })
    }

    fn field_of(&self, of: &MessageDescriptor, name: &str) -> Option<FieldDescriptor> {
        of.get_field_by_name(&identifier(name, self.scrubs))
    }

    fn collect<'a>(
        &self,
        of: &MessageDescriptor,
        schema: &'a Schema,
        values: &'a [Value],
        parts: &mut Vec<Part<'a>>,
    ) {
        for (field, value) in schema.fields().iter().zip(values) {
            match (
                union_name(&field.schema),
                if self.fills_defaults {
                    or_default(&field.schema, value)
                } else {
                    value
                },
            ) {
                (_, Value::Null) => {}
                (Some(_), Value::Struct(members)) => {
                    self.collect(of, &field.schema, members, parts)
                }
                (_, value) => parts.extend(
                    self.field_of(of, &field.name)
                        .map(|own| (own, Some(&*field.schema), value)),
                ),
            }
        }
    }

    fn field(
        &self,
        field: &FieldDescriptor,
        schema: Option<&Schema>,
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let kind = field.kind();
        let is_repeated = field.is_list() || field.is_map();
        if field.is_group() {
            refuse!("groups are not supported");
        }

        let tagged = |wire_type: WireType, body: &[u8], out: &mut Vec<u8>| {
            encode_key(field.number(), wire_type, out);
            if wire_type == LengthDelimited {
                encode_varint(body.len() as u64, out);
            }
            out.extend_from_slice(body);
        };

        let mut body = Vec::new();
        match (value, &kind) {
            (Value::Null, _) => {}
            (Value::Array(items), _) if field.is_packed() => {
                items
                    .iter()
                    .try_for_each(|item| self.single(&kind, None, item, &mut body).map(drop))?;
                if !items.is_empty() {
                    tagged(LengthDelimited, &body, out);
                }
            }
            (Value::Array(items), _) if is_repeated => {
                for item in items {
                    body.clear();
                    tagged(
                        self.single(&kind, item_schema(schema), item, &mut body)?,
                        &body,
                        out,
                    );
                }
            }
            (Value::Map(entries), Kind::Message(entry))
                if is_repeated && entry.fields().len() == 2 =>
            {
                let (keys, values) = entry_schemas(schema);
                for (key, value) in entries {
                    body.clear();
                    for (field, (schema, value)) in
                        entry.fields().zip([(keys, key), (values, value)])
                    {
                        self.field(&field, schema, value, &mut body)?;
                    }
                    tagged(LengthDelimited, &body, out);
                }
            }
            _ => {
                let wire_type = self.single(&kind, schema, value, &mut body)?;
                let is_zero = if wire_type == LengthDelimited {
                    body.is_empty()
                } else {
                    body.iter().all(|byte| *byte == 0)
                };
                if !is_zero || is_repeated || field.supports_presence() {
                    tagged(wire_type, &body, out);
                }
            }
        }

        Ok(())
    }

    /// Writes one value without its tag and length, and returns its wire type.
    fn single(
        &self,
        kind: &Kind,
        schema: Option<&Schema>,
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<WireType> {
        let mut put = |wire_type, bytes: &[u8]| {
            out.extend_from_slice(bytes);
            Ok(wire_type)
        };

        let signed = |number| i32::try_from(number).is_ok();
        let unsigned = |number| u32::try_from(number).is_ok();
        let number = match (kind, value, integer(value)) {
            (_, Value::Null, _) => refuse!("Protobuf has no null in arrays"),
            (Kind::Message(of), ..) => {
                return self
                    .message(of, schema, value, out)
                    .map(|()| LengthDelimited);
            }
            (Kind::String | Kind::Bytes, Value::String(text), _) => {
                return put(LengthDelimited, text.as_bytes());
            }
            (Kind::Bytes, Value::Bytes(bytes), _) => return put(LengthDelimited, bytes),
            (Kind::Float, Value::Float32(number), _) => {
                return put(ThirtyTwoBit, &number.to_le_bytes());
            }
            (Kind::Double, Value::Float32(number), _) => {
                return put(SixtyFourBit, &f64::from(*number).to_le_bytes());
            }
            (Kind::Double, Value::Float64(number), _) => {
                return put(SixtyFourBit, &number.to_le_bytes());
            }
            (Kind::Double, _, Some(number)) => {
                return put(SixtyFourBit, &(number as f64).to_le_bytes());
            }
            (Kind::Fixed64 | Kind::Sfixed64, _, Some(number)) => {
                return put(SixtyFourBit, &number.to_le_bytes());
            }
            (Kind::Fixed32, _, Some(number)) if unsigned(number) => {
                return put(ThirtyTwoBit, &number.to_le_bytes()[..4]);
            }
            (Kind::Sfixed32, _, Some(number)) if signed(number) => {
                return put(ThirtyTwoBit, &number.to_le_bytes()[..4]);
            }
            (Kind::Bool, Value::Boolean(flag), _) => u64::from(*flag),
            (Kind::Enum(of), Value::String(symbol), _) => match of.get_value_by_name(symbol) {
                Some(found) => i64::from(found.number()) as u64,
                None => refuse!("the value is not a symbol of the enum {}", of.full_name()),
            },
            (Kind::Int64 | Kind::Uint64, _, Some(number)) => number as u64,
            (Kind::Int32 | Kind::Enum(_), _, Some(number)) if signed(number) => number as u64,
            (Kind::Uint32, _, Some(number)) if unsigned(number) => number as u64,
            (Kind::Sint32 | Kind::Sint64, _, Some(number))
                if *kind == Kind::Sint64 || signed(number) =>
            {
                put_signed(number, out);
                return Ok(Varint);
            }
            _ => refuse!(
                "the Protobuf type {kind:?} cannot hold this {}",
                value_name(value)
            ),
        };
        encode_varint(number, out);
        Ok(Varint)
    }
}

/// The fields of the message that stands for a logical type; none for other messages.
fn logical_parts(message: &str, logical: Option<Logical>, value: &Value) -> Result<Vec<Value>> {
    let numbers = match (message, logical, value) {
        (DECIMAL, Some(Logical::Decimal(scale)), Value::Bytes(bytes)) => {
            let precision = Decimal::from_bytes(bytes, 0)?
                .to_string()
                .trim_start_matches('-')
                .len();
            return Ok(vec![
                value.clone(),
                Value::Int64(precision as i64),
                Value::Int32(scale),
            ]);
        }
        (DATE, Some(Logical::Date), Value::Int32(days)) => {
            <[i64; 3]>::from(Calendar::JulianGregorian.date_of((*days).into())).to_vec()
        }
        (TIME, Some(Logical::Time), Value::Int32(millis)) => [
            millis / 3_600_000,
            millis / 60_000 % 60,
            millis / 1000 % 60,
            millis % 1000 * 1_000_000,
        ]
        .map(i64::from)
        .to_vec(),
        (TIMESTAMP, Some(Logical::Timestamp), Value::Int64(millis)) => {
            vec![millis.div_euclid(1000), millis.rem_euclid(1000) * 1_000_000]
        }
        _ => Vec::new(),
    };
    Ok(numbers.into_iter().map(Value::Int64).collect())
}
