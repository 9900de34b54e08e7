//! The errors for invalid batches, with the Kafka error code for each.

use milena_probe::always;
use milena_types::ErrorCode;

use crate::Compression;

/// Why bytes are not a valid batch, or must not be appended or read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// There are fewer bytes than the header, or the length in the header, requires.
    #[error("a record batch is truncated: it has {have} of {need} bytes")]
    Truncated {
        /// The available bytes.
        have: usize,
        /// The required bytes.
        need: usize,
    },
    /// The length field is smaller than the rest of a header, or larger than any batch.
    #[error("a record batch has the invalid length {0}")]
    Length(i32),
    /// The magic byte is unknown.
    #[error("magic byte {0} is not a known record format")]
    UnknownMagic(i8),
    /// The message has format v0 or v1.
    #[error("magic byte {0}: message formats before v2 are not accepted since Kafka 4.0 (KIP-724)")]
    OldMagic(i8),
    /// The CRC does not match.
    #[error(
        "record batch is corrupt: the stored CRC-32C is {stored:#010x}, the computed one \
         {computed:#010x}"
    )]
    Crc {
        /// The CRC in the header.
        stored: u32,
        /// The computed CRC.
        computed: u32,
    },
    /// The CRC of a message of format v0 or v1 does not match.
    #[error(
        "message is corrupt: the stored CRC-32 is {stored:#010x}, the computed one {computed:#010x}"
    )]
    LegacyCrc {
        /// The CRC in the message.
        stored: u32,
        /// The computed CRC.
        computed: u32,
    },
    /// A message of format v0 or v1 is malformed.
    #[error("a message of format v0 or v1 is malformed: {0}")]
    Legacy(&'static str),
    /// The offsets of the batch are out of range.
    #[error("base offset {base} and last offset delta {delta} are out of range")]
    OffsetRange {
        /// The base offset in the header.
        base: i64,
        /// The last offset delta in the header.
        delta: i32,
    },
    /// A produce request has no complete batch for a partition.
    #[error("a produce request must have one record batch per partition, and this one has none")]
    NoBatch,
    /// A produce request has several batches for one partition.
    #[error("a produce request must have exactly one record batch per partition")]
    MoreThanOneBatch,
    /// A client set a base offset.
    #[error("the base offset of a produced batch should be 0, but it is {0}")]
    BaseOffset(i64),
    /// The batch is larger than the topic's `max.message.bytes`.
    #[error("the record batch has {size} bytes, more than the {max} that max.message.bytes allows")]
    TooLarge {
        /// The size of the batch, including the header.
        size: usize,
        /// The limit.
        max: usize,
    },
    /// The compression id is unknown.
    #[error("compression type {0} does not exist")]
    UnknownCompression(u8),
    /// zstd was used with a version of Produce or Fetch that does not support it (KIP-110).
    #[error("zstd needs Produce version 7 or newer")]
    ZstdTooEarly,
    /// The record count does not match the offsets, or is not positive.
    #[error("the batch claims {count} records, but its offsets go from 0 to {last_offset_delta}")]
    Count {
        /// The record count in the header.
        count: i32,
        /// The last offset delta in the header.
        last_offset_delta: i32,
    },
    /// A client sent a control batch.
    #[error("clients are not allowed to write control records")]
    ControlFromClient,
    /// Producer id, epoch and sequence contradict each other.
    #[error("producer id {producer_id} with epoch {epoch} and sequence {sequence}: {reason}")]
    Producer {
        /// The producer id.
        producer_id: i64,
        /// The producer epoch.
        epoch: i16,
        /// The base sequence.
        sequence: i32,
        /// What is wrong.
        reason: &'static str,
    },
    /// A record is malformed.
    #[error("record {index} of the batch is malformed: {reason}")]
    Record {
        /// Its index in the batch.
        index: i32,
        /// What is wrong.
        reason: &'static str,
    },
    /// There are bytes after the last record.
    #[error("the batch has bytes after its {0} records")]
    TrailingBytes(i32),
    /// The topic rejects some of the records. The batch itself is valid.
    #[error("{0}")]
    Records(RefusedRecords),
    /// A client set the timestamp type LogAppendTime. No check returns this; it stays for programs
    /// that match it.
    #[error("producers must not set the timestamp type to LogAppendTime")]
    TimestampType,
    /// The payload cannot be decompressed.
    #[error("the {codec} payload cannot be decompressed: {reason}")]
    Decompress {
        /// The codec.
        codec: Compression,
        /// The error of the codec.
        reason: String,
    },
    /// Milena can decompress the payload, but some other clients cannot.
    #[error("some clients cannot read the {codec} payload: {reason}")]
    OddPayload {
        /// The codec.
        codec: Compression,
        /// What is unusual.
        reason: &'static str,
    },
    /// The decompressed payload exceeds the limit.
    #[error("the batch expands to more than {0} bytes (max.decompressed.message.bytes)")]
    DecompressedTooLarge(usize),
    /// A control record has an invalid key or value.
    #[error("control record is malformed: {0}")]
    Control(&'static str),
}

impl BatchError {
    /// Whether the format of the request is wrong, which is checked before the log is accessed.
    pub fn is_format_error(&self) -> bool {
        matches!(
            self,
            BatchError::NoBatch
                | BatchError::OldMagic(_)
                | BatchError::ZstdTooEarly
                | BatchError::MoreThanOneBatch
        )
    }

    /// The error code that Kafka answers.
    pub fn code(&self) -> ErrorCode {
        match self {
            BatchError::Truncated { .. }
            | BatchError::Length(_)
            | BatchError::UnknownMagic(_)
            | BatchError::LegacyCrc { .. }
            | BatchError::Legacy(_)
            | BatchError::Crc { .. } => ErrorCode::CorruptMessage,
            BatchError::TooLarge { .. } => ErrorCode::MessageTooLarge,
            BatchError::UnknownCompression(_) | BatchError::ZstdTooEarly => {
                ErrorCode::UnsupportedCompressionType
            }
            BatchError::Records(refused) => refused.code(),
            BatchError::TimestampType => ErrorCode::InvalidTimestamp,
            BatchError::OldMagic(_)
            | BatchError::OffsetRange { .. }
            | BatchError::NoBatch
            | BatchError::MoreThanOneBatch
            | BatchError::BaseOffset(_)
            | BatchError::Count { .. }
            | BatchError::ControlFromClient
            | BatchError::Producer { .. }
            | BatchError::Record { .. }
            | BatchError::TrailingBytes(_)
            | BatchError::Decompress { .. }
            | BatchError::OddPayload { .. }
            | BatchError::DecompressedTooLarge(_)
            | BatchError::Control(_) => ErrorCode::InvalidRecord,
        }
    }

    /// The rejected records for `record_errors` of a Produce response (KIP-467). Empty if the batch
    /// as a whole was rejected.
    pub fn record_faults(&self) -> &[RecordFault] {
        match self {
            BatchError::Records(refused) => &refused.faults,
            _ => &[],
        }
    }
}

/// The maximum number of rejected records that are listed. The response only says that there are
/// more.
pub const RECORD_FAULTS_MAX: usize = 100;

/// A rejected record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordFault {
    /// Its index in the batch.
    pub index: i32,
    /// The reason.
    pub reason: RecordReason,
}

