//! The steps of a producer, with or without transactions, in both versions of their protocol.

use std::collections::BTreeMap;

use milena_types::ErrorCode;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use milena_wire::{Request, Str};

use super::{Actor, IDS, Partition, Target};
use crate::workload::requests::{Sender, init_producer};

/// What a client knows about itself as a producer.
#[derive(Default)]
pub(super) struct Producer {
    sender: Sender,
    /// Whether it has an epoch, and has not been told that it is fenced.
    is_ready: bool,
    sequences: BTreeMap<Partition, i32>,
}

impl Producer {
    fn take_epoch(&mut self, id: i64, epoch: i16) {
        if (id, epoch) != (self.sender.id, self.sender.epoch) {
            self.sequences.clear();
        }
        self.sender.id = id;
        self.sender.epoch = epoch;
        self.is_ready = true;
    }

    fn take_error(&mut self, code: i16) {
        let error = ErrorCode::from_wire(code);
        if error.is_some_and(|error| error.is_error() && !error.is_retriable()) {
            self.is_ready = false;
        }
    }
}

impl Actor {
    pub(super) async fn step_of_producer(&mut self) -> Option<()> {
        // A producer that was refused may go on all the same.
        if (!self.producer.is_ready && !self.one_in(3)) || self.one_in(25) {
            return self.init_producer().await;
        }
        if self.producer.sender.transactional_id.is_none() {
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
        let mut request = init_producer(None, self.timeout_ms());
        if self.one_in(3) {
            request.producer_id = self.producer.sender.id;
            request.producer_epoch = self.producer.sender.epoch;
        } else {
            let id = self.pick(&[IDS[0], IDS[0], IDS[1], IDS[1], ""]);
            self.producer.sender.transactional_id = (!id.is_empty()).then(|| Str::from(id));
            self.producer.sender.raises_epoch = self.one_in(2);
        }

        request
            .transactional_id
            .clone_from(&self.producer.sender.transactional_id);
        let response = self.ask_coordinator(request).await?;

        self.producer.is_ready = false;
        if response.error_code == 0 {
            self.producer
                .take_epoch(response.producer_id, response.producer_epoch);
        }
        Some(())
    }

    /// Starts a new producer with the transactional `id`. `None` unless that succeeds.
    pub(super) async fn take_over(&mut self, id: &'static str) -> Option<()> {
        let request = init_producer(Some(id.into()), self.scale_ms);
        let response = self
            .send(Target::Transaction(id.into()), 4, request)
            .await?;
        (response.error_code == 0).then_some(())
    }

    async fn write_as_producer(&mut self) -> Option<()> {
        let partition = self.partition().await?;
        let id = self.producer.sender.transactional_id.clone();
        if id.is_some() && !self.producer.sender.raises_epoch && !self.one_in(8) {
            let request = self.some_sender().add_partition(&partition);
            self.ask_coordinator(request).await?;
        }

        let next = self
            .producer
            .sequences
            .get(&partition)
            .map_or(0, |next| *next);
        let sequence = (next + i32::from(self.slip())).max(0);
        let batch = self.some_sender().batch(sequence);

        let version = self.producer.sender.version::<ProduceRequest>();
        let records = self.pick(&[1, 1, 2]);
        let code = self.write(&partition, version, id, batch, records).await?;
        self.producer.take_error(code);
        if code == 0 {
            self.producer
                .sequences
                .insert(partition, next.max(sequence + records));
        }
        Some(())
    }

    /// Commits an offset, as the member that this client is, or without naming one.
    async fn commit_in_transaction(&mut self) -> Option<()> {
        let partition = self.partition().await?;
        let group_id = self.group_id();
        if !self.producer.sender.raises_epoch && !self.one_in(8) {
            let request = self.some_sender().add_offsets(group_id.clone());
            self.ask_coordinator(request).await?;
        }

        let member = self.committer(group_id.clone());
        let request = self
            .some_sender()
            .commit_offset(member, partition, self.new_offset());
        let version = self.producer.sender.version::<TxnOffsetCommitRequest>();
        self.send(Target::Group(group_id), version, request)
            .await
            .map(drop)
    }

    async fn end_transaction(&mut self) -> Option<()> {
        let request = self.some_sender().end(!self.one_in(3));
        let response = self.ask_coordinator(request).await?;

        if response.error_code == 0 && response.producer_id >= 0 {
            self.producer
                .take_epoch(response.producer_id, response.producer_epoch);
        } else if response.error_code != ErrorCode::InvalidTxnState.code() {
            self.producer.take_error(response.error_code);
        }
        Some(())
    }

    /// Its producer, now and then with a wrong epoch.
    fn some_sender(&mut self) -> Sender {
        let mut sender = self.producer.sender.clone();
        sender.epoch = sender.epoch.saturating_add(self.slip()).max(0);
        sender
    }

    /// Asks the coordinator of its transactional id, or any broker if it has none.
    async fn ask_coordinator<R>(&mut self, request: R) -> Option<R::Response>
    where
        R: Request + Clone + Send + Sync + 'static,
    {
        let id = self.producer.sender.transactional_id.clone();
        let target = id.map_or(Target::AnyBroker, Target::Transaction);
        self.send(target, self.producer.sender.version::<R>(), request)
            .await
    }
}
