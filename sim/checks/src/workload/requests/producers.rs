//! The requests of a producer, with or without transactions, in both versions of their protocol.

use milena_batch::{BatchBuilder, Compression};
use milena_rpc::RpcClient;
use milena_types::{ProducerEpoch, ProducerId, Sequence};
use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use milena_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic,
};
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use milena_wire::{ApiKey, Request, Str};

use super::logs::Partition;
use super::members::Identity;

/// Asks for a producer id and an epoch.
pub(crate) fn init_producer(
    transactional_id: Option<Str>,
    timeout_ms: i32,
) -> InitProducerIdRequest {
    InitProducerIdRequest {
        transactional_id,
        transaction_timeout_ms: timeout_ms,
        ..Default::default()
    }
}

/// A new producer that is only idempotent. `None` unless the broker grants it.
pub(crate) async fn new_producer(connection: &RpcClient) -> Option<Sender> {
    let response = connection.call(&init_producer(None, 0)).await.ok()?;
    (response.error_code == 0).then(|| Sender::idempotent(response.producer_id))
}

/// A producer as its requests name it.
#[derive(Clone, Default)]
pub(crate) struct Sender {
    /// `None` for a producer that is only idempotent.
    pub(crate) transactional_id: Option<Str>,
    pub(crate) id: i64,
    pub(crate) epoch: i16,
    /// Whether it uses version 2 of transactions (KIP-890).
    pub(crate) raises_epoch: bool,
}

impl Sender {
    /// The producer `id` in its first epoch.
    pub(crate) fn idempotent(id: i64) -> Sender {
        Sender {
            id,
            ..Sender::default()
        }
    }

    /// Its transactional id, which is empty if it has none.
    pub(crate) fn name(&self) -> Str {
        self.transactional_id.clone().unwrap_or_default()
    }

    /// The version in which it sends `R`. From that, a broker knows its version of transactions.
    pub(crate) fn version<R: Request>(&self) -> i16 {
        match (R::KEY, self.raises_epoch) {
            (ApiKey::Produce, false) => 11,
            (ApiKey::Produce, true) => 12,
            (ApiKey::TxnOffsetCommit | ApiKey::EndTxn, true) => 5,
            (ApiKey::TxnOffsetCommit | ApiKey::InitProducerId, _) => 4,
            _ => 3,
        }
    }

    /// A batch that has no records yet.
    pub(crate) fn batch(&self, sequence: i32) -> BatchBuilder {
        let epoch = ProducerEpoch(self.epoch);
        BatchBuilder::new(Compression::None)
            .producer(ProducerId(self.id), epoch, Sequence(sequence))
            .transactional(self.transactional_id.is_some())
    }

    pub(crate) fn add_partition(&self, partition: &Partition) -> AddPartitionsToTxnRequest {
        AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.name(),
            v3_and_below_producer_id: self.id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: partition.topic.clone(),
                partitions: vec![partition.index],
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    pub(crate) fn add_offsets(&self, group_id: Str) -> AddOffsetsToTxnRequest {
        AddOffsetsToTxnRequest {
            transactional_id: self.name(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            group_id,
            ..Default::default()
        }
    }

    pub(crate) fn commit_offset(
        &self,
        member: Identity,
        partition: Partition,
        offset: i64,
    ) -> TxnOffsetCommitRequest {
        TxnOffsetCommitRequest {
            transactional_id: self.name(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            group_id: member.group,
            generation_id_or_member_epoch: member.epoch,
            member_id: member.id,
            group_instance_id: member.instance,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: partition.topic,
                partitions: vec![TxnOffsetCommitRequestPartition {
                    partition_index: partition.index,
                    committed_offset: offset,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    pub(crate) fn end(&self, committed: bool) -> EndTxnRequest {
        EndTxnRequest {
            transactional_id: self.name(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            committed,
            ..Default::default()
        }
    }
}
