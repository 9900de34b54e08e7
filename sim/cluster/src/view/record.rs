//! Follows a record through a run. The causes of a delivery lead back through the reader's own
//! requests; what a reader of a failure wants to know is where the record came from.

use std::collections::{BTreeMap, BTreeSet};

use super::{Layer, Moment, View};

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
/// The most writes of its offset, and the most changes of its log.
const WRITES_MAX: usize = 2;
const CHANGES_MAX: usize = 3;

impl View {
    /// As [`View::why`], but from a failure or a delivery it follows the record.
    pub fn follow(&self, index: usize) -> Vec<usize> {
        let moment = &self.moments[index];
        let is_delivery = moment.layer == Layer::Story && moment.origin.is_none();

        let earlier = match moment.offsets {
            _ if moment.kind == "failure" => self.life_before_failure(index),
            Some((offset, _)) if is_delivery => self.life_of(&moment.subject, offset, index),
            _ => Vec::new(),
        };
        if earlier.is_empty() {
            return self.why(index);
        }
        earlier.into_iter().chain([index]).rev().collect()
    }

    /// The life of the record of the operation at which the run has failed, if that has one.
    pub(super) fn life_before_failure(&self, failure: usize) -> Vec<usize> {
        let is_operation = |moment: &&Moment| moment.layer == Layer::Story;
        match self.moments[..failure].iter().rfind(is_operation) {
            Some(Moment {
                subject,
                offsets: Some((offset, _)),
                ..
            }) => self.life_of(subject, *offset, failure),
            _ => Vec::new(),
        }
    }

    /// The writes of a leader to this place, each with its request. If there are none, the first
    /// write of any node.
    fn writes(&self, partition: &str, offset: i64, end: usize) -> Vec<usize> {
        let mut writes = (0..end).filter(|index| self.moments[*index].writes(partition, offset));

        let requested = writes
            .clone()
            .filter_map(|write| Some([self.request_of(write)?, write]));
        let events: Vec<usize> = requested.take(WRITES_MAX).flatten().collect();
        if events.is_empty() {
            return Vec::from_iter(writes.next());
        }
        events
    }

    /// The request that a node handled when it did `write`. A follower writes what a reply has brought.
    fn request_of(&self, write: usize) -> Option<usize> {
        let written = &self.moments[write];
        let is_own = |frame: &Moment| frame.layer == Layer::Wire && frame.node == written.node;

        let mut causes = self.why(write).into_iter();
        let cause = causes.find(|cause| self.moments[*cause].layer == Layer::Wire);
        let is_request = |index: &usize| self.moments[*index].kind == "request-in";
        let direct = cause.filter(|index| is_own(&self.moments[*index]) && is_request(index));

        // A produce that had to wait for its log was woken by whatever opened that.
        let brings_records = |index: &usize| {
            let frame = &self.moments[*index];
            let is_produce = is_request(index) && frame.detail.starts_with("Produce");
            is_own(frame)
                && frame.subject == written.subject
                && (is_produce || frame.kind == "reply-in")
        };
        direct.or_else(|| (0..write).rfind(brings_records).filter(is_request))
    }

    /// The first new leaders of a partition between two events, and its logs that were opened or truncated.
    fn changes_of_log(&self, partition: &str, from: usize, end: usize) -> Vec<usize> {
        let is_change = |index: &usize| {
            let moment = &self.moments[*index];
            moment.subject == partition && matches!(moment.kind.as_str(), "leads" | "log-state")
        };
        (from..end).filter(is_change).take(CHANGES_MAX).collect()
    }

    /// What happened to the record at this place before `end`. Nothing if it was never written.
    fn life_of(&self, partition: &str, offset: i64, end: usize) -> Vec<usize> {
        let mut events = BTreeSet::from_iter(self.writes(partition, offset, end));
        let Some(&first) = events.first() else {
            return Vec::new();
        };
        events.extend(self.changes_of_log(partition, first, end));
        events.extend(self.harms(partition, offset, end));

        let uses = (first..end).rev().filter(|index| {
            let moment = &self.moments[*index];
            moment.layer == Layer::Story
                && moment.subject == partition
                && moment.offsets == Some((offset, offset))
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
    fn harms(&self, partition: &str, offset: i64, end: usize) -> Vec<usize> {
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
    fn writes(&self, partition: &str, offset: i64) -> bool {
        let covers = |(first, last): (i64, i64)| (first..=last).contains(&offset);
        matches!(self.kind.as_str(), "write" | "appended")
            && self.subject == partition
            && self.offsets.is_some_and(covers)
    }
}
