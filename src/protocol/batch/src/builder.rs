//! Builds batches of format v2 from records. The bytes are identical to those of Kafka's
//! MemoryRecordsBuilder, except for the output of compressors. Offsets are contiguous, and the
//! first record's timestamp is the base timestamp.

use bytes::Bytes;
use milena_probe::always;
use milena_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use crate::compression::Codecs;
use crate::crc::crc32c;
use crate::header::{CRC_AT, CRC_COVERS_FROM, MAGIC};
use crate::{
    Attributes, BatchHeader, Compression, ControlRecordType, HEADER_LEN, Header, PREFIX, Record,
    TimestampType, varint,
};

/// The maximum size of a batch's records before compression. It keeps every length within 31 bits.
const RECORDS_LEN_MAX: usize = 1 << 30;

/// Builds one batch, which needs at least one record.
#[derive(Debug)]
pub struct BatchBuilder {
    compression: Compression,
    attributes: Attributes,
    leader_epoch: LeaderEpoch,
    producer_id: ProducerId,
    producer_epoch: ProducerEpoch,
    base_sequence: Sequence,
    base_timestamp: Timestamp,
    max_timestamp: Timestamp,
    count: i32,
    /// Space for the header, then the records.
    bytes: Vec<u8>,
}

impl BatchBuilder {
    /// An empty batch without a producer, with leader epoch -1 and `CreateTime`.
    pub fn new(compression: Compression) -> BatchBuilder {
        BatchBuilder {
            compression,
            attributes: Attributes::default().with_compression(compression),
            leader_epoch: LeaderEpoch::UNKNOWN,
            producer_id: ProducerId::NONE,
            producer_epoch: ProducerEpoch::NONE,
            base_sequence: Sequence::NONE,
            base_timestamp: Timestamp::NONE,
            max_timestamp: Timestamp::NONE,
            count: 0,
            bytes: vec![0; HEADER_LEN],
        }
    }

    /// Sets the idempotent producer.
    #[must_use]
    pub fn producer(
        mut self,
        id: ProducerId,
        epoch: ProducerEpoch,
        base_sequence: Sequence,
    ) -> Self {
        self.producer_id = id;
        self.producer_epoch = epoch;
        self.base_sequence = base_sequence;
        self
    }

    /// Sets the leader epoch.
    #[must_use]
    pub fn leader_epoch(mut self, epoch: LeaderEpoch) -> Self {
        self.leader_epoch = epoch;
        self
    }

    /// Marks the batch as transactional.
    #[must_use]
    pub fn transactional(mut self, on: bool) -> Self {
        self.attributes = self.attributes.with_transactional(on);
        self
    }

    /// Marks the batch as a control batch.
    #[must_use]
    pub fn control(mut self, on: bool) -> Self {
        self.attributes = self.attributes.with_control(on);
        self
    }

    /// Sets the timestamp type. With `LogAppendTime`, all records have the largest timestamp.
    #[must_use]
    pub fn timestamp_type(mut self, kind: TimestampType) -> Self {
        self.attributes = self.attributes.with_timestamp_type(kind);
        self
    }

    /// The number of records.
    pub fn count(&self) -> i32 {
        self.count
    }

    /// Whether there are no records yet.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The size of the batch before compression, including the header.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Appends a record. The caller must keep `len` below 1 GiB.
    pub fn append(
        &mut self,
        timestamp: Timestamp,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[Header],
    ) -> &mut Self {
        if self.count == 0 {
            self.base_timestamp = timestamp;
        }

        self.max_timestamp = self.max_timestamp.max(timestamp);
        let timestamp_delta = timestamp.get().wrapping_sub(self.base_timestamp.get());
        let fields = Fields {
            timestamp_delta,
            offset_delta: self.count,
            key,
            value,
            headers,
        };
        fields.put(&mut self.bytes);
        self.count += 1;
        self
    }

    /// Appends a control record, and marks the batch as a control batch.
    pub fn append_control(
        &mut self,
        timestamp: Timestamp,
        kind: ControlRecordType,
        value: &[u8],
    ) -> &mut Self {
        self.attributes = self.attributes.with_control(true);
        self.append(timestamp, Some(&kind.key()), Some(value), &[])
    }

    /// Builds the batch, with its first record at `base_offset`.
    pub fn build(self, base_offset: Offset) -> Bytes {
        self.build_with(base_offset, &mut Codecs::new())
    }

