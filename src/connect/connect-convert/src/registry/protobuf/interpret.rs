//! The Connect schema of a Protobuf message.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_connect_api::{Config, Field, Result, Schema, Type};
use milena_schema::protobuf::field_parameter;
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor};

use super::recursion::Outline;
use super::{DATE, DECIMAL, ENUM, PRECISION, TAG, TIME, TIMESTAMP, TYPE, UNION, is_wrapper};
use crate::cache::own_weight;
use crate::model::{Logical, structure};
use crate::registry::Unfolding;

#[derive(Clone, Copy)]
pub struct Options {
    has_full_names: bool,
    marks_optional: bool,
    wraps_optional: bool,
    unwraps_records: bool,
    numbers_unions: bool,
}

impl Options {
    pub fn new(config: &Config) -> Options {
        Options {
            has_full_names: config.flag("enhanced.protobuf.schema.support"),
            marks_optional: config.flag("optional.for.nullables"),
            wraps_optional: config.flag("wrapper.for.nullables"),
            unwraps_records: config.flag("wrapper.for.raw.primitives"),
            numbers_unions: config.flag("generate.index.for.unions"),
        }
    }
}

/// The fields of a message's struct are first these, then [`plain_fields`].
pub fn unions(message: &MessageDescriptor) -> impl Iterator<Item = OneofDescriptor> {
    message.oneofs().filter(|oneof| !oneof.is_synthetic())
}

/// In the order of the file.
pub fn plain_fields(message: &MessageDescriptor) -> Vec<FieldDescriptor> {
    let declared = message
        .descriptor_proto()
        .field
        .iter()
        .filter_map(|field| message.get_field_by_name(field.name()));

    declared
        .filter(|field| {
            field
                .containing_oneof()
                .is_none_or(|oneof| oneof.is_synthetic())
        })
        .collect()
}

/// The `endless` types are written out only where `outline` has a message. Elsewhere they are
/// structs without fields.
pub fn interpret(
    message: &MessageDescriptor,
    options: Options,
    endless: &BTreeSet<String>,
    outline: &Outline,
) -> Result<Schema> {
    Interpreter {
        options,
        endless,
        unfolding: Unfolding::default(),
    }
    .message(message, Some(outline))
}

struct Interpreter<'e> {
    options: Options,
    endless: &'e BTreeSet<String>,
    unfolding: Unfolding,
}

