//! One partition that a consumer reads: the position of the application, and the records that were
//! fetched ahead.

use std::collections::VecDeque;
use std::vec::IntoIter;

use bytes::Bytes;
use milena_batch::Record;
use milena_types::{LeaderEpoch, Offset, TopicId};

use crate::fetch::partition_reader::Epochs;
use crate::{ConsumerError, Fetched, OffsetSpec};

/// The memory of a record beside its key, value and headers.
const RECORD_OVERHEAD: usize = size_of::<Record>();

/// A place between two records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Position {
    /// The offset of the next record.
    pub(super) offset: Offset,
    /// The leader epoch of the record before; -1: unknown. It shows whether a new leader has that
    /// record.
    pub(super) epoch: LeaderEpoch,
}

impl Position {
    /// Whether the record before it is from a later epoch than `leader_epoch` (-1: unknown). A
    /// leader in that epoch was replaced, and may call the position out of range.
    pub(super) fn is_newer_than(self, leader_epoch: LeaderEpoch) -> bool {
        leader_epoch.get() >= 0 && leader_epoch < self.epoch
    }
}

/// Where the next fetch starts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Start {
    /// At the offset that the group has committed. Not asked yet.
    Committed,
    /// Where there is no committed offset: `auto.offset.reset`.
    Reset,
    /// At the offset that this selects. Not asked yet.
    Find(OffsetSpec),
    /// At a known offset.
    At(Position),
}

/// The records of one fetch.
#[derive(Debug)]
pub(super) struct Chunk {
    records: IntoIter<Record>,
    epochs: Epochs,
    /// The position after the last record.
    pub(super) end: Position,
    bytes: usize,
}

impl Chunk {
    pub(super) fn new(fetched: Fetched, epochs: Epochs, from: Position) -> Chunk {
        let epoch = epochs.last().map_or(from.epoch, |(_, epoch)| *epoch);
        Chunk {
            bytes: fetched.records.iter().map(memory_of).sum(),
            records: fetched.records.into_iter(),
            epochs,
            end: Position {
                offset: fetched.next_offset,
                epoch,
            },
        }
    }

    /// The next record and the position after it.
    pub(super) fn next(&mut self) -> Option<(Record, Position)> {
        let record = self.records.next()?;
        let position = self.after(record.offset);
        Some((record, position))
    }

    /// Up to `max` records and the position after them.
    pub(super) fn take(&mut self, max: usize) -> (Vec<Record>, Position) {
        if self.records.len() <= max {
            let all = std::mem::replace(&mut self.records, Vec::new().into_iter());
            // This reuses the memory if no record was taken before.
            return (all.collect(), self.end);
        }

        let records: Vec<Record> = self.records.by_ref().take(max).collect();
        let position = records
            .last()
            .map_or(self.end, |last| self.after(last.offset));
        (records, position)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.records.len() == 0
    }

    /// Its memory when it was fetched.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The position after the record at `offset`, which was just taken.
    fn after(&self, offset: Offset) -> Position {
        if self.is_empty() {
            return self.end;
        }

        let epoch = self.epochs.iter().rev().find(|(from, _)| *from <= offset);
        Position {
            offset: offset.next(),
            epoch: epoch.map_or(LeaderEpoch(-1), |(_, epoch)| *epoch),
        }
    }
}

fn memory_of(record: &Record) -> usize {
    let len = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);

    let mut bytes = RECORD_OVERHEAD + len(&record.key) + len(&record.value);
    for header in &record.headers {
        bytes += header.key.len() + len(&header.value);
    }
    bytes
}

/// The ends of a partition's log at the last fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Ends {
    pub(super) high_watermark: Offset,
    pub(super) last_stable: Offset,
}

/// A partition.
#[derive(Debug)]
pub(super) struct Partition {
    /// Changes with every seek. Answers to requests from before are ignored.
    pub(super) stamp: u64,
    /// The topic to which the positions belong; zero: unknown.
    pub(super) topic_id: TopicId,
    pub(super) start: Start,
    /// The application has got all records before this; `None` until the first start is known.
    pub(super) position: Option<Position>,
    /// The last successful commit.
    pub(super) committed: Option<Position>,
    /// A commit got no answer. It may still arrive, and then replaces newer ones.
    pub(super) has_unanswered_commit: bool,
    /// The newest leader epoch in which the start of the next fetch was found to be valid.
    pub(super) checked: LeaderEpoch,
    pub(super) is_paused: bool,
    /// The application must finish with the partition. It gets no more records from it.
    pub(super) is_revoked: bool,
    /// The application gets this after the buffered records.
    pub(super) fault: Option<ConsumerError>,
    pub(super) ends: Option<Ends>,
    chunks: VecDeque<Chunk>,
    bytes: usize,
}

impl Partition {
    pub(super) fn new(stamp: u64, start: Start) -> Partition {
        let mut partition = Partition {
            stamp,
            topic_id: TopicId::ZERO,
            start,
            position: None,
            committed: None,
            has_unanswered_commit: false,
            checked: LeaderEpoch(-1),
            is_paused: false,
            is_revoked: false,
            fault: None,
            ends: None,
            chunks: VecDeque::new(),
            bytes: 0,
        };
        partition.seek(stamp, start);
        partition
    }

    /// Continues at `start` and forgets what was fetched.
    pub(super) fn seek(&mut self, stamp: u64, start: Start) {
        self.clear();
        self.stamp = stamp;
        self.fault = None;
        self.checked = LeaderEpoch(-1);
        self.start = start;
        self.position = match start {
            Start::At(position) => Some(position),
            _ => None,
        };
    }

    /// The next fetch starts at `position`.
    pub(super) fn found(&mut self, position: Position) {
        self.start = Start::At(position);
        self.checked = LeaderEpoch(-1);

        // The application reaches the new position only after the buffered records.
        match self.chunks.back_mut() {
            Some(chunk) => chunk.end = position,
            None => self.position = Some(position),
        }
    }

    /// Drops the buffered records.
    pub(super) fn clear(&mut self) {
        self.chunks.clear();
        self.bytes = 0;
    }

    pub(super) fn push(&mut self, chunk: Chunk) {
        self.start = Start::At(chunk.end);
        self.bytes += chunk.bytes;
        self.chunks.push_back(chunk);
    }

    pub(super) fn put_back(&mut self, chunk: Chunk) {
        self.bytes += chunk.bytes;
        self.chunks.push_front(chunk);
    }

    pub(super) fn pop(&mut self) -> Option<Chunk> {
        let chunk = self.chunks.pop_front()?;
        self.bytes -= chunk.bytes;
        Some(chunk)
    }

    pub(super) fn has_records(&self) -> bool {
        !self.chunks.is_empty()
    }

    /// Whether it has records or an error for the application.
    pub(super) fn has_items(&self) -> bool {
        self.has_records() || self.fault.is_some()
    }

    /// The memory of the buffered records.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether the application may get something from this partition.
    pub(super) fn is_active(&self) -> bool {
        !self.is_paused && !self.is_revoked
    }
}
