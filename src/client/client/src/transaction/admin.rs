//! Lists and describes transactional ids, and fences their producers (KIP-664). Needs Apache Kafka
//! 3.0 or newer.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use futures_util::future::join_all;
use milena_runtime::BoxFuture;
use milena_types::{
    NodeId, PartitionIndex, ProducerEpoch, ProducerId, Timestamp, TopicName, TopicPartition,
};
use milena_wire::Str;
use milena_wire::messages::describe_transactions_request::DescribeTransactionsRequest;
use milena_wire::messages::list_transactions_request::ListTransactionsRequest;

use super::session::Link;
use crate::groups::{check, named};
use crate::{Client, ClientError, UnknownName};

named! {
    /// The state of a transactional id.
    TransactionState {
        /// Its producer has not begun a transaction.
        Empty = "Empty",
        /// A transaction is open.
        Ongoing = "Ongoing",
        /// The transaction is committed, but some partitions lack its marker.
        PrepareCommit = "PrepareCommit",
        /// The transaction is aborted, but some partitions lack its marker.
        PrepareAbort = "PrepareAbort",
        /// The last transaction was committed.
        CompleteCommit = "CompleteCommit",
        /// The last transaction was aborted.
        CompleteAbort = "CompleteAbort",
        /// Its producer is being fenced.
        PrepareEpochFence = "PrepareEpochFence",
    }
}

/// Selects transactional ids. The default selects all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TransactionFilter {
    /// Only those in these states; empty: in any.
    pub states: Vec<TransactionState>,
    /// Only those with these producer ids; empty: with any.
    pub producer_ids: Vec<ProducerId>,
    /// Only those whose latest transaction began longer ago. Needs Apache Kafka 3.8 or newer.
    pub older_than: Option<Duration>,
    /// Only ids that this regular expression matches as a whole. Needs Apache Kafka 4.1 or newer.
    pub pattern: Option<String>,
}

/// A transactional id in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TransactionListing {
    /// The transactional id.
    pub id: String,
    /// Its state.
    pub state: TransactionState,
    /// The id of its producer.
    pub producer_id: ProducerId,
    /// The broker that coordinates it.
    pub coordinator: NodeId,
}

/// A transactional id and its latest transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TransactionDescription {
    /// The transactional id.
    pub id: String,
    /// Its state.
    pub state: TransactionState,
    /// The id of its producer.
    pub producer_id: ProducerId,
    /// The epoch of its producer.
    pub producer_epoch: ProducerEpoch,
    /// The broker that coordinates it.
    pub coordinator: NodeId,
    /// How long a transaction may be open.
    pub timeout: Duration,
    /// When the transaction began, if there is one.
    pub started: Option<Timestamp>,
    /// The partitions of the transaction that have no marker yet.
    pub partitions: BTreeSet<TopicPartition>,
}

impl Client {
    /// Lists the transactional ids of all brokers, sorted.
    pub fn list_transactions<'a>(
        &'a self,
        filter: &'a TransactionFilter,
    ) -> BoxFuture<'a, Result<Vec<TransactionListing>, ClientError>> {
        Box::pin(async move {
            let request = ListTransactionsRequest {
                state_filters: filter
                    .states
                    .iter()
                    .map(|state| Str::from(state.name()))
                    .collect(),
                producer_id_filters: filter.producer_ids.iter().map(|id| id.get()).collect(),
                duration_filter: filter
                    .older_than
                    .map_or(-1, |age| i64::try_from(age.as_millis()).unwrap_or(i64::MAX)),
                transactional_id_pattern: filter.pattern.as_deref().map(Str::copy_from),
                ..Default::default()
            };

            let mut retry = self.retry("listing transactions");
            loop {
                match self.list_transactions_once(&request).await {
                    Ok(listed) => return Ok(listed),
                    Err(error) => retry.after(error, None).await?,
                }
            }
        })
    }

    async fn list_transactions_once(
        &self,
        request: &ListTransactionsRequest,
    ) -> Result<Vec<TransactionListing>, ClientError> {
        let (reply, _) = self.ask_metadata(Some(&[]), false).await?;
        let mut requests: Vec<BoxFuture<'_, Result<_, ClientError>>> = Vec::new();
        for broker in &reply.brokers {
            let node = NodeId(broker.node_id);
            requests.push(Box::pin(async move {
                let connection = self.connection(node).await?;
                Ok((node, connection.call(request).await?))
            }));
        }

        // An id that moves in the meantime may be listed twice.
        let mut listed = BTreeMap::new();
        for answer in join_all(requests).await {
            let (coordinator, answer) = answer?;
            check(
                || format!("listing the transactions of broker {coordinator}"),
                answer.error_code,
                None,
            )?;

            for transaction in answer.transaction_states {
                let listing = TransactionListing {
                    id: transaction.transactional_id.to_string(),
                    state: TransactionState::from_wire(&transaction.transaction_state),
                    producer_id: ProducerId(transaction.producer_id),
                    coordinator,
                };
                listed.insert(listing.id.clone(), listing);
            }
        }

        Ok(listed.into_values().collect())
    }

    /// Describes a transactional id. Fails with `TRANSACTIONAL_ID_NOT_FOUND` if it is unknown or
    /// has expired.
    pub fn describe_transaction<'a>(
        &'a self,
        id: &'a str,
    ) -> BoxFuture<'a, Result<TransactionDescription, ClientError>> {
        Box::pin(async move {
            let request = DescribeTransactionsRequest {
                transactional_ids: vec![Str::copy_from(id)],
                ..Default::default()
            };

            let mut link = Link::new(self, id);
            let reply = link.call("describing the transaction", i16::MAX, &request, |reply| {
                Some(reply.transaction_states.first()?.error_code)
            });

            // The call has succeeded only if the reply has a first entry.
            let found = reply.await?.transaction_states.swap_remove(0);

            let mut partitions = BTreeSet::new();
            for described in &found.topics {
                let Ok(topic) = TopicName::new(&described.topic) else {
                    continue;
                };

                partitions.extend(described.partitions.iter().map(|index| TopicPartition {
                    topic: topic.clone(),
                    partition: PartitionIndex(*index),
                }));
            }

            let timeout_ms = u64::try_from(found.transaction_timeout_ms).unwrap_or_default();
            let started_ms = found.transaction_start_time_ms;
            Ok(TransactionDescription {
                id: id.to_owned(),
                state: TransactionState::from_wire(&found.transaction_state),
                producer_id: ProducerId(found.producer_id),
                producer_epoch: ProducerEpoch(found.producer_epoch),
                coordinator: link
                    .coordinator
                    .map_or(NodeId::NONE, |coordinator| coordinator.node),
                timeout: Duration::from_millis(timeout_ms),
                started: (started_ms >= 0).then_some(Timestamp(started_ms)),
                partitions,
            })
        })
    }

    /// Fences the producer of a transactional id, and aborts its open transaction in all
    /// partitions. Returns when that is complete. An unknown id is created.
    pub async fn fence_producer(&self, id: &str) -> Result<(), ClientError> {
        // No transaction uses this timeout, and every broker accepts it.
        let timeout_ms = 1;
        let no_identity = (ProducerId::NONE, ProducerEpoch::NONE);
        Link::new(self, id)
            .next_epoch(no_identity, timeout_ms)
            .await?;
        Ok(())
    }
}
