//! Reads the types of an Avro schema from JSON.

use std::collections::{BTreeMap, BTreeSet};

use milena_text::float::format_double;

use super::model::{Avro, Field, Kind, Type, TypeId, split_name};
use crate::Dependency;
use crate::document::{Json, Object, parse_finite};
use crate::error::{Error, Result, check_name_length, excerpt, refuse};

const TYPE_ATTRIBUTES: &[&str] = &[
    "type",
    "name",
    "namespace",
    "doc",
    "aliases",
    "fields",
    "symbols",
    "items",
    "values",
    "size",
];
const FIELD_ATTRIBUTES: &[&str] = &["name", "type", "doc", "default", "order", "aliases"];

#[derive(Default)]
struct Parser {
    avro: Avro,
    names: BTreeMap<String, TypeId>,
    /// The names that the current document defines.
    defined: BTreeSet<TypeId>,
    /// Types that two documents define: the first definition and the second.
    repeated: Vec<(TypeId, TypeId)>,
    importing: bool,
}

impl Avro {
    pub(crate) fn parse(text: &str, dependencies: &[Dependency]) -> Result<Avro> {
        let mut parser = Parser {
            importing: true,
            ..Parser::default()
        };

        for dependency in dependencies {
            parser
                .document(&dependency.text)
                .map_err(|error| error.in_reference(&dependency.name))?;
        }

        parser.importing = false;
        parser.avro.root = parser.document(text)?;

        let avro = parser.avro;
        let undefined = avro
            .types
            .iter()
            .position(|each| matches!(each.kind, Kind::Undefined));
        if let Some(id) = undefined {
            return Err(avro.undefined(id));
        }

        for (first, second) in parser.repeated {
            if avro.outline(first)? != avro.outline(second)? {
                refuse!(
                    "`{}` is defined differently in a referenced schema",
                    avro.types[first].name
                );
            }
        }

        Ok(avro)
    }

    /// The error for a type without a definition, placed at the first field that uses it.
    fn undefined(&self, id: TypeId) -> Error {
        let name = &self.types[id].name;
        let error = Error::new(format!(
            "the type `{name}` is not defined in the schema or in its references"
        ));

        for record in &self.types {
            for field in record.fields() {
                if self.mentions(field.of, id) {
                    return error.within(&field.name).within(&record.name);
                }
            }
        }
        error
    }

    fn mentions(&self, outer: TypeId, id: TypeId) -> bool {
        match &self.types[outer].kind {
            Kind::Array(inner) | Kind::Map(inner) => self.mentions(*inner, id),
            Kind::Union(branches) => branches.iter().any(|branch| self.mentions(*branch, id)),
            _ => outer == id,
        }
    }
}

impl Parser {
    fn document(&mut self, text: &str) -> Result<TypeId> {
        let mut json = Json::parse_with_comments(text)?;
        json.respell_floats(format_double);
        self.defined.clear();
        self.any(&json, "")
    }

    fn add(&mut self, avro_type: Type) -> TypeId {
        self.avro.types.push(avro_type);
        self.avro.types.len() - 1
    }

    fn any(&mut self, json: &Json, namespace: &str) -> Result<TypeId> {
        let object = match json {
            Json::String(name) => return self.by_name(name, namespace),
            Json::Array(branches) => return self.union(branches, namespace),
            Json::Object(object) => object,
            other => refuse!(
                "a type is a name in quotes, an object or an array, not {}",
                excerpt(other)
            ),
        };

        let kind = match text(object, "type")? {
            kind @ ("record" | "error" | "enum" | "fixed") => {
                return self.named(kind, object, namespace);
            }
            "array" => Kind::Array(self.any(required(object, "items")?, namespace)?),
            "map" => Kind::Map(self.any(required(object, "values")?, namespace)?),
            name => match Kind::primitive(name) {
                Some(kind) => kind,
                None => return self.by_name(name, namespace),
            },
        };

        let properties = properties(object, |key| TYPE_ATTRIBUTES.contains(&key));
        Ok(self.add(Type {
            kind,
            properties,
            ..Type::default()
        }))
    }

