//! AddOffsetsToTxn: the committed offsets of a group join a transaction.

use std::sync::Arc;

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_transaction::{Reply as TransactionReply, Request as TransactionRequest};
use milena_types::ErrorCode;
use milena_types::internal_topics::CONSUMER_OFFSETS;
use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use milena_wire::messages::add_offsets_to_txn_response::AddOffsetsToTxnResponse;

use super::{ask, refusal};
use crate::broker::Broker;
use crate::coordinators::topic_coordinators::partition_of;
use crate::handler::undecodable;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: AddOffsetsToTxnRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();
    let version = request.version;
    let refused = |code: ErrorCode| AddOffsetsToTxnResponse {
        error_code: code.code(),
        ..Default::default()
    };

    let transactional_id = &body.transactional_id;
    let allowed = access
        .check(
            Operation::Write,
            ResourceType::TransactionalId,
            transactional_id,
        )
        .and_then(|()| access.check(Operation::Read, ResourceType::Group, &body.group_id));
    if let Err(code) = allowed {
        return Reply::of(ticket, &refused(code)).ready();
    }

    let snapshot = broker.snapshot().await;

    // FindCoordinator for the group, which clients call next, creates the topic
    let Some(topic) = snapshot.image.topic(CONSUMER_OFFSETS) else {
        return Reply::of(ticket, &refused(ErrorCode::CoordinatorNotAvailable)).ready();
    };

    let partition = partition_of(&body.group_id, topic);
    let id = body.transactional_id.clone();
    let add = TransactionRequest::AddOffsets {
        version,
        request: body,
        partition,
    };

    let answer = ask(broker, access, Operation::Write, &id, add).await;
    Box::pin(async move {
        let response = match answer.await {
            Ok(TransactionReply::AddOffsets(response)) => response,
            other => refused(refusal(other)),
        };
        Reply::of(ticket, &response)
    })
}
