//! What the application gets next: changes of the assignment, errors, and the records that were
//! fetched ahead. No I/O and no clock.
//!
//! By asking for the next item, the application shows that it has finished with the one before.
//! Only then may a record be committed or a partition go to another member.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use milena_probe::always;
use milena_types::{Instant, Isolation, LeaderEpoch, TopicId, TopicName, TopicPartition};

use super::partition::{Chunk, Ends, Partition, Position, Start};
use super::{ConsumerEvent, ConsumerRecord, RecordBatch};
use crate::fetch::partition_reader::Epochs;
use crate::{ConsumerError, Fetched, OffsetSpec};

/// An item for the application.
pub(super) enum Item<R> {
    Records(R),
    Event(ConsumerEvent),
    Error(ConsumerError),
}

/// A change of the assignment or an error that the application has not seen.
enum Notice {
    Assigned(BTreeSet<TopicPartition>),
    Revoked(BTreeSet<TopicPartition>),
    /// Not shown if it is empty. It then only waits for the application.
    Lost(BTreeSet<TopicPartition>),
    Failed(ConsumerError),
    /// An error that changes nothing.
    Warning(ConsumerError),
}

impl Notice {
    /// Whether the membership waits until the application has seen this.
    fn is_awaited(&self) -> bool {
        !matches!(self, Notice::Assigned(_) | Notice::Warning(_))
    }
}

/// What the application has, until it asks for more.
#[derive(Default)]
enum Held {
    #[default]
    Nothing,
    /// Records of this partition; it was at this position before.
    Records(TopicPartition, Position),
    /// A notice for which the membership waits. These partitions were revoked.
    Notice(BTreeSet<TopicPartition>),
}

/// The partition whose records are given out one by one.
struct Current {
    topic_partition: TopicPartition,
    chunk: Chunk,
    /// The position before the record that the application has.
    before: Position,
    /// The position after that record.
    position: Position,
}

/// A partition without a known start, or whose start must be checked.
#[derive(Clone, Debug)]
pub(super) struct Unknown {
    pub(super) topic_partition: TopicPartition,
    pub(super) stamp: u64,
    pub(super) start: Start,
}

/// A partition to fetch from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Wanted {
    pub(super) topic_partition: TopicPartition,
    pub(super) stamp: u64,
    pub(super) from: Position,
    /// Fetch only from a leader whose epoch is not newer. A newer one may lack the records before
    /// `from`.
    pub(super) checked: LeaderEpoch,
    pub(super) topic_id: TopicId,
}

/// How far a commit goes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum UpTo {
    /// To the records that the application has finished with.
    Processed,
    /// To the records that it has got, although it may still work on the last ones.
    Received,
}

/// The partitions that a commit includes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Selection {
    All,
    /// All but those whose position is sure to be committed already.
    Changed,
}

/// The partitions, their records, and the notices.
pub(super) struct Inbox {
    partitions: BTreeMap<TopicPartition, Partition>,
    /// The partitions with something for the application, in the order in which they get their
    /// turn.
    queue: VecDeque<TopicPartition>,
    notices: VecDeque<Notice>,
    held: Held,
    current: Option<Current>,
    /// How many of the notices in `notices` and `held` the membership waits for.
    awaited: usize,
    /// The memory of the records in `queue`.
    buffered: usize,
    buffer_max: usize,
    /// The last topic in which a fetch has met an aborted or open transaction.
    pub(super) uncommitted_topic: Option<TopicName>,
    /// The newest stamp that a partition has got.
    stamp: u64,
    /// Since when the application has something to do, and does not ask for more.
    busy_since: Option<Instant>,
    /// Whether the reader should look at the partitions again.
    has_request: bool,
    /// Whether partitions were lost before their positions were committed. It stays set until the
    /// application has finished with the notice of that loss.
    has_lost_positions: bool,
}

impl Inbox {
    pub(super) fn new(buffer_max: usize) -> Inbox {
        Inbox {
            partitions: BTreeMap::new(),
            queue: VecDeque::new(),
            notices: VecDeque::new(),
            held: Held::Nothing,
            current: None,
            awaited: 0,
            buffered: 0,
            buffer_max,
            uncommitted_topic: None,
            stamp: 0,
            busy_since: None,
            has_request: false,
            has_lost_positions: false,
        }
    }

