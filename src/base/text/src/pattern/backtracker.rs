//! Searches with `fancy-regex`, for what an automaton cannot do.
//!
//! The library stops at a number of backtracks that is fixed when it compiles, and does not say how
//! many it has needed. So a search tries growing limits, and pays for each one that it tries.

use std::sync::OnceLock;

use fancy_regex::{CompileError, Error, ParseError, Regex, RegexBuilder, RegexInput, RuntimeError};

use super::PatternError;
use super::budget::{Budget, GaveUp};
use super::found::Match;
use super::print::{Engine, Extent, print};
use super::tree::Tree;

const BACKTRACK_LIMITS: [usize; 10] = [
    1 << 6,
    1 << 8,
    1 << 10,
    1 << 12,
    1 << 14,
    1 << 16,
    1 << 18,
    1 << 20,
    1 << 22,
    1 << 24,
];
/// For each part of a pattern that the library hands to an automaton of its own.
const DELEGATE_BYTES_MAX: usize = 1 << 20;

/// One for each limit, compiled when it is first needed.
type Programs = [OnceLock<Result<Box<Regex>, PatternError>>; BACKTRACK_LIMITS.len()];

#[derive(Default)]
pub struct Backtracker {
    anywhere: Programs,
    whole: Programs,
}

impl Backtracker {
    /// Fails if the library cannot compile the pattern.
    pub fn check(&self, tree: &Tree) -> Result<(), PatternError> {
        self.program(tree, Extent::Anywhere, 0)?;
        self.program(tree, Extent::Whole, 0)?;
        Ok(())
    }

    pub fn find<'a>(
        &self,
        tree: &Tree,
        extent: Extent,
        input: &RegexInput<'a, str>,
        budget: &mut Budget,
    ) -> Result<Option<Match<'a>>, GaveUp> {
        let text = input.haystack();

        // Every loop backtracks once for each round, so between two backtracks the pattern is
        // passed at most once.
        let mut steps_per_backtrack = 8 + tree.size / 8;
        if tree.features.has_long_reads {
            steps_per_backtrack += text.len() / 256;
        }

        for (level, limit) in BACKTRACK_LIMITS.into_iter().enumerate() {
            budget.spend(limit.saturating_mul(steps_per_backtrack))?;
            let program = self.program(tree, extent, level).map_err(|_| GaveUp)?;

            let input = input.clone().anchored(extent == Extent::Whole);
            let captures = match program.captures_input(input) {
                Ok(Some(captures)) => captures,
                Ok(None) => return Ok(None),
                Err(Error::RuntimeError(RuntimeError::BacktrackLimitExceeded)) => continue,
                Err(_) => return Err(GaveUp),
            };

            let range_of = |group| captures.get(group).map(|found| found.range());
            let groups = (1..=tree.group_count).map(range_of).collect();
            let range = range_of(0).ok_or(GaveUp)?;
            return Ok(Some(Match::new(text, range, groups)));
        }
        Err(GaveUp)
    }

    fn program(&self, tree: &Tree, extent: Extent, level: usize) -> Result<&Regex, PatternError> {
        let programs = if extent == Extent::Whole {
            &self.whole
        } else {
            &self.anywhere
        };
        let program =
            programs[level].get_or_init(|| compile(tree, extent, BACKTRACK_LIMITS[level]));
        program.as_deref().map_err(PatternError::clone)
    }
}

fn compile(
    tree: &Tree,
    extent: Extent,
    backtrack_limit: usize,
) -> Result<Box<Regex>, PatternError> {
    let mut builder = RegexBuilder::new(&print(tree, Engine::Backtracker, extent));
    // The optimizer rewrites loops and skips through the text, and neither counts as backtracks.
    builder
        .optimize(false)
        .backtrack_limit(backtrack_limit)
        .delegate_size_limit(DELEGATE_BYTES_MAX);
    builder.allow_input_assertion_overrides(tree.features.has_previous_match_end);
    if !tree.features.has_unicode_back_reference {
        builder.backref_fold(Some(|character| character.to_ascii_lowercase()));
    }

    builder.build().map(Box::new).map_err(|error| match error {
        Error::ParseError(_, ParseError::RecursionExceeded) => PatternError::TooLarge,
        Error::CompileError(error) => match *error {
            CompileError::InnerError(_) | CompileError::DfaBuildError(..) => PatternError::TooLarge,
            other => PatternError::Unsupported(format!("one of its parts ({other})")),
        },
        other => PatternError::Unsupported(format!("one of its parts ({other})")),
    })
}
