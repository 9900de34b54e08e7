//! Records as connectors and transforms see them.

use std::sync::Arc;

use crate::Data;

/// A record before it is serialised or after it was parsed.
#[derive(Clone, PartialEq, Debug)]
pub struct Record {
    /// For a source, the topic to write to. For a sink, the topic that was read, unless a transform changed it.
    pub topic: Arc<str>,
    /// `None` lets the producer choose.
    pub partition: Option<i32>,
    /// Milliseconds since 1970. `None` lets the producer choose.
    pub timestamp: Option<i64>,
    /// The key.
    pub key: Data,
    /// The value; null in a tombstone.
    pub value: Data,
    /// The headers. Names may repeat.
    pub headers: Vec<Header>,
}

impl Record {
    /// A record without partition, timestamp and headers.
    pub fn new(topic: impl Into<Arc<str>>, key: Data, value: Data) -> Record {
        Record { topic: topic.into(), partition: None, timestamp: None, key, value, headers: Vec::new() }
    }
}

/// A header of a record.
#[derive(Clone, PartialEq, Debug)]
pub struct Header {
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: Data,
}

/// Where a record was read. Transforms do not change it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Origin {
    /// The topic.
    pub topic: Arc<str>,
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
}

/// A record for a sink.
#[derive(Clone, PartialEq, Debug)]
pub struct SinkRecord {
    /// The record after the transforms.
    pub record: Record,
    /// Where it was read.
    pub origin: Origin,
}
