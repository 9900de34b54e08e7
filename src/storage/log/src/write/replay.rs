//! Computes the state of a log after a truncation: its last segment with its indexes in memory, and
//! the producers. It only reads.
//!
//! Damage stays in the log, as when a log is opened, and reading continues at the next batch that
//! can be identified. A batch counts only if its checksum is right.

use std::ops::Range;

use milena_batch::BatchHeader;
use milena_probe::{always, reachable};
use milena_runtime::io;
use milena_types::{Offset, Timestamp};

use super::{compacted_transactions, snapshots};
use crate::Log;
use crate::producers::{ProducerBatch, Producers};
use crate::segment::index::IndexBuilder;
use crate::segment::scan::{Scan, Step};
use crate::segment::{Segment, SegmentIndex};

/// How many positions are tried to find a batch after damage. Each costs a read.
const CANDIDATES_MAX: usize = 256;

/// The state of a log after a truncation.
pub(crate) struct Replayed {
    /// Its last segment.
    pub last: Segment,
    /// The number of segments.
    pub keep: usize,
    /// The producers of the remaining records, without their ages and including expired ones.
    pub producers: Producers,
    /// The damaged offsets that were found, and the position of the next batch if readers need it.
    pub damaged: Vec<(Range<Offset>, Option<u32>)>,
}

/// The reason why a log cannot be truncated to an offset.
pub(crate) struct InDamage {
    /// The offset to which it can be truncated instead.
    pub offset: Offset,
    /// The description of the damage.
    pub reason: String,
}

/// The data at the current position.
enum Found {
    /// A complete batch.
    Batch {
        position: u64,
        header: BatchHeader,
        /// `None` for a message of format v0 or v1.
        producer: Option<ProducerBatch>,
    },
    /// A batch with corrupted records, or with a wrong leader epoch.
    Corrupted { position: u64, header: BatchHeader },
    /// Damage. The next batch that can be identified has this offset and position.
    Gap { next: Offset, position: u32 },
    /// The end of the segment, or data that does not matter.
    End,
    /// Damage without an identifiable batch after it.
    Lost(String),
}

impl Log {
    /// The state of the log if it ended at `offset`, which must be in the log. It is computed from
    /// the newest snapshot at or before the last remaining segment, and the records after it.
    pub(crate) async fn replay(
        &mut self,
        offset: Offset,
    ) -> io::Result<Result<Replayed, InDamage>> {
        let mut segments: Vec<Segment> = self
            .rolled
            .iter()
            .map(|segment| (**segment).clone())
            .collect();
        segments.push(self.active.clone());

        let keep = segments.partition_point(|segment| segment.base <= offset);
        segments.truncate(keep);
        let mut last = segments
            .last()
            .expect("the log starts at or before the offset")
            .clone();

        let bounds = (segments[0].base, last.base);
        let (known, mut producers) = snapshots::newest(
            &self.disk,
            &self.dir,
            &mut self.snapshots,
            bounds,
            Timestamp::NONE,
        )
        .await?;

        if self.config.compacted {
            let cleaned = self.writer.points().cleaned();
            let cleaned_to = cleaned.get(&self.dir).unwrap_or(Offset::ZERO);
            compacted_transactions::forget(&mut producers, known, &segments, cleaned_to).await?;
        }

        let last_base = last.base;
        let mut replay = Replay {
            log: self,
            offset,
            known,
            producers,
            damaged: Vec::new(),
        };

        for segment in &segments {
            let is_last = segment.base == last_base;
            if segment.end <= known && !is_last {
                continue;
            }

            match replay.segment(segment, is_last).await? {
                Ok(replayed) => last = replayed,
                Err(lost) => return Ok(Err(lost)),
            }
        }

        let Replay {
            producers, damaged, ..
        } = replay;
        if let Some(aborted) = last.aborted.take() {
            last.aborted = Some(aborted.ends_below(last.end).await?);
        }

        always!(last.base == last_base && last.end <= offset);
        Ok(Ok(Replayed {
            last,
            keep,
            producers,
            damaged,
        }))
    }
}

struct Replay<'a> {
    log: &'a Log,
    /// The offset to which the log is truncated.
    offset: Offset,
    /// The offset up to which the producers are known.
    known: Offset,
    producers: Producers,
    damaged: Vec<(Range<Offset>, Option<u32>)>,
}

