//! The Avro schema of a Connect schema.

use std::collections::BTreeMap;

use milena_connect_api::{Config, Result, Schema, Type, Value};

use super::{
    ANYTHING, DEFAULT_PRECISION, ENUM, ENUM_DEFAULT, ENUM_DOC, FIELD_DEFAULT, FIELD_DOC,
    FIXED_SIZE, MAP_ENTRY, PRECISION, RECORD_DOC, UNION, UNNAMED, identifier, simple_name,
};
use crate::json::{Json, schemaless_document};
use crate::model::{Logical, or_default, refuse};
use crate::registry::keys::SCRUB;
use crate::registry::symbols;

type Text = Json<'static>;

/// The text of the schema, and the full name of its record.
pub fn describe(schema: Option<&Schema>, config: &Config) -> Result<(String, Option<String>)> {
    let Some(schema) = schema else {
        return Ok((anything().to_text(), Some(ANYTHING.to_owned())));
    };

    let mut describer = Describer {
        has_metadata: config.flag("connect.meta.data"),
        has_enums: config.flag("enhanced.avro.schema.support"),
        scrubs: config.flag(SCRUB),
        allows_optional_keys: config.flag("allow.optional.map.keys"),
        defined: BTreeMap::new(),
        unnamed: Vec::new(),
    };
    let json = describer.any(schema)?;
    let is_record = matches!(schema.kind, Type::Struct(_)) && schema.name.as_deref() != Some(UNION);
    Ok((json.to_text(), is_record.then(|| describer.name(schema))))
}

/// The record for data without a schema: one optional field for each type.
fn anything() -> Text {
    let field = |name: &str, of: Text| Json::Object(Vec::new()).with("name", name).with("type", of);
    let optional =
        |name, of| field(name, Json::Array(vec!["null".into(), of])).with("default", Json::Null);
    let array = |items: Text| Json::of_type("array").with("items", items);

    let entry_fields = vec![
        field("key", ANYTHING.into()),
        field("value", ANYTHING.into()),
    ];
    let entry = named("record", MAP_ENTRY).with("fields", Json::Array(entry_fields));

    let primitives = [
        "boolean", "bytes", "double", "float", "int", "long", "string",
    ];
    let mut fields = Vec::new();
    for name in primitives {
        fields.push(optional(name, name.into()));
    }
    fields.push(optional("array", array(ANYTHING.into())));
    fields.push(optional("map", array(entry)));
    named("record", ANYTHING).with("fields", Json::Array(fields))
}

fn named(kind: &str, full: &str) -> Text {
    let (namespace, name) = full.rsplit_once('.').unwrap_or(("", full));
    Json::of_type(kind)
        .with("name", name)
        .with("namespace", namespace)
}

struct Describer<'a> {
    has_metadata: bool,
    has_enums: bool,
    scrubs: bool,
    allows_optional_keys: bool,
    /// What each name stands for.
    defined: BTreeMap<String, &'a Type>,
    unnamed: Vec<&'a Type>,
}

impl<'a> Describer<'a> {
    /// The full Avro name. Types without a name are numbered in the order of their first use.
    fn name(&mut self, schema: &'a Schema) -> String {
        if let Some(name) = &schema.name {
            let parts: Vec<_> = name
                .split('.')
                .map(|part| identifier(part, self.scrubs))
                .collect();
            return parts.join(".");
        }

        let index = match self.unnamed.iter().position(|kind| **kind == schema.kind) {
            Some(index) => index,
            None => {
                self.unnamed.push(&schema.kind);
                self.unnamed.len() - 1
            }
        };

        if index == 0 {
            UNNAMED.to_owned()
        } else {
            format!("{UNNAMED}{}", index + 1)
        }
    }

    /// Records the type of `name`, and returns whether the name is new. Avro defines a name at its
    /// first use, and refers to it afterwards.
    fn define(&mut self, name: &str, kind: &'a Type) -> Result<bool> {
        match self.defined.insert(name.to_owned(), kind) {
            Some(earlier) if earlier != kind => {
                refuse!("two different types have the name `{name}`")
            }
            earlier => Ok(earlier.is_none()),
        }
    }

