//! Converts recorded events to moments: operations get their own kinds, bytes become requests and
//! replies, writes become batches, and a sync refers to the writes that it makes durable. Moment
//! `n` is always event `n`.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use milena_batch::BatchHeader;
use milena_log::journal::JOURNAL;
use milena_world::{Data, Event};

use super::frames::Frames;
use super::layer::{Layer, layer_of};
use super::tails::Tails;
use super::{Moment, replica};
use crate::cluster::journal::{entries_at, segment_path};
use crate::plan::Machine;

/// Pending writes and syncs by node and path.
type Files = BTreeMap<(String, String), Vec<usize>>;

pub(super) fn read(events: &[Event]) -> Vec<Moment> {
    let frames = Frames::of(events);
    let mut moments: Vec<Moment> = Vec::with_capacity(events.len());

    // the writes of each file since its last sync, by node and path
    let mut written = Files::new();
    let mut tails = Tails::default();
    let mut sends = BTreeMap::new();
    for (index, event) in events.iter().enumerate() {
        let mut moment = plain(event);
        match event.kind {
            "op" => operation(&mut moment, index, &mut sends),
            "send" | "recv" => frames.report(index, &mut moment),
            "disk" => disk_begun(&mut moment, event, &moments, &mut written),
            "disk-done" => disk_done(&mut moment, event, index, &moments, &mut written),
            "trace" => replica::describe(&mut moment, event, &moments),
            "recv-error" | "recv-end" | "fin" | "reset" => connection(&mut moment),
            "fault" => fault(&mut moment),
            _ => {}
        }

        tails.follow(index, event, &mut moment);
        moment.causes.retain(|cause| *cause < index);
        moments.push(moment);
    }

    moments
}

fn plain(event: &Event) -> Moment {
    let subject = match &event.data {
        Data::Logged(module) => module.strip_prefix("milena_").unwrap_or(module).to_owned(),
        _ => String::new(),
    };

    Moment {
        step: event.step,
        at_ns: event.at_ns,
        node: event.node.clone(),
        kind: event.kind.to_owned(),
        subject,
        detail: event.detail.clone(),
        layer: layer_of(event.kind),
        causes: Vec::from_iter(event.cause.map(|cause| cause as usize)),
        offsets: None,
        origin: None,
    }
}

/// `acknowledged p0#3 at t0-1@5` has the kind `acknowledged` and the subject `t0-1`.
fn operation(moment: &mut Moment, index: usize, sends: &mut BTreeMap<String, usize>) {
    let (kind, rest) = moment
        .detail
        .split_once(' ')
        .unwrap_or((&moment.detail, ""));
    let is_word = kind.chars().all(char::is_alphabetic) && kind != "the";
    let (kind, rest) = if is_word {
        (kind.to_owned(), rest.to_owned())
    } else {
        // observations of the node's files
        ("audit".to_owned(), moment.detail.clone())
    };
    moment.subject = partition_in(&rest).unwrap_or_default().to_owned();

    let record = rest.split([' ', ':']).next().unwrap_or_default().to_owned();
    match kind.as_str() {
        "send" => {
            sends.insert(record, index);
        }
        "acknowledged" | "failed" => moment.origin = sends.get(&record).copied(),
        _ => {}
    }

    if let Some((_, after)) = rest.split_once('@') {
        let offset = after.split([' ', ':', ',']).next().unwrap_or_default();
        moment.offsets = offset.parse().ok().map(|offset| (offset, offset));
    }
    moment.kind = kind;
    moment.detail = rest;
}

/// Parses `17.0 3 0`: an end of a connection, and how it failed.
fn connection(moment: &mut Moment) {
    let mut words = moment.detail.split(' ');
    let conn = words
        .next()
        .and_then(|end| end.split('.').next())
        .unwrap_or_default();

    let reset = (ErrorKind::ConnectionReset as u64).to_string();
    let how = match (moment.kind.as_str(), words.next()) {
        ("recv-error", Some(kind)) if kind == reset => "connection reset",
        ("recv-error", _) => "nothing was acknowledged for too long",
        ("recv-end", _) => "the peer sends no more",
        _ => "",
    };

    moment.subject = format!("connection {conn}");
    moment.detail = how.to_owned();
}

