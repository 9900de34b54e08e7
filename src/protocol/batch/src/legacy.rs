//! Reads messages of formats v0 and v1 from old segments; Milena never creates them. A compressed
//! message is a wrapper whose value contains the messages. In v0 the inner offsets are absolute. In
//! v1 they are relative, and the wrapper has the offset of the last message (KIP-31).

use bytes::{Buf, Bytes};
use milena_probe::always;
use milena_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use crate::crc::crc32_ieee;
use crate::decompress::decompress_lz4_of_v0;
use crate::header::MAGIC_AT;
use crate::{
    Attributes, Batch, BatchError, BatchHeader, Codecs, Compression, HEADER_LEN, Limits, MAGIC,
    PREFIX, Record, TimestampType,
};

/// The size of the fields before the key in a v0 message: CRC, magic and attributes.
const V0_OVERHEAD: usize = 6;
/// The smallest message: these fields and two lengths.
const SIZE_MIN: usize = V0_OVERHEAD + 8;

/// The size of the timestamp, which only format v1 has.
const TIMESTAMP_LEN: usize = 8;

/// The attributes of format v0: the codec.
const V0_ATTRIBUTES: i16 = 0x07;
/// The attributes of format v1: the codec and the timestamp type.
const V1_ATTRIBUTES: i16 = 0x0f;

/// The smallest value of the length field in any format.
pub(crate) const MESSAGE_LEN_MIN: i32 = SIZE_MIN as i32;

/// The smallest batch of any format: a v0 message without key and value.
pub const STORED_LEN_MIN: usize = PREFIX + SIZE_MIN;

const WRONG_OFFSETS: BatchError =
    BatchError::Legacy("the offsets in a wrapper do not lead up to its own offset");

/// Parses the header at the start of `bytes`, for any format. Messages of formats v0 and v1 have no
/// leader epoch, producer or record count. For a wrapper only the last offset is known without
/// decompression, and it is also returned as the first. Fields are not checked against the content.
pub fn parse_stored_header(bytes: &[u8]) -> Result<BatchHeader, BatchError> {
    let Some(0 | 1) = bytes.get(MAGIC_AT) else {
        return BatchHeader::parse(bytes);
    };

    let truncated = BatchError::Truncated {
        have: bytes.len(),
        need: STORED_LEN_MIN,
    };
    let mut fields = bytes.get(..STORED_LEN_MIN).ok_or(truncated)?;
    let offset = fields.get_i64();
    let batch_length = fields.get_i32();
    let crc = fields.get_u32();
    let magic = fields.get_i8();
    let attributes = fields.get_i8();

    let size_min = SIZE_MIN + timestamp_len(magic);
    if batch_length < size_min as i32 {
        return Err(BatchError::Legacy("its size is smaller than its header"));
    }

    if offset < 0 || offset == i64::MAX {
        return Err(BatchError::OffsetRange {
            base: offset,
            delta: 0,
        });
    }

    let timestamp = if magic == 1 {
        Timestamp(fields.get_i64())
    } else {
        Timestamp::NONE
    };
    let known_attributes = if magic == 0 {
        V0_ATTRIBUTES
    } else {
        V1_ATTRIBUTES
    };

    Ok(BatchHeader {
        base_offset: Offset(offset),
        batch_length,
        partition_leader_epoch: LeaderEpoch(-1),
        magic,
        crc,
        attributes: Attributes(i16::from(attributes) & known_attributes),
        last_offset_delta: 0,
        base_timestamp: timestamp,
        max_timestamp: timestamp,
        producer_id: ProducerId::NONE,
        producer_epoch: ProducerEpoch::NONE,
        base_sequence: Sequence::NONE,
        records_count: 1,
    })
}

fn timestamp_len(magic: i8) -> usize {
    if magic == 1 { TIMESTAMP_LEN } else { 0 }
}

/// A batch of any format in a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoredBatch {
    /// A batch of format v2.
    V2(Batch),
    /// A message of format v0 or v1, possibly a wrapper.
    Legacy(LegacyBatch),
}

impl StoredBatch {
    /// Splits the first batch of any format off `bytes`. Returns `None` and leaves `bytes`
    /// unchanged if they end before the batch does. Does not check the CRC.
    pub fn split_first(bytes: &mut Bytes) -> Result<Option<StoredBatch>, BatchError> {
        match bytes.get(MAGIC_AT) {
            None => Ok(None),
            Some(0 | 1) => Ok(LegacyBatch::split_first(bytes)?.map(StoredBatch::Legacy)),
            Some(_) => Ok(Batch::split_first(bytes)?.map(StoredBatch::V2)),
        }
    }

    /// Checks the CRC.
    pub fn check_crc(&self) -> Result<(), BatchError> {
        match self {
            StoredBatch::V2(batch) => batch.check_crc(),
            StoredBatch::Legacy(batch) => batch.check_crc(),
        }
    }