    /// The type of `schema`, as a union with null if it is optional.
    fn any(&mut self, schema: &'a Schema) -> Result<Text> {
        let mut branches = match schema.name.as_deref() {
            Some(UNION) => schema
                .fields()
                .iter()
                .map(|field| self.required(&field.schema))
                .collect::<Result<_>>()?,
            _ if schema.optional => vec![self.required(schema)?],
            _ => return self.required(schema),
        };

        if schema.optional {
            // A default must have the type of the first branch, so null comes second if there is
            // one.
            let null_position = if has_own_default(schema) { 1 } else { 0 };
            branches.insert(null_position, "null".into());
        }

        Ok(Json::Array(branches))
    }

    fn is_avro_map(&self, keys: &Schema) -> bool {
        keys.kind == Type::String && (!keys.optional || self.allows_optional_keys)
    }

    /// The type of `schema` without null.
    fn required(&mut self, schema: &'a Schema) -> Result<Text> {
        let json = match &schema.kind {
            Type::Int8 | Type::Int16 | Type::Int32 => Json::of_type("int"),
            Type::Int64 => Json::of_type("long"),
            Type::Float32 => Json::of_type("float"),
            Type::Float64 => Json::of_type("double"),
            Type::Boolean => Json::of_type("boolean"),
            Type::String => match schema.parameter(ENUM) {
                Some(name) if self.has_enums => self.enumeration(schema, name)?,
                _ => Json::of_type("string"),
            },
            Type::Bytes => self.bytes(schema)?,
            Type::Array(items) => Json::of_type("array").with("items", self.any(items)?),
            Type::Map(keys, values) if self.is_avro_map(keys) => {
                Json::of_type("map").with("values", self.any(values)?)
            }
            Type::Map(keys, values) => {
                Json::of_type("array").with("items", self.entry(schema, keys, values)?)
            }
            Type::Struct(_) => self.record(schema)?,
        };
        self.with_properties(json, schema)
    }

    fn enumeration(&mut self, schema: &'a Schema, name: &str) -> Result<Text> {
        if !self.define(name, &schema.kind)? {
            return Ok(name.into());
        }

        let doc = schema.parameter(&format!("{ENUM_DOC}{}", simple_name(name)));
        let default = schema.parameter(&format!("{ENUM_DEFAULT}{}", simple_name(name)));
        let symbols = symbols(schema, ENUM).map(|(symbol, _)| symbol.into());
        Ok(named("enum", name)
            .with_some("doc", doc)
            .with("symbols", Json::Array(symbols.collect()))
            .with_some("default", default))
    }

    /// `fixed` if the schema has a name and a size, and otherwise `bytes`.
    fn bytes(&mut self, schema: &'a Schema) -> Result<Text> {
        let size = schema
            .parameter(FIXED_SIZE)
            .and_then(|size| size.parse::<i32>().ok());
        // All decimals have one name, so two of different sizes could not both be fixed.
        if size.is_none() || schema.name.is_none() || Logical::of(schema).is_some() {
            return Ok(Json::of_type("bytes"));
        }

        let name = self.name(schema);
        if !self.define(&name, &schema.kind)? {
            return Ok(name.as_str().into());
        }
        Ok(named("fixed", &name).with_some("size", size))
    }

    /// The record of a key and a value, for a map that is written as an array.
    fn entry(&mut self, map: &'a Schema, keys: &'a Schema, values: &'a Schema) -> Result<Text> {
        let name = if map.name.is_some() {
            self.name(map)
        } else {
            MAP_ENTRY.to_owned()
        };
        if !self.define(&name, &map.kind)? {
            return Ok(name.as_str().into());
        }

        let fields = vec![
            self.field("key", keys, None)?,
            self.field("value", values, None)?,
        ];
        let marker = map.name.is_some().then_some("MapEntry");
        Ok(named("record", &name)
            .with("fields", Json::Array(fields))
            .with_some("connect.internal.type", marker))
    }

    fn record(&mut self, schema: &'a Schema) -> Result<Text> {
        let name = self.name(schema);
        if !self.define(&name, &schema.kind)? {
            return Ok(name.as_str().into());
        }

        let docs: BTreeMap<_, _> = symbols(schema, FIELD_DOC.trim_end_matches('.')).collect();
        let mut fields = Vec::new();
        for field in schema.fields() {
            let doc = docs.get(&*field.name).copied();
            fields.push(self.field(&field.name, &field.schema, doc)?);
        }

        Ok(named("record", &name)
            .with_some("doc", schema.parameter(RECORD_DOC))
            .with("fields", Json::Array(fields)))
    }