    fn by_name(&mut self, name: &str, namespace: &str) -> Result<TypeId> {
        if let Some(kind) = Kind::primitive(name) {
            return Ok(self.add(Type {
                kind,
                ..Type::default()
            }));
        }

        let full = full_name(name, namespace)?;
        let known = self.names.get(&full).or(self.names.get(name)).copied();
        Ok(known.unwrap_or_else(|| self.declare(&full)))
    }

    fn declare(&mut self, name: &str) -> TypeId {
        if let Some(id) = self.names.get(name) {
            return *id;
        }

        let id = self.add(Type {
            name: name.into(),
            ..Type::default()
        });
        self.names.insert(name.into(), id);
        id
    }

    fn union(&mut self, branches: &[Json], namespace: &str) -> Result<TypeId> {
        if branches.iter().any(|branch| branch.as_array().is_some()) {
            refuse!("a union cannot directly contain a union");
        }

        let branches = branches
            .iter()
            .map(|branch| self.any(branch, namespace))
            .collect::<Result<Vec<_>>>()?;
        let labels = branches
            .iter()
            .map(|branch| self.avro.types[*branch].label());
        distinct("union branch", labels)?;

        Ok(self.add(Type {
            kind: Kind::Union(branches),
            ..Type::default()
        }))
    }

    fn named(&mut self, kind: &str, object: &Object, namespace: &str) -> Result<TypeId> {
        let namespace = object.text("namespace").unwrap_or(namespace);
        let name = full_name(text(object, "name")?, namespace)?;
        let (_, simple_name) = split_name(&name);
        check_name(simple_name)?;
        if Kind::primitive(&name).is_some() {
            refuse!("the name `{name}` is reserved for a primitive type");
        }

        let id = self.declare(&name);
        if !self.defined.insert(id) {
            refuse!("`{name}` is defined twice; refer to it by its name the second time");
        }

        let definition = self
            .definition(kind, &name, object)
            .map_err(|error| error.within(&name))?;
        if matches!(self.avro.types[id].kind, Kind::Undefined) {
            self.avro.types[id] = definition;
        } else {
            let second = self.add(definition);
            self.repeated.push((id, second));
        }

        Ok(id)
    }

    fn definition(&mut self, kind: &str, name: &str, object: &Object) -> Result<Type> {
        let (namespace, _) = split_name(name);
        let properties = properties(object, |key| {
            TYPE_ATTRIBUTES.contains(&key) || (kind, key) == ("enum", "default")
        });

        let kind = match kind {
            "enum" => enumeration(object)?,
            "fixed" => {
                let size = required(object, "size")?.as_number::<i32>();
                match size.map(usize::try_from) {
                    Some(Ok(size)) => Kind::Fixed(size),
                    _ => refuse!("`size` must be a number of bytes"),
                }
            }
            _ => Kind::Record {
                fields: self.fields(object, namespace)?,
                error: kind == "error",
            },
        };

        Ok(Type {
            kind,
            name: name.into(),
            aliases: aliases(object, |alias| full_name(alias, namespace))?,
            doc: object.text("doc").map(String::from),
            properties,
            imported: self.importing,
        })
    }

    fn fields(&mut self, record: &Object, namespace: &str) -> Result<Vec<Field>> {
        let Some(list) = required(record, "fields")?.as_array() else {
            refuse!("`fields` must be an array")
        };

        let mut fields = Vec::new();
        for (number, json) in (1..).zip(list) {
            let object = json.as_object();
            let name = object.and_then(|object| object.text("name"));
            let (Some(object), Some(name)) = (object, name) else {
                refuse!("field {number} must be an object with a `name`");
            };

            check_name(name)?;
            let field = self
                .field(name, object, namespace)
                .map_err(|error| error.within(name))?;
            fields.push(field);
        }

        distinct("field", fields.iter().map(|field| field.name.as_str()))?;
        Ok(fields)
    }

