//! ListTransactions (KIP-664): the transactional ids whose coordinators are on this broker.

use std::sync::Arc;

use futures_util::future::join_all;
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_transaction::{Reply as TransactionReply, Request as TransactionRequest};
use milena_types::ErrorCode;
use milena_wire::messages::list_transactions_request::ListTransactionsRequest;
use milena_wire::messages::list_transactions_response::ListTransactionsResponse;

use super::refusal;
use crate::broker::Broker;
use crate::handler::undecodable;
use crate::listings::Listing;

/// Answers. One partition that is not loaded yet is an error, because its transactions would be
/// missing.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: ListTransactionsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();
    let broker = broker.clone();
    let access = access.clone();
    Box::pin(async move {
        let all = broker.coordinators.transactions.all().await;
        let list = || TransactionRequest::ListTransactions(body.clone());
        let asking = async {
            let calls: Vec<_> = all
                .iter()
                .map(|coordinator| coordinator.call(list()))
                .collect();
            join_all(calls).await
        };
        let answers = broker.listings.ask(Listing::Transactions, asking).await;

        let mut response = ListTransactionsResponse::default();
        for answer in answers {
            match answer {
                Ok(TransactionReply::ListTransactions(listed)) if listed.error_code == 0 => {
                    response
                        .transaction_states
                        .extend(listed.transaction_states);
                    response.unknown_state_filters = listed.unknown_state_filters;
                }
                Ok(TransactionReply::ListTransactions(refused)) => {
                    response = refused;
                    break;
                }
                // another broker lists them
                Err(ErrorCode::NotCoordinator) => {}
                other => {
                    let error_code = refusal(other).code();
                    response = ListTransactionsResponse {
                        error_code,
                        ..Default::default()
                    };
                    break;
                }
            }
        }

        let is_visible =
            |id: &str| access.allows(Operation::Describe, ResourceType::TransactionalId, id);
        response
            .transaction_states
            .retain(|state| is_visible(&state.transactional_id));
        Reply::of(ticket, &response)
    })
}
