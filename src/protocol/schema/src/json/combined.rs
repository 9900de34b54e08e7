//! The compatibility rules for `allOf`, `anyOf` and `oneOf`.

use std::collections::VecDeque;
use std::mem::discriminant;

use super::Combinator::{self, All, Any, One};
use super::compatibility::{Judge, KEEP_CONSTRAINT};
use super::{NodeId, Shape};
use crate::comparison::Remedies;

const KEEP_ALTERNATIVES: Remedies = [
    "Keep every old alternative; new ones may be added",
    "Use only the old alternatives",
];

type Branches<'a> = (Combinator, &'a [NodeId]);

impl Judge<'_> {
    /// Different shapes fit only if one is a combination that contains the other.
    pub fn different_shapes(&mut self, reader: NodeId, writer: NodeId) {
        let expected = &self.reader.node(reader).shape;
        let written = &self.writer.node(writer).shape;
        let pairs: Vec<_> = match (expected, written) {
            (Shape::Combined(combinator, branches), _)
                if *combinator != All || branches.len() == 1 =>
            {
                branches.iter().map(|branch| (*branch, writer)).collect()
            }
            (_, Shape::Combined(combinator, branches))
                if *combinator == All || branches.len() == 1 =>
            {
                branches.iter().map(|branch| (reader, *branch)).collect()
            }
            _ => Vec::new(),
        };

        // Asking about all at once saves judging this pair again after each failure.
        let mut any_holds = false;
        for &(reader, writer) in &pairs {
            any_holds |= self.holds(reader, writer);
        }
        if any_holds {
            return;
        }

        let problem = format!(
            "the reader expects {} but the writer writes {}",
            expected.describe(),
            written.describe()
        );
        self.out.refuse(
            "",
            "TYPE_CHANGED",
            problem,
            [
                "Keep the type, or allow the old and the new one with `oneOf`",
                "Keep the type",
            ],
        );
        self.explain(pairs.into_iter());
    }

    /// Adds the reasons of the first pair of like shapes, which is probably the one that was
    /// edited.
    fn explain(&mut self, mut pairs: impl Iterator<Item = (NodeId, NodeId)>) {
        let alike = |(reader, writer): &(NodeId, NodeId)| {
            discriminant(&self.reader.node(*reader).shape)
                == discriminant(&self.writer.node(*writer).shape)
        };
        if let Some((reader, writer)) = pairs.find(alike) {
            self.require("", reader, writer);
        }
    }

    pub fn combined(&mut self, (reads, expected): Branches, (writes, written): Branches) {
        let comparable = match (reads, expected.len(), writes, written.len()) {
            (Any, ..) | (_, 1, _, 1) | (One, _, _, 1) | (_, 1, All, _) => true,
            _ => reads == writes,
        };

        if !comparable {
            let problem = format!(
                "the reader has `{}` and the writer `{}`",
                reads.keyword(),
                writes.keyword()
            );
            return self.out.refuse(
                "",
                "COMBINED_TYPE_CHANGED",
                problem,
                ["Keep the keyword, or use `anyOf`", "Keep the keyword"],
            );
        }

        let counts = |what| {
            format!(
                "the reader has {} {what} and the writer {}",
                expected.len(),
                written.len()
            )
        };

        if reads == All && expected.len() > written.len() {
            self.out.refuse(
                "",
                "PRODUCT_TYPE_EXTENDED",
                counts("constraints"),
                KEEP_CONSTRAINT,
            );
        }

        if writes != All && expected.len() < written.len() {
            self.out.refuse(
                "",
                "SUM_TYPE_NARROWED",
                counts("alternatives"),
                KEEP_ALTERNATIVES,
            );
        }

        let mut matching = Matching {
            edges: Vec::new(),
            partners: vec![None; expected.len()],
        };

        let mut unmatched = Vec::new();
        for writer in written {
            let mut edges = Vec::new();
            for (index, reader) in expected.iter().enumerate() {
                if self.holds(*reader, *writer) {
                    edges.push(index);
                }
            }

            let mut steps = expected.len();
            if !matching.add(edges, &mut steps) {
                unmatched.push(*writer);
            }

            if !self.out.spend(steps) {
                return;
            }
        }

        let matched = written.len() - unmatched.len();
        if matched < written.len().min(expected.len()) {
            let problem =
                "a subschema of the writer has no compatible subschema of its own in the reader";
            let remedies = if reads == All {
                KEEP_CONSTRAINT
            } else {
                KEEP_ALTERNATIVES
            };
            self.out
                .refuse("", "COMBINED_TYPE_SUBSCHEMAS_CHANGED", problem, remedies);

            let free = expected
                .iter()
                .zip(&matching.partners)
                .filter(|(_, partner)| partner.is_none());
            self.explain(
                free.flat_map(|(reader, _)| unmatched.iter().map(|writer| (*reader, *writer))),
            );
        }
    }
}

/// A maximum matching of the writer's branches with the reader's.
struct Matching {
    /// For each branch of the writer, the reader's branches that accept it.
    edges: Vec<Vec<usize>>,
    /// For each branch of the reader, the writer's branch that has taken it.
    partners: Vec<Option<usize>>,
}

impl Matching {
    /// Adds a branch of the writer, and moves others aside if needed. Returns whether it found a
    /// partner.
    fn add(&mut self, edges: Vec<usize>, steps: &mut usize) -> bool {
        self.edges.push(edges);

        // For each reader's branch that the search reached: the branch that wants it, and the one
        // that this gives up.
        let mut reached: Vec<Option<(usize, Option<usize>)>> = vec![None; self.partners.len()];
        let mut open = VecDeque::from([(self.edges.len() - 1, None)]);
        while let Some((writer, given_up)) = open.pop_front() {
            *steps += self.edges[writer].len();
            for &reader in &self.edges[writer] {
                if reached[reader].is_some() {
                    continue;
                }

                reached[reader] = Some((writer, given_up));
                if let Some(holder) = self.partners[reader] {
                    open.push_back((holder, Some(reader)));
                    continue;
                }

                // This branch is free. Each writer's branch on the way here takes the one that it
                // wants.
                let mut next = Some(reader);
                while let Some(reader) = next
                    && let Some((writer, given_up)) = reached[reader]
                {
                    self.partners[reader] = Some(writer);
                    next = given_up;
                }

                return true;
            }
        }

        false
    }
}
