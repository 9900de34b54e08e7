//! Produces one record: a new one, or a copy of another with or without changes.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use milena_access::{Need, Operation};
use milena_admin::dead_letters::Letter;
use milena_admin::keys::{self, Located};
use milena_client::registry::{RecordPart, Registry};
use milena_client::{
    Header, ProduceError, Producer, ProducerConfig, ProducerRecord, Record, partition_of_key,
};
use milena_records::{Encoder, from_hex};
use milena_search::{Data, Decoded, Shown};
use milena_types::{Offset, PartitionIndex, Timestamp, TopicName, TopicPartition};
use serde::{Deserialize, Deserializer};

use super::delete::is_of_connect;
use super::report::Report;
use crate::call::Call;
use crate::companions::Companion;
use crate::error::{Error, Result};
use crate::records::{self, Decoder, Outcome, sentence};
use crate::{permissions, secrets};

const TIMEOUT: Duration = Duration::from_secs(5);
const KEY_SEARCH_TIME: Duration = Duration::from_secs(3);
/// High enough that the limit of the topic decides.
const REQUEST_BYTES_MAX: usize = 32 << 20;
/// How much of a text the preview repeats.
const SHOWN_BYTES_MAX: usize = 1024;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Produce {
    name: String,
    partition: Option<i32>,
    #[serde(default, deserialize_with = "given")]
    key: Option<Option<String>>,
    #[serde(default, deserialize_with = "given")]
    value: Option<Option<String>>,
    #[serde(default)]
    headers: Vec<TextHeader>,
    #[serde(default)]
    key_encoding: Encoding,
    #[serde(default)]
    value_encoding: Encoding,
    copy_of: Option<Original>,
}

/// Tells `null` from a field that is left out.
fn given<'de, D: Deserializer<'de>>(
    field: D,
) -> std::result::Result<Option<Option<String>>, D::Error> {
    Option::deserialize(field).map(Some)
}

impl Produce {
    /// A copy keeps the exact bytes of a part that the request says nothing about. Its text might
    /// not tell them.
    fn keeps(&self, part: RecordPart) -> bool {
        let is_left_out = match part {
            RecordPart::Key => self.key.is_none(),
            RecordPart::Value => self.value.is_none(),
        };
        is_left_out && self.copy_of.is_some()
    }

    /// Producers hash keys in different ways, so a copy with the same key stays beside its original.
    fn partition(&self) -> Option<PartitionIndex> {
        let original = self
            .copy_of
            .as_ref()
            .filter(|original| original.name == self.name && self.keeps(RecordPart::Key));
        self.partition
            .or(original.map(|original| original.partition))
            .map(PartitionIndex)
    }
}

/// How the text of a key or value becomes bytes.
#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, rename_all = "lowercase")]
enum Encoding {
    #[default]
    Text,
    Hex,
    /// `name` is an id, a subject, or `SUBJECT@VERSION`.
    Schema {
        name: String,
        message: Option<String>,
    },
}

/// The record that is sent again.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Original {
    name: String,
    partition: i32,
    offset: i64,
    /// The positions of the headers that the copy does not get.
    #[serde(default)]
    without_headers: BTreeSet<usize>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TextHeader {
    name: String,
    value: Option<String>,
}

