//! DescribeTransactions (KIP-664): the state of transactional ids.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_transaction::{Reply as TransactionReply, Request as TransactionRequest};
use milena_wire::messages::describe_transactions_request::DescribeTransactionsRequest;
use milena_wire::messages::describe_transactions_response::{
    DescribeTransactionsResponse, TransactionState,
};

use super::{ask, refusal};
use crate::broker::Broker;
use crate::handler::undecodable;

/// Answers. Each id is described once, so that a small request cannot cause a large response.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: DescribeTransactionsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();

    let mut seen = BTreeSet::new();
    let mut answers = Vec::new();
    for id in &body.transactional_ids {
        if !seen.insert(id.as_bytes()) {
            continue;
        }

        let describe = TransactionRequest::DescribeTransaction(id.detached());
        let answer = ask(broker, access, Operation::Describe, id, describe).await;
        answers.push((id.detached(), answer));
    }

    let access = access.clone();
    Box::pin(async move {
        let mut transaction_states = Vec::new();
        for (transactional_id, answer) in answers {
            transaction_states.push(match answer.await {
                Ok(TransactionReply::DescribeTransaction(mut state)) => {
                    state.topics.retain(|data| {
                        access.allows(Operation::Describe, ResourceType::Topic, &data.topic)
                    });
                    state
                }
                other => TransactionState {
                    transactional_id,
                    error_code: refusal(other).code(),
                    ..Default::default()
                },
            });
        }

        let response = DescribeTransactionsResponse {
            transaction_states,
            ..Default::default()
        };
        Reply::of(ticket, &response)
    })
}
