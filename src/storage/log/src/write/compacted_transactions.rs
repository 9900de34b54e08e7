//! Removes transactions from an old producer snapshot that compaction has since removed from the
//! log.
//!
//! A snapshot is not rewritten when the segments around it are cleaned. It may list a transaction
//! as open whose marker is gone, so replaying the log from there would leave that transaction open
//! for ever. The cleaner removes a marker only after all batches of its transaction, and only
//! batches of decided transactions.

use std::collections::BTreeMap;

use milena_probe::reachable;
use milena_runtime::io;
use milena_types::{Offset, ProducerId};

use crate::producers::Producers;
use crate::segment::Segment;
use crate::segment::scan::{Scan, Step};

/// Updates `producers`, the snapshot at `snapshot_offset` of a compacted log. `segments` are the
/// first segments of the log, at least up to that offset. `cleaned_to` is the log's cleaner
/// checkpoint.
pub(crate) async fn forget(
    producers: &mut Producers,
    snapshot_offset: Offset,
    segments: &[Segment],
    cleaned_to: Offset,
) -> io::Result<()> {
    let start = segments.first().map_or(snapshot_offset, |first| first.base);
    let mut doubtful = BTreeMap::new();
    for (first, producer_id) in producers.transactions().open().iter() {
        // retention also deletes batches of open transactions, but the cleaner never passes an open
        // one
        let may_be_open = *first < start && cleaned_to <= snapshot_offset;
        if !may_be_open {
            doubtful.insert(*producer_id, *first);
        }
    }

    for segment in segments {
        if segment.base < snapshot_offset {
            confirm(segment, snapshot_offset, &mut doubtful).await?;
        }
    }

    for producer_id in doubtful.into_keys() {
        reachable!("log: a snapshot had a transaction that compaction removed");
        producers.forget_transaction(producer_id);
    }
    Ok(())
}

/// Removes the transactions from `doubtful` that have a batch in `segment`, from their first offset
/// up to `end`. Damage counts as a batch.
async fn confirm(
    segment: &Segment,
    end: Offset,
    doubtful: &mut BTreeMap<ProducerId, Offset>,
) -> io::Result<()> {
    let mut left = doubtful
        .values()
        .filter(|first| **first < segment.end)
        .count();
    let len = u64::from(segment.size);
    let mut scan = Scan::new(segment.file.clone(), len, segment.base, None).over(true);

    while left > 0 {
        match scan.step().await? {
            Step::Batch { batch, .. } => {
                let producer_id = batch.header.producer_id;
                if let Some(first) = doubtful.get(&producer_id)
                    && (*first..end).contains(&batch.header.base_offset)
                {
                    doubtful.remove(&producer_id);
                    left -= 1;
                }
            }
            Step::Legacy { .. } => {}
            Step::End => break,
            Step::Fault(_) => {
                doubtful.retain(|_, first| *first >= segment.end);
                break;
            }
        }
    }
    Ok(())
}
