//! The syntax tree of statements.

mod expr;
mod print;
mod query;
mod statement;

pub use expr::{Arithmetic, Comparison, Expr, ExprKind, TimeUnit};
pub use query::{
    Emit, Join, JoinKind, OrderItem, Query, Relation, SelectItem, Window, WindowKind, Within,
};
pub use statement::{
    ColumnDefinition, ColumnRole, ConnectorKind, CreateAs, CreateSource, Properties, Property, Row,
    Show, SourceKind, Statement,
};

use crate::Position;
pub use crate::quoting::{quote_if_needed, quote_string};

/// An identifier. Equality compares only `text`; it prints with back quotes if it needs them.
#[derive(Clone, Debug)]
pub struct Name {
    /// What it means: in upper case, unless it was quoted.
    pub text: String,
    /// As it was typed, without quotes.
    pub written: String,
    /// Whether it stood in back quotes or double quotes.
    pub quoted: bool,
    /// Where it stands.
    pub at: Position,
}

impl Name {
    /// A name that means exactly `text`, without a position.
    pub fn exact(text: &str) -> Self {
        Self {
            text: text.to_owned(),
            written: text.to_owned(),
            quoted: true,
            at: Position::default(),
        }
    }
}

impl PartialEq for Name {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}