/// Why a topic rejects a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordReason {
    /// The topic is compacted, and the record has no key.
    #[error("it has no key, and the topic is compacted")]
    NoKey,
    /// The timestamp is too far from the broker's clock (KIP-937).
    #[error("its timestamp {timestamp} is out of range: it should be within [{min}, {max}]")]
    Timestamp {
        /// The timestamp.
        timestamp: i64,
        /// The earliest accepted timestamp.
        min: i64,
        /// The latest accepted timestamp.
        max: i64,
    },
    /// The record has the timestamp type LogAppendTime.
    #[error("producers must not set the timestamp type to LogAppendTime")]
    AppendTime,
}

/// The rejected records of a batch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RefusedRecords {
    /// The first rejected records, at most [`RECORD_FAULTS_MAX`].
    pub faults: Vec<RecordFault>,
    /// The number of all rejected records.
    pub count: u32,
    has_timestamp: bool,
}

impl RefusedRecords {
    /// Adds a rejected record.
    pub(crate) fn note(&mut self, index: i32, reason: RecordReason) {
        self.count += 1;
        self.has_timestamp |= reason != RecordReason::NoKey;
        if self.faults.len() < RECORD_FAULTS_MAX {
            self.faults.push(RecordFault { index, reason });
        }
        always!(self.faults.len() <= self.count as usize);
    }

    /// A single invalid timestamp decides the code for the whole batch.
    fn code(&self) -> ErrorCode {
        if self.has_timestamp {
            ErrorCode::InvalidTimestamp
        } else {
            ErrorCode::InvalidRecord
        }
    }
}

impl std::fmt::Display for RefusedRecords {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let count = self.count;
        let verb = if count == 1 { "is" } else { "are" };
        write!(f, "{count} of the batch's records {verb} refused")?;

        match self.faults.first() {
            Some(RecordFault { index, reason }) => write!(f, ", first record {index}: {reason}"),
            None => Ok(()),
        }
    }
}
