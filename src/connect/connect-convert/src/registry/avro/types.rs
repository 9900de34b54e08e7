//! The types of an Avro schema, with what their properties mean to Connect.

use std::sync::Arc;

use milena_connect_api::{Result, Type};
use milena_schema::avro::{self, Avro, Kind, TypeId};

use super::{ANYTHING, MAP_ENTRY};
use crate::json::Json;
use crate::model::refuse;

pub struct Types {
    pub avro: Arc<Avro>,
    /// One for each type, so that no record needs a search through properties.
    mappings: Vec<Mapping>,
}

/// How one Avro type maps to Connect's data model.
pub struct Mapping {
    /// Connect's type, if Avro's is primitive and not `null`.
    pub primitive: Option<Type>,
    /// The scale of a decimal.
    pub scale: Option<i32>,
    /// The types of the key and the value, if it is a record that stands for an entry of a map.
    pub entry: Option<(TypeId, TypeId)>,
    /// Whether it is the record in which data without a schema is written.
    pub is_anything: bool,
    /// For each field of a record, its default.
    pub defaults: Vec<Option<Json<'static>>>,
}

impl Types {
    pub fn new(schema: &milena_schema::Schema) -> Result<Types> {
        let Some(avro) = schema.avro() else {
            refuse!("the schema type is {}, not AVRO", schema.format())
        };
        let mappings = avro.types().iter().map(Mapping::new).collect();
        Ok(Types { avro, mappings })
    }

    pub fn mapping(&self, id: TypeId) -> &Mapping {
        &self.mappings[id]
    }
}

impl Mapping {
    fn new(of: &avro::Type) -> Mapping {
        let is_decimal =
            matches!(of.kind, Kind::Bytes | Kind::Fixed(_)) && of.logical_type() == Some("decimal");
        Mapping {
            primitive: primitive(of),
            scale: is_decimal.then(|| of.number("scale").unwrap_or(0)),
            entry: entry(of),
            is_anything: of.name == ANYTHING,
            defaults: of
                .fields()
                .iter()
                .map(|field| field.default_value().map(Json::into_owned))
                .collect(),
        }
    }
}

fn primitive(of: &avro::Type) -> Option<Type> {
    Some(match (&of.kind, of.text("connect.type")) {
        (Kind::Int, Some("int8")) => Type::Int8,
        (Kind::Int, Some("int16")) => Type::Int16,
        (Kind::Int, _) => Type::Int32,
        (Kind::Long, _) => Type::Int64,
        (Kind::Float, _) => Type::Float32,
        (Kind::Double, _) => Type::Float64,
        (Kind::Boolean, _) => Type::Boolean,
        (Kind::String, _) => Type::String,
        (Kind::Bytes, _) => Type::Bytes,
        _ => return None,
    })
}

fn entry(of: &avro::Type) -> Option<(TypeId, TypeId)> {
    let is_marked = of.name == MAP_ENTRY || of.text("connect.internal.type") == Some("MapEntry");
    match of.fields() {
        [key, value] if is_marked && key.name == "key" && value.name == "value" => {
            Some((key.of, value.of))
        }
        _ => None,
    }
}
