//! The types of an Avro schema in one table, so that they can refer to each other.

use std::collections::BTreeSet;
use std::ops::Index;
use std::str::FromStr;

use milena_text::json;

use crate::document::{Json, Object};

/// The position of a type in its [`Avro`].
pub type TypeId = usize;

/// The types of a schema and of its dependencies. `avro[id]` is one of them.
#[derive(Debug, Default)]
pub struct Avro {
    pub(super) types: Vec<Type>,
    pub(crate) root: TypeId,
}

/// One type. A named type exists once, however often its name is used.
#[derive(Debug, Default)]
pub struct Type {
    /// What its values are.
    pub kind: Kind,
    /// The full name of a record, enum or fixed; otherwise empty.
    pub name: String,
    /// The documentation of a named type.
    pub doc: Option<String>,
    /// Full names.
    pub(super) aliases: Vec<String>,
    /// Attributes that the specification does not reserve, such as `logicalType`.
    pub(super) properties: Object,
    /// Whether a dependency defines it.
    pub(super) imported: bool,
}

/// The primitive and complex types of Avro's specification.
#[derive(Debug, Default)]
pub enum Kind {
    /// A name whose definition has not been read yet. None remains after parsing.
    #[default]
    Undefined,
    /// No value, in no bytes.
    Null,
    /// True or false.
    Boolean,
    /// An integer of 32 bits.
    Int,
    /// An integer of 64 bits.
    Long,
    /// A floating-point number of 32 bits.
    Float,
    /// A floating-point number of 64 bits.
    Double,
    /// Any number of bytes.
    Bytes,
    /// Text in UTF-8.
    String,
    /// With the type of its items.
    Array(TypeId),
    /// With the type of its values. Keys are strings.
    Map(TypeId),
    /// With its branches, none of which is a union.
    Union(Vec<TypeId>),
    /// With its number of bytes.
    Fixed(usize),
    /// One of several symbols.
    Enum {
        /// A record holds the position of one.
        symbols: Vec<String>,
        /// What a reader takes for a symbol that it does not know.
        default: Option<String>,
    },
    /// One value for each field.
    Record {
        /// In the order of the encoding.
        fields: Vec<Field>,
        /// Whether the schema calls it `error` instead of `record`.
        error: bool,
    },
}

/// A field of a record.
#[derive(Debug)]
pub struct Field {
    /// Unique in its record.
    pub name: String,
    /// Its type.
    pub of: TypeId,
    /// Its documentation.
    pub doc: Option<String>,
    pub(super) default: Option<Json>,
    /// `None` is ascending.
    pub(super) order: Option<String>,
    pub(super) aliases: Vec<String>,
    pub(super) properties: Object,
}

impl Avro {
    /// The type of a whole record.
    pub fn root(&self) -> TypeId {
        self.root
    }

    /// All types, in the order of their ids.
    pub fn types(&self) -> &[Type] {
        &self.types
    }

    /// The branches of a union other than `null`.
    pub fn without_null(&self, branches: &[TypeId]) -> impl Iterator<Item = TypeId> {
        branches
            .iter()
            .copied()
            .filter(|branch| !matches!(self[*branch].kind, Kind::Null))
    }

    /// The one branch beside `null`, if the union has no others.
    #[inline]
    pub fn only_branch(&self, branches: &[TypeId]) -> Option<TypeId> {
        let mut others = self.without_null(branches);
        let first = others.next();
        if others.next().is_none() { first } else { None }
    }

    pub(crate) fn name(&self) -> Option<&str> {
        let root = &self[self.root];
        matches!(root.kind, Kind::Record { .. }).then_some(&root.name)
    }

    pub(crate) fn field_names(&self) -> BTreeSet<String> {
        self[self.root]
            .fields()
            .iter()
            .map(|field| field.name.clone())
            .collect()
    }
}

impl Index<TypeId> for Avro {
    type Output = Type;

    #[inline]
    fn index(&self, id: TypeId) -> &Type {
        &self.types[id]
    }
}

impl Type {
    /// Its full name, or its kind if it has none.
    pub fn label(&self) -> &str {
        if self.name.is_empty() {
            self.kind.name()
        } else {
            &self.name
        }
    }

    /// Its name without the namespace, or its kind if it has none.
    pub fn simple_label(&self) -> &str {
        split_name(self.label()).1
    }

    /// The fields of a record; none for other types.
    pub fn fields(&self) -> &[Field] {
        if let Kind::Record { fields, .. } = &self.kind {
            fields
        } else {
            &[]
        }
    }

    /// An object of the attributes that the specification does not reserve, in the order of the
    /// schema.
    pub fn properties(&self) -> json::Json<'_> {
        self.properties.to_tree()
    }

    /// One of its properties.
    pub fn property(&self, key: &str) -> Option<json::Json<'_>> {
        self.properties.get(key).map(Json::to_tree)
    }

    /// A property that is a string.
    pub fn text(&self, key: &str) -> Option<&str> {
        self.properties.text(key)
    }

    /// A property that is a number of the type `T`.
    pub fn number<T: FromStr>(&self, key: &str) -> Option<T> {
        self.properties.get(key)?.as_number()
    }

    /// The property `logicalType`, whether or not it suits the type.
    pub fn logical_type(&self) -> Option<&str> {
        self.text("logicalType")
    }

    /// The precision and the scale, if it is a valid decimal.
    pub(super) fn decimal(&self) -> Option<(u32, u32)> {
        if self.logical_type() != Some("decimal") {
            return None;
        }

        let precision: u32 = self.number("precision")?;
        let scale = match self.properties.get("scale") {
            Some(scale) => scale.as_number()?,
            None => 0,
        };

        let fits = match self.kind {
            Kind::Bytes => true,
            Kind::Fixed(size) => {
                // One bit is the sign.
                let max_digits = (8.0 * size as f64 - 1.0) * std::f64::consts::LOG10_2;
                f64::from(precision) <= max_digits
            }
            _ => false,
        };
        (fits && precision > 0 && scale <= precision).then_some((precision, scale))
    }
}

impl Kind {
    pub(super) fn primitive(name: &str) -> Option<Kind> {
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

    /// The name that the specification gives it.
    pub fn name(&self) -> &'static str {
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

impl Field {
    /// Its default. In a schema that [`Schema::validate`](crate::Schema::validate) refuses, it may
    /// not fit the type.
    pub fn default_value(&self) -> Option<json::Json<'_>> {
        self.default.as_ref().map(Json::to_tree)
    }
}

/// The namespace and the simple name.
pub(super) fn split_name(full: &str) -> (&str, &str) {
    full.rsplit_once('.').unwrap_or(("", full))
}
