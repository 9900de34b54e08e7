//! Corrects the offset deltas of a produced batch. Some old clients give every record the delta 0.
//! Kafka corrects that if it changes the codec. It stores an uncompressed batch as it is, with
//! several records at one offset.

use crate::compression::Codecs;
use crate::walk::{ENDS, Fault, InPlace, LONG_NUMBER, Source, number};
use crate::{Batch, BatchError, Limits, varint};

/// The most bytes of records that are corrected. Unlike a validation, this needs them in memory.
const RENUMBERED_MAX: usize = 32 << 20;

/// The validated `batch` with the offset deltas 0, 1, 2…, and the decompressed size of its records.
pub(crate) fn renumber(codecs: &mut Codecs, batch: &Batch) -> Result<(Batch, u64), BatchError> {
    let codec = batch.header.attributes.compression()?;
    let limits = Limits {
        max_decompressed_bytes: RENUMBERED_MAX,
    };
    let original = codecs.decompress(codec, batch.payload(), &limits)?;

    let mut rest = &original[..];
    let mut records = Vec::with_capacity(rest.len());
    for index in 0..batch.header.records_count {
        rest = copy_record(rest, index, &mut records)
            .map_err(|reason| BatchError::Record { index, reason })?;
    }

    let mut payload = Vec::new();
    codecs.compress(codec, &records, &mut payload);
    Ok((Batch::sealed(batch.header, &payload), records.len() as u64))
}

/// Appends the first record of `bytes` to `out`, with the offset delta `index`. Returns the rest.
fn copy_record<'a>(bytes: &'a [u8], index: i32, out: &mut Vec<u8>) -> Result<&'a [u8], Fault> {
    let mut source = InPlace::new(bytes);
    let size = number(&mut source)? as usize;
    let (record, rest) = bytes[source.position() as usize..]
        .split_at_checked(size)
        .ok_or(ENDS)?;

    // The attributes and the timestamp delta come first.
    let mut source = InPlace::new(record);
    source.skip(1).ok_or(ENDS)?;
    varint::get_i64(|| source.byte().ok_or(ENDS), &mut 0)?.ok_or(LONG_NUMBER)?;
    let before = &record[..source.position() as usize];
    number(&mut source)?;
    let after = &record[source.position() as usize..];

    let size = before.len() + varint::len_i32(index) + after.len();
    varint::put_i32(out, size as i32);
    out.extend_from_slice(before);
    varint::put_i32(out, index);
    out.extend_from_slice(after);
    Ok(rest)
}
