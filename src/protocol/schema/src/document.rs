//! JSON that keeps the order of keys and the digits of numbers. Both are part of a stored schema, and
//! `serde_json::Value` keeps neither.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use crate::error::{Error, Result, deeper, refuse};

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
        self.0.entry(key.to_owned()).or_insert((position, Json::Null)).1 = value.into();
    }

    /// In the order of the document.
    pub fn entries(&self) -> impl ExactSizeIterator<Item = (&str, &Json)> {
        let mut entries: Vec<_> = self.0.iter().collect();
        entries.sort_by_key(|(_, (position, _))| *position);
        entries.into_iter().map(|(key, (_, value))| (key.as_str(), value))
    }

    pub fn sorted_entries(&self) -> impl ExactSizeIterator<Item = (&str, &Json)> {
        self.0.iter().map(|(key, (_, value))| (key.as_str(), value))
    }
}

impl<'a> FromIterator<(&'a str, Json)> for Object {
    fn from_iter<T: IntoIterator<Item = (&'a str, Json)>>(entries: T) -> Object {
        let mut object = Object::default();
        entries.into_iter().for_each(|(key, value)| object.set(key, value));
        object
    }
}

impl From<&str> for Json {
    fn from(text: &str) -> Json {
        Json::String(text.to_owned())
    }
}

impl Json {
    pub fn parse(text: &str) -> Result<Json> {
        Reader { rest: text, comments: false }.document()
    }

    /// Also skips `//` and `/* */` comments, as Avro does.
    pub fn parse_with_comments(text: &str) -> Result<Json> {
        Reader { rest: text, comments: true }.document()
    }

    pub fn as_str(&self) -> Option<&str> {
        if let Json::String(text) = self { Some(text) } else { None }
    }

    pub fn as_array(&self) -> Option<&[Json]> {
        if let Json::Array(items) = self { Some(items) } else { None }
    }

    pub fn as_object(&self) -> Option<&Object> {
        if let Json::Object(object) = self { Some(object) } else { None }
    }

    pub fn as_number<T: std::str::FromStr>(&self) -> Option<T> {
        if let Json::Number(digits) = self { digits.parse().ok() } else { None }
    }

    pub fn as_strings(&self) -> Option<Vec<&str>> {
        self.as_array()?.iter().map(Json::as_str).collect()
    }

    /// A copy with the keys of every object in alphabetical order.
    pub fn sorted(&self) -> Json {
        match self {
            Json::Array(items) => Json::Array(items.iter().map(Json::sorted).collect()),
            Json::Object(object) => {
                Json::Object(object.sorted_entries().map(|(key, value)| (key, value.sorted())).collect())
            }
            other => other.clone(),
        }
    }

    /// Rewrites every number that has a fraction or an exponent.
    pub fn respell_floats(&mut self, spell: fn(f64) -> String) {
        match self {
            Json::Number(digits) if digits.contains(['.', 'e', 'E']) => {
                if let Some(number) = digits.parse().ok().filter(|number: &f64| number.is_finite()) {
                    *digits = spell(number);
                }
            }
            Json::Array(items) => items.iter_mut().for_each(|item| item.respell_floats(spell)),
            Json::Object(object) => object.0.values_mut().for_each(|(_, value)| value.respell_floats(spell)),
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

    fn write_pretty(&self, depth: usize, out: &mut String) {
        let (brackets, items): (_, Vec<_>) = match self {
            Json::Array(items) => (['[', ']'], items.iter().map(|item| (None, item)).collect()),
            Json::Object(object) => {
                (['{', '}'], object.entries().map(|(key, value)| (Some(key), value)).collect())
            }
            scalar => return out.push_str(&scalar.to_string()),
        };
        let scalar = |json: &Json| !matches!(json, Json::Array(_) | Json::Object(_));
        let flat =
            |json: &Json| scalar(json) || json.as_array().is_some_and(|items| items.iter().all(scalar));
        let one_line = items.iter().all(|(_, item)| flat(item)) && self.to_string().len() <= 80;
        let line = |depth| if one_line { String::new() } else { format!("\n{}", "  ".repeat(depth)) };
        out.push(brackets[0]);
        for (index, (key, item)) in items.into_iter().enumerate() {
            if index > 0 {
                out.push_str(if one_line { ", " } else { "," });
            }
            out.push_str(&line(depth + 1));
            out.extend(key.map(|key| format!("{}: ", Quoted(key))));
            item.write_pretty(depth + 1, out);
        }
        out.push_str(&line(depth));
        out.push(brackets[1]);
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
                items.iter().enumerate().try_for_each(|(index, item)| write!(f, "{}{item}", comma(index)))?;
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

/// A JSON string, with the escapes that Java's Jackson writes.
pub(crate) struct Quoted<'a>(pub &'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_char('"')?;
        for character in self.0.chars() {
            match character {
                '"' | '\\' | '\n' | '\r' | '\t' => write!(f, "{}", character.escape_default()),
                '\u{8}' => f.write_str("\\b"),
                '\u{c}' => f.write_str("\\f"),
                ..' ' => write!(f, "\\u{:04X}", u32::from(character)),
                _ => f.write_char(character),
            }?;
        }
        f.write_char('"')
    }
}

struct Reader<'a> {
    rest: &'a str,
    comments: bool,
}

impl Reader<'_> {
    fn document(mut self) -> Result<Json> {
        let text = self.rest;
        let read = self.value(0).and_then(|json| {
            self.skip_space();
            if self.rest.is_empty() { Ok(json) } else { Err(self.expected("the end")) }
        });
        read.map_err(|error| {
            let lines = text[..text.len() - self.rest.len()].split('\n');
            let column = lines.clone().next_back().unwrap_or_default().chars().count() + 1;
            Error::new(format!("invalid JSON at line {}, column {column}: {error}", lines.count()))
        })
    }

