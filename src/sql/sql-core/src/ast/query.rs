//! Queries as the parser reads them. Durations are in milliseconds and never negative.

use super::{Expr, Name};
use crate::Position;

/// `SELECT … FROM …`
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    /// Where `SELECT` stands.
    pub at: Position,
    /// At least one.
    pub select: Vec<SelectItem>,
    /// The first source.
    pub from: Relation,
    /// The other sources, from left to right.
    pub joins: Vec<Join>,
    /// `WINDOW`
    pub window: Option<Window>,
    /// `WHERE`
    pub filter: Option<Expr>,
    /// `GROUP BY`; empty without the clause.
    pub group_by: Vec<Expr>,
    /// `PARTITION BY`; empty without the clause.
    pub partition_by: Vec<Expr>,
    /// `HAVING`
    pub having: Option<Expr>,
    /// `EMIT`
    pub emit: Option<Emit>,
    /// `ORDER BY`, which ksqlDB lacks. Aliases and positions are as written.
    pub order_by: Vec<OrderItem>,
    /// `LIMIT`
    pub limit: Option<u64>,
}

/// An entry of the select list.
#[derive(Clone, Debug, PartialEq)]
#[expect(
    missing_docs,
    reason = "the syntax on each variant explains its fields"
)]
pub enum SelectItem {
    /// `expr [[AS] alias]`
    Expr { expr: Expr, alias: Option<Name> },
    /// `*` or `qualifier.*`
    All {
        qualifier: Option<Name>,
        at: Position,
    },
    /// `expr->*`
    Fields(Expr),
}

/// A source in `FROM` or `JOIN`.
#[derive(Clone, Debug, PartialEq)]
pub struct Relation {
    /// A stream, table or topic. Names such as `shop.order-lines` need no quotes; a string counts
    /// as a quoted name.
    pub name: Name,
    /// `AS`
    pub alias: Option<Name>,
}

/// `kind JOIN right [WITHIN …] ON condition`
#[derive(Clone, Debug, PartialEq)]
pub struct Join {
    /// Where it starts.
    pub at: Position,
    /// Which unmatched rows it keeps.
    pub kind: JoinKind,
    /// The joined source.
    pub right: Relation,
    /// `WITHIN`
    pub within: Option<Within>,
    /// `ON`
    pub on: Expr,
}

/// Which unmatched rows a join keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    /// `[INNER]`
    Inner,
    /// `LEFT [OUTER]`
    Left,
    /// `RIGHT [OUTER]`
    Right,
    /// `FULL [OUTER]`
    Full,
}

/// `WITHIN size` or `WITHIN (before, after)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Within {
    /// The first size.
    pub before_ms: i64,
    /// The second size, or the first again.
    pub after_ms: i64,
    /// `GRACE PERIOD`
    pub grace_ms: Option<i64>,
}

/// `WINDOW …`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// Where it starts.
    pub at: Position,
    /// Its shape.
    pub kind: WindowKind,
    /// `RETENTION`
    pub retention_ms: Option<i64>,
    /// `GRACE PERIOD`
    pub grace_ms: Option<i64>,
}

/// The shape of windows. All durations are positive, and the advance is at most the size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(
    missing_docs,
    reason = "the syntax on each variant explains its fields"
)]
pub enum WindowKind {
    /// `TUMBLING (SIZE size)`
    Tumbling { size_ms: i64 },
    /// `HOPPING (SIZE size, ADVANCE BY advance)`
    Hopping { size_ms: i64, advance_ms: i64 },
    /// `SESSION (gap)`
    Session { gap_ms: i64 },
}

/// Which results a query sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Emit {
    /// `CHANGES`
    Changes,
    /// `FINAL`
    Final,
}

/// `expr [ASC|DESC] [NULLS FIRST|LAST]`
#[derive(Clone, Debug, PartialEq)]
pub struct OrderItem {
    /// What to sort by.
    pub expr: Expr,
    /// `DESC`
    pub descending: bool,
    /// `NULLS FIRST`; without it, NULL comes last in both directions.
    pub nulls_first: bool,
}
