//! Errors in the text of a plan: where, what was expected, and what may have been meant.

use std::fmt;
use std::path::Path;

/// The least similarity, from 0 to 1, of a suggested word.
const ALIKE: f64 = 0.8;
/// Longer lists of allowed words are cut.
const LISTED_MAX: usize = 24;

/// Why a text is not a plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlanError {
    /// The line, from 1; 0 if it is about no line.
    pub line: usize,
    /// What is wrong.
    pub what: String,
    /// What is allowed there.
    pub expected: Option<String>,
    /// What may have been meant.
    pub meant: Option<String>,
}

impl PlanError {
    /// An error without a line.
    pub fn new(what: impl Into<String>) -> PlanError {
        PlanError {
            line: 0,
            what: what.into(),
            expected: None,
            meant: None,
        }
    }

    /// Adds what is allowed.
    #[must_use]
    pub fn expected(self, expected: impl Into<String>) -> PlanError {
        PlanError {
            expected: Some(expected.into()),
            ..self
        }
    }

    /// Adds that one of `words` is allowed instead of `word`.
    #[must_use]
    pub fn among<'a>(self, word: &str, words: impl IntoIterator<Item = &'a str>) -> PlanError {
        let mut words: Vec<&str> = words.into_iter().collect();
        words.sort_unstable();
        let meant = nearest(word, &words).map(str::to_owned);
        let more = if words.len() > LISTED_MAX {
            ", ..."
        } else {
            ""
        };
        words.truncate(LISTED_MAX);

        let list = match words.as_slice() {
            [] => "nothing".to_owned(),
            [only] => format!("`{only}`"),
            words => format!("one of {}{more}", words.join(", ")),
        };
        PlanError {
            meant,
            ..self.expected(list)
        }
    }

    /// Sets the line, unless it is set already.
    #[must_use]
    pub fn at(self, line: usize) -> PlanError {
        PlanError {
            line: if self.line == 0 { line } else { self.line },
            ..self
        }
    }

    /// The message with the name of the file: `file:line: what`.
    pub fn in_file(&self, file: &Path) -> String {
        match self.line {
            0 => format!("{}: {}", file.display(), self.text()),
            line => format!("{}:{line}: {}", file.display(), self.text()),
        }
    }

    fn text(&self) -> String {
        let mut text = self.what.clone();
        if let Some(expected) = &self.expected {
            text.push_str(&format!("; expected {expected}"));
        }
        if let Some(meant) = &self.meant {
            text.push_str(&format!("; did you mean `{meant}`?"));
        }
        text
    }
}

impl fmt::Display for PlanError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line > 0 {
            write!(f, "line {}: ", self.line)?;
        }
        f.write_str(&self.text())
    }
}

impl std::error::Error for PlanError {}

/// The one of `words` that is most similar to `word`, if any is similar enough.
pub fn nearest<'a>(word: &str, words: &[&'a str]) -> Option<&'a str> {
    let (similarity, best) = words
        .iter()
        .map(|other| (strsim::jaro_winkler(word, other), *other))
        .max_by(|(a, _), (b, _)| a.total_cmp(b))?;
    (similarity >= ALIKE).then_some(best)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_has_the_file_the_line_the_expected_words_and_a_suggestion() {
        let error = PlanError::new("unknown fault `powr`")
            .among("powr", ["kill", "power"])
            .at(7)
            .at(9);
        assert_eq!(
            error.in_file(Path::new("a.plan")),
            "a.plan:7: unknown fault `powr`; expected one of kill, power; did you mean `power`?"
        );
        assert!(error.to_string().starts_with("line 7: "));
    }

    #[test]
    fn there_is_no_suggestion_without_a_similar_word() {
        assert_eq!(
            PlanError::new("x").among("meteor", ["kill", "stop"]).meant,
            None
        );
    }
}
