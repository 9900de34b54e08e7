//! Expressions as the parser reads them, and ways to walk them.

use super::Name;
use crate::{Position, SqlType, Value};

/// An expression. Equality ignores positions; it prints as SQL that parses to an equal expression.
#[derive(Clone, Debug)]
pub struct Expr {
    /// What it computes.
    pub kind: ExprKind,
    /// Where it starts, or where its operator stands.
    pub at: Position,
}

impl PartialEq for Expr {
    fn eq(&self, other: &Self) -> bool {
        match (&self.kind, &other.kind) {
            // 1 and 1.0 are equal values, but give different types.
            (ExprKind::Literal(a), ExprKind::Literal(b)) => a.is_identical(b),
            (a, b) => a == b,
        }
    }
}

/// The forms of an expression.
#[derive(Clone, Debug, PartialEq)]
#[expect(
    missing_docs,
    reason = "the syntax on each variant explains its fields"
)]
pub enum ExprKind {
    /// NULL, a boolean, a number or a string.
    Literal(Value),
    /// `[qualifier.]name`
    Column { qualifier: Option<Name>, name: Name },
    /// A parameter of an enclosing lambda.
    Parameter(String),
    /// `-operand`
    Negate(Box<Expr>),
    /// `left + right` and so on.
    Arithmetic {
        op: Arithmetic,
        left: Box<Expr>,
        right: Box<Expr>,
    },
    /// `left = right` and so on.
    Compare {
        op: Comparison,
        left: Box<Expr>,
        right: Box<Expr>,
    },
    /// `a AND b AND …`
    And(Vec<Expr>),
    /// `a OR b OR …`
    Or(Vec<Expr>),
    /// `NOT operand`; also `NOT BETWEEN`, `NOT IN`, `NOT LIKE` and `IS NOT NULL`.
    Not(Box<Expr>),
    /// `operand IS NULL`
    IsNull(Box<Expr>),
    /// `value BETWEEN low AND high`
    Between {
        value: Box<Expr>,
        low: Box<Expr>,
        high: Box<Expr>,
    },
    /// `value IN (list)`
    In { value: Box<Expr>, list: Vec<Expr> },
    /// `value LIKE pattern [ESCAPE 'escape']`
    Like {
        value: Box<Expr>,
        pattern: Box<Expr>,
        escape: Option<char>,
    },
    /// `CASE [operand] WHEN … THEN … [ELSE otherwise] END`
    Case {
        operand: Option<Box<Expr>>,
        branches: Vec<(Expr, Expr)>,
        otherwise: Option<Box<Expr>>,
    },
    /// `CAST(value AS ty)`, or `ty 'text'`.
    Cast { value: Box<Expr>, ty: SqlType },
    /// `base[index]`
    Subscript { base: Box<Expr>, index: Box<Expr> },
    /// `base->field`
    Field { base: Box<Expr>, field: Name },
    /// `ARRAY[…]`
    Array(Vec<Expr>),
    /// `MAP(key := value, …)`
    Map(Vec<(Expr, Expr)>),
    /// `STRUCT(name := value, …)`
    Struct(Vec<(Name, Expr)>),
    /// `name(arguments)` with the name in upper case. `COUNT(*)` has no arguments.
    Call { name: String, arguments: Vec<Expr> },
    /// `(parameters) => body`, only as an argument.
    Lambda {
        parameters: Vec<String>,
        body: Box<Expr>,
    },
    /// `DAYS` and so on, only as an argument.
    Unit(TimeUnit),
    /// `INTERVAL amount unit`, only beside `+` or `-`.
    Interval { amount: i64, unit: TimeUnit },
    /// `value AT TIME ZONE 'zone'`
    AtTimeZone { value: Box<Expr>, zone: String },
}

/// An operator that computes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arithmetic {
    /// `+`
    Add,
    /// `-`
    Subtract,
    /// `*`
    Multiply,
    /// `/`
    Divide,
    /// `%`
    Remainder,
}

/// An operator that compares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// `=`
    Equal,
    /// `<>`, `!=`
    NotEqual,
    /// `<`
    Less,
    /// `<=`
    LessOrEqual,
    /// `>`
    Greater,
    /// `>=`
    GreaterOrEqual,
    /// `IS DISTINCT FROM`
    Distinct,
    /// `IS NOT DISTINCT FROM`
    NotDistinct,
}

/// A unit of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeUnit {
    /// `MILLISECOND[S]`
    Milliseconds,
    /// `SECOND[S]`
    Seconds,
    /// `MINUTE[S]`
    Minutes,
    /// `HOUR[S]`
    Hours,
    /// `DAY[S]`
    Days,
}

impl TimeUnit {
    pub(crate) const ALL: [Self; 5] = [
        Self::Milliseconds,
        Self::Seconds,
        Self::Minutes,
        Self::Hours,
        Self::Days,
    ];

