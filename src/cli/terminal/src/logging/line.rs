//! One event as one line of text or JSON. Whatever a client has put into a name or an error, it
//! cannot start another line or send a command to a terminal. Pure.

use std::fmt::{self, Write};

use milena_metadata::LogLevel;
use serde_json::Value;
use tracing::Event;
use tracing::field::{Field, Visit};

use super::levels::from_filter;
use crate::Problem;
use crate::output::{is_unprintable, printable};

/// A longer message or field is cut.
const TEXT_BYTES_MAX: usize = 8 * 1024;

/// The format of all lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    /// For people.
    Text,
    /// One object in each line.
    Json,
}

impl Format {
    /// Reads the value of `MILENA_LOG_FORMAT`.
    pub fn parse(name: &str) -> Result<Format, Problem> {
        match name.to_ascii_lowercase().as_str() {
            "" | "text" => Ok(Format::Text),
            "json" => Ok(Format::Json),
            _ => Err(format!(
                "MILENA_LOG_FORMAT is `{name}`; expected text or json"
            )),
        }
    }
}

/// An event without its time.
#[derive(Clone, PartialEq, Debug)]
pub struct Line {
    /// The level.
    pub level: LogLevel,
    /// The target.
    pub logger: &'static str,
    /// The message.
    pub message: String,
    /// The other fields, in the order of the code.
    pub fields: Vec<(&'static str, FieldValue)>,
}

/// The value of a field.
#[derive(Clone, PartialEq, Debug)]
pub enum FieldValue {
    /// A string, which text shows in quotes.
    Quoted(String),
    /// What a value prints as.
    Printed(String),
    /// An integer or a truth value, which has no quotes in JSON either.
    Literal(String),
}

impl Line {
    /// The line of `event`.
    pub fn of(event: &Event<'_>) -> Line {
        let metadata = event.metadata();
        let mut line = Line {
            level: from_filter((*metadata.level()).into()),
            logger: metadata.target(),
            message: String::new(),
            fields: Vec::new(),
        };
        event.record(&mut line);
        line
    }

    /// The last line of a process that fails.
    pub fn fatal(problem: &str) -> Line {
        Line {
            level: LogLevel::Fatal,
            logger: "milena",
            message: problem.to_owned(),
            fields: Vec::new(),
        }
    }

    /// Adds a field with an integer or a truth value.
    pub fn add_literal(&mut self, name: &'static str, value: impl ToString) {
        self.fields
            .push((name, FieldValue::Literal(value.to_string())));
    }

    /// The line with its line break.
    pub fn render(&self, format: Format, timestamp: &str) -> String {
        let mut text = match format {
            Format::Text => self.to_text(timestamp),
            Format::Json => self.to_json(timestamp),
        };
        text.push('\n');
        text
    }

    fn to_text(&self, timestamp: &str) -> String {
        let mut text = format!("{timestamp} {:>5} {}", self.level.name(), self.message);
        for (name, value) in &self.fields {
            let field = match value {
                FieldValue::Quoted(value) => format!(" {name}={value:?}"),
                FieldValue::Printed(value) | FieldValue::Literal(value) => {
                    format!(" {name}={value}")
                }
            };
            text.push_str(&field);
        }
        printable(&text).into_owned()
    }

    fn to_json(&self, timestamp: &str) -> String {
        let mut fields = Vec::new();
        for (name, value) in &self.fields {
            let value = match value {
                FieldValue::Quoted(text) | FieldValue::Printed(text) => json_string(text),
                FieldValue::Literal(literal) => literal.clone(),
            };
            fields.push(format!("{}:{value}", json_string(name)));
        }

        format!(
            r#"{{"timestamp":"{timestamp}","level":"{}","logger":{},"message":{},"fields":{{{}}}}}"#,
            self.level.name(),
            json_string(self.logger),
            json_string(&self.message),
            fields.join(",")
        )
    }
}

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = shortened(format!("{value:?}"));
        match field.name() {
            "message" => self.message = text,
            name => self.fields.push((name, FieldValue::Printed(text))),
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        let text = shortened(value.to_owned());
        self.fields.push((field.name(), FieldValue::Quoted(text)));
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.add_literal(field.name(), value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.add_literal(field.name(), value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.add_literal(field.name(), value);
    }
}

fn shortened(text: String) -> String {
    if text.len() <= TEXT_BYTES_MAX {
        return text;
    }
    format!("{}…", &text[..text.floor_char_boundary(TEXT_BYTES_MAX)])
}

/// JSON allows characters in a string that some readers take for the end of a line, such as U+2028.
/// They are escaped too.
fn json_string(text: &str) -> String {
    let mut json = String::new();
    for character in Value::from(text).to_string().chars() {
        if !is_unprintable(character) {
            json.push(character);
            continue;
        }

        for unit in character.encode_utf16(&mut [0; 2]) {
            write!(json, "\\u{unit:04x}").expect("a string takes every write");
        }
    }
    json
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: &str = "a\"b\n\u{1b}[2J\u{9b}\u{2028}é\u{e0001}";

    fn line() -> Line {
        Line {
            level: LogLevel::Warn,
            logger: "milena_rpc",
            message: format!("cannot read {NAME}"),
            fields: vec![
                ("topic", FieldValue::Quoted(NAME.to_owned())),
                ("error", FieldValue::Printed("one\r\ntwo".to_owned())),
                ("level", FieldValue::Literal("7".to_owned())),
            ],
        }
    }

    #[test]
    fn text_stays_in_one_line() {
        assert_eq!(
            line().render(Format::Text, "NOW").trim_end(),
            concat!(
                r#"NOW  WARN cannot read a"b\n\u{1b}[2J\u{9b}\u{2028}é\u{e0001} "#,
                r#"topic="a\"b\n\u{1b}[2J\u{9b}\u{2028}é\u{e0001}" error=one\r\ntwo level=7"#
            )
        );
    }

    #[test]
    fn json_stays_in_one_line_and_keeps_every_character() {
        let json = line().render(Format::Json, "NOW");
        assert!(!json.trim_end().contains(is_unprintable), "{json}");

        let expected = serde_json::json!({
            "timestamp": "NOW",
            "level": "WARN",
            "logger": "milena_rpc",
            "message": format!("cannot read {NAME}"),
            "fields": { "topic": NAME, "error": "one\r\ntwo", "level": 7 },
        });
        assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), expected);
    }

    #[test]
    fn long_texts_are_cut_between_characters() {
        let text = shortened("€".repeat(10_000));
        assert!(text.ends_with("€…") && text.len() <= TEXT_BYTES_MAX + "…".len());
    }
}
