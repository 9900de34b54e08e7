//! The state of one share partition: who may change it, and its records.

use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;

use milena_probe::{expensive, sometimes};
use milena_types::{ErrorCode, Offset, Timestamp};
use milena_wire::messages::share_snapshot_key::ShareSnapshotKey;
use milena_wire::messages::share_snapshot_value::{self, ShareSnapshotValue};
use milena_wire::messages::share_update_key::ShareUpdateKey;
use milena_wire::messages::share_update_value::{self, ShareUpdateValue};
use milena_wire::share_record::ShareRecord;

use super::batches::{convert, merge, normalize};
use super::lost_end::{Lineage, truncated};
use super::terms::{
    EpochStart, ShareKey, StateBatch, StateError, StateWrite, StoredState, UNKNOWN_COUNT,
    UNKNOWN_OFFSET,
};

/// The most batches of one share partition. Its snapshot then takes 2 MB.
pub(super) const BATCHES_MAX: usize = 100_000;

/// What the records of a share partition add up to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Entry {
    pub state: StoredState,
    lineage: Lineage,
    snapshot_epoch: i32,
    created_at: Timestamp,
    /// The offset of its newest snapshot in the log.
    pub snapshot_offset: Offset,
    /// The number of updates after that snapshot.
    updates: usize,
}

/// The result of an operation.
#[derive(Default)]
pub(super) struct Effect {
    pub record: Option<ShareRecord>,
    /// The state for the answer.
    pub state: StoredState,
    /// The offsets that the state has forgotten, because the log has lost their records.
    pub lost: Option<Range<i64>>,
}

impl Effect {
    pub(super) fn writing(record: Option<ShareRecord>) -> Effect {
        Effect {
            record,
            ..Effect::default()
        }
    }

    pub(super) fn answering(state: StoredState) -> Effect {
        Effect {
            state,
            ..Effect::default()
        }
    }
}

/// The decisions. Each returns the record to write.
impl Entry {
    /// The first record of a share partition, or the one that replaces its `previous` state.
    /// `is_in_use`: a leader is known to have read or written that state.
    pub(super) fn initialize(
        previous: Option<&Entry>,
        is_in_use: bool,
        key: &ShareKey,
        state_epoch: i32,
        start_offset: i64,
        leader_epoch: Option<i32>,
        now: Timestamp,
    ) -> Result<Option<ShareRecord>, StateError> {
        if state_epoch < 0 {
            return Err(invalid("The state epoch cannot be a negative number."));
        }
        if start_offset < UNKNOWN_OFFSET {
            return Err(invalid("The start offset cannot be less than -1."));
        }

        if let Some(previous) = previous {
            if state_epoch < previous.state.state_epoch {
                return Err(ErrorCode::FencedStateEpoch.into());
            }

            // Kafka 4.3 resets the offsets of an unused group again and again in one state epoch.
            // But once a leader has used the state, this is a late retry. A reset would not fence
            // that leader, and would lose what it has written.
            let is_new_reset = start_offset != UNKNOWN_OFFSET
                && start_offset != previous.state.start_offset
                && !is_in_use
                && previous.updates == 0
                && previous.lineage.known_epochs.is_empty();
            if state_epoch == previous.state.state_epoch && !is_new_reset {
                sometimes!("share state: an initialization was repeated");
                return Ok(None);
            }
        }

        let state = StoredState {
            state_epoch,
            // Leaders that were fenced stay fenced.
            leader_epoch: previous.map_or(0, |previous| previous.state.leader_epoch),
            start_offset,
            delivery_complete_count: match start_offset {
                UNKNOWN_OFFSET => UNKNOWN_COUNT,
                _ => 0,
            },
            batches: Vec::new(),
        };
        let epoch = previous.map_or(0, Entry::next_snapshot_epoch);
        let lineage = Lineage {
            progress_epoch: leader_epoch.filter(|_| start_offset != UNKNOWN_OFFSET),
            known_epochs: Arc::default(),
        };
        Ok(Some(snapshot(key, &state, &lineage, epoch, now, now)))
    }

