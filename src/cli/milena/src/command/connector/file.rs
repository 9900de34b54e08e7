//! Reads the configuration of a connector from a JSON or properties file.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use clap::Args;
use milena_config::{parse_set, read_properties};
use milena_terminal::Problem;
use milena_terminal::input::text;
use serde_json::Value;

const FILE_BYTES_MAX: u64 = 4 << 20;

/// Where the configuration comes from.
#[derive(Args)]
pub struct Definition {
    /// JSON as for Kafka Connect's API, or properties; - for standard input
    #[arg(required_unless_present = "settings")]
    file: Option<PathBuf>,
    /// A setting, which overrides the file; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
}

/// A connector as a user has described it.
#[derive(Default, PartialEq, Debug)]
pub struct Described {
    /// With `name`, if there is one.
    pub config: BTreeMap<String, Value>,
    pub initial_state: Option<Value>,
}

impl Definition {
    pub fn read(&self) -> Result<Described, Problem> {
        let mut described = match &self.file {
            Some(path) => parse(&bytes(path)?, &path.display().to_string())?,
            None => Described::default(),
        };

        for text in &self.settings {
            let setting = parse_set(text).map_err(|error| error.to_string())?;
            described.config.insert(setting.key, setting.value.into());
        }

        if described.config.contains_key("connector.class") {
            Ok(described)
        } else {
            Err("the configuration has no connector.class".to_owned())
        }
    }
}

/// The content of a file, or of standard input for `-`.
#[allow(clippy::disallowed_types, reason = "the command line reads files")]
pub fn bytes(path: &Path) -> Result<Vec<u8>, Problem> {
    let read = || -> io::Result<Vec<u8>> {
        let input: Box<dyn Read> = if path == "-" {
            Box::new(io::stdin())
        } else {
            Box::new(std::fs::File::open(path)?)
        };
        let mut bytes = Vec::new();
        input.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;

        if bytes.len() as u64 > FILE_BYTES_MAX {
            Err(io::Error::other(format!(
                "it has more than {FILE_BYTES_MAX} bytes"
            )))
        } else {
            Ok(bytes)
        }
    };
    read().map_err(|error| format!("{}: {error}", path.display()))
}

/// JSON in UTF-8, or with a byte order mark in UTF-16.
pub fn json(bytes: &[u8], name: &str) -> Result<Value, Problem> {
    let text = text::decode(bytes).ok_or_else(|| format!("{name}: save the file as UTF-8"))?;
    serde_json::from_str(&text).map_err(|error| format!("{name} is not valid JSON: {error}"))
}

fn parse(bytes: &[u8], name: &str) -> Result<Described, Problem> {
    // skips a byte order mark, and the zeros of UTF-16
    let first = bytes.iter().find(|byte| byte.is_ascii_graphic());
    let is_json = matches!(first, Some(b'{' | b'[')) || name.ends_with(".json");
    if !is_json {
        let settings = read_properties(bytes, name).map_err(|error| error.to_string())?;
        let config = settings
            .into_iter()
            .map(|setting| (setting.key, setting.value.into()))
            .collect();
        return Ok(Described {
            config,
            initial_state: None,
        });
    }

    let Value::Object(mut fields) = json(bytes, name)? else {
        return Err(format!("{name} must hold one JSON object"));
    };

    // The object is either the configuration itself, or a request that holds it under `config`.
    let Some(Value::Object(mut config)) = fields.get("config").cloned() else {
        return Ok(Described {
            config: fields.into_iter().collect(),
            initial_state: None,
        });
    };

    if let Some(outer_name) = fields.remove("name") {
        let inner_name = config.entry("name").or_insert(outer_name.clone());
        if *inner_name != outer_name {
            return Err(format!("{name} gives the connector two different names"));
        }
    }

    Ok(Described {
        config: config.into_iter().collect(),
        initial_state: fields.remove("initial_state"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_forms_and_encodings_give_the_same_connector() {
        let config =
            [("name", "größe"), ("topic", "t")].map(|(key, value)| (key.to_owned(), value.into()));
        let expected = Described {
            config: config.into(),
            initial_state: None,
        };

        for text in [
            "# a comment {\r\nname=größe\r\ntopic: t\r\n",
            "\r\n {\"name\": \"größe\", \"topic\": \"t\"}",
            r#"{"name": "größe", "config": {"topic": "t"}, "tasks": []}"#,
        ] {
            let marked = format!("\u{feff}{text}");
            let utf16 = |unit: fn(u16) -> [u8; 2]| {
                marked.encode_utf16().flat_map(unit).collect::<Vec<u8>>()
            };
            for bytes in [
                text.into(),
                marked.clone().into(),
                utf16(u16::to_le_bytes),
                utf16(u16::to_be_bytes),
            ] {
                assert_eq!(parse(&bytes, "f").as_ref(), Ok(&expected), "{bytes:?}");
            }
        }

        assert!(
            parse(b"{\"name\": 1,\n}", "f")
                .unwrap_err()
                .contains("line 2")
        );
        assert!(
            parse(br#"{"name": "a", "config": {"name": "b"}}"#, "f")
                .unwrap_err()
                .contains("two different")
        );
    }
}
