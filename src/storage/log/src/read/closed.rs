//! The segments of a log as whole files, for copying them to an object store.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use milena_runtime::{File, io};
use milena_types::{Offset, Timestamp};

use crate::LogView;
use crate::epochs::LeaderEpochs;
use crate::segment::SegmentIndex;
use crate::segment::index::{OFFSET_ENTRY_LEN, TIME_ENTRY_LEN};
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
    /// The content of its offset index.
    pub offset_index: Bytes,
    /// The content of its time index.
    pub time_index: Bytes,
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

    /// Reads the indexes of the closed segment at `base`. Fails if it is known to be damaged: the
    /// other replicas would delete their intact copies.
    pub async fn closed_segment(&self, base: Offset) -> io::Result<ClosedSegment> {
        let missing = || io::Error::other(format!("no closed segment starts at offset {base}"));
        let found = self.rolled.iter().find(|segment| segment.base == base);
        let segment = found.ok_or_else(missing)?;
        let SegmentIndex::Files(index) = &segment.index else {
            return Err(missing());
        };

        let mut damaged = self.damaged.ranges().iter();
        if damaged.any(|range| range.start < segment.end && range.end > base) {
            let message = format!("the segment at offset {base} is damaged");
            return Err(io::Error::other(message));
        }

        let transaction_index = match &segment.aborted {
            Some(aborted) => read(&aborted.handle(), aborted.len(), ABORTED_TXN_LEN).await?,
            None => Bytes::new(),
        };

        let mut epochs = (*self.epochs).clone();
        epochs.truncate_from_end(segment.end);

        let offsets = index.offsets();
        let times = index.times();
        Ok(ClosedSegment {
            file: segment.file.clone(),
            offset_index: read(&offsets.file, offsets.len, OFFSET_ENTRY_LEN).await?,
            time_index: read(&times.file, times.len, TIME_ENTRY_LEN).await?,
            transaction_index,
            epochs,
        })
    }
}

async fn read(file: &Arc<dyn File>, entries: u32, entry_len: usize) -> io::Result<Bytes> {
    let mut bytes = BytesMut::zeroed(entries as usize * entry_len);
    file.read_exact_at(0, &mut bytes).await?;
    Ok(bytes.freeze())
}
