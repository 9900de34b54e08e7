//! What Kafka's tools inherit from Java: the form of lists, constants and JSON, and patterns. Pure.

use std::fmt::Display;

use milena_text::json::Json;
use milena_text::pattern::Pattern;

use super::failure::Outcome;

pub fn join(items: impl IntoIterator<Item = impl Display>, separator: &str) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(separator)
}

pub fn or_null(text: Option<&str>) -> &str {
    text.unwrap_or("null")
}

pub fn plural(noun: &str, count: usize) -> String {
    let ending = if count == 1 { "" } else { "s" };
    format!("{noun}{ending}")
}

/// Keeps the order of the members, on which scripts that search JSON as text rely.
pub fn object<const N: usize>(members: [(&'static str, Json<'static>); N]) -> Json<'static> {
    Json::Object(Vec::from_iter(
        members.into_iter().map(|(key, value)| (key.into(), value)),
    ))
}

pub fn number(value: impl Display) -> Json<'static> {
    Json::Number(value.to_string().into())
}

/// The entries between the commas of `list`, without empty ones.
pub fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.split(',')
        .map(str::trim)
        .filter(|entry| !entry.is_empty())
}

/// A list of addresses without its empty entries. To Java, an empty host is this machine.
pub fn addresses(list: &str) -> String {
    let complete = entries(list).map(|entry| match entry.strip_prefix(':') {
        Some(port) => format!("localhost:{port}"),
        None => entry.to_owned(),
    });
    join(complete, ",")
}

/// `DescribeConfigs` as `DESCRIBE_CONFIGS`.
pub fn constant(name: &str) -> String {
    let mut constant = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !constant.is_empty() {
            constant.push('_');
        }
        constant.push(letter.to_ascii_uppercase());
    }
    constant
}

/// Sorts `items` as a `HashMap` would list them, for a script that compares a whole line.
pub fn sort_as_hash_map<T>(items: &mut [T], key: impl Fn(&T) -> &str) {
    let buckets = (items.len() * 4).div_ceil(3).next_power_of_two().max(16);
    items.sort_by_key(|item| {
        let mut hash = 0u32;
        for unit in key(item).encode_utf16() {
            hash = hash.wrapping_mul(31).wrapping_add(unit.into());
        }
        (hash ^ (hash >> 16)) as usize % buckets
    });
}

/// The value of `--topic` where it selects topics: patterns with commas between them.
pub struct TopicPattern(Pattern);

impl TopicPattern {
    /// Without `text`, all topics match.
    pub fn new(text: Option<&str>) -> Outcome<TopicPattern> {
        let source = text
            .unwrap_or(".*")
            .trim()
            .replace(',', "|")
            .replace(' ', "");
        let source = source.trim_matches(['"', '\'']);
        let pattern = Pattern::new(source).map_err(|_| format!("{source} is an invalid regex."))?;
        Ok(TopicPattern(pattern))
    }

    pub fn matches(&self, topic: &str) -> Outcome<bool> {
        Ok(self.0.matches(topic).map_err(|error| error.to_string())?)
    }
}
