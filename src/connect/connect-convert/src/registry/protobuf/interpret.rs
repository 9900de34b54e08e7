//! The Connect schema of a Protobuf message.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_connect_api::{Config, Field, Result, Schema, Type};
use milena_schema::protobuf::field_parameter;
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor};

use super::recursion::Outline;
use super::{
    DATE, DECIMAL, ENUM, PRECISION, TAG, TIME, TIMESTAMP, TYPE, UNION, WRAPPER_VALUE, is_wrapper,
};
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

/// The fields outside of [`unions`], in the order of the file.
pub fn plain_fields(message: &MessageDescriptor) -> Vec<FieldDescriptor> {
    let mut fields = Vec::new();
    for declared in &message.descriptor_proto().field {
        if let Some(field) = message.get_field_by_name(declared.name())
            && field
                .containing_oneof()
                .is_none_or(|oneof| oneof.is_synthetic())
        {
            fields.push(field);
        }
    }
    fields
}

/// The schema of `message`. The `recursive` types are written out only where `outline` has a
/// message. Elsewhere they are structs without fields.
pub fn interpret(
    message: &MessageDescriptor,
    options: Options,
    recursive: &BTreeSet<String>,
    outline: &Outline,
) -> Result<Schema> {
    let mut interpreter = Interpreter {
        options,
        recursive,
        unfolding: Unfolding::default(),
    };
    interpreter.message(message, Some(outline))
}

struct Interpreter<'e> {
    options: Options,
    recursive: &'e BTreeSet<String>,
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

    /// Whether `message` is a recursive type that is not written out here, because the record has
    /// no message in this place.
    fn is_cut_off(&self, message: &MessageDescriptor, outline: Option<&Outline>) -> bool {
        outline.is_none() && self.recursive.contains(message.full_name())
    }

    fn message(
        &mut self,
        message: &MessageDescriptor,
        outline: Option<&Outline>,
    ) -> Result<Schema> {
        // A wrapper such as `google.protobuf.Int32Value` stands for its only field.
        let unwraps = self.options.unwraps_records || self.options.wraps_optional;
        if unwraps
            && is_wrapper(message.full_name())
            && let Some(value) = message.get_field(WRAPPER_VALUE)
            && let Some(kind) = scalar(&value.kind())
        {
            return Ok(Schema::new(kind));
        }

        if self.is_cut_off(message, outline) {
            let without_fields = Schema::new(Type::Struct(Vec::new()));
            return Ok(without_fields.named(self.name(message.full_name())));
        }

        self.unfolding.enter()?;
        let mut fields = Vec::new();
        for (index, oneof) in unions(message).enumerate() {
            let mut members = Vec::new();
            for field in oneof.fields() {
                let schema = self.field(&field, outline)?.or_null();
                members.push(Field::new(field.name(), schema));
            }
            let union_name = format!("{UNION}{}", self.name(oneof.full_name()));
            let schema = Schema::new(Type::Struct(members)).named(union_name);

            let name = if self.options.numbers_unions {
                format!("{}_{index}", oneof.name())
            } else {
                oneof.name().into()
            };
            fields.push(Field::new(name, schema.or_null()));
        }

        for field in plain_fields(message) {
            fields.push(Field::new(field.name(), self.field(&field, outline)?));
        }

        let schema = Schema::new(structure(fields)?).named(self.name(message.full_name()));
        self.unfolding.leave(own_weight(&schema))?;
        Ok(schema)
    }

    /// The schema of `field`. `parent` is the outline of the message that has the field.
    fn field(&mut self, field: &FieldDescriptor, parent: Option<&Outline>) -> Result<Schema> {
        self.unfolding.enter()?;
        let outline = parent.and_then(|parent| parent.field(field.number()));
        let mut schema = self.single(field, outline)?;
        self.unfolding.leave(own_weight(&schema))?;

        // A list of entries has already become a map.
        if field.is_list() && !matches!(schema.kind, Type::Map(..)) {
            schema = Schema::new(Type::Array(Arc::new(schema.or_null()))).or_null();
        }

        // Unless the converter keeps null apart from a zero, every field is optional.
        let keeps_null = self.options.marks_optional || self.options.wraps_optional;
        if field.supports_presence() || !keeps_null {
            schema.optional = true;
        }

        Ok(schema.with_parameter(TAG, field.number().to_string()))
    }

    /// The schema of one value of `field`, which may be a list.
    fn single(&mut self, field: &FieldDescriptor, outline: Option<&Outline>) -> Result<Schema> {
        let kind = field.kind();
        match &kind {
            Kind::Enum(descriptor) => {
                let mut schema = Schema::new(Type::String)
                    .named(self.name(descriptor.full_name()))
                    .with_parameter(ENUM, descriptor.name());
                for value in &descriptor.enum_descriptor_proto().value {
                    let parameter = format!("{ENUM}.{}", value.name());
                    schema = schema.with_parameter(parameter, value.number().to_string());
                }
                Ok(schema.or_null())
            }
            Kind::Message(descriptor) => Ok(self.nested(field, descriptor, outline)?.or_null()),
            _ => {
                let connect_type = field_parameter(field, "connect.type");
                let mut schema = Schema::new(match (&kind, connect_type.as_deref()) {
                    (Kind::Int32, Some("int8")) => Type::Int8,
                    (Kind::Int32, Some("int16")) => Type::Int16,
                    _ => scalar(&kind).unwrap_or(Type::Bytes),
                });

                // The parameter keeps the encoding of an integer such as `sint32`.
                let encoding = match kind {
                    Kind::Uint32 => "uint32",
                    Kind::Uint64 => "uint64",
                    Kind::Sint32 => "sint32",
                    Kind::Sint64 => "sint64",
                    Kind::Fixed32 => "fixed32",
                    Kind::Fixed64 => "fixed64",
                    Kind::Sfixed32 => "sfixed32",
                    Kind::Sfixed64 => "sfixed64",
                    _ => return Ok(schema),
                };
                if matches!(schema.kind, Type::Int32 | Type::Int64) {
                    schema = schema.with_parameter(TYPE, encoding.to_owned());
                }
                Ok(schema)
            }
        }
    }

    /// The schema of a field whose type is `message`: a logical type, a map or a struct.
    fn nested(
        &mut self,
        field: &FieldDescriptor,
        message: &MessageDescriptor,
        outline: Option<&Outline>,
    ) -> Result<Schema> {
        match message.full_name() {
            DECIMAL => return Ok(decimal(field)),
            DATE => return Ok(Logical::Date.schema()),
            TIME => return Ok(Logical::Time.schema()),
            TIMESTAMP => return Ok(Logical::Timestamp.schema()),
            _ => {}
        }

        let Some(entry) = MapEntry::of(field, message) else {
            return self.message(message, outline);
        };

        // A map is written out even where the record has no entry. That would never end for an
        // entry whose key or value is a list of the same entries.
        let contains_list = is_repeated(&entry.key) || is_repeated(&entry.value);
        if contains_list && self.is_cut_off(message, outline) {
            return self.message(message, None);
        }

        let keys = Arc::new(self.field(&entry.key, outline)?);
        let values = Arc::new(self.field(&entry.value, outline)?);
        Ok(Schema::new(Type::Map(keys, values)).named(snake_case(self.name(entry.map_name))))
    }
}

