//! The recovery points that would survive a power loss, and the end of each log on the durable disk
//! content. It never looks at the page cache or at what a node knows.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use milena_batch::{Batch, BatchHeader};
use milena_log::checkpoint::decode_offsets;
use milena_log::clean::SWAP;
use milena_log::names::{
    DELETED_DIR_SUFFIX, LOG_STARTS, RECOVERY_POINTS, STRAY_DIR_SUFFIX, SegmentFile, base_of,
    restart_epochs_file,
};
use milena_types::Offset;
use milena_world::DiskControl;

use crate::plan::topics::{OF_STEPS, RECREATED_TOPICS};

/// The length of a batch before its records.
const BATCH_HEADER: usize = 61;

/// The durable recovery points by directory; empty if the file is missing or unreadable. Deleted
/// logs are left out, because their directory is renamed before its recovery point is removed, and
/// so are logs that may have moved to other nodes or disks.
pub(crate) fn durable_claims(
    disk: &DiskControl,
    gone: &BTreeSet<String>,
) -> BTreeMap<String, Offset> {
    let mut claims = durable_offsets(disk, RECOVERY_POINTS);
    let names = disk.durable_names("");
    claims.retain(|dir, _| must_exist(dir, &names, gone));
    claims
}

/// Whether the recovery point of `dir` promises a log, on a disk with the directories `names`.
fn must_exist(dir: &str, names: &[String], gone: &BTreeSet<String>) -> bool {
    if names.iter().any(|name| name == dir) {
        return true;
    }

    // A follower deletes its log or sets it aside to start again at offset 0, and so does the
    // recovery of a quorum.
    let prefix = format!("{dir}.");
    let is_last_name =
        |name: &str| name.ends_with(DELETED_DIR_SUFFIX) || name.ends_with(STRAY_DIR_SUFFIX);
    let is_replaced = names
        .iter()
        .any(|name| name.starts_with(&prefix) && is_last_name(name));
    !gone.contains(dir) && !is_recreated(dir) && !is_replaced
}

/// The offsets in a durable file, by directory.
pub(crate) fn durable_offsets(disk: &DiskControl, path: &str) -> BTreeMap<String, Offset> {
    let text = disk.with_durable(path, |bytes| String::from_utf8_lossy(bytes).into_owned());
    text.and_then(|text| decode_offsets(&text).ok())
        .unwrap_or_default()
}

/// Whether `dir` belongs to a topic that the plan deletes and creates again.
fn is_recreated(dir: &str) -> bool {
    let topic = dir
        .strip_prefix('t')
        .and_then(|rest| rest.split('-').next()?.parse::<u16>().ok());
    topic.is_some_and(|topic| topic >= RECREATED_TOPICS)
        || OF_STEPS.iter().any(|name| dir.starts_with(name))
}

/// The segments of a log. The result of a compaction counts instead of the segments that it
/// replaces, and segments below the durable log start do not count, since their deletion may not be
/// durable. Opening the log finishes both.
fn segments(disk: &DiskControl, dir: &str) -> Vec<(Offset, String)> {
    let names = disk.durable_names(dir);
    let mut segments: BTreeMap<Offset, String> = BTreeMap::new();
    for name in &names {
        let unswapped = name.strip_suffix(SWAP).unwrap_or(name);
        let Some(base) = base_of(unswapped, SegmentFile::Log) else {
            continue;
        };
        if name.ends_with(SWAP) || !segments.contains_key(&base) {
            segments.insert(base, format!("{dir}/{name}"));
        }
    }

    let segments: Vec<(Offset, String)> = segments.into_iter().collect();

    // A restart after records in the store has replaced all segments before its own.
    if let Some(last) = segments.last()
        && names.contains(&restart_epochs_file(last.0))
    {
        return vec![last.clone()];
    }

    let start = durable_offsets(disk, LOG_STARTS)
        .get(dir)
        .copied()
        .unwrap_or(Offset::ZERO);

    // A segment is below the start if the next one begins at or before it.
    let next_bases = segments.iter().skip(1).map(|(base, _)| *base);
    let below = next_bases.take_while(|next| *next <= start).count();
    segments[below..].to_vec()
}

/// The durable end of the log in `dir`: complete batches without a gap. Segments of a compacted log
/// may have gaps.
pub(super) fn durable_end(disk: &DiskControl, dir: &str, is_compacted: bool) -> Offset {
    let segments = segments(disk, dir);
    let mut end = segments.first().map_or(Offset::ZERO, |(base, _)| *base);
    for (base, path) in segments {
        if is_compacted && base < end {
            continue; // the segment before replaces it
        }

        let (next, is_whole) = disk
            .with_durable(&path, |bytes| end_of(bytes, base, is_compacted))
            .unwrap_or((base, false));
        if base != end {
            return end;
        }

        end = next;
        if !is_whole {
            return end;
        }
    }

    end
}

/// Where the complete batches of a segment end, and whether the file has nothing else.
fn end_of(bytes: &[u8], base: Offset, may_have_holes: bool) -> (Offset, bool) {
    let mut rest = bytes;
    let mut end = base;
    while !rest.is_empty() {
        let Ok(header) = BatchHeader::parse(rest) else {
            return (end, false);
        };
        let Some(complete) = rest.get(..header.total_len()) else {
            return (end, false);
        };

        let is_good = Batch::parse(Bytes::copy_from_slice(complete))
            .is_ok_and(|batch| batch.check_crc().is_ok());
        let follows = header.base_offset == end || (may_have_holes && header.base_offset > end);
        if !follows || !is_good {
            return (end, false);
        }

        end = header.next_offset();
        rest = &rest[header.total_len()..];
    }

    (end, true)
}

/// A file in `dir` and a bit in it that belongs to records of a batch below `point`. `which` selects
/// the bit.
pub(crate) fn records_below(
    disk: &DiskControl,
    dir: &str,
    point: Offset,
    which: u64,
) -> Option<(String, u64)> {
    let mut found = Vec::new();
    for (_, path) in segments(disk, dir) {
        let batches = disk
            .with_durable(&path, |bytes| batches_below(bytes, point))
            .unwrap_or_default();
        found.extend(batches.into_iter().map(|records| (path.clone(), records)));
    }

    if found.is_empty() {
        return None;
    }

    let (path, (start, len)) = found.swap_remove((which % found.len() as u64) as usize);
    let first_bit = start as u64 * 8;
    let bits = len as u64 * 8;
    Some((path, first_bit + (which / 7) % bits))
}

/// The position and length of the records of each batch below `point`.
fn batches_below(bytes: &[u8], point: Offset) -> Vec<(usize, usize)> {
    let mut position = 0;
    let mut found = Vec::new();
    while let Ok(header) = BatchHeader::parse(&bytes[position..]) {
        let len = header.total_len();
        if position + len > bytes.len() || header.next_offset() > point {
            break;
        }

        if len > BATCH_HEADER {
            found.push((position + BATCH_HEADER, len - BATCH_HEADER));
        }
        position += len;
    }

    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recovery_point_without_a_log_is_excused_only_by_the_deletion_of_that_log() {
        let counts = |names: &[&str]| {
            let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
            must_exist("t0-1", &names, &BTreeSet::new())
        };
        assert!(counts(&[]));
        assert!(!counts(&["t0-1.0a-delete"]));
        assert!(counts(&["t0-1.0a-delete", "t0-1"]), "the new log exists");
        assert!(counts(&["t0-10.0a-delete", "t0-1.0a-future"]));
    }
}
