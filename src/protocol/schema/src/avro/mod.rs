//! Avro schemas as Apache Avro for Java reads, prints and compares them.
//!
//! The crate `apache-avro` only encodes serde values here. Its parser refuses defaults that existing registries
//! hold, and forgets the order of attributes, which is part of the stored text.

#[cfg(feature = "avro-serde")]
mod codec;
mod compatibility;
mod decode;
mod input;
mod output;
mod parse;
mod print;
mod resolve;
mod validate;

use std::collections::BTreeSet;

#[cfg(feature = "avro-serde")]
pub use codec::AvroCodec;
pub(crate) use compatibility::AvroRules;
pub use input::{Input, Malformed};
pub use output::{put_block, put_bytes, put_long};
pub(crate) use print::Style;

use crate::document::{Json, Object};

/// An index into [`Avro::types`].
type TypeId = usize;

/// The types of a schema and of its dependencies.
#[derive(Default)]
pub(crate) struct Avro {
    types: Vec<Type>,
    pub root: TypeId,
}

#[derive(Default)]
struct Type {
    kind: Kind,
    /// The full name of a record, enum or fixed; otherwise empty.
    name: String,
    /// Full names.
    aliases: Vec<String>,
    doc: Option<String>,
    /// Attributes that the specification does not reserve, such as `logicalType`.
    properties: Object,
    /// Whether a dependency defines it.
    imported: bool,
}

#[derive(Default)]
enum Kind {
    /// A name whose definition has not been read yet. None remains after parsing.
    #[default]
    Undefined,
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(TypeId),
    Map(TypeId),
    Union(Vec<TypeId>),
    Fixed(usize),
    Enum {
        symbols: Vec<String>,
        default: Option<String>,
    },
    Record {
        fields: Vec<Field>,
        error: bool,
    },
}

struct Field {
    name: String,
    of: TypeId,
    doc: Option<String>,
    default: Option<Json>,
    /// `None` is ascending.
    order: Option<String>,
    aliases: Vec<String>,
    properties: Object,
}

impl Kind {
    fn primitive(name: &str) -> Option<Kind> {
        let all = [
            Kind::Null,
            Kind::Boolean,
            Kind::Int,
            Kind::Long,
            Kind::Float,
            Kind::Double,
            Kind::Bytes,
            Kind::String,
        ];
        all.into_iter().find(|kind| kind.name() == name)
    }

    fn name(&self) -> &'static str {
        match self {
            Kind::Undefined => "undefined",
            Kind::Null => "null",
            Kind::Boolean => "boolean",
            Kind::Int => "int",
            Kind::Long => "long",
            Kind::Float => "float",
            Kind::Double => "double",
            Kind::Bytes => "bytes",
            Kind::String => "string",
            Kind::Array(_) => "array",
            Kind::Map(_) => "map",
            Kind::Union(_) => "union",
            Kind::Fixed(_) => "fixed",
            Kind::Enum { .. } => "enum",
            Kind::Record { .. } => "record",
        }
    }
}

impl Type {
    /// Its name, or its kind if it has none.
    fn label(&self) -> &str {
        if self.name.is_empty() { self.kind.name() } else { &self.name }
    }

    fn fields(&self) -> &[Field] {
        if let Kind::Record { fields, .. } = &self.kind { fields } else { &[] }
    }

    /// The precision and the scale, if it is a valid decimal.
    fn decimal(&self) -> Option<(u32, u32)> {
        self.properties.text("logicalType").filter(|name| *name == "decimal")?;
        let precision: u32 = self.properties.get("precision")?.as_number()?;
        let scale = self.properties.get("scale").map_or(Some(0), Json::as_number)?;
        let fits = match self.kind {
            Kind::Bytes => true,
            Kind::Fixed(size) => {
                f64::from(precision) <= (8.0 * size as f64 - 1.0) * std::f64::consts::LOG10_2
            }
            _ => false,
        };
        (fits && precision > 0 && scale <= precision).then_some((precision, scale))
    }
}

/// The namespace and the simple name.
fn split_name(full: &str) -> (&str, &str) {
    full.rsplit_once('.').unwrap_or(("", full))
}

impl Avro {
    pub fn name(&self) -> Option<&str> {
        let root = &self.types[self.root];
        matches!(root.kind, Kind::Record { .. }).then_some(&root.name)
    }

    pub fn field_names(&self) -> BTreeSet<String> {
        self.types[self.root].fields().iter().map(|field| field.name.clone()).collect()
    }
}
