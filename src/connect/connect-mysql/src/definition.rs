//! A table and its columns, as the catalog or the binary log describes them. Pure.

use crate::connection::Value as Cell;

/// The type of a column. `places` are those of the seconds.
#[derive(Clone, PartialEq, Debug)]
pub enum Kind {
    Integer {
        bytes: usize,
        is_unsigned: bool,
    },
    Float,
    Double,
    Decimal {
        precision: u8,
        scale: u8,
    },
    Bits(usize),
    Year,
    Date,
    Time,
    DateTime {
        places: usize,
    },
    Timestamp {
        places: usize,
    },
    Text,
    Binary,
    Enum(Vec<String>),
    Set(Vec<String>),
    Json,
    Point,
    Geometry,
    /// With what cannot be read, such as "the type vector".
    Unsupported(String),
}

#[derive(Clone, PartialEq, Debug)]
pub struct Column {
    pub name: String,
    pub kind: Kind,
    pub is_optional: bool,
    /// Only the catalog knows it.
    pub default: Option<Cell>,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Definition {
    pub database: String,
    pub name: String,
    /// In the order of the cells of a row.
    pub columns: Vec<Column>,
    /// Positions in `columns`.
    pub key: Vec<usize>,
}

impl Definition {
    /// Adds what the log does not tell. The catalog may be newer than the log, so only columns
    /// that have kept their name and type count.
    pub fn complete_from(&mut self, catalog: &Definition) {
        for column in &mut self.columns {
            let Some(known) = catalog.columns.iter().find(|it| it.name == column.name) else {
                continue;
            };

            // The log has FLOAT for a FLOAT(7,3), which Debezium treats as a DOUBLE.
            if column.kind == Kind::Float && known.kind == Kind::Double {
                column.kind = Kind::Double;
            }
            if column.kind == known.kind {
                column.default.clone_from(&known.default);
            }
        }
    }
}