    fn field(&mut self, name: &str, object: &Object, namespace: &str) -> Result<Field> {
        let of = self.any(required(object, "type")?, namespace)?;
        let order = object
            .text("order")
            .map(str::to_ascii_lowercase)
            .filter(|order| order != "ascending");
        if !matches!(order.as_deref(), None | Some("descending" | "ignore")) {
            refuse!("`order` must be ascending, descending or ignore");
        }

        // Java takes "1.5" as the default of a float, and stores the number.
        let is_float = matches!(self.avro.types[of].kind, Kind::Float | Kind::Double);
        let default =
            if is_float && let Some(number) = object.text("default").and_then(parse_finite) {
                Some(Json::Number(format_double(number)))
            } else {
                object.get("default").cloned()
            };

        Ok(Field {
            name: name.into(),
            of,
            doc: object.text("doc").map(String::from),
            default,
            order,
            aliases: aliases(object, |alias| {
                check_name_length(alias).map(|()| alias.into())
            })?,
            properties: properties(object, |key| FIELD_ATTRIBUTES.contains(&key)),
        })
    }
}

fn enumeration(object: &Object) -> Result<Kind> {
    let Some(symbols) = required(object, "symbols")?.as_strings() else {
        refuse!("`symbols` must be an array of strings")
    };

    for symbol in &symbols {
        check_name(symbol)?;
    }
    distinct("symbol", symbols.iter().copied())?;

    let default = object.text("default");
    if let Some(default) = default
        && !symbols.contains(&default)
    {
        refuse!(
            "the default `{}` is not one of the symbols",
            excerpt(default)
        );
    }

    Ok(Kind::Enum {
        symbols: symbols.into_iter().map(String::from).collect(),
        default: default.map(String::from),
    })
}

fn required<'a>(object: &'a Object, key: &str) -> Result<&'a Json> {
    object
        .get(key)
        .ok_or_else(|| Error::new(format!("the attribute `{key}` is missing")))
}

fn text<'a>(object: &'a Object, key: &str) -> Result<&'a str> {
    required(object, key)?
        .as_str()
        .ok_or_else(|| Error::new(format!("`{key}` must be a string")))
}

fn properties(object: &Object, reserved: impl Fn(&str) -> bool) -> Object {
    object
        .entries()
        .filter(|(key, _)| !reserved(key))
        .map(|(key, value)| (key, value.clone()))
        .collect()
}

fn aliases(object: &Object, qualify: impl Fn(&str) -> Result<String>) -> Result<Vec<String>> {
    let Some(json) = object.get("aliases") else {
        return Ok(Vec::new());
    };
    let Some(written) = json.as_strings() else {
        refuse!("`aliases` must be an array of strings");
    };

    let mut aliases = Vec::new();
    let mut seen = BTreeSet::new();
    for alias in written {
        let alias = qualify(alias)?;
        if seen.insert(alias.clone()) {
            aliases.push(alias);
        }
    }
    Ok(aliases)
}

fn distinct<'a>(what: &str, names: impl Iterator<Item = &'a str>) -> Result<()> {
    let mut seen = BTreeSet::new();
    for name in names {
        if !seen.insert(name) {
            refuse!("the {what} `{name}` occurs twice");
        }
    }
    Ok(())
}

fn full_name(name: &str, namespace: &str) -> Result<String> {
    let full = match name.rsplit_once('.').unwrap_or((namespace, name)) {
        ("", name) => name.to_owned(),
        (namespace, name) => format!("{namespace}.{name}"),
    };
    check_name_length(&full)?;
    Ok(full)
}

pub(super) fn check_name(name: &str) -> Result<()> {
    check_name_length(name)?;
    let starts_well = name.starts_with(|c: char| c.is_alphabetic() || c == '_');
    if !starts_well || !name.chars().all(|c| c.is_alphanumeric() || c == '_') {
        refuse!(
            "`{name}` is not a valid name: use letters, digits and `_`, and do not start with a \
             digit"
        );
    }
    Ok(())
}
