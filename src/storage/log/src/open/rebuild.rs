//! Examines the segments of a log when it is opened. Segments below the recovery point are adopted
//! (`adopt`); all segments from the first one that cannot be adopted are read. `derived_files` then
//! writes their indexes and snapshots.

use std::collections::BTreeSet;

use milena_batch::BatchHeader;
use milena_probe::{always, reachable};
use milena_runtime::{Entry, Open, io};
use milena_types::Offset;

use super::recovery::{Cut, Fault, ScannedSegment, UnscannedSegment, trusted_segments};
use super::reindex::Kept;
use super::resume::segment_at;
use crate::damage::Damaged;
use crate::epochs::LeaderEpochs;
use crate::files::checkpoint::read_text;
use crate::files::listing::of_kind;
use crate::names::{LEADER_EPOCH_CHECKPOINT, SegmentFile, join, parent, resume_point_of};
use crate::open::Opener;
use crate::producers::{ProducerBatch, Producers};
use crate::segment::Segment;
use crate::segment::aside::{copy_aside, set_aside};
use crate::segment::remove::remove_segment;
use crate::segment::scan::{CHUNK, Scan, Step};
use crate::segment::txn_index::AbortedTxn;
use crate::write::{compacted_transactions, snapshots};

/// What was found in a log when it was opened.
#[derive(Default)]
pub(crate) struct Findings {
    /// The adopted segments, then those that were read.
    pub segments: Vec<Segment>,
    /// The number of adopted segments.
    pub adopted: usize,
    /// The segments that were read.
    pub scanned: Vec<ScannedSegment>,
    /// The segments after the first fault or gap.
    pub unscanned: Vec<UnscannedSegment>,
    /// Segments that are copies of others under a wrong name.
    pub copies: Vec<Offset>,
    pub epochs: LeaderEpochs,
    /// The epochs in the checkpoint: none if there is no such file, `None` if it is invalid.
    pub stored_epochs: Option<LeaderEpochs>,
    /// The offset after the last batch that was adopted or read.
    known_end: Offset,
    pub producers: Producers,
    /// A power loss took unsynced records below the log start, and with them the producers up to here.
    pub producers_lost_below: Option<Offset>,
    /// The offsets of usable producer snapshots.
    pub snapshots: BTreeSet<Offset>,
    /// The offsets of producer snapshots that may not be on the disk yet.
    pub snapshots_in_doubt: BTreeSet<Offset>,
    /// The offsets of the resume points.
    pub resume_points: BTreeSet<Offset>,
    /// The offsets of `.batches` files without a snapshot.
    pub batches_alone: Vec<Offset>,
    /// The producer state at the start of each segment that was read, except the first.
    pub states: Vec<(Offset, Producers)>,
    /// The aborted transactions of each segment that was read.
    pub aborted: Vec<Vec<AbortedTxn>>,
    /// The position and offset of the first batch above the recovery point, in each segment that
    /// was read.
    first_unsynced: Vec<BatchStart>,
    /// The indexes of the segments that were read, as far as they are kept in memory.
    pub indexes: Kept,
    pub damaged: Damaged,
    /// The number of intact batches after the first fault or gap.
    pub intact_beyond: u64,
    /// The number of bytes after the first fault or gap.
    pub bytes_beyond: u64,
    pub bytes_scanned: u64,
    /// The number of segments below the recovery point whose index files were written again.
    pub rebuilt: usize,
}

/// Where a batch starts.
#[derive(Clone, Copy)]
struct BatchStart {
    /// The position in the segment's file.
    position: u64,
    offset: Offset,
}

impl Findings {
    /// Whether all segments were adopted.
    pub fn is_adopted_whole(&self) -> bool {
        self.adopted > 0 && self.adopted == self.segments.len() && self.unscanned.is_empty()
    }

    /// Notes the leader epoch of the next batch. Only the checkpoint knows the epochs that began in a
    /// hole before it. Without them, a share group would take the compaction for a loss of records.
    fn add_epoch_of(&mut self, header: &BatchHeader) {
        let epoch = header.partition_leader_epoch;
        if self.known_end < header.base_offset
            && let Some(stored) = &self.stored_epochs
        {
            let hole = self.known_end..header.base_offset;
            let entries = stored.entries();
            let first = entries.partition_point(|entry| entry.start < hole.start);
            for entry in entries[first..]
                .iter()
                .take_while(|entry| entry.start < hole.end)
            {
                if self.epochs.latest() < Some(entry.epoch) && entry.epoch <= epoch {
                    self.epochs.assign(entry.epoch, entry.start);
                }
            }
        }

        self.epochs.assign(epoch, header.base_offset);
        self.known_end = header.next_offset();
    }
}

