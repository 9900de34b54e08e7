//! InitProducerId: an id for an idempotent producer (KIP-98), or the id and epoch of a
//! transactional one.

use std::sync::Arc;

use milena_history::{EventKind, NewEvent, Subject};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_transaction::{Reply as TransactionReply, Request as TransactionRequest};
use milena_types::{ErrorCode, ProducerEpoch, ProducerId};
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::init_producer_id_response::InitProducerIdResponse;

use super::{ask, refusal};
use crate::broker::Broker;
use crate::handler::undecodable;

/// The most characters of a client id in the history.
const CLIENT_ID_MAX: usize = 200;

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: InitProducerIdRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    if let Err(code) = check(access, &body) {
        return Reply::of(&request, &refused(code)).ready();
    }

    // A request at the wrong broker uses up no producer id, and needs no controller. One that
    // cannot be committed must not be decided either: its producer would give up, and the new epoch
    // would still fence the running producer when the replicas return.
    if let Some(transactional_id) = &body.transactional_id {
        let snapshot = broker.snapshot().await;
        let coordinators = &broker.coordinators.transactions;
        if let Err(code) = coordinators
            .check_writable(&snapshot, transactional_id)
            .await
        {
            return Reply::of(&request, &refused(code)).ready();
        }
    }

    let unallocated = broker.snapshot_now().image.next_producer_id();
    broker.producer_ids.follow_range(unallocated).await;

    // a producer without a transactional id that wants to keep its id gets a new one: the used
    // epochs of the old id are not known (KIP-360)

    let id = match broker.producer_ids.next().await {
        Ok(id) => id,
        Err(code) => return Reply::of(&request, &refused(code)).ready(),
    };

    let Some(transactional_id) = body.transactional_id.clone() else {
        let response = InitProducerIdResponse {
            producer_id: id.get(),
            producer_epoch: 0,
            ..Default::default()
        };
        return Reply::of(&request, &response).ready();
    };

    let ticket = request.ticket();
    let init = TransactionRequest::InitProducerId {
        version: request.version,
        request: body,
        new_producer_id: id,
    };

    let answer = ask(broker, access, Operation::Write, &transactional_id, init).await;
    let client = describe_client(&request);
    let recorder = broker.recorder.clone();
    Box::pin(async move {
        let response = match answer.await {
            Ok(TransactionReply::InitProducerId(response)) => response,
            other => refused(refusal(other)),
        };

        // The coordinator does not know the client, so this is recorded here.
        if response.error_code == ErrorCode::None.code() {
            let epoch = response.producer_epoch;
            recorder.record(NewEvent {
                subject: Subject::Transaction(transactional_id.to_string()),
                kind: EventKind::ProducerStarted,
                broker: None,
                text: format!("{client} got epoch {epoch}"),
            });
        }
        Reply::of(ticket, &response)
    })
}

fn describe_client(request: &Request) -> String {
    let client_id = request.client_id.as_deref().unwrap_or_default();
    let client_id: String = client_id.chars().take(CLIENT_ID_MAX).collect();
    format!("client {client_id:?} at {}", request.connection.peer.ip())
}

/// Checked before a producer id is used up. An idempotent producer needs no more than a topic to
/// write to (KIP-679).
fn check(access: &Access, body: &InitProducerIdRequest) -> Result<(), ErrorCode> {
    let Some(id) = &body.transactional_id else {
        return if access.allows_any(Operation::Write, ResourceType::Topic) {
            Ok(())
        } else {
            access.check_cluster(Operation::IdempotentWrite)
        };
    };

    access.check(Operation::Write, ResourceType::TransactionalId, id)?;
    if body.enable2_pc {
        access.check(Operation::TwoPhaseCommit, ResourceType::TransactionalId, id)
    } else {
        Ok(())
    }
}

fn refused(code: ErrorCode) -> InitProducerIdResponse {
    InitProducerIdResponse {
        error_code: code.code(),
        producer_id: ProducerId::NONE.get(),
        producer_epoch: ProducerEpoch::NONE.get(),
        ..Default::default()
    }
}
