//! Java's regular expressions (`java.util.regex`), with a limit on the work of every match.
//!
//! ```
//! use milena_text::pattern::Pattern;
//!
//! let pattern = Pattern::new(r"\Qshop.\E(?!tmp_)(\w+)")?;
//! assert!(!pattern.matches("shop.tmp_orders")?);
//! let replacement = pattern.replacement("cdc-$1")?;
//! assert_eq!(pattern.replace_first("shop.orders", &replacement)?, "cdc-orders");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! `parse` reads Java's syntax into a tree, and `print` writes the tree for one of two engines. The
//! `automaton` searches in linear time. The `backtracker` takes what an automaton cannot do, such
//! as look-around and back references. Both count their work in *steps*; a step is about the time
//! that the automaton needs for one byte.
//!
//! [`Re2`] is for the few patterns that have the syntax of RE2 in Kafka.

mod automaton;
mod backtracker;
mod budget;
mod classes;
mod example;
mod flags;
mod found;
mod matcher;
mod parse;
mod print;
mod quote;
mod re2;
mod re2_syntax;
mod replacement;
mod tree;

use std::fmt;
use std::sync::Arc;

use automaton::Automaton;
use backtracker::Backtracker;
pub use example::NoExample;
pub use found::Match;
pub use matcher::Matcher;
pub use quote::{expand_quotes, quote};
pub use re2::{Re2, Re2Error};
pub use replacement::Replacement;
use replacement::UnknownGroup;
use tree::Tree;

/// The longest pattern.
pub const PATTERN_BYTES_MAX: usize = 64 << 10;

/// The steps that a call on a [`Pattern`] may take, besides [`STEPS_PER_BYTE`] for each byte of its
/// text.
const STEPS_MAX: usize = 1 << 24;
const STEPS_PER_BYTE: usize = 16;

/// Why a pattern or a replacement is refused. It prints as a clause, such as `unclosed group`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    /// Java refuses it too.
    #[error("{0}")]
    Invalid(String),
    /// It has this construct, which only Java has.
    #[error("{0} is not supported")]
    Unsupported(String),
    /// It has more than [`PATTERN_BYTES_MAX`] bytes.
    #[error("it is too long")]
    TooLong,
    /// It has too many levels, repetitions or large classes.
    #[error("it is too large")]
    TooLarge,
}

/// A match that was given up. Nobody knows whether the text matches, so callers must not treat it
/// as either.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the regular expression '{pattern}' needs too much work for a text of {text_bytes} bytes")]
pub struct TooMuchWork {
    /// The start of the pattern.
    pattern: String,
    text_bytes: usize,
}

/// A compiled regular expression. Its clones share everything.
#[derive(Clone)]
pub struct Pattern(Arc<Compiled>);

struct Compiled {
    source: String,
    tree: Tree,
    /// `None` if the pattern needs backtracking, or if its automaton would be too large.
    automaton: Option<Automaton>,
    backtracker: Backtracker,
}

impl Pattern {
    /// Java's `Pattern.compile`.
    ///
    /// # Errors
    /// If the pattern is invalid, not supported or past a limit.
    pub fn new(source: &str) -> Result<Pattern, PatternError> {
        Pattern::compile(source, flags::Flags::default())
    }

    /// The same with the flag `CASE_INSENSITIVE`, which covers ASCII only.
    ///
    /// # Errors
    /// As [`Pattern::new`].
    pub fn ignoring_case(source: &str) -> Result<Pattern, PatternError> {
        let flags = flags::Flags {
            ignores_case: true,
            ..flags::Flags::default()
        };
        Pattern::compile(source, flags)
    }

    fn compile(source: &str, flags: flags::Flags) -> Result<Pattern, PatternError> {
        if source.len() > PATTERN_BYTES_MAX {
            return Err(PatternError::TooLong);
        }
        let tree = parse::parse(&expand_quotes(source), flags)?;

        let automaton = Automaton::new(&tree);
        let backtracker = Backtracker::default();
        if automaton.is_none() {
            backtracker.check(&tree)?;
        }

        Ok(Pattern(Arc::new(Compiled {
            source: source.to_owned(),
            tree,
            automaton,
            backtracker,
        })))
    }