    /// Its length.
    pub fn millis(self) -> i64 {
        match self {
            Self::Milliseconds => 1,
            Self::Seconds => 1000,
            Self::Minutes => 60_000,
            Self::Hours => 3_600_000,
            Self::Days => 86_400_000,
        }
    }

    /// Its keyword, in the plural.
    pub fn name(self) -> &'static str {
        match self {
            Self::Milliseconds => "MILLISECONDS",
            Self::Seconds => "SECONDS",
            Self::Minutes => "MINUTES",
            Self::Hours => "HOURS",
            Self::Days => "DAYS",
        }
    }

    /// The unit that a word names, in the singular or plural and in any case.
    pub fn parse(word: &str) -> Option<Self> {
        let singular = word.strip_suffix(['s', 'S']).unwrap_or(word);
        Self::ALL.into_iter().find(|unit| {
            unit.name()
                .trim_end_matches('S')
                .eq_ignore_ascii_case(singular)
        })
    }
}

/// Lists the operands of an expression, by shared or by mutable reference.
macro_rules! operands {
    ($kind:expr) => {
        match $kind {
            ExprKind::Literal(_)
            | ExprKind::Column { .. }
            | ExprKind::Parameter(_)
            | ExprKind::Unit(_)
            | ExprKind::Interval { .. } => Vec::new(),
            ExprKind::Negate(value)
            | ExprKind::Not(value)
            | ExprKind::IsNull(value)
            | ExprKind::Cast { value, .. }
            | ExprKind::Field { base: value, .. }
            | ExprKind::Lambda { body: value, .. }
            | ExprKind::AtTimeZone { value, .. } => vec![value],
            ExprKind::Arithmetic { left, right, .. }
            | ExprKind::Compare { left, right, .. }
            | ExprKind::Like {
                value: left,
                pattern: right,
                ..
            }
            | ExprKind::Subscript {
                base: left,
                index: right,
            } => vec![left, right],
            ExprKind::Between { value, low, high } => vec![value, low, high],
            ExprKind::And(list)
            | ExprKind::Or(list)
            | ExprKind::Array(list)
            | ExprKind::Call {
                arguments: list, ..
            } => list.into_iter().collect(),
            ExprKind::In { value, list } => {
                let mut all: Vec<Operand<'_>> = vec![value];
                all.extend(list);
                all
            }
            ExprKind::Map(entries) => entries
                .into_iter()
                .flat_map(|(key, value)| [key, value])
                .collect(),
            ExprKind::Struct(fields) => fields.into_iter().map(|(_, value)| value).collect(),
            ExprKind::Case {
                operand,
                branches,
                otherwise,
            } => {
                let mut all: Vec<Operand<'_>> = Vec::new();
                if let Some(operand) = operand {
                    all.push(operand);
                }
                all.extend(branches.into_iter().flat_map(|(when, then)| [when, then]));
                if let Some(otherwise) = otherwise {
                    all.push(otherwise);
                }
                all
            }
        }
    };
}

impl Expr {
    /// A reference to a column, without a position.
    pub fn column(qualifier: Option<&str>, name: &str) -> Self {
        let kind = ExprKind::Column {
            qualifier: qualifier.map(Name::exact),
            name: Name::exact(name),
        };
        Self {
            kind,
            at: Position::default(),
        }
    }

    /// Its direct operands, from left to right.
    pub fn children(&self) -> Vec<&Expr> {
        type Operand<'a> = &'a Expr;
        operands!(&self.kind)
    }

    /// Its direct operands, for rewriting.
    pub fn children_mut(&mut self) -> Vec<&mut Expr> {
        type Operand<'a> = &'a mut Expr;
        operands!(&mut self.kind)
    }

    /// The outermost parts for which `test` holds, from left to right.
    pub fn find(&self, test: &impl Fn(&Expr) -> bool) -> Vec<&Expr> {
        if test(self) {
            return vec![self];
        }

        self.children()
            .into_iter()
            .flat_map(|child| child.find(test))
            .collect()
    }

    /// The columns that it names, with their qualifiers, from left to right and with repeats.
    pub fn columns(&self) -> Vec<(Option<&Name>, &Name)> {
        match &self.kind {
            ExprKind::Column { qualifier, name } => vec![(qualifier.as_ref(), name)],
            _ => self
                .children()
                .into_iter()
                .flat_map(Self::columns)
                .collect(),
        }
    }

    /// The conditions that `AND` joins, or the expression itself.
    pub fn conjuncts(&self) -> Vec<&Expr> {
        match &self.kind {
            ExprKind::And(parts) => parts.iter().flat_map(Self::conjuncts).collect(),
            _ => vec![self],
        }
    }
}
