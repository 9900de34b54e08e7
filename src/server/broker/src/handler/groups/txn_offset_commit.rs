//! TxnOffsetCommit: a producer commits the offsets of a group as a part of its transaction
//! (KIP-447).

use std::sync::Arc;

use milena_group::{Reply as GroupReply, Request as GroupRequest, Transaction};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::internal_topics::CONSUMER_OFFSETS;
use milena_types::{ErrorCode, PartitionIndex, ProducerEpoch, ProducerId, Sequence};
use milena_wire::Str;
use milena_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::offset_commit_response::OffsetCommitResponse;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use milena_wire::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};

use super::offset_commit::{ResponseBuilder, TopicPartitions, all_refused, resolve};
use super::user;
use crate::broker::Broker;
use crate::coordinators::GroupAnswer;
use crate::coordinators::topic_coordinators::partition_of;
use crate::handler::undecodable;
use crate::partition::verifications::TransactionalBatch;
use crate::snapshot::Snapshot;

/// The first version in which clients know `COORDINATOR_LOAD_IN_PROGRESS`.
const LOADING_SINCE: i16 = 2;
/// The first version in which clients know `TRANSACTION_ABORTABLE`.
const ABORTABLE_SINCE: i16 = 4;
/// The first version in which the broker adds the partition of the group to the transaction.
const ADDS_PARTITION_SINCE: i16 = 5;
/// The first version that identifies topics by their ids only.
const TOPIC_IDS_SINCE: i16 = 6;

/// Commits, and answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: TxnOffsetCommitRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let ticket = request.ticket();
    let version = request.version;
    let snapshot = broker.snapshot().await;
    let mut commit = commit_of(&body);

    let transactional_id = &body.transactional_id;
    let allowed = access
        .check(
            Operation::Write,
            ResourceType::TransactionalId,
            transactional_id,
        )
        .and_then(|()| access.check(Operation::Read, ResourceType::Group, &body.group_id));
    if let Err(code) = allowed {
        return Reply::of(ticket, &response_of(all_refused(&commit, code))).ready();
    }

    let mut builder = ResponseBuilder::default();
    let has_ids = version >= TOPIC_IDS_SINCE;
    commit
        .topics
        .retain_mut(|topic| resolve(&snapshot, access, topic, has_ids, &mut builder));

    let named: Vec<TopicPartitions> = commit.topics.iter().map(TopicPartitions::of).collect();
    if named.is_empty() {
        return Reply::of(ticket, &response_of(builder.response)).ready();
    }

    // The connection's next request waits for this, so that an EndTxn cannot overtake the offsets.
    let sent = verify_and_send(broker, user(&request), &snapshot, &body, commit, version).await;
    Box::pin(async move {
        let answer = match sent {
            Ok(sent) => sent.await,
            Err(code) => Err(code),
        };
        match answer {
            Ok(GroupReply::OffsetCommit(response)) => {
                for topic in response.topics {
                    builder.add(topic);
                }
            }
            other => {
                let code = other.err().unwrap_or(ErrorCode::UnknownServerError);
                let error_code = for_client(code, version).code();
                for topic in named {
                    builder.add(topic.answer_with_error(error_code));
                }
            }
        }

        Reply::of(ticket, &response_of(builder.response))
    })
}

/// Verifies the transaction, and passes `commit` to the group coordinator.
async fn verify_and_send(
    broker: &Broker,
    user: &str,
    snapshot: &Snapshot,
    body: &TxnOffsetCommitRequest,
    commit: OffsetCommitRequest,
    version: i16,
) -> Result<impl Future<Output = GroupAnswer> + Send + use<>, ErrorCode> {
    if body.group_id.as_bytes().is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }

    let producer_id = ProducerId(body.producer_id);
    let epoch = ProducerEpoch(body.producer_epoch);
    if !producer_id.is_idempotent() || epoch.get() < 0 {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }

    let topic = snapshot
        .image
        .topic(CONSUMER_OFFSETS)
        .ok_or(ErrorCode::NotCoordinator)?;
    let index = partition_of(&body.group_id, topic);
    let coordinator = broker.coordinators.groups.of_partition(index).await;
    let coordinator = coordinator.ok_or(ErrorCode::NotCoordinator)?;
    let (partition, _) = snapshot
        .partition_of(topic, index.get())
        .map_err(|_| ErrorCode::NotCoordinator)?;

    let batch = TransactionalBatch {
        producer_id,
        epoch,
        first_sequence: Sequence(0),
    };
    let (verification, is_confirmed) = partition.begin_offsets_verification(&batch).await?;
    let is_trusted = version < ADDS_PARTITION_SINCE && !snapshot.config.verifies_transactions;
    if !is_confirmed && !is_trusted {
        confirm_transaction(broker, snapshot, body, index, version)
            .await
            .inspect_err(|code| partition.note_answer(&verification, *code))?;
    }

    let transaction = Transaction {
        producer_id,
        producer_epoch: epoch,
    };
    let request = GroupRequest::TransactionalCommit {
        version,
        transaction,
        request: commit,
    };
    let request = request.sent_by(user);

    // the marker of the transaction is sent to the coordinator under the same lock
    match partition.with_verified(&verification, || coordinator.call(request)) {
        // the marker that came first has raised the epoch
        Err(ErrorCode::InvalidTxnState) if version >= ADDS_PARTITION_SINCE => {
            Err(ErrorCode::InvalidProducerEpoch)
        }
        other => other,
    }
}

