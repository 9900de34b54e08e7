//! The path and query of a request, and percent-encoding.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// A decoded path and query.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Target {
    segments: Vec<String>,
    query: Vec<(String, String)>,
}

impl Target {
    /// Decodes `/path?query`. `None` if the decoded bytes are not UTF-8.
    pub fn parse(text: &str) -> Option<Target> {
        let (path, query) = text.split_once('?').unwrap_or((text, ""));

        let mut segments = Vec::new();
        for segment in path.trim_matches('/').split_terminator('/') {
            segments.push(decode(segment)?);
        }

        let mut parameters = Vec::new();
        for parameter in query.replace('+', " ").split_terminator('&') {
            let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            parameters.push((decode(name)?, decode(value)?));
        }

        Some(Target {
            segments,
            query: parameters,
        })
    }

    /// The parts of the path between slashes. An encoded slash is part of its segment.
    pub fn segments(&self) -> Vec<&str> {
        self.segments.iter().map(String::as_str).collect()
    }

    /// All values of the query parameter `name`.
    pub fn values(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.query
            .iter()
            .filter(move |(key, _)| key == name)
            .map(|(_, value)| value.as_str())
    }

    /// The first value of the query parameter `name`.
    pub fn value(&self, name: &'static str) -> Option<&str> {
        self.values(name).next()
    }

    /// Whether the query parameter `name` is `true`, in any case.
    pub fn flag(&self, name: &'static str) -> bool {
        self.value(name)
            .is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }
}

/// Encodes `text` as one segment of a path or one value of a query.
pub fn encode(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'_')
        .remove(b'.')
        .remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(crate) fn decode(text: &str) -> Option<String> {
    percent_decode_str(text)
        .decode_utf8()
        .ok()
        .map(String::from)
}
