//! Replaces `${name}` in the tokens of a statement. A value never adds syntax: it stays inside its
//! string, or it is one name or literal.

use std::collections::BTreeMap;

use super::MAX_SCRIPT_BYTES;
use super::lexer::{Kind, Lexer, Token, variable_name};
use crate::ast::quote_string;
use crate::{Position, SqlError};

/// The defined variables, and how much text they may still add to the script.
pub(super) struct Variables {
    /// By the name in upper case.
    values: BTreeMap<String, String>,
    room: usize,
}

impl Variables {
    pub fn new(values: &BTreeMap<String, String>) -> Self {
        let values = values
            .iter()
            .map(|(name, value)| (name.to_ascii_uppercase(), value.clone()))
            .collect();
        Self {
            values,
            room: MAX_SCRIPT_BYTES,
        }
    }

    pub fn set(&mut self, name: &str, value: Option<&String>) {
        match value {
            Some(value) => self.values.insert(name.to_ascii_uppercase(), value.clone()),
            None => self.values.remove(&name.to_ascii_uppercase()),
        };
    }

    /// The value of a variable. Each use counts against the room that is left.
    fn get(&mut self, name: &str, at: Position) -> Result<Option<&str>, SqlError> {
        let Some(value) = self.values.get(&name.to_ascii_uppercase()) else {
            return Ok(None);
        };

        let Some(room) = self.room.checked_sub(value.len()) else {
            let limit = MAX_SCRIPT_BYTES >> 20;
            let message = format!("Variables add more than {limit} MiB to the script.");
            return Err(SqlError::new(at, message));
        };
        self.room = room;
        Ok(Some(value))
    }

    /// The statement's text after the replacement, and tokens whose spans lie in that text.
    pub fn expand(
        &mut self,
        source: &str,
        tokens: Vec<Token>,
    ) -> Result<(String, Vec<Token>), SqlError> {
        let mut text = String::new();
        let mut expanded = Vec::with_capacity(tokens.len());
        let mut copied = tokens.first().map_or(0, |first| first.span.start);
        for mut token in tokens {
            text.push_str(&source[copied..token.span.start]);
            copied = token.span.end;
            let start = text.len();

            match token.kind {
                Kind::Variable => {
                    let (value, parts) = self.bare(&token)?;

                    // Two minus signs in a row would start a comment.
                    if text.ends_with('-') && value.starts_with('-') {
                        text.push(' ');
                    }

                    let start = text.len();
                    text.push_str(&value);
                    for part in parts {
                        expanded.push(Token {
                            at: token.at,
                            span: start + part.span.start..start + part.span.end,
                            ..part
                        });
                    }
                    continue;
                }
                Kind::String if token.text.contains("${") => {
                    token.text = self.in_string(&token)?;
                    text.push_str(&quote_string(&token.text));
                }
                _ => text.push_str(&source[token.span.clone()]),
            }

            expanded.push(Token {
                span: start..text.len(),
                ..token
            });
        }

        Ok((text, expanded))
    }

    /// Unknown names stay as they are, since the settings of connectors use the same syntax.
    fn in_string(&mut self, token: &Token) -> Result<String, SqlError> {
        let mut out = String::new();
        let mut rest = token.text.as_str();
        while let Some(start) = rest.find("${") {
            out.push_str(&rest[..start]);
            rest = &rest[start..];
            let name = variable_name(rest).unwrap_or_default();
            let (value, length) = match self.get(name, token.at)? {
                Some(value) => (value, name.len() + "${}".len()),
                None => ("$", 1),
            };
            out.push_str(value);
            rest = rest.get(length..).unwrap_or_default();
        }

        Ok(out + rest)
    }

    /// The value of a variable outside of a string, and its tokens.
    fn bare(&mut self, token: &Token) -> Result<(String, Vec<Token>), SqlError> {
        let name = &token.text;
        let Some(value) = self
            .get(name, token.at)?
            .map(|value| value.trim().to_owned())
        else {
            let error = SqlError::new(token.at, format!("The variable {name} is not defined."));
            return Err(error.suggest(name, self.values.keys().map(String::as_str)));
        };

        let parts = Lexer::new(&value)
            .and_then(|mut lexer| lexer.statement())
            .unwrap_or_default();
        let is_single = match parts.as_slice() {
            [only] => matches!(
                only.kind,
                Kind::Word | Kind::Quoted | Kind::String | Kind::Number
            ),
            [sign, number] => sign.is("-") && number.kind == Kind::Number,
            _ => false,
        };

        // The tokens must cover the whole value, which rules out spaces and comments.
        let token_bytes: usize = parts.iter().map(|part| part.span.len()).sum();
        if !is_single || token_bytes != value.len() {
            let message =
                format!("The value of the variable {name} must be one name or literal here.");
            return Err(SqlError::new(token.at, message));
        }

        Ok((value, parts))
    }
}
