//! What the headers of a dead letter say. Pure.

use milena_client::{Header, Record};
use milena_types::{Offset, PartitionIndex, TopicName};

/// A program that writes letters, by the names of its headers.
struct Writer {
    /// How the names of the record's origin start.
    prefix: &'static str,
    /// How the names of all headers start that it adds. Users' own may share `prefix`.
    added: &'static [&'static str],
    /// What stands between that and `topic`, `partition` or `offset`.
    origin: &'static str,
    /// The whole name of the header with the reason.
    reason: &'static str,
    /// Whether partition and offset are big-endian numbers, and not digits.
    has_binary_numbers: bool,
    /// Whether its letters have the key, the value and the headers of the record.
    copies_all: bool,
}

/// KIP-298.
const CONNECT: Writer = Writer {
    prefix: "__connect.errors.",
    added: &["__connect.errors."],
    origin: "",
    reason: "__connect.errors.exception.message",
    has_binary_numbers: false,
    copies_all: true,
};
/// Its letters may lack the headers (KIP-1034).
const STREAMS: Writer = Writer {
    prefix: "__streams.errors.",
    added: &["__streams.errors."],
    reason: "__streams.errors.message",
    copies_all: false,
    ..CONNECT
};
/// Its letters lack the headers, and by default the key and the value too (KIP-1191).
const SHARE_GROUP: Writer = Writer {
    prefix: "__dlq.errors.",
    added: &["__dlq.errors."],
    reason: "__dlq.errors.message",
    ..STREAMS
};
const SPRING: Writer = Writer {
    prefix: "kafka_dlt-",
    added: &["kafka_dlt-"],
    origin: "original-",
    reason: "kafka_dlt-exception-message",
    has_binary_numbers: true,
    copies_all: true,
};
const SPRING_RETRY_TOPICS: Writer = Writer {
    prefix: "kafka_original-",
    added: &[
        "kafka_original-",
        "kafka_exception-",
        "kafka_dlt-",
        "retry_topic-",
    ],
    origin: "",
    reason: "kafka_exception-message",
    ..SPRING
};
const SPRING_CLOUD_STREAM: Writer = Writer {
    prefix: "x-original-",
    added: &[
        "x-original-topic",
        "x-original-partition",
        "x-original-offset",
        "x-original-timestamp",
        "x-exception-fqcn",
        "x-exception-message",
        "x-exception-stacktrace",
    ],
    origin: "",
    reason: "x-exception-message",
    ..SPRING
};
const QUARKUS: Writer = Writer {
    prefix: "dead-letter-",
    added: &[
        "dead-letter-topic",
        "dead-letter-partition",
        "dead-letter-offset",
        "dead-letter-reason",
        "dead-letter-cause",
        "dead-letter-exception-class-name",
    ],
    reason: "dead-letter-reason",
    ..CONNECT
};

const WRITERS: [Writer; 7] = [
    CONNECT,
    STREAMS,
    SHARE_GROUP,
    SPRING,
    SPRING_RETRY_TOPICS,
    SPRING_CLOUD_STREAM,
    QUARKUS,
];

impl Writer {
    /// Kafka reserves names with two underscores. Of others, such as `x-original-host`, the prefix
    /// proves nothing.
    fn is_shown_by(&self, header: &Header) -> bool {
        let Some(rest) = header.key.strip_prefix(self.prefix.as_bytes()) else {
            return false;
        };
        self.prefix.starts_with("__") || rest.strip_prefix(self.origin.as_bytes()) == Some(b"topic")
    }

    fn has_added(&self, header: &Header) -> bool {
        self.added
            .iter()
            .any(|start| header.key.starts_with(start.as_bytes()))
    }

    fn number(&self, bytes: &[u8]) -> Option<i64> {
        // Programs that only borrow Spring's names write digits.
        if !self.has_binary_numbers || bytes.iter().all(u8::is_ascii_digit) {
            return str::from_utf8(bytes).ok()?.parse().ok();
        }
        match bytes.try_into() {
            Ok(four) => Some(i32::from_be_bytes(four).into()),
            Err(_) => bytes.try_into().ok().map(i64::from_be_bytes),
        }
    }
}

/// Where a dead letter comes from. Anyone who may write to its topic can have made this up.
pub struct Letter {
    /// The topic of the record. Streams names none for an error that no record has caused.
    pub topic: Option<TopicName>,
    /// Why the record was given up.
    pub reason: Option<String>,
    /// How the names of all headers start that the writer has added.
    pub added_headers: &'static [&'static str],
    /// How the names of the record's origin start.
    pub header_prefix: &'static str,
    /// Where the record was in its topic.
    pub position: Option<(PartitionIndex, Offset)>,
    /// Whether it has the key, the value and the headers of the record.
    pub(crate) is_whole: bool,
    /// The headers that the writer has not added.
    pub(crate) headers: Vec<Header>,
}

impl Letter {
    /// `None` if `record` lacks the headers of a dead letter.
    pub fn of(record: &Record) -> Option<Letter> {
        // A letter can itself be given up. The last headers are then those of the last failure.
        let writer = record
            .headers
            .iter()
            .rev()
            .find_map(|header| WRITERS.iter().find(|writer| writer.is_shown_by(header)))?;
        let prefix = writer.prefix;

        let value = |name: &str| {
            let header = record.headers.iter().rfind(|header| header.key == name)?;
            header.value.as_deref()
        };
        let origin = |what: &str| value(&format!("{prefix}{}{what}", writer.origin));
        let partition =
            origin("partition").and_then(|bytes| i32::try_from(writer.number(bytes)?).ok());
        let offset = origin("offset").and_then(|bytes| writer.number(bytes));
        let position = match (partition, offset) {
            (Some(partition @ 0..), Some(offset @ 0..)) => {
                Some((PartitionIndex(partition), Offset(offset)))
            }
            _ => None,
        };

        let mut headers = record.headers.clone();
        headers.retain(|header| !writer.has_added(header));

        // Only Connect is known to write no letters of headers alone.
        let has_content =
            record.key.is_some() || record.value.is_some() || prefix == CONNECT.prefix;

        Some(Letter {
            topic: origin("topic").and_then(|name| TopicName::new(str::from_utf8(name).ok()?).ok()),
            reason: value(writer.reason).map(|text| String::from_utf8_lossy(text).into_owned()),
            header_prefix: prefix,
            position,
            is_whole: writer.copies_all && has_content,
            added_headers: writer.added,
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
