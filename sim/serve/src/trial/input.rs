//! The records that a program is fed. Each has the same partition, offset and timestamp in every
//! round, so results may depend on them.

use std::ops::Range;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::UNIX_EPOCH;

use bytes::Bytes;
use milena_client::{Header, ProducerRecord, partition_of_key};
use milena_types::{PartitionIndex, Timestamp, TopicName};
use serde_json::{Value, json};

use super::TestOptions;
use super::folder::failure;

/// The input is fed in this many parts.
pub(super) const WAVES: usize = 10;
const GENERATED_RECORDS: usize = 60;
const GENERATED_KEYS: usize = 6;
const RECORDS_MAX: usize = 100_000;
/// The fields of a line of `milena consume --json`.
const RECORD_FIELDS: [&str; 8] = [
    "key",
    "value",
    "headers",
    "timestamp",
    "topic",
    "partition",
    "offset",
    "delivery_count",
];

/// An input topic, as `TOPIC` or `TOPIC=FILE`.
#[derive(Clone, Debug)]
pub struct InputOption {
    pub(super) topic: String,
    /// Without a file, records are generated.
    file: Option<PathBuf>,
}

impl FromStr for InputOption {
    type Err = String;

    fn from_str(text: &str) -> Result<InputOption, String> {
        let (topic, file) = match text.split_once('=') {
            Some((topic, file)) => (topic, Some(file.into())),
            None => (text, None),
        };
        TopicName::new(topic).map_err(|error| error.to_string())?;
        Ok(InputOption {
            topic: topic.to_owned(),
            file,
        })
    }
}

/// The records of each topic.
pub(super) struct Input(Vec<Vec<ProducerRecord>>);

impl Input {
    pub fn read(options: &[InputOption]) -> Result<Input, String> {
        let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
        let mut topics = Vec::new();
        for (index, option) in options.iter().enumerate() {
            let failed = |why: String| format!("--input {}: {why}", option.topic);
            if options[..index]
                .iter()
                .any(|other| other.topic == option.topic)
            {
                return Err(failed("it is given twice".to_owned()));
            }

            let mut records = option.records().map_err(failed)?;
            for (ms, record) in (now_ms - records.len() as i64..).zip(&mut records) {
                record.timestamp.get_or_insert(Timestamp(ms));
            }
            topics.push(records);
        }
        Ok(Input(topics))
    }

    pub fn count(&self) -> usize {
        self.0.iter().map(Vec::len).sum()
    }

    /// The records of these waves, each with its partition.
    pub fn waves(&self, waves: Range<usize>, options: &TestOptions) -> Vec<ProducerRecord> {
        let mut chosen = Vec::new();
        for records in &self.0 {
            let partitions = i32::from(options.partitions_of(records[0].topic.as_str()));
            for (index, record) in records.iter().enumerate() {
                if waves.contains(&(index * WAVES / records.len())) {
                    chosen.push(record.clone().partition(match &record.key {
                        Some(key) => partition_of_key(key, partitions),
                        None => PartitionIndex(index as i32 % partitions),
                    }));
                }
            }
        }
        chosen
    }
}

impl InputOption {
    fn records(&self) -> Result<Vec<ProducerRecord>, String> {
        let topic = TopicName::new(&self.topic).expect("it was checked");
        let Some(path) = &self.file else {
            return Ok((1..=GENERATED_RECORDS)
                .map(|id| generated(&topic, id))
                .collect());
        };

        let bytes = std::fs::read(path).map_err(|error| failure(path, &error))?;
        records_of(&topic, &bytes).map_err(|why| format!("{}: {why}", path.display()))
    }
}