impl Interpreter<'_> {
    fn name<'a>(&self, full: &'a str) -> &'a str {
        if self.options.has_full_names {
            full
        } else {
            full.rsplit('.').next().unwrap_or(full)
        }
    }

    fn message(
        &mut self,
        message: &MessageDescriptor,
        outline: Option<&Outline>,
    ) -> Result<Schema> {
        let unwraps = self.options.unwraps_records || self.options.wraps_optional;
        if let Some(kind) = message.get_field(1).and_then(|value| scalar(&value.kind()))
            && unwraps
            && is_wrapper(message.full_name())
        {
            return Ok(Schema::new(kind));
        }

        if outline.is_none() && self.endless.contains(message.full_name()) {
            return Ok(Schema::new(Type::Struct(Vec::new())).named(self.name(message.full_name())));
        }

        self.unfolding.enter("")?;
        let mut fields = Vec::new();
        for (index, oneof) in unions(message).enumerate() {
            let members = oneof.fields().map(|field| {
                Ok(Field::new(
                    field.name(),
                    self.field(&field, outline)?.or_null(),
                ))
            });
            let schema = Schema::new(Type::Struct(members.collect::<Result<_>>()?));
            let name = if self.options.numbers_unions {
                format!("{}_{index}", oneof.name())
            } else {
                oneof.name().into()
            };
            fields.push(Field::new(
                name,
                schema
                    .named(format!("{UNION}{}", self.name(oneof.full_name())))
                    .or_null(),
            ));
        }

        for field in plain_fields(message) {
            fields.push(Field::new(field.name(), self.field(&field, outline)?));
        }

        let schema = Schema::new(structure(fields)?).named(self.name(message.full_name()));
        self.unfolding.leave("", own_weight(&schema))?;
        Ok(schema)
    }

    /// `parent` is the outline of the message that has the field.
    fn field(&mut self, field: &FieldDescriptor, parent: Option<&Outline>) -> Result<Schema> {
        self.unfolding.enter("")?;
        let mut schema = self.single(
            field,
            parent.and_then(|parent| parent.field(field.number())),
        )?;
        let bytes = own_weight(&schema);
        if field.is_list() && !matches!(schema.kind, Type::Map(..)) {
            schema = Schema::new(Type::Array(Arc::new(schema.or_null()))).or_null();
        }

        let Options {
            marks_optional,
            wraps_optional,
            ..
        } = self.options;
        schema.optional |= field.supports_presence() || !(marks_optional || wraps_optional);
        self.unfolding.leave("", bytes)?;
        Ok(schema.with_parameter(TAG, field.number().to_string()))
    }

    fn single(&mut self, field: &FieldDescriptor, outline: Option<&Outline>) -> Result<Schema> {
        let kind = field.kind();
        let schema = match &kind {
            Kind::Enum(of) => {
                let plain = Schema::new(Type::String)
                    .named(self.name(of.full_name()))
                    .with_parameter(ENUM, of.name());
                let values = of.enum_descriptor_proto().value.iter();
                values.fold(plain, |schema, value| {
                    schema.with_parameter(
                        format!("{ENUM}.{}", value.name()),
                        value.number().to_string(),
                    )
                })
            }
            Kind::Message(of) => self.nested(field, of, outline)?,
            _ => {
                let schema = Schema::new(
                    match (&kind, field_parameter(field, "connect.type").as_deref()) {
                        (Kind::Int32, Some("int8")) => Type::Int8,
                        (Kind::Int32, Some("int16")) => Type::Int16,
                        _ => scalar(&kind).unwrap_or(Type::Bytes),
                    },
                );
                let is_special = matches!(schema.kind, Type::Int32 | Type::Int64)
                    && !matches!(kind, Kind::Int32 | Kind::Int64);
                return Ok(if is_special {
                    schema.with_parameter(TYPE, format!("{kind:?}"))
                } else {
                    schema
                });
            }
        };
        Ok(schema.or_null())
    }

    fn nested(
        &mut self,
        field: &FieldDescriptor,
        of: &MessageDescriptor,
        outline: Option<&Outline>,
    ) -> Result<Schema> {
        let entry: Vec<_> = of.fields().take(3).collect();
        Ok(
            match (
                of.full_name(),
                &entry[..],
                of.full_name().strip_suffix("Entry"),
            ) {
                (DECIMAL, ..) => {
                    let schema = Schema::decimal(
                        field_parameter(field, "scale")
                            .and_then(|scale| scale.parse().ok())
                            .unwrap_or(0),
                    );
                    field_parameter(field, "precision")
                        .into_iter()
                        .fold(schema, |schema, digits| {
                            schema.with_parameter(PRECISION, digits)
                        })
                }
                (DATE, ..) => Logical::Date.schema(),
                (TIME, ..) => Logical::Time.schema(),
                (TIMESTAMP, ..) => Logical::Timestamp.schema(),
                (_, [key, value], Some(name))
                    if (field.is_list() || field.is_map())
                        && (key.name(), value.name()) == ("key", "value") =>
                {
                    // an entry whose value is a list of the same entries would never end
                    let is_list = |part: &FieldDescriptor| part.is_list() || part.is_map();
                    if outline.is_none()
                        && self.endless.contains(of.full_name())
                        && (is_list(key) || is_list(value))
                    {
                        return self.message(of, None);
                    }

                    let kind = Type::Map(
                        Arc::new(self.field(key, outline)?),
                        Arc::new(self.field(value, outline)?),
                    );
                    Schema::new(kind).named(snake_case(self.name(name)))
                }
                _ => self.message(of, outline)?,
            },
        )
    }
}

/// Only the part after the last dot changes.
fn snake_case(name: &str) -> String {
    let start = name.rfind('.').map_or(0, |dot| dot + 1);
    let letter = |(index, next): (usize, char)| match next.is_ascii_uppercase() && index >= start {
        true if index > start => format!("_{}", next.to_ascii_lowercase()),
        true => next.to_ascii_lowercase().to_string(),
        false => next.to_string(),
    };
    name.char_indices().map(letter).collect()
}

fn scalar(kind: &Kind) -> Option<Type> {
    Some(match kind {
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Type::Int32,
        Kind::Float => Type::Float32,
        Kind::Double => Type::Float64,
        Kind::Bool => Type::Boolean,
        Kind::String => Type::String,
        Kind::Bytes => Type::Bytes,
        Kind::Message(_) | Kind::Enum(_) => return None,
        _ => Type::Int64,
    })
}
