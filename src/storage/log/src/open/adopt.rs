//! Adopts segments that were completely synced before the log was opened: it checks the shape of
//! their index files and reads the last batch headers. The rest is not read. Damage there is found
//! by readers and by the scrubber. An inner `Err` is the reason why a segment must be read instead.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_batch::{BatchHeader, MAGIC};
use milena_probe::{always, reachable};
use milena_runtime::{File, Open, io};
use milena_types::{Offset, Timestamp};

use crate::ReadError;
use crate::epochs::LeaderEpochs;
use crate::names::SegmentFile;
use crate::open::Opener;
use crate::read::walk::Walk;
use crate::segment::index::{Entries, Entry, IndexBuilder, IndexFiles, OffsetEntry, TimeEntry};
use crate::segment::txn_index::TxnIndex;
use crate::segment::{Segment, SegmentIndex};

/// The index of a segment counts as incomplete if more than this many bytes, and one batch, have no
/// entry. A larger `index.interval.bytes` replaces this limit. A smaller one does not, because it
/// may have been different when the index was written.
const UNINDEXED_MAX: u64 = 64 << 10;
/// So many entries of a transaction index are compared with their markers, which takes a few reads
/// each. After them, only the first entry of each producer is. The scrubber compares all.
const MARKERS_CHECKED: usize = 64;

/// The result of adopting something, or the reason why that is not possible.
pub(crate) type Adopted<T> = io::Result<Result<T, String>>;

/// Unwraps an adopted value, or returns the reason why there is none.
macro_rules! adopted {
    ($adopted:expr) => {
        match $adopted {
            Ok(value) => value,
            Err(reason) => return Ok(Err(reason)),
        }
    };
}

