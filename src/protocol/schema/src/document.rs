//! A schema or record in JSON, with the order of its keys and the digits of its numbers. Unlike the
//! tree that it is made from, it owns its text, and finds a key of a large object quickly.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

pub(crate) use milena_text::json::Quoted;
use milena_text::json::{self, Problem, Syntax};

use crate::MAX_DEPTH;
use crate::error::{Error, Result, too_deep};

#[derive(Clone, Debug)]
pub(crate) enum Json {
    Null,
    Bool(bool),
    Number(String),
    String(String),
    Array(Vec<Json>),
    Object(Object),
}

/// Each key has its position and its value.
#[derive(Clone, Debug, Default)]
pub(crate) struct Object(BTreeMap<String, (usize, Json)>);

impl Object {
    pub fn get(&self, key: &str) -> Option<&Json> {
        self.0.get(key).map(|(_, value)| value)
    }

    pub fn has(&self, key: &str) -> bool {
        self.0.contains_key(key)
    }

    pub fn text(&self, key: &str) -> Option<&str> {
        self.get(key)?.as_str()
    }

    /// A key that is set again keeps its position.
    pub fn set(&mut self, key: &str, value: impl Into<Json>) {
        let position = self.0.len();
        let (_, stored) = self
            .0
            .entry(key.to_owned())
            .or_insert((position, Json::Null));
        *stored = value.into();
    }

    /// In the order of the document.
    pub fn entries(&self) -> impl ExactSizeIterator<Item = (&str, &Json)> {
        let mut entries: Vec<_> = self.0.iter().collect();
        entries.sort_by_key(|(_, (position, _))| *position);
        entries
            .into_iter()
            .map(|(key, (_, value))| (key.as_str(), value))
    }

    pub fn to_tree(&self) -> json::Json<'_> {
        let members = self
            .entries()
            .map(|(key, value)| (key.into(), value.to_tree()));
        json::Json::Object(members.collect())
    }

    pub fn sorted_entries(&self) -> impl ExactSizeIterator<Item = (&str, &Json)> {
        self.0.iter().map(|(key, (_, value))| (key.as_str(), value))
    }
}

impl<'a> FromIterator<(&'a str, Json)> for Object {
    fn from_iter<T: IntoIterator<Item = (&'a str, Json)>>(entries: T) -> Object {
        let mut object = Object::default();
        for (key, value) in entries {
            object.set(key, value);
        }
        object
    }
}

impl From<&str> for Json {
    fn from(text: &str) -> Json {
        Json::String(text.to_owned())
    }
}

impl From<json::Json<'_>> for Json {
    fn from(tree: json::Json<'_>) -> Json {
        match tree {
            json::Json::Null => Json::Null,
            json::Json::Boolean(flag) => Json::Bool(flag),
            json::Json::Number(digits) => Json::Number(digits.into_owned()),
            json::Json::String(text) => Json::String(text.into_owned()),
            json::Json::Array(items) => Json::Array(items.into_iter().map(Json::from).collect()),
            json::Json::Object(members) => {
                let mut object = Object::default();
                for (key, value) in members {
                    object.set(&key, value);
                }
                Json::Object(object)
            }
        }
    }
}

impl Json {
    pub fn parse(text: &str) -> Result<Json> {
        parse(text, Syntax::Standard)
    }

    /// Also skips `//` and `/* */` comments, as Avro does.
    pub fn parse_with_comments(text: &str) -> Result<Json> {
        parse(text, Syntax::Comments)
    }

