//! The state of every offset from the start offset to the end offset, as ranges of equal state.
//!
//! The ranges have no holes and never overlap, and neighbours always differ. A member that fetches
//! and accepts thousands of records at once therefore costs one entry.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use milena_probe::{expensive, verify};
use milena_types::{Instant, Offset};

use super::event::Cause;

/// Where a record is on its way. Kafka stores the first three as "available".
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum State {
    /// The next fetch may get it.
    Available,
    /// An earlier record with its key is unfinished, or its key has not been read yet.
    Blocked,
    /// It waits until its release is stored and its back-off has ended.
    Released { until: Instant },
    /// A member holds it.
    Acquired { member: Arc<str>, until: Instant },
    /// It was given up, and its dead letter is not committed yet.
    Archiving(Cause),
    /// A member accepted it.
    Acknowledged,
    /// It was given up, or there is nothing to deliver at this offset.
    Archived,
}

impl State {
    pub(super) fn is_finished(&self) -> bool {
        matches!(self, State::Acknowledged | State::Archived)
    }

    /// Whether the record is never delivered again.
    fn has_ended(&self) -> bool {
        self.is_finished() || matches!(self, State::Archiving(_))
    }

    pub(super) fn is_held_by(&self, holder: &str) -> bool {
        matches!(self, State::Acquired { member, .. } if **member == *holder)
    }
}

/// Whether the share coordinator has the last change that must survive a failover.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Storage {
    Stored,
    Unwritten,
    Writing,
}

/// Everything that is known about a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Status {
    pub(super) state: State,
    pub(super) storage: Storage,
    pub(super) delivery_count: i16,
    /// How many records its last delivery had. Zero once that no longer matters.
    pub(super) delivery_size: u64,
}

impl Status {
    /// A record that was never delivered.
    pub(super) fn new(state: State) -> Status {
        Status {
            state,
            storage: Storage::Stored,
            delivery_count: 0,
            delivery_size: 0,
        }
    }
}

/// The number of offsets in `offsets`.
pub(super) fn count(offsets: &Range<Offset>) -> u64 {
    offsets.end.since(offsets.start).max(0).unsigned_abs()
}

#[derive(Debug)]
struct Entry {
    end: Offset,
    status: Status,
}

#[derive(Debug)]
pub(super) struct Ranges {
    start: Offset,
    end: Offset,
    /// The first record that may still be delivered. Those before it are finished, or wait for their
    /// dead letters.
    delivery_start: Offset,
    /// The number of entries that begin before `delivery_start`.
    ended_entries: i64,
    /// By first offset.
    entries: BTreeMap<Offset, Entry>,
    /// The first offsets of the available entries. Each fetch asks for the lowest.
    available: BTreeSet<Offset>,
    /// The first offsets of the entries whose last change is not stored. Each write asks for them.
    unstored: BTreeSet<Offset>,
    acquired_count: u64,
    finished_count: u64,
}

impl Ranges {
    pub(super) fn new(start: Offset) -> Ranges {
        Ranges {
            start,
            end: start,
            delivery_start: start,
            ended_entries: 0,
            entries: BTreeMap::new(),
            available: BTreeSet::new(),
            unstored: BTreeSet::new(),
            acquired_count: 0,
            finished_count: 0,
        }
    }

    pub(super) fn start(&self) -> Offset {
        self.start
    }

    pub(super) fn end(&self) -> Offset {
        self.end
    }

    pub(super) fn delivery_start(&self) -> Offset {
        self.delivery_start
    }

