//! The arguments of an HTTP request, and the error for invalid ones.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::time::Duration;

use milena_http::Target;
use serde_json::Value;

use crate::plan::nearest;
use crate::span::span;

/// The longest time that a request may name.
const SPAN_MAX: Duration = Duration::from_secs(24 * 3_600);

/// Arguments by name. A reader takes them out, and what is left over is an error.
#[derive(Clone, Debug, Default)]
pub(super) struct Fields(BTreeMap<String, String>);

/// Why a request gets status 400.
#[derive(Clone, Debug)]
pub(super) struct BadRequest {
    pub message: String,
    /// What is valid in place of an unknown word.
    pub choices: Vec<String>,
}

impl Fields {
    /// The members of a flat JSON object, numbers and booleans as their text. An empty body has none.
    pub fn from_json(body: &[u8]) -> Result<Fields, BadRequest> {
        if body.trim_ascii().is_empty() {
            return Ok(Fields::default());
        }

        let object: BTreeMap<String, Value> = serde_json::from_slice(body)
            .map_err(|error| BadRequest::new(format!("the body is no JSON object: {error}")))?;

        let mut fields = BTreeMap::new();
        for (key, value) in object {
            let text = match value {
                Value::String(text) => text,
                Value::Number(_) | Value::Bool(_) => value.to_string(),
                _ => {
                    let message = format!("`{key}` must be a string, a number or a boolean");
                    return Err(BadRequest::new(message));
                }
            };
            fields.insert(key, text);
        }
        Ok(Fields(fields))
    }

    /// Adds the parameters of a URL. Keys are plain words, so only values are decoded.
    pub fn add_query(&mut self, query: &str) -> Result<(), BadRequest> {
        for parameter in query.split_terminator('&') {
            let (key, encoded) = parameter.split_once('=').unwrap_or((parameter, ""));
            let Some(decoded) = Target::parse(&format!("?value={encoded}")) else {
                return Err(BadRequest::new(format!("`{key}` is not UTF-8")));
            };

            let value = decoded.value("value").unwrap_or_default();
            if self.0.insert(key.to_owned(), value.to_owned()).is_some() {
                return Err(BadRequest::new(format!("`{key}` is given twice")));
            }
        }
        Ok(())
    }

    pub fn take(&mut self, key: &str) -> Option<String> {
        self.0.remove(key)
    }

    pub fn require(&mut self, key: &str) -> Result<String, BadRequest> {
        let missing = || BadRequest::new(format!("`{key}` is missing"));
        self.take(key).ok_or_else(missing)
    }

    pub fn number<T: FromStr>(&mut self, key: &str) -> Result<Option<T>, BadRequest> {
        let Some(text) = self.take(key) else {
            return Ok(None);
        };

        let invalid = |_| BadRequest::new(format!("`{text}` is no valid number for `{key}`"));
        text.parse().map(Some).map_err(invalid)
    }

    /// A time such as `500ms`.
    pub fn span(&mut self, key: &str) -> Result<Option<Duration>, BadRequest> {
        let Some(text) = self.take(key) else {
            return Ok(None);
        };

        match span(&text) {
            Some(span) if span <= SPAN_MAX => Ok(Some(span)),
            _ => Err(BadRequest::new(format!(
                "`{key}` must be a time of at most 24h, such as 500ms, 5s or 2m, not `{text}`"
            ))),
        }
    }

    /// Checks that no argument is left. `known` are the possible keys.
    pub fn end(self, known: &[&str]) -> Result<(), BadRequest> {
        match self.0.keys().next() {
            Some(key) => Err(BadRequest::unknown("field", key, known)),
            None => Ok(()),
        }
    }
}

impl BadRequest {
    pub fn new(message: impl Into<String>) -> BadRequest {
        BadRequest {
            message: message.into(),
            choices: Vec::new(),
        }
    }

    /// `word` names no `what`, but each of `choices` does.
    pub fn unknown(
        what: &str,
        word: &str,
        choices: impl IntoIterator<Item = impl ToString>,
    ) -> BadRequest {
        let choices: Vec<String> = choices.into_iter().map(|one| one.to_string()).collect();
        let words: Vec<&str> = choices.iter().map(String::as_str).collect();

        let mut message = format!("unknown {what} `{word}`");
        if let Some(meant) = nearest(word, &words) {
            message.push_str(&format!("; did you mean `{meant}`?"));
        }
        BadRequest { message, choices }
    }
}
