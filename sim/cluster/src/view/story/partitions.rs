//! What the replicas of each partition hold and have synced, and what the controller has decided
//! about it, as far as the facts of a run show.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use milena_log::journal::JOURNAL;
use milena_log::journal::format::GroupHead;
use milena_types::Uuid;
use milena_types::internal_topics::CLUSTER_METADATA;
use milena_world::{Data, DiskAction, DiskChange, DiskOp, Event, WorldFact};

use super::line::ReplicaState;
use super::words;
use crate::cluster::journal::entries_at;
use crate::facts::{
    ClusterFact, LogFact, LogId, LogStep, MetadataChange, Record, RecordKind, ReplicaStep,
};
use crate::view::recording::Known;

/// The most records in the state of a replica that readers get.
const SHOWN_MAX: usize = 12;

#[derive(Default)]
pub(super) struct Partitions {
    pub all: BTreeMap<LogId, Partition>,
    /// The name and the id of each topic, in the order of their creation.
    pub topics: Vec<(String, String)>,
    /// The ids of the topics that were deleted.
    pub deleted: BTreeSet<String>,
    /// What each running sync covers, by the index of the event that has begun it.
    syncs: BTreeMap<u64, Vec<Covered>>,
}

/// The part of a log that a sync covers.
struct Covered {
    id: LogId,
    end: i64,
    is_of_segment: bool,
    /// Whether the sync has no file of another log, so that its failure is one of this log.
    is_alone: bool,
}

#[derive(Default)]
pub(super) struct Partition {
    pub leader: Option<i32>,
    pub assigned: Vec<i32>,
    pub isr: Vec<i32>,
    /// All that any leader has appended, by leader epoch and offset.
    pub written: BTreeMap<(i32, i64), Record>,
    /// The offsets at which any leader has appended each content.
    pub offsets_of: BTreeMap<u64, BTreeSet<i64>>,
    /// The records that a producer was told to be stored, by offset and content.
    pub acknowledged: BTreeMap<(i64, u64), Record>,
    /// A consumer that got each record, by offset and content.
    pub read_by: BTreeMap<(i64, u64), String>,
    /// By the name of the node.
    pub replicas: BTreeMap<String, Replica>,
}

#[derive(Default)]
pub(super) struct Replica {
    /// Whether the running process of its node has opened the log.
    pub is_open: bool,
    pub disk: String,
    pub offsets: Range<i64>,
    pub records: BTreeMap<i64, Record>,
    /// The offsets at which it has begun a segment.
    pub segments: BTreeSet<i64>,
    /// The end of what a finished sync covers.
    pub synced: i64,
    /// The same without the syncs of the journal.
    pub segment_synced: i64,
    /// The end of what was written to the journal.
    journaled: i64,
    /// For each group of the journal that has its records: their end, by the number of the group.
    pub in_journal: BTreeMap<u64, i64>,
    /// Whether a sync has failed since the log was opened.
    pub has_failed_sync: bool,
    /// When its last sync has ended.
    pub synced_at_ns: u64,
    pub high_watermark: i64,
    pub leads: bool,
    /// The ISR that it knew when it last led. The story may hear of a change later than the leader.
    pub isr: Vec<i32>,
    /// The highest leader epoch that any process of its node has known.
    pub epoch: i32,
}

impl Partitions {
    /// Takes the next event of the run.
    pub fn follow(&mut self, index: usize, event: &Event, known: &Known) {
        let node = &*event.node;
        match known {
            Known::World(WorldFact::Killed | WorldFact::PowerLost) => self.close_all(node),
            Known::World(WorldFact::DiskBegan { disk, path, action }) => {
                self.begin_on_disk(index, event, disk, path, action);
            }
            Known::World(WorldFact::DiskChanged(disk, DiskChange::Replaced)) => {
                for partition in self.all.values_mut() {
                    partition
                        .replicas
                        .retain(|name, replica| name != node || replica.disk != *disk);
                }
            }
            Known::World(WorldFact::DiskEnded(error)) => self.end_on_disk(event, error.is_none()),
            Known::Cluster(fact) => match &**fact {
                ClusterFact::Ended { name, .. } => self.close_all(name),
                // The checks open logs too, but on no node.
                ClusterFact::Log(log) if node != "world" => {
                    self.all
                        .entry(log.id.clone())
                        .or_default()
                        .follow_log(node, log);
                }
                ClusterFact::Replica(id, step) => self.replica_mut(id, node).follow(step),
                ClusterFact::Metadata(change) => self.decide(change),
                _ => {}
            },
            _ => {}
        }
    }