    /// Makes up a text that the pattern matches, if its anchors are at its ends.
    ///
    /// `*`, `+` and `{n,}` repeat at most `open_repeats_max` times beyond their minimum. Each part of
    /// the pattern that is visited takes one of `steps_left`. `below(n)` returns a random number
    /// below `n`.
    ///
    /// # Errors
    /// If the steps are used up, or the text depends on a look-around or a back reference.
    pub fn example(
        &self,
        open_repeats_max: u32,
        steps_left: &mut usize,
        below: &mut dyn FnMut(u64) -> u64,
    ) -> Result<String, NoExample> {
        example::example(&self.0.tree.root, open_repeats_max, steps_left, below)
    }

    /// The pattern as it was written.
    pub fn as_str(&self) -> &str {
        &self.0.source
    }

    /// The number of its capturing groups. They count from 1; group 0 is the whole match.
    pub fn group_count(&self) -> usize {
        self.0.tree.group_count
    }

    /// An estimate of the steps that compiling it takes, for callers that compile patterns from
    /// their input.
    pub fn steps_to_compile(&self) -> usize {
        let automaton_bytes = self.0.automaton.as_ref().map_or(0, Automaton::memory);
        (16 << 10) + 8 * automaton_bytes + 256 * self.0.tree.range_count
    }

    /// Whether it matches all of `text`.
    ///
    /// # Errors
    /// If that takes too much work.
    pub fn matches(&self, text: &str) -> Result<bool, TooMuchWork> {
        self.matcher(text).matches()
    }

    /// Replaces the first match, as Java's `replaceFirst` does.
    ///
    /// # Errors
    /// If that takes too much work.
    pub fn replace_first(
        &self,
        text: &str,
        replacement: &Replacement,
    ) -> Result<String, TooMuchWork> {
        self.replace(text, replacement, 1)
    }

    /// Replaces every match, as Java's `replaceAll` does.
    ///
    /// # Errors
    /// If that takes too much work.
    pub fn replace_all(
        &self,
        text: &str,
        replacement: &Replacement,
    ) -> Result<String, TooMuchWork> {
        self.replace(text, replacement, usize::MAX)
    }

    fn replace(
        &self,
        text: &str,
        replacement: &Replacement,
        count_max: usize,
    ) -> Result<String, TooMuchWork> {
        let mut matcher = self.matcher(text);
        let mut result = String::new();
        let mut copied = 0;

        for _ in 0..count_max {
            let Some(found) = matcher.find_with_groups()? else {
                break;
            };

            result.push_str(&text[copied..found.range().start]);
            for piece in replacement.pieces(&found) {
                matcher.spend(1 + piece.len())?;
                result.push_str(piece);
            }
            copied = found.range().end;
        }

        result.push_str(&text[copied..]);
        Ok(result)
    }

    /// Starts a search through `text`.
    pub fn matcher<'a>(&'a self, text: &'a str) -> Matcher<'a> {
        Matcher::new(&self.0, text).limited_to(STEPS_MAX + STEPS_PER_BYTE * text.len())
    }

    /// Reads a replacement, in which `$1` and `${name}` stand for groups and a backslash escapes a
    /// character.
    ///
    /// # Errors
    /// If a `$` names no group of this pattern, or a backslash is last.
    pub fn replacement(&self, text: &str) -> Result<Replacement, PatternError> {
        Replacement::parse(text, &self.0.tree, UnknownGroup::Refuse)
    }

    /// The same, but `$4` is plain text if the pattern has fewer groups, as in Kafka's rules for
    /// principals.
    ///
    /// # Errors
    /// As [`Pattern::replacement`].
    pub fn lenient_replacement(&self, text: &str) -> Result<Replacement, PatternError> {
        Replacement::parse(text, &self.0.tree, UnknownGroup::Keep)
    }
}

impl fmt::Debug for Pattern {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_tuple("Pattern")
            .field(&self.as_str())
            .finish()
    }
}

/// Whether one of `patterns` matches all of `text`.
///
/// # Errors
/// If one of those that it tries takes too much work.
pub fn matches_any(patterns: &[Pattern], text: &str) -> Result<bool, TooMuchWork> {
    for pattern in patterns {
        if pattern.matches(text)? {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests;
