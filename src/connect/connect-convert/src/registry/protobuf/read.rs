//! Reads a Protobuf record.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_connect_api::{Config, Data, Error, Field, Result, Schema, Type, Value};
use milena_text::date::Calendar;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, ReflectMessage, Value as Proto};

use super::WRAPPER_VALUE;
use super::interpret::{Options, interpret, plain_fields, unions};
use super::recursion::{Outline, recursive_types};
use crate::cache::weight;
use crate::java::Decimal;
use crate::model::{Budget, Logical, in_field, integer_as, refuse};
use crate::registry::Reader;

/// The most messages of one file whose schemas are kept.
const SCHEMAS_MAX: usize = 64;

pub struct ProtobufReader {
    file: milena_schema::Schema,
    version: Option<i32>,
    options: Options,
    schemas: BTreeMap<String, Known>,
}

/// The schema of the last record of one message type.
struct Known {
    schema: Arc<Schema>,
    recursive: Arc<BTreeSet<String>>,
    /// Empty unless there are recursive types: all other records of a type have the same schema.
    outline: Outline,
}

impl ProtobufReader {
    /// `version` is that of the schema in its subject.
    pub fn new(
        file: &milena_schema::Schema,
        version: Option<i32>,
        config: &Config,
    ) -> ProtobufReader {
        ProtobufReader {
            file: file.clone(),
            version,
            options: Options::new(config),
            schemas: BTreeMap::new(),
        }
    }

    fn schema(&mut self, record: &DynamicMessage) -> Result<Arc<Schema>> {
        let descriptor = record.descriptor();
        let known = self.schemas.get(descriptor.full_name());
        let recursive = match known {
            Some(known) => known.recursive.clone(),
            None => Arc::new(recursive_types(&descriptor)?),
        };
        let outline = if recursive.is_empty() {
            Outline::default()
        } else {
            Outline::of(record)
        };
        if let Some(known) = known
            && known.outline == outline
        {
            return Ok(known.schema.clone());
        }

        let schema = interpret(&descriptor, self.options, &recursive, &outline)?;
        let schema = Arc::new(Schema {
            version: self.version,
            ..schema
        });

        if self.schemas.len() >= SCHEMAS_MAX {
            self.schemas.clear();
        }
        let known = Known {
            schema: schema.clone(),
            recursive,
            outline,
        };
        self.schemas
            .insert(descriptor.full_name().to_owned(), known);
        Ok(schema)
    }
}

impl Reader for ProtobufReader {
    fn weight(&self) -> usize {
        self.schemas
            .values()
            .map(|known| weight(&known.schema))
            .sum()
    }

    fn read(&mut self, mut payload: &[u8]) -> Result<Data> {
        let descriptor = self
            .file
            .message(&mut payload)
            .map_err(|error| Error::Data(error.to_string()))?;
        let decoded = DynamicMessage::decode(descriptor, payload)
            .map_err(|error| Error::Data(error.to_string()))?;

        let schema = self.schema(&decoded)?;
        let value = message(&schema, &decoded, &mut Budget::default())?;
        Ok(Data::new(&schema, value))
    }
}

fn message(schema: &Schema, message: &DynamicMessage, budget: &mut Budget) -> Result<Value> {
    if let Some(logical) = Logical::of(schema) {
        return logical_value(logical, message);
    }

    let descriptor = message.descriptor();
    let Type::Struct(fields) = &schema.kind else {
        // The message is a wrapper, and stands for its only field.
        return match descriptor.get_field(WRAPPER_VALUE) {
            Some(inner) => field(schema, message, &inner, budget),
            None => Ok(Value::Null),
        };
    };

    let read_field = |target: &Field, source: FieldDescriptor, budget: &mut Budget| {
        field(&target.schema, message, &source, budget)
            .map_err(|error| in_field(&target.name, error))
    };

    // The struct has first one field for each oneof, and then the other fields of the message.
    let mut values = Vec::with_capacity(fields.len());
    let mut targets = fields.iter();
    for (oneof, union) in unions(&descriptor).zip(&mut targets) {
        let mut members = Vec::new();
        for (target, source) in union.schema.fields().iter().zip(oneof.fields()) {
            members.push(read_field(target, source, budget)?);
        }

        values.push(if members.iter().all(|member| *member == Value::Null) {
            Value::Null
        } else {
            Value::Struct(members)
        });
    }

    for (source, target) in plain_fields(&descriptor).into_iter().zip(targets) {
        values.push(read_field(target, source, budget)?);
    }

    Ok(Value::Struct(values))
}

fn field(
    schema: &Schema,
    message: &DynamicMessage,
    field: &FieldDescriptor,
    budget: &mut Budget,
) -> Result<Value> {
    // A missing field takes no bytes.
    budget.spend(size_of::<Value>())?;
    if field.supports_presence() && !message.has_field(field) {
        return Ok(Value::Null);
    }
    value(schema, &field.kind(), &message.get_field(field), budget)
}

