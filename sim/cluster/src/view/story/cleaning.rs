//! Sentences about the cleaner.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::draft::{ASIDE, ROUTINE, SURPRISE, Surprise, surprise};
use super::narrator::Narrator;
use super::partitions::Replica;
use super::words::{name, names, offsets, span};
use crate::facts::{LogFact, Record, RecordKind};

impl Narrator<'_> {
    pub(super) fn tell_cleaning(&mut self, log: &LogFact, end: i64) {
        let event = self.event();
        self.memory.cleanings.insert(event.task, log.id.clone());
        let Some((_, replica)) = self.replica_of(log) else {
            return;
        };

        let committed = replica.high_watermark;
        let uncommitted = format!("Only the records below offset {committed} are committed.");
        let surprise = surprise(uncommitted, "beyond the high watermark")
            .filter(|_| end > committed && replica.leads);

        let title = self.partitions.title(&log.id);
        let sentence = format!(
            "A cleaner of {} begins to compact {title} below offset {end}.",
            event.node
        );
        let draft = self.draft("cleaning", ASIDE, sentence).of_log(&log.id);
        draft
            .step(format!("begins to compact {title}"))
            .surprise(surprise);
    }

    pub(super) fn tell_swap(&mut self, log: &LogFact, replaced: &Range<i64>, kept: &[Record]) {
        let node = &*self.event().node;
        let Some((_, replica)) = self.replica_of(log) else {
            return;
        };

        let mut removed = replica.within(replaced.clone());
        removed.retain(|record| {
            kept.binary_search_by_key(&record.offset, |kept| kept.offset)
                .is_err()
        });
        let surprise = surprise_of_swap(replica, &removed, kept);
        if removed.is_empty() && surprise.is_none() {
            return;
        }

        let title = self.partitions.title(&log.id);
        let what = if removed.is_empty() {
            "nothing".to_owned()
        } else {
            names(&removed)
        };
        let sentence = format!(
            "A cleaner of {node} replaces {} of {title}, and removes {what}.",
            offsets(replaced)
        );
        let concerned = if removed.is_empty() {
            replaced.clone()
        } else {
            span(&removed)
        };
        let draft = self
            .draft("swap", ROUTINE, sentence)
            .of_log(&log.id)
            .at(concerned);
        draft
            .step(format!("the cleaner removes {what}"))
            .surprise(surprise);
    }

    /// The current task changes the file at `path`. A cleaner reaches its files by their paths, and
    /// these may lead into another topic by now.
    pub(super) fn tell_late_cleaner(&mut self, path: &str) {
        let event = self.event();
        let Some(old) = self.memory.cleanings.get(&event.task) else {
            return;
        };
        let is_in_folder = path
            .split_once('/')
            .is_some_and(|(folder, _)| folder == old.name);
        if !is_in_folder || !self.partitions.deleted.contains(&old.topic_id) {
            return;
        }

        let mut namesakes = self
            .partitions
            .on(&event.node)
            .filter(|(id, _)| id.name == old.name);
        let Some((new, _)) =
            namesakes.find(|(id, _)| !self.partitions.deleted.contains(&id.topic_id))
        else {
            return;
        };
        let new = new.clone();
        drop(namesakes);

        let sentence = format!(
            "The cleaner of {} that began on the deleted {name} still runs, and changes files in the folder of the new {name}.",
            event.node,
            name = new.name
        );
        if let Some(draft) = self.draft_once("late cleaner", SURPRISE, sentence) {
            draft.add(&format!("The first is {path}."));
            draft
                .of_log(&new)
                .step("the old cleaning changes a file of the new topic")
                .is_surprise = true;
        }
    }
}

fn surprise_of_swap(replica: &Replica, removed: &[Record], kept: &[Record]) -> Option<Surprise> {
    if let Some(foreign) = kept.iter().find(|record| !replica.has(record)) {
        let sentence = format!(
            "The new segment has {} at offset {}, which this log never had there.",
            name(foreign),
            foreign.offset
        );
        return surprise(sentence, "a foreign record appears");
    }

    let mut offsets_by_key: BTreeMap<u64, BTreeSet<i64>> = BTreeMap::new();
    for record in replica.records.values() {
        if let Some(key) = record.key {
            offsets_by_key.entry(key).or_default().insert(record.offset);
        }
    }

    for record in removed
        .iter()
        .filter(|record| record.kind == RecordKind::Plain && record.key.is_some())
    {
        let of_key = record.key.and_then(|key| offsets_by_key.get(&key));
        let mut later = of_key
            .into_iter()
            .flat_map(|offsets| offsets.range(record.offset + 1..));
        let what = format!("{} at offset {}", name(record), record.offset);
        match later.next() {
            None => {
                return surprise(
                    format!("No later record has the key of {what}."),
                    "the newest value of its key",
                );
            }
            Some(next) if *next >= replica.high_watermark && replica.leads => {
                let sentence = format!(
                    "The record that replaces {what} is at offset {next}, and is not committed."
                );
                return surprise(sentence, "its successor is not committed");
            }
            Some(_) => {}
        }
    }
    None
}
