//! Reads a partition. Records start exactly at the requested offset. The next offset skips batches
//! without records, such as transaction markers.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Batch, Codecs, Limits, Record, StoredBatch, read_end_marker};
use milena_probe::always;
use milena_runtime::BoxFuture;
use milena_types::{
    HighWatermark, Isolation, LastStableOffset, LeaderEpoch, LogStartOffset, NodeId, Offset,
    PartitionIndex, ProducerId, Timestamp, TopicName, TopicPartition,
};
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::fetch_response::{AbortedTransaction, PartitionData};
use milena_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use milena_wire::{Str, TOPIC_IDS_SINCE};

use crate::{Client, ClientError};

/// The settings of a fetch.
#[derive(Clone, Debug)]
pub struct FetchOptions {
    /// `fetch.max.wait.ms`: how long the broker may wait for `min_bytes`.
    pub max_wait: Duration,
    /// `fetch.min.bytes`.
    pub min_bytes: i32,
    /// `max.partition.fetch.bytes`.
    pub max_bytes: i32,
    /// `isolation.level`.
    pub isolation: Isolation,
}

impl Default for FetchOptions {
    fn default() -> FetchOptions {
        FetchOptions {
            max_wait: Duration::from_millis(500),
            min_bytes: 1,
            max_bytes: 1024 * 1024,
            isolation: Isolation::ReadUncommitted,
        }
    }
}

/// The result of a fetch.
#[derive(Clone, Debug)]
pub struct Fetched {
    /// The records from the requested offset on; may be empty.
    pub records: Vec<Record>,
    /// The offset to fetch next.
    pub next_offset: Offset,
    /// The partition's high watermark.
    pub high_watermark: HighWatermark,
    /// Its last stable offset.
    pub last_stable_offset: LastStableOffset,
    /// Its log start offset.
    pub log_start_offset: LogStartOffset,
}

/// Selects an offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OffsetSpec {
    /// The first offset of the log.
    Earliest,
    /// The high watermark.
    Latest,
    /// The record with the highest timestamp.
    MaxTimestamp,
    /// The first record with at least this timestamp.
    At(Timestamp),
}

impl OffsetSpec {
    /// The timestamp that means it in ListOffsets.
    pub(crate) fn to_wire(self) -> i64 {
        match self {
            OffsetSpec::Latest => -1,
            OffsetSpec::Earliest => -2,
            OffsetSpec::MaxTimestamp => -3,
            OffsetSpec::At(timestamp) => timestamp.get(),
        }
    }
}

/// An offset with its timestamp.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OffsetAt {
    /// The offset; -1 if no record matches.
    pub offset: Offset,
    /// The record's timestamp; -1 for `Earliest` and `Latest`.
    pub timestamp: Timestamp,
    /// The leader epoch at the offset; -1: unknown.
    pub leader_epoch: LeaderEpoch,
}

