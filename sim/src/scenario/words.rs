//! Parses a command: its name, words, and `key=value`, with quotes around text with spaces. Errors
//! say what was expected and what may have been meant.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

pub use milena_sim_cluster::span::span;

/// An error in the text of a scenario.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub struct SyntaxError {
    /// The line, from 1.
    pub line: usize,
    /// What is wrong.
    pub what: String,
    /// What may have been meant, or how the command is written.
    pub hint: Option<String>,
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.line, self.what)?;
        if let Some(hint) = &self.hint {
            write!(f, "; {hint}")?;
        }
        Ok(())
    }
}

/// A command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Command {
    /// Its line in the file, from 1.
    pub line: usize,
    /// Its first word.
    pub verb: String,
    /// The other words without keys.
    pub words: Vec<String>,
    /// The arguments with keys.
    pub keys: BTreeMap<String, String>,
    /// The command as it was written.
    pub text: String,
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Command {
    /// Parses a line.
    pub fn read(line: usize, text: &str) -> Result<Command, SyntaxError> {
        let parts = split(text).map_err(|what| SyntaxError {
            line,
            what,
            hint: None,
        })?;
        let mut parts = parts.into_iter();
        let (verb, _) = parts.next().unwrap_or_default();

        let mut words = Vec::new();
        let mut keys = BTreeMap::new();
        for (part, quoted_from) in parts {
            // An `=` inside quotes belongs to the word.
            if let Some((key, value)) = part.split_once('=')
                && is_key(key)
                && quoted_from > key.len()
            {
                keys.insert(key.to_owned(), value.to_owned());
            } else {
                words.push(part);
            }
        }

        Ok(Command {
            line,
            verb,
            words,
            keys,
            text: text.trim().to_owned(),
        })
    }

    /// An error in this command.
    pub fn wrong(&self, what: impl fmt::Display, hint: Option<String>) -> SyntaxError {
        SyntaxError {
            line: self.line,
            what: format!("`{}`: {what}", self.text),
            hint,
        }
    }

    /// The word at `index`.
    pub fn word(&self, index: usize) -> &str {
        self.words.get(index).map_or("", String::as_str)
    }

    /// The value of `key=`, or `default`. Values were checked when the file was read.
    pub fn get<T: FromStr>(&self, key: &str, default: T) -> T {
        self.keys
            .get(key)
            .and_then(|value| value.parse().ok())
            .unwrap_or(default)
    }

    /// The time in `key=`, or `default`.
    pub fn span(&self, key: &str, default: Duration) -> Duration {
        self.keys
            .get(key)
            .and_then(|value| span(value))
            .unwrap_or(default)
    }
}

fn is_key(key: &str) -> bool {
    !key.is_empty()
        && key
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'))
}

/// The parts of a line, each with the position of its first quote.
fn split(text: &str) -> Result<Vec<(String, usize)>, String> {
    let mut parts = Vec::new();
    let mut part = String::new();
    let mut begun = false;
    let mut quoted = false;
    let mut quoted_from = usize::MAX;

    for c in text.chars() {
        match c {
            '"' => {
                quoted_from = quoted_from.min(part.len());
                quoted = !quoted;
                begun = true;
            }
            c if c.is_whitespace() && !quoted => {
                if begun {
                    parts.push((std::mem::take(&mut part), quoted_from));
                    begun = false;
                    quoted_from = usize::MAX;
                }
            }
            c => {
                begun = true;
                part.push(c);
            }
        }
    }

    if quoted {
        return Err("a quote is not closed".to_owned());
    }

    if begun {
        parts.push((part, quoted_from));
    }
    Ok(parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_has_words_and_keys() {
        let command =
            Command::read(3, r#"produce quotes-0 "to be" key="or not" "a=b" acks=all"#).unwrap();
        assert_eq!(command.verb, "produce");
        assert_eq!(command.words, ["quotes-0", "to be", "a=b"]);
        assert_eq!(command.get("key", String::new()), "or not");
        assert_eq!(command.get("acks", String::new()), "all");
        assert!(Command::read(3, r#"produce "quotes"#).is_err());
    }
}
