//! JSON text as a tree that keeps the order of members and the digits of numbers, which `serde_json` does not.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use crate::value::{check_size, write_json_string};
use crate::{EvalError, MAX_DEPTH};

#[derive(Clone, Debug)]
pub(super) enum Json<'a> {
    /// A number, `true`, `false` or `null`, as it was written.
    Plain(&'a str),
    String(Cow<'a, str>),
    Array(Vec<Json<'a>>),
    /// May have a name twice; see [`distinct_members`].
    Object(Vec<Member<'a>>),
}

pub(super) type Member<'a> = (Cow<'a, str>, Json<'a>);

/// Each name once, at its first place and with its last value.
pub(super) fn distinct_members<'m, 'a>(
    members: &'m [Member<'a>],
) -> impl Iterator<Item = (&'m str, &'m Json<'a>)> {
    let mut last = BTreeMap::from_iter(members.iter().map(|(name, value)| (&**name, value)));
    members.iter().filter_map(move |(name, _)| last.remove_entry(&**name))
}

struct Reader<'a> {
    rest: &'a str,
}

fn is_number(text: &str) -> bool {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|digit| digit.is_ascii_digit());
    let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    let whole = whole.strip_prefix('-').unwrap_or(whole);
    [whole, fraction, exponent.strip_prefix(['+', '-']).unwrap_or(exponent)].into_iter().all(is_digits)
        && (whole == "0" || !whole.starts_with('0'))
}

impl<'a> Reader<'a> {
    fn eat(&mut self, symbol: char) -> bool {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\r', '\n']);
        self.rest.strip_prefix(symbol).inspect(|rest| self.rest = rest).is_some()
    }

    /// The items up to `close`.
    fn list<T>(&mut self, close: char, mut item: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        while !self.eat(close) {
            (items.is_empty() || self.eat(',')).then_some(())?;
            items.push(item(self)?);
        }
        Some(items)
    }

    /// The string whose opening quote has been read.
    fn string(&mut self) -> Option<Cow<'a, str>> {
        let mut is_escaped = false;
        let end = self.rest.bytes().position(|byte| {
            let ends = byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            ends
        })?;
        let content = &self.rest[..end];
        self.rest = &self.rest[end + 1..];
        if content.bytes().all(|byte| byte >= b' ' && byte != b'\\') {
            return Some(content.into());
        }
        serde_json::from_str::<String>(&format!("\"{content}\"")).ok().map(Cow::Owned)
    }

    fn value(&mut self, depth: usize) -> Option<Json<'a>> {
        let depth = depth.checked_sub(1)?;
        if self.eat('"') {
            self.string().map(Json::String)
        } else if self.eat('[') {
            self.list(']', |reader| reader.value(depth)).map(Json::Array)
        } else if self.eat('{') {
            let member = |reader: &mut Self| {
                let name = reader.eat('"').then(|| reader.string())??;
                Some((name, reader.eat(':').then(|| reader.value(depth))??))
            };
            self.list('}', member).map(Json::Object)
        } else {
            let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
            let (word, rest) = self.rest.split_at(self.rest.bytes().take_while(is_part).count());
            self.rest = rest;
            (matches!(word, "true" | "false" | "null") || is_number(word)).then_some(Json::Plain(word))
        }
    }
}

impl<'a> Json<'a> {
    /// Reads the first value of the text; like ksqlDB, it ignores what follows.
    pub fn parse(text: &'a str) -> Result<Self, EvalError> {
        check_size(text.len())?;
        Reader { rest: text }.value(MAX_DEPTH).ok_or_else(|| EvalError::new("The text is not valid JSON."))
    }

    /// A member by its name, or an element by its index from 0.
    pub fn child(&self, step: &str) -> Option<&Self> {
        match self {
            Self::Array(elements) => elements.get(step.parse::<usize>().ok()?),
            Self::Object(members) => members.iter().rfind(|(name, _)| name == step).map(|(_, value)| value),
            _ => None,
        }
    }

    /// A string without its quotes, and anything else as JSON.
    pub fn to_text(&self) -> String {
        if let Self::String(text) = self { text.to_string() } else { self.to_string() }
    }
}

impl fmt::Display for Json<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |text: &str| {
            let mut out = String::new();
            write_json_string(&mut out, text);
            out
        };
        let comma = |index| if index == 0 { "" } else { "," };
        match self {
            Self::Plain(text) => f.write_str(text),
            Self::String(text) => f.write_str(&quoted(text)),
            Self::Array(elements) => {
                f.write_str("[")?;
                elements
                    .iter()
                    .enumerate()
                    .try_for_each(|(index, element)| write!(f, "{}{element}", comma(index)))?;
                f.write_str("]")
            }
            Self::Object(members) => {
                f.write_str("{")?;
                for (index, (name, value)) in distinct_members(members).enumerate() {
                    write!(f, "{}{}:{value}", comma(index), quoted(name))?;
                }
                f.write_str("}")
            }
        }
    }
}