impl Opener<'_> {
    /// Adopts as many of the segments at `bases` as possible, and reads the rest. `entries` are
    /// those of the log's directory.
    pub async fn find(
        &self,
        entries: &[Entry],
        bases: &[Offset],
        is_clean: bool,
    ) -> io::Result<Findings> {
        let mut found = Findings::default();
        let known = of_kind(entries, SegmentFile::Snapshot);
        found.batches_alone = of_kind(entries, SegmentFile::Batches);
        found
            .batches_alone
            .retain(|offset| known.binary_search(offset).is_err());

        for entry in entries {
            found.resume_points.extend(resume_point_of(&entry.name));
        }

        // newer snapshots may not be synced, or are of records that are lost
        (found.snapshots, found.snapshots_in_doubt) = known.into_iter().partition(|offset| {
            *offset < self.recovery_point || (is_clean && *offset == self.recovery_point)
        });

        let has_checkpoint = entries
            .iter()
            .any(|entry| entry.name == LEADER_EPOCH_CHECKPOINT);
        found.stored_epochs = if has_checkpoint {
            self.read_epochs().await?
        } else {
            Some(LeaderEpochs::default())
        };

        let Some(epochs) = found.stored_epochs.clone().filter(|_| has_checkpoint) else {
            self.restore_deleted_producers(bases, &mut found).await?;
            return self.scan_all(bases, found).await;
        };

        let trusted = trusted_segments(bases, self.recovery_point, is_clean);
        for pair in bases.windows(2).take(trusted) {
            match self.adopt(pair[0], pair[1], &epochs).await? {
                Ok(segment) => found.segments.push(segment),
                Err(reason) => {
                    self.warn_not_adopted(pair[0], &reason);
                    break;
                }
            }
        }

        if !found.segments.is_empty()
            && let Some(next) = bases.get(found.segments.len())
            && *next >= self.recovery_point
            && self.is_misnamed(*next).await?
        {
            // the next segment is a misnamed copy, so the last adopted segment is the end of the
            // log and must be read
            found.segments.pop();
        }

        found.adopted = found.segments.len();
        found.epochs = epochs;
        if is_clean && self.adopt_tail(bases, &mut found).await? {
            return Ok(found);
        }

        let first = bases.get(found.adopted).copied().unwrap_or(Offset::ZERO);
        found.epochs.truncate_from_end(first);
        found.known_end = first;

        if found.adopted > 0 && !self.only_inspects() {
            let start = bases[0];
            let (known, producers) = snapshots::newest(
                self.disk,
                self.dir,
                &mut found.snapshots,
                (start, first),
                self.now,
            )
            .await?;
            found.producers = producers;
            self.forget_compacted_transactions(known, &mut found)
                .await?;
            self.update_producers(known, &mut found).await?;
        } else {
            self.restore_deleted_producers(bases, &mut found).await?;
        }

        self.scan_all(&bases[found.adopted..], found).await
    }

    /// Restores the producers of deleted records before the first segment. Only the snapshot at
    /// that segment has them, whatever the recovery point is. It was synced before the records were
    /// deleted. A snapshot of records that a crash took is removed when the log is opened after the
    /// crash.
    async fn restore_deleted_producers(
        &self,
        bases: &[Offset],
        found: &mut Findings,
    ) -> io::Result<()> {
        let Some(first) = bases.first().copied() else {
            return Ok(());
        };

        let is_in_doubt = found.snapshots_in_doubt.contains(&first);
        if self.only_inspects() || !(is_in_doubt || found.snapshots.contains(&first)) {
            return Ok(());
        }
        let Some(producers) = snapshots::at(self.disk, self.dir, first, self.now).await? else {
            found.snapshots.remove(&first);
            return Ok(());
        };

        found.producers = producers;
        if is_in_doubt {
            reachable!(
                "log: producers of deleted records came from a snapshot above the recovery point"
            );
            // write it again, like all data above the recovery point
            found.states.push((first, found.producers.clone()));
        }

        self.forget_compacted_transactions(first, found).await
    }

    /// Corrects the producers, which come from the snapshot at `snapshot_offset`.
    async fn forget_compacted_transactions(
        &self,
        snapshot_offset: Offset,
        found: &mut Findings,
    ) -> io::Result<()> {
        if !self.config.compacted {
            return Ok(());
        }
        compacted_transactions::forget(
            &mut found.producers,
            snapshot_offset,
            &found.segments,
            self.cleaned_to,
        )
        .await
    }

    /// Adopts the active segment of a cleanly closed log. Returns false if the segment must be
    /// read.
    async fn adopt_tail(&self, bases: &[Offset], found: &mut Findings) -> io::Result<bool> {
        let end = self.recovery_point;
        let Some(base) = bases.last().copied() else {
            return Ok(false);
        };
        if found.adopted + 1 != bases.len() || base > end {
            return Ok(false);
        }

        let segment = match self.adopt_active(base, end, &found.epochs).await? {
            Ok(segment) => segment,
            Err(reason) => {
                self.warn_not_adopted(base, &reason);
                return Ok(false);
            }
        };

        let bounds = (end, end);
        let (_, producers) =
            snapshots::newest(self.disk, self.dir, &mut found.snapshots, bounds, self.now).await?;

        // a log without records has no snapshot
        if end > bases[0] && !found.snapshots.contains(&end) {
            return Ok(false);
        }

        found.producers = producers;

        // an epoch that was assigned but has no records is not known to other processes
        found.epochs.truncate_from_end(end);
        found.segments.push(segment);
        found.adopted += 1;
        Ok(true)
    }

    fn warn_not_adopted(&self, base: Offset, reason: &str) {
        reachable!("log: a synced segment could not be adopted");
        tracing::warn!(
            log = self.dir,
            segment = %base,
            reason,
            "the segment cannot be adopted; the log is read from there on"
        );
    }

    /// The leader epochs from the checkpoint; `None` if the file is missing or invalid.
    async fn read_epochs(&self) -> io::Result<Option<LeaderEpochs>> {
        let path = join(self.dir, LEADER_EPOCH_CHECKPOINT);
        let decoded = match read_text(self.disk, &path).await {
            Ok(None) => return Ok(None),
            Ok(Some(text)) => LeaderEpochs::decode(&text).map_err(|bad| bad.to_string()),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(error.to_string()),
            Err(error) => return Err(error),
        };

        if let Err(reason) = &decoded {
            tracing::warn!(
                path,
                reason,
                "the leader epochs are read from the log instead"
            );
        }

        Ok(decoded.ok())
    }

    /// Updates the producers from the adopted segments after the snapshot at `known`.
    async fn update_producers(&self, known: Offset, found: &mut Findings) -> io::Result<()> {
        for segment in found.segments.iter().filter(|segment| segment.end > known) {
            let len = u64::from(segment.size);
            let mut scan = Scan::of(segment);
            found.bytes_scanned += len;

            loop {
                match scan.step().await? {
                    Step::Batch { batch, .. } if batch.header.base_offset >= known => {
                        let base = batch.header.base_offset;
                        found
                            .producers
                            .learn(&ProducerBatch::of(&batch), base, self.now);
                    }
                    Step::Batch { .. } | Step::Legacy { .. } => {}
                    Step::End => break,
                    Step::Fault(fault) => {
                        let skipped = scan
                            .step_over(self.recovery_point, Some(segment.end))
                            .await?;
                        let Some((_, header)) = skipped else {
                            let segment = segment.base;
                            let reason = fault.reason();
                            tracing::warn!(
                                log = self.dir,
                                %segment,
                                reason,
                                "the producers in the rest of this segment are not known"
                            );
                            break;
                        };
                        found
                            .damaged
                            .insert(header.base_offset..header.next_offset());
                    }
                }
            }
        }

        Ok(())
    }

    /// Reads the segments at `bases` up to the first fault or gap, and counts what follows it.
    pub async fn scan_all(&self, bases: &[Offset], mut found: Findings) -> io::Result<Findings> {
        for (number, base) in bases.iter().enumerate() {
            self.extend_over_hole(&mut found, *base);

            // The end of the previous segment, if it was read without a fault.
            let previous_end = match found.scanned.last() {
                Some(last) if last.fault.is_none() => Some(last.end),
                _ => None,
            };

            let overlaps = previous_end.is_some_and(|end| *base < end);
            if overlaps && self.is_misnamed(*base).await? {
                found.copies.push(*base);
                continue;
            }

            // the first segment is always read, because after adopted segments it may contain
            // synced data
            let is_first = found.scanned.is_empty();
            let follows = previous_end == Some(*base);
            if !is_first && (!follows || self.is_misnamed(*base).await?) {
                self.examine_rest(&bases[number..], &mut found).await?;
                break;
            }

            if number > 0
                && let Some(full) = found.segments.last_mut()
            {
                full.growing_mut().finish();
                self.keep_or_drop(full, &mut found.indexes);
                found.states.push((*base, found.producers.clone()));
            }

            let next = bases.get(number + 1).copied();
            self.scan(*base, next, &mut found).await?;
        }

        Ok(found)
    }

    /// Whether the segment at `base` starts with a complete batch that belongs before `base`.
    async fn is_misnamed(&self, base: Offset) -> io::Result<bool> {
        let file = self
            .disk
            .open(&self.path(base, SegmentFile::Log), Open::Read)
            .await?;
        let len = file.len().await?;
        let mut offset = [0; size_of::<i64>()];
        if len < offset.len() as u64 {
            return Ok(false);
        }

        // read the whole batch only if its offset is too low
        file.read_exact_at(0, &mut offset).await?;
        if Offset(i64::from_be_bytes(offset)) >= base {
            return Ok(false);
        }

        let first = Scan::new(file, len, base, None).intact_here().await?;
        Ok(first.is_some_and(|first| first.base_offset < base))
    }

    /// Examines the segments at `bases`, which follow a fault or a gap, without using them.
    async fn examine_rest(&self, bases: &[Offset], found: &mut Findings) -> io::Result<()> {
        for base in bases.iter().copied() {
            let file = self
                .disk
                .open(&self.path(base, SegmentFile::Log), Open::Read)
                .await?;
            let len = file.len().await?;
            let mut scan = Scan::new(file, len, base, None);

            let is_unknown = scan.is_unknown_here().await?;
            let intact = scan.count_intact_behind().await?;
            let is_misnamed = self.is_misnamed(base).await?;

            found.unscanned.push(UnscannedSegment {
                base,
                intact,
                is_unknown,
                is_misnamed,
            });
            found.bytes_beyond += len;
            found.intact_beyond += intact;
        }

        Ok(())
    }

    /// Extends the last segment to `next` if only the cleaner can have removed the offsets between:
    /// Kafka's cleaner removes offsets at the end of a segment (KAFKA-17076).
    fn extend_over_hole(&self, found: &mut Findings, next: Offset) {
        let (Some(scanned), Some(segment)) = (found.scanned.last_mut(), found.segments.last_mut())
        else {
            return;
        };

        let is_hole = scanned.fault.is_none() && scanned.end < next && next <= self.no_loss_below;
        if self.config.compacted && is_hole {
            scanned.end = next;
            segment.end = next;
            segment.has_holes = true;
        }
    }

    /// Reads the segment at `base` up to its first fault, and adds it to `found`. `next`: the base
    /// offset of the next segment.
    async fn scan(
        &self,
        base: Offset,
        next: Option<Offset>,
        found: &mut Findings,
    ) -> io::Result<()> {
        let file = self
            .disk
            .open(&self.path(base, SegmentFile::Log), self.how)
            .await?;
        let len = file.len().await?;
        let mut segment = Segment::empty(base, file.clone(), self.config.index_interval_bytes);
        let mut aborted = Vec::new();

        let resumption = self
            .resumption(&segment, next, &mut found.resume_points)
            .await?;
        if let Some((point, producers)) = resumption.start {
            segment = segment_at(&point, &segment);
            segment.touched = self.now;
            aborted = point.aborted;
            found.producers = producers;
            for entry in point.epochs.entries() {
                found.epochs.assign(entry.epoch, entry.start);
            }

            // If all records were deleted, the point has no epochs.
            let last = point.last_batch;
            found.epochs.assign(last.leader_epoch, last.base_offset);
            found.known_end = segment.end;
        }
        let resumed_at = u64::from(segment.size);
        let mut first_unsynced = BatchStart {
            position: resumed_at,
            offset: segment.end,
        };

        // positions in an index have 31 bits, so no log has data after that
        let mut scan = Scan::new(
            file,
            len.min(i32::MAX as u64),
            segment.end,
            found.epochs.latest(),
        )
        .over(self.config.compacted)
        .from(resumed_at);
        if let Some(indexed) = Box::pin(self.with_stored_indexes(&segment, next)).await? {
            scan = scan.witnessed_by(&indexed);
        }

        let mut fault =
            (len > i32::MAX as u64).then(|| Fault::Torn(format!("a segment of {len} bytes")));
        loop {
            if let Some(unexpired) = resumption.unexpired.get(&segment.end) {
                found.producers.forget_expired(unexpired);
            }

            let (position, header) = match scan.step().await? {
                Step::Batch { position, batch } => {
                    let producer_batch = ProducerBatch::of(&batch);
                    let ended =
                        found
                            .producers
                            .learn(&producer_batch, batch.header.base_offset, self.now);
                    aborted.extend(ended.and_then(|ended| ended.aborted()));
                    (position, batch.header)
                }
                Step::Legacy {
                    position, header, ..
                } => (position, header),
                Step::End => break,
                Step::Fault(found_fault) => {
                    let skipped = scan.step_over(self.recovery_point, next).await?;
                    let Some((position, header)) = skipped else {
                        fault = Some(found_fault);
                        break;
                    };
                    found
                        .damaged
                        .insert(header.base_offset..header.next_offset());
                    (position, header)
                }
            };

            if header.last_offset().since(base) > i64::from(i32::MAX) {
                let reason = format!(
                    "offset {} is out of the segment's range",
                    header.last_offset()
                );
                fault = Some(Fault::Torn(reason));
                break;
            }

            segment.growing_mut().add(position as u32, &header);
            found.add_epoch_of(&header);

            segment.size = scan.position() as u32;
            segment.end = scan.next_offset();
            segment.has_holes |= scan.has_holes();
            segment.touched = self.now;
            if segment.end <= self.recovery_point {
                first_unsynced = BatchStart {
                    position: scan.position(),
                    offset: segment.end,
                };
            }
        }

        let good_len = u64::from(segment.size);
        if matches!(fault, Some(Fault::Torn(_))) && good_len == 0 && self.is_misnamed(base).await? {
            fault = Some(Fault::Misnamed(format!(
                "segment {base} starts with a batch that has a lower offset"
            )));
        }

        found.bytes_scanned += len - resumed_at;
        if fault.is_some() {
            found.intact_beyond += scan.count_intact_behind().await?;
            found.bytes_beyond += len - good_len;
        }

        found.scanned.push(ScannedSegment {
            base,
            len,
            good_len,
            end: segment.end,
            fault,
        });

        segment.restore_age().await?;
        found.segments.push(segment);
        found.aborted.push(aborted);
        found.first_unsynced.push(first_unsynced);
        Ok(())
    }

    /// Removes the segments after the truncation point, last one first, then truncates. Durable
    /// when it returns.
    pub async fn cut(&self, found: &Findings, cut: &Cut) -> io::Result<()> {
        let last = found.segments.last().expect("a cut leaves a segment");
        tracing::warn!(
        log = self.dir,
        end = %last.end,
        bytes = found.bytes_beyond,
        intact = found.intact_beyond,
        reason = %cut.reason,
        "truncated the incomplete end of the log"
            );

        if !cut.is_torn
            && let Some(name) = copy_aside(self.disk, self.dir, last).await?
        {
            tracing::warn!(
                log = self.dir,
                name,
                "no recovery point shows that the truncated bytes were never synced, so they are \
                 kept; remove the file when it is not needed"
            );
        }

        for base in cut.remove.iter().rev() {
            if cut.aside.contains(base) {
                let why = "it is after the end of the log, and a crash does not explain it";
                self.set_aside(*base, why).await?;
            } else {
                remove_segment(self.disk, self.dir, *base).await?;
            }
        }

        self.disk.sync_dir(self.dir).await?;
        last.file.set_len(cut.len).await?;
        self.disk.sync(&last.file).await
    }

    /// Renames the batches of a segment so that they are no longer part of the log, and logs a
    /// warning.
    pub async fn set_aside(&self, base: Offset, why: &str) -> io::Result<()> {
        if let Some(name) = set_aside(self.disk, self.dir, base).await? {
            tracing::warn!(
                log = self.dir,
                name,
                why,
                "a segment was set aside; remove the file when it is not needed"
            );
        }

        Ok(())
    }

    async fn first_segment(&self) -> io::Result<Segment> {
        let file = self
            .disk
            .open(&self.path(Offset::ZERO, SegmentFile::Log), Open::New)
            .await?;
        Ok(Segment::empty(
            Offset::ZERO,
            file,
            self.config.index_interval_bytes,
        ))
    }

    /// Writes the batches of a segment again, in place, from the first one above the recovery point
    /// on. Then a sync writes them to the disk, whatever happened to earlier syncs. The cache may
    /// drop data of a failed sync at any time, so only batches that can be read again are written.
    /// `None` if some cannot.
    async fn rewrite(
        &self,
        segment: &Segment,
        first_unsynced: BatchStart,
    ) -> io::Result<Option<u64>> {
        let from = first_unsynced.position;
        let to = u64::from(segment.size);
        always!(from <= to, "the first unsynced batch is before the end");

        let scan = Scan::new(segment.file.clone(), to, first_unsynced.offset, None);
        let mut scan = scan.over(self.config.compacted).from(from);
        let mut written = from;
        let mut pieces = Vec::new();
        loop {
            match scan.step().await? {
                Step::Batch { batch, .. } => pieces.push(batch.bytes),
                Step::Legacy { batch, .. } => pieces.push(batch.bytes),
                Step::End => break,
                Step::Fault(fault) => {
                    reachable!("log: data disappeared during recovery");
                    let reason = fault.reason();
                    tracing::warn!(
                        log = self.dir,
                        segment = %segment.base,
                        reason,
                        "data that was just read has disappeared"
                    );
                    return Ok(None);
                }
            }

            if scan.position() - written >= CHUNK as u64 {
                segment
                    .file
                    .write_at(written, &std::mem::take(&mut pieces))
                    .await?;
                written = scan.position();
            }
        }

        always!(
            scan.next_offset() <= segment.end,
            "the segment has no more than before"
        );
        if !pieces.is_empty() {
            segment.file.write_at(written, &pieces).await?;
        }

        Ok(Some(to - from))
    }

    /// Makes the data above the recovery point and all file names durable. Returns the number of
    /// bytes that were written again, or `None` if the disk has lost some of the data, so that the
    /// log must be read again.
    pub async fn sync_kept(&self, found: &mut Findings) -> io::Result<Option<u64>> {
        if found.is_adopted_whole() {
            return Ok(Some(0));
        }

        if found.segments.is_empty() {
            found.segments.push(self.first_segment().await?);
        }

        let mut rewritten = 0;
        let mut files = Vec::new();
        let scanned = &found.segments[found.adopted..];
        for (number, segment) in scanned.iter().enumerate() {
            if segment.end < self.recovery_point {
                continue;
            }

            if segment.end > self.recovery_point
                && let Some(first_unsynced) = found.first_unsynced.get(number)
            {
                reachable!("log: recovery wrote a tail again");
                match self.rewrite(segment, *first_unsynced).await? {
                    Some(bytes) => rewritten += bytes,
                    None => return Ok(None),
                }
            }

            // A truncation whose sync failed would be undone by the next power loss. In a full
            // segment, recovery would then take the padding for the end of the log.
            segment.file.set_len(u64::from(segment.size)).await?;
            segment.save_age().await;
            files.push(segment.file.clone());
        }

        for result in self.disk.sync_many(&files).await {
            result?;
        }

        self.disk.sync_dir(self.dir).await?;
        if self.recovery_point == Offset::ZERO {
            // after an interrupted creation, the name of the log's directory may not be durable
            // yet. If there is a recovery point, it is, because the checkpoint is synced with the
            // same parent directory
            self.disk.sync_dir(parent(self.dir)).await?;
        }

        Ok(Some(rewritten))
    }
}
