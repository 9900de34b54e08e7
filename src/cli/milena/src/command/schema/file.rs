//! Reads a schema from a file, and finds out its type.

#![allow(clippy::disallowed_types, reason = "the command line reads files")]

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use clap::Args;
use milena_client::registry::{Format, Registry, SchemaSource, Version};
use milena_schema::MAX_TEXT_BYTES;
use milena_terminal::input::text;
use serde_json::Value;

use super::{Outcome, parse_version};

/// UTF-16 takes twice the space, and a byte order mark.
const FILE_BYTES_MAX: usize = 2 * MAX_TEXT_BYTES + 2;

#[derive(Args)]
pub struct FileOptions {
    /// avro, json or protobuf; by default what the file's name or content shows
    #[arg(long = "type", short = 't', value_name = "TYPE", requires = "file")]
    format: Option<Format>,
    /// A type, $ref or import of the file, and the subject that defines it; may be given several
    /// times
    #[arg(
        long = "reference",
        value_name = "NAME=SUBJECT[@VERSION]",
        value_parser = parse_reference,
        requires = "file"
    )]
    references: Vec<ReferenceOption>,
}

/// A value of `--reference`.
#[derive(Clone)]
struct ReferenceOption {
    name: String,
    subject: String,
    version: Version,
}

fn parse_reference(text: &str) -> Result<ReferenceOption, String> {
    let (name, target) = text
        .split_once('=')
        .ok_or("expected NAME=SUBJECT or NAME=SUBJECT@VERSION")?;
    let (subject, version) = target.rsplit_once('@').unwrap_or((target, "latest"));
    Ok(ReferenceOption {
        name: name.into(),
        subject: subject.into(),
        version: parse_version(version)?,
    })
}

impl FileOptions {
    /// The schema in `path`, which is meant for `subject`.
    pub async fn read(
        &self,
        registry: &Registry,
        subject: &str,
        path: &Path,
    ) -> Outcome<SchemaSource> {
        let text =
            read_text(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        let format = self.format.or_else(|| detect(path, &text));
        let format = format.ok_or_else(|| {
            format!(
                "cannot tell the type of {}: add --type avro or --type json",
                path.display()
            )
        })?;

        let mut source = SchemaSource::new(format, text);
        for option in &self.references {
            let reference = registry
                .reference(subject, &option.name, &option.subject, option.version)
                .await?;
            source.references.push(reference);
        }

        Ok(source)
    }
}

fn read_text(path: &Path) -> Outcome<String> {
    let input: Box<dyn Read> = if path == Path::new("-") {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path)?)
    };

    let mut bytes = Vec::new();
    input
        .take(FILE_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes)?;
    if bytes.len() > FILE_BYTES_MAX {
        return Err(format!("a schema has at most {MAX_TEXT_BYTES} bytes").into());
    }

    let text = text::decode(&bytes)
        .filter(|text| !text.contains('\0'))
        .ok_or("it is not text in UTF-8")?;
    if text.trim().is_empty() {
        return Err("it is empty".into());
    }

    // only a line feed ends a comment
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// Avro schemas are often saved as `.json`, so that name decides nothing.
fn detect(path: &Path, text: &str) -> Option<Format> {
    let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
    match extension.to_str() {
        Some("avsc" | "avro") => return Some(Format::Avro),
        Some("proto") => return Some(Format::Protobuf),
        _ => {}
    }

    let json = match serde_json::from_str(text) {
        Ok(Value::String(_) | Value::Array(_)) => return Some(Format::Avro),
        Ok(json) => json,
        // Text that starts like JSON is broken JSON.
        Err(_) if text.trim_start().starts_with(['{', '[', '"']) => return None,
        Err(_) => return Some(Format::Protobuf),
    };

    if json.get("$schema").is_some() {
        return Some(Format::Json);
    }
    match json["type"].as_str() {
        Some(
            "record" | "error" | "enum" | "fixed" | "map" | "int" | "long" | "float" | "double"
            | "bytes",
        ) => Some(Format::Avro),
        Some("object" | "integer" | "number") | None => Some(Format::Json),
        Some(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_type_is_detected_unless_it_is_ambiguous() {
        for (name, text, format) in [
            ("a.AVSC", r#"{"type":"string"}"#, Some(Format::Avro)),
            ("a.json", r#"{"type":"record"}"#, Some(Format::Avro)),
            ("a.json", r#"{"properties":{}}"#, Some(Format::Json)),
            ("a.json", r#"{"type":"string"}"#, None),
            ("-", "message M {}", Some(Format::Protobuf)),
        ] {
            assert_eq!(detect(Path::new(name), text), format, "{name}: {text}");
        }
    }
}
