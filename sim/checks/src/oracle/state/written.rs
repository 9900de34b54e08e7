//! Every batch that a leader has appended, also those that no disk has any more.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use milena_batch::{Batch, EndMarker, Limits, read_end_marker};
use milena_log::names::is_future_dir;
use milena_log::{Log, LogStep};
use milena_types::{LeaderEpoch, Offset, PartitionIndex, TopicIdPartition};

/// All batches that a log has ever had, without gaps.
pub(crate) type Batches = [Arc<Batch>];

/// The histories of all partitions.
#[derive(Default)]
pub(crate) struct Written(pub(crate) BTreeMap<TopicIdPartition, History>);

/// What the leaders of one partition have appended.
#[derive(Default)]
pub(crate) struct History {
    /// The name of the partition.
    pub name: String,
    /// Some replica may have compacted the records below this offset.
    pub compacted_to: Offset,
    /// A compaction may have removed a value because of a newer one below this offset.
    replaced_below: Offset,
    /// The log of each leader, with what it has taken over. `None` if that is not known, as in a
    /// topic that was restored from an object store.
    logs: BTreeMap<LeaderEpoch, Option<Vec<Arc<Batch>>>>,
}

impl Written {
    /// Takes a step of any replica.
    pub fn follow(&mut self, log: &Log, step: &LogStep) {
        match step {
            LogStep::Appends(pieces) => {
                let history = self.history_mut(log);
                let mut previous = last_epoch(log);
                for batch in batches_in(pieces) {
                    let epoch = batch.header.partition_leader_epoch;
                    history.append(previous.replace(epoch), batch);
                }
            }
            LogStep::Compacts(end) => {
                let history = self.history_mut(log);
                history.compacted_to = history.compacted_to.max(*end);

                // A cleaning reads the keys of all closed segments before it swaps in the first.
                let active_base = log.segment_bases().pop().unwrap_or(*end);
                history.replaced_below = history.replaced_below.max(active_base);
            }
            _ => {}
        }
    }

    /// Takes a step of a replica that may be a copy. It gets the gaps and the empty batches that the
    /// cleaner of its source has left.
    pub fn allow_gaps(&mut self, log: &Log, step: &LogStep) {
        let LogStep::Appends(pieces) = step else {
            return;
        };

        let history = self.history_mut(log);
        let mut end = log.log_end_offset().offset();
        for batch in batches_in(pieces) {
            if batch.header.base_offset > end {
                history.compacted_to = history.compacted_to.max(batch.header.base_offset);
            }
            end = batch.header.next_offset();
            if batch.header.records_count == 0 {
                history.compacted_to = history.compacted_to.max(end);
            }
        }
    }

    fn history_mut(&mut self, log: &Log) -> &mut History {
        let history = self.0.entry(partition_of(log));
        history.or_insert_with(|| History::new(log.dir()))
    }

    pub fn get(&self, partition: TopicIdPartition) -> Option<&History> {
        self.0.get(&partition)
    }

    /// The partition `name` of a topic that is never created twice.
    pub fn named(&self, name: &str) -> Option<&History> {
        self.0.values().find(|history| history.name == name)
    }
}

impl History {
    pub fn new(name: &str) -> History {
        History {
            name: name.to_owned(),
            ..History::default()
        }
    }

    /// Adds `batch`, which follows a record of the `previous` epoch.
    pub fn append(&mut self, previous: Option<LeaderEpoch>, batch: Batch) {
        let epoch = batch.header.partition_leader_epoch;
        let base = batch.header.base_offset;
        if !self.logs.contains_key(&epoch) {
            // A plan may let a log begin above offset 0.
            let is_first = self.logs.is_empty() && previous.is_none();
            let end = if is_first { Offset::ZERO } else { base };
            let inherited = self.up_to(previous, end).map(<[_]>::to_vec);
            self.logs.insert(epoch, inherited);
        }
        let Some(Some(log)) = self.logs.get_mut(&epoch) else {
            return;
        };

        // Followers of the metadata log show their batches too. Another batch at a known offset
        // replaces one whose write has failed.
        let kept = below(log, base).len();
        if log
            .get(kept)
            .is_none_or(|known| known.header != batch.header)
        {
            log.truncate(kept);
            log.push(Arc::new(batch));
        }
    }

    /// The log that ends at `end` with a record of `last_epoch`. If that is not given, only one
    /// leader must have written there.
    pub fn up_to(&self, last_epoch: Option<LeaderEpoch>, end: Offset) -> Option<&Batches> {
        if end == Offset::ZERO {
            return Some(&[]);
        }

        let mut found = Vec::new();
        for (epoch, log) in &self.logs {
            if last_epoch.is_some_and(|last| last != *epoch) {
                continue;
            }

            let log = below(log.as_ref()?, end);
            if let Some(last) = log.last()
                && last.header.next_offset() == end
                && last.header.partition_leader_epoch == *epoch
            {
                found.push(log);
            }
        }
        found.pop().filter(|_| found.is_empty())
    }

    /// Whether the log of every leader is known.
    pub fn is_complete(&self) -> bool {
        self.logs.values().all(Option::is_some)
    }

    /// The log of the newest leader, which has every committed record.
    pub fn newest(&self) -> Option<&Batches> {
        self.logs.values().next_back()?.as_deref()
    }

    /// What a reader has seen that has reached the committed offset `end`. `None` if the reader may
    /// have missed a value that a record after `end` replaces.
    pub fn read_to(&self, end: Offset) -> Option<&Batches> {
        let log = below(self.newest()?, end);
        let has_all_values = end >= self.compacted_to.max(self.replaced_below);
        (has_all_values && end_of(log) == end).then_some(log)
    }
}

/// The batches of `log` that begin below `end`.
pub(super) fn below(log: &Batches, end: Offset) -> &Batches {
    &log[..log.partition_point(|batch| batch.header.base_offset < end)]
}

pub(super) fn end_of(log: &Batches) -> Offset {
    log.last()
        .map_or(Offset::ZERO, |last| last.header.next_offset())
}

/// The batches in the `pieces` of an append.
pub(crate) fn batches_in(pieces: &[Bytes]) -> impl Iterator<Item = Batch> + use<> {
    let mut bytes = Bytes::from(pieces.concat());
    std::iter::from_fn(move || Batch::split_first(&mut bytes).ok()?)
}

/// The end of a transaction, if `batch` is one.
pub(crate) fn marker_in(batch: &Batch) -> Option<EndMarker> {
    if !batch.header.attributes.is_control() {
        return None;
    }
    let record = batch.records(&Limits::default()).ok()?.next()?.ok()?;
    read_end_marker(&record).ok()?
}

/// The leader epoch that `log` knows for its last record, unless that is deleted.
pub(crate) fn last_epoch(log: &Log) -> Option<LeaderEpoch> {
    let last = log.log_end_offset().offset().plus(-1);
    log.epochs().epoch_at(last)
}

pub(crate) fn partition_of(log: &Log) -> TopicIdPartition {
    let name = match log.dir().rsplit_once('.') {
        Some((name, _)) if is_future_dir(log.dir()) => name,
        _ => log.dir(),
    };
    let index = name.rsplit('-').next().and_then(|index| index.parse().ok());

    TopicIdPartition {
        topic_id: log.topic_id(),
        partition: PartitionIndex(index.expect("the name of a log ends with its partition")),
    }
}
