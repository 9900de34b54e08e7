//! What the handlers of requests to transaction coordinators share.

use milena_security::acl::{Access, Operation, ResourceType};
use milena_transaction::Request;
use milena_types::ErrorCode;

use crate::broker::Broker;
use crate::coordinators::TransactionAnswer;

/// Sends a request about `transactional_id` to its coordinator, if the client may do `operation` to that id. When this
/// returns, the request is sent.
pub(super) async fn ask(
    broker: &Broker,
    (access, operation): (&Access, Operation),
    transactional_id: &str,
    request: Request,
) -> impl Future<Output = TransactionAnswer> + Send + use<> {
    let snapshot = broker.snapshot().await;
    let sent = match access.check(operation, ResourceType::TransactionalId, transactional_id) {
        Ok(()) => Ok(broker.coordinators.transactions.ask(&snapshot, transactional_id, request).await),
        Err(code) => Err(code),
    };
    async move { sent?.await }
}

/// The error of an answer that is not the expected reply.
pub(super) fn refusal(answer: TransactionAnswer) -> ErrorCode {
    answer.err().unwrap_or(ErrorCode::UnknownServerError)
}