    /// The same value as the tree that other crates know.
    pub fn to_tree(&self) -> json::Json<'_> {
        match self {
            Json::Null => json::Json::Null,
            Json::Bool(flag) => json::Json::Boolean(*flag),
            Json::Number(digits) => json::Json::Number(digits.into()),
            Json::String(text) => json::Json::String(text.into()),
            Json::Array(items) => json::Json::Array(items.iter().map(Json::to_tree).collect()),
            Json::Object(object) => object.to_tree(),
        }
    }

    pub fn as_str(&self) -> Option<&str> {
        if let Json::String(text) = self {
            Some(text)
        } else {
            None
        }
    }

    pub fn as_array(&self) -> Option<&[Json]> {
        if let Json::Array(items) = self {
            Some(items)
        } else {
            None
        }
    }

    pub fn as_object(&self) -> Option<&Object> {
        if let Json::Object(object) = self {
            Some(object)
        } else {
            None
        }
    }

    pub fn as_number<T: std::str::FromStr>(&self) -> Option<T> {
        if let Json::Number(digits) = self {
            digits.parse().ok()
        } else {
            None
        }
    }

    pub fn as_strings(&self) -> Option<Vec<&str>> {
        self.as_array()?.iter().map(Json::as_str).collect()
    }

    /// A copy with the keys of every object in alphabetical order.
    pub fn sorted(&self) -> Json {
        match self {
            Json::Array(items) => Json::Array(items.iter().map(Json::sorted).collect()),
            Json::Object(object) => {
                let members = object
                    .sorted_entries()
                    .map(|(key, value)| (key, value.sorted()));
                Json::Object(members.collect())
            }
            other => other.clone(),
        }
    }

    /// Rewrites every number that has a fraction or an exponent.
    pub fn respell_floats(&mut self, spell: fn(f64) -> String) {
        match self {
            Json::Number(digits) if digits.contains(['.', 'e', 'E']) => {
                if let Some(number) = parse_finite(digits) {
                    *digits = spell(number);
                }
            }
            Json::Array(items) => {
                for item in items {
                    item.respell_floats(spell);
                }
            }
            Json::Object(object) => {
                for (_, value) in object.0.values_mut() {
                    value.respell_floats(spell);
                }
            }
            _ => {}
        }
    }

    /// A text that is the same for equal values.
    pub fn identity(&self) -> String {
        let mut sorted = self.sorted();
        sorted.respell_floats(|number| number.to_string());
        sorted.to_string()
    }

    /// Indented, with short arrays and objects on one line.
    pub fn pretty(&self) -> String {
        let mut text = String::new();
        self.write_pretty(0, &mut text);
        text + "\n"
    }

    fn is_scalar(&self) -> bool {
        !matches!(self, Json::Array(_) | Json::Object(_))
    }

    /// Whether it is a scalar or an array of scalars.
    fn is_flat(&self) -> bool {
        match self {
            Json::Array(items) => items.iter().all(Json::is_scalar),
            other => other.is_scalar(),
        }
    }

    fn write_pretty(&self, depth: usize, out: &mut String) {
        let ([open, close], items): (_, Vec<_>) = match self {
            Json::Array(items) => (['[', ']'], items.iter().map(|item| (None, item)).collect()),
            Json::Object(object) => {
                let members = object.entries().map(|(key, value)| (Some(key), value));
                (['{', '}'], members.collect())
            }
            scalar => return out.push_str(&scalar.to_string()),
        };

        let one_line = items.iter().all(|(_, item)| item.is_flat()) && self.to_string().len() <= 80;
        let line = |depth| {
            if one_line {
                String::new()
            } else {
                format!("\n{}", "  ".repeat(depth))
            }
        };

        out.push(open);
        for (index, (key, item)) in items.into_iter().enumerate() {
            if index > 0 {
                out.push_str(if one_line { ", " } else { "," });
            }
            out.push_str(&line(depth + 1));
            if let Some(key) = key {
                out.push_str(&format!("{}: ", Quoted(key)));
            }
            item.write_pretty(depth + 1, out);
        }

        out.push_str(&line(depth));
        out.push(close);
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let comma = |index| if index == 0 { "" } else { "," };
        match self {
            Json::Null => f.write_str("null"),
            Json::Bool(value) => write!(f, "{value}"),
            Json::Number(digits) => f.write_str(digits),
            Json::String(text) => Quoted(text).fmt(f),
            Json::Array(items) => {
                f.write_char('[')?;
                for (index, item) in items.iter().enumerate() {
                    write!(f, "{}{item}", comma(index))?;
                }
                f.write_char(']')
            }
            Json::Object(object) => {
                f.write_char('{')?;
                for (index, (key, value)) in object.entries().enumerate() {
                    write!(f, "{}{}:{value}", comma(index), Quoted(key))?;
                }
                f.write_char('}')
            }
        }
    }
}

/// The number in `text`, unless it is infinite or NaN.
pub(crate) fn parse_finite(text: &str) -> Option<f64> {
    let number: f64 = text.parse().ok()?;
    number.is_finite().then_some(number)
}

fn parse(text: &str, syntax: Syntax) -> Result<Json> {
    json::Json::parse(text, syntax, MAX_DEPTH)
        .map(Json::from)
        .map_err(|error| explain(error, text))
}

/// People write schemas, so the error names a line and a column.
fn explain(error: json::Error, text: &str) -> Error {
    let mut offset = error.at;
    let expected = |what: &str| match text[error.at..].chars().next() {
        Some(found) => format!("expected {what}, but found {found:?}"),
        None => format!("expected {what}, but the text ends"),
    };
    let reason = match error.problem {
        Problem::UnclosedString { start } | Problem::InvalidEscape { start } => {
            offset = start;
            "this string is not closed, or contains a control character or an invalid escape"
                .to_owned()
        }
        Problem::TooDeep => too_deep().to_string(),
        Problem::NoString => expected("a key in double quotes"),
        other => expected(other.expected()),
    };

    let before = &text[..offset];
    let line = 1 + before.matches('\n').count();
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    let column = 1 + before[line_start..].chars().count();
    Error::new(format!(
        "invalid JSON at line {line}, column {column}: {reason}"
    ))
}