pub async fn produce(call: &Call<'_>, body: Produce, applies: bool) -> Result<Report> {
    let topic = TopicName::new(&body.name).map_err(Error::invalid)?;
    require_write(call, &topic).await?;

    let info = call.describe_topic(&topic).await?;
    if info.is_internal {
        return Err(Error::invalid(format!("Only brokers write to {topic}.")));
    }
    let mut partition = body.partition();
    if let Some(index) = partition
        && !info.partitions.contains_key(&index)
    {
        return Err(Error::invalid(format!("{topic} has no partition {index}.")));
    }

    let mut report = Report::new(format!("Produce a record to {topic}."));
    let original = match &body.copy_of {
        Some(original) => Some(read_original(call, original, &mut report).await?),
        None => None,
    };
    let record = assemble(
        call,
        &body,
        original.as_ref().map(|(_, record)| record),
        &mut report,
    )
    .await?;

    let is_compacted = keys::is_compacted(call.client(), &topic).await;
    // A value leaves the partition of Java's hash only if a preview has shown that.
    let is_settled = applies && (partition.is_some() || record.value.is_some());
    if let Some(key) = &record.key
        && let Ok(partitions @ 2..) = i32::try_from(info.partitions.len())
        && (is_compacted == Some(true) || record.value.is_none())
        && !is_settled
    {
        let chosen = place_key(call, &topic, partitions, key, partition, &mut report).await?;
        report.pin("partition", chosen.get().into());
        partition = Some(chosen);
    }

    // The preview decodes the bytes again, so it shows what consumers will get.
    let mut decoder = Decoder::of(call)?;
    let target = TopicPartition {
        topic: topic.clone(),
        partition: partition.unwrap_or(PartitionIndex(0)),
    };
    let after = decoder.decode(&target, &record).await;
    let before = match &original {
        Some((partition, record)) => Some(decoder.decode(partition, record).await),
        None => None,
    };
    compare(before.as_ref(), &after, &mut report);

    if original.is_some() && is_compacted != Some(false) {
        report.warn(
            "In a compacted topic, the copy replaces a newer value of its key, or brings a deleted \
             key back.",
        );
    }
    if after.value.is_none() {
        report.warn("The value is null. In a compacted topic, that deletes the key.");
    }
    if lacks_schema(call, &topic, "key", after.key.as_ref()).await {
        report.warn(format!(
            "The keys of {topic} have a schema, but this key is sent without one. It replaces or \
             deletes none of them, and consumers may not be able to read it. Choose the format \
             “JSON with a schema”."
        ));
    }
    if lacks_schema(call, &topic, "value", after.value.as_ref()).await {
        report.warn(format!(
            "{topic} has a schema, but this value is sent without one, so its consumers may not \
             be able to read it. Choose the format “JSON with a schema”."
        ));
    }

    if !applies {
        if let Some(index) = partition {
            report.row("partition", None, Some(index.to_string()));
        }
        return Ok(report);
    }

    let record = ProducerRecord {
        topic,
        partition,
        timestamp: None,
        key: record.key.clone(),
        value: record.value.clone(),
        headers: record.headers.clone(),
    };

    let config = ProducerConfig {
        max_block: TIMEOUT,
        request_timeout: TIMEOUT,
        max_request_bytes: REQUEST_BYTES_MAX,
        delivery_timeout: 2 * TIMEOUT,
        ..ProducerConfig::default()
    };
    let producer = Producer::new(call.client(), config);
    let delivery = producer.send(record).await.map_err(error_of)?;
    let delivered = delivery.await.map_err(error_of)?;

    let index = delivered.partition.partition;
    report.row("partition", None, Some(index.to_string()));
    report.row("offset", None, delivered.offset.map(|it| it.to_string()));
    Ok(report)
}

/// The partition for a record that is to replace or delete `key`: the `given` one, or else one in
/// which the key has a value. Warns of the values that stay.
async fn place_key(
    call: &Call<'_>,
    topic: &TopicName,
    partitions: i32,
    key: &Bytes,
    given: Option<PartitionIndex>,
    report: &mut Report,
) -> Result<PartitionIndex> {
    let mut located = Located::default();
    if permissions::allows(&call.caller, Need::topic(Operation::Read, topic)).await? {
        let _turn = call.context.scans.acquire().await;
        located = keys::locate(
            call.client(),
            topic,
            partitions,
            &[key.clone()].into(),
            KEY_SEARCH_TIME,
        )
        .await;
    }

    let mut holders = located.holders.remove(key).unwrap_or_default();
    let hashed = partition_of_key(key, partitions);
    let holder = holders.get(&hashed).or(holders.first()).copied();
    let chosen = given
        .or(holder.filter(|_| located.is_complete))
        .unwrap_or(hashed);

    holders.remove(&chosen);
    if !holders.is_empty() {
        let others = Vec::from_iter(holders.iter().map(ToString::to_string)).join(", ");
        report.warn(format!("The key keeps its value in other partitions, which need records of their own: {others}."));
    }
    if !located.is_complete {
        report.warn(
            "Not all of the topic could be searched for the key. Producers hash keys in different \
             ways, and a value in another partition stays.",
        );
    } else if holder.is_none() {
        report.warn("This key has no value in the topic now.");
    }
    Ok(chosen)
}

