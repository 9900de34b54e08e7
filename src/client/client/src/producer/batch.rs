//! A batch of records for one partition, which are sent and retried together.

use std::sync::Arc;

use bytes::Bytes;
use milena_batch::{BatchBuilder, Compression, Header};
use milena_probe::always;
use milena_types::{ErrorCode, Instant, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

/// Upper bounds for the framing in bytes: of a batch header, a record and a record header.
const BATCH_OVERHEAD: usize = 61;
const RECORD_OVERHEAD: usize = 21;
const HEADER_OVERHEAD: usize = 10;

/// The content of a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Payload {
    /// Its timestamp.
    pub timestamp: Timestamp,
    /// Its key.
    pub key: Option<Bytes>,
    /// Its value.
    pub value: Option<Bytes>,
    /// Its headers.
    pub headers: Vec<Header>,
}

impl Payload {
    /// The maximum size in a batch, before compression.
    pub fn size_max(&self) -> usize {
        let len = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);

        let mut size = RECORD_OVERHEAD + len(&self.key) + len(&self.value);
        for header in &self.headers {
            size += HEADER_OVERHEAD + header.key.len() + len(&header.value);
        }
        size
    }
}

/// The producer id, epoch and base sequence of a batch. They never change once an attempt may have
/// been appended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Stamp {
    /// The producer id.
    pub id: ProducerId,
    /// The producer epoch.
    pub epoch: ProducerEpoch,
    /// The sequence number of the first record.
    pub base: Sequence,
}

/// A batch for one partition. The tokens of type `T` identify the callers that wait for its
/// records.
#[derive(Debug)]
pub(super) struct Batch<T> {
    /// The number of its first record. Batches are sent in this order, also after a split.
    pub(super) number: u64,
    pub(super) created: Instant,
    pub(super) records: Arc<Vec<Payload>>,
    /// One per record; empty after the callers were told about a timeout.
    pub(super) tokens: Vec<T>,
    pub(super) bytes: usize,
    pub(super) stamp: Option<Stamp>,
    pub(super) attempts: u32,
    /// When the backoff after the last attempt ends.
    pub(super) not_before: Instant,
    /// Whether an attempt may have been appended.
    pub(super) ambiguous: bool,
    /// The code of the last retriable error from a broker.
    pub(super) refusal: Option<ErrorCode>,
    /// The broker reported a gap before this batch. It waits for a new producer epoch.
    pub(super) held: bool,
}

impl<T> Batch<T> {
    pub(super) fn new(number: u64, created: Instant) -> Batch<T> {
        Batch {
            number,
            created,
            records: Arc::default(),
            tokens: Vec::new(),
            bytes: BATCH_OVERHEAD,
            stamp: None,
            attempts: 0,
            not_before: created,
            ambiguous: false,
            refusal: None,
            held: false,
        }
    }

    pub(super) fn push(&mut self, payload: Payload, token: T) {
        self.bytes += payload.size_max();
        let records = Arc::get_mut(&mut self.records)
            .expect("records are only added to a batch that was never sent");
        records.push(payload);
        self.tokens.push(token);
    }

    pub(super) fn count(&self) -> i32 {
        i32::try_from(self.records.len()).expect("a batch has far fewer than 2^31 records")
    }

    /// Whether records may still be added.
    pub(super) fn is_open(&self) -> bool {
        self.attempts == 0 && self.stamp.is_none() && !self.held
    }

    /// Whether its callers were told about a timeout while it was in flight.
    pub(super) fn is_expired(&self) -> bool {
        self.tokens.is_empty()
    }

    /// Splits a batch that is too large for the broker in two. The halves keep its sequence
    /// numbers.
    pub(super) fn split(mut self) -> [Batch<T>; 2] {
        always!(self.records.len() > 1 && self.tokens.len() == self.records.len());
        let middle = self.records.len() / 2;

        let mut second = self.part(&self.records[middle..]);
        second.number += middle as u64;
        second.tokens = self.tokens.split_off(middle);
        if let Some(stamp) = &mut second.stamp {
            stamp.base = stamp.base.plus(middle as i32);
        }

        let mut first = self.part(&self.records[..middle]);
        first.tokens = self.tokens;
        [first, second]
    }

    /// A batch of `records` without tokens, with the number, stamp and history of this one.
    fn part(&self, records: &[Payload]) -> Batch<T> {
        Batch {
            records: Arc::new(records.to_vec()),
            tokens: Vec::new(),
            bytes: BATCH_OVERHEAD + records.iter().map(Payload::size_max).sum::<usize>(),
            held: false,
            ..*self
        }
    }
}

/// Encodes a batch.
pub(super) fn encode(
    records: &[Payload],
    stamp: Option<Stamp>,
    compression: Compression,
    is_transactional: bool,
) -> Bytes {
    let mut builder = BatchBuilder::new(compression);
    if let Some(stamp) = stamp {
        builder = builder
            .producer(stamp.id, stamp.epoch, stamp.base)
            .transactional(is_transactional);
    }

    for record in records {
        let key = record.key.as_deref();
        let value = record.value.as_deref();
        builder.append(record.timestamp, key, value, &record.headers);
    }

    builder.build(Offset::ZERO)
}
