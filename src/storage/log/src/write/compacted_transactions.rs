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

/// Updates `producers`, the snapshot at `at` of a compacted log. `segments` are the first segments
/// of the log, at least up to `at`. `cleaned_to` is the log's cleaner checkpoint.
pub(crate) async fn forget(
    producers: &mut Producers,
    at: Offset,
    segments: &[Segment],
    cleaned_to: Offset,
) -> io::Result<()> {
    let start = segments.first().map_or(at, |first| first.base);
    for (first, producer_id) in producers.transactions().open().clone() {
        // retention also deletes batches of open transactions, but the cleaner never passes an open
        // one
        let may_be_open = first < start && cleaned_to <= at;
        if !may_be_open && !has_batch(segments, producer_id, first..at).await? {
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
    for segment in segments
        .iter()
        .filter(|segment| segment.end > range.start && segment.base < range.end)
    {
        let mut scan = Scan::new(
            segment.file.clone(),
            u64::from(segment.size),
            segment.base,
            None,
        )
        .over(true);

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
