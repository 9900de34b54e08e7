//! What a pattern means, with its flags and escapes resolved.

use std::collections::BTreeMap;

use regex_syntax::hir::ClassUnicode;

/// What ends a line in Java, unless the flag `d` is set.
pub const LINE_TERMINATORS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];

pub struct Tree {
    pub root: Node,
    pub group_count: usize,
    pub group_names: BTreeMap<String, usize>,
    /// The [`Node::size`] of the root.
    pub size: usize,
    /// How many ranges of characters its classes have.
    pub range_count: usize,
    pub features: Features,
}

/// The constructs that decide which engine can run a pattern, and at what cost.
#[derive(Default)]
pub struct Features {
    /// Look-around, an atomic group, a back reference or `\G`.
    pub needs_backtracking: bool,
    /// A back reference or a look-behind without a maximum length: either may read the whole text
    /// in one go.
    pub has_long_reads: bool,
    pub has_unicode_back_reference: bool,
    pub has_last_line_end: bool,
    pub has_line_anchor: bool,
    pub has_word_boundary: bool,
    pub has_previous_match_end: bool,
}

pub enum Node {
    /// One character of a set.
    Class(ClassUnicode),
    Sequence(Vec<Node>),
    Choice(Vec<Node>),
    Group(GroupKind, Box<Node>),
    Repeat {
        body: Box<Node>,
        min: u32,
        max: Option<u32>,
        is_lazy: bool,
    },
    Anchor(Anchor),
    BackReference {
        group: usize,
        ignores_case: bool,
    },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum GroupKind {
    Plain,
    Capturing,
    Atomic,
    Ahead,
    NotAhead,
    Behind,
    NotBehind,
}

#[derive(Clone, Copy)]
pub enum Anchor {
    TextStart,
    TextEnd,
    /// `$` and `\Z`: at the end, or before a line terminator that ends the text.
    LastLineEnd(Lines),
    LineStart(Lines),
    LineEnd(Lines),
    WordBoundary,
    NoWordBoundary,
    PreviousMatchEnd,
}

/// What ends a line.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Lines {
    /// One of [`LINE_TERMINATORS`], or `\r\n`.
    #[default]
    Any,
    /// Only `\n`.
    Unix,
}

impl GroupKind {
    pub fn looks_behind(self) -> bool {
        matches!(self, GroupKind::Behind | GroupKind::NotBehind)
    }
}

impl Node {
    /// The number of its parts if counted repetitions were written out.
    pub fn size(&self) -> usize {
        match self {
            Node::Class(_) | Node::Anchor(_) | Node::BackReference { .. } => 1,
            Node::Sequence(parts) | Node::Choice(parts) => parts
                .iter()
                .map(Node::size)
                .fold(0, usize::saturating_add)
                .max(1),
            Node::Group(GroupKind::Plain, body) => body.size(),
            Node::Group(_, body) => body.size().saturating_add(1),
            Node::Repeat { body, min, max, .. } => {
                let copies = max.unwrap_or(*min).max(1);
                body.size().saturating_mul(copies as usize)
            }
        }
    }
}
