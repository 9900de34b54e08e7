//! The Connect schema of an Avro schema.

use std::sync::Arc;

use milena_connect_api::{Config, Field, Result, Schema, Type, Value};
use milena_schema::avro::{self, Kind, TypeId};

use super::decode::decode;
use super::types::Types;
use super::write::write_default;
use super::{
    DEFAULT_PRECISION, ENUM, ENUM_DEFAULT, ENUM_DOC, FIELD_DEFAULT, FIELD_DOC, FIXED_SIZE,
    PRECISION, RECORD_DOC, UNION, UNNAMED,
};
use crate::cache::own_weight;
use crate::json::Json;
use crate::model::{Logical, refuse, required, structure};
use crate::registry::{Unfolding, set_parameters};

pub fn interpret(types: &Types, version: Option<i32>, config: &Config) -> Result<Schema> {
    let mut interpreter = Interpreter {
        types,
        has_metadata: config.flag("connect.meta.data"),
        has_full_names: config.flag("enhanced.avro.schema.support"),
        unfolding: Unfolding::default(),
    };
    let root = types.avro.root();
    let mut schema = interpreter.schema(root, None)?;

    let is_nullable = match &types.avro[root].kind {
        Kind::Union(branches) => types.avro.only_branch(branches).is_some(),
        _ => false,
    };
    if !is_nullable {
        schema.version = schema.version.or(version);
    }
    Ok(schema)
}

struct Interpreter<'a> {
    types: &'a Types,
    has_metadata: bool,
    has_full_names: bool,
    unfolding: Unfolding,
}

