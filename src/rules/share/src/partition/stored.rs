//! The state that the share coordinator keeps: loading it, and writing changes to it.

use std::ops::Range;

use milena_machine::Now;
use milena_probe::{always, expensive, sometimes};
use milena_types::{Instant, Offset};

use super::SharePartition;
use super::event::{Action, Cause, Settings, StateWrite, WriteId};
use super::ranges::{State, Status, Storage, count};
use crate::state::{
    ACKNOWLEDGED, ACQUIRED, ARCHIVED, ARCHIVING, AVAILABLE, StateBatch, StoredState, normalize,
};

/// Stored state that no share partition can have written.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvalidState {
    /// The start offset is negative.
    #[error("the stored start offset {0} is negative")]
    StartOffset(Offset),
    /// A batch has impossible offsets, an unknown state or a negative delivery count.
    #[error(
        "the stored batch of offsets {} to {} with state {} and delivery count {} is invalid",
        .0.first_offset, .0.last_offset, .0.delivery_state, .0.delivery_count
    )]
    Batch(StateBatch),
}

/// Whether a share partition that loads `stored` has dead letters to write.
pub fn has_unwritten_letters(stored: &StoredState) -> bool {
    // A coordinator may return batches that later ones have replaced.
    let batches = normalize(&stored.batches, stored.start_offset);
    batches
        .iter()
        .any(|batch| batch.delivery_state == ARCHIVING)
}

impl SharePartition {
    /// Starts a share partition that has no stored start offset.
    ///
    /// It hands out nothing until `offset` is stored. Otherwise the next leader would choose the
    /// latest offset again, and skip the records that were delivered but not accepted meanwhile.
    pub fn start_at(
        offset: Offset,
        settings: Settings,
        now: Now,
        actions: &mut Vec<Action>,
    ) -> SharePartition {
        always!(offset >= Offset::ZERO);

        let mut partition = SharePartition::empty(offset, settings);
        partition.is_paused = true;
        partition.write.request();
        partition.settle(now, actions);
        partition
    }

    /// Continues from stored state. Offsets that no batch covers are available: a first delivery
    /// is not stored until it ends.
    pub fn load(
        start_offset: Offset,
        batches: &[StateBatch],
        settings: Settings,
        now: Now,
        actions: &mut Vec<Action>,
    ) -> Result<SharePartition, InvalidState> {
        if start_offset < Offset::ZERO {
            return Err(InvalidState::StartOffset(start_offset));
        }
        let mut partition = SharePartition::empty(start_offset, settings);

        // Where batches overlap, the later change has the higher delivery count or the higher state.
        let mut in_order = batches.to_vec();
        in_order.sort_by_key(|batch| (batch.delivery_count, batch.delivery_state));
        for batch in in_order {
            partition.load_batch(batch, now.monotonic)?;
        }

        let blocked = partition
            .ranges
            .find(|status| status.state == State::Blocked);
        for (offsets, status) in blocked {
            sometimes!("a share partition was loaded with gaps in its state");
            partition.offer(offsets, status);
        }

        partition.expire(now.monotonic, actions);
        partition.settle(now, actions);
        Ok(partition)
    }

    fn load_batch(&mut self, batch: StateBatch, now: Instant) -> Result<(), InvalidState> {
        let delivery_count = batch.delivery_count;
        let has_valid_offsets = (batch.first_offset..i64::MAX).contains(&batch.last_offset);
        if !has_valid_offsets || delivery_count < 0 {
            return Err(InvalidState::Batch(batch));
        }

        let state = match batch.delivery_state {
            AVAILABLE | ACQUIRED if delivery_count == 0 => State::Blocked,
            // The time of the release is not stored, so the back-off starts again.
            AVAILABLE | ACQUIRED => State::Released {
                until: now.after(self.retry_backoff(delivery_count)),
            },
            ACKNOWLEDGED => State::Acknowledged,
            ARCHIVED => State::Archived,
            // Nor is the cause. This is wrong for a record that was rejected in its last delivery.
            ARCHIVING if delivery_count >= self.settings.delivery_count_limit => {
                State::Archiving(Cause::DeliveryCountExceeded)
            }
            ARCHIVING => State::Archiving(Cause::Rejected),
            _ => return Err(InvalidState::Batch(batch)),
        };

        let first = Offset(batch.first_offset).max(self.ranges.start());
        let offsets = first..Offset(batch.last_offset).next();
        if offsets.is_empty() {
            return Ok(());
        }

        if matches!(state, State::Archiving(_)) {
            sometimes!("a share partition was loaded with dead letters to write");
            self.letter_write.request();
        }
        let status = Status {
            state,
            storage: Storage::Stored,
            delivery_count,
            delivery_size: count(&offsets),
        };
        self.ranges.extend_to(offsets.end, State::Blocked);
        self.ranges.set(offsets, status);
        Ok(())
    }