/// The first word of the detail is the kind of fault, which becomes the subject.
fn fault(moment: &mut Moment) {
    if let Some((kind, rest)) = moment.detail.split_once(' ') {
        moment.subject = kind.to_owned();
        moment.detail = Vec::from_iter(rest.split(' ').map(with_node_name)).join(" ");
    }
}

/// `machine=n2` for `node=1`. Plans take both, but all other events know a node only by its name.
fn with_node_name(argument: &str) -> String {
    match argument.strip_prefix("node=").map(str::parse) {
        Some(Ok(index)) => format!("machine={}", Machine::Node(index)),
        _ => argument.to_owned(),
    }
}

/// The first word in `text` that has the form of a partition: a topic name and a number.
pub(super) fn partition_in(text: &str) -> Option<&str> {
    let is_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    text.split(|c: char| !is_name(c))
        .map(|word| word.trim_end_matches(['.', '-']))
        .find(|word| is_partition(word))
}

fn is_partition(word: &str) -> bool {
    word.rsplit_once('-').is_some_and(|(topic, number)| {
        topic.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && (1..=4).contains(&number.len())
            && number.bytes().all(|byte| byte.is_ascii_digit())
    })
}

/// The subject of `t0-1/00000000000000000000.log` is `t0-1`; returns the last part of the path.
fn of_path(moment: &mut Moment, path: &str) -> String {
    match path.split_once('/') {
        Some((dir, file)) => {
            moment.subject = dir.to_owned();
            file.to_owned()
        }
        None if is_partition(path) => {
            moment.subject = path.to_owned();
            "its directory".to_owned()
        }
        None => path.to_owned(),
    }
}

/// The start of a disk operation. A sync takes the writes of its files as its causes.
fn disk_begun(moment: &mut Moment, event: &Event, before: &[Moment], written: &mut Files) {
    let mut words = event.detail.split(' ');
    let op = words.next().unwrap_or_default();
    let path = words.next().unwrap_or_default();
    let file = of_path(moment, path);
    let number = words.next().unwrap_or_default();
    moment.layer = Layer::Disk;

    match (op, &event.data) {
        ("Write", Data::Bytes(bytes)) => {
            moment.kind = "write".to_owned();
            let (records, offsets) = batches(path, bytes);
            moment.offsets = offsets;
            moment.detail = format!("{file} at {number}, {} bytes{records}", bytes.len());

            if path == JOURNAL {
                move_to_journal(&event.node, bytes, before, written);
            }
        }
        ("Sync", Data::Files(files)) => {
            moment.kind = "sync".to_owned();
            moment.subject = subject_of(files);
            moment.detail = files.join(" ");

            for path in files {
                let taken = written.remove(&(event.node.to_string(), path.clone()));
                moment.causes.extend(taken.into_iter().flatten());
            }
        }
        (op, _) => {
            moment.kind = word(op).to_owned();
            moment.detail = file;
            // reads and opens are frequent and change nothing
            if matches!(op, "Read" | "Open" | "List" | "Mount") {
                moment.layer = Layer::Engine;
            }
        }
    }
}

/// Lets the next sync of the journal take the writes of segments that `group` repeats.
fn move_to_journal(node: &str, group: &[u8], before: &[Moment], written: &mut Files) {
    let mut moved = Vec::new();
    for entry in entries_at(group).unwrap_or_default() {
        let is_in_entry = |write: &mut usize| {
            let offsets = before[*write].offsets;
            offsets.is_some_and(|(_, last)| last < entry.place.end.get())
        };
        if let Some(writes) = written.get_mut(&(node.to_owned(), segment_path(&entry))) {
            moved.extend(writes.extract_if(.., is_in_entry));
        }
    }

    let journal = (node.to_owned(), JOURNAL.to_owned());
    written.entry(journal).or_default().extend(moved);
}

