//! Cuts a script into tokens, one statement at a time.

use std::ops::Range;

use super::{MAX_SCRIPT_BYTES, MAX_TOKENS};
use crate::{Position, SqlError};

/// Longer symbols come before their prefixes.
const SYMBOLS: [&str; 23] = [
    "<>", "!=", "<=", ">=", "||", ":=", "->", "=>", "=", "<", ">", "+", "-", "*", "/", "%", "(",
    ")", "[", "]", ",", ".", ";",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A keyword or a name without quotes.
    Word,
    /// A name in back quotes or double quotes.
    Quoted,
    String,
    Number,
    Symbol,
    /// `${name}`
    Variable,
    /// A character that the language does not use.
    Unknown,
    End,
}

#[derive(Clone, Debug)]
pub(super) struct Token {
    pub kind: Kind,
    /// Without quotes and their escapes; a word is in upper case.
    pub text: String,
    pub at: Position,
    pub span: Range<usize>,
}

impl Token {
    /// Whether it is this keyword or symbol.
    pub fn is(&self, text: &str) -> bool {
        matches!(self.kind, Kind::Word | Kind::Symbol) && self.text == text
    }
}

pub(super) struct Lexer<'a> {
    source: &'a str,
    offset: usize,
    at: Position,
}

fn is_word_part(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '@')
}

/// Editors and web pages also leave invisible characters between words, and joined files leave byte
/// order marks.
fn is_blank(character: char) -> bool {
    character.is_whitespace() || matches!(character, '\u{200b}' | '\u{2060}' | '\u{feff}')
}

/// The mistake, if `character` is what a word processor makes of a quote or of hyphens.
pub(super) fn typographic_mistake(character: char) -> Option<String> {
    let (name, plain) = match character {
        '‘' | '’' | '‚' => ("curly quote", "'"),
        '“' | '”' | '„' => ("curly quote", "\""),
        '´' => ("accent", "' or `"),
        '–' | '—' | '−' => ("dash", "- or --"),
        _ => return None,
    };
    Some(format!(
        "The {name} {character} is not part of SQL; write {plain} in its place."
    ))
}

fn length_while(text: &str, test: impl Fn(char) -> bool) -> usize {
    text.find(|character| !test(character))
        .unwrap_or(text.len())
}

/// The length of the number at the front of `text`; 0 for a point without digits after it.
fn number_length(text: &str) -> usize {
    let end_of_digits =
        |from: usize| from + length_while(&text[from..], |digit| digit.is_ascii_digit());
    let mut end = end_of_digits(0);
    if text[end..].starts_with('.') {
        end = end_of_digits(end + 1);
    }

    if text[end..].starts_with(['e', 'E']) {
        let exponent = end + 1 + usize::from(text[end + 1..].starts_with(['+', '-']));
        if end_of_digits(exponent) > exponent {
            end = end_of_digits(exponent);
        }
    }

    let is_lone_point = text[..end].starts_with('.') && end_of_digits(1) == 1;
    if is_lone_point { 0 } else { end }
}

impl<'a> Lexer<'a> {
    pub fn new(source: &'a str) -> Result<Self, SqlError> {
        if source.len() > MAX_SCRIPT_BYTES {
            let message = format!("The script is larger than {} MiB.", MAX_SCRIPT_BYTES >> 20);
            return Err(SqlError::new(Position::default(), message));
        }

        let offset = source.len() - source.trim_start_matches('\u{feff}').len();
        Ok(Self {
            source,
            offset,
            at: Position { line: 1, column: 1 },
        })
    }

    /// The tokens of the next statement that is not empty, with its `;` if it has one; none at the
    /// end.
    pub fn statement(&mut self) -> Result<Vec<Token>, SqlError> {
        let mut tokens = Vec::new();
        loop {
            let token = self.token()?;
            if token.kind == Kind::End {
                return Ok(tokens);
            }
            if tokens.len() == MAX_TOKENS {
                let message =
                    format!("The statement has more than {MAX_TOKENS} words and symbols.");
                return Err(SqlError::new(token.at, message));
            }

            let is_semicolon = token.is(";");
            if is_semicolon && tokens.is_empty() {
                continue;
            }
            tokens.push(token);
            if is_semicolon {
                return Ok(tokens);
            }
        }
    }

