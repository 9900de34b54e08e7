//! A search through one text, with the engine that fits it.

use fancy_regex::RegexInput;

use super::automaton::Automaton;
use super::budget::{Budget, GaveUp};
use super::found::{Groups, Match};
use super::print::Extent;
use super::{Compiled, TooMuchWork};

/// How much of a pattern an error shows.
const SHOWN_CHARACTERS: usize = 60;

/// Finds the matches of a pattern one after the other, as Java's `Matcher` does. All its calls
/// share one limit.
pub struct Matcher<'a> {
    compiled: &'a Compiled,
    /// `None` if this text needs the backtracker.
    automaton: Option<&'a Automaton>,
    text: &'a str,
    /// Where the next search starts; `None` after the last.
    from: Option<usize>,
    previous_end: usize,
    budget: Budget,
}

impl<'a> Matcher<'a> {
    pub(super) fn new(compiled: &'a Compiled, text: &'a str) -> Matcher<'a> {
        let automaton = match &compiled.automaton {
            Some(automaton) if Automaton::is_exact_for(&compiled.tree, text) => Some(automaton),
            _ => None,
        };

        Matcher {
            compiled,
            automaton,
            text,
            from: Some(0),
            previous_end: 0,
            budget: Budget::default(),
        }
    }

    /// Sets the number of steps that it may take in all.
    #[must_use]
    pub fn limited_to(mut self, steps: usize) -> Matcher<'a> {
        self.budget.limit = steps;
        self
    }

    /// The steps that it has taken so far.
    pub fn steps(&self) -> usize {
        self.budget.spent
    }

    /// Whether the pattern matches the whole text.
    ///
    /// # Errors
    /// If that takes too much work.
    pub fn matches(&mut self) -> Result<bool, TooMuchWork> {
        let Compiled {
            tree, backtracker, ..
        } = self.compiled;
        let outcome = match self.automaton {
            Some(automaton) => automaton.matches(tree, self.text, &mut self.budget),
            None => {
                let input = RegexInput::new(self.text);
                let found = backtracker.find(tree, Extent::Whole, &input, &mut self.budget);
                found.map(|found| found.is_some())
            }
        };
        outcome.map_err(|GaveUp| self.too_much_work())
    }

    /// The next match. Only its group 0 is sure to be there.
    ///
    /// # Errors
    /// If that takes too much work.
    pub fn find(&mut self) -> Result<Option<Match<'a>>, TooMuchWork> {
        self.advance(false).map_err(|GaveUp| self.too_much_work())
    }

    /// The next match with all its groups, which takes longer.
    ///
    /// # Errors
    /// If that takes too much work.
    pub fn find_with_groups(&mut self) -> Result<Option<Match<'a>>, TooMuchWork> {
        self.advance(true).map_err(|GaveUp| self.too_much_work())
    }

    fn advance(&mut self, wants_groups: bool) -> Result<Option<Match<'a>>, GaveUp> {
        let Some(from) = self.from else {
            return Ok(None);
        };
        let Some(found) = self.search(from, wants_groups)? else {
            self.from = None;
            return Ok(None);
        };

        // After an empty match Java skips one character. After any other, the next match may be
        // empty and adjacent.
        let end = found.range().end;
        self.previous_end = end;
        self.from = if found.range().is_empty() {
            self.text[end..]
                .chars()
                .next()
                .map(|skipped| end + skipped.len_utf8())
        } else {
            Some(end)
        };
        Ok(Some(found))
    }

    fn search(&mut self, from: usize, wants_groups: bool) -> Result<Option<Match<'a>>, GaveUp> {
        let Compiled {
            tree, backtracker, ..
        } = self.compiled;
        let Some(automaton) = self.automaton else {
            let input = RegexInput::new(self.text)
                .from_pos(from)
                .continue_from_previous_match_end(from == self.previous_end);
            return backtracker.find(tree, Extent::Anywhere, &input, &mut self.budget);
        };

        let Some(range) = automaton.find(tree, self.text, from, &mut self.budget)? else {
            return Ok(None);
        };
        let mut groups = Groups::new();
        if wants_groups && tree.group_count > 0 {
            groups = automaton.groups(tree, self.text, range.clone(), &mut self.budget)?;
        }
        Ok(Some(Match::new(self.text, range, groups)))
    }

    pub(super) fn spend(&mut self, steps: usize) -> Result<(), TooMuchWork> {
        self.budget
            .spend(steps)
            .map_err(|GaveUp| self.too_much_work())
    }

    fn too_much_work(&self) -> TooMuchWork {
        let source = &self.compiled.source;
        let pattern = match source.char_indices().nth(SHOWN_CHARACTERS) {
            Some((end, _)) => format!("{}...", &source[..end]),
            None => source.clone(),
        };
        TooMuchWork {
            pattern,
            text_bytes: self.text.len(),
        }
    }
}