    /// Checks the CRC, and returns the header. Unlike [`parse_stored_header`], it has the first
    /// offset of a wrapper, which is decompressed within `limits` for that.
    pub fn checked_header(&self, limits: &Limits) -> Result<BatchHeader, BatchError> {
        self.check_crc()?;
        match self {
            StoredBatch::V2(batch) => Ok(batch.header),
            StoredBatch::Legacy(batch) => batch.header_from(self.first_offset(limits)?),
        }
    }

    /// Checks the CRC, and returns the batch in format v2. A message or wrapper of an old format
    /// becomes one batch with the same records and codec, as in Kafka's cleaner (KIP-724).
    pub fn into_checked_v2(self, limits: &Limits) -> Result<Batch, BatchError> {
        self.check_crc()?;
        match self {
            StoredBatch::V2(batch) => Ok(batch),
            StoredBatch::Legacy(batch) => batch.to_v2(limits),
        }
    }

    /// The offset of the first record. For a wrapper this decompresses the messages within `limits`
    /// and checks all of them.
    pub fn first_offset(&self, limits: &Limits) -> Result<Offset, BatchError> {
        let batch = match self {
            StoredBatch::V2(batch) => return Ok(batch.header.base_offset),
            StoredBatch::Legacy(batch) => batch,
        };

        let mut first = None;
        for record in batch.records(limits)? {
            first.get_or_insert(record?.offset);
        }
        first.ok_or(BatchError::Legacy("the wrapper is empty"))
    }

    /// The offset of the last record.
    pub fn last_offset(&self) -> Offset {
        match self {
            StoredBatch::V2(batch) => batch.header.last_offset(),
            StoredBatch::Legacy(batch) => batch.offset,
        }
    }
}

/// A message of format v0 or v1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LegacyBatch {
    /// Its offset; for a wrapper, the offset of its last message.
    pub offset: Offset,
    /// The format: 0 or 1.
    pub magic: i8,
    /// Codec and timestamp type. These formats have no other flags.
    pub attributes: Attributes,
    /// Its timestamp; for a wrapper, the largest one or the append time. `NONE` in v0.
    pub timestamp: Timestamp,
    /// The bytes including offset and size.
    pub bytes: Bytes,
}

impl LegacyBatch {
    /// Splits the first message off `bytes`. Returns `None` and leaves `bytes` unchanged if they
    /// end before the message does. Does not check the CRC.
    pub fn split_first(bytes: &mut Bytes) -> Result<Option<LegacyBatch>, BatchError> {
        match bytes.get(MAGIC_AT) {
            None => return Ok(None),
            Some(0 | 1) if bytes.len() < STORED_LEN_MIN => return Ok(None),
            Some(0 | 1) => {}
            Some(magic) => return Err(BatchError::UnknownMagic(*magic as i8)),
        }

        let header = parse_stored_header(bytes)?;
        if bytes.len() < header.total_len() {
            return Ok(None);
        }

        let bytes = bytes.split_to(header.total_len());
        always!(
            bytes.len() >= STORED_LEN_MIN,
            "{}: {} bytes",
            header.base_offset,
            bytes.len()
        );

        Ok(Some(LegacyBatch {
            offset: header.base_offset,
            magic: header.magic,
            attributes: header.attributes,
            timestamp: header.max_timestamp,
            bytes,
        }))
    }

    /// Checks the CRC.
    pub fn check_crc(&self) -> Result<(), BatchError> {
        let stored = (&self.bytes[PREFIX..]).get_u32();
        let computed = crc32_ieee(&self.bytes[MAGIC_AT..]);
        if stored == computed {
            Ok(())
        } else {
            Err(BatchError::LegacyCrc { stored, computed })
        }
    }

    /// The message itself, or all messages of a wrapper, decompressed within `limits`.
    pub fn records(&self, limits: &Limits) -> Result<LegacyRecords, BatchError> {
        let codec = self.attributes.compression()?;
        if codec == Compression::None {
            return Ok(LegacyRecords {
                payload: self.bytes.clone(),
                codec,
                offset_shift: 0,
                wrapper: self.clone(),
                done: false,
            });
        }

        if codec == Compression::Zstd {
            return Err(BatchError::Legacy("these formats do not support zstd"));
        }

        let (_, value) = self.key_and_value()?;
        let value = value.ok_or(BatchError::Legacy("the wrapper has no value"))?;
        let limit = limits.max_decompressed_bytes;
        let payload = match codec {
            // v0 producers computed the checksum of the frame header over the wrong bytes
            // (KAFKA-3160)
            Compression::Lz4 if self.magic == 0 => decompress_lz4_of_v0(&value, limit)?,
            _ => Codecs::new().decompress(codec, value, limits)?,
        };

        let last = last_inner_offset(payload.clone())?;
        let offset_shift = match self.magic {
            0 => 0,
            _ => self.offset.get() - last,
        };

        Ok(LegacyRecords {
            payload,
            codec,
            offset_shift,
            wrapper: self.clone(),
            done: false,
        })
    }

