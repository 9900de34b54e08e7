//! Takes a share partition back when its log has lost its end: by an unclean election, a recovered
//! quorum, or a power loss before a sync. The lost offsets are used again, so a group that kept its
//! progress would take new records for finished ones.
//!
//! The end of the log does not show such a loss, since the log may have grown again. Leader epochs
//! do. A state remembers its *progress epoch*: the leader epoch in which it last moved. All records
//! that it covers were written in that epoch or before. So if a later epoch begins below the end of
//! the state, the records from there on are other ones.
//!
//! A leader sends the epochs of its log when it reads the state. One record then both fences the
//! former leaders and takes the state back, so no late write can bring the lost progress back.
//!
//! The epochs of a log and the progress epoch are tagged fields, which Kafka ignores.

use std::ops::Range;

use milena_wire::{TaggedField, UnknownTags};

use super::terms::{EpochStart, StateBatch, StoredState};

/// In a partition of ReadShareGroupState: an epoch and an offset for each [`EpochStart`].
const LOG_EPOCHS_TAG: u32 = 10_000;
/// In a snapshot. An update needs none: its leader epoch is the progress epoch if it moves the state.
const PROGRESS_EPOCH_TAG: u32 = 10_000;

/// The offsets that `state` covers, and whose records a log with `log_epochs` no longer has.
pub(super) fn lost_offsets(
    state: &StoredState,
    progress_epoch: i32,
    log_epochs: &[EpochStart],
) -> Option<Range<i64>> {
    let later = log_epochs
        .iter()
        .find(|start| start.epoch > progress_epoch)?;
    let end = match state.batches.last() {
        Some(last) => last.last_offset.saturating_add(1),
        None => state.start_offset,
    };
    (0..end)
        .contains(&later.offset)
        .then_some(later.offset..end)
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
    let mut data = Vec::new();
    for start in log_epochs {
        data.extend(start.epoch.to_be_bytes());
        data.extend(start.offset.to_be_bytes());
    }
    tags_with(LOG_EPOCHS_TAG, data)
}

pub(super) fn decode_log_epochs(tags: &[TaggedField]) -> Vec<EpochStart> {
    let mut data = data_of(tags, LOG_EPOCHS_TAG);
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

pub(super) fn encode_progress_epoch(epoch: Option<i32>) -> UnknownTags {
    match epoch {
        Some(epoch) => tags_with(PROGRESS_EPOCH_TAG, epoch.to_be_bytes().to_vec()),
        None => UnknownTags::new(),
    }
}

pub(super) fn decode_progress_epoch(tags: &[TaggedField]) -> Option<i32> {
    let bytes = data_of(tags, PROGRESS_EPOCH_TAG).try_into().ok()?;
    Some(i32::from_be_bytes(bytes))
}

fn tags_with(tag: u32, data: Vec<u8>) -> UnknownTags {
    let data = data.into();
    UnknownTags::from(vec![TaggedField { tag, data }])
}

/// Empty if the field is missing.
fn data_of(tags: &[TaggedField], tag: u32) -> &[u8] {
    let field = tags.iter().find(|field| field.tag == tag);
    field.map_or(&[], |field| &field.data[..])
}