/// The records of a file. An editor may have added a byte order mark and blank lines.
fn records_of(topic: &TopicName, bytes: &[u8]) -> Result<Vec<ProducerRecord>, String> {
    let text = str::from_utf8(bytes).map_err(|_| "it is not UTF-8, so save it as UTF-8")?;
    let text = text.trim_start_matches('\u{feff}');
    if matches!(text.trim().lines().next(), Some("[" | "{")) {
        return Err("each record must be on one line, as `jq -c` prints it".to_owned());
    }

    let mut records = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        if !line.trim().is_empty() {
            let record = record_of(topic, line);
            records.push(record.map_err(|why| format!("line {number}: {why}"))?);
        }
    }

    if !(1..=RECORDS_MAX).contains(&records.len()) {
        return Err(format!("it must have 1 to {RECORDS_MAX} records"));
    }
    Ok(records)
}

fn generated(topic: &TopicName, id: usize) -> ProducerRecord {
    let customer = format!("c{}", id % GENERATED_KEYS);
    let value = json!({ "id": id, "customer": customer, "amount": id * 10 });
    ProducerRecord::new(topic.clone(), value.to_string()).key(customer)
}

/// A line of `milena consume --json`. Any other line is the value of a record without a key.
fn record_of(topic: &TopicName, line: &str) -> Result<ProducerRecord, String> {
    let mut record = ProducerRecord::new(topic.clone(), line.to_owned());
    let object: Value = serde_json::from_str(line).unwrap_or_default();
    let (Some(key), Some(value)) = (object.get("key"), object.get("value")) else {
        return Ok(record);
    };

    // The line may be the user's own event, or a decoded record. Neither must be fed in part.
    let mut names = object.as_object().expect("it has fields").keys();
    if let Some(name) = names.find(|name| !RECORD_FIELDS.contains(&name.as_str())) {
        return Err(format!(
            "a record has no field `{name}`; put your own fields inside `value`, and copy a topic \
             without --decode"
        ));
    }

    record.key = bytes_of(key)?;
    record.value = bytes_of(value)?;
    if !object["timestamp"].is_null() {
        let ms = object["timestamp"]
            .as_i64()
            .ok_or("`timestamp` must be in milliseconds")?;
        record.timestamp = Some(Timestamp(ms));
    }
    if !object["headers"].is_null() {
        let invalid = "`headers` must be a list of objects with `key` and `value`";
        for header in object["headers"].as_array().ok_or(invalid)? {
            record.headers.push(Header {
                key: bytes_of(&header["key"])?.ok_or(invalid)?,
                value: bytes_of(&header["value"])?,
            });
        }
    }
    Ok(record)
}

fn bytes_of(value: &Value) -> Result<Option<Bytes>, &'static str> {
    let bytes = match (value, value["hex"].as_str()) {
        (Value::Null, _) => return Ok(None),
        (Value::String(text), _) => text.clone().into_bytes(),
        (Value::Object(fields), Some(hex)) if fields.len() == 1 => {
            let byte_at = |at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
            let bytes: Option<Vec<u8>> = (0..hex.len()).step_by(2).map(byte_at).collect();
            bytes.ok_or("`hex` must have two digits for each byte")?
        }
        _ => value.to_string().into_bytes(),
    };
    Ok(Some(bytes.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_a_record_only_with_key_and_value() {
        let topic = TopicName::new("orders").unwrap();
        let read = |line| record_of(&topic, line).map(|record| (record.key, record.value));

        assert_eq!(
            read(r#"{"value": 1}"#),
            Ok((None, Some(r#"{"value": 1}"#.into())))
        );
        assert_eq!(
            read(r#"{"key": {"hex": "4142"}, "value": null}"#),
            Ok((Some("AB".into()), None))
        );
        assert!(read(r#"{"key": null, "value": {"hex": "414"}}"#).is_err());
        assert!(read(r#"{"key": "colour", "value": "red", "user": 7}"#).is_err());
    }

    #[test]
    fn what_an_editor_adds_is_not_fed() {
        let topic = TopicName::new("orders").unwrap();
        let records = records_of(&topic, b"\xef\xbb\xbfa\r\n \r\n").unwrap();
        assert_eq!(records.len(), 1);
        assert_eq!(records[0].value, Some(Bytes::from("a")));

        assert!(records_of(&topic, b"[\r\n  1\r\n]").is_err());
    }
}