    // The application calls the following functions.

    /// The next record or notice. `None`: wait.
    pub(super) fn next_record(&mut self, now: Instant) -> Option<Item<ConsumerRecord>> {
        if self.notices.is_empty()
            && let Some(current) = &mut self.current
            && let Some((record, position)) = current.chunk.next()
        {
            current.before = current.position;
            current.position = position;
            self.busy_since = Some(now);
            return Some(Item::Records(ConsumerRecord::new(
                &current.topic_partition,
                record,
            )));
        }

        match self.next_turn(now)? {
            Turn::Notice(item) => Some(item),
            Turn::Records {
                topic_partition,
                mut chunk,
                before,
            } => {
                let (record, position) = chunk
                    .next()
                    .expect("only partitions with records get a turn");
                let item = Item::Records(ConsumerRecord::new(&topic_partition, record));
                self.current = Some(Current {
                    topic_partition,
                    chunk,
                    before,
                    position,
                });
                Some(item)
            }
        }
    }

    /// Up to `max` records of one partition, or a notice. `None`: wait.
    pub(super) fn next_batch(&mut self, max: usize, now: Instant) -> Option<Item<RecordBatch>> {
        match self.next_turn(now)? {
            Turn::Notice(item) => Some(item),
            Turn::Records {
                topic_partition,
                mut chunk,
                before,
            } => {
                let (records, position) = chunk.take(max.max(1));
                self.put_back(&topic_partition, chunk, position);
                self.held = Held::Records(topic_partition.clone(), before);
                Some(Item::Records(RecordBatch {
                    partition: topic_partition,
                    records,
                }))
            }
        }
    }

    /// Ends the turn of what the application had, and starts the next one: notices come before
    /// records. `max.poll.interval.ms` runs only while the application has something.
    fn next_turn<R>(&mut self, now: Instant) -> Option<Turn<R>> {
        self.finish();
        let turn = self.next_notice().or_else(|| self.next_chunk());
        self.busy_since = turn.is_some().then_some(now);
        turn
    }

    /// The application has finished with what it had.
    fn finish(&mut self) {
        self.park();
        if let Held::Notice(_) = std::mem::take(&mut self.held) {
            always!(
                self.awaited > 0,
                "the notice that the application holds is counted"
            );
            self.awaited -= 1;
            if self.is_released() {
                self.has_lost_positions = false;
            }
        }
    }

    /// Ends giving out records one by one, and moves the rest back to the partition. Until then the
    /// position and the records of that partition are in `current`, so this comes before each use
    /// of them.
    fn park(&mut self) {
        let Some(current) = self.current.take() else {
            return;
        };

        self.put_back(&current.topic_partition, current.chunk, current.position);
        self.held = Held::Records(current.topic_partition, current.before);
    }

    /// Returns the rest of a chunk that got its turn.
    fn put_back(&mut self, topic_partition: &TopicPartition, chunk: Chunk, position: Position) {
        let partition = self
            .partitions
            .get_mut(topic_partition)
            .expect("the application has a record of the partition");
        partition.position = Some(position);

        let is_empty = chunk.is_empty();
        if !is_empty {
            if partition.is_active() {
                self.buffered += chunk.bytes();
            }
            partition.put_back(chunk);
        }

        if partition.is_active() && partition.has_items() {
            // Other partitions get a turn after each fetched chunk.
            if is_empty {
                self.queue.push_back(topic_partition.clone())
            } else {
                self.queue.push_front(topic_partition.clone())
            }
        }
    }

    fn next_notice<R>(&mut self) -> Option<Turn<R>> {
        loop {
            let notice = self.notices.pop_front()?;
            if notice.is_awaited() {
                let revoked = match &notice {
                    Notice::Revoked(revoked) => revoked.clone(),
                    _ => BTreeSet::new(),
                };
                self.held = Held::Notice(revoked);
            }

            let item = match notice {
                Notice::Lost(lost) if lost.is_empty() => {
                    self.finish();
                    continue;
                }
                Notice::Assigned(added) => {
                    Item::Event(ConsumerEvent::Assigned(Vec::from_iter(added)))
                }
                Notice::Revoked(revoked) => {
                    Item::Event(ConsumerEvent::Revoked(Vec::from_iter(revoked)))
                }
                Notice::Lost(lost) => Item::Event(ConsumerEvent::Lost(Vec::from_iter(lost))),
                Notice::Failed(error) | Notice::Warning(error) => Item::Error(error),
            };
            return Some(Turn::Notice(item));
        }
    }

