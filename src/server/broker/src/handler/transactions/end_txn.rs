//! EndTxn: a producer commits or aborts its transaction.

use std::sync::Arc;

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_transaction::{Reply as TransactionReply, Request as TransactionRequest};
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::end_txn_response::EndTxnResponse;

use super::{ask, refusal};
use crate::broker::Broker;
use crate::handler::undecodable;

/// Answers once the decision is committed. The markers are written later.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: EndTxnRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();

    let id = body.transactional_id.clone();
    let mut passed = None;
    if body.committed {
        passed = Some(broker.commit_gate.pass().await);
    }

    let end = TransactionRequest::EndTxn {
        version: request.version,
        request: body,
    };
    let answer = ask(broker, access, Operation::Write, &id, end).await;

    Box::pin(async move {
        let response = match answer.await {
            Ok(TransactionReply::EndTxn(response)) => response,
            other => EndTxnResponse {
                error_code: refusal(other).code(),
                ..Default::default()
            },
        };
        drop(passed);
        Reply::of(ticket, &response)
    })
}
