//! The transactional ids of a partition, with their deadlines.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_machine::Now;
use milena_probe::{always, expensive};
use milena_types::{Instant, Offset, Timestamp, TopicPartition};
use milena_wire::Str;

use crate::partitions::Partitions;
use crate::settings::Settings;
use crate::status::Status;
use crate::transaction::{NO_TIMEOUT_MS, Transaction};

/// A transactional id: its hard state, and what is lost at a failover.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub state: Transaction,
    /// The offset of its last record.
    offset: Offset,
    /// The offset of the record before that one. It identifies a decision, since the decision is
    /// made when that record is the last one. After compaction it may be unknown; then it is the
    /// offset of the decision itself.
    pub decision: Offset,
    /// The partitions that have the marker of the current decision.
    pub marked: Partitions,
    /// When the transaction times out, or the id expires.
    deadline: Option<Instant>,
}

impl Entry {
    /// Identifies the next decision.
    pub(crate) fn next_decision(&self) -> Offset {
        self.offset
    }

    /// Notes that these partitions have the marker. Returns whether all have it now.
    pub(crate) fn mark(&mut self, partitions: &[TopicPartition]) -> bool {
        always!(
            self.state.status.prepared().is_some(),
            "only a decided transaction has markers"
        );

        for TopicPartition { topic, partition } in partitions {
            if self.state.partitions.contains(topic.as_str(), *partition) {
                self.marked.insert(topic, *partition);
            }
        }

        self.marked == self.state.partitions
    }
}

/// All transactional ids.
#[derive(Clone, Debug)]
pub(crate) struct Entries {
    by_id: BTreeMap<Str, Entry>,
    deadlines: BTreeSet<(Instant, Str)>,
    settings: Settings,
    /// The latest time that was seen. `None` while the log is loaded; there are no deadlines yet.
    now: Option<Now>,
}

impl Entries {
    /// No ids.
    pub(crate) fn new(settings: Settings) -> Entries {
        Entries {
            by_id: BTreeMap::new(),
            deadlines: BTreeSet::new(),
            settings,
            now: None,
        }
    }

    /// Sets the time, from which new deadlines are computed. The first call sets the deadlines of
    /// all ids.
    pub(crate) fn set_time(&mut self, now: Now) {
        if self.now.replace(now).is_some() {
            return;
        }

        for (id, entry) in &mut self.by_id {
            entry.deadline = deadline(&entry.state, &self.settings, now);
            if let Some(deadline) = entry.deadline {
                self.deadlines.insert((deadline, id.clone()));
            }
        }
    }

    /// The id with this name.
    pub(crate) fn get(&self, id: &Str) -> Option<&Entry> {
        self.by_id.get(id)
    }

    /// The same, for changes that are not in the log.
    pub(crate) fn get_mut(&mut self, id: &Str) -> Option<&mut Entry> {
        self.by_id.get_mut(id)
    }

    /// All ids, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Str, &Entry)> {
        self.by_id.iter()
    }

    /// Sets the state of an id to that of its record at `offset`.
    pub(crate) fn set(&mut self, id: &Str, state: Transaction, offset: Offset) {
        let id = match self.by_id.get_key_value(id) {
            Some((id, _)) => id.clone(),
            // the name must not keep a whole request in memory
            None => id.detached(),
        };

        let before = self.by_id.get(&id);
        let is_same_transaction = before.is_some_and(|before| {
            before.state.status == Status::Ongoing
                && state.status == Status::Ongoing
                && before.state.started == state.started
        });
        let deadline = match before {
            // a clock that jumped since must not end the transaction
            Some(before) if is_same_transaction => before.deadline,
            _ => self
                .now
                .and_then(|now| deadline(&state, &self.settings, now)),
        };

        expensive!(
            before.is_none_or(|before| before.offset <= offset),
            "the records of {id:?} are applied in order, since their offsets identify decisions"
        );
        let decision = before.map_or(offset, |before| before.offset);
        self.forget_deadline(&id);
        if let Some(deadline) = deadline {
            self.deadlines.insert((deadline, id.clone()));
        }

        let entry = Entry {
            state,
            offset,
            decision,
            marked: Partitions::default(),
            deadline,
        };
        self.by_id.insert(id, entry);
    }

    /// Removes an id.
    pub(crate) fn remove(&mut self, id: &Str) {
        self.forget_deadline(id);
        self.by_id.remove(id);
    }

    /// The first deadline.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    /// The first `max` ids whose deadline has passed.
    pub(crate) fn due(&self, now: Instant, max: usize) -> Vec<Str> {
        let due = self
            .deadlines
            .iter()
            .take_while(|(deadline, _)| *deadline <= now);
        due.take(max).map(|(_, id)| id.clone()).collect()
    }

    /// Moves the deadline of an id.
    pub(crate) fn postpone(&mut self, id: &Str, until: Instant) {
        self.forget_deadline(id);
        if let Some(entry) = self.by_id.get_mut(id) {
            entry.deadline = Some(until);
            self.deadlines.insert((until, id.clone()));
        }
    }

    fn forget_deadline(&mut self, id: &Str) {
        if let Some(entry) = self.by_id.get_mut(id)
            && let Some(deadline) = entry.deadline.take()
        {
            let was_listed = self.deadlines.remove(&(deadline, id.clone()));
            always!(
                was_listed,
                "the deadline of an entry is in the set of deadlines"
            );
        }
    }
}

/// The first periodic check after the transaction has timed out, or the id has expired. Producers
/// rely on Kafka accepting a late commit until that check. A decided transaction has no deadline.
fn deadline(state: &Transaction, settings: &Settings, now: Now) -> Option<Instant> {
    let (since, span, interval) = match state.status {
        Status::PrepareCommit | Status::PrepareAbort => return None,
        Status::Ongoing if state.timeout_ms == NO_TIMEOUT_MS => return None,
        Status::Ongoing => {
            let timeout_ms = u64::try_from(state.timeout_ms).unwrap_or_default();
            let timeout = Duration::from_millis(timeout_ms);
            (state.started, timeout, settings.timeout_check_interval)
        }
        Status::Empty | Status::CompleteCommit | Status::CompleteAbort => (
            state.updated,
            settings.id_expiration,
            settings.expiration_check_interval,
        ),
    };

    let remaining = span.saturating_sub(age(since, now.wall));
    let due = now.monotonic.after(remaining);
    let interval_nanos = u64::try_from(interval.as_nanos()).unwrap_or(u64::MAX);
    let next_check = due.0.checked_next_multiple_of(interval_nanos);
    Some(next_check.map_or(due, Instant))
}

/// How long ago `since` was. Zero if another node's clock was ahead.
fn age(since: Timestamp, now: Timestamp) -> Duration {
    Duration::from_millis(u64::try_from(now.0.saturating_sub(since.0)).unwrap_or_default())
}