    fn next_chunk<R>(&mut self) -> Option<Turn<R>> {
        while let Some(topic_partition) = self.queue.pop_front() {
            let partition = self
                .partitions
                .get_mut(&topic_partition)
                .expect("queued partitions are assigned");

            let Some(chunk) = partition.pop() else {
                let Some(error) = partition.fault.take() else {
                    continue;
                };
                self.has_request = true;
                return Some(Turn::Notice(Item::Error(error)));
            };

            self.buffered -= chunk.bytes();
            let before = partition
                .position
                .expect("a partition with records has a position");
            if !chunk.is_empty() {
                return Some(Turn::Records {
                    topic_partition,
                    chunk,
                    before,
                });
            }

            // The chunk had only transaction markers, or records that compaction has removed.
            let end = chunk.end;
            self.put_back(&topic_partition, chunk, end);
        }

        None
    }

    // The membership calls the following functions.

    /// Adds partitions. Their starts are looked up.
    pub(super) fn assign(&mut self, added: BTreeSet<TopicPartition>, start: Start, now: Instant) {
        for topic_partition in &added {
            self.stamp += 1;
            self.partitions
                .insert(topic_partition.clone(), Partition::new(self.stamp, start));
        }

        self.notices.push_back(Notice::Assigned(added));
        self.offer(now);
    }

    /// Stops giving out records of these partitions, and asks the application to finish with them.
    pub(super) fn revoke(&mut self, revoked: BTreeSet<TopicPartition>, now: Instant) {
        self.park();
        for topic_partition in &revoked {
            self.drop_buffered(topic_partition);
            if let Some(partition) = self.partitions.get_mut(topic_partition) {
                partition.is_revoked = true;
            }
        }
        self.push_awaited(Notice::Revoked(revoked), now);
    }

    /// Removes partitions that may already belong to other members.
    pub(super) fn lose(&mut self, mut lost: BTreeSet<TopicPartition>, now: Instant) {
        self.park();
        for topic_partition in &lost {
            if let Some(partition) = self.partitions.get(topic_partition)
                && let Some(position) = partition.position
                && partition.committed.map(|committed| committed.offset) != Some(position.offset)
            {
                self.has_lost_positions = true;
            }
            self.remove(topic_partition);
        }

        // Revocations that the application has not seen become losses. The one that it has seen
        // stays a revocation.
        let before = self.notices.len();
        self.notices
            .retain(|notice| !matches!(notice, Notice::Revoked(_)));
        self.awaited -= before - self.notices.len();
        if let Held::Notice(revoked) = &self.held {
            lost.retain(|topic_partition| !revoked.contains(topic_partition));
        }

        self.push_awaited(Notice::Lost(lost), now);
    }

    /// Shows an error to the application.
    pub(super) fn fail(&mut self, error: ConsumerError, now: Instant) {
        self.push_awaited(Notice::Failed(error), now);
    }

    /// Shows an error to the application, for which nothing waits. It replaces an earlier one.
    pub(super) fn warn(&mut self, error: ConsumerError, now: Instant) {
        self.notices
            .retain(|notice| !matches!(notice, Notice::Warning(_)));
        self.notices.push_back(Notice::Warning(error));
        self.offer(now);
    }

    /// Queues a notice that the application must see before the membership goes on.
    fn push_awaited(&mut self, notice: Notice, now: Instant) {
        self.awaited += 1;
        self.notices.push_back(notice);
        self.offer(now);
    }

    /// Whether the application has finished with everything that it had to see.
    pub(super) fn is_released(&self) -> bool {
        self.awaited == 0
    }

    /// Whether there are revoked partitions that the application has finished with.
    pub(super) fn has_revoked(&self) -> bool {
        self.partitions
            .values()
            .any(|partition| partition.is_revoked)
    }

    /// Removes the revoked partitions, after their last commit.
    pub(super) fn remove_revoked(&mut self) {
        self.partitions.retain(|_, partition| !partition.is_revoked);
    }

    /// When the application will have had something to do for `max` without asking for more.
    pub(super) fn overdue_at(&self, max: Duration) -> Option<Instant> {
        self.busy_since.map(|since| since.after(max))
    }

