//! A segment as readers see it: a file, and the indexes of its first `size` bytes. It is immutable.
//! The writer makes a new value for each append, which only costs a few reference counts.

pub(crate) mod aside;
pub(crate) mod fault;
pub(crate) mod headers;
pub mod index;
pub(crate) mod remove;
pub(crate) mod rolled;
pub(crate) mod scan;
pub mod txn_index;
pub(crate) mod witness;

use std::sync::Arc;

use milena_runtime::{File, io};
use milena_types::{Offset, Timestamp};

use crate::ReadError;
use crate::retention::SegmentAge;
use index::{BLOCK, IndexBuilder, IndexFiles, OffsetEntry, TimeEntry, hint};
use txn_index::{AbortedTxn, TxnIndex};

/// A segment, up to a certain size.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    /// The base offset.
    pub base: Offset,
    /// The offset after its last record.
    pub end: Offset,
    /// The size of the complete batches. Anything after that in the file is ignored.
    pub size: u32,
    /// The file with the batches.
    pub file: Arc<dyn File>,
    /// Its indexes.
    pub index: SegmentIndex,
    /// The aborted transactions whose marker is in this segment; none if there is no such file.
    pub aborted: Option<TxnIndex>,
    /// Whether offsets may be missing between its batches or after the last one, because compaction
    /// removed them.
    pub has_holes: bool,
    /// When this process last appended to the segment, or opened it. If no record has a timestamp,
    /// an opening takes the modification time of the file instead, as in Kafka.
    pub touched: Timestamp,
}

/// The location of a segment's indexes.
#[derive(Clone, Debug)]
pub(crate) enum SegmentIndex {
    /// In memory, because the segment is active or is being read for the first time.
    Growing(IndexBuilder),
    /// In index files, because the segment was rolled.
    Files(IndexFiles),
}

impl Segment {
    /// An empty segment.
    pub fn empty(base: Offset, file: Arc<dyn File>, index_interval_bytes: u32) -> Segment {
        let index = SegmentIndex::Growing(IndexBuilder::new(base, index_interval_bytes));
        Segment {
            base,
            end: base,
            size: 0,
            file,
            index,
            aborted: None,
            has_holes: false,
            touched: Timestamp(i64::MAX),
        }
    }

    /// The facts that retention needs.
    pub fn age(&self) -> SegmentAge {
        let newest = self
            .max_timestamp()
            .map_or(self.touched, |(newest, _)| newest);
        SegmentAge {
            end: self.end,
            size: u64::from(self.size),
            newest,
        }
    }

    /// Sets `touched` for a segment that was just opened.
    pub async fn restore_age(&mut self) -> io::Result<()> {
        if self.size > 0
            && self.max_timestamp().is_none()
            && let Some(modified) = self.file.modified().await?
        {
            self.touched = self.touched.min(modified);
        }
        Ok(())
    }

    /// Keeps `touched` for the next opening, after a change of the file that added no record.
    pub async fn save_age(&self) {
        // Only the owner of a file may set its time.
        if self.size > 0
            && self.max_timestamp().is_none()
            && let Err(error) = self.file.set_modified(self.touched).await
        {
            tracing::warn!(%error, "after a restart, retention will keep this segment longer");
        }
    }

    /// The index of a segment that is still being built.
    pub fn growing(&self) -> &IndexBuilder {
        match &self.index {
            SegmentIndex::Growing(index) => index,
            SegmentIndex::Files(_) => unreachable!("the segment's index is in files"),
        }
    }

    /// Like `growing`, but mutable.
    pub fn growing_mut(&mut self) -> &mut IndexBuilder {
        match &mut self.index {
            SegmentIndex::Growing(index) => index,
            SegmentIndex::Files(_) => unreachable!("the segment's index is in files"),
        }
    }

    /// The largest timestamp, and the last offset of the first batch that has it.
    pub fn max_timestamp(&self) -> Option<(Timestamp, Offset)> {
        match &self.index {
            SegmentIndex::Growing(index) => index.max(),
            SegmentIndex::Files(files) => files.max(),
        }
    }

    /// The largest timestamp of the first batch; none in an empty segment.
    pub fn first_timestamp(&self) -> Option<Timestamp> {
        match &self.index {
            SegmentIndex::Growing(index) => index.first_timestamp(),
            SegmentIndex::Files(files) => files.first_timestamp(),
        }
    }