/// A record in one of Connect's topics can create a connector, so it needs what that change needs.
pub async fn require_write(call: &Call<'_>, topic: &TopicName) -> Result<()> {
    if is_of_connect(call, topic.as_str()) {
        call.require_own_rights()?;
    }
    let needs = [Need::topic(Operation::Write, topic)];
    Ok(call.caller.require(&needs).await?)
}

async fn read_original(
    call: &Call<'_>,
    original: &Original,
    report: &mut Report,
) -> Result<(TopicPartition, Record)> {
    let partition = TopicPartition {
        topic: TopicName::new(&original.name).map_err(Error::invalid)?,
        partition: PartitionIndex(original.partition),
    };
    let _turn = call.context.scans.acquire().await;
    let (record, outcome) = records::read(call, &partition, Offset(original.offset)).await?;

    if record
        .value
        .as_ref()
        .is_some_and(|value| value == secrets::WITHHELD)
    {
        return Err(Error::invalid(
            "The console does not copy Connect's own records.",
        ));
    }
    if outcome != Outcome::Committed {
        let warning = "The original is aborted, or may still be. Its copy is committed.";
        report.warnings.push(warning.to_owned());
    }
    if record.key.is_none() && record.value.is_none() && Letter::of(&record).is_some() {
        return Err(Error::invalid(
            "This dead letter has no copy of its record. “Send back” reads the original.",
        ));
    }
    Ok((partition, record))
}

/// The key, the value and the headers that `body` asks for.
async fn assemble(
    call: &Call<'_>,
    body: &Produce,
    original: Option<&Record>,
    report: &mut Report,
) -> Result<Record> {
    let mut headers = Vec::new();
    if let (Some(original), Some(copy_of)) = (original, &body.copy_of) {
        for (position, header) in original.headers.iter().enumerate() {
            // Readers trust an id in a header first, and it describes the bytes of the original.
            let is_kept = match &header.key[..] {
                b"__key_schema_id" => body.keeps(RecordPart::Key),
                b"__value_schema_id" => body.keeps(RecordPart::Value),
                _ => true,
            };
            if is_kept && !copy_of.without_headers.contains(&position) {
                headers.push(header.clone());
            }
        }
    }
    for TextHeader { name, value } in &body.headers {
        headers.push(Header {
            key: name.clone().into(),
            value: value.clone().map(Bytes::from),
        });
    }

    Ok(Record {
        offset: Offset::ZERO,
        timestamp: Timestamp(0),
        key: encode(call, body, RecordPart::Key, original, report).await?,
        value: encode(call, body, RecordPart::Value, original, report).await?,
        headers,
    })
}

