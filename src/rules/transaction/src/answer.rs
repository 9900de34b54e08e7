//! From the requests of producers to the rules, and back to replies.

use std::time::Duration;

use milena_types::{ErrorCode, PartitionIndex, ProducerEpoch, ProducerId, TopicName};
use milena_wire::Str;
use milena_wire::messages::add_offsets_to_txn_response::AddOffsetsToTxnResponse;
use milena_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTransaction;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;

use crate::messages::{self, BATCHED_VERSION, FENCED_SINCE, code_for};
use crate::partitions::Partitions;
use crate::request::{Reply, Request};
use crate::rules::{self, Context, Decision, Producer};
use crate::settings::Settings;
use crate::transaction::{CLIENT_WITH_EPOCH_BUMP, NO_TIMEOUT_MS, Transaction};

/// The name of the topic with the offsets of groups.
const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// The version of EndTxn from which the client expects a new epoch in the reply (KIP-890).
const END_TXN_WITH_EPOCH_BUMP: i16 = 5;

/// The transactional id of a producer's request. `None` for other requests.
pub(crate) fn transactional_id(request: &Request) -> Option<Str> {
    match request {
        Request::InitProducerId { request, .. } => {
            Some(request.transactional_id.clone().unwrap_or_default())
        }
        Request::AddPartitions { transaction, .. } => Some(transaction.transactional_id.clone()),
        Request::AddOffsets { request, .. } => Some(request.transactional_id.clone()),
        Request::EndTxn { request, .. } => Some(request.transactional_id.clone()),
        _ => None,
    }
}

/// Whether the request may wait for the end of a transaction whose markers are being written. Then
/// the client need not send it again.
pub(crate) fn may_wait(request: &Request) -> bool {
    !matches!(request, Request::AddPartitions { transaction, .. } if transaction.verify_only)
}

/// Decides the request of a producer. An error is answered by [`refused`].
pub(crate) fn answer(
    existing: Option<&Transaction>,
    request: &Request,
    settings: &Settings,
    context: &mut Context,
) -> Decision<Reply> {
    match request {
        Request::InitProducerId {
            version, request, ..
        } => {
            let decision = init_producer_id(existing, request, settings, context);
            reply(decision, |producer| {
                Reply::InitProducerId(messages::init_response(Ok(producer), *version))
            })
        }
        Request::AddPartitions {
            version,
            transaction,
        } => add_partitions(existing, transaction, *version, context),
        Request::AddOffsets {
            request, partition, ..
        } => {
            let topic = TopicName::new(OFFSETS_TOPIC).expect("the name is valid");
            let mut added = Partitions::default();
            added.insert(&topic, *partition);

            let producer = (
                ProducerId(request.producer_id),
                ProducerEpoch(request.producer_epoch),
            );
            let decision = rules::add_partitions(existing, producer, &added, 0, context.now);
            reply(decision, |()| {
                Reply::AddOffsets(AddOffsetsToTxnResponse::default())
            })
        }
        Request::EndTxn { version, request } => {
            let producer = (
                ProducerId(request.producer_id),
                ProducerEpoch(request.producer_epoch),
            );

            // records of version 0 lack the fields that version 2 of the protocol needs
            let raises_epoch =
                *version >= END_TXN_WITH_EPOCH_BUMP && context.transaction_version >= 1;
            let client_version = if raises_epoch {
                CLIENT_WITH_EPOCH_BUMP
            } else {
                0
            };

            let decision = rules::end(
                existing,
                producer,
                request.committed,
                client_version,
                context,
            );
            reply(decision, |producer| {
                Reply::EndTxn(messages::end_response(Ok(producer), *version))
            })
        }
        _ => unreachable!("{request:?} is not about one transaction"),
    }
}

/// Answers the request of a producer with an error.
pub(crate) fn refused(request: &Request, error: ErrorCode) -> Reply {
    match request {
        Request::InitProducerId { version, .. } => {
            Reply::InitProducerId(messages::init_response(Err(error), *version))
        }
        Request::AddPartitions {
            version,
            transaction,
        } => {
            let error =
                ErrorCode::from_wire(code_for(error, *version, FENCED_SINCE)).unwrap_or(error);
            Reply::AddPartitions(messages::partition_results(transaction, |_, _| error))
        }
        Request::AddOffsets { version, .. } => {
            let error_code = code_for(error, *version, FENCED_SINCE);
            Reply::AddOffsets(AddOffsetsToTxnResponse {
                error_code,
                ..Default::default()
            })
        }
        Request::EndTxn { version, .. } => {
            Reply::EndTxn(messages::end_response(Err(error), *version))
        }
        _ => Reply::Done,
    }
}

fn reply<T>(decision: Decision<T>, reply: impl FnOnce(T) -> Reply) -> Decision<Reply> {
    Decision {
        next: decision.next,
        answer: decision.answer.map(reply),
    }
}

fn init_producer_id(
    existing: Option<&Transaction>,
    request: &InitProducerIdRequest,
    settings: &Settings,
    context: &mut Context,
) -> Decision<Producer> {
    let expected = match messages::expected_producer(request) {
        Ok(expected) => expected,
        Err(error) => return Decision::refuse(error),
    };
    let timeout_ms = match checked_timeout(request, settings) {
        Ok(timeout_ms) => timeout_ms,
        Err(error) => return Decision::refuse(error),
    };

    rules::init_producer_id(existing, expected, timeout_ms, context)
}

/// The timeout of the producer's transactions, in milliseconds.
fn checked_timeout(request: &InitProducerIdRequest, settings: &Settings) -> Result<i32, ErrorCode> {
    if request.enable2_pc && !settings.allows_two_phase_commit {
        return Err(ErrorCode::TransactionalIdAuthorizationFailed);
    }
    if request.keep_prepared_txn {
        return Err(ErrorCode::UnsupportedVersion);
    }
    if request.enable2_pc {
        return Ok(NO_TIMEOUT_MS);
    }

    match u64::try_from(request.transaction_timeout_ms) {
        Ok(ms) if ms > 0 && Duration::from_millis(ms) <= settings.max_timeout => {
            Ok(request.transaction_timeout_ms)
        }
        _ => Err(ErrorCode::InvalidTransactionTimeout),
    }
}

fn add_partitions(
    existing: Option<&Transaction>,
    transaction: &AddPartitionsToTxnTransaction,
    version: i16,
    context: &Context,
) -> Decision<Reply> {
    let producer = (
        ProducerId(transaction.producer_id),
        ProducerEpoch(transaction.producer_epoch),
    );
    if transaction.verify_only {
        return match rules::verify_partitions(existing, producer) {
            Ok(code_of) => {
                let results = messages::partition_results(transaction, code_of);
                Decision::keep(Reply::AddPartitions(results))
            }
            Err(error) => Decision::refuse(error),
        };
    }

    if let Some(refused) = messages::refuse_invalid_partitions(transaction) {
        return Decision::keep(Reply::AddPartitions(refused));
    }

    let mut added = Partitions::default();
    for topic in &transaction.topics {
        let Ok(name) = TopicName::new(&topic.name) else {
            continue;
        };
        for partition in &topic.partitions {
            added.insert(&name, PartitionIndex(*partition));
        }
    }

    // only brokers send these versions, for clients of version 2
    let client_version = if version >= BATCHED_VERSION {
        CLIENT_WITH_EPOCH_BUMP
    } else {
        0
    };
    let decision = rules::add_partitions(existing, producer, &added, client_version, context.now);
    reply(decision, |()| {
        let results = messages::partition_results(transaction, |_, _| ErrorCode::None);
        Reply::AddPartitions(results)
    })
}
