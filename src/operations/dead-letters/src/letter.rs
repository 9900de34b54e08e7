//! What the headers of a dead letter say. Pure.

use milena_client::{Header, Record};
use milena_types::{Offset, PartitionIndex, TopicName};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Writer {
    /// Its letters have the key, the value and the headers of the record (KIP-298).
    Connect,
    /// Its letters have the key and the value, and may lack the headers (KIP-1034).
    Streams,
    /// Its letters lack the headers, and by default the key and the value too (KIP-1191).
    ShareGroup,
}

/// Each writer with the start of its headers' names, and the header that has the reason.
const WRITERS: [(Writer, &str, &str); 3] = [
    (Writer::Connect, "__connect.errors.", "exception.message"),
    (Writer::Streams, "__streams.errors.", "message"),
    (Writer::ShareGroup, "__dlq.errors.", "message"),
];

/// Where a dead letter comes from. Anyone who may write to its topic can have made this up.
pub struct Letter {
    /// The topic of the record. Streams names none for an error that no record has caused.
    pub topic: Option<TopicName>,
    /// Why the record was given up.
    pub reason: Option<String>,
    /// How the names of the writer's headers start.
    pub header_prefix: &'static str,
    pub(crate) position: Option<(PartitionIndex, Offset)>,
    pub(crate) writer: Writer,
    /// The headers that the writer has not added.
    pub(crate) headers: Vec<Header>,
}

impl Letter {
    /// `None` if `record` lacks the headers of a dead letter.
    pub fn of(record: &Record) -> Option<Letter> {
        // A letter can itself be given up. The last headers are then those of the last failure.
        let (writer, prefix, reason) = record.headers.iter().rev().find_map(|header| {
            WRITERS
                .into_iter()
                .find(|(_, prefix, _)| header.key.starts_with(prefix.as_bytes()))
        })?;

        let text = |name: &str| {
            let name = format!("{prefix}{name}");
            let header = record.headers.iter().rfind(|header| header.key == name)?;
            str::from_utf8(header.value.as_deref()?).ok()
        };
        let partition = text("partition").and_then(|digits| digits.parse().ok());
        let offset = text("offset").and_then(|digits| digits.parse().ok());
        let position = match (partition, offset) {
            (Some(partition @ 0..), Some(offset @ 0..)) => {
                Some((PartitionIndex(partition), Offset(offset)))
            }
            _ => None,
        };

        let mut headers = record.headers.clone();
        headers.retain(|header| !header.key.starts_with(prefix.as_bytes()));

        Some(Letter {
            topic: text("topic").and_then(|name| TopicName::new(name).ok()),
            reason: text(reason).map(str::to_owned),
            header_prefix: prefix,
            position,
            writer,
            headers,
        })
    }
}

/// Whether people give this name to a dead-letter topic. It spares reading every topic.
pub fn is_dead_letter_topic(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let words = Vec::from_iter(name.split(['.', '-', '_']));
    words.contains(&"dlq") || words.last() == Some(&"dlt") || words.concat().contains("deadletter")
}