/// Asks the transaction coordinator whether the partition `index` of `__consumer_offsets` belongs
/// to the transaction. For newer clients, the coordinator adds it.
async fn confirm_transaction(
    broker: &Broker,
    snapshot: &Snapshot,
    body: &TxnOffsetCommitRequest,
    index: PartitionIndex,
    version: i16,
) -> Result<(), ErrorCode> {
    let request = AddPartitionsToTxnTransaction {
        transactional_id: body.transactional_id.clone(),
        producer_id: body.producer_id,
        producer_epoch: body.producer_epoch,
        verify_only: version < ADDS_PARTITION_SINCE,
        topics: vec![AddPartitionsToTxnTopic {
            name: Str::from_static(CONSUMER_OFFSETS),
            partitions: vec![index.get()],
            ..Default::default()
        }],
        ..Default::default()
    };

    let result = broker
        .coordinators
        .transaction_requests
        .add_partitions(snapshot, request)
        .await?;

    let partition = result
        .topic_results
        .first()
        .and_then(|topic| topic.results_by_partition.first());
    let code = partition.and_then(|partition| ErrorCode::from_wire(partition.partition_error_code));
    match code.unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(code),
    }
}

/// The code for the client. It retries `COORDINATOR_LOAD_IN_PROGRESS` without looking for another
/// coordinator.
fn for_client(code: ErrorCode, version: i16) -> ErrorCode {
    match code {
        ErrorCode::NetworkException
        | ErrorCode::ConcurrentTransactions
        | ErrorCode::NotEnoughReplicas => for_client(ErrorCode::CoordinatorLoadInProgress, version),
        ErrorCode::CoordinatorLoadInProgress if version < LOADING_SINCE => {
            ErrorCode::CoordinatorNotAvailable
        }
        ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError => ErrorCode::NotCoordinator,
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if version < ABORTABLE_SINCE => ErrorCode::InvalidTxnState,
        code => code,
    }
}

/// The request in the form of an ordinary commit.
fn commit_of(body: &TxnOffsetCommitRequest) -> OffsetCommitRequest {
    let mut topics = Vec::new();
    for topic in &body.topics {
        let partitions = topic
            .partitions
            .iter()
            .map(|partition| OffsetCommitRequestPartition {
                partition_index: partition.partition_index,
                committed_offset: partition.committed_offset,
                committed_leader_epoch: partition.committed_leader_epoch,
                committed_metadata: partition.committed_metadata.clone(),
                ..Default::default()
            });

        topics.push(OffsetCommitRequestTopic {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partitions: partitions.collect(),
            ..Default::default()
        });
    }

    OffsetCommitRequest {
        group_id: body.group_id.clone(),
        generation_id_or_member_epoch: body.generation_id_or_member_epoch,
        member_id: body.member_id.clone(),
        group_instance_id: body.group_instance_id.clone(),
        retention_time_ms: -1,
        topics,
        ..Default::default()
    }
}

fn response_of(response: OffsetCommitResponse) -> TxnOffsetCommitResponse {
    let mut topics = Vec::new();
    for topic in response.topics {
        let mut partitions = Vec::new();
        for partition in topic.partitions {
            partitions.push(TxnOffsetCommitResponsePartition {
                partition_index: partition.partition_index,
                error_code: partition.error_code,
                ..Default::default()
            });
        }

        topics.push(TxnOffsetCommitResponseTopic {
            name: topic.name,
            topic_id: topic.topic_id,
            partitions,
            ..Default::default()
        });
    }

    TxnOffsetCommitResponse {
        topics,
        ..Default::default()
    }
}
