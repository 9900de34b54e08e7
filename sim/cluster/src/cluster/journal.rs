//! What the journal on a disk would give back after a power loss at this moment. It shares only the
//! decoding of bytes with the node's replay, and has its own rules for what counts:
//!
//! - A group counts if it has the header's run, and no sequence number is missing between the
//!   header's oldest one and its own. Its position does not matter.
//! - An entry counts if the name of its log's marker is durable. Recovery points do not matter.

use std::borrow::Cow;
use std::collections::BTreeMap;

use bytes::Bytes;
use milena_log::journal::format::{BLOCK, Entry, GroupHead, Header, decode_group};
use milena_log::journal::{JOURNAL, is_marker};
use milena_log::names::{SegmentFile, segment_file};
use milena_world::DiskControl;

/// An intact group.
struct Group {
    position: u64,
    head: GroupHead,
    entries: Vec<Entry>,
}

/// The run that a start would replay; `None` if the journal is empty, missing or unreadable.
pub(crate) fn durable_run(disk: &DiskControl) -> Option<u64> {
    disk.with_durable(JOURNAL, header_of)??.run
}

/// The entries of all groups that count, oldest first, with or without a marker.
pub(super) fn durable_entries(disk: &DiskControl) -> impl Iterator<Item = Entry> + use<> {
    let groups = disk.with_durable(JOURNAL, groups_of).unwrap_or_default();
    groups.into_iter().flat_map(|group| group.entries)
}

/// The entries that count for the segment at `path`, oldest first.
pub fn entries_of_segment(disk: &DiskControl, path: &str) -> Vec<Entry> {
    entries_in(std::slice::from_ref(disk), disk, path)
}

/// As [`entries_of_segment`], from the journals of all `journal_disks`.
pub(super) fn entries_in(
    journal_disks: &[DiskControl],
    disk: &DiskControl,
    path: &str,
) -> Vec<Entry> {
    let Some((dir, _)) = path.split_once('/') else {
        return Vec::new();
    };

    let markers = durable_markers(disk, dir);
    if markers.is_empty() {
        return Vec::new();
    }

    journal_disks
        .iter()
        .flat_map(durable_entries)
        .filter(|entry| entry.dir == dir && markers.contains(&marker_name(entry)))
        .filter(|entry| segment_path(entry) == path)
        .collect()
}

/// The segment at `path` with the committed part of its tail, which only the journal has on the disk.
pub fn with_tail(disk: &DiskControl, path: &str) -> Option<Vec<u8>> {
    let file = disk.contents(path)?;
    let reserved = disk.reserved(path)? as usize;
    if reserved == 0 {
        return Some(file);
    }

    // A tail lies behind what is written, in reserved space. No other entry may hide a difference.
    let written = written_length(&file);
    let mut segment = with_entries(&file, &entries_of_segment(disk, path)).into_owned();
    segment[..written].copy_from_slice(&file[..written]);
    segment.truncate(reserved.max(file.len()));
    Some(segment)
}

/// Adds to the `segment` at `path` what follows it in the journals of `other_disks`. A log that was
/// moved after a kill has left its last records there.
pub(super) fn add_left_behind(
    segment: &mut Vec<u8>,
    other_disks: &[DiskControl],
    disk: &DiskControl,
    path: &str,
) {
    let entries = entries_in(other_disks, disk, path);
    if entries.is_empty() {
        return;
    }

    let written = written_length(segment);
    let mut whole = with_entries(segment, &entries).into_owned();
    whole[..written].copy_from_slice(&segment[..written]);
    *segment = whole;
}

/// The length of `file` without the zeroes at its end.
fn written_length(file: &[u8]) -> usize {
    let last = file.iter().rposition(|byte| *byte != 0);
    last.map_or(0, |last| last + 1)
}

/// The bytes of a `segment` after `entries` were written to their places.
pub fn with_entries<'a>(segment: &'a [u8], entries: &[Entry]) -> Cow<'a, [u8]> {
    let mut segment = Cow::Borrowed(segment);
    for entry in entries {
        let start = entry.place.position as usize;
        let end = start + entry.bytes.len();

        let bytes = segment.to_mut();
        bytes.resize(bytes.len().max(end), 0);
        bytes[start..end].copy_from_slice(&entry.bytes);
    }
    segment
}