    /// Fences the leaders before `leader_epoch`, and forgets what a log with `log_epochs` has lost.
    pub(super) fn read(
        &self,
        key: &ShareKey,
        leader_epoch: i32,
        log_epochs: &[EpochStart],
        updates_max: usize,
        now: Timestamp,
    ) -> Result<Effect, StateError> {
        let lost = self.lineage.lost_offsets(&self.state, log_epochs);
        let lineage = self
            .lineage
            .after_read(&self.state, leader_epoch, log_epochs);
        let has_no_epochs = lineage.known_epochs.is_empty();

        let has_no_news =
            lost.is_none() && (has_no_epochs || !self.lineage.known_epochs.is_empty());
        if leader_epoch == self.state.leader_epoch && has_no_news {
            return Ok(Effect::answering(self.state.clone()));
        }

        let only_the_epoch = StateWrite {
            state_epoch: self.state.state_epoch,
            leader_epoch,
            start_offset: UNKNOWN_OFFSET,
            delivery_complete_count: UNKNOWN_COUNT,
            batches: Vec::new(),
        };
        if lost.is_none() && has_no_epochs {
            return Ok(Effect {
                record: Some(self.write(key, &only_the_epoch, updates_max, now)?),
                state: self.state.clone(),
                lost: None,
            });
        }

        // An update can only add to the batches, and has no lineage.
        self.check(&only_the_epoch)?;
        let kept = match &lost {
            Some(lost) => truncated(&self.state, lost.start),
            None => self.state.clone(),
        };
        let state = StoredState {
            leader_epoch,
            ..kept
        };
        Ok(Effect {
            record: Some(self.next_snapshot(key, &state, &lineage, now)),
            state,
            lost,
        })
    }

    /// An update, or a snapshot after `updates_max` updates.
    pub(super) fn write(
        &self,
        key: &ShareKey,
        write: &StateWrite,
        updates_max: usize,
        now: Timestamp,
    ) -> Result<ShareRecord, StateError> {
        self.check(write)?;
        let mut next = self.change_of(write);

        // A new batch can split an old one in two. Near the limit, only a merge tells the size.
        let may_overflow = self.state.batches.len() + 2 * next.batches.len() > BATCHES_MAX;
        if self.updates < updates_max && !may_overflow {
            return Ok(update(key, &next, self.snapshot_epoch));
        }

        sometimes!("share state: a snapshot replaced updates");
        let lineage = self.lineage_after(next.leader_epoch, next.start_offset, &next.batches);
        next.batches = merge(&self.state.batches, &next.batches, next.start_offset);
        if next.batches.len() > BATCHES_MAX {
            return Err(invalid(&format!(
                "A share partition can have at most {BATCHES_MAX} state batches."
            )));
        }

        Ok(self.next_snapshot(key, &next, &lineage, now))
    }

    /// A new snapshot of the same state.
    pub(super) fn snapshot(&self, key: &ShareKey, now: Timestamp) -> ShareRecord {
        self.next_snapshot(key, &self.state, &self.lineage, now)
    }

    fn next_snapshot(
        &self,
        key: &ShareKey,
        state: &StoredState,
        lineage: &Lineage,
        now: Timestamp,
    ) -> ShareRecord {
        let epoch = self.next_snapshot_epoch();
        snapshot(key, state, lineage, epoch, self.created_at, now)
    }

    /// A change that only fences says nothing about its leader's log: that leader may have been
    /// replaced before the offsets were reset.
    fn lineage_after(
        &self,
        leader_epoch: i32,
        start_offset: i64,
        changed: &[StateBatch],
    ) -> Lineage {
        let has_moved = start_offset > self.state.start_offset || !changed.is_empty();
        let mut lineage = self.lineage.clone();
        lineage.progress_epoch = lineage
            .progress_epoch
            .max(has_moved.then_some(leader_epoch));

        // This leader has not shown its log: it may be a broker of Kafka.
        if leader_epoch > self.state.leader_epoch {
            lineage.known_epochs = Arc::default();
        }
        lineage
    }

    fn check(&self, write: &StateWrite) -> Result<(), StateError> {
        if write.leader_epoch < 0 {
            return Err(invalid("The leader epoch cannot be a negative number."));
        }
        if write.state_epoch < 0 {
            return Err(invalid("The state epoch cannot be a negative number."));
        }
        if !write.batches.iter().all(is_valid) {
            return Err(invalid(
                "A state batch has invalid offsets, an unknown state or a negative delivery count.",
            ));
        }

        if write.leader_epoch < self.state.leader_epoch {
            sometimes!("share state: a former leader was fenced");
            return Err(ErrorCode::FencedLeaderEpoch.into());
        }

        // A higher epoch is stale too: its writer read the state of a deleted group with this id.
        if write.state_epoch != self.state.state_epoch {
            sometimes!("share state: a write from before a reset was fenced");
            return Err(ErrorCode::FencedStateEpoch.into());
        }
        Ok(())
    }

