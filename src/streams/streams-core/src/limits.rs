//! What a topic accepts. A task checks each record before it reaches a store or a producer, because
//! a broker refuses a whole batch, and with it the transaction.

use std::collections::BTreeMap;

use milena_batch::{BatchBuilder, Compression, HEADER_LEN, Header, ProduceRules};
use milena_types::{Offset, Timestamp, TopicName};

/// Upper bounds for the framing of a record and of a header, as the producer counts them.
const RECORD_OVERHEAD: usize = 21;
const HEADER_OVERHEAD: usize = 10;

/// The limits of the topics that a task writes. A topic without an entry accepts everything.
pub type LimitsByTopic = BTreeMap<TopicName, TopicLimits>;

/// The settings that decide whether a record can be written to a topic. By default there are no
/// limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicLimits {
    /// The topic's `max.message.bytes`, which applies after compression.
    pub max_message_bytes: usize,
    /// The topic's `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// The topic's `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// Whether the topic's `cleanup.policy` includes `compact`, so that every record needs a key.
    pub is_compacted: bool,
    /// The producer's `max.request.size`, which applies before compression.
    pub max_request_bytes: usize,
    /// The producer's `compression.type`.
    pub compression: Compression,
}

impl Default for TopicLimits {
    fn default() -> TopicLimits {
        TopicLimits {
            max_message_bytes: usize::MAX,
            timestamp_before_max_ms: i64::MAX,
            timestamp_after_max_ms: i64::MAX,
            is_compacted: false,
            max_request_bytes: usize::MAX,
            compression: Compression::None,
        }
    }
}

impl TopicLimits {
    /// The limits of a topic with Kafka's default settings.
    pub fn of_default_topic() -> TopicLimits {
        let rules = ProduceRules::defaults(Timestamp(0));
        TopicLimits {
            max_message_bytes: rules.max_message_bytes,
            timestamp_before_max_ms: rules.timestamp_before_max_ms,
            timestamp_after_max_ms: rules.timestamp_after_max_ms,
            ..TopicLimits::default()
        }
    }

    /// Fails with the reason if the topic refuses this record at the time `now`.
    pub fn check(
        &self,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[Header],
        timestamp: i64,
        now: i64,
    ) -> Result<(), String> {
        if self.is_compacted && key.is_none() {
            return Err("its key is null, and the topic is compacted".to_owned());
        }
        self.check_timestamp(timestamp, now)?;
        self.check_size(key, value, headers)
    }

    /// The timestamp that the topic accepts at the time `now` and that is closest to `timestamp`.
    pub fn nearest_timestamp(&self, timestamp: i64, now: i64) -> i64 {
        let earliest = now.saturating_sub(self.timestamp_before_max_ms);
        let latest = now.saturating_add(self.timestamp_after_max_ms);
        timestamp.max(earliest).min(latest)
    }

    pub(crate) fn check_timestamp(&self, timestamp: i64, now: i64) -> Result<(), String> {
        let nearest = self.nearest_timestamp(timestamp, now);
        if timestamp > nearest {
            return Err(format!(
                "its timestamp {timestamp} is more than {} ms in the future \
                 (message.timestamp.after.max.ms)",
                self.timestamp_after_max_ms
            ));
        }

        if timestamp < nearest {
            return Err(format!(
                "its timestamp {timestamp} is more than {} ms in the past \
                 (message.timestamp.before.max.ms)",
                self.timestamp_before_max_ms
            ));
        }

        Ok(())
    }

    pub(crate) fn check_size(
        &self,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[Header],
    ) -> Result<(), String> {
        let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let mut size = RECORD_OVERHEAD + length(key) + length(value);
        for header in headers {
            size += HEADER_OVERHEAD + header.key.len() + length(header.value.as_deref());
        }
        if size > self.max_request_bytes {
            return Err(format!(
                "it has {size} bytes, but max.request.size is {}",
                self.max_request_bytes
            ));
        }

        // Compression can make a record larger, but by far less than half. Only a record near the
        // limit is encoded.
        if HEADER_LEN + size <= self.max_message_bytes / 2 {
            return Ok(());
        }

        let mut batch = BatchBuilder::new(self.compression);
        batch.append(Timestamp(0), key, value, headers);
        let size = batch.build(Offset::ZERO).len();
        if size > self.max_message_bytes {
            return Err(format!(
                "it has {size} bytes, but max.message.bytes is {}",
                self.max_message_bytes
            ));
        }
        Ok(())
    }
}