/// A repeated message that stands for a map: its name ends in `Entry`, and its only fields are
/// `key` and `value`.
struct MapEntry<'a> {
    /// The full name of the message without `Entry`.
    map_name: &'a str,
    key: FieldDescriptor,
    value: FieldDescriptor,
}

impl<'a> MapEntry<'a> {
    /// `message` is the type of `field`.
    fn of(field: &FieldDescriptor, message: &'a MessageDescriptor) -> Option<MapEntry<'a>> {
        let map_name = message.full_name().strip_suffix("Entry")?;
        let mut fields = message.fields();
        if !is_repeated(field) || fields.len() != 2 {
            return None;
        }

        let key = fields.next()?;
        let value = fields.next()?;
        if key.name() != "key" || value.name() != "value" {
            return None;
        }

        Some(MapEntry {
            map_name,
            key,
            value,
        })
    }
}

fn is_repeated(field: &FieldDescriptor) -> bool {
    field.is_list() || field.is_map()
}

fn decimal(field: &FieldDescriptor) -> Schema {
    let scale = field_parameter(field, "scale").and_then(|scale| scale.parse().ok());
    let schema = Schema::decimal(scale.unwrap_or(0));
    match field_parameter(field, "precision") {
        Some(digits) => schema.with_parameter(PRECISION, digits),
        None => schema,
    }
}

/// Only the part after the last dot changes.
fn snake_case(name: &str) -> String {
    let start = name.rfind('.').map_or(0, |dot| dot + 1);
    let (package, simple) = name.split_at(start);

    let mut result = package.to_owned();
    for (index, character) in simple.char_indices() {
        if index > 0 && character.is_ascii_uppercase() {
            result.push('_');
        }
        result.push(character.to_ascii_lowercase());
    }
    result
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
