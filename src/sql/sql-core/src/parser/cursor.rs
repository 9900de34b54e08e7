//! The parser's place in the tokens, its smallest rules, and its error messages.

use std::collections::BTreeMap;

use super::lexer::{Kind, Token};
use super::{MAX_DEPTH, MAX_TOKENS};
use crate::ast::{Name, TimeUnit};
use crate::quoting::is_reserved;
use crate::{Decimal, MAX_PRECISION, Position, SqlError, SqlType, Value, closest};

pub(super) type Result<T> = std::result::Result<T, SqlError>;

pub(super) struct Parser<'a> {
    /// The text in which the spans of the tokens lie.
    pub source: &'a str,
    pub types: &'a BTreeMap<String, SqlType>,
    /// Never empty: the last one is [`Kind::End`].
    tokens: Vec<Token>,
    next: usize,
    /// What was tried at the current token: keywords, symbols, and descriptions in lower case.
    expected: Vec<&'static str>,
    depth: usize,
    /// The heights of the expressions that have no parent yet.
    pub heights: Vec<usize>,
    /// The parameters of the enclosing lambdas.
    pub parameters: Vec<String>,
    /// How many parts the named types in this statement may still have.
    pub type_parts_left: usize,
    /// How many `LIKE` and regular expressions the statement has so far.
    pub patterns: usize,
}

impl<'a> Parser<'a> {
    pub fn new(
        source: &'a str,
        mut tokens: Vec<Token>,
        end: Position,
        types: &'a BTreeMap<String, SqlType>,
    ) -> Self {
        tokens.push(Token {
            kind: Kind::End,
            text: String::new(),
            at: end,
            span: source.len()..source.len(),
        });

        Self {
            source,
            types,
            tokens,
            next: 0,
            expected: Vec::new(),
            depth: 0,
            heights: Vec::new(),
            parameters: Vec::new(),
            type_parts_left: MAX_TOKENS,
            patterns: 0,
        }
    }

    /// Applies a rule that must use all tokens.
    pub fn whole<T>(mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        // What follows a curly quote is misread, so this is the cause of any other error.
        for token in &self.tokens {
            if token.kind == Kind::Unknown
                && let Some(character) = token.text.chars().next()
                && let Some(message) = super::lexer::typographic_mistake(character)
            {
                return Err(SqlError::new(token.at, message));
            }
        }

        let result = rule(&mut self)?;
        if self.eat(";") || self.is_at_end(0) {
            Ok(result)
        } else {
            Err(self.unexpected())
        }
    }

    pub fn ahead(&self, distance: usize) -> &Token {
        &self.tokens[(self.next + distance).min(self.tokens.len() - 1)]
    }

    pub fn peek(&self) -> &Token {
        self.ahead(0)
    }

    pub fn at(&self) -> Position {
        self.peek().at
    }

    pub fn is_at_end(&self, distance: usize) -> bool {
        self.ahead(distance).kind == Kind::End || self.ahead(distance).is(";")
    }

    pub fn advance(&mut self) -> Token {
        let token = self.peek().clone();
        self.next = (self.next + 1).min(self.tokens.len() - 1);
        self.expected.clear();
        token
    }

    /// Takes the keyword or symbol if it is next. An error at this token does not list it.
    pub fn eat_quietly(&mut self, text: &str) -> bool {
        let found = self.peek().is(text);
        if found {
            self.advance();
        }
        found
    }

    /// Whether the keyword or symbol is next. An error at this token lists it.
    pub fn sees(&mut self, text: &'static str) -> bool {
        self.expected.push(text);
        self.peek().is(text)
    }

    pub fn eat(&mut self, text: &'static str) -> bool {
        self.sees(text) && self.eat_quietly(text)
    }

    pub fn expect(&mut self, text: &'static str) -> Result<()> {
        if self.eat(text) {
            Ok(())
        } else {
            Err(self.unexpected())
        }
    }

    /// Takes a phrase such as `GROUP BY`: after its first word, the others must follow.
    pub fn phrase(&mut self, phrase: &'static str) -> Result<bool> {
        self.expected.push(phrase);
        let mut words = phrase.split(' ');
        if !words.next().is_some_and(|first| self.eat_quietly(first)) {
            return Ok(false);
        }
        for word in words {
            self.expect(word)?;
        }
        Ok(true)
    }

