//! The catalogues of all tiered partitions, replayed from `__remote_log_metadata`.
//!
//! A broker reads a partition of that topic only when it needs it: before each round of a tiered
//! partition, after each write, and when a reader misses a segment.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_metadata::Topic;
use milena_probe::{always, audit};
use milena_runtime::sync::Mutex;
use milena_runtime::{Runtime, Shared};
use milena_tiering::{
    Catalogue, METADATA_TOPIC, Record, RemoteSegment, SegmentState, metadata_partition,
};
use milena_types::{NodeId, Offset, PartitionIndex, TopicId, TopicIdPartition, Uuid};

use super::metadata_reader::{MetadataReader, Values};
use super::metrics::TierMetrics;
use crate::broker_config::BrokerConfig;
use crate::coordinators::broker_connections::BrokerConnections;
use crate::fetch::topic_reader::Failure;
use crate::metadata_view::MetadataView;

/// The most segments that stand for a partition of the metadata topic in a search of the store.
const SAMPLES_MAX: usize = 8;

/// The catalogues that this broker has read.
pub(super) struct Catalogues {
    runtime: Runtime,
    node_id: NodeId,
    metadata: MetadataView,
    connections: BrokerConnections,
    metrics: Shared<TierMetrics>,
    /// By the id and the partition of the metadata topic.
    replays: Shared<BTreeMap<(TopicId, PartitionIndex), Arc<Replay>>>,
}

/// The replay of one partition of the metadata topic.
struct Replay {
    /// Locked while a task reads.
    turn: Mutex<()>,
    state: Shared<Replayed>,
}

#[derive(Default)]
struct Replayed {
    catalogues: BTreeMap<TopicIdPartition, Arc<Catalogue>>,
    /// The ids of the stores that have ever had a finished segment.
    stores: BTreeSet<Uuid>,
    /// The offset of the next record; `None` until the start of the log is known.
    next: Option<Offset>,
    /// The number of reads that have begun.
    reads_begun: u64,
    /// The number of the last read that reached the end; 0 if none has.
    last_complete_read: u64,
}

impl Replayed {
    fn apply(&mut self, record: Record) {
        let segment_id = record.id().id;
        let entry = self.catalogues.entry(record.id().topic_partition());
        let catalogue = Arc::make_mut(entry.or_default());
        catalogue.apply(record);

        if let Some(segment) = catalogue.get(segment_id)
            && segment.state == SegmentState::CopyFinished
        {
            self.stores.extend(segment.store);
        }
    }
}

/// The partition of the metadata `topic` that has the records of `partition`.
pub(super) fn index_in(topic: &Topic, partition: TopicIdPartition) -> PartitionIndex {
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    metadata_partition(partition, count.max(1))
}

impl Catalogues {
    pub(super) fn new(
        runtime: &Runtime,
        metadata: &MetadataView,
        config: &Arc<BrokerConfig>,
        metrics: &Shared<TierMetrics>,
    ) -> Catalogues {
        Catalogues {
            runtime: runtime.clone(),
            node_id: config.server.node_id,
            metadata: metadata.clone(),
            connections: BrokerConnections::new(runtime, metadata, config, "remote-log-reader"),
            metrics: metrics.clone(),
            replays: runtime.shared(BTreeMap::new()),
        }
    }

    /// The catalogue of `partition` as it was read last; `None` if that never reached the end.
    pub(super) fn known(&self, partition: TopicIdPartition) -> Option<Arc<Catalogue>> {
        let snapshot = self.metadata.snapshot_now();
        let topic = snapshot.image.topic(METADATA_TOPIC)?;
        let replay = self.replay(topic, index_in(topic, partition));
        replay.state.with_now(|state| {
            let catalogue = state.catalogues.get(&partition).cloned();
            (state.last_complete_read > 0).then(|| catalogue.unwrap_or_default())
        })
    }

