//! The producers of partitions, and hanging transactions (KIP-664): those that are open in a
//! partition although no coordinator will end them. They hold up consumers with `read_committed`
//! and compaction for ever.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_runtime::BoxFuture;
use milena_types::internal_topics::TRANSACTION_STATE;
use milena_types::{
    ErrorCode, NodeId, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, Timestamp,
    TopicName, TopicPartition,
};
use milena_wire::Str;
use milena_wire::messages::describe_producers_request::{DescribeProducersRequest, TopicRequest};
use milena_wire::messages::describe_producers_response as described;
use milena_wire::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};

use crate::groups::check;
use crate::{Client, ClientError, TransactionFilter};

/// The maximum number of partitions in a request. Each may have thousands of producers.
const PARTITIONS_PER_REQUEST: usize = 500;

/// What a partition knows of an idempotent or transactional producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProducerState {
    /// The producer id.
    pub id: ProducerId,
    /// Its epoch.
    pub epoch: ProducerEpoch,
    /// The sequence number of its last record; -1 if it has none in this epoch.
    pub last_sequence: Sequence,
    /// The timestamp of its last batch or marker.
    pub last_timestamp: Timestamp,
    /// The epoch of the coordinator that wrote its last marker; -1 if there is none.
    pub coordinator_epoch: i32,
    /// The first offset of its open transaction, if it has one.
    pub transaction_start: Option<Offset>,
}

/// A transaction that is open in a partition, although no coordinator will end it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HangingTransaction {
    /// The partition.
    pub partition: TopicPartition,
    /// The offset of its first record.
    pub start: Offset,
    /// Its producer.
    pub producer: ProducerState,
}

type Producers = BTreeMap<TopicPartition, Vec<ProducerState>>;