    /// Where the text that was read so far ends.
    pub fn position(&self) -> Position {
        self.at
    }

    fn rest(&self) -> &'a str {
        &self.source[self.offset..]
    }

    fn skip(&mut self, bytes: usize) {
        for character in self.rest()[..bytes].chars() {
            if character == '\n' {
                self.at.line += 1;
                self.at.column = 1;
            } else {
                self.at.column += 1;
            }
        }

        self.offset += bytes;
    }

    fn skip_blanks(&mut self) -> Result<(), SqlError> {
        loop {
            self.skip(length_while(self.rest(), is_blank));
            if self.rest().starts_with("--") {
                self.skip(length_while(self.rest(), |character| {
                    !matches!(character, '\n' | '\r')
                }));
            } else if let Some(comment) = self.rest().strip_prefix("/*") {
                let Some(length) = comment.find("*/") else {
                    return Err(SqlError::new(self.at, "This comment has no closing */."));
                };
                self.skip("/*".len() + length + "*/".len());
            } else {
                return Ok(());
            }
        }
    }

    /// The content and the length of the quoted text at the front.
    fn quoted(&self, quote: char) -> Result<(String, usize), SqlError> {
        let mut content = String::new();
        let mut rest = &self.rest()[1..];
        // A doubled quote stands for one.
        while let Some((part, after)) = rest.split_once(quote) {
            content.push_str(part);
            match after.strip_prefix(quote) {
                Some(after) => rest = after,
                None => return Ok((content, self.rest().len() - after.len())),
            }
            content.push(quote);
        }

        let what = if quote == '\'' { "string" } else { "name" };
        let mut message = format!("This {what} has no closing {quote}.");
        let line_before = self.source[..self.offset]
            .rsplit('\n')
            .next()
            .unwrap_or_default();
        let line_after = self.rest().lines().next().unwrap_or_default();
        let mut line = line_before.chars().chain(line_after.chars());
        if let Some(curly) = line.find(|character| "‘’‚“”„".contains(*character)) {
            message += &format!(" The curly quote {curly} in its line does not count as one.");
        }

        Err(SqlError::new(self.at, message))
    }

    fn token(&mut self) -> Result<Token, SqlError> {
        self.skip_blanks()?;
        let rest = self.rest();
        let plain = |kind, length: usize| (kind, (rest[..length].to_ascii_uppercase(), length));
        let word_length = length_while(rest, is_word_part);
        let number_length =
            if rest.starts_with(|first: char| first.is_ascii_digit() || first == '.') {
                number_length(rest)
            } else {
                0
            };

        let (kind, (text, length)) = match rest.chars().next() {
            None => plain(Kind::End, 0),
            Some('\'') => (Kind::String, self.quoted('\'')?),
            Some(quote @ ('`' | '"')) => (Kind::Quoted, self.quoted(quote)?),
            // A word may start with digits, so the longer reading wins.
            Some(_) if number_length > 0 && number_length >= word_length => {
                plain(Kind::Number, number_length)
            }
            Some(first) if word_length > 0 && first != '@' => plain(Kind::Word, word_length),
            Some(first) => {
                if let Some(name) = variable_name(rest) {
                    (Kind::Variable, (name.to_owned(), name.len() + "${}".len()))
                } else if let Some(symbol) =
                    SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol))
                {
                    plain(Kind::Symbol, symbol.len())
                } else {
                    plain(Kind::Unknown, first.len_utf8())
                }
            }
        };

        let token = Token {
            kind,
            text,
            at: self.at,
            span: self.offset..self.offset + length,
        };
        self.skip(length);
        Ok(token)
    }
}

/// The name in the `${name}` at the front of `text`.
pub(super) fn variable_name(text: &str) -> Option<&str> {
    let inner = text.strip_prefix("${")?;
    let (name, after) = inner.split_at(length_while(inner, is_word_part));
    (!name.is_empty() && after.starts_with('}')).then_some(name)
}
