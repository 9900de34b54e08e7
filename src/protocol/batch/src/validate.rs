//! The checks of a leader before it appends a client's batch. They follow Kafka's ProduceRequest,
//! UnifiedLog and LogValidator for Produce version 3 and newer, in the same order, so that a batch
//! with two errors gets the same error code. Partition state and producer history are checked
//! elsewhere.
//!
//! Milena is stricter in some points, so that the log never contains batches that are ambiguous or
//! that some clients cannot read:
//! - Transactional batches need a producer id, and idempotent ones an epoch.
//! - The sizes of compressed records must match their fields.
//! - Lengths below -1, numbers with too many bits, and payloads with data after the codec's output
//!   are rejected. Java accepts them, but other clients stop there or silently lose records.
//!
//! These checks run last, so that a batch that Kafka rejects too gets Kafka's error. The
//! decompression limit applies to all records of a batch together.

use bytes::Bytes;
use milena_probe::{always, sometimes};
use milena_types::Timestamp;

use crate::compression::Codecs;
use crate::decompress::{DECOMPRESSED_MAX, Stream, WINDOW};
use crate::header::CRC_COVERS_FROM;
use crate::recompress::{StoredAs, recompress};
use crate::renumber::renumber;
use crate::walk::{InPlace, Skimmed, Source, Streamed, Strictness, skim};
use crate::{
    Attributes, Batch, BatchError, BatchHeader, Compression, HEADER_LEN, MAGIC, PREFIX,
    RecordReason, RefusedRecords, TimestampType, next_frame,
};

/// The rules for a produced batch, from the topic, the broker and the request version.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProduceRules {
    /// The topic's `max.message.bytes`: the largest batch, including the header.
    pub max_message_bytes: usize,
    /// The maximum decompressed size of a batch's records: the topic's
    /// `max.decompressed.message.bytes`, at most [`DECOMPRESSED_MAX`].
    pub max_decompressed_bytes: usize,
    /// The topic's `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// The topic's `message.timestamp.before.max.ms`: how far timestamps may lie in the past.
    pub timestamp_before_max_ms: i64,
    /// The topic's `message.timestamp.after.max.ms`: how far timestamps may lie in the future.
    pub timestamp_after_max_ms: i64,
    /// Whether `cleanup.policy` includes `compact`, so that every record needs a key.
    pub compacted: bool,
    /// Whether zstd is allowed: Produce version 7 or newer (KIP-110).
    pub allow_zstd: bool,
    /// The topic's `compression.type` and level. `None` stands for `producer`: batches keep their
    /// codec.
    pub stored_as: Option<StoredAs>,
    /// The current time of the broker.
    pub now: Timestamp,
}

impl ProduceRules {
    /// Kafka's default topic settings, at `now`.
    pub fn defaults(now: Timestamp) -> ProduceRules {
        ProduceRules {
            max_message_bytes: 1_048_588,
            max_decompressed_bytes: DECOMPRESSED_MAX,
            timestamp_type: TimestampType::CreateTime,
            timestamp_before_max_ms: i64::MAX,
            timestamp_after_max_ms: 3_600_000,
            compacted: false,
            allow_zstd: true,
            stored_as: None,
            now,
        }
    }
}

/// Validates batches and reuses its buffers.
#[derive(Default, Debug)]
pub struct Validator {
    codecs: Codecs,
    window: Vec<u8>,
    inflated: u64,
}

impl Validator {
    /// Creates a validator. It allocates memory for the first compressed batch: 64 KiB, and
    /// contexts of at most 4 MiB each for reading and writing. During validation the codec needs
    /// more: for zstd the filled part of its window, 2 MiB at zstd's default level and at most 128
    /// MiB; for LZ4 a block of at most 4 MiB; for snappy a chunk. Raw snappy is a single chunk: up
    /// to 22 times the compressed size, but at most the decompression limit.
    pub fn new() -> Validator {
        Validator::default()
    }

    /// Checks whether `records`, the part of a produce request for one partition, may be appended.
    /// Returns the single batch that it contains. The batch is copied with a new header only if the
    /// topic uses append times or the largest timestamp is wrong, and compressed again only if the
    /// topic uses another codec or the offset deltas are wrong. As in Kafka, an incomplete batch
    /// after it is dropped.
    pub fn validate(
        &mut self,
        records: Bytes,
        rules: &ProduceRules,
    ) -> Result<Vec<Batch>, BatchError> {
        always!(
            rules.max_decompressed_bytes <= DECOMPRESSED_MAX,
            "{rules:?}"
        );
        self.inflated = 0;

        let bytes = single_batch(records, rules)?;
        let (batch, compression) = check_size_and_crc(bytes, rules)?;
        check_header(&batch.header)?;
        let Checked {
            max_timestamp,
            oddity,
            is_misnumbered,
        } = self.check_records(&batch, compression, rules)?;
        check_producer(&batch.header)?;
        if let Some(oddity) = oddity {
            return Err(oddity);
        }

        let max_timestamp = match rules.timestamp_type {
            TimestampType::CreateTime => max_timestamp,
            TimestampType::LogAppendTime => rules.now,
        };

        let (batch, size) = match compression {
            _ if is_misnumbered => {
                let renumbered = renumber(&mut self.codecs, &batch);
                self.codecs.settle();
                renumbered?
            }
            Compression::None => {
                let size = batch.payload().len() as u64;
                (batch, size)
            }
            _ => (batch, self.inflated),
        };

        let batch = match rules.stored_as {
            Some(target) if target.codec != compression => {
                sometimes!("a batch is stored in another codec than it was sent in");
                let max = rules.max_message_bytes;
                let stored =
                    recompress(&mut self.codecs, &mut self.window, batch, target, size, max);
                self.codecs.settle();
                stored?
            }
            _ => batch,
        };
        check_size(&batch.bytes, rules)?;

        let batch = batch.stamped(rules.timestamp_type, max_timestamp);
        always!(batch.header.records_count == batch.header.last_offset_delta + 1);
        Ok(vec![batch])
    }

