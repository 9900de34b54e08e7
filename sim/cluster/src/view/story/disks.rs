//! Sentences about disks and files.

use std::collections::BTreeMap;

use milena_log::journal::JOURNAL;
use milena_log::journal::format::{FIRST_GROUP, Header};
use milena_world::{Data, DiskAction, DiskChange, DiskEffect, DiskError, DiskOp, WorldFact};

use super::draft::{ASIDE, Draft, FAULT, TURN, surprise};
use super::narrator::Narrator;
use super::words::{list, names, span};
use crate::view::recording::Known;

/// The most files that a sentence names.
const FILES_MAX: usize = 2;
const MORE_FILES: &str = "Further files change too.";

impl Narrator<'_> {
    pub(super) fn tell_disk_change(&mut self, change: &DiskChange) {
        let event = self.event();
        let machine = &*event.node;
        let disk = format!("The disk of {machine}");

        let label = match change {
            // The files that a run begins with are no fault.
            DiskChange::Overwritten(_) if event.at_ns == 0 => return,
            DiskChange::Unstalled => return self.repair(format!("{disk} works again")),
            DiskChange::Faulty(op, effect) => {
                let operations = plural(*op);
                match effect {
                    // The sentence comes when an operation fails.
                    DiskEffect::Eio | DiskEffect::Enospc => return,
                    DiskEffect::Slow(by) => {
                        format!("{operations} of {machine} take {by:.1?} longer")
                    }
                    DiskEffect::Short => {
                        format!("Reads of {machine} return fewer bytes than it asks for")
                    }
                    DiskEffect::Misdirect => {
                        format!("A write of {machine} will land in another file")
                    }
                    DiskEffect::Lie => format!("Syncs of {machine} succeed without doing anything"),
                }
            }
            DiskChange::Stalled => format!("{disk} hangs"),
            DiskChange::Limited => format!("{disk} fills up"),
            DiskChange::Corrupted(path) => format!("A bit flips in {path} on {machine}"),
            DiskChange::Overwritten(path) => {
                return self.tell_tampering(format!("{path} gets other content"));
            }
            DiskChange::Removed(path) => return self.tell_tampering(format!("{path} disappears")),
            DiskChange::Unmounted => format!("{disk} is not mounted"),
            DiskChange::Replaced => format!("{disk} is replaced by an empty one"),
            _ => return,
        };
        self.fault_once("disk", label);
    }

    /// All files of a machine that change at one moment share a sentence.
    fn tell_tampering(&mut self, change: String) {
        let event = self.event();
        let is_of_moment = |draft: &Draft| {
            draft.kind == "tampering"
                && draft.machine == *event.node
                && self.time_at(draft.event) == event.at_ns
        };

        if self.drafts.last().is_some_and(is_of_moment) {
            let draft = self.drafts.last_mut().expect("it was just looked at");
            // Each disk of a machine has files of the same names.
            if draft.sentence.contains(&change) || draft.sentence.ends_with(MORE_FILES) {
                return;
            }

            if draft.sentence.matches("Also, ").count() + 1 < FILES_MAX {
                draft.add(&format!("Also, {change}."));
            } else {
                draft.add(MORE_FILES);
            }
        } else {
            self.fault("tampering", format!("On {}, {change}", event.node));
        }
    }

    pub(super) fn tell_disk_begins(&mut self, disk: &str, path: &str, action: &DiskAction) {
        let event = self.event();
        let file = |path: &str| (event.node.to_string(), disk.to_owned(), path.to_owned());
        let unsynced = &mut self.memory.unsynced_files;

        match (action, &event.data) {
            (DiskAction::Write(_), _) => _ = unsynced.entry(file(path)).or_default(),
            (DiskAction::Remove, _) => _ = unsynced.remove(&file(path)),
            (DiskAction::Rename(to), _) => {
                unsynced.remove(&file(to));
                if unsynced.remove(&file(path)).is_some() {
                    unsynced.insert(file(to), Some(self.now));
                }
            }
            (DiskAction::Other(DiskOp::Sync), Data::Files(paths)) => {
                for path in paths {
                    unsynced.remove(&file(path));
                }
            }
            _ => {}
        }

        if let (DiskAction::Write(..FIRST_GROUP), Data::Bytes(bytes)) = (action, &event.data)
            && path == JOURNAL
            && let Ok(header) = Header::decode(bytes)
        {
            self.tell_freed_journal(disk, header.oldest.sequence);
        }
        if let Some((log, file)) = path
            .split_once('/')
            .filter(|(_, file)| file.ends_with(".log"))
        {
            self.follow_opening(log, file, action);
        }
        if !matches!(action, DiskAction::Other(_)) {
            self.tell_late_cleaner(path);
        }
    }

    /// Follows what a start does with the segment `file` of a `log` that may have torn files.
    fn follow_opening(&mut self, log: &str, file: &str, action: &DiskAction) {
        let node = &*self.event().node;
        let key = (node.to_owned(), log.to_owned());
        if !self.memory.torn.contains(&key) {
            return;
        }

        let mut replicas = self.partitions.on(node);
        let is_opening = replicas.any(|(id, replica)| id.name == log && !replica.is_open);
        drop(replicas);
        let is_removal = matches!(action, DiskAction::Remove | DiskAction::Rename(_));

        if is_opening && is_removal {
            let sentence = format!(
                "While it opens {log}, {node} removes the segment {file}. It has read no segment to rebuild the files that were not synced."
            );
            self.draft("removal", TURN, sentence)
                .about_partition(log)
                .step(format!("removes a segment of {log} unread"));
        }
        if !is_opening || is_removal || *action == DiskAction::Other(DiskOp::Read) {
            self.memory.torn.remove(&key);
        }
    }

    /// The journal gets a header with which a replay begins at the group `oldest`.
    fn tell_freed_journal(&mut self, disk: &str, oldest: u64) {
        let node = &*self.event().node;
        let mut endangered = Vec::new();
        for (id, replica) in self.partitions.on(node) {
            let freed = replica.in_journal.range(..oldest).next_back();
            let records = freed
                .map(|(_, end)| replica.within(replica.segment_synced..*end))
                .unwrap_or_default();
            if replica.disk == disk
                && !records.is_empty()
                && !self.partitions.deleted.contains(&id.topic_id)
            {
                endangered.push((id.clone(), records));
            }
        }

        for (id, records) in endangered {
            let what = names(&records);
            let sentence = format!(
                "{node} frees the part of its journal that has {what} of {}.",
                self.partitions.title(&id)
            );
            let unsynced = surprise(
                "Only the journal was synced, and the segment is not.".to_owned(),
                "the segment is not synced",
            );
            let draft = self
                .draft("journal", TURN, sentence)
                .of_log(&id)
                .at(span(&records));
            draft
                .step(format!("frees {what} in the journal"))
                .surprise(unsynced);
        }
    }

    pub(super) fn tell_disk_ends(&mut self, error: Option<&DiskError>) {
        let why = match error {
            // A node often looks for a file that need not exist, or creates a directory that may exist.
            None | Some(DiskError::NotFound | DiskError::Exists) => return,
            Some(DiskError::Full) => "because the disk is full",
            Some(_) => "with an I/O error",
        };
        let event = self.event();
        let Some(begin) = event.cause.map(|cause| cause as usize) else {
            return;
        };
        let Known::World(WorldFact::DiskBegan { path, action, .. }) = &self.recording.known[begin]
        else {
            return;
        };

        let files = match &self.recording.events[begin].data {
            Data::Files(files) if !files.is_empty() => list(files.iter().take(FILES_MAX)),
            _ if path.is_empty() => "its log directory".to_owned(),
            _ => path.clone(),
        };
        let operation = singular(action);
        let sentence = format!("On {}, {operation} {files} fails {why}.", event.node);
        if let Some(draft) = self.draft_once("disk error", FAULT, sentence) {
            draft.step(format!("{operation} a file fails"));
        }
    }

    /// The files that a power loss of `machine` may have torn or emptied.
    pub(super) fn tell_unsynced_files(&mut self, machine: &str) {
        let unsynced = &mut self.memory.unsynced_files;
        let of_machine = Vec::from_iter(unsynced.extract_if(.., |(node, ..), _| node == machine));

        let mut by_log: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for ((_, _, path), rename) in &of_machine {
            if let Some(rename) = rename {
                self.tell_unsynced_rename(*rename, path);
            }
            // The sentence about the power loss has the records, and every start rebuilds an index.
            if let Some((log, file)) = path.split_once('/')
                && !file.ends_with(".log")
                && !file.ends_with("index")
            {
                by_log.entry(log).or_default().push(file);
            }
        }

        for (log, files) in by_log {
            self.memory
                .torn
                .insert((machine.to_owned(), log.to_owned()));
            let files = list(files.iter().rev().take(FILES_MAX));
            let sentence = format!(
                "{machine} had not synced {files} of {log}, so the power loss may have torn them. A start must check such files, and can rebuild them from the segments."
            );
            self.draft("unsynced files", ASIDE, sentence)
                .about_partition(log)
                .step(format!("files of {log} are not synced"));
        }
    }

    /// The old content is gone with the `rename`, and the new one may be lost.
    fn tell_unsynced_rename(&mut self, rename: usize, path: &str) {
        let power_loss = std::mem::replace(&mut self.now, rename);
        let sentence = format!(
            "{} renames a new file to {path}, and has not synced its content.",
            self.event().node
        );
        let draft = self
            .draft("rename", TURN, sentence)
            .step("renames a file that is not synced");
        if let Some((log, _)) = path.split_once('/') {
            draft.about_partition(log);
        }
        self.now = power_loss;
    }
}

fn singular(action: &DiskAction) -> &'static str {
    match action {
        DiskAction::Write(_) => "a write to",
        DiskAction::Rename(_) => "renaming",
        DiskAction::CreateDirectory => "creating",
        DiskAction::Remove => "removing",
        DiskAction::Other(DiskOp::Sync | DiskOp::SyncDir) => "a sync of",
        DiskAction::Other(DiskOp::Read | DiskOp::List) => "a read of",
        DiskAction::Other(DiskOp::SetLen) => "resizing",
        _ => "opening",
    }
}

fn plural(op: DiskOp) -> &'static str {
    match op {
        DiskOp::Read => "Reads",
        DiskOp::Write => "Writes",
        DiskOp::Sync => "Syncs",
        DiskOp::SyncDir => "Syncs of directories",
        _ => "Operations on files",
    }
}
