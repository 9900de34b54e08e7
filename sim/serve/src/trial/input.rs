//! The records that a program is fed. Each has the same partition, offset and timestamp in every
//! round, so results may depend on them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::UNIX_EPOCH;

use milena_client::{ProducerRecord, partition_of_key};
use milena_records::{Line, Part, parse_json, parse_line};
use milena_text::json::Json;
use milena_types::{PartitionIndex, Timestamp, TopicName, TopicPartition};
use serde_json::json;

use super::TestOptions;
use super::folder::failure;

/// The input is fed in this many parts.
pub(super) const WAVES: usize = 10;
const ADVICE_ON_FIELDS: &str = "put your own fields inside `value`";
const GENERATED_RECORDS: usize = 60;
const GENERATED_KEYS: usize = 6;
const RECORDS_MAX: usize = 100_000;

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
            None if text.contains('.') && Path::new(text).is_file() => {
                return Err(format!("{text} is a file: write TOPIC={text}"));
            }
            None => (text, None),
        };
        TopicName::new(topic).map_err(|error| error.to_string())?;
        Ok(InputOption {
            topic: topic.to_owned(),
            file,
        })
    }
}

#[derive(Default)]
pub(super) struct Input {
    /// In the order in which they are fed.
    pub records: Vec<InputRecord>,
    pub warnings: Vec<String>,
}

pub(super) struct InputRecord {
    /// As it is sent without a schema.
    pub plain: ProducerRecord,
    /// The key and the value that a schema encodes.
    pub parts: [Part<'static>; 2],
    /// Its line in the file, from 1.
    pub line: usize,
    pub wave: usize,
    pub partition: TopicPartition,
    pub offset: i64,
}

impl Input {
    pub fn read(options: &TestOptions) -> Result<Input, String> {
        let mut input = Input::default();
        for (index, option) in options.inputs.iter().enumerate() {
            let topic = &option.topic;
            if options.inputs[..index]
                .iter()
                .any(|other| other.topic == *topic)
            {
                return Err(format!("--input {topic}: it is given twice"));
            }

            let (name, bytes) = match &option.file {
                Some(path) => {
                    let bytes = std::fs::read(path)
                        .map_err(|error| format!("--input {topic}: {}", failure(path, &error)))?;
                    (format!("--input {topic}: {}", path.display()), bytes)
                }
                None => (format!("--input {topic}"), generated().into_bytes()),
            };
            let added = input.add(topic, &name, &bytes, options);
            added.map_err(|why| format!("{name}: {why}"))?;
        }

        input.records.sort_by_key(|record| record.wave);
        Ok(input)
    }

    /// How many records come before `wave`.
    pub fn count_before(&self, wave: usize) -> usize {
        self.records.partition_point(|record| record.wave < wave)
    }

