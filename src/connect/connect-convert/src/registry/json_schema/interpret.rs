//! The Connect schema of a JSON Schema.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_connect_api::{Config, Error, Field, Result, Schema, Type, Value};

use super::{ENUM, NULL_SYMBOL};
use crate::cache::own_weight;
use crate::json::{self, Json, ONE_OF, Reader, Style};
use crate::model::{in_field, refuse, required};
use crate::registry::{Unfolding, set_parameters};

pub fn interpret(
    text: &str,
    referenced: &BTreeMap<String, String>,
    style: Style,
    config: &Config,
) -> Result<Schema> {
    let texts = referenced
        .iter()
        .map(|(address, text)| (&**address, &**text))
        .chain([("", text)]);
    let documents = texts
        .map(|(address, text)| Ok((address, json::parse(text)?)))
        .collect::<Result<BTreeMap<_, _>>>()?;
    let mut interpreter = Interpreter {
        documents: &documents,
        style,
        is_optional_by_default: config.flag("use.optional.for.nonrequired"),
        unfolding: Unfolding::default(),
    };
    interpreter.follow("", "#")
}

struct Interpreter<'a> {
    documents: &'a BTreeMap<&'a str, Json<'a>>,
    style: Style,
    is_optional_by_default: bool,
    unfolding: Unfolding,
}

fn list<'a, 'b>(json: &'a Json<'b>, key: &str) -> &'a [Json<'b>] {
    if let Some(Json::Array(items)) = json.get(key) {
        items
    } else {
        &[]
    }
}

impl<'a> Interpreter<'a> {
    /// `base` is the address of the document that has the reference.
    fn follow(&mut self, base: &str, reference: &str) -> Result<Schema> {
        let (address, pointer) = reference.split_once('#').unwrap_or((reference, ""));
        let address = if address.is_empty() { base } else { address };
        let by_id = || {
            self.documents
                .iter()
                .find(|(_, document)| document.text("$id") == Some(address))
        };
        let unknown = || {
            Error::Data(format!(
                "the reference `{reference}` is not a known address with a JSON pointer"
            ))
        };
        let (address, document) = self
            .documents
            .get_key_value(address)
            .or_else(by_id)
            .ok_or_else(unknown)?;
        let step = |json: &'a Json<'a>, step: &str| match json {
            Json::Array(items) => items.get(step.parse::<usize>().ok()?),
            _ => Json::get(json, &step.replace("~1", "/").replace("~0", "~")),
        };
        let is_pointer = pointer.is_empty() || pointer.starts_with('/');
        let target = pointer
            .split('/')
            .skip(1)
            .try_fold(document, step)
            .filter(|_| is_pointer)
            .ok_or_else(unknown)?;
        let name = format!("{address}#{pointer}");
        self.unfolding.enter(&name)?;

        let schema = self.schema(address, target)?;
        self.unfolding.leave(&name, 0)?;
        Ok(schema)
    }

    fn schema(&mut self, base: &str, json: &Json) -> Result<Schema> {
        if let Some(reference) = json.text("$ref") {
            return self.follow(base, reference);
        }

        self.unfolding.enter("")?;
        let mut schema = self.shape(base, json)?;
        schema.name = schema.name.or(json.text("title").map(str::to_owned));
        schema.doc = json.text("description").map(str::to_owned).or(schema.doc);
        schema.version = json.int("connect.version").or(schema.version);
        set_parameters(
            &mut schema,
            json.get("connect.parameters")
                .map_or(&[][..], Json::members),
        );

        if let Some(default) = json.get("default") {
            let default = Reader::new(self.style).read(Some(&schema), default);
            schema.default = default.ok().filter(|default| *default != Value::Null);
        }

        self.unfolding.leave("", own_weight(&schema))?;
        Ok(schema)
    }

    fn shape(&mut self, base: &str, json: &Json) -> Result<Schema> {
        let branches = [list(json, "oneOf"), list(json, "anyOf")]
            .into_iter()
            .find(|branches| !branches.is_empty());
        let has_parts = json.get("properties").is_some() || json.get("allOf").is_some();
        if let Some(branches) = branches
            .filter(|_| !has_parts && json.get("type").is_none_or(|name| *name == "object".into()))
        {
            let present = branches
                .iter()
                .filter(|branch| branch.text("type") != Some("null"));
            return Ok(union(
                present
                    .map(|branch| self.schema(base, branch))
                    .collect::<Result<_>>()?,
                branches.len(),
            ));
        }

        let names = json.get("type").map_or(&[][..], |one| {
            if let Json::Array(all) = one {
                all
            } else {
                std::slice::from_ref(one)
            }
        });

        let symbols = json
            .get("const")
            .map_or(list(json, "enum"), std::slice::from_ref);
        if symbols.iter().any(|symbol| symbol.as_str().is_some())
            && symbols
                .iter()
                .all(|symbol| symbol.as_str().is_some() || *symbol == Json::Null)
        {
            let plain = Schema {
                optional: symbols.contains(&Json::Null),
                ..Schema::new(Type::String).with_parameter(ENUM, "")
            };
            let symbols = symbols
                .iter()
                .map(|symbol| symbol.as_str().unwrap_or(NULL_SYMBOL));
            return Ok(symbols.fold(plain, |schema, symbol| {
                schema.with_parameter(format!("{ENUM}.{symbol}"), symbol)
            }));
        }

        if names.is_empty() {
            return self.typed(base, if has_parts { "object" } else { "" }, json);
        }

        let present = names
            .iter()
            .filter_map(Json::as_str)
            .filter(|name| *name != "null");
        Ok(union(
            present
                .map(|name| self.typed(base, name, json))
                .collect::<Result<_>>()?,
            names.len(),
        ))
    }

