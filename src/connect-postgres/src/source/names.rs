//! Patterns that select tables and columns, and the names of topics, schemas and fields. Pure.

use regex::{Regex, RegexBuilder};

/// A regular expression for a whole name, in any case.
pub fn pattern(text: &str) -> Result<Regex, String> {
    let built = RegexBuilder::new(&format!("^(?:{})$", text.trim())).case_insensitive(true).build();
    built.map_err(|error| {
        let text = error.to_string();
        format!("not a supported regular expression: {}", text.rsplit("error: ").next().unwrap_or(""))
    })
}

/// Regular expressions, separated by the commas that are neither escaped nor in brackets.
pub fn patterns(list: &str) -> Result<Vec<Regex>, String> {
    let (mut depth, mut is_escaped) = (0i64, false);
    let separates = |c: char| {
        let was_escaped = std::mem::take(&mut is_escaped);
        match c {
            _ if was_escaped => return false,
            '\\' => is_escaped = true,
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth -= 1,
            _ => {}
        }
        c == ',' && depth <= 0
    };
    list.split(separates).filter(|item| !item.trim().is_empty()).map(pattern).collect()
}

pub fn matches_any(patterns: &[Regex], name: &str) -> bool {
    patterns.iter().any(|pattern| pattern.is_match(name))
}

/// An include list or an exclude list.
#[derive(Clone, Debug)]
pub struct Filter {
    pub include: Vec<Regex>,
    pub exclude: Vec<Regex>,
}

impl Filter {
    pub fn accepts(&self, name: &str) -> bool {
        (self.include.is_empty() || matches_any(&self.include, name)) && !matches_any(&self.exclude, name)
    }
}

pub fn is_topic_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || ".-_".contains(c)
}

/// Replaces what Kafka does not allow in the name of a topic. Like Java, it counts UTF-16 units.
pub fn topic(name: &str) -> String {
    let replace = |c: char| {
        if is_topic_character(c) {
            std::iter::repeat_n(c, 1)
        } else {
            std::iter::repeat_n('_', c.len_utf16())
        }
    };
    name.chars().flat_map(replace).take(249).collect()
}

/// How names are made valid for Avro.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Adjustment {
    None,
    Underscores,
    Unicode,
}

impl Adjustment {
    pub fn apply(self, name: &str, keeps_dots: bool) -> String {
        if self == Adjustment::None {
            return name.to_owned();
        }
        let mut adjusted = String::new();
        for (index, unit) in name.encode_utf16().enumerate() {
            let c = char::from_u32(unit.into()).unwrap_or(' ');
            if c.is_ascii_alphabetic() || (index > 0 && (c.is_ascii_digit() || (keeps_dots && c == '.'))) {
                adjusted.push(c);
            } else if self == Adjustment::Unicode {
                adjusted += &format!("_u{}{unit:x}", if unit < 0x100 { "00" } else { "" });
            } else {
                adjusted.push('_');
                adjusted.extend(c.is_ascii_digit().then_some(c));
            }
        }
        adjusted
    }
}