async fn encode(
    call: &Call<'_>,
    body: &Produce,
    part: RecordPart,
    original: Option<&Record>,
    report: &mut Report,
) -> Result<Option<Bytes>> {
    let (what, text, encoding, old) = match part {
        RecordPart::Key => (
            "key",
            &body.key,
            &body.key_encoding,
            original.map(|record| &record.key),
        ),
        RecordPart::Value => (
            "value",
            &body.value,
            &body.value_encoding,
            original.map(|record| &record.value),
        ),
    };
    let refusal = |reason: &str| Error::invalid(format!("The {what} cannot be sent: {reason}."));

    if body.keeps(part) {
        return Ok(old.cloned().flatten());
    }

    let bytes = match (encoding, text.as_ref().and_then(Option::as_ref)) {
        (_, None) => return Ok(None),
        (Encoding::Text, Some(text)) => text.clone().into(),
        (Encoding::Hex, Some(text)) => {
            let bytes = from_hex(&String::from_iter(text.split_whitespace()));
            bytes
                .ok_or_else(|| refusal("each byte needs two hexadecimal digits"))?
                .into()
        }
        (Encoding::Schema { name, message }, Some(text)) => {
            let url = Companion::Registry.url(call);
            let url = url.ok_or_else(|| refusal("this console has no Schema Registry"))?;
            let registry = Registry::new(call.client().runtime(), url);

            let encoder = Encoder::fetch(&registry, name, message.as_deref()).await?;
            let mut encoder =
                encoder.ok_or_else(|| refusal("the schema has no such Protobuf message"))?;
            let bytes = encoder
                .encode_text(text)
                .map_err(|reason| refusal(&reason))?;
            report.warnings.extend(encoder.take_warning().map(sentence));
            bytes
        }
    };
    Ok(Some(bytes))
}

/// Adds rows for the key, the value and each header.
fn compare(before: Option<&Decoded>, after: &Decoded, report: &mut Report) {
    let key = ("key", before.map(|before| &before.key), &after.key);
    let value = ("value", before.map(|before| &before.value), &after.value);
    for (name, old, new) in [key, value] {
        // The texts may be cut before their difference.
        let new_bytes = new.as_ref().map(|new| new.bytes);
        let name = match old {
            Some(old) if old.as_ref().map(|old| old.bytes) != new_bytes => {
                format!("{name}, changed")
            }
            _ => name.to_owned(),
        };
        report.row(
            &name,
            old.and_then(Option::as_ref).map(shown),
            new.as_ref().map(shown),
        );
    }

    let mut row = |header: &Header, was_there: bool, is_there: bool| {
        let name = format!("header {:.200}", String::from_utf8_lossy(&header.key));
        let text = header
            .value
            .as_deref()
            .map(|bytes| shown(&Data::plain(bytes)));
        report.row(
            &name,
            text.clone().filter(|_| was_there),
            text.filter(|_| is_there),
        );
    };

    // The headers that were kept come first, in their old order.
    let mut new_headers = after.record.headers.iter().peekable();
    for header in before.iter().flat_map(|before| &before.record.headers) {
        row(header, true, new_headers.next_if_eq(&header).is_some());
    }
    for header in new_headers {
        row(header, false, true);
    }
}

fn shown(data: &Data) -> String {
    let mut text = data
        .text_with_dates()
        .unwrap_or_else(|| data.text().to_owned());
    if text.len() > SHOWN_BYTES_MAX {
        text.truncate(text.floor_char_boundary(SHOWN_BYTES_MAX));
        text += &format!("… ({} bytes)", data.bytes.len());
    }

    match &data.shown {
        Shown::Hex(_) => format!("{text} (hex)"),
        Shown::Schema(decoded) => format!("{text} (schema {})", decoded.schema.to_json()),
        Shown::Text(_) | Shown::Chosen { .. } => text,
    }
}

/// Whether `data` has no schema, although the registry has one for this `part` of the topic.
async fn lacks_schema(
    call: &Call<'_>,
    topic: &TopicName,
    part: &str,
    data: Option<&Data<'_>>,
) -> bool {
    if data.is_none_or(|data| data.with_schema().is_some()) {
        return false;
    }
    let Some(url) = Companion::Registry.url(call) else {
        return false;
    };
    let registry = Registry::new(call.client().runtime(), url);
    registry.versions(&format!("{topic}-{part}")).await.is_ok()
}

fn error_of(error: ProduceError) -> Error {
    match error {
        ProduceError::Refused { .. } | ProduceError::TooLarge { .. } => Error::invalid(error),
        _ => Error::unavailable(error),
    }
}