    /// All records as the share coordinator has them once every change is stored, for the simulator.
    pub fn stored_form(&self) -> Vec<StateBatch> {
        let mut batches = Vec::new();
        for (offsets, mut status) in self.ranges.find(|_| true) {
            // A delivery is stored only when it ends.
            if matches!(status.state, State::Acquired { .. }) {
                status.delivery_count -= 1;
            }
            push_batch(&mut batches, &offsets, &status);
        }
        batches
    }

    /// The write after which everything that has happened so far is stored.
    pub(super) fn pending_write(&self) -> Option<WriteId> {
        if self.write.is_needed() {
            Some(WriteId(self.last_write.0 + 1))
        } else if self.write.is_done() {
            None
        } else {
            Some(self.last_write)
        }
    }

    /// Starts a write with all changes that are not stored, if one is due.
    pub(super) fn start_write(&mut self, now: Instant, actions: &mut Vec<Action>) {
        if !self.write.try_start(now) {
            return;
        }
        if let Some(key_order) = &mut self.key_order {
            key_order.write_started();
        }

        // What is still marked as being written belongs to a write that failed.
        let mut batches = Vec::new();
        for (offsets, status) in self.ranges.find_unstored(|_| true) {
            push_batch(&mut batches, &offsets, &status);
            let storage = Storage::Writing;
            self.ranges.set(offsets, Status { storage, ..status });
        }

        expensive!(
            batches.is_sorted_by(|earlier, later| earlier.last_offset < later.first_offset),
            "a write has one state for each record"
        );

        self.last_write = WriteId(self.last_write.0 + 1);
        let finished_count = self.ranges.finished_count();
        actions.push(Action::WriteState(StateWrite {
            id: self.last_write,
            start_offset: self.ranges.start(),
            delivery_complete_count: i32::try_from(finished_count).unwrap_or(i32::MAX),
            batches,
        }));
    }

    /// Lets everything go on that waited for the write.
    pub(super) fn on_state_written(&mut self, now: Instant) {
        self.write.succeeded();
        self.is_paused = false;

        let written = self
            .ranges
            .find_unstored(|status| status.storage == Storage::Writing);
        for (offsets, mut status) in written {
            status.storage = Storage::Stored;
            match status.state {
                State::Released { until } if until <= now => {
                    self.offer(offsets, status);
                    continue;
                }
                State::Released { until } => self.expire_at(until),
                State::Archiving(_) => self.letter_write.request(),
                _ => {}
            }
            self.ranges.set(offsets, status);
        }

        if let Some(key_order) = &mut self.key_order {
            let first_in_line = key_order.write_succeeded();
            self.unblock(first_in_line);
        }
    }

    /// The write may have been stored all the same, so its changes cannot be undone. They are
    /// written again. Until then, more deliveries would only be more work to repeat after a failover.
    pub(super) fn on_state_write_failed(&mut self, now: Instant) {
        sometimes!("a share partition failed to write its state");
        self.write.failed(now);
        self.is_paused = true;
    }
}

/// Appends the stored form of `offsets`, or extends the last batch with them.
fn push_batch(batches: &mut Vec<StateBatch>, offsets: &Range<Offset>, status: &Status) {
    let delivery_state = match status.state {
        State::Available | State::Blocked | State::Released { .. } | State::Acquired { .. } => {
            AVAILABLE
        }
        State::Acknowledged => ACKNOWLEDGED,
        State::Archiving(_) => ARCHIVING,
        State::Archived => ARCHIVED,
    };
    let batch = StateBatch {
        first_offset: offsets.start.get(),
        last_offset: offsets.end.get() - 1,
        delivery_state,
        delivery_count: status.delivery_count,
    };

    if let Some(last) = batches.last_mut()
        && last.last_offset + 1 == batch.first_offset
        && last.delivery_state == batch.delivery_state
        && last.delivery_count == batch.delivery_count
    {
        last.last_offset = batch.last_offset;
    } else {
        batches.push(batch);
    }
}