    /// Like `build`, but reuses compression contexts.
    pub fn build_with(mut self, base_offset: Offset, codecs: &mut Codecs) -> Bytes {
        always!(self.count > 0, "a batch has at least one record");
        always!(base_offset >= Offset::ZERO, "{base_offset:?}");

        let mut bytes = std::mem::take(&mut self.bytes);
        if self.compression != Compression::None {
            let records = bytes;
            bytes = Vec::with_capacity(HEADER_LEN + records.len() / 2);
            bytes.resize(HEADER_LEN, 0);
            codecs.compress(self.compression, &records[HEADER_LEN..], &mut bytes);
        }

        let mut header = self.header(base_offset, bytes.len());
        bytes[..HEADER_LEN].copy_from_slice(&header.encode());
        header.crc = crc32c(&bytes[CRC_COVERS_FROM..]);
        bytes[CRC_AT..CRC_COVERS_FROM].copy_from_slice(&header.crc.to_be_bytes());
        always!(BatchHeader::parse(&bytes) == Ok(header), "{header:?}");
        Bytes::from(bytes)
    }

    fn header(&self, base_offset: Offset, total_len: usize) -> BatchHeader {
        BatchHeader {
            base_offset,
            batch_length: length(total_len - PREFIX),
            partition_leader_epoch: self.leader_epoch,
            magic: MAGIC,
            crc: 0,
            attributes: self.attributes,
            last_offset_delta: self.count - 1,
            base_timestamp: self.base_timestamp,
            max_timestamp: self.max_timestamp,
            producer_id: self.producer_id,
            producer_epoch: self.producer_epoch,
            base_sequence: self.base_sequence,
            records_count: self.count,
        }
    }
}

/// The fields of a record to encode.
struct Fields<'a> {
    timestamp_delta: i64,
    offset_delta: i32,
    key: Option<&'a [u8]>,
    value: Option<&'a [u8]>,
    headers: &'a [Header],
}

impl Fields<'_> {
    fn put(&self, out: &mut Vec<u8>) {
        const ATTRIBUTES_LEN: usize = 1;
        const SIZE_LEN_MAX: usize = 5;

        let mut size = ATTRIBUTES_LEN
            + varint::len_i64(self.timestamp_delta)
            + varint::len_i32(self.offset_delta)
            + len_of(self.key)
            + len_of(self.value)
            + varint::len_i32(length(self.headers.len()));
        for header in self.headers {
            size += len_of(Some(&header.key)) + len_of(header.value.as_deref());
        }

        always!(
            out.len() + size <= RECORDS_LEN_MAX,
            "a batch of {} + {size} bytes",
            out.len()
        );
        out.reserve(size + SIZE_LEN_MAX);
        varint::put_i32(out, length(size));

        let start = out.len();
        out.push(0); // the attributes, which are unused
        varint::put_i64(out, self.timestamp_delta);
        varint::put_i32(out, self.offset_delta);
        put_bytes(out, self.key);
        put_bytes(out, self.value);
        varint::put_i32(out, length(self.headers.len()));

        for header in self.headers {
            put_bytes(out, Some(&header.key));
            put_bytes(out, header.value.as_deref());
        }

        always!(
            out.len() == start + size,
            "a record of {size} bytes took {}",
            out.len() - start
        );
    }
}

/// Appends `record` to `out`, with deltas relative to its batch.
pub(crate) fn put_record(
    out: &mut Vec<u8>,
    timestamp_delta: i64,
    offset_delta: i32,
    record: &Record,
) {
    let fields = Fields {
        timestamp_delta,
        offset_delta,
        key: record.key.as_deref(),
        value: record.value.as_deref(),
        headers: &record.headers,
    };
    fields.put(out);
}

fn length(count: usize) -> i32 {
    i32::try_from(count).expect("a batch stays below 1 GiB")
}

/// The encoded size of a nullable field, including its length.
fn len_of(field: Option<&[u8]>) -> usize {
    match field {
        None => varint::len_i32(-1),
        Some(bytes) => varint::len_i32(length(bytes.len())) + bytes.len(),
    }
}

fn put_bytes(out: &mut Vec<u8>, field: Option<&[u8]>) {
    match field {
        None => varint::put_i32(out, -1),
        Some(bytes) => {
            varint::put_i32(out, length(bytes.len()));
            out.extend_from_slice(bytes);
        }
    }
}
