//! Scrubs one segment: checks all checksums, the chain of headers and the entries of the index
//! files. It reads an immutable view in large reads, without blocking the log's writer, as fast as
//! the throttle allows.
//!
//! After damage, it continues at the next batch that can be identified: where the damaged batch
//! ends according to its header, or where an index entry points. Everything before that is marked
//! as damaged.

use std::ops::Range;
use std::sync::Arc;

use milena_batch::BatchHeader;
use milena_machine::SharedMap;
use milena_probe::{always, sometimes};
use milena_runtime::{File, io};
use milena_types::{Offset, Timestamp};

use super::aborts::Aborts;
use super::entries::Entries;
use crate::clean::TaskContext;
use crate::producers::Producers;
use crate::read::chain::{Chain, Link};
use crate::segment::index::{BatchShape, IndexBuilder, OffsetEntry, TimeEntry};
use crate::segment::scan::{CHUNK, Scan, Step};
use crate::segment::txn_index::{AbortedTxn, TxnIndex};
use crate::segment::{Segment, SegmentIndex};
use crate::{Log, LogFolder, LogView, ReadError};

/// How many positions are tried to find a batch after damage. Each costs a read. If none is a
/// batch, the rest of the segment counts as damaged.
const CANDIDATES_MAX: usize = 256;

/// A prepared scrub.
pub struct Scrub {
    folder: LogFolder,
    is_compacted: bool,
    view: Arc<LogView>,
    segment: Arc<Segment>,
    cuts: u64,
    index_interval_bytes: u32,
}

/// The result of a scrub.
#[derive(Debug)]
pub struct Scrubbed {
    pub(super) base: Offset,
    /// The number of entries in the transaction index when the scrub began.
    pub(super) aborted_len: u32,
    pub(super) file: Arc<dyn File>,
    /// How often the log had been truncated when the scrub began.
    pub(super) cuts: u64,
    /// Bytes of batches that were read.
    pub bytes: u64,
    /// The damaged offsets, in order.
    pub damage: Vec<Damage>,
    /// The correct index and a description of the error, if the index files are wrong.
    pub(super) right_index: Option<(IndexBuilder, String)>,
    /// An index with the batches beside holes, if the files lack them.
    pub(super) fuller_index: Option<IndexBuilder>,
    /// The correct entries, if the transaction index is wrong or missing.
    pub(super) right_aborted: Option<Vec<AbortedTxn>>,
    /// Whether the segment shows that the log was compacted, which nothing had recorded.
    pub(super) has_unexpected_holes: bool,
}

/// A range of damaged offsets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Damage {
    /// The offsets.
    pub offsets: Range<Offset>,
    /// The position of the next batch, if the segment has one.
    pub resume: Option<u32>,
    /// A description of the damage.
    pub reason: String,
}

impl Scrubbed {
    /// Whether an index file does not match the batches, or lacks entries.
    pub fn has_wrong_index(&self) -> bool {
        self.right_index.is_some() || self.fuller_index.is_some() || self.right_aborted.is_some()
    }
}

impl Scrub {
    pub(super) fn new(log: &Log, segment: Arc<Segment>) -> Scrub {
        Scrub {
            folder: log.folder(),
            is_compacted: log.config.compacted,
            view: log.view(),
            segment,
            cuts: log.cuts,
            index_interval_bytes: log.config.index_interval_bytes,
        }
    }

