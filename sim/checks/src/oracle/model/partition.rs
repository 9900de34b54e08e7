//! The facts about one partition: its committed records, which of them may be gone, and the states
//! that its replicas have had.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use milena_batch::{Batch, BatchHeader, Record};
use milena_broker::ReplicaView;
use milena_types::{LeaderEpoch, Offset, ProducerId, TopicPartition};

use crate::oracle::state::replay::records_in;
use crate::oracle::state::written::{Batches, marker_in};

pub(super) struct Partition {
    pub name: TopicPartition,
    /// All that was ever committed, unless it was lost with an excuse.
    pub batches: Vec<Arc<Batch>>,
    pub records: Vec<Record>,
    pub transactions: Vec<Transaction>,
    /// The offsets of the records that a cleaner has removed from any replica.
    pub compacted: BTreeSet<Offset>,
    /// The last offsets of the batches that a cleaner has removed whole.
    pub dropped: BTreeSet<Offset>,
    /// A request or retention has allowed to delete the records below this offset.
    pub deleted_below: Offset,
    /// Some replica may have had the records below this offset only in the object store.
    pub offloaded_below: Offset,
    /// The highest high watermark of the leader of each epoch.
    pub committed_in: BTreeMap<LeaderEpoch, Offset>,
    /// The markers that a replica had when it loaded its producers, and that were not committed yet.
    pub loaded_markers: BTreeSet<(ProducerId, Offset)>,
    /// The machines whose replica has been opened, and has not shown its state since.
    pub opening: BTreeSet<usize>,
    /// The epoch of the last leader that has lacked committed records, with an excuse.
    pub lost_in: Option<LeaderEpoch>,
    /// The machines whose replica may still have those records.
    pub outdated: BTreeSet<usize>,
    /// The states of the replica on each machine, each with the virtual time from which it held.
    pub views: BTreeMap<usize, Vec<(Duration, ReplicaView)>>,
}

/// The part of a transaction in one partition.
pub(super) struct Transaction {
    pub producer: ProducerId,
    /// The offsets of its batches.
    pub batches: Vec<Range<Offset>>,
    /// The offset of its marker, and whether that commits it.
    pub marker: Option<(Offset, bool)>,
}

/// What has become of a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Fate {
    Committed,
    Aborted,
    Open,
    Marker,
}

impl Partition {
    pub(super) fn new(name: TopicPartition) -> Partition {
        Partition {
            name,
            batches: Vec::new(),
            records: Vec::new(),
            transactions: Vec::new(),
            compacted: BTreeSet::new(),
            dropped: BTreeSet::new(),
            deleted_below: Offset::ZERO,
            offloaded_below: Offset::ZERO,
            committed_in: BTreeMap::new(),
            loaded_markers: BTreeSet::new(),
            opening: BTreeSet::new(),
            lost_in: None,
            outdated: BTreeSet::new(),
            views: BTreeMap::new(),
        }
    }

    /// Adds the next committed batch.
    pub(super) fn commit(&mut self, batch: &Arc<Batch>) {
        self.batches.push(batch.clone());
        self.records.extend(records_in(batch));

        let header = &batch.header;
        let producer = header.producer_id;
        if !header.attributes.is_transactional() {
            return;
        }

        let offsets = header.base_offset..header.next_offset();
        let mut transactions = self.transactions.iter_mut();
        let last = transactions.rfind(|one| one.producer == producer);
        match (last.filter(|last| last.marker.is_none()), marker_in(batch)) {
            (Some(open), Some(marker)) => open.marker = Some((offsets.start, marker.committed)),
            (Some(open), None) => open.batches.push(offsets),
            (None, Some(_)) => {}
            (None, None) => self.transactions.push(Transaction {
                producer,
                batches: vec![offsets],
                marker: None,
            }),
        }
    }

    /// How many of its batches the log `own` has too. A batch implies all earlier ones, since it has
    /// the epoch of its leader.
    pub(super) fn batches_in_common(&self, own: &Batches) -> usize {
        let shorter = own.len().min(self.batches.len());
        let is_same = |index: &usize| own[*index].header == self.batches[*index].header;
        (0..shorter).rfind(is_same).map_or(0, |last| last + 1)
    }

    /// Gives up all but the first `kept` batches, because the leader of `epoch` lacks them. False if
    /// cleaners, deletions or transactions have depended on them.
    pub(super) fn rewind(&mut self, kept: usize, epoch: LeaderEpoch) -> bool {
        let from = self.batches[kept].header.base_offset;
        let is_plain = self.compacted.is_empty() && self.transactions.is_empty();
        if !is_plain || self.deleted_below.max(self.offloaded_below) > from {
            return false;
        }

        self.batches.truncate(kept);
        self.records.retain(|record| record.offset < from);
        self.committed_in.clear();
        self.lost_in = Some(epoch);
        self.outdated.extend(self.views.keys());
        self.views.values_mut().for_each(Vec::clear);
        true
    }

