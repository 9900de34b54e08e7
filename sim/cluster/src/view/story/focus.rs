//! What a run has failed on. An oracle fails the run in the turn in which it sees the step that
//! breaks its rule, so the last facts of that turn say which partition and offsets are concerned.

use std::collections::BTreeSet;
use std::ops::Range;

use milena_world::WorldFact;

use super::draft::Draft;
use crate::facts::{ClusterFact, Subject};
use crate::view::recording::{Known, Recording};

/// The most surprises whose records a story follows.
const FOLLOWED_MAX: usize = 2;

#[derive(Default, Debug)]
pub(super) struct Focus {
    /// The event of the failure.
    pub failure: Option<usize>,
    /// The machine on which it has happened.
    pub machine: String,
    /// None if it concerns everything.
    pub subjects: BTreeSet<Subject>,
    /// The records that the story follows, each with the name of its partition.
    pub records: Vec<(String, Range<i64>)>,
}

impl Focus {
    pub fn of(recording: &Recording, drafts: &[Draft]) -> Focus {
        let mut focus = Focus::default();
        let is_failure = |known: &Known| matches!(known, Known::World(WorldFact::Failed));
        if let Some(failure) = recording.known.iter().rposition(is_failure) {
            focus.take_failure(recording, drafts, failure);

            // A timeout names no partition, but one that is stuck at the end is likely to be its cause.
            if focus.subjects.is_empty() {
                let stuck = drafts.iter().filter(|draft| draft.kind == "stuck");
                let subjects = stuck.flat_map(|draft| draft.subjects.iter().cloned());
                focus.subjects.extend(subjects);
            }
        }

        // A loss may be noticed long after it has happened.
        let surprises = drafts
            .iter()
            .filter(|draft| draft.is_surprise && focus.concerns(draft));
        let mut records = Vec::new();
        for draft in surprises {
            records.extend(
                draft
                    .log
                    .as_ref()
                    .map(|log| log.name.clone())
                    .zip(draft.offsets.clone()),
            );
        }
        focus.records.extend(records.into_iter().take(FOLLOWED_MAX));
        focus
    }

    fn take_failure(&mut self, recording: &Recording, drafts: &[Draft], failure: usize) {
        let events = recording.events;
        let failed = &events[failure];
        self.failure = Some(failure);
        recording.machine_of(failed).clone_into(&mut self.machine);

        // The check of a reply can come before or after the event that sends it.
        let is_in_turn = |index: &usize| {
            events[*index].task == failed.task && events[*index].at_ns == failed.at_ns
        };
        let before = (0..failure).rev().take_while(is_in_turn);
        let after = (failure..events.len()).take_while(is_in_turn);

        for index in before.chain(after) {
            let mut told = drafts
                .iter()
                .filter(|draft| draft.last == index && !draft.subjects.is_empty());
            if let Some(first) = told.next() {
                // Of the partitions of one reply, the surprising one is likely to be the cause.
                let draft = told
                    .find(|draft| draft.is_surprise && !first.is_surprise)
                    .unwrap_or(first);
                self.subjects.extend(draft.subjects.iter().cloned());
                self.records.extend(
                    draft
                        .log
                        .as_ref()
                        .map(|log| log.name.clone())
                        .zip(draft.offsets.clone()),
                );
                return;
            }
            if let Some(fact) = recording.known[index].of_cluster()
                && self.take_fact(fact)
            {
                return;
            }
        }
    }

    /// Whether `fact` says what the failure is about.
    fn take_fact(&mut self, fact: &ClusterFact) -> bool {
        match fact {
            ClusterFact::Operation(operation) => {
                self.subjects.extend(operation.subjects.iter().cloned());
                if let Some((partition, offset)) = operation.partition().zip(operation.offset) {
                    self.records
                        .push((partition.to_owned(), offset..offset + 1));
                }
            }
            ClusterFact::Log(log) => {
                _ = self
                    .subjects
                    .insert(Subject::Partition(log.id.name.clone()))
            }
            ClusterFact::Replica(id, _) => {
                _ = self.subjects.insert(Subject::Partition(id.name.clone()))
            }
            ClusterFact::CoordinatorLoaded { partition, .. } => {
                _ = self.subjects.insert(Subject::Partition(partition.clone()))
            }
            ClusterFact::Audited(subject) => _ = self.subjects.insert(subject.clone()),
            _ => return false,
        }

        for subject in self.subjects.clone() {
            if let Subject::Partition(name) = subject {
                self.subjects.extend(Subject::stored_in(&name));
            }
        }
        true
    }

    pub fn concerns(&self, draft: &Draft) -> bool {
        let is_shared = |subject: &Subject| self.subjects.contains(subject);
        self.subjects.is_empty()
            || draft.subjects.is_empty()
            || draft.subjects.iter().any(is_shared)
    }

    /// Whether `draft` tells of a record that the story follows.
    pub fn follows(&self, draft: &Draft) -> bool {
        let Some((log, offsets)) = draft.log.as_ref().zip(draft.offsets.as_ref()) else {
            return false;
        };
        let mut followed = self.records.iter();
        followed.any(|(name, records)| *name == log.name && offsets.contains(&records.start))
    }
}