    /// The application has something to do, so `max.poll.interval.ms` starts unless it runs
    /// already.
    fn offer(&mut self, now: Instant) {
        self.busy_since.get_or_insert(now);
    }

    // The application and the membership both call the following functions.

    /// Replaces all partitions, as the application has told. It has finished with the ones before.
    pub(super) fn replace(&mut self, starts: BTreeMap<TopicPartition, Start>) {
        self.clear();
        for (topic_partition, start) in starts {
            self.stamp += 1;
            self.partitions
                .insert(topic_partition, Partition::new(self.stamp, start));
        }
    }

    /// Forgets everything. The application has finished with all partitions.
    pub(super) fn clear(&mut self) {
        self.current = None;
        self.held = Held::Nothing;
        self.partitions.clear();
        self.queue.clear();
        self.notices.clear();
        self.awaited = 0;
        self.has_lost_positions = false;
        self.buffered = 0;
        self.busy_since = None;
    }

    fn remove(&mut self, topic_partition: &TopicPartition) {
        self.drop_buffered(topic_partition);
        self.partitions.remove(topic_partition);
        self.forget_held_records(topic_partition);
    }

    fn forget_held_records(&mut self, topic_partition: &TopicPartition) {
        if matches!(&self.held, Held::Records(partition, _) if partition == topic_partition) {
            self.held = Held::Nothing;
        }
    }

    /// Drops the buffered records of a partition, and its error.
    fn drop_buffered(&mut self, topic_partition: &TopicPartition) {
        let Some(partition) = self.partitions.get_mut(topic_partition) else {
            return;
        };

        if partition.is_active() {
            self.buffered -= partition.bytes();
        }

        partition.clear();
        partition.fault = None;
        self.queue.retain(|queued| queued != topic_partition);
    }

    /// The assigned partitions.
    pub(super) fn assigned(&self) -> Vec<TopicPartition> {
        self.partitions.keys().cloned().collect()
    }

    fn partition(
        &mut self,
        topic_partition: &TopicPartition,
    ) -> Result<&mut Partition, ConsumerError> {
        self.partitions
            .get_mut(topic_partition)
            .ok_or_else(|| ConsumerError::NotAssigned {
                partition: topic_partition.clone(),
            })
    }

    /// Continues at `start`.
    pub(super) fn seek(
        &mut self,
        topic_partition: &TopicPartition,
        start: Start,
    ) -> Result<(), ConsumerError> {
        // Nothing may change if the partition is not assigned.
        self.partition(topic_partition)?;

        self.park();
        self.drop_buffered(topic_partition);
        self.forget_held_records(topic_partition);

        self.stamp += 1;
        let stamp = self.stamp;
        self.partition(topic_partition)?.seek(stamp, start);
        Ok(())
    }

    /// Stops or continues to give out records of a partition. What was fetched is kept.
    pub(super) fn pause(
        &mut self,
        topic_partition: &TopicPartition,
        pause: bool,
    ) -> Result<(), ConsumerError> {
        self.park();
        let partition = self.partition(topic_partition)?;
        if partition.is_paused == pause || partition.is_revoked {
            return Ok(());
        }

        partition.is_paused = pause;
        let bytes = partition.bytes();
        let has_items = partition.has_items();

        if pause {
            self.buffered -= bytes;
            self.queue.retain(|queued| queued != topic_partition);
        } else {
            self.buffered += bytes;
            if has_items {
                self.queue.push_back(topic_partition.clone());
            }
        }

        Ok(())
    }

    /// The paused partitions.
    pub(super) fn paused(&self) -> Vec<TopicPartition> {
        self.partitions
            .iter()
            .filter(|(_, partition)| partition.is_paused)
            .map(|(topic_partition, _)| topic_partition.clone())
            .collect()
    }

    /// The position after the last record that the application got. `None`: not known yet.
    pub(super) fn position(
        &mut self,
        topic_partition: &TopicPartition,
    ) -> Result<Option<Position>, ConsumerError> {
        self.park();
        let partition = self.partition(topic_partition)?;
        match (&partition.fault, partition.position) {
            (Some(error), None) => Err(error.clone()),
            (_, position) => Ok(position),
        }
    }

