//! Runs regular expressions within the limit on an evaluation's work.

use milena_text::pattern::{Match, Matcher, Pattern, TooMuchWork};

use super::work::Work;
use crate::EvalError;
use crate::error::excerpt;

/// Errors show the pattern as it was `written`.
pub(crate) fn compile_pattern(source: &str, written: &str) -> Result<Pattern, EvalError> {
    Pattern::new(source)
        .map_err(|error| EvalError::new(format!("Invalid pattern {}: {error}.", excerpt(written))))
}

/// A search whose steps count as work of the expression.
pub(crate) struct Search<'a> {
    matcher: Matcher<'a>,
    work: &'a Work<'a>,
}

impl<'a> Search<'a> {
    pub fn new(pattern: &'a Pattern, text: &'a str, work: &'a Work<'a>) -> Self {
        Search {
            matcher: pattern.matcher(text).limited_to(work.left()),
            work,
        }
    }

    pub fn matches(&mut self) -> Result<bool, EvalError> {
        self.run(Matcher::matches)
    }

    pub fn find(&mut self, wants_groups: bool) -> Result<Option<Match<'a>>, EvalError> {
        self.run(if wants_groups {
            Matcher::find_with_groups
        } else {
            Matcher::find
        })
    }

    fn run<T>(
        &mut self,
        step: fn(&mut Matcher<'a>) -> Result<T, TooMuchWork>,
    ) -> Result<T, EvalError> {
        let before = self.matcher.steps();
        match step(&mut self.matcher) {
            Ok(found) => {
                self.work.spend(self.matcher.steps() - before)?;
                Ok(found)
            }
            Err(error) => Err(self
                .work
                .give_up(format!("The expression is given up: {error}."))),
        }
    }
}
