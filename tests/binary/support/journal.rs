//! Looks into the journal of a log directory.

#![allow(dead_code, reason = "each test uses only a part")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use bytes::Bytes;
use milena_log::journal::format::{Entry, GroupHead, Header, decode_group};
use milena_log::journal::{GUARD, JOURNAL, is_marker};
use milena_log::names::{SegmentFile, segment_file};

use super::Server;
use super::cluster::wait_for;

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
        signal(server, "-STOP");

        let entry = oldest_entry(data);
        if entry.is_none() {
            thaw(server);
        }
        entry
    })
}

/// Lets a frozen `server` go on.
pub fn thaw(server: &Server) {
    signal(server, "-CONT");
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
    let files = fs::read_dir(data.join(&entry.dir)).expect("the log exists");
    let mut names = files.map(|file| file.expect("it is listed").file_name());
    names.any(|name| is_marker(&name.to_string_lossy()))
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

fn signal(server: &Server, signal: &str) {
    let pid = server.pid().to_string();
    let status = Command::new("kill").args([signal, &pid]).status();
    assert!(status.expect("kill(1) runs").success());
}
