//! The requests about transactions and producers, and what their handlers share.

pub mod add_offsets_to_txn;
pub mod add_partitions_to_txn;
pub mod describe_producers;
pub mod describe_transactions;
pub mod end_txn;
pub mod init_producer_id;
pub mod list_transactions;
pub mod write_txn_markers;

use milena_security::acl::{Access, Operation, ResourceType};
use milena_transaction::Request;
use milena_types::ErrorCode;

use crate::broker::Broker;
use crate::coordinators::TransactionAnswer;

/// Sends a request about `transactional_id` to its coordinator, if the client may do `operation` to
/// that id. When this returns, the request is sent.
async fn ask(
    broker: &Broker,
    access: &Access,
    operation: Operation,
    transactional_id: &str,
    request: Request,
) -> impl Future<Output = TransactionAnswer> + Send + use<> {
    let snapshot = broker.snapshot().await;
    let coordinators = &broker.coordinators.transactions;
    let sent = match access.check(operation, ResourceType::TransactionalId, transactional_id) {
        Ok(()) => Ok(coordinators.ask(&snapshot, transactional_id, request).await),
        Err(code) => Err(code),
    };
    async move { sent?.await }
}

/// The error of an answer that is not the expected reply.
pub(super) fn refusal(answer: TransactionAnswer) -> ErrorCode {
    answer.err().unwrap_or(ErrorCode::UnknownServerError)
}