    /// Reads the segment. `None` if a stop was requested. Fails if the disk does.
    pub async fn run(self, context: &TaskContext<'_>) -> io::Result<Option<Scrubbed>> {
        let segment = &*self.segment;
        let (offsets, times) = self.index_files().await?.unwrap_or_default();
        let is_on_disk = matches!(segment.index, SegmentIndex::Files(_));
        let mut entries = Entries::new(segment.base, offsets.clone(), times);
        let mut index = IndexBuilder::new(segment.base, self.index_interval_bytes);
        let mut aborts = self.aborts_before(segment).await?;
        let mut damage = Vec::new();

        // a lost or misdirected write leaves the file shorter than it should be
        let in_file = segment.file.len().await?.min(u64::from(segment.size));
        let mut scan = self.scan_from(0, segment.base, in_file);
        let mut chain = self.chain_from(segment.base);
        let mut throttled_to = 0;
        loop {
            if (context.is_stopped)() {
                return Ok(None);
            }

            let position = scan.position();
            let expected = scan.next_offset();

            let reason = match self.next_batch(&mut scan, &mut chain, &mut aborts).await? {
                Found::Batch(header) => {
                    let shape = BatchShape::of(position as u32, &header);
                    entries.batch(&shape);
                    index.add(shape.position, &header);

                    let read = scan.position() - throttled_to;
                    throttled_to = scan.position();
                    context.throttle.spent(context.runtime, read).await;
                    continue;
                }
                Found::End => break,
                Found::Damage(reason) => reason,
            };

            if expected >= segment.end {
                break;
            }

            let found = self
                .first_batch_after_damage(position, expected, in_file, &offsets, context)
                .await?;
            let end = found.map_or(segment.end, |(offset, _)| offset);
            let resume = found.map(|(_, position)| position);
            damage.push(Damage {
                offsets: expected..end,
                resume,
                reason,
            });
            entries.forget_times();

            let Some((next, position)) = found else {
                entries.skip_to(u32::MAX);
                break;
            };

            entries.skip_to(position);
            scan = self.scan_from(u64::from(position), next, in_file);
            chain = self.chain_from(next);
        }

        index.finish();
        sometimes!("a segment was scrubbed");
        sometimes!("a scrub read more than a few batches", segment.size > 2_000);
        always!(
            damage
                .windows(2)
                .all(|pair| pair[0].offsets.end <= pair[1].offsets.start)
        );

        // Kafka and earlier releases did not index the batches beside holes. An index that
        // contradicts a batch stays on the disk, since the batch may be the one that is wrong.
        let contradiction = entries.finish();
        let is_sound = contradiction.is_none() && damage.is_empty();
        let lacks_entries = is_on_disk
            && scan.has_holes()
            && index.offsets().len() > offsets.len()
            && offsets.windows(2).all(|pair| pair[0] != pair[1]);
        let fuller_index = (lacks_entries && is_sound).then(|| index.clone());

        let right_index = match contradiction {
            // The index may be the only witness against a batch that has moved.
            Some(_) if segment.has_holes && !damage.is_empty() => None,
            Some(reason) if is_on_disk => Some((index, reason)),
            _ => None,
        };

        // If the log was compacted after all, `aborts` began with a snapshot that may be outdated.
        let has_unexpected_holes = scan.has_holes() && !self.is_compacted;
        let right_aborted = if damage.is_empty() && !has_unexpected_holes {
            self.correct_aborted(&aborts, context).await?
        } else {
            None
        };
        Ok(Some(Scrubbed {
            base: segment.base,
            aborted_len: segment.aborted.as_ref().map_or(0, TxnIndex::len),
            file: segment.file.clone(),
            cuts: self.cuts,
            bytes: in_file,
            damage,
            right_index,
            fuller_index,
            right_aborted,
            has_unexpected_holes,
        }))
    }

    /// What is known about transactions at the start of `segment`.
    async fn aborts_before(&self, segment: &Segment) -> io::Result<Aborts> {
        // A snapshot may name transactions that compaction has removed since.
        if self.is_compacted || segment.has_holes {
            return Ok(Aborts::new(None));
        }
        if segment.base == Offset::ZERO {
            return Ok(Aborts::new(Some(&SharedMap::new())));
        }

        let snapshot = self.folder.stored_snapshot(segment.base).await?;
        let producers = snapshot.and_then(|bytes| {
            Producers::decode_snapshot(&bytes, segment.base, Timestamp::NONE).ok()
        });

        // An empty snapshot proves nothing. If Apache Kafka finds no snapshot after a clean shutdown,
        // it writes empty ones for the last two segments, whichever transactions were open there.
        let producers = producers.filter(|known| known.entries().next().is_some());
        Ok(Aborts::new(
            producers.as_ref().map(|known| known.transactions().open()),
        ))
    }

