//! Takes a share partition back when its log has lost its end: by an unclean election, a recovered
//! quorum, or a power loss before a sync. The lost offsets are used again, so a group that kept its
//! progress would take new records for finished ones.
//!
//! The end of the log does not show such a loss, since the log may have grown again. Leader epochs
//! do. A state remembers its *progress epoch*: the leader epoch in which it last moved. All records
//! that it covers were written in that epoch or before. So if a later epoch begins below the end of
//! the state, the records from there on are other ones.
//!
//! A second unclean election can bring back records of an *earlier* epoch, at offsets where the
//! group has finished other ones. So a state also remembers the epochs of its last leader's log, and
//! keeps only the offsets on which that log and the next one agree. It still remembers the epochs
//! that this log has deleted, because a replica that was away may have other records there.
//!
//! A leader sends the epochs of its log when it reads the state. One record then both fences the
//! former leaders and takes the state back, so no late write can bring the lost progress back.
//!
//! The epochs of a log and the progress epoch are tagged fields, which Kafka ignores.

use std::ops::Range;
use std::sync::Arc;

use milena_wire::{TaggedField, UnknownTags};

use super::terms::{EpochStart, StateBatch, StoredState};

/// In a partition of ReadShareGroupState: an epoch and an offset for each [`EpochStart`].
const LOG_EPOCHS_TAG: u32 = 10_000;
/// In a snapshot. An update needs none: its leader epoch is the progress epoch if it moves the state.
const PROGRESS_EPOCH_TAG: u32 = 10_000;
/// In a snapshot, encoded like [`LOG_EPOCHS_TAG`].
const KNOWN_EPOCHS_TAG: u32 = 10_001;

/// How many epochs a state keeps. They take 3 KB of its snapshot.
const KNOWN_EPOCHS_MAX: usize = 256;
/// A state with this many epochs may have forgotten older ones. Earlier releases kept no more.
const MAY_FORGET_FROM: usize = 32;
/// The epoch of offsets that were deleted before the group reached them. No log has it.
const UNSEEN_EPOCH: i32 = -1;

/// Tells which records the offsets of a state mean. Snapshots of Kafka do not have it.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(super) struct Lineage {
    /// The leader epoch in which the state last moved.
    pub progress_epoch: Option<i32>,
    /// The newest epochs that the log of the state's leader has or had, in the order of their
    /// offsets. Empty if that leader has not sent them.
    pub known_epochs: Arc<[EpochStart]>,
}

impl Lineage {
    /// The offsets that `state` covers, and whose records a log with `log_epochs` no longer has.
    pub(super) fn lost_offsets(
        &self,
        state: &StoredState,
        log_epochs: &[EpochStart],
    ) -> Option<Range<i64>> {
        let end = end_of(state);
        let later_start = self
            .progress_epoch
            .or_else(|| self.assumed_progress_epoch(state, log_epochs))
            .and_then(|epoch| log_epochs.iter().find(|start| start.epoch > epoch))
            .map_or(end, |start| start.offset);
        let agreed_end = self.agreed_end(log_epochs).unwrap_or(end);

        let first_lost = later_start.min(agreed_end);
        (0..end).contains(&first_lost).then_some(first_lost..end)
    }

    /// For a state that Kafka has written: it has not moved in the current epoch, unless that leader
    /// has read it. Nothing earlier can be assumed, since Kafka does not note the epoch of a reset.
    fn assumed_progress_epoch(
        &self,
        state: &StoredState,
        log_epochs: &[EpochStart],
    ) -> Option<i32> {
        let current = log_epochs.last()?.epoch;
        let assumed = state.leader_epoch.max(current.saturating_sub(1));
        self.known_epochs.is_empty().then_some(assumed)
    }

    /// Up to where the two logs have the same records, if that can be told. Logs with
    /// the same epoch at one offset are equal up to that offset, so the highest such offset counts.
    fn agreed_end(&self, log_epochs: &[EpochStart]) -> Option<i64> {
        let log_start = log_epochs.first()?.offset;
        let known_start = self.known_epochs.first()?.offset;

        let mut known_end = i64::MAX;
        for known in self.known_epochs.iter().rev() {
            let present = offsets_of(log_epochs, known.epoch);
            let common = known.offset.max(present.start)..known_end.min(present.end);
            if !common.is_empty() {
                return Some(common.end);
            }
            known_end = known.offset;
        }

        // The logs may have parted in a forgotten epoch. Then no record of this log is known to be
        // finished, and it is better to repeat records than to skip them.
        if self.known_epochs.len() >= MAY_FORGET_FROM {
            return Some(log_start);
        }
        Some(log_start.max(known_start))
    }