    pub fn replica(&self, id: &LogId, node: &str) -> Option<&Replica> {
        self.all.get(id)?.replicas.get(node)
    }

    fn replica_mut(&mut self, id: &LogId, node: &str) -> &mut Replica {
        let partition = self.all.entry(id.clone()).or_default();
        partition.replicas.entry(node.to_owned()).or_default()
    }

    /// The replicas on `node`.
    pub fn on<'p>(&'p self, node: &'p str) -> impl Iterator<Item = (&'p LogId, &'p Replica)> {
        let all = self.all.iter();
        all.filter_map(move |(id, partition)| Some((id, partition.replicas.get(node)?)))
    }

    /// The partition that a message names by the name of its topic, or else by its id.
    pub fn find(&self, topic: &str, topic_id: impl ToString, index: i32) -> Option<LogId> {
        let wanted_id = topic_id.to_string();
        let is_wanted = |(name, id): &&(String, String)| name == topic || *id == wanted_id;
        let (name, id) = self.topics.iter().rfind(is_wanted)?;
        Some(LogId {
            name: format!("{name}-{index}"),
            topic_id: id.clone(),
        })
    }

    /// The partition of the controllers, which no record of a topic announces.
    pub fn metadata_log(&self) -> LogId {
        LogId {
            name: format!("{CLUSTER_METADATA}-0"),
            topic_id: Uuid::ONE.to_string(),
        }
    }

    /// The name of a partition in a sentence, which tells it from its namesakes in other topics.
    pub fn title(&self, id: &LogId) -> String {
        let name = &id.name;
        if *name == self.metadata_log().name {
            return "the metadata log".to_owned();
        }
        let Some(own) = self
            .topics
            .iter()
            .position(|(_, known)| *known == id.topic_id)
        else {
            return name.clone();
        };

        let (topic, _) = &self.topics[own];
        if self.deleted.contains(&id.topic_id) {
            format!("the deleted {name}")
        } else if self.topics[..own]
            .iter()
            .any(|(earlier, _)| earlier == topic)
        {
            format!("the new {name}")
        } else {
            name.clone()
        }
    }

    pub fn states_of(&self, id: &LogId) -> Vec<ReplicaState> {
        let replicas = self
            .all
            .get(id)
            .into_iter()
            .flat_map(|partition| &partition.replicas);
        let state = |(node, replica): (&String, &Replica)| {
            let earlier = replica.records.len().saturating_sub(SHOWN_MAX);
            let last = replica.records.values().skip(earlier);
            ReplicaState {
                node: node.clone(),
                partition: id.name.clone(),
                role: match replica {
                    Replica {
                        is_open: false,
                        disk,
                        ..
                    } if !disk.is_empty() => "is down with",
                    Replica { leads: true, .. } => "leads",
                    _ => "follows",
                },
                high_watermark: replica.high_watermark,
                records: last
                    .map(|record| (record.offset, words::name(record).to_owned()))
                    .collect(),
                earlier,
            }
        };
        replicas.map(state).collect()
    }

    fn close_all(&mut self, node: &str) {
        for partition in self.all.values_mut() {
            if let Some(replica) = partition.replicas.get_mut(node) {
                replica.is_open = false;
                replica.leads = false;
                replica.has_failed_sync = false;
            }
        }
    }

    fn decide(&mut self, change: &MetadataChange) {
        match change {
            MetadataChange::TopicCreated { id, name } => {
                self.topics.push((name.clone(), id.clone()))
            }
            MetadataChange::TopicDeleted { id } => _ = self.deleted.insert(id.clone()),
            MetadataChange::Partition(change) => {
                let partition = self.all.entry(change.id.clone()).or_default();
                if let Some(leader) = change.leader {
                    partition.leader = (leader >= 0).then_some(leader);
                }

                let lists = [
                    (&mut partition.assigned, &change.replicas),
                    (&mut partition.isr, &change.isr),
                ];
                for (list, changed) in lists {
                    if let Some(changed) = changed {
                        list.clone_from(changed);
                    }
                }
            }
            _ => {}
        }
    }

    fn begin_on_disk(
        &mut self,
        index: usize,
        event: &Event,
        disk: &str,
        path: &str,
        action: &DiskAction,
    ) {
        let node = &*event.node;
        match (action, &event.data) {
            (DiskAction::Write(_), Data::Bytes(bytes)) if path == JOURNAL => {
                let group = GroupHead::peek(bytes).map_or(0, |head| head.sequence);
                for entry in entries_at(bytes).unwrap_or_default() {
                    let named = self.all.iter_mut().filter(|(id, _)| id.name == entry.dir);
                    for replica in
                        named.filter_map(|(_, partition)| partition.replicas.get_mut(node))
                    {
                        replica.journaled = entry.place.end.get().min(replica.offsets.end);
                        replica.in_journal.insert(group, replica.journaled);
                    }
                }
            }
            (DiskAction::Other(DiskOp::Sync), Data::Files(files)) => {
                let mut covered = Vec::new();
                for (id, replica) in self.on(node).filter(|(_, replica)| replica.disk == disk) {
                    let is_segment = |file: &String| {
                        let in_log = file.split_once('/').is_some_and(|(dir, _)| dir == id.name);
                        in_log && file.ends_with(".log")
                    };
                    let has_entries = replica.journaled > replica.synced;

                    if files.iter().any(is_segment) {
                        covered.push(Covered {
                            id: id.clone(),
                            end: replica.offsets.end,
                            is_of_segment: true,
                            is_alone: files.iter().all(is_segment),
                        });
                    } else if has_entries && files.iter().any(|file| file == JOURNAL) {
                        covered.push(Covered {
                            id: id.clone(),
                            end: replica.journaled,
                            is_of_segment: false,
                            is_alone: files.len() == 1,
                        });
                    }
                }
                self.syncs.insert(index as u64, covered);
            }
            _ => {}
        }
    }

    fn end_on_disk(&mut self, event: &Event, is_done: bool) {
        let covered = event.cause.and_then(|begin| self.syncs.remove(&begin));
        for Covered {
            id,
            end,
            is_of_segment,
            is_alone,
        } in covered.unwrap_or_default()
        {
            let replica = self.replica_mut(&id, &event.node);
            if !is_done {
                replica.has_failed_sync |= is_alone;
                continue;
            }

            let end = end.min(replica.offsets.end);
            replica.synced_at_ns = event.at_ns;
            replica.synced = replica.synced.max(end);
            if is_of_segment {
                replica.segment_synced = replica.segment_synced.max(end);
            }
        }
    }
}

