//! The Connect schema of a JSON Schema.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_connect_api::{Config, Error, Field, Result, Schema, Type, Value};

use super::{ENUM, NULL_SYMBOL};
use crate::cache::own_weight;
use crate::json::{self, Json, ONE_OF, Reader, Style};
use crate::model::{in_field, refuse, required};
use crate::registry::{Unfolding, set_parameters};

/// The address of the schema itself, among those that it refers to.
const OWN_ADDRESS: &str = "";

pub fn interpret(
    text: &str,
    referenced: &BTreeMap<String, String>,
    style: Style,
    config: &Config,
) -> Result<Schema> {
    let mut documents = BTreeMap::new();
    for (address, text) in referenced {
        documents.insert(address.as_str(), json::parse(text)?);
    }
    documents.insert(OWN_ADDRESS, json::parse(text)?);

    let mut interpreter = Interpreter {
        documents: &documents,
        style,
        is_optional_by_default: config.flag("use.optional.for.nonrequired"),
        unfolding: Unfolding::default(),
    };
    interpreter.follow(OWN_ADDRESS, "#")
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

/// The part of `document` that a JSON pointer names.
fn pointed_to<'a, 'b>(document: &'a Json<'b>, pointer: &str) -> Option<&'a Json<'b>> {
    if !pointer.is_empty() && !pointer.starts_with('/') {
        return None;
    }

    let mut json = document;
    for step in pointer.split('/').skip(1) {
        json = match json {
            Json::Array(items) => items.get(step.parse::<usize>().ok()?)?,
            _ => Json::get(json, &step.replace("~1", "/").replace("~0", "~"))?,
        };
    }
    Some(json)
}

/// The schema of an `enum` or `const` that has only strings, and perhaps null.
fn enumeration(json: &Json) -> Option<Schema> {
    let symbols = json
        .get("const")
        .map_or(list(json, "enum"), std::slice::from_ref);
    let is_string = |symbol: &Json| symbol.as_str().is_some();
    let is_string_or_null = |symbol: &Json| is_string(symbol) || *symbol == Json::Null;
    if !symbols.iter().any(is_string) || !symbols.iter().all(is_string_or_null) {
        return None;
    }

    let mut schema = Schema::new(Type::String).with_parameter(ENUM, "");
    schema.optional = symbols.contains(&Json::Null);
    for symbol in symbols {
        let symbol = symbol.as_str().unwrap_or(NULL_SYMBOL);
        schema = schema.with_parameter(format!("{ENUM}.{symbol}"), symbol);
    }
    Some(schema)
}

impl<'a> Interpreter<'a> {
    /// The schema that `reference` points to. `base` is the address of the document that has the
    /// reference.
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
        let target = pointed_to(document, pointer).ok_or_else(unknown)?;

        let name = format!("{address}#{pointer}");
        self.unfolding.enter_named(&name)?;
        let schema = self.schema(address, target)?;
        self.unfolding.leave_named(&name, 0)?;
        Ok(schema)
    }

    fn schema(&mut self, base: &str, json: &Json) -> Result<Schema> {
        if let Some(reference) = json.text("$ref") {
            return self.follow(base, reference);
        }

        self.unfolding.enter()?;
        let mut schema = self.shape(base, json)?;
        schema.name = schema.name.or(json.text("title").map(str::to_owned));
        schema.doc = json.text("description").map(str::to_owned).or(schema.doc);
        schema.version = json.int("connect.version").or(schema.version);
        let parameters = json.get("connect.parameters");
        set_parameters(&mut schema, parameters.map_or(&[][..], Json::members));

        if let Some(default) = json.get("default") {
            let default = Reader::new(self.style).read(Some(&schema), default);
            schema.default = default.ok().filter(|default| *default != Value::Null);
        }

        self.unfolding.leave(own_weight(&schema))?;
        Ok(schema)
    }

    /// The schema without its name, description, default and parameters.
    fn shape(&mut self, base: &str, json: &Json) -> Result<Schema> {
        let branches = match list(json, "oneOf") {
            [] => list(json, "anyOf"),
            branches => branches,
        };
        let has_parts = json.get("properties").is_some() || json.get("allOf").is_some();
        let allows_object = json.get("type").is_none_or(|name| *name == "object".into());

        // Beside properties or another type, the branches are ignored.
        if !branches.is_empty() && !has_parts && allows_object {
            let mut present = Vec::new();
            for branch in branches {
                if branch.text("type") != Some("null") {
                    present.push(self.schema(base, branch)?);
                }
            }
            return Ok(union(present, branches.len()));
        }

        if let Some(schema) = enumeration(json) {
            return Ok(schema);
        }

        let names = match json.get("type") {
            Some(Json::Array(names)) => &names[..],
            Some(name) => std::slice::from_ref(name),
            None => &[],
        };
        if names.is_empty() {
            // Without a type, only an object can be recognised. `typed` refuses any other schema.
            let name = if has_parts { "object" } else { "" };
            return self.typed(base, name, json);
        }

        let mut present = Vec::new();
        for name in names.iter().filter_map(Json::as_str) {
            if name != "null" {
                present.push(self.typed(base, name, json)?);
            }
        }
        Ok(union(present, names.len()))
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

            // A converter lists no required properties, but marks its own with an index. In other
            // schemas, a property that is not required may be missing.
            let is_foreign = property.get("connect.index").is_none();
            let follows_required = is_foreign || self.is_optional_by_default;
            if follows_required && !required.contains(&**name) {
                schema.optional = true;
            }
            fields.push(Field::new(&**name, schema));
        }

        let is_typed = |part: &&Json| {
            ["$ref", "type", "properties", "allOf"]
                .iter()
                .any(|key| part.get(key).is_some())
        };

        // The structs in `allOf` add their fields. Another type counts only while there are no
        // fields.
        for part in list(json, "allOf").iter().filter(is_typed) {
            let part = self.schema(base, part)?;
            match part.kind {
                Type::Struct(more) => fields.extend(more),
                _ if fields.is_empty() => return Ok(part),
                _ => {}
            }
        }

        // Of several fields with one name, the first stays.
        let mut names = BTreeSet::new();
        fields.retain(|field| names.insert(field.name.clone()));

        // A struct without fields would drop all that such an object holds.
        if fields.is_empty()
            && let Some(values) = json.get("additionalProperties")
            && is_typed(&values)
        {
            let keys = crate::model::required(Type::String);
            let values = Arc::new(self.schema(base, values)?);
            return Ok(Schema::new(Type::Map(keys, values)));
        }

        Ok(Schema::new(Type::Struct(fields)))
    }
}

/// The one branch, or a struct with a field for each. `branches` lacks the branch for null, if
/// there is one.
fn union(mut branches: Vec<Schema>, count_with_null: usize) -> Schema {
    let optional = branches.len() < count_with_null;
    if branches.len() == 1
        && let Some(only) = branches.pop()
    {
        return Schema {
            optional: optional || only.optional,
            ..only
        };
    }

    let mut fields = Vec::new();
    for (index, branch) in branches.into_iter().enumerate() {
        fields.push(Field::new(
            format!("{ONE_OF}.field.{index}"),
            branch.or_null(),
        ));
    }
    Schema {
        optional,
        ..Schema::new(Type::Struct(fields)).named(ONE_OF)
    }
}
