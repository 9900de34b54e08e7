//! Restores a partition from the objects of another topic (`milena.remote.restore.from`).
//!
//! Its leader records the source's segments as finished segments of the new partition, and starts
//! its empty log after them. Followers then start from the store like any new replica. A leader
//! that is elected before it has done so repeats the steps.

use std::sync::Arc;

use milena_log::epochs::LeaderEpochs;
use milena_log::producers::Producers;
use milena_probe::reachable;
use milena_tier::EndState;
use milena_tiering::{Catalogue, RESTORED_EPOCH, Record, RemoteSegment, SegmentId, Source};
use milena_types::{LeaderEpoch, Offset, Timestamp};

use super::changes::Changes;
use crate::partition::Partition;

/// The state with which a log continues after `segment`, whose objects have the state `stored`.
///
/// A restored partition keeps of its source's producers only the open transactions, to abort them.
/// This cluster hands out the same producer ids again, and must not take the first batch of a new
/// producer for a duplicate.
pub(crate) fn end_state_of(segment: &RemoteSegment, stored: EndState) -> EndState {
    if segment.source.is_none() {
        return stored;
    }

    let mut epochs = LeaderEpochs::default();
    epochs.assign(RESTORED_EPOCH, Offset::ZERO);

    // the log refuses a snapshot that cannot be read
    let snapshot = stored.producer_snapshot;
    let producer_snapshot =
        match Producers::decode_snapshot(&snapshot, segment.end, Timestamp::NONE) {
            Ok(producers) => producers.encode_open_transactions(),
            Err(_) => snapshot,
        };

    EndState {
        epochs,
        producer_snapshot,
    }
}

/// The offset after the restored records, if the catalogue has any.
pub(super) fn restored_end(catalogue: &Catalogue) -> Option<Offset> {
    let newest = catalogue
        .finished()
        .rfind(|segment| segment.source.is_some());
    newest.map(|segment| segment.end)
}

/// Restores the empty `partition`, which this broker leads in `epoch` at `metadata_offset`.
pub(super) async fn adopt(
    changes: &Changes,
    partition: &Arc<Partition>,
    epoch: LeaderEpoch,
    metadata_offset: Offset,
    source: &Source,
    catalogue: &Catalogue,
) -> Result<(), String> {
    let store = &**changes.tier.store();
    let end = restored_end(catalogue);
    let found = milena_tier::restorable(store, source, partition.id.partition, end).await;
    let Some(found) = found.map_err(|error| changes.failed(&error))? else {
        if let Some(end) = end {
            return Err(format!(
                "its source no longer has the records before offset {end}"
            ));
        }
        tracing::warn!(partition = %partition.name, "the store has no segment to restore");
        partition.restore_nothing().await;
        return Ok(());
    };

    let mut segments = Vec::new();
    for segment in found.segments {
        segments.push(RemoteSegment {
            id: SegmentId {
                topic: partition.name.topic.clone(),
                topic_id: partition.id.topic_id,
                ..segment.id
            },
            epochs: vec![(RESTORED_EPOCH, segment.start)],
            broker: changes.node_id,
            metadata_offset,
            source: Some(source.clone()),
            ..segment
        });
    }

    let state = end_state_of(&segments[0], found.end_state);

    // The newest segment goes first. It tells a later leader where the restore ends, even if the
    // source has grown since.
    let mut records = Vec::new();
    for segment in &segments {
        if catalogue.get(segment.id.id).is_none() {
            records.push(Record::Segment(segment.clone()));
        }
    }
    changes.write(partition.id, &records).await?;
    changes.tier.current_catalogue(partition.id).await?;

    let offsets = found.offsets.clone();
    partition
        .restore(epoch, offsets, state.epochs, state.producer_snapshot)
        .await?;

    reachable!("tier: a partition was restored");
    tracing::info!(
        partition = %partition.name,
        source = %source.topic,
        start = %found.offsets.start,
        end = %found.offsets.end,
        "partition restored from the object store"
    );
    Ok(())
}