    fn typed(&mut self, base: &str, name: &str, json: &Json) -> Result<Schema> {
        let mut part =
            |json: Option<&Json>| self.schema(base, json.unwrap_or(&Json::Null)).map(Arc::new);
        Ok(Schema::new(match (name, json.text("connect.type")) {
            ("integer" | "number", Some("int8")) => Type::Int8,
            ("integer" | "number", Some("int16")) => Type::Int16,
            ("integer" | "number", Some("int32")) => Type::Int32,
            ("integer" | "number", Some("float32")) => Type::Float32,
            ("number" | "string", Some("bytes")) => Type::Bytes,
            ("integer", _) | ("number", Some("int64")) => Type::Int64,
            ("number", _) => Type::Float64,
            ("boolean", _) => Type::Boolean,
            ("string", _) => Type::String,
            ("array", Some("map")) => {
                let entry = |name| json.get("items")?.get("properties")?.get(name);
                Type::Map(part(entry("key"))?, part(entry("value"))?)
            }
            ("array", _) => Type::Array(part(json.get("items"))?),
            ("object", Some("map")) => Type::Map(
                required(Type::String),
                part(json.get("additionalProperties"))?,
            ),
            ("object", _) => return self.object(base, json),
            _ => refuse!("Connect has no type for a JSON Schema that allows any value"),
        }))
    }

    /// The properties of an object and of the schemas in its `allOf`.
    fn object(&mut self, base: &str, json: &Json) -> Result<Schema> {
        let required: BTreeSet<_> = list(json, "required")
            .iter()
            .filter_map(Json::as_str)
            .collect();
        let mut properties: Vec<_> = json
            .get("properties")
            .map_or(&[][..], Json::members)
            .iter()
            .collect();
        properties.sort_by_key(|(_, property)| property.int("connect.index").unwrap_or(i32::MAX));

        let mut fields = Vec::new();
        for (name, property) in properties {
            let mut schema = self
                .schema(base, property)
                .map_err(|error| in_field(name, error))?;

            // a converter lists no required properties, but marks its own with an index
            let is_foreign = property.get("connect.index").is_none();
            schema.optional |=
                (is_foreign || self.is_optional_by_default) && !required.contains(&**name);
            fields.push(Field::new(&**name, schema));
        }

        let is_typed = |part: &&Json| {
            ["$ref", "type", "properties", "allOf"]
                .iter()
                .any(|key| part.get(key).is_some())
        };

        for part in list(json, "allOf").iter().filter(is_typed) {
            let part = self.schema(base, part)?;
            match part.kind {
                Type::Struct(more) => fields.extend(more),
                _ if fields.is_empty() => return Ok(part),
                _ => {}
            }
        }

        let mut names = BTreeSet::new();
        fields.retain(|field| names.insert(field.name.clone()));

        // a struct without fields would drop all that such an object holds
        if let Some(values) = json
            .get("additionalProperties")
            .filter(|values| fields.is_empty() && is_typed(values))
        {
            return Ok(Schema::new(Type::Map(
                crate::model::required(Type::String),
                Arc::new(self.schema(base, values)?),
            )));
        }

        Ok(Schema::new(Type::Struct(fields)))
    }
}

/// `count` includes the branch for null.
fn union(mut branches: Vec<Schema>, count: usize) -> Schema {
    let optional = branches.len() < count;
    if branches.len() == 1
        && let Some(only) = branches.pop()
    {
        return Schema {
            optional: optional || only.optional,
            ..only
        };
    }

    let field = |(index, branch): (usize, Schema)| {
        Field::new(format!("{ONE_OF}.field.{index}"), branch.or_null())
    };
    Schema {
        optional,
        ..Schema::new(Type::Struct(
            branches.into_iter().enumerate().map(field).collect(),
        ))
        .named(ONE_OF)
    }
}