    /// The catalogues in partition `index` of the metadata `topic` that have segments. Those of
    /// topics that do not `exist` are forgotten once they have none.
    pub(super) fn all_in(
        &self,
        topic: &Topic,
        index: PartitionIndex,
        exists: impl Fn(TopicId) -> bool,
    ) -> Vec<(TopicIdPartition, Arc<Catalogue>)> {
        self.replay(topic, index).state.with_now(|state| {
            let catalogues = &mut state.catalogues;
            catalogues.retain(|id, catalogue| !catalogue.is_empty() || exists(id.topic_id));
            let all = catalogues.iter();
            all.map(|(id, catalogue)| (*id, catalogue.clone()))
                .collect()
        })
    }

    /// The stores that the finished copies in partition `index` of the metadata `topic` went to.
    pub(super) fn stores_in(&self, topic: &Topic, index: PartitionIndex) -> BTreeSet<Uuid> {
        let replay = self.replay(topic, index);
        replay.state.with_now(|state| state.stores.clone())
    }

    /// A few finished segments in partition `index` of the metadata `topic`, newest first.
    pub(super) fn samples_in(
        &self,
        topic: &Topic,
        index: PartitionIndex,
    ) -> Vec<Arc<RemoteSegment>> {
        let mut samples = Vec::new();
        for (_, catalogue) in self.all_in(topic, index, |_| true) {
            samples.extend(catalogue.finished().rev().take(SAMPLES_MAX).cloned());
        }

        samples.sort_by_key(|segment| Reverse(segment.event_time));
        samples.truncate(SAMPLES_MAX);
        samples
    }

    /// Replays all records of partition `index` of the metadata `topic` that were committed before
    /// this call. It may be cancelled, and keeps what it has read.
    pub(super) async fn catch_up(
        &self,
        topic: &Topic,
        index: PartitionIndex,
    ) -> Result<(), Failure> {
        let replay = self.replay(topic, index);
        let begun_before = replay.state.with(|state| state.reads_begun).await;

        // One read serves all callers that were waiting when it began.
        let _turn = replay.turn.lock().await;
        if replay.state.with(|state| state.last_complete_read).await > begun_before {
            return Ok(());
        }

        let (number, next) = replay
            .state
            .with(|state| {
                state.reads_begun += 1;
                (state.reads_begun, state.next)
            })
            .await;

        let snapshot = self.metadata.snapshot().await;
        let reader =
            MetadataReader::open(&snapshot, &self.connections, self.node_id, topic, index).await?;
        let end = reader.latest().await?;
        let mut next = match next {
            Some(next) => next,
            None => reader.earliest().await?,
        };

        while next < end {
            let read = reader.read(next).await?;
            next = read.next;
            self.apply(&replay, index, read);
        }

        let source = TopicIdPartition {
            topic_id: topic.id,
            partition: index,
        };
        replay
            .state
            .with(|state| {
                always!(
                    state.reads_begun == number,
                    "only the task that has the turn begins a read"
                );
                state.next = Some(next);
                state.last_complete_read = number;
                audit!(&state.catalogues, (source, next));
            })
            .await;
        Ok(())
    }

    fn apply(&self, replay: &Replay, index: PartitionIndex, read: Values) {
        let mut records = Vec::new();
        let mut problems = BTreeSet::new();
        for value in read.values {
            match Record::decode(value) {
                Ok(record) => records.push(record),
                Err(error) => {
                    problems.insert(error.to_string());
                    self.metrics
                        .with_now(|metrics| metrics.skipped_records += 1);
                }
            }
        }

        if let Some(problem) = problems.first() {
            let before = read.next;
            tracing::error!(%before, problem, "records of {METADATA_TOPIC}-{index} were skipped");
        }

        replay.state.with_now(|state| {
            for record in records {
                state.apply(record);
            }
            state.next = Some(read.next);
        });
    }

    fn replay(&self, topic: &Topic, index: PartitionIndex) -> Arc<Replay> {
        let new_replay = || {
            Arc::new(Replay {
                turn: Mutex::new(()),
                state: self.runtime.shared(Replayed::default()),
            })
        };
        self.replays.with_now(|replays| {
            let replay = replays.entry((topic.id, index));
            replay.or_insert_with(new_replay).clone()
        })
    }
}