fn word(op: &str) -> &'static str {
    match op {
        "SetLen" => "set-length",
        "SyncDir" => "sync-names",
        "Name" => "rename",
        "Read" => "read-file",
        "Open" => "open-file",
        "List" => "list-files",
        _ => "mount",
    }
}

/// The partition of all files, or the number of partitions.
fn subject_of(files: &[String]) -> String {
    let mut dirs: Vec<&str> = files
        .iter()
        .filter_map(|path| Some(path.split_once('/')?.0))
        .collect();
    dirs.sort_unstable();
    dirs.dedup();

    match dirs[..] {
        [] => String::new(),
        [only] => only.to_owned(),
        _ => format!("{} logs", dirs.len()),
    }
}

/// The end of a disk operation, which is described like its start.
fn disk_done(
    moment: &mut Moment,
    event: &Event,
    index: usize,
    before: &[Moment],
    written: &mut Files,
) {
    let Some(begin) = event.cause.and_then(|cause| before.get(cause as usize)) else {
        return;
    };

    let failed = match event.detail.split_once(" failed: ") {
        Some((_, error)) => Some(error),
        None if begin.kind == "sync" && !all_synced(event) => Some("a file is not synced"),
        None => None,
    };

    moment.subject = begin.subject.clone();
    moment.layer = begin.layer;
    moment.offsets = begin.offsets;

    let is_write = begin.kind == "write";
    moment.kind = match begin.kind.as_str() {
        "write" => "written".to_owned(),
        "sync" => "synced".to_owned(),
        other => format!("{other}-ok"),
    };
    moment.detail = begin.detail.clone();

    // A node often looks for a file that need not exist, or creates a directory that may exist.
    let has_error = |kind: ErrorKind| failed == Some(kind.to_string().as_str());
    if has_error(ErrorKind::NotFound) {
        moment.kind = "not-found".to_owned();
    } else if has_error(ErrorKind::AlreadyExists) {
        moment.kind = "exists".to_owned();
    } else if let Some(error) = failed {
        moment.kind = format!("{}-fails", begin.kind);
        moment.layer = Layer::Disk;
        moment.detail = format!("{error}: {}", begin.detail);
    } else if is_write {
        let path = event.detail.split(' ').nth(1).unwrap_or_default();
        written
            .entry((event.node.to_string(), path.to_owned()))
            .or_default()
            .push(index);
    }
}

/// Parses `Sync  gave 1b`: a leading bit, followed by one for each file that was synced.
fn all_synced(event: &Event) -> bool {
    let bits = event
        .detail
        .rsplit_once(' ')
        .and_then(|(_, bits)| u64::from_str_radix(bits, 16).ok());
    bits.is_none_or(|bits| bits.trailing_ones() + bits.leading_zeros() == u64::BITS)
}

/// The offsets of the records in a write: as text, and the first and last one.
fn batches(path: &str, bytes: &[u8]) -> (String, Option<(i64, i64)>) {
    if !path.ends_with(".log") {
        return (String::new(), None);
    }

    let mut rest = bytes;
    let mut first = None;
    let mut last = 0;
    let mut count = 0;
    while let Ok(header) = BatchHeader::parse(rest) {
        first.get_or_insert(header.base_offset.get());
        last = header.next_offset().get() - 1;
        count += 1;
        rest = rest.get(header.total_len()..).unwrap_or_default();
    }

    let Some(first) = first else {
        return (String::new(), None);
    };

    let offsets = if first == last {
        format!("offset {first}")
    } else {
        format!("offsets {first} to {last}")
    };
    let batches = if count == 1 {
        String::new()
    } else {
        format!(", {count} batches")
    };
    (format!(": {offsets}{batches}"), Some((first, last)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_is_found_by_its_name() {
        assert_eq!(partition_in("p0#3 at t0-1@5, not durable"), Some("t0-1"));
        assert_eq!(partition_in("4 to t12-0"), Some("t12-0"));
        assert_eq!(
            partition_in("read all of my.topic_a-07: 3"),
            Some("my.topic_a-07")
        );
        assert_eq!(partition_in("epoch 3, hw 7"), None);
        assert_eq!(partition_in("at 10-4"), None);
    }
}
