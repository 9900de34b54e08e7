//! Makes a record of a line: headers, key and value, in that order.

use bytes::Bytes;
use milena_client::{Header, ProducerRecord};
use milena_text::pattern::Pattern;
use milena_types::TopicName;

use crate::command::kafka::failure::Outcome;
use crate::command::kafka::properties::FormatProperties;

pub struct Reader {
    topic: TopicName,
    /// What ends the headers, if lines have them.
    headers_end: Option<String>,
    /// What ends the key, if lines have one.
    key_end: Option<String>,
    between_headers: Pattern,
    header_key_end: String,
    null_marker: Option<String>,
    /// Whether a part without its end counts as missing.
    is_lenient: bool,
}

impl Reader {
    pub fn new(topic: &str, mut properties: FormatProperties) -> Outcome<Reader> {
        let headers_end = properties.text("headers.delimiter", "\t");
        let key_end = properties.text("key.separator", "\t");
        let between_headers = properties.text("headers.separator", ",");
        let header_key_end = properties.text("headers.key.separator", ":");
        let null_marker = properties.0.remove("null.marker");

        let of_headers = [&headers_end, &between_headers, &header_key_end];
        if of_headers[1..].contains(&&headers_end) || between_headers == header_key_end {
            return Err("the three separators of headers must differ".into());
        }
        if null_marker
            .as_ref()
            .is_some_and(|null| *null == key_end || of_headers.contains(&null))
        {
            return Err("null.marker must differ from the separators".into());
        }

        let reader = Reader {
            topic: TopicName::new(topic).map_err(|error| error.to_string())?,
            headers_end: properties
                .flag("parse.headers", false)
                .then_some(headers_end),
            key_end: properties.flag("parse.key", false).then_some(key_end),
            between_headers: Pattern::new(&between_headers)
                .map_err(|error| format!("headers.separator: {error}"))?,
            header_key_end,
            null_marker,
            is_lenient: properties.flag("ignore.error", false),
        };
        properties.warn_of_rest();
        Ok(reader)
    }

    pub fn record(&self, line: &[u8]) -> Outcome<ProducerRecord> {
        let (headers, rest) = self.cut(line, self.headers_end.as_deref(), "headers delimiter")?;
        let (key, value) = self.cut(rest, self.key_end.as_deref(), "key separator")?;

        let mut record = ProducerRecord::new(self.topic.clone(), Bytes::new());
        record.key = key.and_then(|key| self.unless_null(key));
        record.value = self.unless_null(value);
        if let Some(headers) = headers.and_then(|headers| self.unless_null(headers)) {
            record.headers = self.headers(&String::from_utf8_lossy(&headers))?;
        }
        Ok(record)
    }

    fn headers(&self, text: &str) -> Outcome<Vec<Header>> {
        // A line has no line end, so that can stand for the separator.
        let line_end = self
            .between_headers
            .replacement("\n")
            .expect("it names no group");
        let pairs = self.between_headers.replace_all(text, &line_end);
        let pairs = pairs.map_err(|error| error.to_string())?;

        let mut headers = Vec::new();
        for pair in pairs.trim_end_matches('\n').split('\n') {
            let end = Some(self.header_key_end.as_str());
            let (key, value) = match self.cut(pair.as_bytes(), end, "header key separator")? {
                (Some(key), value) => (key, self.unless_null(value)),
                (None, key) => (key, None),
            };
            let key = self
                .unless_null(key)
                .ok_or("A header without a key was found")?;
            headers.push(Header { key, value });
        }
        Ok(headers)
    }

    /// The part of `text` before `end`, if there is one, and the rest.
    fn cut<'t>(
        &self,
        text: &'t [u8],
        end: Option<&str>,
        name: &str,
    ) -> Outcome<(Option<&'t [u8]>, &'t [u8])> {
        let Some(end) = end else {
            return Ok((None, text));
        };
        match (0..=text.len()).find(|at| text[*at..].starts_with(end.as_bytes())) {
            Some(at) => Ok((Some(&text[..at]), &text[at + end.len()..])),
            None if self.is_lenient => Ok((None, text)),
            None => Err(format!("No {name} found").into()),
        }
    }

    fn unless_null(&self, part: &[u8]) -> Option<Bytes> {
        let is_null = self.null_marker.as_deref().map(str::as_bytes) == Some(part);
        (!is_null).then(|| Bytes::copy_from_slice(part))
    }
}
