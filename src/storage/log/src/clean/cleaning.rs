//! One cleaning of one log. It reads an immutable view, and writes new files that are not part of
//! the log yet:
//!
//! 1. Find out which transactions have ended.
//! 2. Map the keys of the dirty section.
//! 3. For each group of segments: filter, write, sync.
//! 4. Pass each group to the log's writer, which swaps it in (`swap.rs`).
//! 5. After the last group, the caller writes to the checkpoint up to which offset the log is
//!    clean.
//!
//! It never changes a file of the log. It can be stopped between two reads, and ends with its log:
//! it creates and removes its files only through the log's `LogFolder`.

use std::sync::Arc;

use bytes::Bytes;
use milena_batch::{Batch, BatchError, Codecs, Limits, StoredBatch};
use milena_probe::{always, reachable};
use milena_runtime::{Open, Runtime};
use milena_types::{Offset, Timestamp};

use super::error::CleanError;
use super::filter::{Cleaned, Filter, LastBatches};
use super::group::{GroupLimits, SegmentSize, groups};
use super::keys::{KeyOffsets, KeySecret};
use super::swap::NewSegment;
use super::throttle::Throttle;
use super::transactions::{Marker, Survey, Transactions};
use super::{CleanRules, DirtySection, SegmentFacts, measure};
use crate::folder::LogFolder;
use crate::names::{SegmentFile, join, segment_file};
use crate::read::chain::{Chain, Link};
use crate::read::walk::Walk;
use crate::segment::Segment;
use crate::segment::index::{OFFSET_ENTRY_LEN, TIME_ENTRY_LEN};
use crate::segment::scan::{Scan, Step};
use crate::{Log, LogView};

/// Bytes of batches that are filtered in one job.
const CHUNK: usize = 1 << 20;

/// The environment of a background task that reads or writes segments.
pub struct TaskContext<'a> {
    /// The clock, and threads for CPU-intensive work.
    pub runtime: &'a Runtime,
    /// Limits the bytes per second.
    pub throttle: &'a Throttle,
    /// Checked between two reads; true stops the task.
    pub is_stopped: &'a (dyn Fn() -> bool + Send + Sync),
}

/// The memory for the key map, and the secret for its digests.
#[derive(Clone, Copy)]
pub struct KeyMemory {
    /// `log.cleaner.dedupe.buffer.size`, divided by the threads.
    pub bytes: usize,
    /// `log.cleaner.io.buffer.load.factor`.
    pub load_factor: f64,
    /// Drawn once per process.
    pub secret: KeySecret,
}

/// A cleaning in progress.
pub struct Cleaning {
    folder: LogFolder,
    index_interval_bytes: u32,
    group_limits: GroupLimits,
    view: Arc<LogView>,
    cuts: u64,
    dirt: DirtySection,
    stable: Offset,
    rules: CleanRules,
    last_batches: LastBatches,
    now: Timestamp,
    /// Set by `prepare`.
    /// `None` before `prepare`, and while a blocking job has it.
    filter: Option<Filter>,
    /// The end of the groups that were cleaned so far.
    groups_end: Offset,
    /// The number of segments in each remaining group, in reverse order.
    groups: Vec<usize>,
}

impl Log {
    /// The section of the log that may be cleaned, and how dirty it is; see [`super::measure`].
    pub fn dirty_section(
        &self,
        cleaned_to: Option<Offset>,
        stable: Offset,
        rules: &CleanRules,
        now: Timestamp,
    ) -> DirtySection {
        let mut rolled = Vec::with_capacity(self.rolled.len());
        for segment in self.rolled.iter() {
            rolled.push(SegmentFacts {
                base: segment.base,
                end: segment.end,
                size: u64::from(segment.size),
                first_timestamp: segment.first_timestamp(),
                newest: segment.age().newest,
            });
        }

        measure(
            &rolled,
            self.log_start_offset().offset(),
            cleaned_to,
            stable,
            rules,
            now,
        )
    }