    /// How many records the application has not got yet, at the last fetch. `None`: not known yet.
    pub(super) fn lag(
        &mut self,
        topic_partition: &TopicPartition,
        isolation: Isolation,
    ) -> Result<Option<i64>, ConsumerError> {
        self.park();
        let partition = self.partition(topic_partition)?;
        let (Some(ends), Some(position)) = (partition.ends, partition.position) else {
            return Ok(None);
        };

        let end = if isolation == Isolation::ReadCommitted {
            ends.last_stable
        } else {
            ends.high_watermark
        };
        Ok(Some(end.since(position.offset).max(0)))
    }

    /// The positions that a commit stores now.
    pub(super) fn positions_to_commit(
        &mut self,
        up_to: UpTo,
        selection: Selection,
    ) -> BTreeMap<TopicPartition, Position> {
        self.park();

        let mut positions = BTreeMap::new();
        for (topic_partition, partition) in &self.partitions {
            let position = match &self.held {
                Held::Records(held, before)
                    if held == topic_partition && up_to == UpTo::Processed =>
                {
                    Some(*before)
                }
                _ => partition.position,
            };
            let Some(position) = position else { continue };

            let is_committed =
                partition.committed == Some(position) && !partition.has_unanswered_commit;
            if selection == Selection::All || !is_committed {
                positions.insert(topic_partition.clone(), position);
            }
        }

        positions
    }

    /// Whether [`Inbox::positions_to_commit`] lacks positions because their partitions were lost.
    pub(super) fn has_lost_positions(&self) -> bool {
        self.has_lost_positions
    }

    /// The topic id of an assigned partition; zero if it is unknown. `None`: the partition is not
    /// assigned.
    pub(super) fn topic_id(&self, topic_partition: &TopicPartition) -> Option<TopicId> {
        self.partitions
            .get(topic_partition)
            .map(|partition| partition.topic_id)
    }

    /// The group has committed `position`.
    pub(super) fn committed(&mut self, topic_partition: &TopicPartition, position: Position) {
        if let Some(partition) = self.partitions.get_mut(topic_partition) {
            partition.committed = Some(position);
        }
    }

    /// A commit for `topic_partition` got no answer.
    pub(super) fn commit_unanswered(&mut self, topic_partition: &TopicPartition) {
        if let Some(partition) = self.partitions.get_mut(topic_partition) {
            partition.has_unanswered_commit = true;
        }
    }

    // The reader calls the following functions.

    /// Whether the reader should look at the partitions again, because the application has seen an
    /// error.
    pub(super) fn take_request(&mut self) -> bool {
        std::mem::take(&mut self.has_request)
    }

    /// Whether more records may be fetched.
    pub(super) fn has_room(&self) -> bool {
        self.buffered < self.buffer_max
    }

    /// The partitions whose start is not known.
    pub(super) fn unknown(&self) -> Vec<Unknown> {
        let mut unknown = Vec::new();
        for (topic_partition, partition) in &self.partitions {
            let is_known = matches!(partition.start, Start::At(_));
            if !is_known && !partition.is_revoked && partition.fault.is_none() {
                unknown.push(Unknown {
                    topic_partition: topic_partition.clone(),
                    stamp: partition.stamp,
                    start: partition.start,
                });
            }
        }
        unknown
    }

    /// The partitions to fetch from.
    pub(super) fn wanted(&self) -> Vec<Wanted> {
        let mut wanted = Vec::new();
        for (topic_partition, partition) in &self.partitions {
            if let Start::At(from) = partition.start
                && partition.is_active()
                && partition.fault.is_none()
            {
                wanted.push(Wanted {
                    topic_partition: topic_partition.clone(),
                    stamp: partition.stamp,
                    from,
                    checked: partition.checked,
                    topic_id: partition.topic_id,
                });
            }
        }
        wanted
    }

    /// The partition, unless it was sought or assigned anew since it had `stamp`.
    fn with_stamp(
        &mut self,
        topic_partition: &TopicPartition,
        stamp: u64,
    ) -> Option<&mut Partition> {
        self.partitions
            .get_mut(topic_partition)
            .filter(|partition| partition.stamp == stamp)
    }

    /// Looks for another start of the next fetch.
    pub(super) fn restart(&mut self, topic_partition: &TopicPartition, stamp: u64, start: Start) {
        if let Some(partition) = self.with_stamp(topic_partition, stamp) {
            partition.start = start;
        }
    }

