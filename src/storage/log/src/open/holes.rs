//! Tells the holes that compaction leaves from damage, while a log is opened.

use milena_runtime::{Open, io};
use milena_types::Offset;
use milena_types::internal_topics::CLUSTER_METADATA;

use super::rebuild::Findings;
use super::recovery::Fault;
use crate::ReadError;
use crate::names::SegmentFile;
use crate::open::Opener;
use crate::segment::headers::Headers;
use crate::segment::index::{IndexFiles, OffsetEntry};
use crate::segment::scan::{Scan, Step};
use crate::segment::{Segment, SegmentIndex};

impl Opener<'_> {
    /// Whether reading has stopped at missing offsets, in a log whose batches show that it was once
    /// compacted. The cleaner checkpoint need not say so: operators delete it, and Kafka has no line
    /// for a replica that it copied after a change of `cleanup.policy`.
    ///
    /// Offsets that are missing between two segments show nothing, because a lost file looks the same.
    pub(super) async fn finds_compaction(
        &self,
        found: &Findings,
        bases: &[Offset],
        is_clean: bool,
    ) -> io::Result<bool> {
        let stops_at_hole = found.scanned.last().is_some_and(|last| match &last.fault {
            Some(fault) => matches!(fault, Fault::Gap(_)),
            None => found
                .unscanned
                .first()
                .is_some_and(|next| next.base <= self.no_loss_below),
        });
        if !stops_at_hole || self.config.compacted || self.dir == format!("{CLUSTER_METADATA}-0") {
            return Ok(false);
        }

        let clean_end =
            (is_clean && self.recovery_point > Offset::ZERO).then_some(self.recovery_point);
        for (number, base) in bases.iter().enumerate() {
            let end = bases.get(number + 1).copied().or(clean_end);
            if self.shows_compaction(*base, end).await? {
                return Ok(true);
            }
        }

        // Only the first segment counts: if an operator has emptied it, that is like removing it.
        if let [base, next, ..] = *bases
            && self.was_emptied(base, next).await?
        {
            tracing::warn!(
                log = self.dir,
                "the segment for the offsets from {base} to {next} is empty, as after a compaction"
            );
            return Ok(true);
        }
        Ok(false)
    }

    /// Whether Kafka's cleaner has removed all batches from `base` to `next`. A synced segment that
    /// has lost its content in another way still has entries in an index.
    async fn was_emptied(&self, base: Offset, next: Offset) -> io::Result<bool> {
        if next <= self.start || next > self.no_loss_below {
            return Ok(false);
        }

        for kind in [SegmentFile::Log, SegmentFile::Index, SegmentFile::TimeIndex] {
            let file = match self.disk.open(&self.path(base, kind), Open::Read).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
                opened => opened?,
            };
            if file.len().await? > 0 {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether the segment at `base` has traces of a cleaner, and intact batches in order. In
    /// a complete segment, a batch with a corrupted base offset would overlap another, or pass `end`.
    async fn shows_compaction(&self, base: Offset, end: Option<Offset>) -> io::Result<bool> {
        let file = self
            .disk
            .open(&self.path(base, SegmentFile::Log), Open::Read)
            .await?;
        let len = file.len().await?;
        let mut scan = Scan::new(file, len, base, None).over(true);

        let mut has_traces = false;
        loop {
            let is_after_hole = scan.has_holes();
            match scan.step().await? {
                Step::Batch { batch, .. } => {
                    let partial = 1..=batch.header.last_offset_delta;
                    has_traces |= partial.contains(&batch.header.records_count);
                    has_traces |= batch.header.attributes.has_delete_horizon();
                }
                Step::Legacy { .. } => {}
                Step::End => break,
                // A crash may have torn the end of the log.
                Step::Fault(_) => {
                    return Ok(has_traces && end.is_none() && scan.intact_here().await?.is_none());
                }
            }
            has_traces |= is_after_hole;
        }

        if scan.next_offset() <= end.unwrap_or(self.recovery_point) {
            return Ok(has_traces || scan.has_holes());
        }
        Ok(has_traces && end.is_none())
    }

    /// A compacted `segment` that must be read, with the indexes that it has on the disk. New ones
    /// would confirm a batch that has moved into a hole. `None` if they may belong to other batches.
    pub(super) async fn with_stored_indexes(
        &self,
        segment: &Segment,
        next: Option<Offset>,
    ) -> io::Result<Option<Segment>> {
        let is_synced = |end: &Offset| {
            *end < self.recovery_point || (*end == self.recovery_point && *end <= self.cleaned_to)
        };
        let Some(end) = next.filter(|end| self.config.compacted && is_synced(end)) else {
            return Ok(None);
        };

        let base = segment.base;
        let offsets = self
            .entries::<OffsetEntry>(base, SegmentFile::Index)
            .await?;
        let times = self.entries(base, SegmentFile::TimeIndex).await?;
        let (Ok(offsets), Ok(times)) = (offsets, times) else {
            return Ok(None);
        };
        let Some(last) = offsets.last().await? else {
            return Ok(None);
        };
        let indexed = Segment {
            end,
            size: u32::try_from(segment.file.len().await?).unwrap_or(u32::MAX),
            index: SegmentIndex::Files(IndexFiles::adopt(base, offsets, times, None).await?),
            ..segment.clone()
        };

        // In an index from before a cleaning, the last entry points at no batch or at a later one.
        let header = match Headers::of(&indexed).at(last.position.into(), base).await {
            Ok(header) => header,
            Err(ReadError::Io(error)) => return Err(error),
            Err(_) => return Ok(None),
        };
        let last_offset = indexed.at(last.relative_offset);
        let is_current = header.last_offset() <= last_offset
            || (header.next_offset() != end
                && indexed.indexed_timestamp(last_offset).await? == Some(header.max_timestamp));
        Ok(is_current.then_some(indexed))
    }
}