    /// Starts to clean the section `dirt`. For `stable` see [`super::measure`]. Does not read
    /// anything yet.
    pub fn begin_cleaning(
        &self,
        dirt: DirtySection,
        stable: Offset,
        rules: CleanRules,
        now: Timestamp,
    ) -> Cleaning {
        always!(
            dirt.end <= self.active.base,
            "the active segment is not cleaned"
        );

        Cleaning {
            folder: self.folder(),
            index_interval_bytes: self.config.index_interval_bytes,
            group_limits: GroupLimits {
                bytes: u64::from(self.config.segment_bytes),
                index_bytes: u64::from(self.config.segment_index_bytes),
            },
            view: self.view(),
            cuts: self.cuts,
            dirt,
            stable,
            rules,
            last_batches: LastBatches::of(&self.producers, dirt.end),
            now,
            filter: None,
            groups_end: Offset::ZERO,
            groups: Vec::new(),
        }
    }
}

impl Cleaning {
    /// Reads the dirty section once, for transactions and keys. Returns up to which offset the log
    /// will be clean once every group is swapped in. That is less than requested if not all keys
    /// fit into memory.
    pub async fn prepare(
        &mut self,
        context: &TaskContext<'_>,
        memory: KeyMemory,
    ) -> Result<Offset, CleanError> {
        let survey = self.survey(context).await?;
        if let Some(undecided) = survey.first_undecided()
            && undecided < self.dirt.end
        {
            // The caller did not know about this open transaction. Stop at the last segment that
            // ends before it.
            let last_decided = self
                .view
                .rolled
                .iter()
                .take_while(|segment| segment.end <= undecided)
                .last();
            self.dirt.end = last_decided.map_or(self.dirt.first_dirty, |last| last.end);
        }

        let transactions = survey.into_transactions();
        if self.dirt.end <= self.dirt.first_dirty {
            return Ok(self.dirt.first_dirty);
        }

        let (keys, mapped_to) = self.map_keys(context, memory, transactions.clone()).await?;

        let segments = self
            .view
            .rolled
            .iter()
            .take_while(|segment| segment.base < mapped_to);
        let sizes: Vec<SegmentSize> = segments.map(|segment| size_of(segment)).collect();
        self.groups = groups(&sizes, self.group_limits);
        self.groups.reverse();

        self.filter = Some(Filter {
            keys: Arc::new(keys),
            mapped_to,
            transactions,
            last_batches: std::mem::take(&mut self.last_batches),
            now: self.now,
            delete_retention_ms: self.rules.delete_retention_ms,
            codecs: Codecs::new(),
            cleaned: Cleaned::default(),
            aborted: Vec::new(),
            is_changed: false,
        });

        always!(
            mapped_to <= self.stable.max(self.dirt.first_dirty),
            "nothing unstable is cleaned"
        );
        Ok(mapped_to)
    }

    /// Cleans the next group of segments into new, synced files. Returns `None` when all groups are
    /// done. Skips segments from which nothing is removed.
    pub async fn next_group(
        &mut self,
        context: &TaskContext<'_>,
    ) -> Result<Option<NewSegment>, CleanError> {
        while let Some(count) = self.groups.pop() {
            let old: Vec<_> = self
                .view
                .rolled
                .ending_after(self.groups_end)
                .take(count)
                .cloned()
                .collect();
            self.groups_end = old[count - 1].end;
            let mut new = self.new_segment(&old).await?;

            let filter = self.filter_mut();
            filter.is_changed = false;
            filter.aborted = Vec::new();

            let mut result = self.clean_into(context, &old, &mut new).await;

            // Kafka and earlier releases did not index the batches beside holes.
            let (entries_before, _) = old[0].entries();
            let (entries, _) = new.segment.entries();
            let gains_entries = new.segment.has_holes && entries > entries_before;
            let is_changed = count > 1 || gains_entries || self.filter_mut().is_changed;
            if result.is_ok() && is_changed {
                let aborted = std::mem::take(&mut self.filter_mut().aborted);
                result = new.seal(&aborted).await;
            }

            match result {
                Ok(()) if is_changed => return Ok(Some(new)),
                Ok(()) => new.discard().await,
                Err(error) => {
                    new.discard().await;
                    return Err(error);
                }
            }
        }

        Ok(None)
    }