impl Partition {
    pub fn is_acknowledged(&self, record: &Record) -> bool {
        self.acknowledged
            .contains_key(&(record.offset, record.content))
    }

    /// The last record of `replica` that has the key and the value of `record`.
    pub fn copy_in<'r>(&self, replica: &'r Replica, record: &Record) -> Option<&'r Record> {
        let offsets = self.offsets_of.get(&record.content)?.iter().rev();
        let mut held = offsets.filter_map(|offset| replica.records.get(offset));
        held.find(|held| held.content == record.content)
    }

    /// The records of any leader at `offsets` of `log`, which knows the epoch of each offset.
    pub fn written_at(&self, log: &LogFact, offsets: Range<i64>) -> Vec<Record> {
        let mut records = Vec::new();
        for (number, (epoch, first)) in log.epochs.iter().enumerate() {
            let next = log
                .epochs
                .get(number + 1)
                .map_or(i64::MAX, |(_, next)| *next);
            let start = offsets.start.max(*first);
            let end = offsets.end.min(next);
            if start < end {
                let of_epoch = self.written.range((*epoch, start)..(*epoch, end));
                records.extend(of_epoch.map(|(_, record)| record.clone()));
            }
        }
        records
    }

    fn follow_log(&mut self, node: &str, log: &LogFact) {
        let known_end = self
            .replicas
            .get(node)
            .map_or(0, |replica| replica.offsets.end);
        let new = self.written_at(log, known_end.max(log.offsets.start)..log.offsets.end);
        let replica = self.replicas.entry(node.to_owned()).or_default();

        replica.offsets = log.offsets.clone();
        replica.segments.split_off(&log.active);
        replica.segments.insert(log.active);
        replica
            .records
            .extend(new.into_iter().map(|record| (record.offset, record)));
        replica.records.split_off(&log.offsets.end);
        replica.records = replica.records.split_off(&log.offsets.start);
        replica.synced = replica
            .synced
            .clamp(log.offsets.start.min(log.offsets.end), log.offsets.end);
        replica.journaled = replica.journaled.min(log.offsets.end);
        replica
            .in_journal
            .retain(|_, end| (replica.segment_synced + 1..=log.offsets.end).contains(end));
        replica.segment_synced = replica.segment_synced.min(log.offsets.end);
        replica.high_watermark = replica.high_watermark.min(log.offsets.end);

        if !replica.is_open || replica.disk != log.disk {
            // A start syncs what it has recovered. A new log shows itself only with its first records.
            replica.synced = if replica.disk.is_empty() {
                log.offsets.start
            } else {
                log.offsets.end
            };
            replica.in_journal.clear();
            replica.is_open = true;
            replica.disk.clone_from(&log.disk);
            replica.has_failed_sync = false;
        }

        match &log.step {
            LogStep::Appends(records) => {
                for record in records {
                    self.offsets_of
                        .entry(record.content)
                        .or_default()
                        .insert(record.offset);
                    self.written
                        .insert((record.epoch, record.offset), record.clone());
                }
            }
            LogStep::Starts(to) => replica.offsets.start = log.offsets.end.min(*to),
            LogStep::Swaps { offsets, kept } => {
                replica
                    .records
                    .retain(|offset, _| !offsets.contains(offset));
                replica
                    .records
                    .extend(kept.iter().map(|record| (record.offset, record.clone())));
            }
            _ => {}
        }
    }
}