    /// Checks the records. Returns their largest timestamp and the first deviation that Kafka would
    /// accept.
    fn check_records(
        &mut self,
        batch: &Batch,
        compression: Compression,
        rules: &ProduceRules,
    ) -> Result<Checked, BatchError> {
        let payload = &batch.bytes[HEADER_LEN..];
        let limit = rules.max_decompressed_bytes;
        let is_recompressed = rules
            .stored_as
            .is_some_and(|target| target.codec != compression);

        if compression == Compression::None {
            let mut source = InPlace::new(payload);
            let checked = check_each(&mut source, Strictness::ExactSizes, &batch.header, rules)?;
            if is_recompressed && payload.len() > limit {
                return Err(BatchError::DecompressedTooLarge(limit));
            }
            return Ok(checked);
        }

        let strictness = if is_recompressed {
            Strictness::ExactSizes
        } else {
            Strictness::IgnoreSizes
        };
        sometimes!("a compressed batch is validated");

        let stream = Stream::open(&mut self.codecs.reading, compression, payload, limit)?;
        self.window.resize(WINDOW, 0);
        let mut source = Streamed::new(stream, compression, &mut self.window, limit);
        let mut checked = check_each(&mut source, strictness, &batch.header, rules);
        if let Ok(checked) = &mut checked
            && checked.oddity.is_none()
        {
            checked.oddity = source.oddity();
        }

        self.inflated = source.inflated();
        drop(source);
        self.codecs.settle();
        checked
    }

    /// How many bytes the last validation decompressed, in steps of 64 KiB if it failed. This
    /// measures the cost, whatever the result.
    pub fn inflated(&self) -> u64 {
        self.inflated
    }
}

/// Like [`Validator::validate`], with a temporary validator.
pub fn validate_produce(records: Bytes, rules: &ProduceRules) -> Result<Vec<Batch>, BatchError> {
    Validator::new().validate(records, rules)
}

/// The checks that need no access to the log: `records` must be one batch with a format and codec
/// that the request version allows.
pub fn check_form(records: Bytes, rules: &ProduceRules) -> Result<(), BatchError> {
    single_batch(records, rules).map(drop)
}

/// The single batch of format v2 that a request contains per partition since Produce version 3
/// (KIP-98).
fn single_batch(mut records: Bytes, rules: &ProduceRules) -> Result<Bytes, BatchError> {
    let frame = next_frame(&records)?.ok_or(BatchError::NoBatch)?;
    if frame.magic != MAGIC {
        return Err(BatchError::OldMagic(frame.magic));
    }

    let batch = records.split_to(frame.len);
    let attributes = match batch.get(CRC_COVERS_FROM..) {
        Some(&[high, low, ..]) => Attributes(i16::from_be_bytes([high, low])),
        _ => Attributes::default(),
    };
    if !rules.allow_zstd && attributes.compression() == Ok(Compression::Zstd) {
        return Err(BatchError::ZstdTooEarly);
    }

    match next_frame(&records)? {
        None => Ok(batch),
        Some(_) => Err(BatchError::MoreThanOneBatch),
    }
}

/// Checks base offset, size, CRC and codec, before any other field of the header is used.
fn check_size_and_crc(
    bytes: Bytes,
    rules: &ProduceRules,
) -> Result<(Batch, Compression), BatchError> {
    let base = bytes
        .first_chunk::<8>()
        .map_or(0, |base| i64::from_be_bytes(*base));
    if base != 0 {
        return Err(BatchError::BaseOffset(base));
    }

    check_size(&bytes, rules)?;

    let Some(head) = bytes.first_chunk::<HEADER_LEN>() else {
        return Err(BatchError::Length((bytes.len() - PREFIX) as i32));
    };

    let batch = Batch {
        header: BatchHeader::fields(head),
        bytes,
    };
    batch.check_crc()?;
    let compression = batch.header.attributes.compression()?;
    Ok((batch, compression))
}

fn check_size(batch: &[u8], rules: &ProduceRules) -> Result<(), BatchError> {
    if batch.len() > rules.max_message_bytes {
        return Err(BatchError::TooLarge {
            size: batch.len(),
            max: rules.max_message_bytes,
        });
    }
    Ok(())
}