impl Interpreter<'_> {
    /// The schema of the type `id`. `field_default` is the default of the field that has this type.
    fn schema(&mut self, id: TypeId, field_default: Option<&Json>) -> Result<Schema> {
        let node = &self.types.avro[id];
        // A union of one type, with or without null, is that type.
        if let Kind::Union(branches) = &node.kind
            && let Some(only) = self.types.avro.only_branch(branches)
        {
            return Ok(Schema {
                optional: branches.len() > 1,
                ..self.schema(only, None)?
            });
        }

        self.unfolding.enter_named(&node.name)?;
        let mut schema = self.plain(id)?;
        self.add_properties(node, &mut schema);

        let type_default = node.property("connect.default");
        if self.has_metadata && field_default.is_some() && type_default.is_none() {
            schema = schema.with_parameter(FIELD_DEFAULT, "true");
        }

        // The default is JSON. It becomes a value by way of Avro's binary encoding. One that does
        // not fit is ignored, as in Confluent's converter.
        let mut bytes = Vec::new();
        if let Some(default) = field_default.or(type_default.as_ref())
            && write_default(self.types, id, default, 0, &mut bytes).is_ok()
        {
            schema.default = decode(self.types, id, &bytes)
                .ok()
                .filter(|default| *default != Value::Null);
        }

        self.unfolding
            .leave_named(&node.name, own_weight(&schema) + bytes.len())?;
        Ok(schema)
    }

    fn shared(&mut self, id: TypeId) -> Result<Arc<Schema>> {
        self.schema(id, None).map(Arc::new)
    }

    /// The schema of a type, without what its properties add.
    fn plain(&mut self, id: TypeId) -> Result<Schema> {
        let types = self.types;
        let node = &types.avro[id];
        let mapping = types.mapping(id);

        let kind = match (&mapping.primitive, &node.kind, node.logical_type()) {
            (Some(Type::Int32), _, Some("date")) => return Ok(Logical::Date.schema()),
            (Some(Type::Int32), _, Some("time-millis")) => return Ok(Logical::Time.schema()),
            (Some(Type::Int64), _, Some("timestamp-millis")) => {
                return Ok(Logical::Timestamp.schema());
            }
            (_, Kind::Bytes | Kind::Fixed(_), _) => return Ok(bytes(node, mapping.scale)),
            (Some(primitive), ..) => primitive.clone(),
            (_, Kind::Enum { symbols, default }, _) => {
                return Ok(self.enumeration(node, symbols, default.as_deref()));
            }
            (_, Kind::Map(values), _) => Type::Map(required(Type::String), self.shared(*values)?),
            (_, Kind::Array(items), _) => match types.mapping(*items).entry {
                Some((key, value)) => Type::Map(self.shared(key)?, self.shared(value)?),
                None => Type::Array(self.shared(*items)?),
            },
            (_, Kind::Record { .. }, _) => return self.record(node),
            (_, Kind::Union(branches), _) => return self.union(branches),
            _ => refuse!("Connect has no type for an Avro field that is always null"),
        };
        Ok(Schema::new(kind))
    }

    fn union(&mut self, branches: &[TypeId]) -> Result<Schema> {
        let avro = &self.types.avro;
        let mut fields = Vec::new();
        for branch in avro.without_null(branches) {
            let name = if self.has_full_names {
                avro[branch].label()
            } else {
                avro[branch].simple_label()
            };
            fields.push(Field::new(name, self.schema(branch, None)?.or_null()));
        }

        let optional = fields.len() < branches.len();
        Ok(Schema {
            optional,
            ..Schema::new(structure(fields)?).named(UNION)
        })
    }

    fn enumeration(&self, node: &avro::Type, symbols: &[String], default: Option<&str>) -> Schema {
        let mut schema = Schema::new(Type::String);
        for (prefix, text) in [(ENUM_DOC, node.doc.as_deref()), (ENUM_DEFAULT, default)] {
            if self.has_metadata
                && let Some(text) = text
            {
                schema = schema.with_parameter(format!("{prefix}{}", node.simple_label()), text);
            }
        }

        schema = schema.with_parameter(ENUM, &node.name);
        for symbol in symbols {
            schema = schema.with_parameter(format!("{ENUM}.{symbol}"), symbol);
        }
        schema
    }

    fn record(&mut self, node: &avro::Type) -> Result<Schema> {
        let mut fields = Vec::new();
        for field in node.fields() {
            let schema = self.schema(field.of, field.default_value().as_ref())?;
            fields.push(Field::new(&field.name, schema));
        }
        let mut schema = Schema::new(Type::Struct(fields));

        if self.has_metadata {
            if let Some(doc) = &node.doc {
                schema.parameters.push((RECORD_DOC.to_owned(), doc.clone()));
            }

            for field in node.fields() {
                if let Some(doc) = &field.doc {
                    schema
                        .parameters
                        .push((format!("{FIELD_DOC}{}", field.name), doc.clone()));
                }
            }
        }
        Ok(schema)
    }

    fn add_properties(&self, node: &avro::Type, schema: &mut Schema) {
        let properties = node.properties();
        let mut parameters: &[_] = &[];
        schema.doc = None;
        if self.has_metadata {
            parameters = properties
                .get("connect.parameters")
                .map_or(&[][..], Json::members);
            schema.doc = properties.text("connect.doc").map(str::to_owned);
        }

        let avro_properties = properties
            .members()
            .iter()
            .filter(|(name, _)| name.starts_with("avro"));
        set_parameters(schema, parameters.iter().chain(avro_properties));
        schema.version = properties.int("connect.version").or(schema.version);

        let name = properties.text("connect.name").unwrap_or(&node.name);
        if schema.name.is_none() && !name.is_empty() && !name.starts_with(UNNAMED) {
            schema.name = Some(name.to_owned());
        }

        // Transforms and sinks need the unit of a time that Connect has no type for.
        if schema.name.is_none()
            && schema.kind == Type::Int64
            && let Some(logical) = node.logical_type()
        {
            schema.name = Some(format!("avro:{logical}"));
        }
    }
}

fn bytes(node: &avro::Type, scale: Option<i32>) -> Schema {
    let mut schema = scale.map_or_else(|| Schema::new(Type::Bytes), Schema::decimal);
    if scale.is_some()
        && let Some(precision) = node.number::<i32>("precision")
        && precision != DEFAULT_PRECISION
    {
        schema = schema.with_parameter(PRECISION, precision.to_string());
    }

    if let Kind::Fixed(size) = node.kind {
        schema.with_parameter(FIXED_SIZE, size.to_string())
    } else {
        schema
    }
}