/// The durable names of markers in `dir`.
pub(crate) fn durable_markers(disk: &DiskControl, dir: &str) -> Vec<String> {
    let mut names = disk.durable_names(dir);
    names.retain(|name| is_marker(name));
    names
}

/// The name of the marker without which `entry` does not count.
pub(super) fn marker_name(entry: &Entry) -> String {
    format!("{:020}.journal.deleted", entry.place.marker)
}

/// The path of the segment to which `entry` belongs.
pub(crate) fn segment_path(entry: &Entry) -> String {
    let name = segment_file(entry.place.segment, SegmentFile::Log);
    format!("{}/{name}", entry.dir)
}

/// A bit of a group that a later group knows to be synced. Damage to any other group looks like a
/// torn write. `which` selects the bit.
pub(crate) fn bit_of_vouched_group(disk: &DiskControl, which: u64) -> Option<u64> {
    let mut groups = disk.with_durable(JOURNAL, groups_of)?;
    let synced_below = groups.last()?.head.synced_below;
    groups.retain(|group| group.head.sequence < synced_below);

    let group = &groups[which.checked_rem(groups.len() as u64)? as usize];
    let bits = u64::from(group.head.len) * 8;
    Some(group.position * 8 + (which / 7) % bits)
}

/// The entries of the group at the start of `blocks`, if it is intact.
pub(crate) fn entries_at(blocks: &[u8]) -> Option<Vec<Entry>> {
    let head = GroupHead::peek(blocks)?;
    let group = blocks.get(..head.len as usize)?;
    decode_group(Bytes::copy_from_slice(group))
}

/// The newer one of the intact copies.
fn header_of(file: &[u8]) -> Option<Header> {
    file.chunks(BLOCK as usize)
        .take(2)
        .filter_map(|block| Header::decode(block).ok())
        .max_by_key(|header| header.generation)
}

/// The groups that count, oldest first.
fn groups_of(file: &[u8]) -> Vec<Group> {
    let Some(Header {
        run: Some(run),
        oldest,
        ..
    }) = header_of(file)
    else {
        return Vec::new();
    };

    let mut intact = BTreeMap::new();
    for start in (0..file.len()).step_by(BLOCK as usize) {
        if let Some(head) = GroupHead::peek(&file[start..])
            && head.run == run
            && head.sequence >= oldest.sequence
            && let Some(entries) = entries_at(&file[start..])
        {
            let group = Group {
                position: start as u64,
                head,
                entries,
            };
            intact.insert(head.sequence, group);
        }
    }

    (oldest.sequence..)
        .map_while(|sequence| intact.remove(&sequence))
        .collect()
}

#[cfg(test)]
mod tests {
    use milena_log::journal::format::{Cursor, GroupBuilder, Place};
    use milena_types::{LeaderEpoch, Offset, Uuid};

    use super::*;

    const RUN: u64 = 9;

    /// A group whose only entry puts its sequence number at that position of a segment.
    fn group(run: u64, sequence: u8) -> Bytes {
        let place = Place {
            marker: 1,
            topic_id: Uuid::ONE,
            leader_epoch: LeaderEpoch(0),
            segment: Offset::ZERO,
            position: sequence.into(),
            end: Offset(1),
        };
        let mut builder = GroupBuilder::with_capacity(1, 0);
        builder.add("t0-0", &place, &[Bytes::from(vec![sequence])]);
        builder.finish(run, sequence.into(), 0)
    }

    #[test]
    fn only_groups_of_the_run_count_from_the_oldest_up_to_a_gap() {
        let header = Header {
            generation: 1,
            run: Some(RUN),
            oldest: Cursor {
                sequence: 2,
                ..Cursor::START
            },
            ..Header::EMPTY
        };
        let file = [
            Header::EMPTY.encode(),
            header.encode(),
            group(RUN, 3),
            group(RUN + 1, 4),
            group(RUN, 5),
            group(RUN, 1),
            group(RUN, 2),
        ];

        let groups = groups_of(&file.concat());
        let entries: Vec<Entry> = groups.into_iter().flat_map(|group| group.entries).collect();
        assert_eq!(with_entries(&[7], &entries).into_owned(), [7, 0, 2, 3]);
    }
}
