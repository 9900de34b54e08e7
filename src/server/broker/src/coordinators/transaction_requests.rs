//! Asks the coordinator of a transaction about its partitions, on whichever broker it is (KIP-890).

use std::sync::Arc;

use milena_coordinator::Answer;
use milena_transaction::{Reply, Request};
use milena_types::internal_topics::TRANSACTION_STATE;
use milena_types::{ErrorCode, NodeId};
use milena_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTransaction,
};
use milena_wire::messages::add_partitions_to_txn_response::AddPartitionsToTxnResult;

use crate::coordinators::broker_connections::BrokerConnections;
use crate::coordinators::topic_coordinators::{TopicCoordinators, partition_of};
use crate::coordinators::transaction_rules::TransactionRules;
use crate::snapshot::Snapshot;

/// The newest version of AddPartitionsToTxn.
const NEWEST: i16 = 5;

/// Sends the requests of this broker to transaction coordinators.
pub(crate) struct TransactionRequests {
    pub(crate) node_id: NodeId,
    pub(crate) coordinators: Arc<TopicCoordinators<TransactionRules>>,
    pub(crate) connections: BrokerConnections,
}

impl TransactionRequests {
    /// Adds partitions to a transaction, or looks for them there. Fails with the code of a
    /// coordinator that does not answer.
    pub(crate) async fn add_partitions(
        &self,
        snapshot: &Snapshot,
        transaction: AddPartitionsToTxnTransaction,
    ) -> Result<AddPartitionsToTxnResult, ErrorCode> {
        let id = transaction.transactional_id.clone();
        let topic = snapshot
            .image
            .topic(TRANSACTION_STATE)
            .ok_or(ErrorCode::CoordinatorNotAvailable)?;

        let leader = topic
            .partition(partition_of(&id, topic))
            .and_then(|partition| partition.leader)
            .ok_or(ErrorCode::CoordinatorNotAvailable)?;

        if leader == self.node_id {
            let request = Request::AddPartitions {
                version: NEWEST,
                transaction,
            };
            let answer = self.coordinators.ask(snapshot, &id, request).await;
            return added(answer.await);
        }

        self.ask_broker(leader, transaction).await
    }

    /// Asks the coordinator on another broker.
    async fn ask_broker(
        &self,
        node: NodeId,
        transaction: AddPartitionsToTxnTransaction,
    ) -> Result<AddPartitionsToTxnResult, ErrorCode> {
        let network_error = |reason: &str| {
            tracing::debug!(leader = %node, reason, "a transaction could not be verified");
            ErrorCode::NetworkException
        };

        // The request cannot be encoded for a broker that knows only the versions for clients.
        let request = AddPartitionsToTxnRequest {
            transactions: vec![transaction],
            ..Default::default()
        };
        let response = self
            .connections
            .call(node, &request)
            .await
            .map_err(|error| network_error(&error.to_string()))?;

        let code =
            ErrorCode::from_wire(response.error_code).unwrap_or(ErrorCode::UnknownServerError);
        if code == ErrorCode::ClusterAuthorizationFailed {
            // the client lacks no permission, so it gets another error, as in Kafka
            tracing::warn!(
                %node,
                "a transaction could not be verified: this broker needs ClusterAction on the \
                 cluster"
            );
            return Err(ErrorCode::InvalidTxnState);
        }
        if code.is_error() {
            return Err(code);
        }

        let result = response.results_by_transaction.into_iter().next();
        result.ok_or_else(|| network_error("its response is empty"))
    }
}

fn added(answer: Answer<TransactionRules>) -> Result<AddPartitionsToTxnResult, ErrorCode> {
    match answer? {
        Reply::AddPartitions(result) => Ok(result),
        _ => Err(ErrorCode::UnknownServerError),
    }
}
