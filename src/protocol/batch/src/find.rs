//! Finds a record by timestamp and offset without storing the records. A compressed v2 batch is
//! decompressed in small windows. A few kilobytes can take half a second to decompress, so callers
//! must not hold a lock that others wait for.

use milena_types::{Offset, Timestamp};

use crate::decompress::{Stream, WINDOW};
use crate::validate::timestamp_of;
use crate::walk::{InPlace, OUTSIDE, Source, Streamed, Strictness, skim};
use crate::{Batch, BatchError, Codecs, Compression, HEADER_LEN, Limits, Record, StoredBatch};

/// Timestamp and offset of the first record in `batch` that matches. A batch of an old format is
/// decompressed as a whole.
pub fn find_record(
    batch: &StoredBatch,
    limits: &Limits,
    wanted: impl Fn(Timestamp, Offset) -> bool,
) -> Result<Option<(Timestamp, Offset)>, BatchError> {
    match batch {
        StoredBatch::V2(batch) => find_in_batch(batch, limits, wanted),
        StoredBatch::Legacy(batch) => find_in_records(batch.records(limits)?, wanted),
    }
}

fn find_in_batch(
    batch: &Batch,
    limits: &Limits,
    wanted: impl Fn(Timestamp, Offset) -> bool,
) -> Result<Option<(Timestamp, Offset)>, BatchError> {
    let payload = &batch.bytes[HEADER_LEN..];
    let codec = batch.header.attributes.compression()?;
    if codec == Compression::None {
        return find_in_source(&mut InPlace::new(payload), batch, wanted);
    }

    let limit = limits.max_decompressed_bytes;
    let mut codecs = Codecs::new();
    let stream = Stream::open(&mut codecs.reading, codec, payload, limit)?;
    let mut window = vec![0; WINDOW];
    let mut source = Streamed::new(stream, codec, &mut window, limit);
    find_in_source(&mut source, batch, wanted)
}

fn find_in_source<S: Source>(
    source: &mut S,
    batch: &Batch,
    wanted: impl Fn(Timestamp, Offset) -> bool,
) -> Result<Option<(Timestamp, Offset)>, BatchError> {
    let header = &batch.header;
    for index in 0..header.records_count {
        let record = match skim(source, Strictness::IgnoreSizes) {
            Ok(record) => record,
            Err(reason) => return Err(source.failure_or(BatchError::Record { index, reason })),
        };
        if !(0..=header.last_offset_delta).contains(&record.offset_delta) {
            return Err(BatchError::Record {
                index,
                reason: OUTSIDE,
            });
        }

        let offset = header.base_offset.plus(i64::from(record.offset_delta));
        let timestamp = timestamp_of(&record, header);
        if wanted(timestamp, offset) {
            return Ok(Some((timestamp, offset)));
        }
    }

    Ok(None)
}

fn find_in_records(
    records: impl Iterator<Item = Result<Record, BatchError>>,
    wanted: impl Fn(Timestamp, Offset) -> bool,
) -> Result<Option<(Timestamp, Offset)>, BatchError> {
    for record in records {
        let record = record?;
        if wanted(record.timestamp, record.offset) {
            return Ok(Some((record.timestamp, record.offset)));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::BatchBuilder;

    #[test]
    fn the_first_matching_record_is_found_in_every_codec() {
        for codec in Compression::ALL {
            let mut builder = BatchBuilder::new(codec);
            for at in [5, 9, 7, 9] {
                builder.append(Timestamp(at), None, Some(&[0; 200_000]), &[]);
            }

            let mut bytes: Bytes = builder.build(Offset(100));
            let batch = StoredBatch::split_first(&mut bytes)
                .expect("a complete batch")
                .expect("one batch");
            let find = |least: i64, from: i64| {
                let wanted = |at, offset| at >= Timestamp(least) && offset >= Offset(from);
                find_record(&batch, &Limits::default(), wanted).expect("a readable batch")
            };
            assert_eq!(find(0, 0), Some((Timestamp(5), Offset(100))), "{codec}");
            assert_eq!(find(6, 0), Some((Timestamp(9), Offset(101))), "{codec}");
            assert_eq!(find(6, 102), Some((Timestamp(7), Offset(102))), "{codec}");
            assert_eq!(find(10, 0), None, "{codec}");
        }
    }
}
