//! Decodes the records of a batch. Keys, values and headers are slices of the batch or of one
//! decompressed buffer.

use std::ops::Range;

use bytes::Bytes;
use milena_types::{Offset, Timestamp};

use crate::decompress::{DECOMPRESSED_MAX, HEADERS_MAX};
use crate::walk::{ENDS, Fault, InPlace, LONG_NUMBER, OUTSIDE, Source, TOO_MANY_HEADERS, number};
use crate::{Batch, BatchError, Codecs, HEADER_LEN, Limits, TimestampType, varint};

/// The initial capacity for the headers of a record, however many it claims.
const HEADERS_AT_FIRST: usize = 16;

/// A record header. Keys may repeat, and the order is kept (KIP-82).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Header {
    /// The key. Kafka requires UTF-8, which is not checked here.
    pub key: Bytes,
    /// The value; may be null.
    pub value: Option<Bytes>,
}

const _: () = assert!(HEADERS_MAX * size_of::<Header>() <= DECOMPRESSED_MAX);

/// A record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Its offset in the partition.
    pub offset: Offset,
    /// The time when it was created, or appended if the batch uses `LogAppendTime`.
    pub timestamp: Timestamp,
    /// The key.
    pub key: Option<Bytes>,
    /// The value; null is a tombstone in a compacted topic.
    pub value: Option<Bytes>,
    /// The headers, in order.
    pub headers: Vec<Header>,
}

/// A record whose key and value are borrowed. That saves counting references to the batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BorrowedRecord<'a> {
    /// See [`Record::offset`].
    pub offset: Offset,
    /// See [`Record::timestamp`].
    pub timestamp: Timestamp,
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value.
    pub value: Option<&'a [u8]>,
    /// The headers, in order.
    pub headers: Vec<Header>,
}

impl BorrowedRecord<'_> {
    /// Copies the key and the value.
    pub fn into_owned(self) -> Record {
        Record {
            offset: self.offset,
            timestamp: self.timestamp,
            key: self.key.map(Bytes::copy_from_slice),
            value: self.value.map(Bytes::copy_from_slice),
            headers: self.headers,
        }
    }
}

/// A record with the places of its key and value in the payload.
struct Located {
    offset: Offset,
    timestamp: Timestamp,
    key: Option<Range<usize>>,
    value: Option<Range<usize>>,
    headers: Vec<Header>,
}

/// The records of a batch, in order. The iterator ends after the first error.
#[derive(Debug)]
pub struct Records {
    payload: Bytes,
    /// The position and the index of the next record.
    position: usize,
    index: i32,
    batch: crate::BatchHeader,
    /// The maximum number of headers in a record, because two bytes of payload become a whole
    /// [`Header`] in memory.
    headers_max: usize,
    done: bool,
}

impl Batch {
    /// The records, decompressed within `limits` if needed. Keys and values are slices of the batch
    /// or of one decompressed buffer.
    pub fn records(&self, limits: &Limits) -> Result<Records, BatchError> {
        Records::of(self, limits)
    }
}

impl Records {
    pub(crate) fn of(batch: &Batch, limits: &Limits) -> Result<Records, BatchError> {
        Codecs::new().records(batch, limits)
    }

    /// Like [`Iterator::next`], for a caller that keeps neither the key nor the value.
    #[inline]
    pub fn next_borrowed(&mut self) -> Option<Result<BorrowedRecord<'_>, BatchError>> {
        let located = self.next_located()?;
        let payload = &self.payload[..];
        Some(located.map(|record| BorrowedRecord {
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key.map(|key| &payload[key]),
            value: record.value.map(|value| &payload[value]),
            headers: record.headers,
        }))
    }

    #[inline]
    fn next_located(&mut self) -> Option<Result<Located, BatchError>> {
        if self.done {
            return None;
        }
        if self.index >= self.batch.records_count {
            self.done = true;
            let trailing = self.position < self.payload.len();
            return trailing.then_some(Err(BatchError::TrailingBytes(self.batch.records_count)));
        }

        let index = self.index;
        self.index += 1;
        let record = self
            .read()
            .map_err(|reason| BatchError::Record { index, reason });
        self.done = record.is_err();
        Some(record)
    }

    #[inline]
    fn read(&mut self) -> Result<Located, Fault> {
        let mut source = InPlace::new(&self.payload[self.position..]);
        let size = number(&mut source)?;
        let size = usize::try_from(size).map_err(|_| "its size is negative")?;
        let start = self.position + source.position() as usize;
        if size > self.payload.len() - start {
            return Err(ENDS);
        }

        self.position = start + size;
        decode(
            &self.payload,
            start..self.position,
            &self.batch,
            self.headers_max,
        )
    }
}

