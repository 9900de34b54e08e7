//! When the commits of a broker wait for a backup, and which offsets the groups had at that moment.
//!
//! 1. A commit that passes breaks every hold, and the end of a broken hold fails. So no cut rests on
//!    a clock.
//! 2. Commits wait for [`HOLD_MAX`] at most, however many holds overlap. So a dead backup stops nobody.
//! 3. After a commit has waited that long, no hold begins for [`REST`]. Otherwise a backup that is
//!    always too slow would stall one commit after the other.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_batch::{Batch, BatchError, Limits, Record, read_end_marker};
use milena_types::{Instant, Offset, ProducerId};
use milena_wire::group_record::GroupRecord;

use crate::backup::OffsetChange;

/// The longest wait of a commit.
pub const HOLD_MAX: Duration = Duration::from_secs(2);
/// The time without holds after such a wait.
pub const REST: Duration = Duration::from_secs(10);

const HOLDS_MAX: usize = 100;

/// The holds of one broker.
#[derive(Default, Debug)]
pub struct Holds {
    unbroken: BTreeSet<u64>,
    /// When the unbroken holds lapse.
    deadline: Option<Instant>,
    rests_until: Option<Instant>,
    /// The number of commits that have passed, and have no answer yet.
    undecided: usize,
}

impl Holds {
    /// Returns whether the hold `id` has begun.
    pub fn begin(&mut self, id: u64, now: Instant) -> bool {
        if self.rests_until.is_some_and(|until| now < until) {
            return false;
        }
        if self.held_until(now).is_none() {
            self.unbroken.clear();
            self.deadline = Some(now.after(HOLD_MAX));
        }
        self.unbroken.len() < HOLDS_MAX && self.unbroken.insert(id)
    }

    /// Returns whether no commit has passed since the hold `id` began.
    pub fn end(&mut self, id: u64) -> bool {
        self.unbroken.remove(&id)
    }

    /// Until when a commit waits, unless the holds end sooner.
    pub fn held_until(&self, now: Instant) -> Option<Instant> {
        self.deadline
            .filter(|deadline| now < *deadline && !self.unbroken.is_empty())
    }

    /// A commit goes to its coordinator.
    pub fn pass(&mut self, has_timed_out: bool, now: Instant) {
        if has_timed_out {
            self.rests_until = Some(now.after(REST));
        }
        self.unbroken.clear();
        self.undecided += 1;
    }

    /// The coordinator has answered a commit.
    pub fn decided(&mut self) {
        self.undecided = self
            .undecided
            .checked_sub(1)
            .expect("the commit has passed");
    }

    /// Whether a commit may still be decided in spite of a hold.
    pub fn has_undecided(&self) -> bool {
        self.undecided > 0
    }
}

/// What a stretch of `__consumer_offsets` has changed. As in the coordinator, a transaction counts from
/// its marker on, and of two commits the later record wins.
#[derive(Default)]
pub struct OffsetReplay {
    pending: BTreeMap<ProducerId, Vec<(Offset, OffsetChange)>>,
    /// By group, topic and partition.
    latest: BTreeMap<(String, String, i32), (Offset, OffsetChange)>,
}

impl OffsetReplay {
    /// Takes the next batch.
    pub fn add(&mut self, batch: &Batch) -> Result<(), BatchError> {
        let attributes = batch.header.attributes;
        let producer = batch.header.producer_id;
        for record in batch.records(&Limits::default())? {
            let record = record?;
            if !attributes.is_control() {
                let change = change_in(&record).map(|change| (record.offset, change));
                if attributes.is_transactional() {
                    self.pending.entry(producer).or_default().extend(change);
                } else {
                    self.apply(change);
                }
            } else if let Some(marker) = read_end_marker(&record)?
                && let Some(changes) = self.pending.remove(&producer)
                && marker.committed
            {
                self.apply(changes);
            }
        }
        Ok(())
    }

    /// The last change of each offset.
    pub fn into_changes(self) -> impl Iterator<Item = OffsetChange> {
        self.latest.into_values().map(|(_, change)| change)
    }

    fn apply(&mut self, changes: impl IntoIterator<Item = (Offset, OffsetChange)>) {
        for (position, change) in changes {
            let key = (change.group.clone(), change.topic.clone(), change.partition);
            if self
                .latest
                .get(&key)
                .is_none_or(|(known, _)| *known < position)
            {
                self.latest.insert(key, (position, change));
            }
        }
    }
}

/// The coordinator has loaded or written the record, so one that cannot be decoded is of another type.
fn change_in(record: &Record) -> Option<OffsetChange> {
    match GroupRecord::decode(record.key.as_ref()?, record.value.as_ref()) {
        Ok(GroupRecord::OffsetCommit(key, value)) => Some(OffsetChange {
            group: key.group.to_string(),
            topic: key.topic.to_string(),
            partition: key.partition,
            committed: value.map(|value| (value.offset, value.metadata.to_string())),
        }),
        _ => None,
    }
}
