//! The producers of partitions, and hanging transactions (KIP-664): those that are open in a
//! partition although no coordinator will end them. They hold up consumers with `read_committed`
//! and compaction for ever.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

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
    pub async fn describe_producers(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, Vec<ProducerState>>, ClientError> {
        let mut found = Producers::new();
        let all: Vec<&TopicPartition> = partitions.iter().collect();
        for some in all.chunks(PARTITIONS_PER_REQUEST) {
            let mut retry = self.retry("describing producers");
            while let Err(error) = self.describe_producers_once(some, &mut found).await {
                retry.after(error, None).await?;
            }
        }
        Ok(found)
    }

    async fn describe_producers_once(
        &self,
        partitions: &[&TopicPartition],
        found: &mut Producers,
    ) -> Result<(), ClientError> {
        // followers answer too, so old metadata would go unnoticed
        let mut topics: Vec<TopicName> = partitions.iter().map(|at| at.topic.clone()).collect();
        topics.dedup();
        self.ask_metadata(Some(&topics), false).await?;

        let mut by_node: BTreeMap<NodeId, Vec<TopicRequest>> = BTreeMap::new();
        for at in partitions {
            let topics = by_node
                .entry(self.known_leader(at).await?.node)
                .or_default();
            let name = Str::from(&at.topic);
            let index = at.partition.get();

            match topics.last_mut().filter(|last| last.name == name) {
                Some(last) => last.partition_indexes.push(index),
                None => topics.push(TopicRequest {
                    name,
                    partition_indexes: vec![index],
                    ..Default::default()
                }),
            }
        }

        let what = |at: &TopicPartition| format!("describing the producers of {at}");
        for (node, topics) in by_node {
            let request = DescribeProducersRequest {
                topics,
                ..Default::default()
            };

            for of in self.connection(node).await?.call(&request).await?.topics {
                let Ok(topic) = TopicName::new(&of.name) else {
                    continue;
                };

                for one in of.partitions {
                    let at = TopicPartition {
                        topic: topic.clone(),
                        partition: PartitionIndex(one.partition_index),
                    };
                    check(|| what(&at), one.error_code, one.error_message.as_ref())?;
                    found.insert(
                        at,
                        one.active_producers.iter().map(producer_state).collect(),
                    );
                }
            }
        }

        let missing = partitions.iter().find(|at| !found.contains_key(at));
        missing.map_or(Ok(()), |at| Err(ClientError::Incomplete(what(at))))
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

        // twice, because a list lacks the ids of a coordinator that moves at that moment
        for _ in 0..2 {
            if suspects.is_empty() {
                break;
            }

            let coordinated = self
                .coordinated(suspects.iter().map(|open| open.producer.id).collect())
                .await?;
            suspects.retain(|open| {
                !coordinated
                    .get(&open.producer.id)
                    .is_some_and(|all| all.contains(&open.partition))
            });

            // the coordinator does not know a transaction either that has ended in the meantime
            let partitions = suspects.iter().map(|open| open.partition.clone()).collect();
            let still = open_transactions(self.describe_producers(&partitions).await?);
            let still: BTreeSet<_> = still
                .into_iter()
                .map(|open| (open.partition, open.start))
                .collect();
            suspects.retain(|open| still.contains(&(open.partition.clone(), open.start)));
        }

        Ok(suspects)
    }

    /// The partitions in which coordinators will end a transaction of these producers.
    async fn coordinated(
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
                Ok(described) => drop(found.insert(described.producer_id, described.partitions)),
                Err(error) if error.code() == Some(ErrorCode::TransactionalIdNotFound) => {}
                Err(error) => return Err(error),
            }
        }

        let topic = [TopicName::new(TRANSACTION_STATE).expect("the name is valid")];
        let (reply, _) = self.ask_metadata(Some(&topic), false).await?;
        match reply
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .find(|one| one.leader_id < 0)
        {
            None => Ok(found),
            Some(one) => {
                let what = format!(
                    "listing the transactions in {TRANSACTION_STATE}-{}",
                    one.partition_index
                );
                Err(ClientError::api(
                    what,
                    ErrorCode::CoordinatorNotAvailable.code(),
                ))
            }
        }
    }

    /// Aborts a hanging transaction by writing a marker to its partition. To abort any other
    /// transaction, use [`Client::fence_producer`].
    pub async fn abort_hanging_transaction(
        &self,
        hanging: &HangingTransaction,
    ) -> Result<(), ClientError> {
        let HangingTransaction {
            partition: at,
            producer,
            start,
        } = hanging;

        let name = Str::from(&at.topic);
        let partition_indexes = vec![at.partition.get()];
        let marker = WritableTxnMarker {
            producer_id: producer.id.get(),
            producer_epoch: producer.epoch.get(),
            transaction_result: false,
            topics: vec![WritableTxnMarkerTopic {
                name,
                partition_indexes,
                ..Default::default()
            }],
            coordinator_epoch: producer.coordinator_epoch.max(0),
            ..Default::default()
        };

        let request = WriteTxnMarkersRequest {
            markers: vec![marker],
            ..Default::default()
        };

        let what = || format!("aborting the transaction at offset {start} of {at}");
        let mut retry = self.retry_change(what());
        loop {
            let attempt = async {
                let reply = self.leader(at).await?.1.call(&request).await?;
                let answer = reply
                    .markers
                    .first()
                    .and_then(|marker| marker.topics.first()?.partitions.first());

                check(
                    what,
                    answer
                        .ok_or_else(|| ClientError::Incomplete(what()))?
                        .error_code,
                    None,
                )
            };

            match attempt.await {
                Ok(()) => return Ok(()),
                Err(error) => retry.after(error, Some(&at.topic)).await?,
            }
        }
    }
}

/// All open transactions, as if they were hanging.
fn open_transactions(producers: Producers) -> Vec<HangingTransaction> {
    let of_partition = |(at, producers): (TopicPartition, Vec<ProducerState>)| {
        producers.into_iter().filter_map(move |producer| {
            Some(HangingTransaction {
                start: producer.transaction_start?,
                partition: at.clone(),
                producer,
            })
        })
    };
    producers.into_iter().flat_map(of_partition).collect()
}

fn producer_state(one: &described::ProducerState) -> ProducerState {
    ProducerState {
        id: ProducerId(one.producer_id),
        epoch: i16::try_from(one.producer_epoch).map_or(ProducerEpoch::NONE, ProducerEpoch),
        last_sequence: Sequence(one.last_sequence),
        last_timestamp: Timestamp(one.last_timestamp),
        coordinator_epoch: one.coordinator_epoch,
        transaction_start: (one.current_txn_start_offset >= 0)
            .then_some(Offset(one.current_txn_start_offset)),
    }
}
