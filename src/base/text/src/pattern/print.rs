//! Writes a tree in the syntax of an engine. Classes are written out, so nothing depends on the
//! engine's own idea of `\w`, `.` or case.

use regex_syntax::hir::ClassUnicode;

use super::tree::{Anchor, GroupKind, Lines, Node, Tree};

/// Always holds, at the price of one backtrack.
///
/// Backtracks are all that `fancy-regex` counts. Without this in every loop, `(?=\S*@)` would read
/// to the end of the text from each position, and count as little as a comparison of one character.
const COUNT_ONE_BACKTRACK: &str = "(?!(*FAIL))";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Engine {
    Automaton,
    Backtracker,
}

/// Where in a text a pattern has to match.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    Anywhere,
    Whole,
}

pub fn print(tree: &Tree, engine: Engine, extent: Extent) -> String {
    let mut printer = Printer {
        out: String::new(),
        engine,
        group_count: tree.group_count,
    };
    printer.node(&tree.root, engine == Engine::Backtracker);

    match extent {
        Extent::Anywhere => printer.out,
        Extent::Whole => format!(r"\A(?:{})\z", printer.out),
    }
}

struct Printer {
    out: String,
    engine: Engine,
    group_count: usize,
}

impl Printer {
    fn node(&mut self, node: &Node, counts_loops: bool) {
        match node {
            Node::Class(class) => self.class(class),
            Node::Sequence(parts) => {
                for part in parts {
                    self.node(part, counts_loops);
                }
            }
            Node::Choice(branches) => {
                for (index, branch) in branches.iter().enumerate() {
                    if index > 0 {
                        self.out.push('|');
                    }
                    self.node(branch, counts_loops);
                }
            }
            Node::Group(kind, body) => self.group(*kind, body, counts_loops),
            Node::Repeat {
                body,
                min,
                max,
                is_lazy,
            } => {
                self.repeated_body(body, counts_loops);
                let max = max.map_or(String::new(), |max| max.to_string());
                let lazy = if *is_lazy { "?" } else { "" };
                self.out.push_str(&format!("{{{min},{max}}}{lazy}"));
            }
            Node::Anchor(anchor) => self.out.push_str(match self.engine {
                Engine::Automaton => anchor_for_plain_text(*anchor),
                Engine::Backtracker => exact_anchor(*anchor),
            }),
            // Java compiles a reference to a group that does not exist.
            Node::BackReference { group, .. } if *group > self.group_count => {
                self.out.push_str("(*FAIL)")
            }
            Node::BackReference {
                group,
                ignores_case,
            } => {
                let flags = if *ignores_case { "i" } else { "" };
                self.out.push_str(&format!(r"(?{flags}:\{group})"));
            }
        }
    }

    fn group(&mut self, kind: GroupKind, body: &Node, counts_loops: bool) {
        // A look-behind has to stay simple for the engine to run it backwards. Each backtrack pays
        // for its length.
        let (opening, counts_loops) = match kind {
            GroupKind::Plain => ("(?:", counts_loops),
            GroupKind::Capturing => ("(", counts_loops),
            GroupKind::Atomic => ("(?>", counts_loops),
            GroupKind::Ahead => ("(?=", true),
            GroupKind::NotAhead => ("(?!", true),
            GroupKind::Behind => ("(?<=", false),
            GroupKind::NotBehind => ("(?<!", false),
        };
        self.out.push_str(opening);
        self.node(body, counts_loops);
        self.out.push(')');
    }

    fn repeated_body(&mut self, body: &Node, counts_loops: bool) {
        let is_atom = matches!(
            body,
            Node::Class(_) | Node::Group(GroupKind::Plain | GroupKind::Capturing, _)
        );
        if is_atom && !counts_loops {
            return self.node(body, counts_loops);
        }

        self.out.push_str("(?:");
        self.node(body, counts_loops);
        if counts_loops {
            self.out.push_str(COUNT_ONE_BACKTRACK);
        }
        self.out.push(')');
    }

    fn class(&mut self, class: &ClassUnicode) {
        match class.ranges() {
            [] => self.out.push_str(r"[^\x00-\x{10FFFF}]"),
            [only] if only.start() == only.end() => self.character(only.start()),
            ranges => {
                self.out.push('[');
                for range in ranges {
                    self.character(range.start());
                    self.out.push('-');
                    self.character(range.end());
                }
                self.out.push(']');
            }
        }
    }

    fn character(&mut self, character: char) {
        if character.is_ascii_alphanumeric() {
            self.out.push(character);
        } else {
            self.out
                .push_str(&format!(r"\x{{{:X}}}", u32::from(character)));
        }
    }
}

/// These have Java's meaning only in some texts: see `Automaton::is_exact_for`.
fn anchor_for_plain_text(anchor: Anchor) -> &'static str {
    match anchor {
        Anchor::TextStart => r"\A",
        Anchor::TextEnd | Anchor::LastLineEnd(_) => r"\z",
        Anchor::LineStart(_) => "(?m:^)",
        Anchor::LineEnd(_) => "(?m:$)",
        Anchor::WordBoundary => r"(?-u:\b)",
        Anchor::NoWordBoundary => r"(?-u:\B)",
        Anchor::PreviousMatchEnd => unreachable!("a pattern with \\G has no automaton"),
    }
}

/// No line starts at the end of the text, and none starts or ends between `\r` and `\n`.
fn exact_anchor(anchor: Anchor) -> &'static str {
    match anchor {
        Anchor::TextStart => r"\A",
        Anchor::TextEnd => r"\z",
        Anchor::LastLineEnd(Lines::Any) => r"(?=(?:\r\n|[\n\r\x85\u2028\u2029])?\z)(?!(?<=\r)\n)",
        Anchor::LastLineEnd(Lines::Unix) => r"(?=\n?\z)",
        Anchor::LineStart(Lines::Any) => r"(?<![^\n\r\x85\u2028\u2029])(?!(?<=\r)\n|\z)",
        Anchor::LineStart(Lines::Unix) => r"(?<![^\n])(?!\z)",
        Anchor::LineEnd(Lines::Any) => r"(?![^\n\r\x85\u2028\u2029]|(?<=\r)\n)",
        Anchor::LineEnd(Lines::Unix) => r"(?![^\n])",
        Anchor::WordBoundary => r"\b",
        Anchor::NoWordBoundary => r"\B",
        Anchor::PreviousMatchEnd => r"\G",
    }
}
