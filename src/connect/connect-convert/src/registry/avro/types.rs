//! The types of an Avro schema in one table, so that they can refer to each other.

use std::collections::BTreeMap;

use milena_connect_api::{Error, Result, Type};

use super::{ANYTHING, MAP_ENTRY, simple_name};
use crate::json::{self, Json};
use crate::model::refuse;

pub type Id = usize;

pub enum Kind {
    Null,
    /// Of the types from `Int8` to `Bytes`.
    Primitive(Type),
    Fixed(usize),
    Enum(Vec<String>),
    Array(Id),
    Map(Id),
    Union(Vec<Id>),
    Record(Vec<Member>),
}

pub struct Member {
    pub name: String,
    pub of: Id,
    pub doc: Option<String>,
    pub default: Option<Json<'static>>,
}

pub struct Node {
    pub kind: Kind,
    /// The full name, or empty.
    pub name: String,
    /// Without the nested types.
    pub properties: Json<'static>,
    /// Of a decimal.
    pub scale: Option<i32>,
    /// Whether it is a record that stands for an entry of a map.
    pub is_entry: bool,
}

impl Node {
    pub fn is_anything(&self) -> bool {
        self.name == ANYTHING
    }

    /// As Avro names it, or its own name.
    pub fn type_name(&self, is_full: bool) -> &str {
        match &self.kind {
            _ if !self.name.is_empty() => {
                if is_full {
                    &self.name
                } else {
                    simple_name(&self.name)
                }
            }
            Kind::Union(_) => "union",
            _ => self.properties.text("type").unwrap_or(""),
        }
    }
}

pub struct Types {
    pub nodes: Vec<Node>,
    pub root: Id,
}

impl Types {
    pub fn new(schema: &milena_schema::Schema) -> Result<Types> {
        let mut types = Types { nodes: Vec::new(), root: 0 };
        types.root = types.add(&json::parse(&schema.formatted("resolved"))?, "", &mut BTreeMap::new())?;
        Ok(types)
    }

    /// The one branch beside null, if the union has no others.
    pub fn only_branch(&self, branches: &[Id]) -> Option<Id> {
        let mut present = self.present(branches);
        present.next().filter(|_| present.next().is_none())
    }

    /// The branches other than null.
    pub fn present(&self, branches: &[Id]) -> impl Iterator<Item = Id> {
        branches.iter().copied().filter(|branch| !matches!(self.nodes[*branch].kind, Kind::Null))
    }

    fn add(&mut self, json: &Json, namespace: &str, names: &mut BTreeMap<String, Id>) -> Result<Id> {
        let full = |name: &str, namespace: &str| match namespace.is_empty() || name.contains('.') {
            true => name.to_owned(),
            false => format!("{namespace}.{name}"),
        };
        let kind = json.as_str().or(json.text("type")).unwrap_or("union");
        let is_primitive = kind == "null" || primitive(kind, json).is_some();
        if json.as_str().is_some() && !is_primitive {
            let found = names.get(&full(kind, namespace)).or(names.get(kind));
            return found
                .copied()
                .ok_or_else(|| Error::Data(format!("the Avro type `{kind}` is not defined")));
        }
        let name = match (kind, json.text("name")) {
            ("record" | "error" | "enum" | "fixed", Some(name)) => {
                full(name, json.text("namespace").unwrap_or(namespace))
            }
            _ => String::new(),
        };
        let inner =
            if name.is_empty() { namespace } else { name.rsplit_once('.').map_or("", |(inner, _)| inner) };
        let own = json.members().iter().filter(|(key, _)| !matches!(&**key, "fields" | "items" | "values"));
        let id = self.nodes.len();
        self.nodes.push(Node {
            kind: Kind::Null,
            name: name.clone(),
            properties: Json::Object(own.cloned().collect()).into_owned().with("type", kind),
            scale: (matches!(kind, "bytes" | "fixed") && json.text("logicalType") == Some("decimal"))
                .then(|| json.int("scale").unwrap_or(0)),
            is_entry: false,
        });
        names.insert(name.clone(), id);
        let kind = self.kind(kind, json, inner, names)?;
        self.nodes[id].is_entry = (name == MAP_ENTRY
            || json.text("connect.internal.type") == Some("MapEntry"))
            && matches!(&kind, Kind::Record(members) if members.iter().map(|member| &member.name).eq(["key", "value"]));
        self.nodes[id].kind = kind;
        Ok(id)
    }

    fn kind(
        &mut self,
        name: &str,
        json: &Json,
        namespace: &str,
        names: &mut BTreeMap<String, Id>,
    ) -> Result<Kind> {
        let mut add = |json: Option<&Json>| self.add(json.unwrap_or(&Json::Null), namespace, names);
        Ok(match (name, json, json.get("fields").or(json.get("symbols"))) {
            ("null", ..) => Kind::Null,
            ("array", ..) => Kind::Array(add(json.get("items"))?),
            ("map", ..) => Kind::Map(add(json.get("values"))?),
            ("fixed", ..) => Kind::Fixed(json.int("size").and_then(|size| size.try_into().ok()).unwrap_or(0)),
            ("enum", _, Some(Json::Array(symbols))) => {
                Kind::Enum(symbols.iter().filter_map(Json::as_str).map(str::to_owned).collect())
            }
            ("record" | "error", _, Some(Json::Array(fields))) => {
                let member = |field: &Json| {
                    Ok(Member {
                        name: field.text("name").unwrap_or("").to_owned(),
                        of: add(field.get("type"))?,
                        doc: field.text("doc").map(str::to_owned),
                        default: field.get("default").cloned().map(Json::into_owned),
                    })
                };
                Kind::Record(fields.iter().map(member).collect::<Result<_>>()?)
            }
            (_, Json::Array(branches), _) => {
                Kind::Union(branches.iter().map(Some).map(add).collect::<Result<_>>()?)
            }
            _ => match primitive(name, json) {
                Some(kind) => Kind::Primitive(kind),
                None => refuse!("the Avro type `{name}` is not supported"),
            },
        })
    }
}

fn primitive(name: &str, json: &Json) -> Option<Type> {
    Some(match (name, json.text("connect.type")) {
        ("int", Some("int8")) => Type::Int8,
        ("int", Some("int16")) => Type::Int16,
        ("int", _) => Type::Int32,
        ("long", _) => Type::Int64,
        ("float", _) => Type::Float32,
        ("double", _) => Type::Float64,
        ("boolean", _) => Type::Boolean,
        ("string", _) => Type::String,
        ("bytes", _) => Type::Bytes,
        _ => return None,
    })
}
