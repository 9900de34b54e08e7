//! Whether a reader's JSON Schema accepts what a writer's allows: the dispatch, and the rules for
//! single values.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use milena_text::pattern::Pattern as Regex;

use super::{JsonSchema, Node, NodeId, PATTERN_STEPS_PER_STEP, Pattern, Shape, is_multiple};
use crate::Policy;
use crate::comparison::{Comparison, Remedies, Rules};
use crate::error::excerpt;

pub(super) const KEEP_CONSTRAINT: Remedies = [
    "Keep the constraint as it was, or loosen it",
    "Keep the constraint as it was, or tighten it",
];

/// What compiling a pattern counts as. It allows 500 different `patternProperties`.
const STEPS_PER_PATTERN: usize = 40_000;

pub(crate) struct JsonRules<'a> {
    reader: &'a JsonSchema,
    writer: &'a JsonSchema,
    policy: Policy,
    patterns: RefCell<BTreeMap<String, Option<Regex>>>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pair {
    reader: NodeId,
    writer: NodeId,
    /// Below `not`, the schemas change roles.
    swapped: bool,
}

/// Judges one pair.
pub(super) struct Judge<'a> {
    pub reader: &'a JsonSchema,
    pub writer: &'a JsonSchema,
    pub out: &'a mut Comparison<Pair>,
    rules: &'a JsonRules<'a>,
    swapped: bool,
}

impl<'a> JsonRules<'a> {
    pub const ROOT: Pair = Pair {
        reader: 0,
        writer: 0,
        swapped: false,
    };

    pub fn new(reader: &'a JsonSchema, writer: &'a JsonSchema, policy: Policy) -> Self {
        JsonRules {
            reader,
            writer,
            policy,
            patterns: RefCell::default(),
        }
    }
}

impl Rules for JsonRules<'_> {
    type Pair = Pair;

    fn judge(&self, pair: &Pair, out: &mut Comparison<Pair>) {
        let (reader, writer) = if pair.swapped {
            (self.writer, self.reader)
        } else {
            (self.reader, self.writer)
        };

        let mut judge = Judge {
            reader,
            writer,
            out,
            rules: self,
            swapped: pair.swapped,
        };
        judge.nodes(pair.reader, pair.writer);
    }
}

