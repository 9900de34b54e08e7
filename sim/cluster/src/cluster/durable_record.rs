//! Checks that a record would survive a power loss at this moment: all bytes of its batch are
//! durable, in its segment or in the journal, and so is the name of the segment.

use bytes::Bytes;
use milena_batch::{Batch, BatchHeader, Limits};
use milena_log::names::{SegmentFile, base_of, segment_file};
use milena_types::Offset;
use milena_world::DiskControl;

use super::journal::{entries_in, with_entries};
use crate::observation::Payload;

/// Checks that the record of `payload` is durable at `offset`. The error says what is missing. After a
/// folder was moved by hand, its last records are in the journal of another of `all_disks`.
pub(crate) fn check_durable(
    disk: &DiskControl,
    all_disks: &[DiskControl],
    payload: Payload,
    offset: Offset,
) -> Result<(), String> {
    let dir = payload.tp.to_string();
    let names = disk.durable_names(&dir);
    let bases = names
        .iter()
        .filter_map(|name| base_of(name, SegmentFile::Log));
    let Some(base) = bases.filter(|base| *base <= offset).max() else {
        return Err(format!(
            "{dir} has no segment with a durable name for offset {offset}"
        ));
    };

    let path = format!("{dir}/{}", segment_file(base, SegmentFile::Log));
    let journaled = entries_in(all_disks, disk, &path);
    let found = disk.with_durable(&path, |bytes| {
        find(&with_entries(bytes, &journaled), offset)
    });
    let batch = found
        .flatten()
        .ok_or_else(|| format!("offset {offset} is not durable in {path} or the journal"))?;
    check_contains(batch, payload, offset)
        .map_err(|problem| format!("the durable content of {path} has {problem}"))
}

/// The bytes of the batch that contains `offset`, if they are complete.
fn find(bytes: &[u8], offset: Offset) -> Option<Bytes> {
    let mut rest = bytes;
    loop {
        let header = BatchHeader::parse(rest).ok()?;
        let complete = rest.get(..header.total_len())?;
        if header.base_offset > offset {
            return None;
        }
        if header.next_offset() > offset {
            return Some(Bytes::copy_from_slice(complete));
        }
        rest = &rest[header.total_len()..];
    }
}

/// Checks that the batch in `bytes` is intact and has the record of `payload` at `offset`.
fn check_contains(bytes: Bytes, payload: Payload, offset: Offset) -> Result<(), String> {
    let describe = |error: &dyn std::fmt::Display| format!("{error} at {offset}");
    let batch = Batch::parse(bytes).map_err(|error| describe(&error))?;
    batch.check_crc().map_err(|error| describe(&error))?;

    let limits = Limits::default();
    for record in batch.records(&limits).map_err(|error| describe(&error))? {
        let record = record.map_err(|error| describe(&error))?;
        if record.offset == offset {
            return match Payload::decode(record.value.as_deref().unwrap_or_default()) {
                Ok(found) if found == payload => Ok(()),
                Ok(found) => Err(format!("{} at {offset}", found.record)),
                Err(problem) => Err(describe(&problem)),
            };
        }
    }

    Err(format!("a batch without {offset}"))
}