    /// The lineage after the leader of `leader_epoch` has shown the epochs of its log.
    pub(super) fn after_read(
        &self,
        state: &StoredState,
        leader_epoch: i32,
        log_epochs: &[EpochStart],
    ) -> Lineage {
        // The offsets may have been reset after this leader was replaced.
        let is_stale = Some(leader_epoch) < self.progress_epoch;

        let mut epochs = Vec::new();
        if let Some(first) = log_epochs.first()
            && !is_stale
        {
            epochs = self.epochs_before(*first, end_of(state));
            epochs.extend_from_slice(log_epochs);
            epochs.dedup_by_key(|start| start.epoch);
        }

        let forgotten = epochs.len().saturating_sub(KNOWN_EPOCHS_MAX);
        Lineage {
            progress_epoch: self.progress_epoch,
            known_epochs: Arc::from(&epochs[forgotten..]),
        }
    }

    /// The epochs of the offsets below a log that begins with `first`.
    fn epochs_before(&self, first: EpochStart, state_end: i64) -> Vec<EpochStart> {
        let mut epochs = self.known_epochs.to_vec();
        epochs.retain(|start| start.offset < state_end.min(first.offset));

        // Leaders that never read the state may have written the offsets in between.
        if state_end < first.offset && epochs.last().is_some_and(|last| last.epoch != first.epoch) {
            epochs.push(EpochStart {
                epoch: UNSEEN_EPOCH,
                offset: state_end,
            });
        }
        epochs
    }

    pub(super) fn encode(&self) -> UnknownTags {
        let mut fields = Vec::new();
        if let Some(epoch) = self.progress_epoch {
            fields.push(TaggedField {
                tag: PROGRESS_EPOCH_TAG,
                data: epoch.to_be_bytes().to_vec().into(),
            });
        }
        if !self.known_epochs.is_empty() {
            fields.push(encode_epochs(KNOWN_EPOCHS_TAG, &self.known_epochs));
        }
        UnknownTags::from(fields)
    }

    pub(super) fn decode(tags: &[TaggedField]) -> Lineage {
        let epoch_bytes = data_of(tags, PROGRESS_EPOCH_TAG).try_into().ok();
        Lineage {
            progress_epoch: epoch_bytes.map(i32::from_be_bytes),
            known_epochs: decode_epochs(data_of(tags, KNOWN_EPOCHS_TAG)).into(),
        }
    }
}

/// The offset after the last one that `state` covers.
fn end_of(state: &StoredState) -> i64 {
    match state.batches.last() {
        Some(last) => last.last_offset.saturating_add(1),
        None => state.start_offset,
    }
}

/// Empty if the log lacks `epoch`. The newest epoch has no end.
fn offsets_of(log_epochs: &[EpochStart], epoch: i32) -> Range<i64> {
    let Ok(index) = log_epochs.binary_search_by_key(&epoch, |start| start.epoch) else {
        return Range::default();
    };
    let next = log_epochs.get(index + 1);
    log_epochs[index].offset..next.map_or(i64::MAX, |next| next.offset)
}

/// What `state` says about the records below `end`.
pub(super) fn truncated(state: &StoredState, end: i64) -> StoredState {
    let mut batches = Vec::new();
    let mut finished_count = 0;
    for batch in state
        .batches
        .iter()
        .filter(|batch| batch.first_offset < end)
    {
        let last_offset = batch.last_offset.min(end - 1);
        if batch.is_finished() {
            finished_count += last_offset - batch.first_offset + 1;
        }
        batches.push(StateBatch {
            last_offset,
            ..*batch
        });
    }

    StoredState {
        start_offset: state.start_offset.min(end),
        delivery_complete_count: i32::try_from(finished_count).unwrap_or(i32::MAX),
        batches,
        ..*state
    }
}

pub(super) fn encode_log_epochs(log_epochs: &[EpochStart]) -> UnknownTags {
    UnknownTags::from(vec![encode_epochs(LOG_EPOCHS_TAG, log_epochs)])
}

pub(super) fn decode_log_epochs(tags: &[TaggedField]) -> Vec<EpochStart> {
    decode_epochs(data_of(tags, LOG_EPOCHS_TAG))
}

fn encode_epochs(tag: u32, log_epochs: &[EpochStart]) -> TaggedField {
    let mut data = Vec::new();
    for start in log_epochs {
        data.extend(start.epoch.to_be_bytes());
        data.extend(start.offset.to_be_bytes());
    }
    TaggedField {
        tag,
        data: data.into(),
    }
}

fn decode_epochs(mut data: &[u8]) -> Vec<EpochStart> {
    let mut log_epochs = Vec::new();
    while let Some((epoch, rest)) = data.split_first_chunk()
        && let Some((offset, rest)) = rest.split_first_chunk()
    {
        log_epochs.push(EpochStart {
            epoch: i32::from_be_bytes(*epoch),
            offset: i64::from_be_bytes(*offset),
        });
        data = rest;
    }
    log_epochs
}

/// Empty if the field is missing.
fn data_of(tags: &[TaggedField], tag: u32) -> &[u8] {
    let field = tags.iter().find(|field| field.tag == tag);
    field.map_or(&[], |field| &field.data[..])
}
