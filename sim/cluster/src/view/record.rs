//! Follows a record through a run. The causes of a delivery lead back through the reader's own
//! requests; what a reader of a failure wants to know is where the record came from.

use std::collections::{BTreeMap, BTreeSet};

use super::names::Mentions;
use super::{Layer, MESSAGE_CHARS_MAX, Moment, View, brief};

/// The events that can destroy what a node has written.
const HARMS: [&str; 6] = [
    "power-loss",
    "disk-new",
    "disk-rot",
    "disk-evict",
    "disk-remove",
    "sync-fails",
];
/// The most earlier reads, deliveries and acknowledgements of the record.
const USES_MAX: usize = 12;

impl View {
    /// As [`View::why`], but from a failure or a delivery it follows the record.
    pub fn follow(&self, index: usize) -> Vec<usize> {
        let moment = &self.moments[index];
        let is_delivery = moment.layer == Layer::Story && moment.origin.is_none();

        let earlier = match moment.offsets {
            _ if moment.kind == "failure" => self.evidence_of_failure(moment),
            Some((offset, _)) if is_delivery => self.life_of(&moment.subject, offset, index),
            _ => Vec::new(),
        };
        if earlier.is_empty() {
            return self.why(index);
        }
        earlier.into_iter().chain([index]).rev().collect()
    }

    fn evidence_of_failure(&self, failure: &Moment) -> Vec<usize> {
        let message = brief(&failure.detail, MESSAGE_CHARS_MAX);
        if Mentions::of(&message).places.is_empty() {
            return Vec::new();
        }
        self.evidence(&message)
    }

    /// What happened to the record at this place before `end`. Nothing if it was never written.
    fn life_of(&self, partition: &str, offset: i64, end: usize) -> Vec<usize> {
        let mut events = BTreeSet::from_iter(self.writes(partition, offset, end));
        let Some(&first) = events.first() else {
            return Vec::new();
        };
        events.extend(self.changes_of_log(partition, first, end));
        events.extend(self.harms(partition, offset, end));

        let place = format!("{partition}@{offset}");
        let uses = (first..end).rev().filter(|index| {
            let moment = &self.moments[*index];
            moment.layer == Layer::Story && Mentions::of(&moment.detail).names.contains(&place)
        });
        for (count, index) in uses.enumerate() {
            let send = self.moments[index].origin;
            if count < USES_MAX || send.is_some() {
                events.insert(index);
                events.extend(send);
            }
        }

        events.into_iter().collect()
    }

    /// For each node that wrote this place, the first later event that may have destroyed its copy.
    /// It is the event and not its fault, since many faults wait for their moment.
    pub(super) fn harms(&self, partition: &str, offset: i64, end: usize) -> Vec<usize> {
        let mut harm_by_writer = BTreeMap::new();
        for (index, moment) in self.moments[..end].iter().enumerate() {
            if moment.writes(partition, offset) {
                harm_by_writer.entry(&moment.node).or_insert(None);
            } else if HARMS.contains(&moment.kind.as_str())
                && let Some(harm) = harm_by_writer.get_mut(&moment.node)
            {
                harm.get_or_insert(index);
            }
        }
        harm_by_writer.into_values().flatten().collect()
    }
}

impl Moment {
    /// Whether a node writes this place to its log. An append has offsets if it stays in memory.
    pub(super) fn writes(&self, partition: &str, offset: i64) -> bool {
        let covers = |(first, last): (i64, i64)| (first..=last).contains(&offset);
        matches!(self.kind.as_str(), "write" | "appended")
            && self.subject == partition
            && self.offsets.is_some_and(covers)
    }
}