    /// The numbers of entries in the offset index and in the time index.
    pub fn entries(&self) -> (usize, usize) {
        match &self.index {
            SegmentIndex::Growing(index) => (index.offsets().len(), index.times().len()),
            SegmentIndex::Files(files) => {
                (files.offsets().len as usize, files.times().len as usize)
            }
        }
    }

    /// The last indexed batch that starts at or before `offset`: a hint where a scan can start.
    pub async fn entry_for(&self, offset: Offset) -> io::Result<Option<OffsetEntry>> {
        match &self.index {
            SegmentIndex::Growing(index) => {
                Ok(index::entry_for(index.offsets(), self.base, offset))
            }
            SegmentIndex::Files(files) => {
                // an entry has the last offset of its batch, so a batch with an entry up to
                // `offset` starts no later
                let holds = |entry: OffsetEntry| self.at(entry.relative_offset) <= offset;
                hint(files.offsets().last_where(holds).await)
            }
        }
    }

    /// Some consecutive entries of the offset index, beginning with the first one at or after
    /// `position`.
    pub async fn entries_from(&self, position: u64) -> io::Result<Vec<OffsetEntry>> {
        let is_before = |entry: OffsetEntry| u64::from(entry.position) < position;
        match &self.index {
            SegmentIndex::Growing(index) => {
                let entries = index.offsets();
                let numbers = entries.partition_point(is_before)..entries.len();
                Ok(numbers
                    .take(BLOCK as usize)
                    .map(|number| entries.get(number))
                    .collect())
            }
            SegmentIndex::Files(files) => {
                let entries = files.offsets().block_after(is_before).await;
                Ok(hint(entries.map(Some))?.unwrap_or_default())
            }
        }
    }

    /// The largest timestamp of the batch that ends at `last_offset`, if the time index has it.
    pub async fn indexed_timestamp(&self, last_offset: Offset) -> io::Result<Option<Timestamp>> {
        let holds = |entry: TimeEntry| self.at(entry.relative_offset) <= last_offset;
        let found = match &self.index {
            SegmentIndex::Growing(index) => index.times().last_where(holds),
            SegmentIndex::Files(files) => hint(files.times().last_where(holds).await)?,
        };
        let exact = found.filter(|entry| self.at(entry.relative_offset) == last_offset);
        Ok(exact.map(|entry| entry.timestamp))
    }

    /// The offset where a scan for the first record with at least this timestamp can start. A hint.
    pub async fn offset_for_timestamp(&self, timestamp: Timestamp) -> io::Result<Offset> {
        match &self.index {
            SegmentIndex::Growing(index) => Ok(index::offset_for_timestamp(
                index.times(),
                self.base,
                timestamp,
            )),
            SegmentIndex::Files(files) => {
                let holds = |entry: TimeEntry| entry.timestamp <= timestamp;
                let found = hint(files.times().last_where(holds).await)?;
                Ok(found.map_or(self.base, |entry| self.at(entry.relative_offset)))
            }
        }
    }

    /// The last indexed batch that ends below `below`, and the largest timestamp up to it.
    pub async fn indexed_below(
        &self,
        below: Offset,
    ) -> io::Result<(Option<OffsetEntry>, Option<TimeEntry>)> {
        let is_below = |entry: OffsetEntry| self.at(entry.relative_offset) < below;
        match &self.index {
            SegmentIndex::Growing(index) => {
                let Some(entry) = index.offsets().last_where(is_below) else {
                    return Ok((None, None));
                };
                let is_seen = |time: TimeEntry| time.relative_offset <= entry.relative_offset;
                Ok((Some(entry), index.times().last_where(is_seen)))
            }
            SegmentIndex::Files(files) => {
                let Some(entry) = hint(files.offsets().last_where(is_below).await)? else {
                    return Ok((None, None));
                };
                let is_seen = |time: TimeEntry| time.relative_offset <= entry.relative_offset;
                let time = hint(files.times().last_where(is_seen).await)?;
                Ok((Some(entry), time))
            }
        }
    }

    /// All entries of its transaction index.
    pub async fn aborted_transactions(&self) -> Result<Vec<AbortedTxn>, ReadError> {
        let mut entries = Vec::new();
        if let Some(index) = &self.aborted {
            index
                .collect(Offset(i64::MIN), Offset(i64::MAX), &mut entries)
                .await?;
        }
        Ok(entries)
    }

    /// Converts an offset relative to the base offset.
    pub fn at(&self, relative: u32) -> Offset {
        self.base.plus(i64::from(relative))
    }
}