    /// The start of the next fetch is known.
    pub(super) fn found(
        &mut self,
        topic_partition: &TopicPartition,
        stamp: u64,
        position: Position,
    ) {
        self.park();
        if let Some(partition) = self.with_stamp(topic_partition, stamp) {
            partition.found(position);
        }
    }

    /// The leader of epoch `checked` has the record before the start of the next fetch.
    pub(super) fn checked(
        &mut self,
        topic_partition: &TopicPartition,
        stamp: u64,
        checked: LeaderEpoch,
    ) {
        if let Some(partition) = self.with_stamp(topic_partition, stamp) {
            partition.checked = partition.checked.max(checked);
        }
    }

    /// The log of the partition was truncated, and has other records from `end` on. Continues
    /// there, or at the position if the application has not come so far.
    pub(super) fn truncated(
        &mut self,
        topic_partition: &TopicPartition,
        stamp: u64,
        end: Position,
    ) {
        self.park();
        let Some(partition) = self.with_stamp(topic_partition, stamp) else {
            return;
        };

        let position = match partition.position {
            Some(position) if position.offset < end.offset => position,
            _ => end,
        };
        let sought = self.seek(topic_partition, Start::At(position));
        always!(sought.is_ok(), "the partition is assigned");
    }

    /// The partition belongs to the topic with this id. If it was another one before, the topic was
    /// deleted and created again, and the application gets all records of the new one.
    pub(super) fn identify(&mut self, topic_partition: &TopicPartition, topic_id: TopicId) {
        let Some(partition) = self.partitions.get_mut(topic_partition) else {
            return;
        };

        if partition.topic_id.is_zero() {
            partition.topic_id = topic_id;
        } else if partition.topic_id != topic_id && !partition.is_revoked {
            partition.topic_id = topic_id;
            partition.committed = None;
            let sought = self.seek(topic_partition, Start::Find(OffsetSpec::Earliest));
            always!(sought.is_ok(), "the partition is assigned");
        }
    }

    /// The application gets an error from this partition, after the buffered records.
    pub(super) fn fault(
        &mut self,
        topic_partition: &TopicPartition,
        stamp: u64,
        error: ConsumerError,
        now: Instant,
    ) {
        self.park();
        let Some(partition) = self.with_stamp(topic_partition, stamp) else {
            return;
        };
        if partition.is_revoked {
            return;
        }

        partition.fault = Some(error);

        // With records, the partition has its turn in the queue already.
        if partition.is_active() && !partition.has_records() {
            self.queue.push_back(topic_partition.clone());
            self.offer(now);
        }
    }

    /// Adds fetched records. Returns false if they are no longer wanted.
    pub(super) fn store(
        &mut self,
        wanted: &Wanted,
        fetched: Fetched,
        epochs: Epochs,
        now: Instant,
    ) -> bool {
        let Some(partition) = self.with_stamp(&wanted.topic_partition, wanted.stamp) else {
            return false;
        };
        if partition.start != Start::At(wanted.from) || partition.is_revoked {
            return false;
        }

        partition.ends = Some(Ends {
            high_watermark: fetched.high_watermark.offset(),
            last_stable: fetched.last_stable_offset.offset(),
        });
        if fetched.next_offset == wanted.from.offset {
            return true;
        }

        let chunk = Chunk::new(fetched, epochs, wanted.from);
        let bytes = chunk.bytes();
        let is_first = !partition.has_records();
        partition.push(chunk);

        if partition.is_active() {
            self.buffered += bytes;
            if is_first && !self.is_current(&wanted.topic_partition) {
                self.queue.push_back(wanted.topic_partition.clone());
            }
            self.offer(now);
        }

        true
    }

    fn is_current(&self, topic_partition: &TopicPartition) -> bool {
        self.current
            .as_ref()
            .is_some_and(|current| current.topic_partition == *topic_partition)
    }
}

/// A partition or notice that has its turn.
enum Turn<R> {
    Notice(Item<R>),
    Records {
        topic_partition: TopicPartition,
        chunk: Chunk,
        /// The position before the chunk.
        before: Position,
    },
}

#[cfg(test)]
#[path = "inbox_test.rs"]
mod tests;