    fn filter_mut(&mut self) -> &mut Filter {
        self.filter
            .as_mut()
            .expect("the filter is set by `prepare`, and no job has it")
    }

    /// The statistics so far.
    pub fn cleaned(&self) -> Cleaned {
        self.filter
            .as_ref()
            .map_or_else(Cleaned::default, |filter| filter.cleaned)
    }

    /// Fails if the caller wants to stop, or if the log is gone. The cleaning of a deleted log could
    /// otherwise keep a cleaner thread, and the space of the log's files, for hours.
    async fn check_not_stopped(&self, context: &TaskContext<'_>) -> Result<(), CleanError> {
        if (context.is_stopped)() {
            return Err(CleanError::Stopped("a stop was requested"));
        }

        self.folder
            .enter()
            .await
            .ok_or(CleanError::LogGone)
            .map(drop)
    }

    async fn next_chunk(
        &self,
        batches: &mut Batches,
        context: &TaskContext<'_>,
    ) -> Result<Option<Vec<StoredBatch>>, CleanError> {
        self.check_not_stopped(context).await?;
        batches.next_chunk(context).await
    }

    /// Reads the batch headers up to the stable offset to find aborted and open transactions.
    async fn survey(&self, context: &TaskContext<'_>) -> Result<Survey, CleanError> {
        let mut survey = Survey::default();
        for segment in self.view.segments() {
            if segment.base >= self.stable {
                continue;
            }
            self.check_not_stopped(context).await?;

            let mut walk = Walk::from_start(&self.view, segment);
            while !walk.is_at_end() {
                let (position, header) = walk.next(segment.base).await?;
                if header.next_offset() > self.stable {
                    break;
                }
                if !header.attributes.is_control() {
                    survey.data(&header);
                    continue;
                }

                let mut bytes = vec![0; header.total_len()];
                segment
                    .file
                    .read_exact_at(position, &mut bytes)
                    .await
                    .map_err(CleanError::Read)?;

                let marker = Batch::parse(Bytes::from(bytes))
                    .and_then(|batch| Marker::of(&batch))
                    .map_err(|error| damaged(header.base_offset, &error))?;
                survey.control(&header, marker);
            }

            // Only the headers were read, so a fraction of the segment counts.
            let estimated_bytes = u64::from(segment.size) / 16;
            context
                .throttle
                .spent(context.runtime, estimated_bytes)
                .await;
        }

        Ok(survey)
    }

    /// Maps each dirty key to its newest offset. Returns the map and the offset up to which it is
    /// complete.
    async fn map_keys(
        &self,
        context: &TaskContext<'_>,
        memory: KeyMemory,
        transactions: Transactions,
    ) -> Result<(KeyOffsets, Offset), CleanError> {
        let first_dirty = self.dirt.first_dirty;
        let end = self.dirt.end;
        let dirty_offsets = usize::try_from(end.since(first_dirty).max(0)).unwrap_or(usize::MAX);
        let mut mapper = Mapper {
            keys: KeyOffsets::new(
                memory.bytes,
                memory.load_factor,
                dirty_offsets,
                memory.secret,
            ),
            transactions,
            codecs: Codecs::new(),
            first_dirty,
        };

        for segment in self.view.rolled.iter() {
            if segment.base >= end || segment.end <= first_dirty {
                continue;
            }

            let mut batches = Batches::of(&self.view, segment);
            while let Some(chunk) = self.next_chunk(&mut batches, context).await? {
                let job = move || -> Result<(Mapper, Option<Offset>), CleanError> {
                    for batch in chunk {
                        if let Some(full_at) = mapper.batch(&in_format_v2(batch)?)? {
                            return Ok((mapper, Some(full_at)));
                        }
                    }
                    Ok((mapper, None))
                };

                let full_at;
                (mapper, full_at) = context.runtime.blocking(job).await?;
                if let Some(full_at) = full_at {
                    reachable!("log: a cleaning met more keys than fit its memory");
                    always!(full_at > first_dirty, "at least one key fits");
                    return Ok((mapper.keys, full_at));
                }
            }
        }

        Ok((mapper.keys, end))
    }

