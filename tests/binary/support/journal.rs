//! Looks into the journal of a log directory.

use std::fs;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use milena_log::journal::format::{Entry, GroupHead, Header, decode_group};
use milena_log::journal::{GUARD, JOURNAL, is_marker};
use milena_log::names::{SegmentFile, segment_file};

use super::cluster::wait_for;
use super::{Server, names_in, signal};

/// The oldest entry that a start would read; `None` if there is none. The journal must not have
/// wrapped around.
pub fn oldest_entry(data: &Path) -> Option<Entry> {
    let journal = Bytes::from(fs::read(data.join(JOURNAL)).expect("each directory has a journal"));
    let header = Header::decode(&journal).ok()?;

    let group = journal.slice(header.oldest.position as usize..);
    let head = GroupHead::peek(&group)?;
    if header.run != Some(head.run) || head.sequence != header.oldest.sequence {
        return None;
    }
    decode_group(group.slice(..head.len as usize))?
        .into_iter()
        .next()
}

/// Calls `write` until the journal has an entry, and freezes `server` before it can free that.
/// Returns the oldest entry.
pub fn freeze_with_entry(server: &Server, data: &Path, mut write: impl FnMut()) -> Entry {
    wait_for("the journal has an entry", || {
        write();
        signal(server.pid(), "-STOP");

        let entry = oldest_entry(data);
        if entry.is_none() {
            thaw(server);
        }
        entry
    })
}

/// Lets a frozen `server` go on.
pub fn thaw(server: &Server) {
    signal(server.pid(), "-CONT");
}

/// The path of the segment that `entry` belongs to.
pub fn segment_of(data: &Path, entry: &Entry) -> PathBuf {
    let name = segment_file(entry.place.segment, SegmentFile::Log);
    data.join(&entry.dir).join(name)
}

/// Whether the bytes of `entry` are at their place in its segment.
pub fn is_in_segment(data: &Path, entry: &Entry) -> bool {
    let segment = fs::read(segment_of(data, entry)).expect("the segment exists");
    let from_there = segment.get(entry.place.position as usize..);
    from_there.is_some_and(|bytes| bytes.starts_with(&entry.bytes))
}

/// Whether the log of `entry` has a marker.
pub fn has_marker(data: &Path, entry: &Entry) -> bool {
    names_in(data.join(&entry.dir)).any(|name| is_marker(&name))
}

/// Removes the files that keep Apache Kafka from opening `data`.
pub fn remove_guards(data: &Path) {
    for entry in fs::read_dir(data).expect("the directory exists") {
        let guard = entry.expect("it is listed").path().join(GUARD);
        if guard.exists() {
            fs::remove_file(guard).expect("a file can be removed");
        }
    }
}
