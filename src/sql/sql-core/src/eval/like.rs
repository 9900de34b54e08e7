//! The patterns of `LIKE`.

use milena_text::pattern::{Pattern, quote};

use super::Work;
use super::pattern::{Search, compile_pattern};
use crate::EvalError;

/// The usual shapes need no regular expression.
pub(crate) enum Like {
    Equal(String),
    Prefix(String),
    Suffix(String),
    Contains(String),
    Other(Pattern),
}

impl Like {
    pub fn new(pattern: &str, escape: Option<char>) -> Result<Self, EvalError> {
        // The plain texts, and the wildcards between them.
        let mut texts = Vec::new();
        let mut text = String::new();
        let mut wildcards = String::new();
        let mut rest = pattern.chars();
        while let Some(character) = rest.next() {
            if Some(character) == escape {
                let unfinished =
                    || EvalError::new("A LIKE pattern must not end with its escape character.");
                text.push(rest.next().ok_or_else(unfinished)?);
            } else if matches!(character, '%' | '_') {
                texts.push(std::mem::take(&mut text));
                wildcards.push(character);
            } else {
                text.push(character);
            }
        }

        Ok(match (wildcards.as_str(), texts.as_slice()) {
            ("", _) => Self::Equal(text),
            ("%", [prefix]) if text.is_empty() => Self::Prefix(prefix.clone()),
            ("%", [first]) if first.is_empty() => Self::Suffix(text),
            ("%%", [first, inner]) if first.is_empty() && text.is_empty() => {
                Self::Contains(inner.clone())
            }
            _ => {
                let mut regex = "(?s)".to_owned();
                for (before, wildcard) in texts.iter().zip(wildcards.chars()) {
                    regex.push_str(&quote(before));
                    regex.push_str(if wildcard == '%' { ".*" } else { "." });
                }
                regex.push_str(&quote(&text));
                Self::Other(compile_pattern(&regex, pattern)?)
            }
        })
    }

    pub fn steps_to_compile(&self) -> usize {
        if let Self::Other(pattern) = self {
            pattern.steps_to_compile()
        } else {
            0
        }
    }

    pub fn matches(&self, value: &str, work: &Work<'_>) -> Result<bool, EvalError> {
        Ok(match self {
            Self::Equal(text) => value == text,
            Self::Prefix(text) => value.starts_with(text),
            Self::Suffix(text) => value.ends_with(text),
            Self::Contains(text) => value.contains(text),
            Self::Other(pattern) => Search::new(pattern, value, work).matches()?,
        })
    }
}