impl Client {
    /// Looks up the offset that `spec` selects.
    pub fn list_offsets<'a>(
        &'a self,
        topic: &'a TopicName,
        partition: PartitionIndex,
        spec: OffsetSpec,
        isolation: Isolation,
    ) -> BoxFuture<'a, Result<OffsetAt, ClientError>> {
        Box::pin(async move {
            let topic_partition = TopicPartition {
                topic: topic.clone(),
                partition,
            };

            let mut retry = self.retry(format!("listing offsets of {topic_partition}"));
            loop {
                match self
                    .list_offsets_once(&topic_partition, spec, isolation)
                    .await
                {
                    Ok(found) => return Ok(found),
                    Err(error) => retry.after(error, Some(topic)).await?,
                }
            }
        })
    }

    async fn list_offsets_once(
        &self,
        topic_partition: &TopicPartition,
        spec: OffsetSpec,
        isolation: Isolation,
    ) -> Result<OffsetAt, ClientError> {
        let (leader, connection) = self.leader(topic_partition).await?;
        let partition = ListOffsetsPartition {
            partition_index: topic_partition.partition.get(),
            current_leader_epoch: leader.epoch.get(),
            timestamp: spec.to_wire(),
            ..ListOffsetsPartition::default()
        };
        let topic = ListOffsetsTopic {
            name: Str::from(&topic_partition.topic),
            partitions: vec![partition],
            ..Default::default()
        };

        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: isolation.code(),
            topics: vec![topic],
            timeout_ms: i32::try_from(self.config.request_timeout.as_millis()).unwrap_or(i32::MAX),
            ..ListOffsetsRequest::default()
        };

        let reply = connection.call(&request).await?;

        let what = || format!("listing offsets of {topic_partition}");
        let found = reply
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .find(|found| found.partition_index == topic_partition.partition.get())
            .ok_or_else(|| ClientError::Incomplete(what()))?;
        if found.error_code != 0 {
            return Err(ClientError::api(what(), found.error_code));
        }

        Ok(OffsetAt {
            offset: Offset(found.offset),
            timestamp: Timestamp(found.timestamp),
            leader_epoch: LeaderEpoch(found.leader_epoch),
        })
    }

    /// Fetches from `offset` on. Waits for a leader and while throttled, but for records only as
    /// long as `options.max_wait`.
    pub async fn fetch(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        offset: Offset,
        options: &FetchOptions,
    ) -> Result<Fetched, ClientError> {
        self.fetch_with(topic, partition, offset, options, read)
            .await
    }

    /// Like [`Client::fetch`], where `read` turns the response into the result.
    pub(crate) async fn fetch_with<T>(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        offset: Offset,
        options: &FetchOptions,
        read: fn(PartitionData, Offset, Isolation) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let topic_partition = TopicPartition {
            topic: topic.clone(),
            partition,
        };

        let mut retry = self.retry(format!("fetching {topic_partition} from offset {offset}"));
        loop {
            let result = match self.fetch_once(&topic_partition, offset, options).await {
                Ok(Some(data)) => read(data, offset, options.isolation),
                // The fetch was throttled, or redirected to a follower in the same rack.
                Ok(None) => continue,
                Err(error) => Err(error),
            };

            match result {
                Ok(fetched) => return Ok(fetched),
                // A follower has failed, so the leader is asked at once.
                Err(_) if self.read_from_leader(&topic_partition).await => {}
                Err(error) => retry.after(error, Some(topic)).await?,
            }
        }
    }

    fn fetch_once<'a>(
        &'a self,
        topic_partition: &'a TopicPartition,
        offset: Offset,
        options: &'a FetchOptions,
    ) -> BoxFuture<'a, Result<Option<PartitionData>, ClientError>> {
        Box::pin(async move {
            self.ensure_topic(&topic_partition.topic).await?;
            let leader = self.known_leader(topic_partition).await?;
            let (source, may_redirect) = self.source(topic_partition, leader.node).await;
            let connection = self.connection(source).await?;
            let rack = match &self.config.rack {
                Some(rack) if may_redirect => rack.as_str(),
                _ => "",
            };

            let partition = FetchPartition {
                partition: topic_partition.partition.get(),
                current_leader_epoch: leader.epoch.get(),
                fetch_offset: offset.get(),
                partition_max_bytes: options.max_bytes,
                ..FetchPartition::default()
            };

            let topic = FetchTopic {
                topic: Str::from(&topic_partition.topic),
                topic_id: leader.topic_id,
                partitions: vec![partition],
                ..FetchTopic::default()
            };

            let request = FetchRequest {
                max_wait_ms: i32::try_from(options.max_wait.as_millis()).unwrap_or(i32::MAX),
                min_bytes: options.min_bytes,
                max_bytes: options.max_bytes,
                isolation_level: options.isolation.code(),
                session_epoch: -1,
                rack_id: Str::copy_from(rack),
                topics: vec![topic],
                ..FetchRequest::default()
            };

            let newest = if leader.topic_id.is_zero() {
                TOPIC_IDS_SINCE - 1
            } else {
                i16::MAX
            };
            let version = connection.versions().pick_up_to::<FetchRequest>(newest)?;
            let reply = connection.call_at(version, &request).await?;

            let what = || format!("fetching {topic_partition} from offset {offset}");
            if reply.error_code != 0 {
                return Err(ClientError::api(what(), reply.error_code));
            }

            // A broker withholds the whole response from a consumer that is above its quota.
            if reply.responses.is_empty() && reply.throttle_time_ms > 0 {
                let throttle = Duration::from_millis(reply.throttle_time_ms.unsigned_abs().into());
                self.runtime().sleep(throttle).await;
                return Ok(None);
            }

            let found = reply
                .responses
                .into_iter()
                .flat_map(|topic| topic.partitions)
                .find(|found| found.partition_index == topic_partition.partition.get())
                .ok_or_else(|| ClientError::Incomplete(what()))?;
            if found.error_code != 0 {
                return Err(ClientError::api(what(), found.error_code));
            }
            if found.preferred_read_replica >= 0 {
                self.set_read_replica(topic_partition, NodeId(found.preferred_read_replica))
                    .await;
                return Ok(None);
            }

            Ok(Some(found))
        })
    }

    /// A reader of `partition` that starts at `offset`.
    pub fn reader(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
        offset: Offset,
    ) -> PartitionReader {
        PartitionReader {
            client: self.clone(),
            topic: topic.clone(),
            partition,
            next_offset: offset,
            has_met_uncommitted: false,
        }
    }
}

/// Reads one partition and keeps its position.
pub struct PartitionReader {
    client: Client,
    topic: TopicName,
    partition: PartitionIndex,
    next_offset: Offset,
    has_met_uncommitted: bool,
}

impl PartitionReader {
    /// Fetches the next records and advances the position past them.
    pub async fn next(&mut self, options: &FetchOptions) -> Result<Fetched, ClientError> {
        let (fetched, facts) = self
            .client
            .fetch_with(
                &self.topic,
                self.partition,
                self.next_offset,
                options,
                read_with_facts,
            )
            .await?;
        self.has_met_uncommitted |= facts.has_uncommitted;
        always!(
            fetched.next_offset >= self.next_offset,
            "the position never falls"
        );
        self.next_offset = fetched.next_offset;
        Ok(fetched)
    }