impl Codecs {
    /// The records of `batch`, decompressed within `limits` if needed.
    pub fn records(&mut self, batch: &Batch, limits: &Limits) -> Result<Records, BatchError> {
        let compression = batch.header.attributes.compression()?;
        let payload = match compression {
            crate::Compression::None => batch.payload(),
            // a batch emptied by compaction has no payload, whatever its codec
            _ if batch.bytes.len() == HEADER_LEN => Bytes::new(),
            _ => self.decompress(compression, batch.payload(), limits)?,
        };

        let headers_max = limits.max_decompressed_bytes / size_of::<Header>();
        Ok(Records {
            payload,
            position: 0,
            index: 0,
            batch: batch.header,
            headers_max,
            done: false,
        })
    }
}

impl Iterator for Records {
    type Item = Result<Record, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        let located = self.next_located()?;
        Some(located.map(|record| Record {
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key.map(|key| self.payload.slice(key)),
            value: record.value.map(|value| self.payload.slice(value)),
            headers: record.headers,
        }))
    }
}

/// Decodes a record. `body` is the place in `payload` of everything after its size.
#[inline]
fn decode(
    payload: &Bytes,
    body: Range<usize>,
    batch: &crate::BatchHeader,
    headers_max: usize,
) -> Result<Located, Fault> {
    let mut fields = Fields {
        start: body.start,
        source: InPlace::new(&payload[body]),
    };

    let _attributes = fields.source.byte().ok_or(ENDS)?;
    let timestamp_delta =
        varint::get_i64(|| fields.source.byte().ok_or(ENDS), &mut 0)?.ok_or(LONG_NUMBER)?;
    let offset_delta = number(&mut fields.source)?;
    let key = fields.bytes()?;
    let value = fields.bytes()?;

    let count = usize::try_from(number(&mut fields.source)?)
        .map_err(|_| "its number of headers is negative")?;
    if count > headers_max {
        return Err(TOO_MANY_HEADERS);
    }

    let mut headers = Vec::with_capacity(count.min(HEADERS_AT_FIRST));
    for _ in 0..count {
        let key = fields.bytes()?.ok_or("a header has no key")?;
        headers.push(Header {
            key: payload.slice(key),
            value: fields.bytes()?.map(|value| payload.slice(value)),
        });
    }

    if !fields.source.at_end() {
        return Err("its fields do not match its size");
    }

    let timestamp = match batch.attributes.timestamp_type() {
        TimestampType::LogAppendTime => batch.max_timestamp,
        // wraps as in Kafka, because a log may contain any delta
        TimestampType::CreateTime => {
            Timestamp(batch.base_timestamp.get().wrapping_add(timestamp_delta))
        }
    };

    if offset_delta < 0 || offset_delta > batch.last_offset_delta {
        return Err(OUTSIDE);
    }

    let offset = batch.base_offset.plus(i64::from(offset_delta));
    Ok(Located {
        offset,
        timestamp,
        key,
        value,
        headers,
    })
}

/// Reads the fields of a record body as places in the payload.
struct Fields<'a> {
    /// Where the body starts in the payload.
    start: usize,
    source: InPlace<'a>,
}

impl Fields<'_> {
    /// Reads a length and as many bytes; any negative length is null.
    #[inline]
    fn bytes(&mut self) -> Result<Option<Range<usize>>, Fault> {
        let Ok(length) = usize::try_from(number(&mut self.source)?) else {
            return Ok(None);
        };
        let start = self.start + self.source.position() as usize;
        self.source.skip(length as u64).ok_or(ENDS)?;
        Ok(Some(start..start + length))
    }
}