    async fn new_segment(&self, old: &[Arc<Segment>]) -> Result<NewSegment, CleanError> {
        let base = old[0].base;
        let folder = self.folder.enter().await.ok_or(CleanError::LogGone)?;
        let path = join(folder.dir, &segment_file(base, SegmentFile::Log));
        let file = folder
            .disk
            .open(&format!("{path}{}", super::swap::CLEANED), Open::Write)
            .await
            .map_err(CleanError::of_write)?;
        file.set_len(0).await.map_err(CleanError::of_write)?;

        let mut segment = Segment::empty(base, file, self.index_interval_bytes);
        segment.end = old.last().expect("a group has a segment").end;
        segment.touched = old
            .iter()
            .map(|segment| segment.touched)
            .max()
            .expect("a group has a segment");

        Ok(NewSegment {
            folder: self.folder.clone(),
            old: old.to_vec(),
            segment,
            next: base,
            cuts: self.cuts,
        })
    }

    /// Filters the batches of the segments `old`, and writes those that stay to `new`.
    async fn clean_into(
        &mut self,
        context: &TaskContext<'_>,
        old: &[Arc<Segment>],
        new: &mut NewSegment,
    ) -> Result<(), CleanError> {
        // the last batch always stays, even if empty, so that the segment keeps its end offset
        let last_with_batches = old.iter().rposition(|segment| segment.size > 0);
        for (index, segment) in old.iter().enumerate() {
            let mut batches = Batches::of(&self.view, segment);
            while let Some(chunk) = self.next_chunk(&mut batches, context).await? {
                let is_last_chunk = Some(index) == last_with_batches && batches.is_at_end();
                let mut filter = self.filter.take().expect("prepared");
                let job = move || {
                    let last = chunk.len() - 1;
                    let mut kept = Vec::new();
                    for (index, batch) in chunk.into_iter().enumerate() {
                        let batch = match in_format_v2(batch) {
                            Ok(batch) => batch,
                            Err(error) => return (filter, Err(error)),
                        };

                        let offset = batch.header.base_offset;
                        let ends_segment = is_last_chunk && index == last;
                        match filter.keep(batch, ends_segment) {
                            Ok(batch) => kept.extend(batch),
                            Err(error) => return (filter, Err(damaged(offset, &error))),
                        }
                    }

                    (filter, Ok(kept))
                };
                let (filter, kept) = context.runtime.blocking(job).await;
                self.filter = Some(filter);
                let kept = kept?;

                let written = write(new, &kept).await?;
                context.throttle.spent(context.runtime, written).await;
            }
        }

        Ok(())
    }
}

/// The state of mapping the keys of a log.
struct Mapper {
    keys: KeyOffsets,
    transactions: Transactions,
    codecs: Codecs,
    first_dirty: Offset,
}

impl Mapper {
    /// Adds the keys of the next batch. If the map is full, returns the first offset that did not
    /// fit.
    fn batch(&mut self, batch: &Batch) -> Result<Option<Offset>, CleanError> {
        let header = &batch.header;
        let to_damage = |error: BatchError| damaged(header.base_offset, &error);
        if header.attributes.is_control() {
            let marker = Marker::of(batch).map_err(to_damage)?;
            self.transactions.control(header, marker);
            return Ok(None);
        }

        // records of aborted transactions do not count as newest values
        let is_aborted = self.transactions.data(header);
        if is_aborted || header.last_offset() < self.first_dirty {
            return Ok(None);
        }

        let limits = Limits::default();
        for record in self.codecs.records(batch, &limits).map_err(to_damage)? {
            let record = record.map_err(to_damage)?;
            if record.offset < self.first_dirty {
                continue;
            }
            if let Some(key) = &record.key
                && !self.keys.put(key, record.offset)
            {
                return Ok(Some(record.offset));
            }
        }

        Ok(None)
    }
}

