//! The types of columns and expressions.

use std::fmt;
use std::sync::Arc;

use crate::quoting::quote_if_needed;

/// The most digits that a DECIMAL has.
pub const MAX_PRECISION: u32 = milena_text::decimal::MAX_PRECISION;

/// The most fields and elements that a type has at all its levels together.
const MAX_TYPE_PARTS: usize = 10_000;

/// A type. It prints as ksqlDB prints it, for example ``STRUCT<`A` ARRAY<STRING>>``. Every type
/// includes NULL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SqlType {
    /// `BOOLEAN`
    Boolean,
    /// `INT`, `INTEGER`: 32 bits.
    Int,
    /// `BIGINT`: 64 bits.
    BigInt,
    /// `DOUBLE`
    Double,
    /// `DECIMAL(precision, scale)`
    Decimal {
        /// All digits: from 1 to [`MAX_PRECISION`].
        precision: u32,
        /// The digits after the point: at most `precision`.
        scale: u32,
    },
    /// `STRING`, `VARCHAR`
    String,
    /// `BYTES`
    Bytes,
    /// `DATE`
    Date,
    /// `TIME`
    Time,
    /// `TIMESTAMP`
    Timestamp,
    /// `ARRAY<element>`
    Array(Arc<SqlType>),
    /// `MAP<key, value>`
    Map(Arc<SqlType>, Arc<SqlType>),
    /// `STRUCT<name type, …>`
    Struct(Arc<[Field]>),
    /// A column without a schema, whose values bring their own types. It holds objects as maps with
    /// string keys, never as structs. No statement can name this type.
    Any,
    /// The type of a bare `NULL`. No column can have it.
    Null,
}

/// A field of a struct.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// In upper case, unless it was quoted.
    pub name: String,
    /// Its type.
    pub ty: SqlType,
}

impl SqlType {
    /// `ARRAY<element>`
    pub fn array(element: Self) -> Self {
        Self::Array(Arc::new(element))
    }

    /// `MAP<key, value>`
    pub fn map(key: Self, value: Self) -> Self {
        Self::Map(Arc::new(key), Arc::new(value))
    }

    /// `STRUCT<name type, …>`
    pub fn structure<N: Into<String>>(fields: impl IntoIterator<Item = (N, Self)>) -> Self {
        Self::Struct(
            fields
                .into_iter()
                .map(|(name, ty)| Field {
                    name: name.into(),
                    ty,
                })
                .collect(),
        )
    }

    /// Whether it is INT, BIGINT, DECIMAL or DOUBLE.
    pub fn is_number(&self) -> bool {
        matches!(
            self,
            Self::Int | Self::BigInt | Self::Double | Self::Decimal { .. }
        )
    }

    /// Whether it is DATE, TIME or TIMESTAMP.
    pub fn is_time(&self) -> bool {
        matches!(self, Self::Date | Self::Time | Self::Timestamp)
    }

    /// The name without parameters, as in the `type` fields of ksqlDB's REST API.
    pub fn base_name(&self) -> &'static str {
        match self {
            Self::Boolean => "BOOLEAN",
            Self::Int => "INTEGER",
            Self::BigInt => "BIGINT",
            Self::Double => "DOUBLE",
            Self::Decimal { .. } => "DECIMAL",
            Self::String => "STRING",
            Self::Bytes => "BYTES",
            Self::Date => "DATE",
            Self::Time => "TIME",
            Self::Timestamp => "TIMESTAMP",
            Self::Array(_) => "ARRAY",
            Self::Map(..) => "MAP",
            Self::Struct(_) => "STRUCT",
            Self::Any => "ANY",
            Self::Null => "NULL",
        }
    }

    /// Whether `test` holds for this type or for one inside it.
    pub fn contains(&self, test: &impl Fn(&Self) -> bool) -> bool {
        test(self)
            || match self {
                Self::Array(element) => element.contains(test),
                Self::Map(key, value) => key.contains(test) || value.contains(test),
                Self::Struct(fields) => fields.iter().any(|field| field.ty.contains(test)),
                _ => false,
            }
    }

    /// The types of the keys and values of a map; for an array, the second is that of its elements.
    pub(crate) fn parts(&self) -> (&Self, &Self) {
        match self {
            Self::Array(element) => (&Self::Any, element),
            Self::Map(key, value) => (key, value),
            _ => (&Self::Any, &Self::Any),
        }
    }

    /// How many types it consists of; `None` past the limits on size and depth.
    ///
    /// Types share their parts, so a few short definitions can describe an enormous one.
    pub(crate) fn weight(&self) -> Option<usize> {
        fn count(ty: &SqlType, depth: usize, left: &mut usize) -> Option<()> {
            *left = left.checked_sub(1)?;
            let depth = depth.checked_sub(1)?;

            match ty {
                SqlType::Array(element) => count(element, depth, left),
                SqlType::Map(key, value) => {
                    count(key, depth, left)?;
                    count(value, depth, left)
                }
                SqlType::Struct(fields) => fields
                    .iter()
                    .try_for_each(|field| count(&field.ty, depth, left)),
                _ => Some(()),
            }
        }

        let mut left = MAX_TYPE_PARTS;
        count(self, crate::MAX_DEPTH, &mut left)?;
        Some(MAX_TYPE_PARTS - left)
    }

    /// The text with back quotes only around the field names that need them, as in
    /// `STRUCT<A INTEGER>`.
    pub fn to_plain_string(&self) -> String {
        format!("{self:#}")
    }
}

impl fmt::Display for SqlType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.base_name())?;
        match self {
            Self::Decimal { precision, scale } => return write!(f, "({precision}, {scale})"),
            Self::Array(element) => {
                f.write_str("<")?;
                element.fmt(f)?;
            }
            Self::Map(key, value) => {
                f.write_str("<")?;
                key.fmt(f)?;
                f.write_str(", ")?;
                value.fmt(f)?;
            }
            Self::Struct(fields) => {
                f.write_str("<")?;
                for (index, Field { name, ty }) in fields.iter().enumerate() {
                    f.write_str(if index == 0 { "" } else { ", " })?;
                    if f.alternate() {
                        write!(f, "{} ", quote_if_needed(name))?;
                    } else {
                        write!(f, "`{}` ", name.replace('`', "``"))?;
                    }
                    ty.fmt(f)?;
                }
            }
            _ => return Ok(()),
        }

        f.write_str(">")
    }
}
