//! A table and its columns, as the catalog or the binary log describes them. Pure.

use serde::{Deserialize, Serialize};

use crate::connection::{Value as Cell, quote_name};

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct TableName {
    pub database: String,
    pub name: String,
}

impl TableName {
    pub fn new(database: &str, name: &str) -> TableName {
        TableName {
            database: database.to_owned(),
            name: name.to_owned(),
        }
    }

    /// As a server with or without `lower_case_table_names` compares it.
    pub fn folded(self, folds_names: bool) -> TableName {
        if folds_names {
            TableName::new(&self.database.to_lowercase(), &self.name.to_lowercase())
        } else {
            self
        }
    }

    /// `database.table`, as patterns see it.
    pub fn id(&self) -> String {
        format!("{}.{}", self.database, self.name)
    }

    pub fn quoted(&self) -> String {
        format!("{}.{}", quote_name(&self.database), quote_name(&self.name))
    }
}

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
    /// The character set of its text.
    pub charset: String,
    /// Whether a question mark in its cells may stand for an emoji in a label.
    pub has_doubtful_labels: bool,
    /// The log does not have it.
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
    /// Adds what the log does not tell. `catalog` must be of the same time.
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