    /// Whether the replica on `machine` is followed. One that was outdated is again once its `own` log
    /// has nothing that was lost.
    pub(super) fn follows(
        &mut self,
        machine: usize,
        view: &ReplicaView,
        own: Option<&Batches>,
    ) -> bool {
        if !self.outdated.contains(&machine) {
            return true;
        }
        let Some(own) = own.filter(|_| Some(view.leader_epoch) >= self.lost_in) else {
            return false;
        };

        let common = self.batches_in_common(own);
        let is_ahead =
            common == self.batches.len() && (view.is_leader || view.last_epoch >= self.lost_in);
        (common == own.len() || is_ahead) && self.outdated.remove(&machine)
    }

    /// The offset after the last committed record.
    pub(super) fn end(&self) -> Offset {
        let last = self.batches.last();
        last.map_or(Offset::ZERO, |last| last.header.next_offset())
    }

    pub(super) fn record(&self, offset: Offset) -> Option<&Record> {
        self.records_within(offset..offset.next()).first()
    }

    pub(super) fn records_within(&self, offsets: Range<Offset>) -> &[Record] {
        let place = |end| self.records.partition_point(|record| record.offset < end);
        &self.records[place(offsets.start)..place(offsets.end.max(offsets.start))]
    }

    /// The records within `offsets` that every replica still has.
    pub(super) fn kept_within(&self, offsets: Range<Offset>) -> impl Iterator<Item = &Record> {
        let records = self.records_within(offsets).iter();
        records.filter(|record| !self.may_be_gone(record.offset))
    }

    /// Whether any replica has removed the record at `offset`.
    pub(super) fn may_be_gone(&self, offset: Offset) -> bool {
        offset < self.deleted_below || self.compacted.contains(&offset)
    }

    /// The header of the batch with the record at `offset`.
    pub(super) fn header(&self, offset: Offset) -> Option<&BatchHeader> {
        let is_before = |batch: &Arc<Batch>| batch.header.next_offset() <= offset;
        let batch = self.batches.get(self.batches.partition_point(is_before))?;
        (batch.header.base_offset <= offset).then_some(&batch.header)
    }

    /// `None` if no committed record has this offset.
    pub(super) fn fate(&self, offset: Offset) -> Option<Fate> {
        let header = self.header(offset)?;
        if header.attributes.is_control() {
            return Some(Fate::Marker);
        }
        if !header.attributes.is_transactional() {
            return Some(Fate::Committed);
        }

        let has_begun =
            |one: &&Transaction| one.producer == header.producer_id && one.first() <= offset;
        Some(match self.transactions.iter().rfind(has_begun)?.marker {
            Some((_, true)) => Fate::Committed,
            Some((_, false)) => Fate::Aborted,
            None => Fate::Open,
        })
    }

    /// The lowest and the highest last stable offset that a replica may have at `high_watermark`. It
    /// need not know of a transaction whose first record is gone. As in Kafka, a start from a snapshot
    /// forgets those that have ended. That harms nobody, since their coordinators have decided.
    pub(super) fn stable_offsets(&self, high_watermark: Offset) -> (Offset, Offset) {
        let mut lowest = high_watermark;
        let mut highest = high_watermark;
        for transaction in &self.transactions {
            let marker = transaction.marker;
            if marker.is_none_or(|(offset, _)| offset >= high_watermark) {
                lowest = lowest.min(transaction.first());
                if marker.is_none() && !self.may_be_forgotten(transaction) {
                    highest = highest.min(transaction.first());
                }
            }
        }
        (lowest, highest)
    }

    fn may_be_forgotten(&self, transaction: &Transaction) -> bool {
        let first = transaction.first();
        let later = (transaction.producer, first)..(transaction.producer, Offset(i64::MAX));
        self.may_be_gone(first) || self.loaded_markers.range(later).next().is_some()
    }

    /// Takes the `own` log of the replica on `machine`, which loads its producers at a start and after
    /// a truncation.
    pub(super) fn follow_load(&mut self, machine: usize, view: &ReplicaView, own: &Batches) {
        let before = self.views.get(&machine).and_then(|all| all.last());
        let is_cut = before.is_some_and(|(_, before)| view.log_end < before.log_end);
        if self.opening.remove(&machine) || is_cut {
            let uncommitted = own.iter().skip(self.batches.len());
            for batch in uncommitted.filter(|batch| marker_in(batch).is_some()) {
                let header = &batch.header;
                self.loaded_markers
                    .insert((header.producer_id, header.base_offset));
            }
        }
    }

    /// The states that the replica on `machine` has had from the virtual `time` on.
    pub(super) fn views_since(&self, machine: usize, time: Duration) -> Vec<ReplicaView> {
        let views = self.views.get(&machine).map_or(&[][..], Vec::as_slice);
        let earlier = views.partition_point(|(since, _)| *since < time);

        // Before its first known state, the replica may have answered with records that were lost.
        if earlier == 0 && self.lost_in.is_some() {
            return Vec::new();
        }
        let current = &views[earlier.saturating_sub(1)..];
        current.iter().map(|(_, view)| *view).collect()
    }
}

impl Transaction {
    pub(super) fn first(&self) -> Offset {
        self.batches[0].start
    }
}

/// Whether both are one record. A cleaner or a broker may have packed it into another batch.
pub(super) fn is_same_record(one: &Record, other: &Record) -> bool {
    one.offset == other.offset
        && one.timestamp == other.timestamp
        && one.key == other.key
        && one.value == other.value
        && one.headers == other.headers
}