    /// The right entries, if the transaction index disagrees with the `aborts` of the segment.
    async fn correct_aborted(
        &self,
        aborts: &Aborts,
        context: &TaskContext<'_>,
    ) -> io::Result<Option<Vec<AbortedTxn>>> {
        let base = self.segment.base;
        let stored = match self.segment.aborted_transactions().await {
            Err(ReadError::Io(error)) if error.kind() != io::ErrorKind::UnexpectedEof => {
                return Err(error);
            }
            read => read.ok(),
        };
        if stored.is_some_and(|stored| aborts.agree_with(base, &stored)) {
            return Ok(None);
        }
        if aborts.is_exact {
            return Ok(Some(aborts.entries_from(base).to_vec()));
        }

        // Only the earlier segments tell where the transactions began.
        let first = self.view.segments().next().expect("a log has a segment");
        let mut aborts = self.aborts_before(first).await?;
        for segment in self.view.segments() {
            if segment.base > base {
                break;
            }

            let mut scan = Scan::of(segment);
            loop {
                if (context.is_stopped)() {
                    return Ok(None);
                }

                let position = scan.position();
                match scan.step().await? {
                    Step::Batch { batch, .. } => aborts.batch(&batch),
                    Step::Legacy { .. } => {}
                    Step::End => break,
                    Step::Fault(_) => {
                        let reason =
                            "its transaction index is wrong, and earlier batches are damaged";
                        return Err(io::Error::other(reason));
                    }
                }
                context
                    .throttle
                    .spent(context.runtime, scan.position() - position)
                    .await;
            }
        }
        Ok(Some(aborts.entries_from(base).to_vec()))
    }

    /// The entries of the index files; `None` if they are in memory, or if the files have become
    /// shorter.
    async fn index_files(&self) -> io::Result<Option<(Vec<OffsetEntry>, Vec<TimeEntry>)>> {
        let SegmentIndex::Files(files) = &self.segment.index else {
            return Ok(None);
        };

        let both = async { Ok((files.offsets().all().await?, files.times().all().await?)) };
        match both.await {
            Err(error) if io::Error::kind(&error) == io::ErrorKind::UnexpectedEof => Ok(None),
            both => both.map(Some),
        }
    }

    /// A scan of the segment's file, which has `in_file` bytes, from `position` on.
    fn scan_from(&self, position: u64, next: Offset, in_file: u64) -> Scan {
        let segment = &*self.segment;
        let scan = Scan::new(segment.file.clone(), in_file, next, None).over(segment.has_holes);
        scan.witnessed_by(segment).from(position)
    }

    fn chain_from(&self, next: Offset) -> Chain {
        Chain::within(&self.view, &self.segment, Link::From(next))
    }

    /// Reads the next batch, and checks that it follows the previous one.
    async fn next_batch(
        &self,
        scan: &mut Scan,
        chain: &mut Chain,
        aborts: &mut Aborts,
    ) -> io::Result<Found> {
        let header = match scan.step().await? {
            Step::Batch { batch, .. } => {
                aborts.batch(&batch);
                batch.header
            }
            Step::Legacy { header, .. } => header,
            Step::End if chain.may_end() => return Ok(Found::End),
            Step::End => return Ok(Found::Damage("the segment ends too early".to_owned())),
            Step::Fault(fault) => return Ok(Found::Damage(fault.reason().to_owned())),
        };

        chain.has_holes |= scan.has_holes();
        match chain.follow(&header) {
            Ok(()) => Ok(Found::Batch(header)),
            Err(reason) => Ok(Found::Damage(reason)),
        }
    }

    /// The offset and position of the first identifiable batch after damage at `position`, where
    /// `expected` was the next offset. The file has `in_file` bytes.
    async fn first_batch_after_damage(
        &self,
        position: u64,
        expected: Offset,
        in_file: u64,
        offsets: &[OffsetEntry],
        context: &TaskContext<'_>,
    ) -> io::Result<Option<(Offset, u32)>> {
        let scan = self.scan_from(position, expected, in_file);
        let claimed_end = scan.length_here().await?.map(|len| position + len as u64);
        let is_last_batch = claimed_end == Some(in_file) && in_file == u64::from(self.segment.size);
        if is_last_batch {
            return Ok(None);
        }

        // Try where the damaged batch ends according to its header, then the index entries after
        // it.
        let indexed = offsets
            .iter()
            .map(|entry| u64::from(entry.position))
            .filter(|indexed| *indexed > position);
        let candidates = claimed_end
            .into_iter()
            .chain(indexed)
            .filter(|candidate| *candidate < in_file);

        for candidate in candidates.take(CANDIDATES_MAX) {
            let scan = self.scan_from(candidate, expected, in_file);
            if let Some(header) = scan.after_damage(&self.segment, position).await?
                && self.chain_from(header.base_offset).follow(&header).is_ok()
            {
                return Ok(Some((header.base_offset, candidate as u32)));
            }

            context.throttle.spent(context.runtime, CHUNK as u64).await;
        }

        Ok(None)
    }
}

/// What a scrub found at its position.
enum Found {
    /// The expected batch.
    Batch(BatchHeader),
    /// The end of the segment.
    End,
    /// Anything else.
    Damage(String),
}