    pub(super) fn ended_entries(&self) -> i64 {
        self.ended_entries
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn acquired_count(&self) -> u64 {
        self.acquired_count
    }

    pub(super) fn finished_count(&self) -> u64 {
        self.finished_count
    }

    pub(super) fn first_available(&self) -> Option<Offset> {
        self.available.first().copied()
    }

    /// The status of one record, if it lies between the start and the end.
    pub(super) fn get(&self, offset: Offset) -> Option<&Status> {
        let (_, entry) = self.entries.range(..=offset).next_back()?;
        (offset < entry.end).then_some(&entry.status)
    }

    /// The ranges that overlap `offsets`, cut to fit, in ascending order.
    pub(super) fn within(
        &self,
        offsets: Range<Offset>,
    ) -> impl Iterator<Item = (Range<Offset>, &Status)> {
        let Range { start, end } = offsets;
        let containing = self.entries.range(..=start).next_back();
        let from = containing.map_or(start, |(first, _)| *first);

        self.entries
            .range(from..)
            .take_while(move |(first, _)| **first < end)
            .map(move |(first, entry)| (start.max(*first)..end.min(entry.end), &entry.status))
            .filter(|(part, _)| !part.is_empty())
    }

    /// Copies of the ranges that `is_wanted` picks, so that the caller can change them one by one.
    pub(super) fn find(&self, is_wanted: impl Fn(&Status) -> bool) -> Vec<(Range<Offset>, Status)> {
        self.find_within(self.start..self.end, is_wanted)
    }

    /// Like [`Ranges::find`], but only within `offsets`.
    pub(super) fn find_within(
        &self,
        offsets: Range<Offset>,
        is_wanted: impl Fn(&Status) -> bool,
    ) -> Vec<(Range<Offset>, Status)> {
        self.within(offsets)
            .filter(|(_, status)| is_wanted(status))
            .map(|(part, status)| (part, status.clone()))
            .collect()
    }

    /// Copies of the ranges whose last change is not stored, if `is_wanted` picks them.
    pub(super) fn find_unstored(
        &self,
        is_wanted: impl Fn(&Status) -> bool,
    ) -> Vec<(Range<Offset>, Status)> {
        let mut found = Vec::new();
        for first in &self.unstored {
            let entry = &self.entries[first];
            if is_wanted(&entry.status) {
                found.push((*first..entry.end, entry.status.clone()));
            }
        }
        found
    }

    /// Moves the end up to `end`, if it is lower. The new offsets get `state`.
    pub(super) fn extend_to(&mut self, end: Offset, state: State) {
        if end > self.end {
            let added = self.end..end;
            self.end = end;
            self.insert_merged(added, Status::new(state));
        }
    }

    /// Gives `status` to all of `offsets`.
    pub(super) fn set(&mut self, offsets: Range<Offset>, status: Status) {
        let is_within = verify!(
            self.start <= offsets.start && offsets.start < offsets.end && offsets.end <= self.end,
            "{offsets:?} lie between {} and {}",
            self.start,
            self.end
        );
        let may_change = verify!(
            offsets.start >= self.delivery_start || status.state.has_ended(),
            "a record whose deliveries have ended is not offered again"
        );
        if !is_within || !may_change {
            return;
        }

        expensive!(
            self.within(offsets.clone())
                .all(|(_, before)| before.delivery_count <= status.delivery_count),
            "a delivery count never falls, or the coordinator would keep the old state: {offsets:?}"
        );

        self.split_at(offsets.start);
        self.split_at(offsets.end);

        let mut next = offsets.start;
        while next < offsets.end {
            next = self.remove(next).end;
        }

        self.insert_merged(offsets, status);
    }

    /// Moves the start past the finished records at the front, and forgets them. Then finds the
    /// first record that may still be delivered.
    pub(super) fn advance_start(&mut self) {
        while let Some((_, entry)) = self.entries.first_key_value()
            && entry.status.state.is_finished()
        {
            self.start = self.remove(self.start).end;
        }

        self.delivery_start = self.delivery_start.max(self.start);
        while let Some((&first, entry)) = self.entries.range(..=self.delivery_start).next_back()
            && entry.end > self.delivery_start
            && entry.status.state.has_ended()
        {
            // An entry that was merged with the one before it is counted already.
            self.ended_entries += i64::from(first == self.delivery_start);
            self.delivery_start = entry.end;
        }

        verify!(
            self.delivery_start <= self.end,
            "deliveries start within the ranges"
        );
        verify!(
            (0..=self.entries.len() as i64).contains(&self.ended_entries),
            "the window counts {} ended ranges",
            self.ended_entries
        );
        verify!(
            self.acquired_count + self.finished_count <= count(&(self.start..self.end)),
            "no record is both held and finished"
        );
    }

    fn split_at(&mut self, offset: Offset) {
        let Some((_, entry)) = self.entries.range_mut(..offset).next_back() else {
            return;
        };
        if entry.end <= offset {
            return;
        }

        let upper = Entry {
            end: entry.end,
            status: entry.status.clone(),
        };
        entry.end = offset;

        self.insert(offset, upper);
    }

    fn insert(&mut self, first: Offset, entry: Entry) {
        if entry.status.state == State::Available {
            self.available.insert(first);
        }
        if entry.status.storage != Storage::Stored {
            self.unstored.insert(first);
        }
        self.ended_entries += i64::from(first < self.delivery_start);
        self.entries.insert(first, entry);
    }

    /// Fills the hole `offsets`, and joins it with neighbours that have the same status.
    fn insert_merged(&mut self, offsets: Range<Offset>, status: Status) {
        let mut merged = offsets;
        if let Some((&first, before)) = self.entries.range(..merged.start).next_back()
            && before.status == status
        {
            self.remove(first);
            merged.start = first;
        }
        if let Some(after) = self.entries.get(&merged.end)
            && after.status == status
        {
            merged.end = self.remove(merged.end).end;
        }

        match status.state {
            State::Acquired { .. } => self.acquired_count += count(&merged),
            State::Acknowledged | State::Archived => self.finished_count += count(&merged),
            State::Available | State::Blocked | State::Released { .. } | State::Archiving(_) => {}
        }
        let end = merged.end;
        self.insert(merged.start, Entry { end, status });
    }

    fn remove(&mut self, first: Offset) -> Entry {
        let entry = self.entries.remove(&first).expect("ranges have no holes");
        self.unstored.remove(&first);
        self.ended_entries -= i64::from(first < self.delivery_start);

        let removed = count(&(first..entry.end));
        match entry.status.state {
            State::Available => _ = self.available.remove(&first),
            State::Acquired { .. } => self.acquired_count -= removed,
            State::Acknowledged | State::Archived => self.finished_count -= removed,
            State::Blocked | State::Released { .. } | State::Archiving(_) => {}
        }
        entry
    }

    /// Whether the ranges have no hole, no overlap and no equal neighbours, and match the indexes.
    pub(super) fn is_consistent(&self) -> bool {
        let mut rebuilt = Ranges::new(self.start);
        rebuilt.delivery_start = self.delivery_start;
        for (&first, entry) in &self.entries {
            if first != rebuilt.end || entry.end <= first {
                return false;
            }
            rebuilt.end = entry.end;
            rebuilt.insert_merged(first..entry.end, entry.status.clone());
        }

        rebuilt.end == self.end
            && rebuilt.len() == self.len()
            && rebuilt.available == self.available
            && rebuilt.unstored == self.unstored
            && rebuilt.ended_entries == self.ended_entries
            && rebuilt.acquired_count == self.acquired_count
            && rebuilt.finished_count == self.finished_count
    }
}