    /// The meaning of the next keyword, if it is among `choices`.
    pub fn choice<T: Copy>(&mut self, choices: &[(&'static str, T)]) -> Option<T> {
        choices
            .iter()
            .find(|(keyword, _)| self.eat(keyword))
            .map(|(_, meaning)| *meaning)
    }

    /// The error for a token that is not `what`, nor anything that was tried before.
    pub fn missing(&mut self, what: &'static str) -> SqlError {
        self.expected.push(what);
        self.unexpected()
    }

    pub fn unexpected(&self) -> SqlError {
        let token = self.peek();
        let mut message = match token.kind {
            Kind::End => "Unexpected end of the statement.".to_owned(),
            // A string may be a password.
            Kind::String => "Unexpected string.".to_owned(),
            Kind::Symbol | Kind::Unknown => format!("Unexpected '{}'.", token.text.escape_debug()),
            _ => {
                let written = &self.source[token.span.clone()];
                let start: String = written.chars().take(60).collect();
                format!("Unexpected {start}.")
            }
        };

        let mut expected: Vec<String> = Vec::new();
        for tried in &self.expected {
            let text = if tried.starts_with(char::is_alphabetic) {
                (*tried).to_owned()
            } else {
                format!("'{tried}'")
            };
            if !expected.contains(&text) {
                expected.push(text);
            }
        }

        if token.kind == Kind::Word && is_reserved(&token.text) && self.expected.contains(&"a name")
        {
            message += &format!(" It is a reserved word; as a name, write `{}`.", token.text);
        }

        SqlError {
            at: token.at,
            message,
            expected,
            suggestion: self.suggestion(),
        }
    }

    /// A misspelt keyword is the current token, or the one before if that passed as an alias.
    fn suggestion(&self) -> Option<String> {
        let previous = self.next.checked_sub(1).map(|index| &self.tokens[index]);
        if self.peek().is("=") && previous.is_some_and(|previous| previous.is("=")) {
            return Some("a single '='".to_owned());
        }

        let keywords = self
            .expected
            .iter()
            .copied()
            .filter(|tried| tried.starts_with(char::is_uppercase));
        let first_word = |phrase: &'static str| phrase.split(' ').next().unwrap_or(phrase);
        let alias = previous.filter(|token| token.text.len() > 2 && self.peek().kind != Kind::End);

        for token in [Some(self.peek()), alias].into_iter().flatten() {
            if token.kind == Kind::Word
                && !is_reserved(&token.text)
                && let Some(meant) = closest(&token.text, keywords.clone().map(first_word))
                && meant != token.text
            {
                let phrase = keywords.clone().find(|&phrase| first_word(phrase) == meant);
                return phrase.map(str::to_owned);
            }
        }
        None
    }

    pub fn too_deep(at: Position) -> SqlError {
        SqlError::new(
            at,
            format!("The statement is nested more than {MAX_DEPTH} levels deep."),
        )
    }

    /// Applies a rule that may call itself.
    pub fn nested<T>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        // Printing puts one more pair of parentheses around an expression than its height needs.
        if self.depth > MAX_DEPTH {
            return Err(Self::too_deep(self.at()));
        }

        self.depth += 1;
        let result = rule(self);
        self.depth -= 1;
        result
    }

    /// One or more items with commas between them.
    pub fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.eat(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Any number of items, then the symbol `close`.
    pub fn list_until<T>(
        &mut self,
        close: &'static str,
        item: impl FnMut(&mut Self) -> Result<T>,
    ) -> Result<Vec<T>> {
        let items = if self.sees(close) {
            Vec::new()
        } else {
            self.list(item)?
        };
        self.expect(close)?;
        Ok(items)
    }

    pub fn is_name(&self, distance: usize) -> bool {
        let token = self.ahead(distance);
        token.kind == Kind::Quoted || token.kind == Kind::Word && !is_reserved(&token.text)
    }

    pub fn name(&mut self) -> Result<Name> {
        if self.is_name(0) {
            self.any_name()
        } else {
            Err(self.missing("a name"))
        }
    }

    /// A name in a place where a reserved word cannot be misread.
    pub fn any_name(&mut self) -> Result<Name> {
        if !matches!(self.peek().kind, Kind::Word | Kind::Quoted) {
            return Err(self.missing("a name"));
        }

        let Token {
            kind,
            text,
            at,
            span,
        } = self.advance();
        if text.is_empty() {
            return Err(SqlError::new(at, "A name cannot be empty."));
        }

        let quoted = kind == Kind::Quoted;
        let written = if quoted {
            text.clone()
        } else {
            self.source[span].to_owned()
        };
        Ok(Name {
            text,
            written,
            quoted,
            at,
        })
    }

    /// A name that may hold the dots and dashes of a topic or connector, or a string.
    pub fn resource_name(&mut self) -> Result<Name> {
        if self.peek().kind == Kind::String {
            let token = self.advance();
            return Ok(Name {
                at: token.at,
                ..Name::exact(&token.text)
            });
        }

        let is_part = |token: &Token| {
            matches!(token.kind, Kind::Word | Kind::Number) || token.is("-") || token.is(".")
        };
        let at = self.at();

        // The name is the longest run of such tokens without a space between them.
        let mut span = self.peek().span.start..self.peek().span.start;
        let mut parts = 0;
        while is_part(self.ahead(parts)) && self.ahead(parts).span.start == span.end {
            span.end = self.ahead(parts).span.end;
            parts += 1;
        }

        if parts < 2 {
            return self.name();
        }

        self.next += parts - 1;
        self.advance();
        let written = self.source[span].to_owned();
        Ok(Name {
            text: written.to_ascii_uppercase(),
            written,
            quoted: false,
            at,
        })
    }

    pub fn string(&mut self) -> Result<String> {
        if self.peek().kind == Kind::String {
            Ok(self.advance().text)
        } else {
            Err(self.missing("a string"))
        }
    }

    /// A whole number that is not negative.
    pub fn count<T: std::str::FromStr>(&mut self) -> Result<T> {
        if self.peek().kind != Kind::Number
            || !self.peek().text.bytes().all(|digit| digit.is_ascii_digit())
        {
            return Err(self.missing("a whole number"));
        }

        let token = self.advance();
        token
            .text
            .parse()
            .map_err(|_| SqlError::new(token.at, "This number is too large."))
    }

    pub fn unit(&mut self) -> Result<TimeUnit> {
        if self.peek().kind == Kind::Word
            && let Some(unit) = TimeUnit::parse(&self.peek().text)
        {
            self.advance();
            return Ok(unit);
        }

        self.expected.extend(TimeUnit::ALL.map(TimeUnit::name));
        Err(self.unexpected())
    }

    /// `amount unit` in milliseconds.
    pub fn duration(&mut self) -> Result<i64> {
        let at = self.at();
        let millis = self.count::<i64>()?.checked_mul(self.unit()?.millis());
        millis.ok_or_else(|| SqlError::new(at, "This duration is too long."))
    }

    /// The literal that is next, if one is.
    pub fn literal(&mut self) -> Result<Option<Value>> {
        let is_negative = self.peek().is("-") && self.ahead(1).kind == Kind::Number;
        if is_negative {
            self.advance();
        }

        let token = self.peek();
        let value = match token.kind {
            Kind::String => Value::string(token.text.as_str()),
            Kind::Number => {
                let sign = if is_negative { "-" } else { "" };
                let Some(value) = number(&format!("{sign}{}", token.text)) else {
                    let message =
                        format!("This number is too large or has over {MAX_PRECISION} digits.");
                    return Err(SqlError::new(token.at, message));
                };
                value
            }
            _ if token.is("NULL") => Value::Null,
            _ if token.is("TRUE") || token.is("FALSE") => Value::Boolean(token.is("TRUE")),
            _ => return Ok(None),
        };

        self.advance();
        Ok(Some(value))
    }
}

/// An exponent makes a DOUBLE and a point a DECIMAL; a whole number gets the smallest type that
/// holds it.
fn number(text: &str) -> Option<Value> {
    if text.contains('E') {
        let double: f64 = text.parse().ok()?;
        double.is_finite().then_some(Value::Double(double))
    } else if let Ok(int) = text.parse() {
        Some(Value::Int(int))
    } else if let Ok(bigint) = text.parse() {
        Some(Value::BigInt(bigint))
    } else {
        Decimal::parse(text).map(Value::Decimal)
    }
}

/// Refuses the first name that is there twice.
pub(super) fn check_unique<'a>(
    what: &str,
    names: impl IntoIterator<Item = (&'a str, Position)>,
) -> Result<()> {
    let mut seen = std::collections::BTreeSet::new();
    match names.into_iter().find(|(name, _)| !seen.insert(*name)) {
        Some((name, at)) => Err(SqlError::new(
            at,
            format!("The {what} {name} is there twice."),
        )),
        None => Ok(()),
    }
}