impl Opener<'_> {
    /// Adopts the segment at `base`, which was synced completely and ends at `next`. `epochs` comes
    /// from the checkpoint, which has no checksum, so it is compared with the batches that are
    /// read.
    pub async fn adopt(
        &self,
        base: Offset,
        next: Offset,
        epochs: &LeaderEpochs,
    ) -> Adopted<Segment> {
        always!(base <= next);
        let file = self
            .disk
            .open(&self.path(base, SegmentFile::Log), self.how)
            .await?;
        let len = file.len().await?;
        if len > i32::MAX as u64 {
            return Ok(Err(format!("a segment of {len} bytes")));
        }

        let offsets = adopted!(
            self.entries::<OffsetEntry>(base, SegmentFile::Index)
                .await?
        );
        let times = adopted!(
            self.entries::<TimeEntry>(base, SegmentFile::TimeIndex)
                .await?
        );
        let span = next.since(base);

        let last = offsets.last().await?;
        if let Some(last) = last
            && (i64::from(last.relative_offset) >= span || u64::from(last.position) >= len)
        {
            let offset = base.plus(i64::from(last.relative_offset));
            let position = last.position;
            let reason = format!(
                "the last index entry has offset {offset} and position {position}, but the segment \
                 ends at offset {next} and has {len} bytes"
            );
            return Ok(Err(reason));
        }

        adopted!(check_times(&times, span).await?);
        let aborted = adopted!(TxnIndex::adopt(self.disk, self.dir, base, next).await?);

        // The first header is read through the segment, so its index is empty until then.
        let empty_index = IndexBuilder::new(base, self.config.index_interval_bytes);
        let mut segment = Segment {
            base,
            end: next,
            size: len as u32,
            file,
            index: SegmentIndex::Growing(empty_index),
            aborted,
            has_holes: self.config.compacted,
            touched: self.now,
        };

        let mut first_timestamp = None;
        if segment.size > 0 {
            let first = adopted!(to_adopted(Walk::new(&segment, 0).header(base).await)?);
            adopted!(check_epoch(epochs, self.start, &first));
            first_timestamp = Some(first.max_timestamp);
        }
        let files = IndexFiles::adopt(base, offsets, times, first_timestamp).await?;
        segment.index = SegmentIndex::Files(files);

        let end = adopted!(self.end_of(&segment, last, epochs).await?);
        let ends_in_hole = self.config.compacted && end < next;
        if end != next && !ends_in_hole {
            return Ok(Err(format!(
                "it ends at {end}, but the next segment starts at {next}"
            )));
        }

        // An old checkpoint of log starts can bring back records whose epochs were dropped.
        if (base..end).contains(&self.start) && epochs.epoch_at(self.start).is_none() {
            let first_served = adopted!(to_adopted(header_at(&segment, self.start).await)?);
            adopted!(check_epoch(epochs, self.start, &first_served));
        }

        adopted!(to_adopted(check_markers(&segment).await)?);
        segment.restore_age().await?;
        Ok(Ok(segment))
    }

    /// Like `adopt`, for the active segment of a cleanly closed log that ended at `end`. The
    /// segment can be appended to.
    pub async fn adopt_active(
        &self,
        base: Offset,
        end: Offset,
        epochs: &LeaderEpochs,
    ) -> Adopted<Segment> {
        let mut segment = adopted!(self.adopt(base, end, epochs).await?);
        let SegmentIndex::Files(files) = &segment.index else {
            return Ok(Err("it has no index files".into()));
        };

        let offsets = files.offsets().all().await?;
        let times = files.times().all().await?;
        let first = files.first_timestamp();
        let interval = self.config.index_interval_bytes;
        let mut index =
            IndexBuilder::resume(base, interval, (&offsets, &times), segment.size, first);

        // `end_of` has compared the timestamps from the last indexed batch on. Usually the newest
        // is among those, and the first append need not read anything.
        let compared_from = offsets
            .last()
            .map_or(base, |last| segment.at(last.relative_offset));
        if let Some(max @ (_, offset)) = index.max()
            && offset >= compared_from
        {
            index.confirm_max(max);
        }
        segment.index = SegmentIndex::Growing(index);

        reachable!("log: a log was opened without reading its batches");
        Ok(Ok(segment))
    }

    pub(super) async fn entries<T: Entry>(
        &self,
        base: Offset,
        kind: SegmentFile,
    ) -> Adopted<Entries<T>> {
        let path = self.path(base, kind);
        let file: Arc<dyn File> = match self.disk.open(&path, Open::Read).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(Err(format!("`{path}` is missing")));
            }
            file => file?,
        };

        let len = file.len().await?;
        if len % T::LEN as u64 != 0 || len > i32::MAX as u64 {
            return Ok(Err(format!(
                "`{path}` has {len} bytes, which is not a valid index size"
            )));
        }

        Ok(Ok(Entries::new(file, (len / T::LEN as u64) as u32)))
    }

    /// The end offset of the batches, found by reading their headers from the last indexed batch
    /// on.
    async fn end_of(
        &self,
        segment: &Segment,
        last: Option<OffsetEntry>,
        epochs: &LeaderEpochs,
    ) -> Adopted<Offset> {
        let start = last.map_or(0, |last| last.position);
        let mut walk = Walk::new(segment, start);
        let mut end = segment.base;
        let mut longest = 0;
        let unindexed_max = UNINDEXED_MAX.max(u64::from(self.config.index_interval_bytes));

        while walk.position < u64::from(segment.size) {
            let is_first = walk.position == u64::from(start);
            let header: BatchHeader = adopted!(to_adopted(walk.header(end).await)?);
            adopted!(check_epoch(epochs, self.start, &header));
            adopted!(check_timestamp(segment, &header));

            // the header of a wrapper of format v0 or v1 has only the last offset
            let may_skip = self.config.compacted || header.magic != MAGIC;
            let follows = match last {
                // Kafka's index names the last of several batches that were appended at once.
                Some(last) if is_first => header.last_offset() <= segment.at(last.relative_offset),
                _ => header.base_offset == end || (may_skip && header.base_offset > end),
            };
            if !follows || header.base_offset < segment.base {
                return Ok(Err(format!(
                    "found a batch at offset {}, expected {end}",
                    header.base_offset
                )));
            }

            if walk.position - u64::from(start) > unindexed_max + longest {
                return Ok(Err("its index is missing entries".into()));
            }

            end = header.next_offset();
            longest = longest.max(header.total_len() as u64);
            walk.position += header.total_len() as u64;
        }

        Ok(Ok(end))
    }
}

