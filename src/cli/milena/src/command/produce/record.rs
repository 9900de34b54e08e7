//! Turns a line or a file into a record, as the options of `milena produce` say.

use bytes::Bytes;
use milena_client::ProducerRecord;
use milena_runtime::Runtime;
use milena_terminal::Problem;
use milena_text::json::Json;
use milena_types::{PartitionIndex, TopicName};

#[cfg(feature = "registry")]
use super::encode::{Encoder, encoders};
use super::json;
use super::options::Produce;

/// Makes the records of one command.
pub struct Records<'a> {
    produce: &'a Produce,
    topic: TopicName,
    key_encoder: Option<Encoder>,
    value_encoder: Option<Encoder>,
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
        })
    }

    /// The record for a line or file; none for a blank line between lines of JSON.
    pub fn make(&self, item: Vec<u8>) -> Result<Option<ProducerRecord>, Problem> {
        let produce = self.produce;
        let mut record = ProducerRecord::new(self.topic.clone(), Bytes::new());

        if self.skips_blank_lines() && item.trim_ascii().is_empty() {
            return Ok(None);
        }

        if produce.json {
            self.fill_from_json(&item, &mut record)?;
        } else {
            self.fill_from_text(item.into(), &mut record)?;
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

    fn fill_from_text(&self, text: Bytes, record: &mut ProducerRecord) -> Result<(), Problem> {
        let separator = self.produce.key_separator.as_ref();
        let (key, value) = match separator.and_then(|separator| separator.split(&text)) {
            Some((key, value)) => (Some(text.slice_ref(key)), text.slice_ref(value)),
            None => (self.produce.key.clone().map(Bytes::from), text.clone()),
        };
        let is_tombstone = self.produce.tombstones && value.is_empty();

        if let Some(key) = key {
            record.key = Some(of_text(key, self.key_encoder.as_ref()).map_err(in_key)?);
        }
        record.value = if is_tombstone {
            None
        } else {
            Some(of_text(value, self.value_encoder.as_ref())?)
        };
        Ok(())
    }

    fn fill_from_json(&self, text: &[u8], record: &mut ProducerRecord) -> Result<(), Problem> {
        let line = json::parse_line(text)?;
        record.key = of_json(&line.key, self.key_encoder.as_ref()).map_err(in_key)?;
        record.value = of_json(&line.value, self.value_encoder.as_ref())?;
        record.headers = line.headers;
        record.partition = line.partition;
        record.timestamp = line.timestamp;
        Ok(())
    }
}

fn in_key(problem: Problem) -> Problem {
    format!("the key: {problem}")
}

fn of_text(text: Bytes, encoder: Option<&Encoder>) -> Result<Bytes, Problem> {
    let Some(encoder) = encoder else {
        return Ok(text);
    };

    // A file comes as its editor has saved it.
    let text =
        milena_text::encoding::decode(&text).map_err(|_| "it is not UTF-8, so save it as UTF-8")?;
    encoder.encode(&json::parse(text.as_bytes())?)
}

fn of_json(json: &Json, encoder: Option<&Encoder>) -> Result<Option<Bytes>, Problem> {
    match encoder {
        Some(encoder) if *json != Json::Null => encoder.encode(json).map(Some),
        _ => json::bytes_of(json),
    }
}

/// A build without the registry has no encoders.
#[cfg(not(feature = "registry"))]
enum Encoder {}

#[cfg(not(feature = "registry"))]
impl Encoder {
    fn encode(&self, _json: &Json) -> Result<Bytes, Problem> {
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