    fn expected(&self, what: &str) -> Error {
        match self.rest.chars().next() {
            Some(found) => Error::new(format!("expected {what}, but found {found:?}")),
            None => Error::new(format!("expected {what}, but the text ends")),
        }
    }

    fn skip_space(&mut self) {
        loop {
            self.rest = self.rest.trim_start_matches([' ', '\t', '\r', '\n']);
            let end = match self.rest.get(..2) {
                Some("//") if self.comments => "\n",
                Some("/*") if self.comments => "*/",
                _ => return,
            };
            self.rest = self.rest[2..].split_once(end).map_or("", |(_, rest)| rest);
        }
    }

    fn eat(&mut self, token: &str) -> bool {
        self.skip_space();
        self.rest.strip_prefix(token).map(|rest| self.rest = rest).is_some()
    }

    fn value(&mut self, depth: usize) -> Result<Json> {
        if self.eat("[") {
            let (mut items, depth) = (Vec::new(), deeper(depth)?);
            while self.continues("]", items.is_empty())? {
                items.push(self.value(depth)?);
            }
            return Ok(Json::Array(items));
        }
        if self.eat("{") {
            let (mut object, depth) = (Object::default(), deeper(depth)?);
            while self.continues("}", object.0.is_empty())? {
                let key = self.string()?;
                if !self.eat(":") {
                    return Err(self.expected("`:`"));
                }
                object.set(&key, self.value(depth)?);
            }
            return Ok(Json::Object(object));
        }
        if self.rest.starts_with('"') {
            return self.string().map(Json::String);
        }
        let after = self.rest.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "+-.".contains(c));
        let json = match &self.rest[..self.rest.len() - after.len()] {
            "null" => Json::Null,
            "true" => Json::Bool(true),
            "false" => Json::Bool(false),
            digits if serde_json::from_str::<serde::de::IgnoredAny>(digits).is_ok() => {
                Json::Number(digits.into())
            }
            _ => return Err(self.expected("a value")),
        };
        self.rest = after;
        Ok(json)
    }

    /// Whether another item follows before `close`.
    fn continues(&mut self, close: &str, first: bool) -> Result<bool> {
        if self.eat(close) {
            return Ok(false);
        }
        if first || self.eat(",") { Ok(true) } else { Err(self.expected(&format!("`,` or `{close}`"))) }
    }

    fn string(&mut self) -> Result<String> {
        self.skip_space();
        if !self.rest.starts_with('"') {
            return Err(self.expected("a key in double quotes"));
        }
        let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter::<String>();
        let Some(Ok(text)) = strings.next() else {
            refuse!("this string is not closed, or contains a control character or an invalid escape");
        };
        self.rest = &self.rest[strings.byte_offset()..];
        Ok(text)
    }
}