    fn field(&mut self, name: &str, schema: &'a Schema, doc: Option<&str>) -> Result<Text> {
        let default = match &schema.default {
            Some(default) if has_own_default(schema) => Some(self.default(schema, default)?),
            Some(_) => None,
            None => schema.optional.then_some(Json::Null),
        };
        let field = Json::Object(Vec::new()).with("name", &*identifier(name, self.scrubs));
        Ok(field
            .with("type", self.any(schema)?)
            .with_some("doc", doc)
            .with_some("default", default))
    }

    /// Adds the properties that let a reader restore `schema`. If `json` is only a reference to a
    /// name, it stays as it is.
    fn with_properties(&self, mut json: Text, schema: &Schema) -> Result<Text> {
        let logical = Logical::of(schema);
        if let Some(Logical::Decimal(scale)) = logical {
            let precision = schema
                .parameter(PRECISION)
                .and_then(|precision| precision.parse().ok());
            json = json
                .with("scale", scale)
                .with("precision", precision.unwrap_or(DEFAULT_PRECISION));
        }

        if self.has_metadata {
            // A default that belongs to the field is not repeated in its type.
            let mut parameters = schema.parameters.clone();
            parameters.retain(|(name, _)| name != FIELD_DEFAULT);
            let default = match &schema.default {
                Some(default) if schema.parameter(FIELD_DEFAULT).is_none() => {
                    Some(self.default(schema, default)?)
                }
                _ => None,
            };
            // Avro has no integer type below 32 bits.
            let narrow = matches!(schema.kind, Type::Int8 | Type::Int16)
                .then(|| crate::model::type_name(&schema.kind));

            json = json
                .with_some("connect.doc", schema.doc.as_deref())
                .with_some("connect.version", schema.version)
                .with_some("connect.parameters", Json::of_parameters(&parameters))
                .with_some("connect.default", default)
                .with_some("connect.name", schema.written_name())
                .with_some("connect.type", narrow);
        }

        let logical = logical.map(|logical| match logical {
            Logical::Decimal(_) => "decimal",
            Logical::Date => "date",
            Logical::Time => "time-millis",
            Logical::Timestamp => "timestamp-millis",
        });
        json = json.with_some("logicalType", logical);

        for (name, value) in &schema.parameters {
            if name.starts_with("avro") {
                json = json.with(name, value.as_str());
            }
        }
        Ok(json)
    }

    /// `value` as Avro's schemas spell a default.
    fn default(&self, schema: &Schema, value: &Value) -> Result<Text> {
        Ok(match (&schema.kind, value) {
            (_, Value::Bytes(bytes)) => {
                Json::String(bytes.iter().map(|byte| char::from(*byte)).collect())
            }
            (Type::Array(item_schema), Value::Array(items)) => {
                let items = items.iter().map(|item| self.default(item_schema, item));
                Json::Array(items.collect::<Result<_>>()?)
            }
            (Type::Map(keys, values), Value::Map(entries)) => {
                let mut members = Vec::new();
                let mut records = Vec::new();
                for (key, value) in entries {
                    match (self.default(keys, key)?, self.default(values, value)?) {
                        (Json::String(key), value) if self.is_avro_map(keys) => {
                            members.push((key, value))
                        }
                        (key, value) => records.push(Json::Object(vec![
                            ("key".into(), key),
                            ("value".into(), value),
                        ])),
                    }
                }

                if self.is_avro_map(keys) {
                    Json::Object(members)
                } else {
                    Json::Array(records)
                }
            }
            (Type::Struct(fields), Value::Struct(values)) => {
                let mut members = Vec::new();
                for (field, value) in fields.iter().zip(values) {
                    let name = identifier(&field.name, self.scrubs).into_owned();
                    let value = self.default(&field.schema, or_default(&field.schema, value))?;
                    members.push((name.into(), value));
                }

                // The default of a union is that of its first branch.
                match schema.name.as_deref() {
                    Some(UNION) => members
                        .into_iter()
                        .next()
                        .map_or(Json::Null, |(_, first)| first),
                    _ => Json::Object(members),
                }
            }
            _ => schemaless_document(value)?,
        })
    }
}

/// Whether the schema's default becomes that of its Avro field. The union of an optional struct
/// starts with null even if the struct has a default.
fn has_own_default(schema: &Schema) -> bool {
    schema.default.is_some() && !(schema.optional && matches!(schema.kind, Type::Struct(_)))
}