/// Checks that a batch has the leader epoch that is known for its offset. Only the epochs below the
/// log's `start` may be unknown: a replica that lacks an epoch truncates at the wrong offset.
fn check_epoch(epochs: &LeaderEpochs, start: Offset, header: &BatchHeader) -> Result<(), String> {
    let offset = header.base_offset;
    let epoch = header.partition_leader_epoch;
    let is_served = header.last_offset() >= start;
    if epoch.get() >= 0 && is_served && epochs.epoch_at(offset.max(start)).is_none() {
        return Err(format!(
            "the checkpoint has no leader epoch for offset {offset}"
        ));
    }

    if let Some(known) = epochs.epoch_at(offset)
        && epoch.get() >= 0
        && known != epoch
    {
        reachable!("log: the leader epoch checkpoint did not match the batches");
        return Err(format!(
            "the batch at offset {offset} has leader epoch {epoch}, but the checkpoint has {known}"
        ));
    }

    Ok(())
}

/// Checks that a batch is not newer than the time index says. Retention would delete it too early.
fn check_timestamp(segment: &Segment, header: &BatchHeader) -> Result<(), String> {
    let indexed = segment
        .max_timestamp()
        .map_or(Timestamp::NONE, |(newest, _)| newest);
    let found = header.max_timestamp;
    if found > indexed {
        return Err(format!(
            "the time index ends at {indexed}, but a batch has the timestamp {found}"
        ));
    }
    Ok(())
}

/// Checks that entries of the transaction index name markers of their producers.
async fn check_markers(segment: &Segment) -> Result<(), ReadError> {
    let mut producers = BTreeSet::new();
    for (number, aborted) in segment.aborted_transactions().await?.iter().enumerate() {
        let producer = aborted.producer_id;
        let is_new_producer = producers.insert(producer);
        if number >= MARKERS_CHECKED && !is_new_producer {
            continue;
        }

        let offset = aborted.last_offset;
        let header = header_at(segment, offset).await?;
        let is_marker = header.base_offset == offset && header.attributes.is_control();
        if !is_marker || header.producer_id != producer {
            let reason = format!("the transaction index expects a marker of producer {producer}");
            return Err(ReadError::Corrupt { offset, reason });
        }
    }
    Ok(())
}

/// The header of the first batch that ends at or after `offset`.
async fn header_at(segment: &Segment, offset: Offset) -> Result<BatchHeader, ReadError> {
    let indexed = segment.entry_for(offset).await?;
    let mut walk = Walk::new(segment, indexed.map_or(0, |entry| entry.position));
    let (_, header) = walk
        .find(offset, |header| header.last_offset() >= offset)
        .await?;
    Ok(header)
}

/// Checks the first and last entry of a time index, as Kafka does.
async fn check_times(times: &Entries<TimeEntry>, span: i64) -> Adopted<()> {
    let Some(last) = times.last().await? else {
        return Ok(Ok(()));
    };

    let first = times.get(0).await?;
    if i64::from(last.relative_offset) >= span || last.timestamp < first.timestamp {
        let begin = first.timestamp;
        let end = last.timestamp;
        let past = last.relative_offset;
        let reason = format!(
            "the time index goes from {begin} to {end} and has relative offset {past}, but the \
             segment has only {span} offsets"
        );
        return Ok(Err(reason));
    }

    Ok(Ok(()))
}

/// An unreadable header is a reason to read the segment; a disk error stays an error.
fn to_adopted<T>(read: Result<T, ReadError>) -> Adopted<T> {
    match read {
        Ok(value) => Ok(Ok(value)),
        Err(ReadError::Io(error)) => Err(error),
        Err(error) => Ok(Err(error.to_string())),
    }
}