    /// The state after `write`, with only the batches that change.
    fn change_of(&self, write: &StateWrite) -> StoredState {
        let stored = &self.state;
        let written_start = match write.start_offset {
            UNKNOWN_OFFSET => stored.start_offset,
            offset => offset,
        };
        let start_offset = written_start.max(stored.start_offset);

        // The count belongs to a start offset, and only grows while that stays.
        let delivery_complete_count = match written_start.cmp(&stored.start_offset) {
            Ordering::Less => stored.delivery_complete_count,
            Ordering::Equal => write
                .delivery_complete_count
                .max(stored.delivery_complete_count),
            Ordering::Greater => write.delivery_complete_count,
        };

        StoredState {
            state_epoch: stored.state_epoch,
            leader_epoch: write.leader_epoch,
            start_offset,
            delivery_complete_count,
            batches: normalize(&write.batches, start_offset),
        }
    }

    fn next_snapshot_epoch(&self) -> i32 {
        self.snapshot_epoch.wrapping_add(1)
    }
}

/// The replay of records.
impl Entry {
    /// The state of the snapshot at `offset`.
    pub(super) fn of_snapshot(value: &ShareSnapshotValue, offset: Offset) -> Entry {
        let batches = convert!(value.state_batches => StateBatch);
        Entry {
            state: StoredState {
                state_epoch: value.state_epoch,
                leader_epoch: value.leader_epoch,
                start_offset: value.start_offset,
                delivery_complete_count: value.delivery_complete_count,
                batches: normalize(&batches, value.start_offset),
            },
            lineage: Lineage::decode(&value.unknown_tagged_fields),
            snapshot_epoch: value.snapshot_epoch,
            created_at: Timestamp(value.create_timestamp),
            snapshot_offset: offset,
            updates: 0,
        }
    }

    pub(super) fn apply_update(&mut self, value: &ShareUpdateValue) {
        let batches = convert!(value.state_batches => StateBatch);
        let leader_epoch = self.state.leader_epoch.max(value.leader_epoch);
        self.lineage = self.lineage_after(leader_epoch, value.start_offset, &batches);

        let state = &mut self.state;
        state.leader_epoch = leader_epoch;
        state.delivery_complete_count = value.delivery_complete_count;
        if value.start_offset != UNKNOWN_OFFSET {
            expensive!(
                value.start_offset >= state.start_offset,
                "only a snapshot lowers the start offset from {}",
                state.start_offset
            );
            state.start_offset = value.start_offset;
        }

        let changed = normalize(&batches, state.start_offset);
        state.batches = merge(&state.batches, &changed, state.start_offset);
        expensive!(
            state
                .batches
                .is_sorted_by(|earlier, later| earlier.last_offset < later.first_offset),
            "the next merge needs sorted and disjoint batches"
        );
        self.updates += 1;
    }
}

pub(super) fn invalid(message: &str) -> StateError {
    StateError::new(ErrorCode::InvalidRequest, message)
}

fn is_valid(batch: &StateBatch) -> bool {
    (0..=batch.last_offset).contains(&batch.first_offset)
        && (0..=4).contains(&batch.delivery_state)
        && batch.delivery_count >= 0
}

/// The record that deletes a share partition.
pub(super) fn tombstone(key: &ShareKey) -> ShareRecord {
    ShareRecord::ShareSnapshot(snapshot_key(key), None)
}

fn snapshot_key(key: &ShareKey) -> ShareSnapshotKey {
    ShareSnapshotKey {
        group_id: key.group_id.clone(),
        topic_id: key.topic_id,
        partition: key.partition.get(),
    }
}

fn snapshot(
    key: &ShareKey,
    state: &StoredState,
    lineage: &Lineage,
    snapshot_epoch: i32,
    created_at: Timestamp,
    now: Timestamp,
) -> ShareRecord {
    let value = ShareSnapshotValue {
        snapshot_epoch,
        state_epoch: state.state_epoch,
        leader_epoch: state.leader_epoch,
        start_offset: state.start_offset,
        delivery_complete_count: state.delivery_complete_count,
        create_timestamp: created_at.0,
        write_timestamp: now.0,
        state_batches: convert!(state.batches => share_snapshot_value::StateBatch, Default::default()),
        unknown_tagged_fields: lineage.encode(),
    };
    ShareRecord::ShareSnapshot(snapshot_key(key), Some(value))
}

fn update(key: &ShareKey, change: &StoredState, snapshot_epoch: i32) -> ShareRecord {
    let key = ShareUpdateKey {
        group_id: key.group_id.clone(),
        topic_id: key.topic_id,
        partition: key.partition.get(),
    };
    let value = ShareUpdateValue {
        snapshot_epoch,
        leader_epoch: change.leader_epoch,
        start_offset: change.start_offset,
        delivery_complete_count: change.delivery_complete_count,
        state_batches: convert!(change.batches => share_update_value::StateBatch, Default::default()),
        ..Default::default()
    };
    ShareRecord::ShareUpdate(key, Some(value))
}
