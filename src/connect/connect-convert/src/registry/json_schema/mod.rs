//! JSON with a JSON Schema, mapped to Connect's data model as Confluent's `JsonSchemaConverter`
//! maps it.

mod interpret;

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_connect_api::{Config, Data, Error, Result, Schema, Type};

use super::keys::IGNORE_DEFAULT;
use super::{Reader, Writer, symbols};
use crate::cache::weight;
use crate::json::settings::{style as json_style, utf8};
use crate::json::{self, Json, ONE_OF, Plan, Style, write_schemaless};
use crate::model::{Logical, type_name};

/// What the names of the converter's own parameters start with.
const NAMESPACE: &str = "io.confluent.connect.json";
const ENUM: &str = "io.confluent.connect.json.Enum";
const NULL_SYMBOL: &str = "<NULL>";

fn style(config: &Config) -> Style {
    Style {
        null_as_default: !config.flag(IGNORE_DEFAULT),
        is_confluent: true,
        ..json_style(config)
    }
}

pub fn describe(schema: &Arc<Schema>, config: &Config) -> Result<String> {
    let describer = Describer {
        style: style(config),
        is_open: config.flag("object.additional.properties"),
    };
    Ok(describer.any(schema)?.to_text())
}

struct Describer {
    style: Style,
    /// Whether objects allow further properties.
    is_open: bool,
}

impl Describer {
    fn any(&self, schema: &Arc<Schema>) -> Result<Json<'static>> {
        let mut branches = match schema.name.as_deref() {
            Some(ONE_OF) => {
                let mut branches = Vec::new();
                for (field, index) in schema.fields().iter().zip(0..) {
                    branches.push(self.required(&field.schema)?.with("connect.index", index));
                }
                branches
            }
            _ if schema.optional => vec![self.required(schema)?],
            _ => return self.required(schema),
        };
        if schema.optional {
            branches.insert(0, Json::of_type("null"));
        }

        Ok(Json::Object(vec![("oneOf".into(), Json::Array(branches))]))
    }

    fn object<'a>(
        &self,
        fields: impl Iterator<Item = (&'a str, &'a Arc<Schema>)>,
    ) -> Result<Json<'static>> {
        let mut properties = Vec::new();
        for ((name, schema), index) in fields.zip(0_i32..) {
            let property = self.any(schema)?.with("connect.index", index);
            properties.push((name.to_owned().into(), property));
        }

        let object = Json::of_type("object");
        if properties.is_empty() {
            return Ok(object);
        }
        Ok(object.with("properties", Json::Object(properties)))
    }

    fn required(&self, schema: &Arc<Schema>) -> Result<Json<'static>> {
        let typed = |name| Json::of_type(name).with("connect.type", type_name(&schema.kind));
        let json = match &schema.kind {
            Type::Int8 | Type::Int16 | Type::Int32 | Type::Int64 => typed("integer"),
            Type::Float32 | Type::Float64 => typed("number"),
            Type::Boolean => Json::of_type("boolean"),
            Type::String if schema.parameter(ENUM).is_some() => {
                let symbols = symbols(schema, ENUM).map(|(symbol, _)| match symbol {
                    NULL_SYMBOL => Json::Null,
                    _ => Json::from(symbol),
                });
                Json::Object(vec![("enum".into(), Json::Array(symbols.collect()))])
            }
            Type::String => Json::of_type("string"),
            Type::Bytes if self.style.numeric_decimals && Logical::of(schema).is_some() => {
                typed("number")
            }
            Type::Bytes => typed("string"),
            Type::Array(items) => Json::of_type("array").with("items", self.any(items)?),
            Type::Map(keys, values) if self.style.is_object(keys) => {
                typed("object").with("additionalProperties", self.any(values)?)
            }
            Type::Map(keys, values) => {
                let entry = self.object([("key", keys), ("value", values)].into_iter())?;
                typed("array").with("items", entry)
            }
            Type::Struct(fields) => {
                let fields = fields.iter().map(|field| (&*field.name, &field.schema));
                let object = self.object(fields)?;
                if self.is_open {
                    object
                } else {
                    object.with("additionalProperties", false)
                }
            }
        };

        let mut parameters = schema.parameters.clone();
        parameters.retain(|(name, _)| !name.starts_with(NAMESPACE));
        let default = schema
            .default
            .as_ref()
            .map(|default| Plan::new(schema, self.style).document(default));
        Ok(json
            .with_some("title", schema.written_name())
            .with_some("description", schema.doc.as_deref())
            .with_some("default", default.transpose()?)
            .with_some("connect.version", schema.version)
            .with_some("connect.parameters", Json::of_parameters(&parameters)))
    }
}

/// The schema that records are validated against, if they are.
struct Validator(Option<milena_schema::Schema>);

impl Validator {
    fn new(schema: &milena_schema::Schema, config: &Config) -> Validator {
        let validates = config.flag("json.fail.invalid.schema");
        Validator(validates.then(|| schema.clone()))
    }

    fn check(&self, payload: &[u8]) -> Result<()> {
        let Some(schema) = &self.0 else { return Ok(()) };
        schema
            .check_json(utf8(payload)?)
            .map_err(|error| Error::Data(format!("the JSON violates its schema: {error}")))
    }
}

pub struct JsonWriter {
    plan: Option<Plan>,
    validator: Validator,
}

impl JsonWriter {
    pub fn new(
        registered: &milena_schema::Schema,
        schema: Option<&Arc<Schema>>,
        config: &Config,
    ) -> JsonWriter {
        JsonWriter {
            plan: schema.map(|schema| Plan::new(schema, style(config))),
            validator: Validator::new(registered, config),
        }
    }
}

impl Writer for JsonWriter {
    fn write(&self, data: &Data, out: &mut Vec<u8>) -> Result<()> {
        let start = out.len();
        match &self.plan {
            Some(plan) => plan.write(&data.value, out)?,
            None => write_schemaless(&data.value, out)?,
        }
        self.validator.check(&out[start..])
    }
}

pub struct JsonReader {
    schema: Arc<Schema>,
    style: Style,
    validator: Validator,
}

impl JsonReader {
    /// `referenced` has the texts of other schemas by their addresses. `version` is that in the
    /// subject.
    pub fn new(
        registered: &milena_schema::Schema,
        referenced: &BTreeMap<String, String>,
        version: Option<i32>,
        config: &Config,
    ) -> Result<JsonReader> {
        let schema = interpret::interpret(registered.text(), referenced, style(config), config)?;
        let schema = Arc::new(Schema {
            version: schema.version.or(version),
            ..schema
        });

        // As in Confluent's converter, `ignore.default.for.nullables` applies only to writing.
        let style = Style {
            null_as_default: true,
            ..style(config)
        };
        Ok(JsonReader {
            schema,
            style,
            validator: Validator::new(registered, config),
        })
    }
}

impl Reader for JsonReader {
    fn weight(&self) -> usize {
        weight(&self.schema)
    }

    fn read(&mut self, payload: &[u8]) -> Result<Data> {
        self.validator.check(payload)?;
        let document = json::parse(utf8(payload)?)?;
        let value = json::Reader::new(self.style).read(Some(&self.schema), &document)?;
        Ok(Data::new(&self.schema, value))
    }
}