    /// Adds the records of the file `name`.
    fn add(
        &mut self,
        topic: &str,
        name: &str,
        bytes: &[u8],
        options: &TestOptions,
    ) -> Result<(), String> {
        let lines = lines_of(bytes)?;
        let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
        let partitions = i32::from(options.partitions_of(topic));
        let topic = TopicName::new(topic).expect("it was checked");

        let is_ambiguous = |line: &str| {
            !is_envelope(line)
                && matches!(
                    parse_line(line.as_bytes(), ADVICE_ON_FIELDS),
                    Ok(Line::Record(_))
                )
        };
        if let Some((number, _)) = lines.iter().find(|(_, line)| is_ambiguous(line)) {
            self.warnings.push(format!(
                "{name}: line {number} is fed whole; add \"key\": null to feed only its `value`"
            ));
        }

        let mut ends: BTreeMap<PartitionIndex, i64> = BTreeMap::new();
        for (index, &(number, line)) in lines.iter().enumerate() {
            let (mut plain, parts) =
                record_of(&topic, line).map_err(|why| format!("line {number}: {why}"))?;
            for (part, subject) in parts.iter().zip(subjects_of(&topic)) {
                if part.is_decoded
                    && options
                        .schemas
                        .iter()
                        .all(|schema| schema.subject != subject)
                {
                    return Err(format!(
                        "line {number}: it was decoded, so give --schema {subject}=FILE"
                    ));
                }
            }

            let partition = match &plain.key {
                Some(key) => partition_of_key(key, partitions),
                None => PartitionIndex(index as i32 % partitions),
            };
            plain.partition = Some(partition);
            plain
                .timestamp
                .get_or_insert(Timestamp(now_ms - (lines.len() - index) as i64));

            let end = ends.entry(partition).or_default();
            self.records.push(InputRecord {
                plain,
                parts,
                line: number,
                wave: index * WAVES / lines.len(),
                partition: TopicPartition {
                    topic: topic.clone(),
                    partition,
                },
                offset: *end,
            });
            *end += 1;
        }
        Ok(())
    }
}

impl InputRecord {
    /// `orders-0@17`.
    pub fn place(&self) -> String {
        format!("{}@{}", self.partition, self.offset)
    }
}

/// The subjects of the keys and of the values of a topic.
pub(super) fn subjects_of(topic: &TopicName) -> [String; 2] {
    [format!("{topic}-key"), format!("{topic}-value")]
}

/// The lines of a file with their numbers. An editor may have added a byte order mark and blank lines.
fn lines_of(bytes: &[u8]) -> Result<Vec<(usize, &str)>, String> {
    let text = str::from_utf8(bytes).map_err(|_| "it is not UTF-8, so save it as UTF-8")?;
    let text = text.trim_start_matches('\u{feff}');
    if matches!(text.trim().lines().next(), Some("[" | "{")) {
        return Err("each record must be on one line, as `jq -c` prints it".to_owned());
    }

    let mut lines: Vec<_> = (1..).zip(text.lines()).collect();
    lines.retain(|(_, line)| !line.trim().is_empty());
    if !(1..=RECORDS_MAX).contains(&lines.len()) {
        return Err(format!("it must have 1 to {RECORDS_MAX} records"));
    }
    Ok(lines)
}

fn generated() -> String {
    let mut lines = String::new();
    for id in 1..=GENERATED_RECORDS {
        let customer = format!("c{}", id % GENERATED_KEYS);
        let value = json!({ "id": id, "customer": customer, "amount": id * 10 });
        lines += &format!("{}\n", json!({ "key": customer, "value": value }));
    }
    lines
}

/// Whether the line is a whole record. A user's own event may well have a field `value`.
fn is_envelope(line: &str) -> bool {
    let json = parse_json(line.as_bytes()).unwrap_or(Json::Null);
    let has = |name: &str| json.get(name).is_some();
    has("value")
        && ["key", "headers", "value_schema_id", "value_message"]
            .into_iter()
            .any(has)
}

/// A line of `milena produce --json`. Any other line is the value of a record without a key.
fn record_of(
    topic: &TopicName,
    line: &str,
) -> Result<(ProducerRecord, [Part<'static>; 2]), String> {
    let mut record = ProducerRecord::new(topic.clone(), line.to_owned());
    if !is_envelope(line) {
        let value = parse_json(line.as_bytes()).unwrap_or_else(|_| line.into());
        return Ok((record, [Json::Null, value.into_owned()].map(Part::new)));
    }

    let Line::Record(fields) = parse_line(line.as_bytes(), ADVICE_ON_FIELDS)? else {
        unreachable!("the line has a value");
    };

    record.key = fields.key.bytes()?;
    record.value = fields.value.bytes()?;
    record.headers = fields.headers;
    if let Some(time) = fields.timestamp {
        let ms = time.to_string().parse();
        record.timestamp = Some(Timestamp(
            ms.map_err(|_| "`timestamp` must be in milliseconds")?,
        ));
    }

    let parts = [fields.key, fields.value].map(|part| Part {
        json: part.json.into_owned(),
        is_decoded: part.is_decoded,
        schema_id: part.schema_id,
        message: part.message,
    });
    Ok((record, parts))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_a_record_only_with_a_key_or_headers() {
        let topic = TopicName::new("orders").unwrap();
        let read = |line| record_of(&topic, line).map(|(record, _)| (record.key, record.value));

        assert_eq!(
            read(r#"{"value": 1}"#),
            Ok((None, Some(r#"{"value": 1}"#.into())))
        );
        assert_eq!(
            read(r#"{"key": {"hex": "4142"}, "value": null}"#),
            Ok((Some("AB".into()), None))
        );
        assert_eq!(
            read(r#"{"value": [1234567890.123456789012], "headers": {"v": "2"}}"#),
            Ok((None, Some("[1234567890.123456789012]".into())))
        );
        assert!(read(r#"{"key": null, "value": {"hex": "414"}}"#).is_err());
        assert_eq!(
            read(r#"{"key": "colour", "value": "red", "user": 7}"#).unwrap_err(),
            "a record has no field `user`, so put your own fields inside `value`"
        );
    }

    #[test]
    fn what_an_editor_adds_is_not_fed() {
        assert_eq!(lines_of(b"\xef\xbb\xbfa\r\n \r\n"), Ok(vec![(1, "a")]));
        assert!(lines_of(b"[\r\n  1\r\n]").is_err());
    }
}