fn value(schema: &Schema, kind: &Kind, proto: &Proto, budget: &mut Budget) -> Result<Value> {
    Ok(match (proto, &schema.kind, kind) {
        (Proto::List(items), Type::Array(item_schema), _) => {
            let mut values = Vec::with_capacity(items.len());
            for item in items {
                values.push(value(item_schema, kind, item, budget)?);
            }
            Value::Array(values)
        }
        (Proto::List(entries), Type::Map(keys, values), Kind::Message(entry_type)) => {
            let mut pairs = Vec::new();
            for entry in entries.iter().filter_map(Proto::as_message) {
                let mut parts = entry_type.fields();
                let mut read_part = |schema: &Schema| match parts.next() {
                    Some(part) => field(schema, entry, &part, budget),
                    None => Ok(Value::Null),
                };
                pairs.push((read_part(keys)?, read_part(values)?));
            }

            Value::Map(pairs)
        }
        (Proto::Map(entries), Type::Map(keys, values), Kind::Message(entry_type)) => {
            let key_kind = entry_type.map_entry_key_field().kind();
            let value_kind = entry_type.map_entry_value_field().kind();

            // The library keeps the entries in hash order, which differs from run to run.
            let sorted: BTreeMap<_, _> = entries.iter().collect();
            let mut pairs = Vec::with_capacity(sorted.len());
            for (key, item) in sorted {
                let key = value(keys, &key_kind, &key.clone().into(), budget)?;
                pairs.push((key, value(values, &value_kind, item, budget)?));
            }
            Value::Map(pairs)
        }
        (Proto::Message(inner), ..) => message(schema, inner, budget)?,
        (Proto::EnumNumber(number), _, Kind::Enum(descriptor)) => {
            let symbol = match descriptor.get_value(*number) {
                Some(found) => found.name().to_owned(),
                None => format!("UNKNOWN_ENUM_VALUE_{}_{number}", descriptor.name()),
            };
            budget.spend(symbol.len())?;
            Value::String(symbol)
        }
        (Proto::Bool(flag), ..) => Value::Boolean(*flag),
        (Proto::I32(number), target, _) => integer_as(target, (*number).into())?,
        (Proto::U32(number), ..) => Value::Int64((*number).into()),
        (Proto::I64(number), ..) => Value::Int64(*number),
        // As in Java, the upper half becomes negative.
        (Proto::U64(number), ..) => Value::Int64(*number as i64),
        (Proto::F32(number), ..) => Value::Float32(*number),
        (Proto::F64(number), ..) => Value::Float64(*number),
        (Proto::String(text), ..) => Value::String(text.clone()),
        (Proto::Bytes(bytes), ..) => Value::Bytes(bytes.clone()),
        _ => refuse!("the Protobuf type {kind:?} is not supported here"),
    })
}

/// The value of a message that stands for a logical type. Its fields are read by their numbers,
/// and a missing one is zero.
fn logical_value(logical: Logical, message: &DynamicMessage) -> Result<Value> {
    let int32 = |number| {
        message
            .get_field_by_number(number)
            .and_then(|value| value.as_i32())
            .unwrap_or(0)
    };
    let part = |number| i64::from(int32(number));

    match logical {
        Logical::Decimal(scale) => {
            let first = message.get_field_by_number(1);
            let unscaled = match first.as_deref().and_then(Proto::as_bytes) {
                Some(bytes) if !bytes.is_empty() => &bytes[..],
                _ => &[0],
            };
            let own_scale = int32(3);
            let decimal = Decimal::from_bytes(unscaled, own_scale)?;
            Ok(Value::Bytes(decimal.rescaled(scale)?.to_bytes()))
        }
        Logical::Date => {
            let [year, month, day] = [1, 2, 3].map(part);
            if !(1..=12).contains(&month) || !(1..=31).contains(&day) {
                refuse!("the date lacks a valid month or day");
            }
            let days = Calendar::JulianGregorian.days_of(year, month, day);
            integer_as(&Type::Int32, days)
        }
        Logical::Time => {
            let [hours, minutes, seconds, nanos] = [1, 2, 3, 4].map(part);
            let millis = ((hours * 60 + minutes) * 60 + seconds) * 1000 + nanos / 1_000_000;
            integer_as(&Type::Int32, millis)
        }
        Logical::Timestamp => {
            let first = message.get_field_by_number(1);
            let seconds = first.and_then(|value| value.as_i64()).unwrap_or(0);
            let nanos = part(2);
            let millis = seconds.checked_mul(1000);
            match millis.and_then(|millis| millis.checked_add(nanos / 1_000_000)) {
                Some(millis) => Ok(Value::Int64(millis)),
                None => refuse!("the timestamp is out of range"),
            }
        }
    }
}
