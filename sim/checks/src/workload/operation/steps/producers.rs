//! The steps of a producer, with or without transactions, in both versions of their protocol.

use std::collections::BTreeMap;

use milena_batch::{BatchBuilder, Compression};
use milena_types::{ErrorCode, ProducerEpoch, ProducerId, Sequence};
use milena_wire::Str;
use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use milena_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic,
};
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};

use super::{Actor, IDS, Partition, Target};

/// What a client knows about itself as a producer.
#[derive(Default)]
pub(super) struct Producer {
    /// Empty for a producer that is only idempotent.
    transactional_id: Str,
    id: i64,
    epoch: i16,
    /// Whether it uses version 2 of transactions (KIP-890).
    raises_epoch: bool,
    /// Whether it has an epoch, and has not been told that it is fenced.
    is_ready: bool,
    sequences: BTreeMap<Partition, i32>,
}

impl Producer {
    fn take_epoch(&mut self, id: i64, epoch: i16) {
        if (id, epoch) != (self.id, self.epoch) {
            self.sequences.clear();
        }
        self.id = id;
        self.epoch = epoch;
        self.is_ready = true;
    }

    fn take_error(&mut self, code: i16) {
        let error = ErrorCode::from_wire(code);
        if error.is_some_and(|error| error.is_error() && !error.is_retriable()) {
            self.is_ready = false;
        }
    }

    fn coordinator(&self) -> Target {
        Target::Transaction(self.transactional_id.clone())
    }
}

impl Actor {
    pub(super) async fn step_of_producer(&mut self) -> Option<()> {
        // A producer that was refused may go on all the same.
        if (!self.producer.is_ready && !self.one_in(3)) || self.one_in(25) {
            return self.init_producer().await;
        }
        if self.producer.transactional_id.is_empty() {
            return self.write_as_producer().await;
        }

        match self.random.below(10) {
            0..5 => self.write_as_producer().await,
            5..7 => self.commit_in_transaction().await,
            _ => self.end_transaction().await,
        }
    }

    /// Starts as a new producer, or asks for the next epoch (KIP-360).
    async fn init_producer(&mut self) -> Option<()> {
        let mut request = InitProducerIdRequest {
            transaction_timeout_ms: self.timeout_ms(),
            ..Default::default()
        };
        if self.one_in(3) {
            request.producer_id = self.producer.id;
            request.producer_epoch = self.producer.epoch;
        } else {
            self.producer.transactional_id =
                self.pick(&[IDS[0], IDS[0], IDS[1], IDS[1], ""]).into();
            self.producer.raises_epoch = self.one_in(2);
        }

        let id = Some(self.producer.transactional_id.clone()).filter(|id| !id.is_empty());
        request.transactional_id = id.clone();
        let target = id.map_or(Target::AnyBroker, Target::Transaction);
        let response = self.send(target, 4, request).await?;

        self.producer.is_ready = false;
        if response.error_code == 0 {
            self.producer
                .take_epoch(response.producer_id, response.producer_epoch);
        }
        Some(())
    }

    /// Starts a new producer with the transactional `id`. `None` unless that succeeds.
    pub(super) async fn take_over(&mut self, id: &'static str) -> Option<()> {
        let request = InitProducerIdRequest {
            transactional_id: Some(id.into()),
            transaction_timeout_ms: self.scale_ms,
            ..Default::default()
        };
        let response = self
            .send(Target::Transaction(id.into()), 4, request)
            .await?;
        (response.error_code == 0).then_some(())
    }

    async fn write_as_producer(&mut self) -> Option<()> {
        let partition = self.partition().await?;
        let id = Some(self.producer.transactional_id.clone()).filter(|id| !id.is_empty());
        if id.is_some() && !self.producer.raises_epoch && !self.one_in(8) {
            self.add_partition(&partition).await?;
        }

        let next = self
            .producer
            .sequences
            .get(&partition)
            .copied()
            .unwrap_or(0);
        let sequence = (next + i32::from(self.slip())).max(0);
        let builder = BatchBuilder::new(Compression::None)
            .producer(
                ProducerId(self.producer.id),
                ProducerEpoch(self.some_epoch()),
                Sequence(sequence),
            )
            .transactional(id.is_some());

        let version = if self.producer.raises_epoch { 12 } else { 11 };
        let records = self.pick(&[1, 1, 2]);
        let code = self
            .write(&partition, version, id, builder, records)
            .await?;
        self.producer.take_error(code);
        if code == 0 {
            self.producer
                .sequences
                .insert(partition, next.max(sequence + records));
        }
        Some(())
    }

    async fn add_partition(&mut self, partition: &Partition) -> Option<()> {
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.producer.transactional_id.clone(),
            v3_and_below_producer_id: self.producer.id,
            v3_and_below_producer_epoch: self.some_epoch(),
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: partition.topic.clone(),
                partitions: vec![partition.index],
                ..Default::default()
            }],
            ..Default::default()
        };
        self.send(self.producer.coordinator(), 3, request)
            .await
            .map(drop)
    }

    /// Commits an offset, as the member that this client is, or without naming one.
    async fn commit_in_transaction(&mut self) -> Option<()> {
        let partition = self.partition().await?;
        let group_id = self.group_id();
        if !self.producer.raises_epoch && !self.one_in(8) {
            let request = AddOffsetsToTxnRequest {
                transactional_id: self.producer.transactional_id.clone(),
                producer_id: self.producer.id,
                producer_epoch: self.some_epoch(),
                group_id: group_id.clone(),
                ..Default::default()
            };
            self.send(self.producer.coordinator(), 3, request).await?;
        }

        let (member_id, group_instance_id, generation_id_or_member_epoch) = self.committer();
        let offset = TxnOffsetCommitRequestPartition {
            partition_index: partition.index,
            committed_offset: self.new_offset(),
            ..Default::default()
        };
        let request = TxnOffsetCommitRequest {
            transactional_id: self.producer.transactional_id.clone(),
            group_id: group_id.clone(),
            producer_id: self.producer.id,
            producer_epoch: self.some_epoch(),
            generation_id_or_member_epoch,
            member_id,
            group_instance_id,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: partition.topic,
                partitions: vec![offset],
                ..Default::default()
            }],
            ..Default::default()
        };
        let version = if self.producer.raises_epoch { 5 } else { 4 };
        self.send(Target::Group(group_id), version, request)
            .await
            .map(drop)
    }

    async fn end_transaction(&mut self) -> Option<()> {
        let request = EndTxnRequest {
            transactional_id: self.producer.transactional_id.clone(),
            producer_id: self.producer.id,
            producer_epoch: self.some_epoch(),
            committed: !self.one_in(3),
            ..Default::default()
        };
        let version = if self.producer.raises_epoch { 5 } else { 3 };
        let response = self
            .send(self.producer.coordinator(), version, request)
            .await?;

        if response.error_code == 0 && response.producer_id >= 0 {
            self.producer
                .take_epoch(response.producer_id, response.producer_epoch);
        } else if response.error_code != ErrorCode::InvalidTxnState.code() {
            self.producer.take_error(response.error_code);
        }
        Some(())
    }

    fn some_epoch(&mut self) -> i16 {
        self.producer.epoch.saturating_add(self.slip()).max(0)
    }
}
