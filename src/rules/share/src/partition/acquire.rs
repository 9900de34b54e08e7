//! Fetches: where to read the log, and which of the records that were read a member gets.

use std::ops::Range;
use std::sync::Arc;

use milena_machine::Now;
use milena_probe::{expensive, sometimes};
use milena_types::{ErrorCode, Offset};

use super::event::Action;
use super::key_order::RecordKey;
use super::ranges::{State, Status, Storage, count};
use super::selection::{Acquired, Selection};
use super::{MAX_WINDOW, SharePartition};

/// How strictly a fetch is limited (KIP-1206).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AcquireMode {
    /// The fetch gets the rest of the batch in which it reaches a limit, so that the batch is sent
    /// only once. With order per key, this is the same as `RecordLimit`.
    BatchOptimized,
    /// The fetch never gets more than its limit.
    RecordLimit,
}

/// A member's request for records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fetch {
    /// The member's id.
    pub member: Arc<str>,
    /// The [`SharePartition::fetch_offset`] at which the log was read. It may be out of date.
    pub read_from: Offset,
    /// How many records the member wants.
    pub max_records: u32,
    /// How strict that limit is.
    pub mode: AcquireMode,
    /// How many records the member would like in each range of the answer; 0: any number. Only
    /// [`AcquireMode::BatchOptimized`] follows it, and splits no batch of the log for it.
    pub batch_size: u32,
}

/// A batch that was read from the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogBatch {
    /// Its base offset.
    pub first_offset: Offset,
    /// Its last offset.
    pub last_offset: Offset,
    /// False for an empty batch, and an aborted one under `read_committed`. As in Kafka, members get
    /// transaction markers, and acknowledge them as gaps.
    pub is_deliverable: bool,
}

impl SharePartition {
    /// Where a fetch should read the log. `None` if it would get nothing, whatever the log has.
    pub fn fetch_offset(&self) -> Option<Offset> {
        if self.is_paused || self.free_locks() == 0 {
            return None;
        }

        match self.ranges.first_available() {
            Some(offset) if offset < self.window_end() => Some(offset),
            _ => self.has_room().then(|| self.admitted_end()),
        }
    }

    /// How far a fetch must read the log from `from` to find `max_records` records that it can get.
    pub fn read_end(&self, from: Offset, max_records: u32) -> Offset {
        let mut missing = i64::from(max_records).min(MAX_WINDOW);

        // With order per key, only the read shows which records are available.
        if self.key_order.is_some() {
            return Offset(from.get().saturating_add(missing));
        }

        let mut available_end = from.next();
        for (offsets, status) in self.ranges.within(from..self.ranges.end()) {
            if status.state != State::Available {
                continue;
            }
            let available = offsets.end.since(offsets.start);
            if available >= missing {
                return offsets.start.plus(missing);
            }
            missing -= available;
            available_end = offsets.end;
        }

        if self.has_room() {
            // After a reload, `from` may lie beyond the end.
            Offset(self.ranges.end().max(from).get().saturating_add(missing))
        } else {
            available_end
        }
    }

    /// Locks records of `batches` for a member, and returns them in ascending order.
    ///
    /// `batches` are all batches that the log has from `fetch.read_from` up to some offset, so the
    /// offsets between them have no records. `read_keys` gives the keys of the batch with an index,
    /// and is called only if the group orders by key. If it fails, the fetch ends before that
    /// batch, and gets the error unless it has other records.
    pub fn acquire(
        &mut self,
        fetch: &Fetch,
        batches: &[LogBatch],
        mut read_keys: impl FnMut(usize) -> Result<Vec<RecordKey>, ErrorCode>,
        now: Now,
        actions: &mut Vec<Action>,
    ) -> Result<Vec<Acquired>, ErrorCode> {
        // The second case is a read from before a reload, or from before keys were ordered.
        if self.is_paused || fetch.read_from > self.admitted_end() {
            return Ok(Vec::new());
        }

        let is_exact = fetch.mode == AcquireMode::RecordLimit || self.key_order.is_some();
        let max_records = self.free_locks().min(fetch.max_records.into());
        let range_size = match fetch.mode {
            AcquireMode::BatchOptimized if fetch.batch_size > 0 => fetch.batch_size.into(),
            _ => u64::MAX,
        };
        let delivery_count_limit = self.settings.delivery_count_limit;
        let mut selection = Selection::new(max_records, is_exact, range_size, delivery_count_limit);
        let mut key_error = None;

        let mut position = fetch.read_from;
        for (index, batch) in batches.iter().enumerate() {
            let offsets = batch.first_offset..batch.last_offset.next();
            if position > self.admitted_end() {
                break;
            }

            // Such a batch is skipped even when the fetch is full: one at the end of the log would
            // count as lag until the next fetch.
            if !batch.is_deliverable {
                self.skip(position.min(offsets.start)..offsets.end);
                position = position.max(offsets.end);
                continue;
            }
            if selection.is_full() {
                break;
            }

            sometimes!(
                "a share partition skipped a gap in the log",
                position < offsets.start
            );
            self.skip(position..offsets.start);
            position = position.max(offsets.end);

            if offsets.end > self.admitted_end() && self.has_room() {
                if self.key_order.is_none() {
                    self.admit(offsets.end, fetch.mode);
                } else {
                    match read_keys(index) {
                        Ok(keys) => self.admit_with_keys(offsets.end, &keys),
                        Err(code) => key_error = Some(code),
                    }
                }
            }
            self.select(offsets, &mut selection);
        }

        let acquired = self.lock(selection, &fetch.member, now);
        expensive!(
            acquired.is_sorted_by(|earlier, later| earlier.last_offset < later.first_offset),
            "a member gets each record once, and in order"
        );
        self.settle(now, actions);

        match key_error {
            Some(code) if acquired.is_empty() => Err(code),
            _ => Ok(acquired),
        }
    }