impl Judge<'_> {
    fn pair(&self, reader: NodeId, writer: NodeId) -> Pair {
        Pair {
            reader: self.reader.target(reader),
            writer: self.writer.target(writer),
            swapped: self.swapped,
        }
    }

    pub fn holds(&mut self, reader: NodeId, writer: NodeId) -> bool {
        let expected = &self.reader.node(reader).shape;
        let written = &self.writer.node(writer).shape;
        match (expected, written) {
            // Long lists of constants are common, and their pairs are not worth remembering.
            (Shape::Const(expected), Shape::Const(written)) => expected == written,
            _ => self.out.holds(self.pair(reader, writer)),
        }
    }

    pub fn require(&mut self, step: &str, reader: NodeId, writer: NodeId) -> bool {
        self.out.require(step, self.pair(reader, writer))
    }

    pub fn strict(&self) -> bool {
        self.rules.policy == Policy::Strict
    }

    pub fn matches(&mut self, pattern: &Pattern, name: &str) -> bool {
        let mut patterns = self.rules.patterns.borrow_mut();
        if !patterns.contains_key(&pattern.source) && self.out.spend(STEPS_PER_PATTERN) {
            patterns.insert(pattern.source.clone(), Regex::new(&pattern.source).ok());
        }
        let Some(Some(regex)) = patterns.get(&pattern.source) else {
            return false;
        };
        if !self.out.spend(1 + name.len()) {
            return false;
        }

        let mut matcher = regex.matcher(name);
        match matcher.find() {
            Ok(found) => {
                self.out.spend(matcher.steps() / PATTERN_STEPS_PER_STEP) && found.is_some()
            }
            // The comparison has no verdict then, as with any other that is too long.
            Err(_) => self.out.spend(usize::MAX),
        }
    }

    fn nodes(&mut self, reader_id: NodeId, writer_id: NodeId) {
        let reader = self.reader.node(reader_id);
        let writer = self.writer.node(writer_id);
        match (&reader.shape, &writer.shape) {
            (Shape::Anything, _) | (_, Shape::Nothing) => return,
            (expected, written) if discriminant(expected) != discriminant(written) => {
                if !(reader.connect_bytes && writer.connect_bytes) {
                    self.different_shapes(reader_id, writer_id);
                }
                return;
            }
            (Shape::Combined(reads, expected), Shape::Combined(writes, written)) => {
                self.combined((*reads, expected), (*writes, written))
            }
            (Shape::Object(expected), Shape::Object(written)) => self.objects(expected, written),
            (Shape::Array(expected), Shape::Array(written)) => self.arrays(expected, written),
            (Shape::Enum(expected), Shape::Enum(written)) => self.enums(expected, written),
            (Shape::String(Some(expected)), Shape::String(written)) => {
                self.patterns(expected, written.as_ref())
            }
            (Shape::Const(expected), Shape::Const(written)) if expected != written => {
                let problem = format!(
                    "the reader expects {} but the writer writes {}",
                    excerpt(expected),
                    excerpt(written)
                );
                self.out.refuse(
                    "const",
                    "ENUM_ARRAY_CHANGED",
                    problem,
                    ["Keep the value"; 2],
                );
            }
            (
                Shape::Number {
                    integer,
                    multiple_of,
                },
                Shape::Number {
                    integer: whole,
                    multiple_of: step,
                },
            ) => {
                if *integer && !whole {
                    let problem =
                        "the reader expects an integer but the writer may write a fraction";
                    self.out.refuse(
                        "",
                        "TYPE_NARROWED",
                        problem,
                        ["Keep the type `number`", "Keep the type `integer`"],
                    );
                }

                self.multiples(*multiple_of, *step);
            }
            (Shape::Not(expected), Shape::Not(written)) => {
                let opposite = Pair {
                    reader: *written,
                    writer: *expected,
                    swapped: !self.swapped,
                };

                if !self.out.holds(opposite) {
                    self.out.refuse(
                        "not",
                        "NOT_TYPE_EXTENDED",
                        "the reader excludes more values than the writer",
                        KEEP_CONSTRAINT,
                    );
                }
            }
            _ => {}
        }

        self.bounds(reader, writer);
    }

    fn bounds(&mut self, reader: &Node, writer: &Node) {
        for (bound, limit) in &reader.bounds {
            let (kind, written) = match writer.bound(bound.keyword) {
                None => (bound.added, "none".into()),
                Some(written) if bound.is_beyond(written, *limit) => {
                    (bound.tightened, written.to_string())
                }
                Some(_) => continue,
            };
            let problem = format!("the reader has the limit {limit} and the writer has {written}");
            self.out
                .refuse(bound.keyword, kind, problem, KEEP_CONSTRAINT);
        }
    }

    fn enums(&mut self, expected: &BTreeSet<String>, written: &BTreeSet<String>) {
        self.out.spend(expected.len() + written.len());
        let missing: Vec<_> = written.difference(expected).take(20).map(excerpt).collect();
        if !missing.is_empty() {
            let kind = if expected.is_subset(written) {
                "ENUM_ARRAY_NARROWED"
            } else {
                "ENUM_ARRAY_CHANGED"
            };

            let problem = format!("the reader does not accept {}", excerpt(missing.join(", ")));
            self.out.refuse(
                "enum",
                kind,
                problem,
                [
                    "Keep the old values; new ones may be added",
                    "Use only the old values",
                ],
            );
        }
    }

    fn patterns(&mut self, expected: &Pattern, written: Option<&Pattern>) {
        let kind = match written {
            None => "PATTERN_ADDED",
            Some(written) if written.source != expected.source => "PATTERN_CHANGED",
            Some(_) => return,
        };
        let problem = format!(
            "only the reader requires the pattern `{}`",
            excerpt(&expected.source)
        );

        self.out.refuse(
            "pattern",
            kind,
            problem,
            [
                "Keep the pattern as it was, or remove it",
                "Keep the pattern",
            ],
        );
    }

    fn multiples(&mut self, expected: Option<f64>, written: Option<f64>) {
        let Some(expected) = expected else { return };
        let kind = match written {
            None => "MULTIPLE_OF_ADDED",
            Some(written) if written == expected || is_multiple(written, expected) => return,
            Some(written) if is_multiple(expected, written) => "MULTIPLE_OF_EXPANDED",
            Some(_) => "MULTIPLE_OF_CHANGED",
        };
        self.out.refuse(
            "multipleOf",
            kind,
            format!("only the reader requires multiples of {expected}"),
            KEEP_CONSTRAINT,
        );
    }
}
