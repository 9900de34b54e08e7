//! Turns a line or a file into a record, as the options of `milena produce` say.

use std::collections::BTreeSet;

use bytes::Bytes;
use milena_client::ProducerRecord;
#[cfg(feature = "registry")]
use milena_records::Encoder;
use milena_records::{Fields, Line, Part, parse_line};
use milena_runtime::Runtime;
use milena_terminal::input::time::parse_time;
use milena_terminal::{Problem, output};
use milena_text::json::Json;
use milena_types::{PartitionIndex, TopicName};

#[cfg(feature = "registry")]
use super::encode::encoders;
use super::options::Produce;

/// Makes the records of one command.
pub struct Records<'a> {
    produce: &'a Produce,
    topic: TopicName,
    key_encoder: Option<Encoder>,
    value_encoder: Option<Encoder>,
    /// Each is shown once.
    warnings: BTreeSet<String>,
}

impl<'a> Records<'a> {
    /// Fetches the schemas that the options name.
    pub async fn new(
        runtime: &Runtime,
        produce: &'a Produce,
        topic: TopicName,
    ) -> Result<Records<'a>, Problem> {
        let [key_encoder, value_encoder] = encoders(runtime, produce).await?;
        Ok(Records {
            produce,
            topic,
            key_encoder,
            value_encoder,
            warnings: BTreeSet::new(),
        })
    }

    /// The record for a line or file; none for a blank line between lines of JSON.
    pub fn make(&mut self, item: Vec<u8>) -> Result<Option<ProducerRecord>, Problem> {
        let produce = self.produce;
        let mut record = ProducerRecord::new(self.topic.clone(), Bytes::new());

        if self.skips_blank_lines() && item.trim_ascii().is_empty() {
            return Ok(None);
        }

        if produce.json {
            let advice =
                r#"write {"key": …, "value": …}, or leave out --json to send the line as it is"#;
            match parse_line(&item, advice)? {
                Line::Record(fields) => self.fill_from_json(*fields, &mut record)?,
                Line::Incomplete(reason) => {
                    output::problem(format_args!("warning: the download says: {reason}"));
                    return Ok(None);
                }
            }
        } else {
            self.fill_from_text(item.into(), &mut record)?;
        }

        #[cfg(feature = "registry")]
        for encoder in self.key_encoder.iter_mut().chain(&mut self.value_encoder) {
            if let Some(warning) = encoder.take_warning() {
                output::problem(format_args!("warning: {warning}"));
            }
        }

        record.headers.extend_from_slice(&produce.headers);
        if let Some(partition) = produce.partition {
            record.partition = Some(PartitionIndex(partition));
        }
        Ok(Some(record))
    }

    /// A blank line is no JSON. With `--tombstones`, an empty one is a record.
    fn skips_blank_lines(&self) -> bool {
        let produce = self.produce;
        let reads_json = produce.json || self.value_encoder.is_some();
        reads_json && produce.files.is_empty() && !produce.tombstones
    }

    fn fill_from_text(&mut self, text: Bytes, record: &mut ProducerRecord) -> Result<(), Problem> {
        let separator = self.produce.key_separator.as_ref();
        let (key, value) = match separator.and_then(|separator| separator.split(&text)) {
            Some((key, value)) => (Some(text.slice_ref(key)), text.slice_ref(value)),
            None => (self.produce.key.clone().map(Bytes::from), text.clone()),
        };
        let is_tombstone = self.produce.tombstones && value.is_empty();

        if let Some(key) = key {
            record.key = Some(of_text(key, self.key_encoder.as_mut()).map_err(in_key)?);
        }
        record.value = if is_tombstone {
            None
        } else {
            Some(of_text(value, self.value_encoder.as_mut())?)
        };
        Ok(())
    }

    fn fill_from_json(&mut self, line: Fields, record: &mut ProducerRecord) -> Result<(), Problem> {
        let key_encoder = self.key_encoder.as_mut();
        let value_encoder = self.value_encoder.as_mut();
        record.key = of_json(&line.key, key_encoder, line.has_offset).map_err(in_key)?;
        record.value = of_json(&line.value, value_encoder, line.has_offset)?;
        record.headers = line.headers;
        record.partition = line.partition;
        record.timestamp = match line.timestamp {
            Some(Json::String(time)) => Some(parse_time(&time)?),
            Some(millis) => Some(parse_time(&format!("@{millis}"))?),
            None => None,
        };

        if line.is_uncommitted {
            self.warn(
                "records of aborted or open transactions are sent as committed ones".to_owned(),
            );
        }

        for (name, part, is_encoded, sent) in [
            ("key", line.key, self.key_encoder.is_some(), &record.key),
            (
                "value",
                line.value,
                self.value_encoder.is_some(),
                &record.value,
            ),
        ] {
            // Readers trust an id in a header first, and it describes the bytes of the original.
            if part.is_decoded || is_encoded {
                let stale = format!("__{name}_schema_id");
                record.headers.retain(|header| header.key != stale);
            }

            if part.is_decoded && sent.is_none() {
                self.warn(format!(
                    "a null beside a schema id is sent as a record without a {name}"
                ));
            } else if part.is_decoded && !is_encoded {
                self.warn(format!(
                    "decoded {name}s are sent as text; --{name}-schema encodes them again"
                ));
            }
        }
        Ok(())
    }

    fn warn(&mut self, warning: String) {
        if !self.warnings.contains(&warning) {
            output::problem(format_args!("warning: {warning}"));
            self.warnings.insert(warning);
        }
    }
}

fn in_key(problem: Problem) -> Problem {
    format!("the key: {problem}")
}

fn of_text(text: Bytes, encoder: Option<&mut Encoder>) -> Result<Bytes, Problem> {
    let Some(encoder) = encoder else {
        return Ok(text);
    };

    // A file comes as its editor has saved it.
    let text =
        milena_text::encoding::decode(&text).map_err(|_| "it is not UTF-8, so save it as UTF-8")?;
    encoder.encode_text(&text)
}

fn of_json(
    part: &Part,
    encoder: Option<&mut Encoder>,
    is_copied: bool,
) -> Result<Option<Bytes>, Problem> {
    let Some(encoder) = encoder else {
        return part.bytes();
    };

    match part.json {
        // Scripts delete keys by setting the values of decoded lines to null. So null is encoded
        // only if the schema has such a value.
        Json::Null if part.is_decoded => Ok(encoder.encode(part).ok()),
        Json::Null => Ok(None),
        // A map would take `hex` for a key, and a string would be encoded a second time.
        _ if is_copied && part.is_binary() => {
            Err("it has bytes that were not decoded, so copy it without a schema".to_owned())
        }
        _ => encoder.encode(part).map(Some),
    }
}

/// A build without the registry has no encoders.
#[cfg(not(feature = "registry"))]
enum Encoder {}

#[cfg(not(feature = "registry"))]
impl Encoder {
    fn encode(&mut self, _part: &Part) -> Result<Bytes, Problem> {
        match *self {}
    }

    fn encode_text(&mut self, _text: &str) -> Result<Bytes, Problem> {
        match *self {}
    }
}

#[cfg(not(feature = "registry"))]
async fn encoders(_runtime: &Runtime, produce: &Produce) -> Result<[Option<Encoder>; 2], Problem> {
    if produce.key_schema.is_some() || produce.value_schema().is_some() {
        return Err(format!(
            "--encode: {}",
            milena_terminal::missing_feature("registry")
        ));
    }
    Ok([None, None])
}