impl Replica {
    /// Whether it has `record` at its offset.
    pub fn has(&self, record: &Record) -> bool {
        let own = self.records.get(&record.offset);
        own.is_some_and(|own| own.content == record.content)
    }

    /// Whether `record` is of a transaction that a marker in this log has aborted.
    pub fn has_aborted(&self, record: &Record) -> bool {
        let later = self.records.range(record.offset..).map(|(_, later)| later);
        let mut of_producer = later.filter(|later| later.producer == record.producer);
        let marker = of_producer.find(|later| later.kind != RecordKind::Transactional);

        record.kind == RecordKind::Transactional
            && marker.is_some_and(|marker| marker.kind == RecordKind::Marker { commits: false })
    }

    /// Its records within `offsets`.
    pub fn within(&self, offsets: Range<i64>) -> Vec<Record> {
        let records = self
            .records
            .range(offsets.start..offsets.end.max(offsets.start));
        records.map(|(_, record)| record.clone()).collect()
    }

    fn follow(&mut self, step: &ReplicaStep) {
        if let ReplicaStep::Leads { isr, .. } = step {
            self.isr.clone_from(isr);
        }

        match *step {
            ReplicaStep::Leads { epoch, .. } | ReplicaStep::Follows { epoch, .. } => {
                self.leads = matches!(step, ReplicaStep::Leads { .. });
                self.epoch = self.epoch.max(epoch);
            }
            ReplicaStep::HighWatermark(offset) => self.high_watermark = offset,
            _ => {}
        }
    }
}