impl Client {
    /// The producers of each of `partitions`, according to its leader. Fails if one of them has no
    /// leader within the client's `api_timeout`.
    pub fn describe_producers<'a>(
        &'a self,
        partitions: &'a BTreeSet<TopicPartition>,
    ) -> BoxFuture<'a, Result<BTreeMap<TopicPartition, Vec<ProducerState>>, ClientError>> {
        self.describe_producers_at(None, partitions)
    }

    /// Like [`Client::describe_producers`], according to the replicas on `broker` if one is given.
    pub fn describe_producers_at<'a>(
        &'a self,
        broker: Option<NodeId>,
        partitions: &'a BTreeSet<TopicPartition>,
    ) -> BoxFuture<'a, Result<BTreeMap<TopicPartition, Vec<ProducerState>>, ClientError>> {
        Box::pin(async move {
            let mut found = Producers::new();
            let all: Vec<&TopicPartition> = partitions.iter().collect();
            for chunk in all.chunks(PARTITIONS_PER_REQUEST) {
                let mut retry = self.retry("describing producers");
                while let Err(error) = self
                    .describe_producers_once(broker, chunk, &mut found)
                    .await
                {
                    retry.after(error, None).await?;
                }
            }
            Ok(found)
        })
    }

    async fn describe_producers_once(
        &self,
        broker: Option<NodeId>,
        partitions: &[&TopicPartition],
        found: &mut Producers,
    ) -> Result<(), ClientError> {
        // Followers answer too, so old metadata would go unnoticed.
        let mut topics: Vec<TopicName> = partitions
            .iter()
            .map(|partition| partition.topic.clone())
            .collect();
        topics.dedup();
        self.ask_metadata(Some(&topics), false).await?;

        let mut by_node: BTreeMap<NodeId, Vec<TopicRequest>> = BTreeMap::new();
        for partition in partitions {
            let node = match broker {
                Some(broker) => broker,
                None => self.known_leader(partition).await?.node,
            };
            let topics = by_node.entry(node).or_default();
            let name = Str::from(&partition.topic);
            let index = partition.partition.get();

            match topics.last_mut() {
                Some(last) if last.name == name => last.partition_indexes.push(index),
                _ => topics.push(TopicRequest {
                    name,
                    partition_indexes: vec![index],
                    ..Default::default()
                }),
            }
        }

        let what = |partition: &TopicPartition| format!("describing the producers of {partition}");
        for (node, topics) in by_node {
            let request = DescribeProducersRequest {
                topics,
                ..Default::default()
            };

            let connection = self.connection(node).await?;
            for described in connection.call(&request).await?.topics {
                let Ok(topic) = TopicName::new(&described.name) else {
                    continue;
                };

                for result in described.partitions {
                    let partition = TopicPartition {
                        topic: topic.clone(),
                        partition: PartitionIndex(result.partition_index),
                    };
                    check(
                        || what(&partition),
                        result.error_code,
                        result.error_message.as_ref(),
                    )?;

                    let producers = result.active_producers.iter().map(producer_state);
                    found.insert(partition, producers.collect());
                }
            }
        }

        match partitions
            .iter()
            .find(|partition| !found.contains_key(partition))
        {
            Some(missing) => Err(ClientError::Incomplete(what(missing))),
            None => Ok(()),
        }
    }

    /// The hanging transactions in `partitions` whose last record is at least `older_than` old.
    /// Fails while a coordinator is missing, because its transactions would look like hanging ones.
    pub async fn find_hanging_transactions(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        older_than: Duration,
    ) -> Result<Vec<HangingTransaction>, ClientError> {
        let now = self.runtime.clock.wall().get();
        let age = |since: Timestamp| {
            Duration::from_millis(u64::try_from(now.saturating_sub(since.get())).unwrap_or(0))
        };
        let mut suspects = open_transactions(self.describe_producers(partitions).await?);
        suspects.retain(|open| age(open.producer.last_timestamp) >= older_than);

        // This is done twice, because a list lacks the ids of a coordinator that moves at that
        // moment.
        for _ in 0..2 {
            if suspects.is_empty() {
                break;
            }

            let producers = suspects.iter().map(|open| open.producer.id).collect();
            let coordinated = self.coordinated_partitions(producers).await?;
            suspects.retain(|open| match coordinated.get(&open.producer.id) {
                Some(partitions) => !partitions.contains(&open.partition),
                None => true,
            });

            // The coordinator does not know a transaction that has ended in the meantime either, so
            // the partitions are asked again.
            let partitions = suspects.iter().map(|open| open.partition.clone()).collect();
            let mut still_open = BTreeSet::new();
            for open in open_transactions(self.describe_producers(&partitions).await?) {
                still_open.insert((open.partition, open.start));
            }
            suspects.retain(|open| still_open.contains(&(open.partition.clone(), open.start)));
        }

        Ok(suspects)
    }

    /// The partitions in which coordinators will end a transaction of these producers.
    async fn coordinated_partitions(
        &self,
        producers: BTreeSet<ProducerId>,
    ) -> Result<BTreeMap<ProducerId, BTreeSet<TopicPartition>>, ClientError> {
        let filter = TransactionFilter {
            producer_ids: producers.into_iter().collect(),
            ..Default::default()
        };

        let mut found = BTreeMap::new();
        for listed in self.list_transactions(&filter).await? {
            match self.describe_transaction(&listed.id).await {
                Ok(described) => {
                    found.insert(described.producer_id, described.partitions);
                }
                Err(error) if error.code() == Some(ErrorCode::TransactionalIdNotFound) => {}
                Err(error) => return Err(error),
            }
        }

        // A partition of the state topic without a leader has no coordinator, so the list lacks its
        // transactions.
        let topic = [TopicName::new(TRANSACTION_STATE).expect("the name is valid")];
        let (reply, _) = self.ask_metadata(Some(&topic), false).await?;
        let mut partitions = reply.topics.iter().flat_map(|topic| &topic.partitions);
        if let Some(leaderless) = partitions.find(|partition| partition.leader_id < 0) {
            let index = leaderless.partition_index;
            let what = format!("listing the transactions in {TRANSACTION_STATE}-{index}");
            let code = ErrorCode::CoordinatorNotAvailable.code();
            return Err(ClientError::api(what, code));
        }

        Ok(found)
    }

    /// Aborts a hanging transaction by writing a marker to its partition. To abort any other
    /// transaction, use [`Client::fence_producer`].
    pub async fn abort_hanging_transaction(
        &self,
        hanging: &HangingTransaction,
    ) -> Result<(), ClientError> {
        let producer = &hanging.producer;
        self.write_abort_marker(
            &hanging.partition,
            producer.id,
            producer.epoch,
            producer.coordinator_epoch,
        )
        .await
    }

    /// Aborts the open transaction of a producer in one partition, without asking its coordinator.
    /// If the producer commits it later, the records in this partition are missing from it.
    pub async fn write_abort_marker(
        &self,
        partition: &TopicPartition,
        producer: ProducerId,
        epoch: ProducerEpoch,
        coordinator_epoch: i32,
    ) -> Result<(), ClientError> {
        let marker = WritableTxnMarker {
            producer_id: producer.get(),
            producer_epoch: epoch.get(),
            transaction_result: false,
            topics: vec![WritableTxnMarkerTopic {
                name: Str::from(&partition.topic),
                partition_indexes: vec![partition.partition.get()],
                ..Default::default()
            }],
            coordinator_epoch: coordinator_epoch.max(0),
            ..Default::default()
        };

        let request = WriteTxnMarkersRequest {
            markers: vec![marker],
            ..Default::default()
        };

        let what = || format!("aborting the transaction of producer {producer} in {partition}");
        let mut retry = self.retry_change(what());
        loop {
            let attempt = async {
                let (_, connection) = self.leader(partition).await?;
                let reply = connection.call(&request).await?;
                let answer = reply
                    .markers
                    .first()
                    .and_then(|marker| marker.topics.first())
                    .and_then(|topic| topic.partitions.first())
                    .ok_or_else(|| ClientError::Incomplete(what()))?;
                check(what, answer.error_code, None)
            };

            match attempt.await {
                Ok(()) => return Ok(()),
                Err(error) => retry.after(error, Some(&partition.topic)).await?,
            }
        }
    }
}

/// All open transactions, as if they were hanging.
fn open_transactions(producers: Producers) -> Vec<HangingTransaction> {
    let mut open = Vec::new();
    for (partition, producers) in producers {
        for producer in producers {
            if let Some(start) = producer.transaction_start {
                open.push(HangingTransaction {
                    partition: partition.clone(),
                    start,
                    producer,
                });
            }
        }
    }
    open
}

fn producer_state(wire: &described::ProducerState) -> ProducerState {
    let start = wire.current_txn_start_offset;
    ProducerState {
        id: ProducerId(wire.producer_id),
        epoch: i16::try_from(wire.producer_epoch).map_or(ProducerEpoch::NONE, ProducerEpoch),
        last_sequence: Sequence(wire.last_sequence),
        last_timestamp: Timestamp(wire.last_timestamp),
        coordinator_epoch: wire.coordinator_epoch,
        transaction_start: (start >= 0).then_some(Offset(start)),
    }
}