/// Checks record count, control flag and sequence.
fn check_header(header: &BatchHeader) -> Result<(), BatchError> {
    let count = header.records_count;
    let last_offset_delta = header.last_offset_delta;
    if count <= 0 || i64::from(count) != i64::from(last_offset_delta) + 1 {
        return Err(BatchError::Count {
            count,
            last_offset_delta,
        });
    }

    if header.attributes.is_control() {
        return Err(BatchError::ControlFromClient);
    }

    if header.producer_id.is_idempotent() && header.base_sequence.get() < 0 {
        return Err(producer_fault(
            header,
            "an idempotent batch needs a sequence",
        ));
    }

    Ok(())
}

/// Rejects contradictory headers that Kafka accepts.
fn check_producer(header: &BatchHeader) -> Result<(), BatchError> {
    // Without a producer id the sequence is not checked, because some clients send 0.
    let is_idempotent = header.producer_id.is_idempotent();
    if is_idempotent && header.producer_epoch.get() < 0 {
        return Err(producer_fault(header, "an idempotent batch needs an epoch"));
    }
    if !is_idempotent && header.attributes.is_transactional() {
        return Err(producer_fault(
            header,
            "a transactional batch needs a producer id",
        ));
    }

    Ok(())
}

fn producer_fault(header: &BatchHeader, reason: &'static str) -> BatchError {
    BatchError::Producer {
        producer_id: header.producer_id.get(),
        epoch: header.producer_epoch.get(),
        sequence: header.base_sequence.get(),
        reason,
    }
}

/// The result of checking the records of a batch.
struct Checked {
    max_timestamp: Timestamp,
    /// The first deviation that Kafka accepts but other readers do not.
    oddity: Option<BatchError>,
    /// Whether the offset deltas are not 0, 1, 2…
    is_misnumbered: bool,
}

/// Checks as many records as the header claims. A malformed record fails at once. Records that the
/// topic rejects are collected, because a single invalid timestamp decides the error code for all
/// of them.
fn check_each<S: Source>(
    source: &mut S,
    strictness: Strictness,
    header: &BatchHeader,
    rules: &ProduceRules,
) -> Result<Checked, BatchError> {
    let mut max_timestamp = Timestamp::NONE;
    let mut refused = RefusedRecords::default();
    let mut oddity = None;
    let mut is_misnumbered = false;
    for index in 0..header.records_count {
        let record = match skim(source, strictness) {
            Ok(record) => record,
            Err(reason) => return Err(source.failure_or(BatchError::Record { index, reason })),
        };

        is_misnumbered |= record.offset_delta != index;
        let record_oddity = match strictness {
            // Kafka fails with an internal error here, so no client relies on a correction.
            Strictness::IgnoreSizes if is_misnumbered => Some("its offset delta is not its index"),
            _ => record.oddity,
        };
        if let Some(reason) = record_oddity {
            oddity.get_or_insert(BatchError::Record { index, reason });
        }

        let timestamp = timestamp_of(&record, header);
        match rejection(&record, timestamp, header, rules) {
            Some(reason) => refused.note(index, reason),
            None => max_timestamp = max_timestamp.max(timestamp),
        }
    }

    if !source.at_end() {
        return Err(source.failure_or(BatchError::TrailingBytes(header.records_count)));
    }
    if refused.count > 0 {
        return Err(BatchError::Records(refused));
    }

    Ok(Checked {
        max_timestamp,
        oddity,
        is_misnumbered,
    })
}

/// The timestamp as readers compute it, wrapping like Kafka.
#[inline]
pub(crate) fn timestamp_of(record: &Skimmed, header: &BatchHeader) -> Timestamp {
    match header.attributes.timestamp_type() {
        TimestampType::CreateTime => {
            let base = header.base_timestamp.get();
            Timestamp(base.wrapping_add(record.timestamp_delta))
        }
        TimestampType::LogAppendTime => header.max_timestamp,
    }
}

/// Why the topic rejects a valid record. Timestamps from the producer must be close to the broker's
/// clock (KIP-937). The arithmetic wraps like Kafka's.
#[inline]
fn rejection(
    record: &Skimmed,
    timestamp: Timestamp,
    header: &BatchHeader,
    rules: &ProduceRules,
) -> Option<RecordReason> {
    if rules.compacted && !record.has_key {
        return Some(RecordReason::NoKey);
    }

    if rules.timestamp_type == TimestampType::CreateTime && timestamp != Timestamp::NONE {
        let before = rules.timestamp_before_max_ms;
        let after = rules.timestamp_after_max_ms;
        let age = rules.now.get().wrapping_sub(timestamp.get());
        let is_out_of_range = age > before || age.wrapping_neg() > after;
        return is_out_of_range.then(|| RecordReason::Timestamp {
            timestamp: timestamp.get(),
            min: rules.now.get().saturating_sub(before),
            max: rules.now.get().saturating_add(after),
        });
    }

    let is_flagged = header.attributes.timestamp_type() == TimestampType::LogAppendTime;
    is_flagged.then_some(RecordReason::AppendTime)
}