impl Replay<'_> {
    /// Reads `segment` up to the offset, and returns it in its new state. `is_last`: it is the last
    /// remaining segment.
    async fn segment(
        &mut self,
        segment: &Segment,
        is_last: bool,
    ) -> io::Result<Result<Segment, InDamage>> {
        let index = IndexBuilder::new(segment.base, self.log.config.index_interval_bytes);
        let mut last = Segment {
            size: 0,
            end: segment.base,
            has_holes: false,
            index: SegmentIndex::Growing(index),
            ..segment.clone()
        };

        // a file that is too short has lost data
        let len = u32::try_from(segment.file.len().await?).unwrap_or(u32::MAX);
        let segment = &Segment {
            size: segment.size.min(len),
            ..segment.clone()
        };

        let mut scan = self.scan(segment, 0, segment.base);
        loop {
            let from = scan.next_offset();
            let (position, header) = match self.step(&mut scan, segment).await? {
                Found::Batch {
                    position,
                    header,
                    producer,
                } => {
                    if header.next_offset() > self.offset {
                        break;
                    }

                    if let Some(producer) = producer
                        && header.base_offset >= self.known
                    {
                        self.producers
                            .learn(&producer, header.base_offset, Timestamp::NONE);
                    }
                    (position, header)
                }
                Found::Corrupted { header, .. } if header.next_offset() > self.offset => break,
                Found::Corrupted { position, header } => {
                    self.damaged
                        .push((header.base_offset..header.next_offset(), None));
                    (position, header)
                }
                Found::Gap { next, position } => {
                    reachable!("log: a truncation continued after damage");
                    self.damaged.push((from..next, Some(position)));
                    continue;
                }
                Found::End => break,
                Found::Lost(reason) if is_last && self.offset > self.log.start => {
                    return Ok(Err(InDamage {
                        offset: from.max(self.log.start),
                        reason,
                    }));
                }
                Found::Lost(reason) => {
                    let log = &self.log.dir;
                    let segment = segment.base;
                    tracing::warn!(
                        %log,
                        %segment,
                        reason,
                        "the producers in the rest of this segment are not known"
                    );
                    break;
                }
            };

            last.growing_mut().add(position as u32, &header);
            last.size = scan.position() as u32;
            last.end = scan.next_offset();
            last.has_holes |= header.base_offset > from;
        }

        // A log cannot end with a gap, and the caller must know that it would lose those records.
        let offset = last.end.max(self.log.start);
        if is_last && self.damaged.last().is_some_and(|(gap, _)| gap.end > offset) {
            let reason = "no batch would remain after the damage".to_owned();
            return Ok(Err(InDamage { offset, reason }));
        }

        Ok(Ok(last))
    }

    /// Whether the batch has the leader epoch that is known for its offset. No checksum covers the
    /// epoch.
    fn has_right_epoch(&self, header: &BatchHeader) -> bool {
        let known = self.log.epochs.epoch_at(header.base_offset);
        !header.has_leader_epoch()
            || known.is_none_or(|epoch| epoch == header.partition_leader_epoch)
    }

    fn scan(&self, segment: &Segment, position: u64, next: Offset) -> Scan {
        let scan = Scan::new(segment.file.clone(), u64::from(segment.size), next, None);
        scan.over(self.log.config.compacted)
            .witnessed_by(segment)
            .from(position)
    }

    /// Reads the data at the position of `scan` in `segment`, and moves the scan after it.
    async fn step(&self, scan: &mut Scan, segment: &Segment) -> io::Result<Found> {
        let position = scan.position();
        let from = scan.next_offset();
        let reason = match scan.step().await? {
            Step::Batch { position, batch } => {
                let header = batch.header;
                if self.has_right_epoch(&header) {
                    let producer = Some(ProducerBatch::of(&batch));
                    return Ok(Found::Batch {
                        position,
                        header,
                        producer,
                    });
                }

                // do not compare the next batches with this one
                *scan = self.scan(segment, scan.position(), scan.next_offset());
                return Ok(Found::Corrupted { position, header });
            }
            Step::Legacy {
                position, header, ..
            } => {
                return Ok(Found::Batch {
                    position,
                    header,
                    producer: None,
                });
            }
            Step::End if from < segment.end.min(self.offset) && !segment.has_holes => {
                "the segment ends too early".to_owned()
            }
            Step::End => return Ok(Found::End),
            Step::Fault(_) if from >= self.offset => return Ok(Found::End),
            Step::Fault(fault) => fault.reason().to_owned(),
        };

        reachable!("log: a truncation met damage");
        let is_end = scan.position() == u64::from(segment.size);
        if !is_end
            && let Some((position, header)) = scan.step_over(segment.end, Some(segment.end)).await?
        {
            return Ok(Found::Corrupted { position, header });
        }

        match self
            .first_batch_after_damage(segment, position, from)
            .await?
        {
            Some((position, next)) if next <= self.offset => {
                *scan = self.scan(segment, u64::from(position), next);
                Ok(Found::Gap { next, position })
            }
            _ => Ok(Found::Lost(reason)),
        }
    }

    /// The first identifiable batch after damage at `position`, where the record at `from` was
    /// expected. It looks at the positions known from scrubbing and from the index.
    async fn first_batch_after_damage(
        &self,
        segment: &Segment,
        position: u64,
        from: Offset,
    ) -> io::Result<Option<(u32, Offset)>> {
        let mut candidates: Vec<u32> = self.log.damaged.resumes(from..segment.end).collect();
        match &segment.index {
            SegmentIndex::Growing(index) => {
                candidates.extend(index.offsets().iter().map(|entry| entry.position));
            }
            SegmentIndex::Files(files) => {
                // Index entries are only hints, so an index that cannot be read is no error.
                if let Ok(entries) = files.offsets().all().await {
                    candidates.extend(entries.iter().map(|entry| entry.position));
                }
            }
        }

        candidates
            .retain(|candidate| u64::from(*candidate) > position && *candidate < segment.size);
        candidates.sort_unstable();
        candidates.dedup();

        for candidate in candidates.into_iter().take(CANDIDATES_MAX) {
            let scan = self.scan(segment, u64::from(candidate), from);
            if let Some(header) = scan.after_damage(segment, position).await? {
                return Ok(Some((candidate, header.base_offset)));
            }
        }

        Ok(None)
    }
}
