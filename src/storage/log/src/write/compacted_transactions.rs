//! Removes transactions from an old producer snapshot that compaction has since removed from the
//! log.
//!
//! A snapshot is not rewritten when the segments around it are cleaned. It may list a transaction
//! as open whose marker is gone, so replaying the log from there would leave that transaction open
//! for ever. The cleaner removes a marker only after all batches of its transaction, and only
//! batches of decided transactions.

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
    for (first, producer_id) in producers.transactions().open().clone() {
        // retention also deletes batches of open transactions, but the cleaner never passes an open
        // one
        let may_be_open = first < start && cleaned_to <= snapshot_offset;
        if !may_be_open && !has_batch(segments, producer_id, first..snapshot_offset).await? {
            reachable!("log: a snapshot had a transaction that compaction removed");
            producers.forget_transaction(producer_id);
        }
    }

    Ok(())
}

/// Whether the producer has a batch in `range`. Damage counts as one.
async fn has_batch(
    segments: &[Segment],
    producer_id: ProducerId,
    range: std::ops::Range<Offset>,
) -> io::Result<bool> {
    for segment in segments {
        if segment.end <= range.start || segment.base >= range.end {
            continue;
        }

        let len = u64::from(segment.size);
        let mut scan = Scan::new(segment.file.clone(), len, segment.base, None).over(true);
        loop {
            match scan.step().await? {
                Step::Batch { batch, .. } => {
                    if batch.header.producer_id == producer_id
                        && range.contains(&batch.header.base_offset)
                    {
                        return Ok(true);
                    }
                }
                Step::Legacy { .. } => {}
                Step::End => break,
                Step::Fault(_) => return Ok(true),
            }
        }
    }

    Ok(false)
}
