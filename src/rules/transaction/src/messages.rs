//! Kafka's messages: how versions differ, and replies with an error.

use milena_types::{ErrorCode, ProducerEpoch, ProducerId, TopicName};
use milena_wire::Str;
use milena_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTransaction,
};
use milena_wire::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResponse, AddPartitionsToTxnResult,
    AddPartitionsToTxnTopicResult,
};
use milena_wire::messages::end_txn_response::EndTxnResponse;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::init_producer_id_response::InitProducerIdResponse;

use crate::rules::Producer;

/// The version of AddPartitionsToTxn from which it has several transactions, and only brokers send
/// it.
pub(crate) const BATCHED_VERSION: i16 = 4;

/// The version of AddPartitionsToTxn, AddOffsetsToTxn and EndTxn from which clients know
/// `PRODUCER_FENCED`.
pub(crate) const FENCED_SINCE: i16 = 2;

/// The version of InitProducerId from which clients know `PRODUCER_FENCED`.
const INIT_FENCED_SINCE: i16 = 4;

/// The transactions of a request, for one [`Request::AddPartitions`](crate::Request::AddPartitions)
/// each.
pub fn transactions_of(
    request: AddPartitionsToTxnRequest,
    version: i16,
) -> Vec<AddPartitionsToTxnTransaction> {
    if version >= BATCHED_VERSION {
        return request.transactions;
    }

    vec![AddPartitionsToTxnTransaction {
        transactional_id: request.v3_and_below_transactional_id,
        producer_id: request.v3_and_below_producer_id,
        producer_epoch: request.v3_and_below_producer_epoch,
        topics: request.v3_and_below_topics,
        ..Default::default()
    }]
}

/// The response with the results of all transactions of a request.
pub fn response_with(
    results: Vec<AddPartitionsToTxnResult>,
    version: i16,
) -> AddPartitionsToTxnResponse {
    if version >= BATCHED_VERSION {
        return AddPartitionsToTxnResponse {
            results_by_transaction: results,
            ..Default::default()
        };
    }

    let results_by_topic_v3_and_below = results
        .into_iter()
        .flat_map(|transaction| transaction.topic_results)
        .collect();
    AddPartitionsToTxnResponse {
        results_by_topic_v3_and_below,
        ..Default::default()
    }
}

/// Refuses the whole transaction if `check` finds an error for one of its partitions. The other
/// partitions get `OPERATION_NOT_ATTEMPTED`. `None` if there is no error.
pub fn refuse_partitions(
    transaction: &AddPartitionsToTxnTransaction,
    check: impl Fn(&str, i32) -> ErrorCode,
) -> Option<AddPartitionsToTxnResult> {
    let has_error = transaction.topics.iter().any(|topic| {
        let mut partitions = topic.partitions.iter();
        partitions.any(|partition| check(&topic.name, *partition).is_error())
    });
    if !has_error {
        return None;
    }

    let results = partition_results(transaction, |topic, partition| {
        match check(topic, partition) {
            ErrorCode::None => ErrorCode::OperationNotAttempted,
            error => error,
        }
    });
    Some(results)
}

/// Refuses topic names that no topic can have, and negative partition indexes.
pub(crate) fn refuse_invalid_partitions(
    transaction: &AddPartitionsToTxnTransaction,
) -> Option<AddPartitionsToTxnResult> {
    refuse_partitions(transaction, |topic, partition| {
        match TopicName::new(topic) {
            Ok(_) if partition >= 0 => ErrorCode::None,
            _ => ErrorCode::UnknownTopicOrPartition,
        }
    })
}

/// A result with a code for each partition.
pub(crate) fn partition_results(
    transaction: &AddPartitionsToTxnTransaction,
    code: impl Fn(&str, i32) -> ErrorCode,
) -> AddPartitionsToTxnResult {
    let mut topic_results = Vec::with_capacity(transaction.topics.len());
    for topic in &transaction.topics {
        let mut results_by_partition = Vec::with_capacity(topic.partitions.len());
        for &partition in &topic.partitions {
            results_by_partition.push(AddPartitionsToTxnPartitionResult {
                partition_index: partition,
                partition_error_code: code(&topic.name, partition).code(),
                ..Default::default()
            });
        }

        topic_results.push(AddPartitionsToTxnTopicResult {
            name: topic.name.clone(),
            results_by_partition,
            ..Default::default()
        });
    }

    AddPartitionsToTxnResult {
        transactional_id: transaction.transactional_id.clone(),
        topic_results,
        ..Default::default()
    }
}

/// The code for a client. Before `known_since`, clients do not know `PRODUCER_FENCED`.
pub(crate) fn code_for(error: ErrorCode, version: i16, known_since: i16) -> i16 {
    match error {
        ErrorCode::ProducerFenced if version < known_since => {
            ErrorCode::InvalidProducerEpoch.code()
        }
        error => error.code(),
    }
}

/// The producer that wants to go on with its id. `None` for a new one.
pub(crate) fn expected_producer(
    request: &InitProducerIdRequest,
) -> Result<Option<Producer>, ErrorCode> {
    let producer = (
        ProducerId(request.producer_id),
        ProducerEpoch(request.producer_epoch),
    );

    match producer {
        (ProducerId::NONE, ProducerEpoch::NONE) => Ok(None),
        (ProducerId::NONE, _) | (_, ProducerEpoch::NONE) => Err(ErrorCode::InvalidRequest),
        producer => Ok(Some(producer)),
    }
}

/// The reply to InitProducerId.
pub(crate) fn init_response(
    answer: Result<Producer, ErrorCode>,
    version: i16,
) -> InitProducerIdResponse {
    let error = answer.err().unwrap_or(ErrorCode::None);
    let (id, epoch) = answer.unwrap_or((ProducerId::NONE, ProducerEpoch::NONE));

    InitProducerIdResponse {
        error_code: code_for(error, version, INIT_FENCED_SINCE),
        producer_id: id.0,
        producer_epoch: epoch.0,
        ..Default::default()
    }
}

/// The reply to EndTxn.
pub(crate) fn end_response(
    answer: Result<Option<Producer>, ErrorCode>,
    version: i16,
) -> EndTxnResponse {
    let error = answer.err().unwrap_or(ErrorCode::None);
    let (id, epoch) = match answer {
        Ok(Some(producer)) => producer,
        Ok(None) | Err(_) => (ProducerId::NONE, ProducerEpoch::NONE),
    };

    EndTxnResponse {
        error_code: code_for(error, version, FENCED_SINCE),
        producer_id: id.0,
        producer_epoch: epoch.0,
        ..Default::default()
    }
}

/// Whether the text fits in a record: its length takes 15 bits.
pub(crate) fn fits_in_record(transactional_id: &Str) -> bool {
    i16::try_from(transactional_id.len()).is_ok()
}
