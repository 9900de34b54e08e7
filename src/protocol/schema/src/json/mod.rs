//! JSON Schema, as a graph in which each node has one kind of constraint.
//!
//! A schema with several kinds, such as `type` and `enum`, is an `allOf` of them, and a list of
//! types is an `anyOf`. Confluent's compatibility rules are defined on this form.

mod address;
mod combined;
mod compatibility;
mod containers;
mod load;
mod validate;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

pub(crate) use compatibility::JsonRules;
use milena_text::pattern::{Pattern as Regex, PatternError};

/// An index into [`JsonSchema::nodes`]. The root is 0.
type NodeId = usize;

pub(crate) struct JsonSchema {
    nodes: Vec<Node>,
    pub title: Option<String>,
}

#[derive(Default)]
struct Node {
    shape: Shape,
    /// Whether `type` names the shape. If not, values of other types are valid.
    typed: bool,
    bounds: Vec<(&'static Bound, f64)>,
    has_default: bool,
    /// Connect has written decimals as different JSON types, and marks both in this way.
    connect_bytes: bool,
}

#[derive(Default)]
enum Shape {
    #[default]
    Anything,
    Nothing,
    Null,
    Boolean,
    String(Option<Pattern>),
    Number {
        integer: bool,
        multiple_of: Option<f64>,
    },
    /// Values are held as their `Json::identity`.
    Const(String),
    Enum(BTreeSet<String>),
    Object(Box<Properties>),
    Array(Box<Items>),
    Combined(Combinator, Vec<NodeId>),
    Not(NodeId),
    /// `if`, `then` and `else`.
    Conditional([Option<NodeId>; 3]),
    /// After loading, the target is never a reference itself.
    Reference(NodeId),
}

#[derive(Clone, Copy, PartialEq)]
enum Combinator {
    All,
    Any,
    One,
}

/// What is allowed for properties or items that have no schema of their own.
#[derive(Clone, Copy, PartialEq)]
enum Rest {
    Open,
    Closed,
    Matching(NodeId),
}

struct Properties {
    named: BTreeMap<String, NodeId>,
    patterns: Vec<(Pattern, NodeId)>,
    additional: Rest,
    unevaluated: Rest,
    required: BTreeSet<String>,
    dependent_required: BTreeMap<String, BTreeSet<String>>,
    dependent_schemas: BTreeMap<String, NodeId>,
    names: Option<NodeId>,
}

struct Items {
    every: Option<NodeId>,
    positions: Vec<NodeId>,
    additional: Rest,
    unevaluated: Rest,
    unique: bool,
    contains: Option<NodeId>,
}

/// A keyword that limits a number, a length or a count.
struct Bound {
    keyword: &'static str,
    of_type: &'static str,
    upper: bool,
    /// Confluent's names for adding it and for making it stricter.
    added: &'static str,
    tightened: &'static str,
}

impl Bound {
    /// Whether `value` is strictly on the side of `limit` that this bound forbids.
    fn is_beyond(&self, value: f64, limit: f64) -> bool {
        value != limit && (value > limit) == self.upper
    }
}

macro_rules! bounds {
    ($($type:literal: $max:literal $upper:literal, $min:literal $lower:literal;)*) => {
        &[$(
            Bound {
                keyword: $max,
                of_type: $type,
                upper: true,
                added: concat!($upper, "_ADDED"),
                tightened: concat!($upper, "_DECREASED"),
            },
            Bound {
                keyword: $min,
                of_type: $type,
                upper: false,
                added: concat!($lower, "_ADDED"),
                tightened: concat!($lower, "_INCREASED"),
            },
        )*]
    };
}

const BOUNDS: &[Bound] = bounds! {
    "string": "maxLength" "MAX_LENGTH", "minLength" "MIN_LENGTH";
    "number": "maximum" "MAXIMUM", "minimum" "MINIMUM";
    "number": "exclusiveMaximum" "EXCLUSIVE_MAXIMUM", "exclusiveMinimum" "EXCLUSIVE_MINIMUM";
    "object": "maxProperties" "MAX_PROPERTIES", "minProperties" "MIN_PROPERTIES";
    "array": "maxItems" "MAX_ITEMS", "minItems" "MIN_ITEMS";
    "array": "maxContains" "MAX_CONTAINS", "minContains" "MIN_CONTAINS";
};

/// This many steps of a match count as one step of a validation or comparison.
const PATTERN_STEPS_PER_STEP: usize = 64;

struct Pattern {
    source: String,
    /// Filled only when records are validated, so a registry holds no automata.
    compiled: OnceLock<std::result::Result<Regex, PatternError>>,
}

impl Combinator {
    fn keyword(self) -> &'static str {
        match self {
            Combinator::All => "allOf",
            Combinator::Any => "anyOf",
            Combinator::One => "oneOf",
        }
    }
}

impl Shape {
    fn describe(&self) -> &'static str {
        match self {
            Shape::Anything => "any value",
            Shape::Nothing => "no value",
            Shape::Null => "null",
            Shape::Boolean => "a boolean",
            Shape::String(_) => "a string",
            Shape::Number { integer: true, .. } => "an integer",
            Shape::Number { .. } => "a number",
            Shape::Const(_) => "a `const`",
            Shape::Enum(_) => "an `enum`",
            Shape::Object(_) => "an object",
            Shape::Array(_) => "an array",
            Shape::Combined(Combinator::All, _) => "a value with several constraints",
            Shape::Combined(..) => "one of several types",
            Shape::Not(_) => "a `not`",
            Shape::Conditional(_) => "an `if`",
            Shape::Reference(_) => "a `$ref`",
        }
    }
}

impl Node {
    fn bound(&self, keyword: &str) -> Option<f64> {
        self.bounds
            .iter()
            .find(|(bound, _)| bound.keyword == keyword)
            .map(|(_, limit)| *limit)
    }
}

impl JsonSchema {
    fn target(&self, id: NodeId) -> NodeId {
        if let Shape::Reference(target) = self.nodes[id].shape {
            target
        } else {
            id
        }
    }

    fn node(&self, id: NodeId) -> &Node {
        &self.nodes[self.target(id)]
    }

    pub fn field_names(&self) -> BTreeSet<String> {
        match &self.node(0).shape {
            Shape::Object(properties) => properties.named.keys().cloned().collect(),
            _ => BTreeSet::new(),
        }
    }
}

/// Allows for the rounding of decimal fractions: 0.3 is a multiple of 0.1.
fn is_multiple(number: f64, divisor: f64) -> bool {
    if divisor.fract() == 0.0 {
        return number % divisor == 0.0;
    }
    let ratio = number / divisor;
    (ratio - ratio.round()).abs() <= 4.0 * f64::EPSILON * ratio.abs()
}