    /// The offset of the next fetch.
    pub fn position(&self) -> Offset {
        self.next_offset
    }

    /// Whether it has met an aborted or open transaction. Without `read_committed`, it has returned
    /// the records of that transaction like any other.
    pub fn has_met_uncommitted(&self) -> bool {
        self.has_met_uncommitted
    }
}

/// Decodes the records of a fetched partition from `offset` on.
pub(crate) fn read(
    data: PartitionData,
    offset: Offset,
    isolation: Isolation,
) -> Result<Fetched, ClientError> {
    read_with_facts(data, offset, isolation).map(|(fetched, _)| fetched)
}

/// The leader epochs of records: each from its offset on.
pub(crate) type Epochs = Vec<(Offset, LeaderEpoch)>;

/// What fetched batches say apart from their records.
#[derive(Default)]
pub(crate) struct BatchFacts {
    pub(crate) epochs: Epochs,
    /// Whether they end an aborted transaction, or reach into an open one.
    pub(crate) has_uncommitted: bool,
}

/// Like [`read`], with the facts of the batches.
pub(crate) fn read_with_facts(
    data: PartitionData,
    offset: Offset,
    isolation: Isolation,
) -> Result<(Fetched, BatchFacts), ClientError> {
    let bytes = data
        .records
        .and_then(|records| records.into_bytes())
        .unwrap_or_default();
    let aborted = match isolation {
        Isolation::ReadUncommitted => Vec::new(),
        Isolation::ReadCommitted => data.aborted_transactions.unwrap_or_default(),
    };

    let mut facts = BatchFacts::default();
    let (records, next_offset) = read_batches(bytes, offset, aborted, &mut facts)?;
    if let Some(last) = records.last() {
        facts.has_uncommitted |= (0..=last.offset.get()).contains(&data.last_stable_offset);
    }

    let fetched = Fetched {
        records,
        next_offset,
        high_watermark: HighWatermark(Offset(data.high_watermark)),
        last_stable_offset: LastStableOffset(Offset(data.last_stable_offset)),
        log_start_offset: LogStartOffset(Offset(data.log_start_offset)),
    };
    Ok((fetched, facts))
}

fn read_batches(
    bytes: Bytes,
    offset: Offset,
    aborted: Vec<AbortedTransaction>,
    facts: &mut BatchFacts,
) -> Result<(Vec<Record>, Offset), ClientError> {
    let mut records = Vec::new();
    let mut codecs = Codecs::default();
    let next = visit_batches(bytes, offset, aborted, facts, |batch| {
        for record in codecs.records(&batch, &Limits::default())? {
            let record = record?;
            if record.offset >= offset {
                records.push(record);
            }
        }
        Ok(())
    })?;
    Ok((records, next))
}

/// Calls `visit` with each batch that has records for a reader at `offset`. Returns the offset to
/// fetch next.
pub(crate) fn visit_batches(
    mut bytes: Bytes,
    offset: Offset,
    mut aborted: Vec<AbortedTransaction>,
    facts: &mut BatchFacts,
    mut visit: impl FnMut(Batch) -> Result<(), ClientError>,
) -> Result<Offset, ClientError> {
    // The aborted transaction that starts first is at the end, from where they are taken.
    aborted.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
    // The producers whose aborted transaction has begun, but whose marker has not come yet.
    let mut open_aborted = BTreeSet::new();
    let mut next = offset;

    // The broker may return part of the last batch. `split_first` ignores that part, and it is
    // fetched again.
    while let Some(stored) = StoredBatch::split_first(&mut bytes)? {
        let batch = stored.into_checked_v2(&Limits::default())?;
        let header = batch.header;

        let last_offset = header.last_offset().get();
        while let Some(begun) = aborted.pop_if(|aborted| aborted.first_offset <= last_offset) {
            open_aborted.insert(ProducerId(begun.producer_id));
        }

        // The reader is past all records of this batch.
        if header.next_offset() <= next {
            continue;
        }

        let epoch = header.partition_leader_epoch;
        if facts.epochs.last().is_none_or(|(_, last)| *last != epoch) {
            facts.epochs.push((header.base_offset, epoch));
        }

        let is_aborted =
            header.attributes.is_transactional() && open_aborted.contains(&header.producer_id);
        if header.attributes.is_control() {
            if is_abort(&batch)? {
                open_aborted.remove(&header.producer_id);
                facts.has_uncommitted = true;
            }
        } else if !is_aborted {
            visit(batch)?;
        }

        next = header.next_offset();
    }

    always!(next >= offset, "the next offset never falls");
    Ok(next)
}

/// Whether a control batch marks an aborted transaction.
fn is_abort(batch: &Batch) -> Result<bool, ClientError> {
    for record in batch.records(&Limits::default())? {
        if let Some(marker) = read_end_marker(&record?)? {
            return Ok(!marker.committed);
        }
    }
    Ok(false)
}

#[cfg(test)]
#[path = "partition_reader_test.rs"]
mod tests;
