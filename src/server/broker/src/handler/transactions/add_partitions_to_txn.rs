//! AddPartitionsToTxn: clients add partitions to a transaction, and brokers add or verify those of
//! produce requests.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_metadata::Image;
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_transaction::{
    Reply as TransactionReply, Request as TransactionRequest, refuse_partitions, response_with,
    transactions_of,
};
use milena_types::internal_topics::is_internal;
use milena_types::{ErrorCode, PartitionIndex};
use milena_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTransaction,
};
use milena_wire::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnResponse, AddPartitionsToTxnResult,
};

use super::{ask, refusal};
use crate::broker::Broker;
use crate::handler::undecodable;

/// The first version that only brokers send (KIP-890).
const BROKERS_SINCE: i16 = 4;

/// Answers when all transactions are decided.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: AddPartitionsToTxnRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let ticket = request.ticket();
    let version = request.version;

    // a broker has checked the permissions of its client
    let access = if version >= BROKERS_SINCE {
        match access.check_cluster(Operation::ClusterAction) {
            Ok(()) => &Access::OPEN,
            Err(code) => {
                let response = AddPartitionsToTxnResponse {
                    error_code: code.code(),
                    ..Default::default()
                };
                return Reply::of(ticket, &response).ready();
            }
        }
    } else {
        access
    };

    let snapshot = broker.snapshot().await;
    let mut answers = Vec::new();
    for transaction in transactions_of(body, version) {
        if let Some(refused) = check(&snapshot.image, access, &transaction) {
            answers.push(Err(refused));
            continue;
        }

        let id = transaction.transactional_id.clone();
        let add = TransactionRequest::AddPartitions {
            version,
            transaction: transaction.clone(),
        };
        let answer = ask(broker, access, Operation::Write, &id, add).await;
        answers.push(Ok((transaction, answer)));
    }

    Box::pin(async move {
        let mut results = Vec::new();
        for answer in answers {
            results.push(match answer {
                Err(refused) => refused,
                Ok((transaction, answer)) => match answer.await {
                    Ok(TransactionReply::AddPartitions(result)) => result,
                    other => refused(&transaction, refusal(other)),
                },
            });
        }

        Reply::of(ticket, &response_with(results, version))
    })
}

/// The result if a permission or a partition is missing.
fn check(
    image: &Image,
    access: &Access,
    transaction: &AddPartitionsToTxnTransaction,
) -> Option<AddPartitionsToTxnResult> {
    let id = &transaction.transactional_id;
    if let Err(code) = access.check(Operation::Write, ResourceType::TransactionalId, id) {
        return Some(refused(transaction, code));
    }

    let mut denied = BTreeSet::new();
    if !access.is_open() {
        for topic in &transaction.topics {
            // As in Kafka, no ACL lets a client add an internal topic.
            let name = topic.name.as_str();
            if is_internal(name)
                || access
                    .check(Operation::Write, ResourceType::Topic, name)
                    .is_err()
            {
                denied.insert(name);
            }
        }
    }

    refuse_partitions(transaction, |name, index| {
        if denied.contains(name) {
            ErrorCode::TopicAuthorizationFailed
        } else {
            exists(image, name, index)
        }
    })
}

fn exists(image: &Image, topic: &str, index: i32) -> ErrorCode {
    let partition = image
        .topic(topic)
        .and_then(|topic| topic.partition(PartitionIndex(index)));
    match partition {
        Some(_) => ErrorCode::None,
        None => ErrorCode::UnknownTopicOrPartition,
    }
}

/// The same error for all partitions.
fn refused(
    transaction: &AddPartitionsToTxnTransaction,
    code: ErrorCode,
) -> AddPartitionsToTxnResult {
    refuse_partitions(transaction, |_, _| code).unwrap_or_else(|| AddPartitionsToTxnResult {
        transactional_id: transaction.transactional_id.clone(),
        ..Default::default()
    })
}
