//! The description of a store, and the translation between its entries and Kafka Streams' changelog
//! records.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use milena_batch::{Header, Record};
use milena_types::TopicName;

use super::raw::Store;
use super::segments::{KEY_AT, Segments, SlotKind};
use crate::data::Datum;
use crate::error::{ErrorKind, Fault, StoreError};
use crate::fields::Fields;
use crate::serdes::Codec;
use crate::window::WindowedKeys;

/// The header that marks the format of the records of a suppression buffer.
const BUFFER_VERSION: Header = Header {
    key: Bytes::from_static(b"v"),
    value: Some(Bytes::from_static(&[3])),
};

/// The topic from which a store is restored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changelog {
    /// Its name.
    pub topic: TopicName,
    /// Its settings. Empty for a global table, whose topic the user creates.
    pub configs: BTreeMap<String, String>,
}

/// A record for a changelog topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangelogRecord {
    /// The key.
    pub key: Bytes,
    /// The value; `None` for a tombstone.
    pub value: Option<Bytes>,
    /// `None` if the entry has no time of its own, so that the record should get the current stream
    /// time.
    pub timestamp: Option<i64>,
    /// The headers.
    pub headers: Vec<Header>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Layout {
    KeyValue,
    /// Keys and values that only one operator can read.
    Internal,
    /// A suppression buffer.
    Buffer,
    Segmented(Segments),
}

/// A state store of a topology.
#[derive(Clone)]
pub struct StoreSpec {
    /// Its name, unique in the topology.
    pub name: String,
    /// Its changelog topic, if it has one. For a global table, the topic that fills it.
    pub changelog: Option<Changelog>,
    /// Whether each instance has one store for all partitions, which tasks only read.
    pub global: bool,
    pub(crate) layout: Layout,
    /// Values begin with their timestamp, which the changelog has as the timestamp of the record.
    pub(crate) timestamped: bool,
    /// For window and session stores, the serde of the key without its window.
    pub(crate) keys: Codec,
    pub(crate) values: Codec,
    pub(crate) windowed: Option<WindowedKeys>,
    /// The topic that serdes are told.
    pub(crate) topic: String,
    /// A table that nothing reads needs no store.
    pub(crate) used: bool,
    /// If updates may wait in the cache: the node whose children get them at a flush.
    pub(crate) cached_for: Option<usize>,
    /// An operator downstream needs the values that updates replace.
    pub(crate) send_old: bool,
    /// The number of operators that write to it and have a stream time of their own.
    pub(crate) clocks: usize,
}

impl fmt::Debug for StoreSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut spec = f.debug_struct("StoreSpec");
        spec.field("name", &self.name)
            .field("changelog", &self.changelog)
            .finish_non_exhaustive()
    }
}

impl StoreSpec {
    /// The changelog record for a [`Store::put`]. `None` if the entry belongs to an index, which
    /// `restore` rebuilds.
    pub fn to_changelog(&self, key: &Bytes, value: Option<&Bytes>) -> Option<ChangelogRecord> {
        let mut record = ChangelogRecord {
            key: key.clone(),
            value: value.cloned(),
            timestamp: None,
            headers: Vec::new(),
        };

        match self.layout {
            Layout::Segmented(segments) => {
                let (_, slot) = segments.split_entry(key)?;
                record.key = key.slice(KEY_AT..);
                record.timestamp = (segments.kind == SlotKind::Record).then_some(slot.time);
            }
            Layout::Buffer if value.is_some() => record.headers.push(BUFFER_VERSION),
            Layout::Buffer | Layout::KeyValue | Layout::Internal => {}
        }

        if self.timestamped
            && let Some(value) = value
        {
            record.timestamp = Some(Fields(value).long()?);
            record.value = Some(value.slice(8..));
        }

        Some(record)
    }

    /// Applies a record of the changelog topic to `store`, which it does not read. A record without
    /// a key changes nothing.
    ///
    /// Fails, without a change, if the record is not in the format of this store. For a global
    /// table, that includes a key or value that its serdes cannot parse.
    pub fn restore(&self, record: &Record, store: &mut dyn Store) -> Result<(), StoreError> {
        let Some(key) = &record.key else {
            return Ok(());
        };

        // Users write the topic of a global table, so its records may not parse.
        if self.global {
            self.keys.parse(&self.topic, "key", Some(key))?;
            self.values
                .parse(&self.topic, "value", record.value.as_deref())?;
        }

        let stamped = match &record.value {
            Some(value) if self.timestamped => {
                let timestamp = record.timestamp.get().to_be_bytes();
                Some([&timestamp[..], value].concat())
            }
            _ => None,
        };
        let value = stamped.as_deref().or(record.value.as_deref());

        match self.layout {
            Layout::Segmented(segments) => {
                let (key, slot) = segments
                    .split(key)
                    .ok_or_else(|| self.damaged("a key has no window"))?;
                store.put(&segments.entry(key, slot), value);
                if segments.indexed {
                    // The index has an empty value for each entry, and loses it with the entry.
                    store.put(&segments.index(key, slot), value.map(|_| &[][..]));
                }

                if value.is_some() {
                    store.expire(segments.first_live(slot.time));
                }
            }
            Layout::Buffer if value.is_some() && !record.headers.contains(&BUFFER_VERSION) => {
                let fault = self.damaged("a record is not in version 3 of the format of buffers");
                return Err(fault.into());
            }
            Layout::Buffer | Layout::KeyValue | Layout::Internal => store.put(key, value),
        }

        Ok(())
    }

    pub(crate) fn segments(&self) -> Option<&Segments> {
        match &self.layout {
            Layout::Segmented(segments) => Some(segments),
            _ => None,
        }
    }

    pub(crate) fn damaged(&self, why: impl fmt::Display) -> Fault {
        Fault::new(
            ErrorKind::Store,
            format_args!("the store {} cannot be read: {why}", self.name),
        )
    }

    /// Parses bytes that were written to this store with `codec`.
    pub(crate) fn decode(&self, codec: &Codec, bytes: &[u8]) -> Result<Datum, Fault> {
        codec
            .decode(&self.topic, bytes)
            .map_err(|error| self.damaged(error))
    }

    /// The value of an entry, and its timestamp or -1.
    pub(crate) fn value(&self, raw: &[u8]) -> Result<(Datum, i64), Fault> {
        let mut fields = Fields(raw);
        let timestamp = if self.timestamped {
            fields
                .long()
                .ok_or_else(|| self.damaged("a value has no timestamp"))?
        } else {
            -1
        };
        Ok((self.decode(&self.values, fields.0)?, timestamp))
    }

    /// The key of an entry, with its window if it has one.
    pub(crate) fn key(&self, raw: &[u8]) -> Result<Datum, Fault> {
        let (Some(segments), Some(windowed)) = (self.segments(), self.windowed) else {
            return self.decode(&self.keys, raw);
        };

        let (key, slot) = segments
            .split_entry(raw)
            .ok_or_else(|| self.damaged("a key has no window"))?;
        let key = self.decode(&self.keys, key)?;
        Ok((windowed.wrap)(key, segments.window(slot)))
    }
}
