//! Prints an Avro schema as Java's `Schema.toString` does.

use std::collections::BTreeSet;

use milena_text::float::format_double;

use super::model::{Avro, Field, Kind, Type, TypeId, split_name};
use crate::document::{Json, Object, parse_finite};
use crate::error::{Result, deeper};

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Style {
    /// Types of dependencies appear by name.
    Stored,
    /// Like `Stored`, with properties and aliases sorted.
    Normalized,
    /// Types of dependencies are written out.
    Resolved,
    /// Only the outermost named type is written out, without documentation.
    Outline,
}

struct Printer<'a> {
    avro: &'a Avro,
    style: Style,
    written: BTreeSet<TypeId>,
}

impl Avro {
    pub(crate) fn print(&self, style: Style) -> Result<String> {
        let text = Printer::new(self, style).any(self.root, "", 0)?.to_string();

        // A definition moves to the first use of its name, which can be deeper than a stored schema
        // may be.
        Json::parse(&text)?;
        Ok(text)
    }

    pub(super) fn outline(&self, id: TypeId) -> Result<String> {
        let outline = Printer::new(self, Style::Outline).any(id, "", 0)?;
        Ok(outline.identity())
    }
}

impl<'a> Printer<'a> {
    fn new(avro: &'a Avro, style: Style) -> Printer<'a> {
        Printer {
            avro,
            style,
            written: BTreeSet::new(),
        }
    }

    fn any(&mut self, id: TypeId, namespace: &str, depth: usize) -> Result<Json> {
        let avro_type = &self.avro.types[id];
        let depth = deeper(depth)?;

        if !avro_type.name.is_empty() {
            let wanted = match self.style {
                Style::Stored | Style::Normalized => !avro_type.imported,
                Style::Resolved => true,
                Style::Outline => self.written.is_empty(),
            };
            return if wanted && self.written.insert(id) {
                self.named(avro_type, namespace, depth)
            } else {
                Ok(relative(&avro_type.name, namespace).into())
            };
        }

        let mut object = Object::from_iter([("type", avro_type.kind.name().into())]);
        match &avro_type.kind {
            Kind::Union(branches) => {
                let branches = branches
                    .iter()
                    .map(|branch| self.any(*branch, namespace, depth));
                return Ok(Json::Array(branches.collect::<Result<_>>()?));
            }
            Kind::Array(items) => object.set("items", self.any(*items, namespace, depth)?),
            Kind::Map(values) => object.set("values", self.any(*values, namespace, depth)?),
            kind if avro_type.properties.sorted_entries().len() == 0 => {
                return Ok(kind.name().into());
            }
            _ => {}
        }

        self.type_properties(avro_type, &mut object);
        Ok(Json::Object(object))
    }

    fn named(&mut self, avro_type: &Type, outer: &str, depth: usize) -> Result<Json> {
        let (namespace, name) = split_name(&avro_type.name);
        let normalized = self.style == Style::Normalized;
        let error = matches!(avro_type.kind, Kind::Record { error: true, .. }) && !normalized;
        let mut object = Object::default();
        object.set(
            "type",
            if error {
                "error"
            } else {
                avro_type.kind.name()
            },
        );
        object.set("name", name);
        if namespace != outer {
            object.set("namespace", namespace);
        }

        let doc = avro_type.doc.as_deref();
        if !(normalized && doc == Some("")) {
            self.doc(doc, &mut object);
        }

        match &avro_type.kind {
            Kind::Fixed(size) => object.set("size", Json::Number(size.to_string())),
            Kind::Enum { symbols, default } => {
                let symbols = symbols.iter().cloned().map(Json::String).collect();
                object.set("symbols", Json::Array(symbols));
                if let Some(default) = default {
                    object.set("default", default.as_str());
                }
            }
            _ => {
                let fields = avro_type
                    .fields()
                    .iter()
                    .map(|field| self.field(field, namespace, depth));
                object.set("fields", Json::Array(fields.collect::<Result<_>>()?));
            }
        }

        self.type_properties(avro_type, &mut object);
        self.aliases(&avro_type.aliases, &mut object, |alias| {
            relative(alias, namespace).into()
        });
        Ok(Json::Object(object))
    }

    fn field(&mut self, field: &Field, namespace: &str, depth: usize) -> Result<Json> {
        let mut object = Object::default();
        object.set("name", field.name.as_str());
        object.set("type", self.any(field.of, namespace, depth)?);
        self.doc(field.doc.as_deref(), &mut object);

        match (&field.default, &self.avro.types[field.of].kind) {
            (Some(Json::Number(digits)), Kind::Float | Kind::Double)
                if self.style == Style::Normalized =>
            {
                let digits = match parse_finite(digits) {
                    Some(number) => format_double(number),
                    None => digits.clone(),
                };
                object.set("default", Json::Number(digits));
            }
            (Some(default), _) => object.set("default", default.clone()),
            (None, _) => {}
        }

        if let Some(order) = &field.order {
            object.set("order", order.as_str());
        }

        self.aliases(&field.aliases, &mut object, |alias| alias.into());
        self.properties(&field.properties, &mut object);
        Ok(Json::Object(object))
    }

    fn doc(&self, doc: Option<&str>, object: &mut Object) {
        if let Some(doc) = doc
            && self.style != Style::Outline
        {
            object.set("doc", doc);
        }
    }

    fn aliases(&self, aliases: &[String], object: &mut Object, spell: impl Fn(&str) -> Json) {
        let mut aliases: Vec<&str> = aliases.iter().map(String::as_str).collect();
        if self.style == Style::Normalized {
            aliases.sort_unstable();
        }

        if !aliases.is_empty() {
            let aliases = aliases.into_iter().map(spell).collect();
            object.set("aliases", Json::Array(aliases));
        }
    }

    fn type_properties(&self, avro_type: &Type, object: &mut Object) {
        let first: &[&str] = match avro_type.decimal() {
            _ if self.style != Style::Normalized => &[],
            Some((_, 0)) => &["logicalType", "precision"],
            Some(_) => &["logicalType", "precision", "scale"],
            None => &["logicalType"],
        };

        // This fixes their positions; the values follow.
        for key in first {
            if avro_type.properties.has(key) {
                object.set(key, Json::Null);
            }
        }
        self.properties(&avro_type.properties, object);
    }

    fn properties(&self, properties: &Object, object: &mut Object) {
        if self.style == Style::Normalized {
            for (key, value) in properties.sorted_entries() {
                object.set(key, value.sorted());
            }
        } else {
            for (key, value) in properties.entries() {
                object.set(key, value.clone());
            }
        }
    }
}

/// The shortest spelling of a name inside `namespace`.
fn relative<'a>(full: &'a str, namespace: &str) -> &'a str {
    let (own, name) = split_name(full);
    let keyword = Kind::primitive(name).is_some()
        || ["record", "enum", "array", "map", "union", "fixed"].contains(&name);
    if own == namespace && !keyword {
        name
    } else {
        full
    }
}