/// Appends `batches` to a new segment that is not part of the log yet.
async fn write(new: &mut NewSegment, batches: &[Batch]) -> Result<u64, CleanError> {
    let NewSegment { segment, next, .. } = new;
    let bytes: u64 = batches.iter().map(|batch| batch.bytes.len() as u64).sum();
    if bytes == 0 {
        return Ok(0);
    }

    if u64::from(segment.size) + bytes > i32::MAX as u64 {
        let reason =
            "the merged segment would be too large, because the batches compress worse now"
                .to_owned();
        return Err(CleanError::Damaged {
            offset: segment.base,
            reason,
        });
    }

    let pieces: Vec<Bytes> = batches.iter().map(|batch| batch.bytes.clone()).collect();
    segment
        .file
        .write_at(u64::from(segment.size), &pieces)
        .await
        .map_err(CleanError::of_write)?;

    for batch in batches {
        segment.has_holes |= batch.header.base_offset > *next;
        *next = batch.header.next_offset();

        let position = segment.size;
        segment.growing_mut().add(position, &batch.header);
        segment.size += batch.bytes.len() as u32;
    }

    Ok(bytes)
}

/// The batches of a segment in chunks.
struct Batches {
    scan: Scan,
    /// Detects a corrupted base offset, which no checksum covers, before it is written to a new
    /// segment.
    chain: Chain,
    size: u64,
}

impl Batches {
    fn of(view: &LogView, segment: &Segment) -> Batches {
        let size = u64::from(segment.size);
        let scan = Scan::of(segment);
        Batches {
            scan,
            chain: Chain::within(view, segment, Link::From(segment.base)),
            size,
        }
    }

    fn is_at_end(&self) -> bool {
        self.scan.position() == self.size
    }

    async fn next_chunk(
        &mut self,
        context: &TaskContext<'_>,
    ) -> Result<Option<Vec<StoredBatch>>, CleanError> {
        let mut chunk = Vec::new();
        let mut bytes = 0;
        while bytes < CHUNK {
            let offset = self.scan.next_offset();
            let damaged = |reason| CleanError::Damaged { offset, reason };

            let step = self.scan.step().await.map_err(CleanError::Read)?;
            self.chain.has_holes |= self.scan.has_holes();
            match step {
                Step::Batch { batch, .. } => {
                    self.chain.follow(&batch.header).map_err(damaged)?;
                    bytes += batch.bytes.len();
                    chunk.push(StoredBatch::V2(batch));
                }
                Step::Legacy { header, batch, .. } => {
                    self.chain.follow(&header).map_err(damaged)?;
                    bytes += batch.bytes.len();
                    chunk.push(StoredBatch::Legacy(batch));
                }
                Step::End => break,
                Step::Fault(fault) => return Err(damaged(fault.reason().to_owned())),
            }
        }

        context.throttle.spent(context.runtime, bytes as u64).await;
        Ok((!chunk.is_empty()).then_some(chunk))
    }
}

/// Cleaned segments have only format v2, as in Kafka (KIP-724): the old formats can hold neither a
/// delete horizon nor an empty batch.
fn in_format_v2(batch: StoredBatch) -> Result<Batch, CleanError> {
    let offset = batch.last_offset();
    match batch {
        StoredBatch::V2(batch) => Ok(batch),
        old => old
            .into_checked_v2(&Limits::default())
            .map_err(|error| damaged(offset, &error)),
    }
}

fn damaged(offset: Offset, error: &BatchError) -> CleanError {
    CleanError::Damaged {
        offset,
        reason: error.to_string(),
    }
}

fn size_of(segment: &Segment) -> SegmentSize {
    let (offsets, times) = segment.entries();
    SegmentSize {
        base: segment.base,
        end: segment.end,
        bytes: u64::from(segment.size),
        index_bytes: (offsets * OFFSET_ENTRY_LEN) as u64,
        time_index_bytes: (times * TIME_ENTRY_LEN) as u64,
    }
}
