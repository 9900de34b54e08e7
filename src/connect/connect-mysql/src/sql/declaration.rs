//! A table as its statements declare it.
//!
//! The log always has the exact types, signs and character sets of a row. A declaration has the
//! rest: names, labels, defaults and keys. These types are a stored format.

use serde::{Deserialize, Serialize};

use crate::definition::Kind;

pub const PRIMARY: &str = "PRIMARY";

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Declaration {
    pub columns: Vec<DeclaredColumn>,
    /// Those that can be the key come first, in the order in which the server prefers them.
    pub indexes: Vec<Index>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DeclaredColumn {
    pub name: String,
    pub family: Family,
    /// The numbers after the name of the type.
    pub sizes: Vec<u32>,
    /// Of an `ENUM` or a `SET`.
    pub labels: Vec<String>,
    /// Whether a question mark in a label may stand for another character. The server shows one for
    /// each character that needs four bytes in UTF-8.
    #[serde(default)]
    pub has_doubtful_labels: bool,
    pub is_required: bool,
    pub is_virtual: bool,
    pub default: Option<Literal>,
    /// Of the session that has set the default of a `TIMESTAMP`. `None` for UTC.
    pub time_zone: Option<String>,
}

/// A type, as far as its name tells whatever the character set and `sql_mode` are.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub enum Family {
    /// With its bytes.
    Integer(usize),
    Float,
    Decimal,
    Bits,
    Year,
    Date,
    Time,
    DateTime,
    Timestamp,
    /// `CHAR` and `BINARY`.
    FixedString,
    String,
    Enum,
    Set,
    Json,
    Geometry,
}

/// A default as it was written, before the server has converted it to the type of its column.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Literal {
    Text(String),
    Number(String),
    Bytes {
        bytes: Vec<u8>,
        /// From an introducer such as `_latin1`.
        charset: Option<String>,
    },
    Now,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Index {
    /// Empty in a statement that leaves the name to the server.
    pub name: String,
    pub is_unique: bool,
    pub parts: Vec<IndexPart>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct IndexPart {
    /// Empty for an expression.
    pub column: String,
    pub prefix_length: Option<u32>,
}

/// The names of columns and indexes are the same in any case.
pub fn is_same(one: &str, other: &str) -> bool {
    let lower = one.chars().flat_map(char::to_lowercase);
    lower.eq(other.chars().flat_map(char::to_lowercase))
}

impl Declaration {
    pub fn position(&self, name: &str) -> Option<usize> {
        self.columns
            .iter()
            .position(|column| is_same(&column.name, name))
    }

    /// The positions of the primary key, or of the unique index that the server uses instead.
    pub fn key(&self) -> Vec<usize> {
        let key = self.indexes.iter().find_map(|index| self.as_key(index));
        key.unwrap_or_default()
    }

    pub(super) fn as_key(&self, index: &Index) -> Option<Vec<usize>> {
        let mut key = Vec::new();
        for part in &index.parts {
            let position = self.position(&part.column)?;
            let column = &self.columns[position];

            let is_whole = part
                .prefix_length
                .is_none_or(|length| column.sizes == [length]);
            let identifies =
                index.is_unique && is_whole && column.is_required && !column.is_virtual;
            if index.name != PRIMARY && !identifies {
                return None;
            }
            key.push(position);
        }
        Some(key)
    }
}

impl Family {
    /// From the first word of a type, in capitals.
    pub(super) fn named(word: &str) -> Option<Family> {
        Some(match word {
            "TINYINT" | "INT1" | "BOOL" | "BOOLEAN" => Family::Integer(1),
            "SMALLINT" | "INT2" => Family::Integer(2),
            "MEDIUMINT" | "MIDDLEINT" | "INT3" => Family::Integer(3),
            "INT" | "INTEGER" | "INT4" => Family::Integer(4),
            "BIGINT" | "INT8" | "SERIAL" => Family::Integer(8),
            "FLOAT" | "FLOAT4" | "FLOAT8" | "DOUBLE" | "REAL" => Family::Float,
            "DECIMAL" | "DEC" | "NUMERIC" | "FIXED" => Family::Decimal,
            "BIT" => Family::Bits,
            "YEAR" | "SQL_TSI_YEAR" => Family::Year,
            "DATE" => Family::Date,
            "TIME" => Family::Time,
            "DATETIME" => Family::DateTime,
            "TIMESTAMP" => Family::Timestamp,
            "CHAR" | "CHARACTER" | "NCHAR" | "BINARY" => Family::FixedString,
            "VARCHAR" | "VARCHARACTER" | "NVARCHAR" | "VARBINARY" | "LONG" => Family::String,
            "TINYTEXT" | "TEXT" | "MEDIUMTEXT" | "LONGTEXT" => Family::String,
            "TINYBLOB" | "BLOB" | "MEDIUMBLOB" | "LONGBLOB" => Family::String,
            "ENUM" => Family::Enum,
            "SET" => Family::Set,
            "JSON" => Family::Json,
            "GEOMETRY" | "POINT" | "LINESTRING" | "POLYGON" => Family::Geometry,
            "MULTIPOINT" | "MULTILINESTRING" | "MULTIPOLYGON" => Family::Geometry,
            "GEOMETRYCOLLECTION" | "GEOMCOLLECTION" => Family::Geometry,
            _ => return None,
        })
    }

    pub fn includes(self, kind: &Kind) -> bool {
        match kind {
            Kind::Integer { bytes, .. } => self == Family::Integer(*bytes),
            Kind::Float | Kind::Double => self == Family::Float,
            Kind::Decimal { .. } => self == Family::Decimal,
            Kind::Bits(_) => self == Family::Bits,
            Kind::Year => self == Family::Year,
            Kind::Date => self == Family::Date,
            Kind::Time => self == Family::Time,
            Kind::DateTime { .. } => self == Family::DateTime,
            Kind::Timestamp { .. } => self == Family::Timestamp,
            Kind::Text | Kind::Binary => matches!(self, Family::FixedString | Family::String),
            Kind::Enum(_) => self == Family::Enum,
            Kind::Set(_) => self == Family::Set,
            Kind::Json => self == Family::Json,
            Kind::Point | Kind::Geometry => self == Family::Geometry,
            Kind::Unsupported(_) => false,
        }
    }
}
