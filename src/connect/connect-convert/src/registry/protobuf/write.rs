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
    /// The message indexes, which tell a reader which message of the file follows.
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

/// A field of a message, and what is written into it.
struct Part<'a> {
    field: FieldDescriptor,
    schema: Option<&'a Schema>,
    value: &'a Value,
}

impl ProtobufWriter {
    /// Writes the file's message `name`, or else its first.
    pub fn new(
        schema: &milena_schema::Schema,
        name: Option<&str>,
        config: &Config,
    ) -> Result<ProtobufWriter> {
        let found = schema
            .find_message(name)
            .or_else(|| schema.find_message(None));
        let Some((message, prefix)) = found else {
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
        message: &MessageDescriptor,
        schema: Option<&Schema>,
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let logical_values =
            logical_parts(message.full_name(), schema.and_then(Logical::of), value)?;

        let mut parts = Vec::new();
        if !logical_values.is_empty() {
            for (field, value) in message.fields().zip(&logical_values) {
                parts.push(Part {
                    field,
                    schema: None,
                    value,
                });
            }
        } else if let Value::Struct(values) = value
            && let Some(schema) = schema
        {
            self.collect(message, schema, values, &mut parts);
        } else if let Value::Map(entries) = value {
            let (_, schema) = entry_schemas(schema);
            for (key, value) in entries {
                if let Value::String(name) = key
                    && let Some(field) = self.field_of(message, name)
                {
                    parts.push(Part {
                        field,
                        schema,
                        value,
                    });
                }
            }
        } else if is_wrapper(message.full_name()) {
            for field in message.fields() {
                parts.push(Part {
                    field,
                    schema: None,
                    value,
                });
            }
        } else {
            refuse!(
                "the Protobuf type is {}, but the value is {}",
                message.full_name(),
                value_name(value)
            );
        }

        parts.sort_by_key(|part| part.field.number());
        for part in parts {
            self.field(&part.field, part.schema, part.value, out)
                .map_err(|error| in_field(part.field.name(), error))?;
        }
        Ok(())
    }

    fn field_of(&self, message: &MessageDescriptor, name: &str) -> Option<FieldDescriptor> {
        message.get_field_by_name(&identifier(name, self.scrubs))
    }

    /// Adds the fields of a struct that are set. The members of a oneof are fields of the message
    /// itself.
    fn collect<'a>(
        &self,
        message: &MessageDescriptor,
        schema: &'a Schema,
        values: &'a [Value],
        parts: &mut Vec<Part<'a>>,
    ) {
        for (field, value) in schema.fields().iter().zip(values) {
            let value = if self.fills_defaults {
                or_default(&field.schema, value)
            } else {
                value
            };
            if matches!(value, Value::Null) {
                continue;
            }

            if union_name(&field.schema).is_some()
                && let Value::Struct(members) = value
            {
                self.collect(message, &field.schema, members, parts);
            } else if let Some(target) = self.field_of(message, &field.name) {
                parts.push(Part {
                    field: target,
                    schema: Some(&*field.schema),
                    value,
                });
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
                for item in items {
                    self.single(&kind, None, item, &mut body)?;
                }
                if !items.is_empty() {
                    tagged(LengthDelimited, &body, out);
                }
            }
            (Value::Array(items), _) if is_repeated => {
                for item in items {
                    body.clear();
                    let wire_type = self.single(&kind, item_schema(schema), item, &mut body)?;
                    tagged(wire_type, &body, out);
                }
            }
            (Value::Map(entries), Kind::Message(entry))
                if is_repeated && entry.fields().len() == 2 =>
            {
                let (keys, values) = entry_schemas(schema);
                for (key, value) in entries {
                    body.clear();
                    let parts = [(keys, key), (values, value)];
                    for (field, (schema, value)) in entry.fields().zip(parts) {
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
                // Protobuf leaves out a zero, unless a reader can tell it from a missing field.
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

        let fits_i32 = |number| i32::try_from(number).is_ok();
        let fits_u32 = |number| u32::try_from(number).is_ok();
        let number = match (kind, value, integer(value)) {
            (_, Value::Null, _) => refuse!("Protobuf has no null in arrays"),
            (Kind::Message(message), ..) => {
                self.message(message, schema, value, out)?;
                return Ok(LengthDelimited);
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
            (Kind::Fixed32, _, Some(number)) if fits_u32(number) => {
                return put(ThirtyTwoBit, &number.to_le_bytes()[..4]);
            }
            (Kind::Sfixed32, _, Some(number)) if fits_i32(number) => {
                return put(ThirtyTwoBit, &number.to_le_bytes()[..4]);
            }
            (Kind::Bool, Value::Boolean(flag), _) => u64::from(*flag),
            (Kind::Enum(symbols), Value::String(symbol), _) => {
                let Some(found) = symbols.get_value_by_name(symbol) else {
                    let name = symbols.full_name();
                    refuse!("the value is not a symbol of the enum {name}");
                };
                i64::from(found.number()) as u64
            }
            (Kind::Int64 | Kind::Uint64, _, Some(number)) => number as u64,
            (Kind::Int32 | Kind::Enum(_), _, Some(number)) if fits_i32(number) => number as u64,
            (Kind::Uint32, _, Some(number)) if fits_u32(number) => number as u64,
            (Kind::Sint32 | Kind::Sint64, _, Some(number))
                if *kind == Kind::Sint64 || fits_i32(number) =>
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

/// The values of the fields, if `message` stands for the logical type. The result is empty for any
/// other message.
fn logical_parts(message: &str, logical: Option<Logical>, value: &Value) -> Result<Vec<Value>> {
    let numbers = match (message, logical, value) {
        (DECIMAL, Some(Logical::Decimal(scale)), Value::Bytes(bytes)) => {
            let unscaled = Decimal::from_bytes(bytes, 0)?.to_string();
            let precision = unscaled.trim_start_matches('-').len();
            return Ok(vec![
                value.clone(),
                Value::Int64(precision as i64),
                Value::Int32(scale),
            ]);
        }
        (DATE, Some(Logical::Date), Value::Int32(days)) => {
            let (year, month, day) = Calendar::JulianGregorian.date_of((*days).into());
            vec![year, month, day]
        }
        (TIME, Some(Logical::Time), Value::Int32(millis)) => {
            let millis = i64::from(*millis);
            let hours = millis / 3_600_000;
            let minutes = millis / 60_000 % 60;
            let seconds = millis / 1000 % 60;
            let nanos = millis % 1000 * 1_000_000;
            vec![hours, minutes, seconds, nanos]
        }
        (TIMESTAMP, Some(Logical::Timestamp), Value::Int64(millis)) => {
            vec![millis.div_euclid(1000), millis.rem_euclid(1000) * 1_000_000]
        }
        _ => Vec::new(),
    };
    Ok(numbers.into_iter().map(Value::Int64).collect())
}