    /// The first offset whose key [`SharePartition::acquire`] would ask for, if it would ask.
    pub fn unread_keys_from(&self) -> Option<Offset> {
        (self.key_order.is_some() && self.has_room()).then(|| self.admitted_end())
    }

    /// Records from here on have not been seen in the log yet, or their keys have not.
    fn admitted_end(&self) -> Offset {
        match &self.key_order {
            Some(key_order) => key_order.read_end(),
            None => self.ranges.end(),
        }
    }

    /// Whether more records may be admitted.
    ///
    /// In Kafka, `max_record_locks` limits the distance from the start offset, so one slow record
    /// soon stops all others. With order per key it limits the unfinished records instead, because
    /// the waiting records of a slow key would use up that distance quickly.
    fn has_room(&self) -> bool {
        let used = match &self.key_order {
            Some(key_order) => key_order.len() as u64,
            None => count(&(self.ranges.delivery_start()..self.ranges.end())),
        };
        used < self.settings.max_record_locks.into() && self.admitted_end() < self.window_end()
    }

    /// Records that wait for dead letters keep the start offset back, but must not stop the workers.
    /// So each range before the first open record counts as one offset, which is what it costs.
    fn window_end(&self) -> Offset {
        let room = MAX_WINDOW - self.ranges.ended_entries();
        Offset(self.ranges.delivery_start().get().saturating_add(room))
    }

    fn free_locks(&self) -> u64 {
        u64::from(self.settings.max_record_locks).saturating_sub(self.ranges.acquired_count())
    }

    /// Makes the new records of a batch available.
    fn admit(&mut self, batch_end: Offset, mode: AcquireMode) {
        let max_record_locks = self.settings.max_record_locks.into();
        let limit = match mode {
            AcquireMode::BatchOptimized => batch_end,
            AcquireMode::RecordLimit => self.ranges.delivery_start().plus(max_record_locks),
        };

        let end = batch_end.min(limit).min(self.window_end());
        self.ranges.extend_to(end, State::Available);
    }

    /// Puts the new records of a batch into the queues of their keys. It takes the whole batch if
    /// the window allows, so that the batch is decompressed only once.
    fn admit_with_keys(&mut self, batch_end: Offset, keys: &[RecordKey]) {
        let admitted = self.admitted_end()..batch_end.min(self.window_end());
        self.ranges.extend_to(admitted.end, State::Blocked);
        let key_order = self.key_order.as_mut().expect("the group orders by key");

        // Compaction leaves holes within a batch.
        let mut holes = Vec::new();
        let mut position = admitted.start;
        for &record in keys {
            if !(position..admitted.end).contains(&record.offset) {
                continue;
            }
            if position < record.offset {
                holes.push(position..record.offset);
            }
            position = record.offset.next();

            let status = self.ranges.get(record.offset);
            if status.is_some_and(|status| !status.state.is_finished()) {
                key_order.push(record);
            }
        }
        holes.push(position..admitted.end);
        key_order.read_up_to(admitted.end);

        let first_in_line = key_order.first_in_line(admitted);
        self.unblock(first_in_line);
        for hole in holes {
            self.skip(hole);
        }
    }

    /// Adds the available records of a batch to `selection`.
    fn select(&self, batch: Range<Offset>, selection: &mut Selection) {
        let within_window = batch.start..batch.end.min(self.window_end());
        for (offsets, status) in self.ranges.within(within_window) {
            if status.state == State::Available && !selection.add(offsets, status) {
                return;
            }
        }
    }

    fn lock(&mut self, selection: Selection, member: &Arc<str>, now: Now) -> Vec<Acquired> {
        let until = now.monotonic.after(self.settings.lock_duration);
        let delivery_size = selection.count();
        let acquired = selection.into_acquired();

        for records in &acquired {
            let member = member.clone();
            let status = Status {
                state: State::Acquired { member, until },
                storage: Storage::Stored,
                delivery_count: records.delivery_count,
                delivery_size,
            };
            let offsets = records.first_offset..records.last_offset.next();
            expensive!(
                self.ranges
                    .within(offsets.clone())
                    .all(|(_, before)| before.state == State::Available
                        && before.storage == Storage::Stored),
                "a record is offered only after the end of its last delivery is stored"
            );
            self.ranges.set(offsets, status);
            self.expire_at(until);
        }
        acquired
    }
}
