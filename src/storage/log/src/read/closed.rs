//! The segments of a log as whole files, for copying them to an object store.

use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use milena_runtime::{File, io};
use milena_types::{Offset, Timestamp};

use super::walk::Walk;
use crate::LogView;
use crate::epochs::LeaderEpochs;
use crate::segment::txn_index::ABORTED_TXN_LEN;

/// The offsets, size and age of a local segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentShape {
    /// Its base offset.
    pub base: Offset,
    /// The offset after its last record.
    pub end: Offset,
    /// Its bytes.
    pub size: u32,
    /// Its largest timestamp, or `touched` if its records have none.
    pub newest: Timestamp,
    /// When this process last appended to it, or opened it.
    pub touched: Timestamp,
}

/// The files of a closed segment. [`crate::Log::snapshot_at`] gives the producers at its end.
#[derive(Clone, Debug)]
pub struct ClosedSegment {
    /// The file with the batches. It may be longer than they are.
    pub file: Arc<dyn File>,
    /// The content of its transaction index; empty if it has none.
    pub transaction_index: Bytes,
    /// All leader epochs from the log start offset to its end.
    pub epochs: LeaderEpochs,
}

impl LogView {
    /// The first offset on this disk. Reads below it fail, also of records that the store has.
    pub fn local_start(&self) -> Offset {
        self.local_start
    }

    /// The local segments, oldest first. The last one is active.
    pub fn segment_shapes(&self) -> impl Iterator<Item = SegmentShape> {
        self.segments().map(|segment| SegmentShape {
            base: segment.base,
            end: segment.end,
            size: segment.size,
            newest: segment.age().newest,
            touched: segment.touched,
        })
    }

    /// The closed segment with these `offsets`. Fails if it is known to be damaged: the other
    /// replicas would delete their intact copies.
    pub async fn closed_segment(&self, offsets: Range<Offset>) -> io::Result<ClosedSegment> {
        let closed = self.rolled.get(offsets.start);
        let Some(segment) = closed.filter(|segment| segment.end == offsets.end) else {
            return Err(io::Error::other("the log no longer has this segment"));
        };

        let mut damaged = self.damaged.ranges().iter();
        if damaged.any(|range| range.start < offsets.end && range.end > offsets.start) {
            return Err(io::Error::other("the segment is damaged"));
        }

        // The store gets a new index, which would confirm a batch that has moved into a hole.
        if segment.has_holes {
            let mut walk = Walk::from_start(self, segment);
            let walked = walk.find_or_end(segment.base, |_| false).await;
            walked.map_err(|error| io::Error::other(error.to_string()))?;
        }

        let mut transaction_index = BytesMut::new();
        if let Some(aborted) = &segment.aborted {
            transaction_index.resize(aborted.len() as usize * ABORTED_TXN_LEN, 0);
            let file = aborted.handle();
            file.read_exact_at(0, &mut transaction_index).await?;
        }

        let mut epochs = (*self.epochs).clone();
        epochs.truncate_from_end(segment.end);

        // Replicas recognise a copy by its leader epochs. One without any would never count as
        // copied, and would be uploaded again in every round.
        if epochs.latest().is_none() {
            return Err(io::Error::other(
                "the segment has no leader epoch, as with records in formats v0 and v1, so tiering \
                 waits until retention or a request deletes it",
            ));
        }

        Ok(ClosedSegment {
            file: segment.file.clone(),
            transaction_index: transaction_index.freeze(),
            epochs,
        })
    }
}
