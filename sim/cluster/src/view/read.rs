//! Converts recorded events to moments: operations get their own kinds, bytes become requests and
//! replies, writes become batches, and a sync refers to the writes that it makes durable. Moment
//! `n` is always event `n`.

use std::collections::BTreeMap;

use milena_batch::BatchHeader;
use milena_log::journal::JOURNAL;
use milena_world::{Closing, Data, DiskAction, DiskError, DiskOp, Event, WorldFact};

use super::frames::Frames;
use super::layer::{Layer, layer_of};
use super::recording::{Known, Recording};
use super::tails::Tails;
use super::{Moment, connections};
use crate::cluster::journal::{entries_at, segment_path};
use crate::facts::{ClusterFact, LogStep, Operation, ReplicaStep};

/// Pending writes and syncs by node and path.
type Files = BTreeMap<(String, String), Vec<usize>>;

pub(super) fn read(recording: &Recording) -> Vec<Moment> {
    let frames = Frames::of(&connections::frames(recording));
    let mut moments: Vec<Moment> = Vec::with_capacity(recording.events.len());

    // the writes of each file since its last sync, by node and path
    let mut written = Files::new();
    let mut tails = Tails::default();
    let mut sends = BTreeMap::new();
    for (index, (event, known)) in recording.events.iter().zip(&recording.known).enumerate() {
        let mut moment = plain(event);
        match known {
            Known::World(WorldFact::Sent(_) | WorldFact::Received(..)) => {
                frames.report(index, &mut moment)
            }
            Known::World(WorldFact::DiskBegan { path, action, .. }) => {
                disk_begun(&mut moment, event, path, action, &moments, &mut written);
                if let (DiskAction::Rename(_) | DiskAction::Remove, Some(task)) =
                    (action, recording.task_of(event))
                {
                    moment.detail += &format!(", by the task {task}");
                }
            }
            Known::World(WorldFact::DiskEnded(error)) => {
                let begin = event
                    .cause
                    .expect("the end of an operation follows its beginning")
                    as usize;
                disk_done(&mut moment, &moments[begin], error.as_ref());
                if let Known::World(WorldFact::DiskBegan {
                    path,
                    action: DiskAction::Write(_),
                    ..
                }) = &recording.known[begin]
                    && error.is_none()
                {
                    let file = (event.node.to_string(), path.clone());
                    written.entry(file).or_default().push(index);
                }
            }
            Known::World(WorldFact::Closed(end, closing)) => {
                connection(&mut moment, end.connection, *closing)
            }
            Known::Cluster(fact) => match &**fact {
                ClusterFact::Operation(operation) => {
                    of_client(&mut moment, operation, index, &mut sends)
                }
                fact => of_cluster(&mut moment, fact, &moments),
            },
            _ => {}
        }

        tails.follow(index, event, known, &mut moment);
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
    let (kind, detail) = match event.kind {
        "op" => columns_of_operation(&event.detail),
        kind => (kind, event.detail.as_str()),
    };

    Moment {
        step: event.step,
        at_ns: event.at_ns,
        node: event.node.clone(),
        kind: kind.to_owned(),
        subject,
        detail: detail.to_owned(),
        layer: layer_of(event.kind),
        causes: Vec::from_iter(event.cause.map(|cause| cause as usize)),
        offsets: None,
        origin: None,
    }
}

/// The verb of an operation goes into the column of kinds. The audits of files begin with none.
fn columns_of_operation(text: &str) -> (&str, &str) {
    let (verb, rest) = text.split_once(' ').unwrap_or((text, ""));
    if verb.chars().all(char::is_alphabetic) && verb != "the" {
        (verb, rest)
    } else {
        ("audit", text)
    }
}

fn of_client(
    moment: &mut Moment,
    operation: &Operation,
    index: usize,
    sends: &mut BTreeMap<String, usize>,
) {
    moment.subject = operation.partition().unwrap_or_default().to_owned();
    moment.offsets = operation.offset.map(|offset| (offset, offset));

    if let Some(record) = &operation.sends {
        sends.insert(record.clone(), index);
    }
    moment.origin = operation
        .ends
        .as_ref()
        .and_then(|record| sends.get(record))
        .copied();
}

fn of_cluster(moment: &mut Moment, fact: &ClusterFact, before: &[Moment]) {
    match fact {
        ClusterFact::Fault { kind, arguments } => {
            moment.subject.clone_from(kind);
            moment.detail.clone_from(arguments);
        }
        ClusterFact::Replica(id, step) => {
            moment.subject.clone_from(&id.name);
            moment.layer = match step {
                ReplicaStep::Leads { .. }
                | ReplicaStep::Follows { .. }
                | ReplicaStep::HighWatermark(_) => Layer::Story,
                ReplicaStep::Fetched { .. } => Layer::Engine,
                _ => Layer::Replica,
            };

            // one sync reports to several partitions in turn, and what another one was told is no cause
            while let Some(cause) = moment.causes.first().and_then(|cause| before.get(*cause))
                && is_of_core(cause)
                && cause.subject != moment.subject
            {
                moment.causes.clone_from(&cause.causes);
            }
        }
        ClusterFact::Log(log) => {
            moment.subject.clone_from(&log.id.name);
            moment.layer = match log.step {
                LogStep::Rebuilt
                | LogStep::Starts(_)
                | LogStep::Cleans(_)
                | LogStep::Swaps { .. } => Layer::Replica,
                _ => Layer::Engine,
            };
        }
        ClusterFact::Metadata(change) => {
            moment.subject = change.partition().unwrap_or_default().to_owned();
        }
        _ => {}
    }
}

fn is_of_core(moment: &Moment) -> bool {
    matches!(
        moment.kind.as_str(),
        "appended"
            | "durable"
            | "watermark"
            | "review"
            | "leads"
            | "stops-leading"
            | "follower"
            | "trace"
    )
}

fn connection(moment: &mut Moment, connection: u64, closing: Closing) {
    let how = match closing {
        Closing::PeerReset => "connection reset",
        Closing::TimedOut => "nothing was acknowledged for too long",
        Closing::PeerEnded => "the peer sends no more",
        _ => "",
    };

    moment.subject = format!("connection {connection}");
    moment.detail = how.to_owned();
}

/// Whether `name` has the form of a partition: a topic name and a number.
pub(super) fn is_partition(name: &str) -> bool {
    name.rsplit_once('-').is_some_and(|(topic, number)| {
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
fn disk_begun(
    moment: &mut Moment,
    event: &Event,
    path: &str,
    action: &DiskAction,
    before: &[Moment],
    written: &mut Files,
) {
    let file = of_path(moment, path);
    moment.layer = Layer::Disk;

    match (action, &event.data) {
        (DiskAction::Write(position), Data::Bytes(bytes)) => {
            moment.kind = "write".to_owned();
            let (records, offsets) = batches(path, bytes);
            moment.offsets = offsets;
            moment.detail = format!("{file} at {position}, {} bytes{records}", bytes.len());

            if path == JOURNAL {
                move_to_journal(&event.node, bytes, before, written);
            }
        }
        (DiskAction::Other(DiskOp::Sync), Data::Files(files)) => {
            moment.kind = "sync".to_owned();
            moment.subject = subject_of(files);
            moment.detail = files.join(" ");

            for path in files {
                let taken = written.remove(&(event.node.to_string(), path.clone()));
                moment.causes.extend(taken.into_iter().flatten());
            }
        }
        (DiskAction::Rename(to), _) => {
            moment.kind = "rename".to_owned();
            moment.detail = format!("{file} to {to}");
        }
        _ => {
            let (kind, layer) = kind_of(action);
            moment.kind = kind.to_owned();
            moment.layer = layer;
            moment.detail = file;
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

/// Reads and opens are frequent and change nothing, so they belong to the engine.
fn kind_of(action: &DiskAction) -> (&'static str, Layer) {
    match action {
        DiskAction::CreateDirectory => ("create-dir", Layer::Disk),
        DiskAction::Remove => ("remove", Layer::Disk),
        DiskAction::Other(DiskOp::SetLen) => ("set-length", Layer::Disk),
        DiskAction::Other(DiskOp::SyncDir) => ("sync-names", Layer::Disk),
        DiskAction::Other(DiskOp::Read) => ("read-file", Layer::Engine),
        DiskAction::Other(DiskOp::Open) => ("open-file", Layer::Engine),
        DiskAction::Other(DiskOp::List) => ("list-files", Layer::Engine),
        _ => ("mount", Layer::Engine),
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
fn disk_done(moment: &mut Moment, begin: &Moment, error: Option<&DiskError>) {
    moment.subject.clone_from(&begin.subject);
    moment.detail.clone_from(&begin.detail);
    moment.layer = begin.layer;
    moment.offsets = begin.offsets;

    moment.kind = match (error, begin.kind.as_str()) {
        (None, "write") => "written".to_owned(),
        (None, "sync") => "synced".to_owned(),
        (None, kind) => format!("{kind}-ok"),
        // A node often looks for a file that need not exist, or creates a directory that may exist.
        (Some(DiskError::NotFound), _) => "not-found".to_owned(),
        (Some(DiskError::Exists), _) => "exists".to_owned(),
        (Some(error), kind) => {
            let why = match error {
                DiskError::Full => "no storage space",
                DiskError::NotSynced => "a file is not synced",
                _ => "an I/O error",
            };
            moment.layer = Layer::Disk;
            moment.detail = format!("{why}: {}", begin.detail);
            format!("{kind}-fails")
        }
    };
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