    /// The header, given the offset of the `first` message.
    fn header_from(&self, first: Offset) -> Result<BatchHeader, BatchError> {
        let Ok(last_offset_delta @ 0..) = i32::try_from(self.offset.since(first)) else {
            return Err(WRONG_OFFSETS);
        };

        Ok(BatchHeader {
            base_offset: first,
            last_offset_delta,
            ..parse_stored_header(&self.bytes)?
        })
    }

    fn to_v2(&self, limits: &Limits) -> Result<Batch, BatchError> {
        let records: Vec<Record> = self.records(limits)?.collect::<Result<_, _>>()?;
        let (Some(first), Some(last)) = (records.first(), records.last()) else {
            return Err(BatchError::Legacy("the wrapper is empty"));
        };

        // Compaction leaves gaps in a wrapper, but `retaining` relies on the order.
        let is_ascending = records.is_sorted_by(|earlier, later| earlier.offset < later.offset);
        if !is_ascending || last.offset > self.offset {
            return Err(WRONG_OFFSETS);
        }

        let header = BatchHeader {
            magic: MAGIC,
            ..self.header_from(first.offset)?
        };
        let without_records = Batch::sealed(header, &[]);
        Ok(without_records.retaining(&records, None, limits, &mut Codecs::new()))
    }

    /// The key and the value, as slices of the message.
    fn key_and_value(&self) -> Result<(Option<Bytes>, Option<Bytes>), BatchError> {
        let key_start = PREFIX + V0_OVERHEAD + timestamp_len(self.magic);
        let mut rest = self.bytes.slice(key_start..);
        let key = take_bytes(&mut rest)?;
        let value = take_bytes(&mut rest)?;
        if rest.is_empty() {
            Ok((key, value))
        } else {
            Err(BatchError::Legacy("its fields do not match its size"))
        }
    }
}

/// Reads a length and as many bytes; a negative length is null.
fn take_bytes(rest: &mut Bytes) -> Result<Option<Bytes>, BatchError> {
    const ENDS: BatchError = BatchError::Legacy("it ends too early");

    let length = rest.try_get_i32().map_err(|_| ENDS)?;
    let Ok(length) = usize::try_from(length) else {
        return Ok(None);
    };
    if length > rest.len() {
        return Err(ENDS);
    }
    Ok(Some(rest.split_to(length)))
}

/// Format v2 is known, but not allowed in a wrapper.
fn in_wrapper(error: BatchError) -> BatchError {
    match error {
        BatchError::UnknownMagic(MAGIC) => {
            BatchError::Legacy("a wrapper and its messages have different formats")
        }
        other => other,
    }
}

/// The offset of the last message in a wrapper.
fn last_inner_offset(mut payload: Bytes) -> Result<i64, BatchError> {
    let mut last = None;
    while let Some(inner) = LegacyBatch::split_first(&mut payload).map_err(in_wrapper)? {
        last = Some(inner.offset.get());
    }

    if !payload.is_empty() {
        return Err(BatchError::Legacy("a message in a wrapper is truncated"));
    }
    last.ok_or(BatchError::Legacy("the wrapper is empty"))
}

/// The records of a message or wrapper, in order. The iterator ends after the first error.
#[derive(Debug)]
pub struct LegacyRecords {
    payload: Bytes,
    codec: Compression,
    /// Added to the inner offsets to get offsets of the partition.
    offset_shift: i64,
    wrapper: LegacyBatch,
    done: bool,
}

impl LegacyRecords {
    fn read(&self, inner: &LegacyBatch) -> Result<Record, BatchError> {
        if self.codec != Compression::None {
            if inner.magic != self.wrapper.magic {
                return Err(BatchError::Legacy(
                    "a wrapper and its messages have different formats",
                ));
            }
            if inner.attributes.compression()? != Compression::None {
                return Err(BatchError::Legacy("a wrapper contains another wrapper"));
            }
            inner.check_crc()?;
        }

        let Some(offset @ 0..) = inner.offset.get().checked_add(self.offset_shift) else {
            return Err(BatchError::Legacy("an offset in a wrapper is out of range"));
        };
        let timestamp = match self.wrapper.attributes.timestamp_type() {
            TimestampType::LogAppendTime => self.wrapper.timestamp,
            TimestampType::CreateTime => inner.timestamp,
        };

        let (key, value) = inner.key_and_value()?;
        Ok(Record {
            offset: Offset(offset),
            timestamp,
            key,
            value,
            headers: Vec::new(),
        })
    }
}

impl Iterator for LegacyRecords {
    type Item = Result<Record, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.done {
            return None;
        }

        let record = match LegacyBatch::split_first(&mut self.payload) {
            Ok(None) => return None,
            Ok(Some(inner)) => self.read(&inner),
            Err(error) => Err(error),
        };
        self.done = record.is_err();
        Some(record)
    }
}

const _: () = assert!(MAGIC_AT < HEADER_LEN);
