//! Reads a Protobuf record.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_connect_api::{Config, Data, Error, Field, Result, Schema, Type, Value};
use milena_text::date::Calendar;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, ReflectMessage, Value as Proto};

use super::interpret::{Options, interpret, plain_fields, unions};
use super::recursion::{Outline, endless_types};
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
    endless: Arc<BTreeSet<String>>,
    /// Empty unless there are endless types: all other records of a type have the same schema.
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
        let of = record.descriptor();
        let known = self.schemas.get(of.full_name());
        let endless = match known {
            Some(known) => known.endless.clone(),
            None => Arc::new(endless_types(&of)?),
        };
        let outline = if endless.is_empty() {
            Outline::default()
        } else {
            Outline::of(record)
        };
        if let Some(known) = known.filter(|known| known.outline == outline) {
            return Ok(known.schema.clone());
        }

        let schema = interpret(&of, self.options, &endless, &outline)?;
        let schema = Arc::new(Schema {
            version: self.version,
            ..schema
        });
        if self.schemas.len() >= SCHEMAS_MAX {
            self.schemas.clear();
        }
        self.schemas.insert(
            of.full_name().to_owned(),
            Known {
                schema: schema.clone(),
                endless,
                outline,
            },
        );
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
        let of = self
            .file
            .message(&mut payload)
            .map_err(|error| Error::Data(error.to_string()))?;
        let decoded =
            DynamicMessage::decode(of, payload).map_err(|error| Error::Data(error.to_string()))?;
        let schema = self.schema(&decoded)?;
        Ok(Data::new(
            &schema,
            message(&schema, &decoded, &mut Budget::default())?,
        ))
    }
}

fn message(schema: &Schema, message: &DynamicMessage, budget: &mut Budget) -> Result<Value> {
    if let Some(logical) = Logical::of(schema) {
        return logical_value(logical, message);
    }

    let of = message.descriptor();
    let Type::Struct(fields) = &schema.kind else {
        // a wrapper
        return of
            .get_field(1)
            .map_or(Ok(Value::Null), |own| field(schema, message, &own, budget));
    };

    let named = |target: &Field, own: FieldDescriptor, budget: &mut Budget| {
        field(&target.schema, message, &own, budget).map_err(|error| in_field(&target.name, error))
    };

    let (mut fields, mut values) = (fields.iter(), Vec::with_capacity(fields.len()));
    for (oneof, union) in unions(&of).zip(&mut fields) {
        let members = union
            .schema
            .fields()
            .iter()
            .zip(oneof.fields())
            .map(|(target, own)| named(target, own, budget));
        let members: Vec<_> = members.collect::<Result<_>>()?;
        values.push(if members.iter().all(|member| *member == Value::Null) {
            Value::Null
        } else {
            Value::Struct(members)
        });
    }

    for (own, target) in plain_fields(&of).into_iter().zip(fields) {
        values.push(named(target, own, budget)?);
    }

    Ok(Value::Struct(values))
}

fn field(
    schema: &Schema,
    message: &DynamicMessage,
    field: &FieldDescriptor,
    budget: &mut Budget,
) -> Result<Value> {
    // a missing field takes no bytes
    budget.spend(size_of::<Value>())?;
    if field.supports_presence() && !message.has_field(field) {
        return Ok(Value::Null);
    }
    value(schema, &field.kind(), &message.get_field(field), budget)
}

fn value(schema: &Schema, kind: &Kind, own: &Proto, budget: &mut Budget) -> Result<Value> {
    Ok(match (own, &schema.kind, kind) {
        (Proto::List(items), Type::Array(of), _) => Value::Array(
            items
                .iter()
                .map(|item| value(of, kind, item, budget))
                .collect::<Result<_>>()?,
        ),
        (Proto::List(entries), Type::Map(keys, values), Kind::Message(of)) => {
            let mut pairs = Vec::new();
            for entry in entries.iter().filter_map(Proto::as_message) {
                let mut parts = of
                    .fields()
                    .zip([keys, values])
                    .map(|(own, schema)| field(schema, entry, &own, budget));
                let mut next = || parts.next().unwrap_or(Ok(Value::Null));
                pairs.push((next()?, next()?));
            }

            Value::Map(pairs)
        }
        (Proto::Map(entries), Type::Map(keys, values), Kind::Message(of)) => {
            let key_kind = of.map_entry_key_field().kind();
            let value_kind = of.map_entry_value_field().kind();

            // the library keeps them in hash order
            let sorted =
                entries
                    .iter()
                    .collect::<BTreeMap<_, _>>()
                    .into_iter()
                    .map(|(key, own)| {
                        Ok((
                            value(keys, &key_kind, &key.clone().into(), budget)?,
                            value(values, &value_kind, own, budget)?,
                        ))
                    });
            Value::Map(sorted.collect::<Result<_>>()?)
        }
        (Proto::Message(inner), ..) => message(schema, inner, budget)?,
        (Proto::EnumNumber(number), _, Kind::Enum(of)) => {
            let unknown = || format!("UNKNOWN_ENUM_VALUE_{}_{number}", of.name());
            let symbol = of
                .get_value(*number)
                .map_or_else(unknown, |found| found.name().to_owned());
            budget.spend(symbol.len())?;
            Value::String(symbol)
        }
        (Proto::Bool(flag), ..) => Value::Boolean(*flag),
        (Proto::I32(number), target, _) => integer_as(target, (*number).into())?,
        (Proto::U32(number), ..) => Value::Int64((*number).into()),
        (Proto::I64(number), ..) => Value::Int64(*number),
        // as in Java, the upper half becomes negative
        (Proto::U64(number), ..) => Value::Int64(*number as i64),
        (Proto::F32(number), ..) => Value::Float32(*number),
        (Proto::F64(number), ..) => Value::Float64(*number),
        (Proto::String(text), ..) => Value::String(text.clone()),
        (Proto::Bytes(bytes), ..) => Value::Bytes(bytes.clone()),
        _ => refuse!("the Protobuf type {kind:?} is not supported here"),
    })
}

fn logical_value(logical: Logical, message: &DynamicMessage) -> Result<Value> {
    let small = |number| {
        message
            .get_field_by_number(number)
            .and_then(|value| value.as_i32())
            .unwrap_or(0)
    };
    let first = message.get_field_by_number(1);
    let part = |number| i64::from(small(number));

    match logical {
        Logical::Decimal(scale) => {
            let unscaled = first
                .as_ref()
                .and_then(|value| value.as_bytes())
                .filter(|bytes| !bytes.is_empty());
            let decimal = Decimal::from_bytes(unscaled.map_or(&[0], |bytes| bytes), small(3))?;
            Ok(Value::Bytes(decimal.rescaled(scale)?.to_bytes()))
        }
        Logical::Date if !(1..=12).contains(&part(2)) || !(1..=31).contains(&part(3)) => {
            refuse!("the date lacks a valid month or day")
        }
        Logical::Date => integer_as(
            &Type::Int32,
            Calendar::JulianGregorian.days_of(part(1), part(2), part(3)),
        ),
        Logical::Time => integer_as(
            &Type::Int32,
            ((part(1) * 60 + part(2)) * 60 + part(3)) * 1000 + part(4) / 1_000_000,
        ),
        Logical::Timestamp => {
            let seconds = first.and_then(|value| value.as_i64()).unwrap_or(0);
            match seconds
                .checked_mul(1000)
                .and_then(|millis| millis.checked_add(part(2) / 1_000_000))
            {
                Some(millis) => Ok(Value::Int64(millis)),
                None => refuse!("the timestamp is out of range"),
            }
        }
    }
}
