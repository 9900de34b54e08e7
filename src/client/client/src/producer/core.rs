//! The producer as a pure state machine: batches, order, sequences, retries, and the result of each
//! record. It does no I/O and reads no clock; the shell passes events and the time.
//!
//! The rules follow the Java client (KIP-98, KIP-360) and are stricter in two points:
//!
//! 1. The batches of a partition are sent and retried in order. With idempotence, only the first
//!    unresolved batch is ever retried. Without it, `max_in_flight` 1 keeps the order. The first
//!    batch under a producer id and epoch is sent alone: a leader that does not know them accepts
//!    any sequence, so it would accept the second batch although the first is missing. (Java relies
//!    on both failing with their shared connection.)
//! 2. A batch that may have been appended is retried with the same sequences or not at all.
//! 3. `DUPLICATE_SEQUENCE_NUMBER` is success. `OUT_OF_ORDER_SEQUENCE_NUMBER` is retried if an
//!    earlier batch is unresolved. For the first unresolved batch it means a gap. Then, once all
//!    other batches of the partition are resolved, the producer raises its epoch and restarts the
//!    sequences at 0. A batch that was certainly not appended is sent again under the new epoch.
//!    One that may have been appended fails. (Java sends it again and may write it twice.)
//! 4. A batch that is too large for the broker is split, and its halves keep its sequences.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_probe::{always, buggify, sometimes};
use milena_types::{
    ErrorCode, Instant, NodeId, ProducerEpoch, ProducerId, TopicName, TopicPartition,
};

use super::batch::{Batch, Payload, Stamp};
use super::partition::{Identity, Partition};
use crate::{Acks, ClientError, ProduceError, ProducerConfig};

/// A successful result for a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Acknowledged {
    /// The offset; -1 if unknown (`acks=0`, or a duplicate whose offset the broker no longer
    /// knows).
    pub offset: i64,
    /// The append time; -1 if the record keeps its own timestamp.
    pub append_time: i64,
}

/// The result of a record.
pub type Completion<T> = (T, Result<Acknowledged, ProduceError>);

/// A request to send.
#[derive(Debug)]
pub struct Outgoing {
    /// Identifies the request in `answered` and `lost`.
    pub request: u64,
    /// The receiving broker.
    pub node: NodeId,
    /// Its batches.
    pub batches: Vec<OutgoingBatch>,
}

/// A batch to send.
#[derive(Clone, Debug)]
pub struct OutgoingBatch {
    /// Its partition.
    pub partition: TopicPartition,
    /// Its producer id, epoch and base sequence.
    pub stamp: Option<Stamp>,
    /// Its records.
    pub records: Arc<Vec<Payload>>,
}

/// A broker's answer for a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Answer {
    /// The error code.
    pub code: ErrorCode,
    /// The broker's message.
    pub message: Option<String>,
    /// The base offset of the batch.
    pub base_offset: i64,
    /// The append time.
    pub append_time: i64,
}

/// The state of the producer id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum IdentityState {
    /// The producer is not idempotent.
    NotNeeded,
    /// It must be requested.
    Missing,
    /// It was requested.
    Requested,
    /// It is in use.
    Ready(Identity),
}

/// The state machine.
#[derive(Debug)]
pub struct Core<T> {
    config: ProducerConfig,
    partitions: BTreeMap<TopicPartition, Partition<T>>,
    requests: BTreeMap<u64, (NodeId, Vec<(TopicPartition, u64)>)>,
    identity: IdentityState,
    next_request: u64,
    next_record: u64,
    /// The last partition that was sent to. The next request starts after it, so that every
    /// partition gets its turn.
    cursor: Option<TopicPartition>,
    buffered: usize,
    flushing: usize,
    has_ended: bool,
    /// The records belong to a transaction, so only its coordinator may raise the epoch.
    is_transactional: bool,
    /// The error of the first record that failed.
    failure: Option<ProduceError>,
}

impl<T> Core<T> {
    /// Creates the state of a new producer.
    pub fn new(config: ProducerConfig) -> Core<T> {
        always!(
            !config.idempotent || config.acks == Acks::All,
            "idempotence needs acks=all"
        );
        always!(
            !config.idempotent || config.max_in_flight <= 5,
            "idempotence needs at most 5 in flight"
        );
        always!(config.max_in_flight > 0, "something must be in flight");

        let identity = if config.idempotent {
            IdentityState::Missing
        } else {
            IdentityState::NotNeeded
        };

        Core {
            config,
            partitions: BTreeMap::new(),
            requests: BTreeMap::new(),
            identity,
            next_request: 0,
            next_record: 0,
            cursor: None,
            buffered: 0,
            flushing: 0,
            has_ended: false,
            is_transactional: false,
            failure: None,
        }
    }

    /// Creates the state for the records of one transaction.
    pub fn transactional(config: ProducerConfig, identity: Identity) -> Core<T> {
        Core {
            identity: IdentityState::Ready(identity),
            is_transactional: true,
            ..Core::new(config)
        }
    }

    /// Whether all records so far were acknowledged. `None` while some are pending and none has
    /// failed.
    pub fn outcome(&self) -> Option<Result<(), ProduceError>> {
        self.failure
            .clone()
            .map(Err)
            .or_else(|| self.is_idle().then_some(Ok(())))
    }

    /// Fails the queued batches, and does not retry those in flight.
    pub fn abandon(&mut self) -> Vec<Completion<T>> {
        self.config.retries = 0;
        self.fail_queued(&ProduceError::Closed)
    }

    /// Whether a record of `bytes` fits into the buffer.
    pub fn has_room(&self, bytes: usize) -> bool {
        self.buffered == 0 || self.buffered + bytes <= self.config.buffer_bytes
    }

    /// Whether no batch is queued or in flight.
    pub fn is_idle(&self) -> bool {
        self.partitions.values().all(Partition::is_idle)
    }

    /// Ends the producer if it is idle. Check and end are one step, so that no record is accepted
    /// and then never sent.
    pub fn end_if_idle(&mut self) -> bool {
        self.has_ended = self.is_idle();
        self.has_ended
    }

    /// Whether the producer has ended and accepts no records.
    pub fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// The partitions with queued batches.
    pub fn waiting(&self) -> impl Iterator<Item = &TopicPartition> {
        self.partitions
            .iter()
            .filter(|(_, partition)| !partition.queue.is_empty())
            .map(|(at, _)| at)
    }

    /// Sends batches without waiting until they are full, until `flush_ends` was called as often.
    pub fn flush_begins(&mut self) {
        self.flushing += 1;
    }

    /// Ends a flush.
    pub fn flush_ends(&mut self) {
        always!(self.flushing > 0, "a flush ends once");
        self.flushing -= 1;
    }

    /// Adds a record to the queue.
    pub fn append(&mut self, at: TopicPartition, payload: Payload, token: T, now: Instant) {
        always!(
            !self.has_ended,
            "a producer that has ended accepts no records"
        );

        let size = payload.size_max();
        let number = self.next_record;
        self.next_record += 1;
        self.buffered += size;
        let partition = self.partitions.entry(at).or_default();

        // batches may end anywhere, because order and sequences do not depend on it
        let fits = |batch: &&mut Batch<T>| {
            batch.is_open()
                && batch.bytes + size <= self.config.batch_bytes
                && !buggify!("producer: a batch is closed early")
        };

        match partition.queue.back_mut().filter(fits) {
            Some(batch) => batch.push(payload, token),
            None => {
                let mut batch = Batch::new(number, now);
                batch.push(payload, token);
                partition.enqueue(batch);
            }
        }
    }

    /// Whether a producer id must be requested now. If so, marks it as requested.
    pub fn ask_identity(&mut self) -> bool {
        let wanted = self.identity == IdentityState::Missing && self.waiting().next().is_some();
        if wanted {
            self.identity = IdentityState::Requested;
        }
        wanted
    }

    /// The answer to that request; `None` if it must be repeated.
    pub fn identified(&mut self, identity: Option<(ProducerId, ProducerEpoch)>) {
        always!(
            self.identity == IdentityState::Requested,
            "the producer id was requested"
        );
        self.identity = identity.map_or(IdentityState::Missing, IdentityState::Ready);
    }

    /// The requests to send now. `leader` returns the leader of a partition, if known.
    pub fn drain(
        &mut self,
        now: Instant,
        leader: impl Fn(&TopicPartition) -> Option<NodeId>,
    ) -> Vec<Outgoing> {
        let mut order: Vec<TopicPartition> = self.waiting().cloned().collect();
        let start =
            order.partition_point(|at| self.cursor.as_ref().is_some_and(|cursor| at <= cursor));
        order.rotate_left(start);

        let mut by_node: BTreeMap<NodeId, (bool, Vec<TopicPartition>)> = BTreeMap::new();
        for at in order {
            if let (Some(node), Some(ready)) = (leader(&at), self.sendable(&at, now)) {
                let (any, all) = by_node.entry(node).or_default();
                *any |= ready;
                all.push(at);
            }
        }

        let mut outgoing = Vec::new();
        for (node, (ready, partitions)) in by_node {
            let in_flight = self.requests.values().filter(|(to, _)| *to == node).count();
            if ready && in_flight < self.config.max_in_flight {
                outgoing.push(self.send(node, partitions, now));
            }
        }

        outgoing
    }

    /// Whether `at` has a batch that may be sent. `Some(false)` means that it may still wait to be
    /// filled.
    fn sendable(&self, at: &TopicPartition, now: Instant) -> Option<bool> {
        let partition = &self.partitions[at];
        let found = partition.sendable(now, self.idempotence(), self.sends_one_at_a_time())?;
        let batch = &partition.queue[found];
        let full = partition.queue.len() > 1 || batch.bytes >= self.config.batch_bytes;
        let lingered = now >= batch.created.after(self.config.linger);
        let pressed = !self.has_room(1) || self.flushing > 0 || batch.attempts > 0;
        Some(full || lingered || pressed)
    }

    fn idempotence(&self) -> Option<Option<Identity>> {
        match self.identity {
            IdentityState::NotNeeded => None,
            IdentityState::Missing | IdentityState::Requested => Some(None),
            IdentityState::Ready(identity) => Some(Some(identity)),
        }
    }

    fn sends_one_at_a_time(&self) -> bool {
        self.config.max_in_flight == 1
    }

    fn send(&mut self, node: NodeId, partitions: Vec<TopicPartition>, now: Instant) -> Outgoing {
        let idempotence = self.idempotence();
        let ordered = self.sends_one_at_a_time();

        let mut batches = Vec::new();
        let mut in_flight = Vec::new();
        let mut bytes = 0;
        for at in partitions {
            let partition = self
                .partitions
                .get_mut(&at)
                .expect("the partition has a queued batch");
            let found = partition
                .sendable(now, idempotence, ordered)
                .expect("the batch is still sendable");
            if bytes > 0 && bytes + partition.queue[found].bytes > self.config.max_request_bytes {
                break;
            }

            let mut batch = partition.queue.remove(found).expect("the index is valid");
            if let (Some(Some(identity)), None) = (idempotence, batch.stamp) {
                partition.stamp(&mut batch, identity);
            }

            batch.attempts += 1;
            bytes += batch.bytes;
            in_flight.push((at.clone(), batch.number));
            let stamp = batch.stamp;
            let records = batch.records.clone();
            batches.push(OutgoingBatch {
                partition: at.clone(),
                stamp,
                records,
            });

            let other = partition.in_flight.insert(batch.number, batch);
            always!(other.is_none(), "a batch is in flight once");
            self.cursor = Some(at);
        }

        always!(!batches.is_empty(), "a request has at least one batch");
        let request = self.next_request;
        self.next_request += 1;
        self.requests.insert(request, (node, in_flight));
        Outgoing {
            request,
            node,
            batches,
        }
    }

    /// A request was answered. Batches that the answer does not mention may or may not have been
    /// appended.
    pub fn answered(
        &mut self,
        request: u64,
        answers: &BTreeMap<TopicPartition, Answer>,
        now: Instant,
    ) -> Vec<Completion<T>> {
        let mut done = Vec::new();
        for (at, batch) in self.end_request(request) {
            match answers.get(&at) {
                Some(answer) => self.handle_answer(at, batch, answer, now, &mut done),
                None => {
                    let error = ProduceError::Disconnected(
                        "the response does not contain the partition".to_owned(),
                    );
                    self.retry_or_fail(at, batch, error, true, now, &mut done);
                }
            }
        }

        self.forget_idle();
        done
    }

    /// A request failed without an answer. `ambiguous`: it may have been appended.
    pub fn lost(
        &mut self,
        request: u64,
        error: &ProduceError,
        ambiguous: bool,
        now: Instant,
    ) -> Vec<Completion<T>> {
        let mut done = Vec::new();
        for (at, batch) in self.end_request(request) {
            self.retry_or_fail(at, batch, error.clone(), ambiguous, now, &mut done);
        }
        self.forget_idle();
        done
    }

    fn end_request(&mut self, request: u64) -> Vec<(TopicPartition, Batch<T>)> {
        let (_, in_flight) = self
            .requests
            .remove(&request)
            .expect("each request ends once");

        let mut ended = Vec::new();
        for (at, number) in in_flight {
            let partition = self
                .partitions
                .get_mut(&at)
                .expect("a partition with a batch in flight is kept");
            let batch = partition
                .in_flight
                .remove(&number)
                .expect("a batch is in flight until its request ends");
            ended.push((at, batch));
        }

        ended
    }

    fn handle_answer(
        &mut self,
        at: TopicPartition,
        mut batch: Batch<T>,
        answer: &Answer,
        now: Instant,
        done: &mut Vec<Completion<T>>,
    ) {
        let refused = |maybe_appended| ProduceError::Refused {
            code: answer.code,
            message: answer.message.clone(),
            maybe_appended,
        };

        match answer.code {
            ErrorCode::None | ErrorCode::DuplicateSequenceNumber => {
                let (base, append_time) = match answer.code {
                    ErrorCode::None => (answer.base_offset, answer.append_time),
                    _ => (-1, -1),
                };
                self.accept(at, batch, base, append_time, done);
            }
            ErrorCode::MessageTooLarge if batch.records.len() > 1 && !batch.is_expired() => {
                sometimes!("a batch is split because it is too large");
                batch.not_before = now;
                let partition = self
                    .partitions
                    .get_mut(&at)
                    .expect("the partition had a batch in flight");
                batch
                    .split()
                    .into_iter()
                    .for_each(|half| partition.enqueue(half));
            }
            ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId
                if batch.stamp.is_some() =>
            {
                self.out_of_order(at, batch, refused(true), now, done);
            }
            code if code.is_retriable() => {
                // A leader that loses its leadership while it waits for replicas answers with the
                // same code as for a rejection. Only these codes guarantee that nothing was
                // appended.
                let appended = !matches!(
                    code,
                    ErrorCode::NotEnoughReplicas
                        | ErrorCode::CorruptMessage
                        | ErrorCode::LeaderNotAvailable
                );
                let error = refused(batch.ambiguous || appended);
                batch.refusal = Some(code);
                self.retry_or_fail(at, batch, error, appended, now, done);
            }
            _ => {
                let error =
                    refused(batch.ambiguous || answer.code == ErrorCode::UnknownServerError);
                self.fail(at, batch, error, done);
            }
        }
    }

    fn accept(
        &mut self,
        at: TopicPartition,
        batch: Batch<T>,
        base: i64,
        append_time: i64,
        done: &mut Vec<Completion<T>>,
    ) {
        let partition = self
            .partitions
            .get_mut(&at)
            .expect("the partition had a batch in flight");
        partition.accepted(&batch);
        self.release(&batch);

        for (index, token) in batch.tokens.into_iter().enumerate() {
            let offset = if base < 0 { -1 } else { base + index as i64 };
            done.push((
                token,
                Ok(Acknowledged {
                    offset,
                    append_time,
                }),
            ));
        }

        self.close_gap(&at);
    }

    /// The broker reports missing sequences before `batch`.
    fn out_of_order(
        &mut self,
        at: TopicPartition,
        mut batch: Batch<T>,
        error: ProduceError,
        now: Instant,
        done: &mut Vec<Completion<T>>,
    ) {
        let again = now.after(self.wait(batch.attempts));
        let partition = self
            .partitions
            .get_mut(&at)
            .expect("the partition had a batch in flight");

        if partition
            .first_unresolved()
            .is_some_and(|first| first < batch.number)
        {
            // an earlier batch is still unresolved
            batch.not_before = again;
            if !batch.is_expired() {
                return partition.enqueue(batch);
            }
        }

        sometimes!("a broker lacks sequences that come before a batch");
        if batch.ambiguous || batch.is_expired() || self.is_transactional {
            return self.fail(at, batch, error, done);
        }

        partition.gap = true;
        batch.held = true;
        partition.enqueue(batch);
        self.close_gap(&at);
    }

    /// An attempt failed, but a retry may succeed.
    fn retry_or_fail(
        &mut self,
        at: TopicPartition,
        mut batch: Batch<T>,
        error: ProduceError,
        ambiguous: bool,
        now: Instant,
        done: &mut Vec<Completion<T>>,
    ) {
        batch.ambiguous |= ambiguous;
        let out_of_time = now >= batch.created.after(self.config.delivery_timeout);
        if batch.is_expired() || out_of_time || batch.attempts > self.config.retries {
            return self.fail(at, batch, error, done);
        }

        batch.not_before = now.after(self.wait(batch.attempts));
        let partition = self
            .partitions
            .get_mut(&at)
            .expect("the partition had a batch in flight");
        partition.enqueue(batch);
    }

    fn wait(&self, attempts: u32) -> Duration {
        exponential_backoff(
            self.config.retry_backoff,
            self.config.retry_backoff_max,
            attempts.saturating_sub(1),
        )
    }

    fn fail(
        &mut self,
        at: TopicPartition,
        batch: Batch<T>,
        error: ProduceError,
        done: &mut Vec<Completion<T>>,
    ) {
        let partition = self
            .partitions
            .get_mut(&at)
            .expect("a batch belongs to a partition");
        partition.gap |= batch.stamp.is_some();
        self.failure.get_or_insert_with(|| error.clone());
        self.release(&batch);
        done.extend(
            batch
                .tokens
                .into_iter()
                .map(|token| (token, Err(error.clone()))),
        );
        self.close_gap(&at);
    }

    fn release(&mut self, batch: &Batch<T>) {
        let bytes: usize = batch.records.iter().map(Payload::size_max).sum();
        always!(bytes <= self.buffered, "only buffered bytes are released");
        self.buffered -= bytes;
    }

    /// When `at` has a gap and no unresolved batch, raises the epoch.
    fn close_gap(&mut self, at: &TopicPartition) {
        if self.is_transactional {
            // the gap stays: the transaction can only be aborted
            return;
        }

        let partition = self
            .partitions
            .get_mut(at)
            .expect("the partition had a batch");

        if partition.resolve() == Some(true) {
            sometimes!("an idempotent producer raises its epoch");
            if let IdentityState::Ready((id, epoch)) = self.identity
                && partition.uses((id, epoch))
            {
                self.identity = match epoch.get().checked_add(1) {
                    Some(next) if next < i16::MAX => {
                        IdentityState::Ready((id, ProducerEpoch(next)))
                    }
                    _ => IdentityState::Missing,
                };
            }

            partition.reset_sequences();
        }
    }

    /// Drops idle partitions, except for an idempotent producer, which needs their sequences.
    fn forget_idle(&mut self) {
        if self.identity == IdentityState::NotNeeded {
            self.partitions.retain(|_, partition| !partition.is_idle());
        }
    }

    /// Fails all batches that are older than the delivery timeout. Batches in flight stay tracked
    /// until their request ends. In a transaction, one failure also fails everything that is
    /// queued.
    pub fn expire(&mut self, now: Instant) -> Vec<Completion<T>> {
        let timeout = self.config.delivery_timeout;
        let due = |batch: &Batch<T>| now >= batch.created.after(timeout);

        let mut done = Vec::new();
        let mut failed = Vec::new();
        for (at, partition) in &mut self.partitions {
            for batch in partition.in_flight.values_mut().filter(|batch| due(batch)) {
                let error = ProduceError::TimedOut {
                    maybe_appended: true,
                    refusal: batch.refusal,
                };
                self.failure.get_or_insert_with(|| error.clone());
                done.extend(
                    batch
                        .tokens
                        .drain(..)
                        .map(|token| (token, Err(error.clone()))),
                );
            }

            while let Some(at_queue) = partition.queue.iter().position(due) {
                let batch = partition
                    .queue
                    .remove(at_queue)
                    .expect("the index is valid");
                failed.push((at.clone(), batch));
            }
        }

        for (at, batch) in failed {
            let error = ProduceError::TimedOut {
                maybe_appended: batch.ambiguous,
                refusal: batch.refusal,
            };
            self.fail(at, batch, error, &mut done);
        }

        if self.is_transactional && self.failure.is_some() {
            done.extend(self.abandon());
        }

        self.forget_idle();
        done
    }

    /// Fails all queued batches with `error`, because the producer cannot continue.
    pub fn fail_queued(&mut self, error: &ProduceError) -> Vec<Completion<T>> {
        let mut done = Vec::new();
        let queued: Vec<_> = self
            .partitions
            .iter_mut()
            .flat_map(|(at, partition)| partition.queue.drain(..).map(|batch| (at.clone(), batch)))
            .collect();
        for (at, batch) in queued {
            self.fail(at, batch, error.clone(), &mut done);
        }
        done
    }

    /// Fails the queued batches of `topic`, which the user may not send.
    pub fn deny_queued(&mut self, topic: &TopicName, denial: &ClientError) -> Vec<Completion<T>> {
        let mut done = Vec::new();
        let queued: Vec<_> = self
            .partitions
            .iter_mut()
            .filter(|(at, _)| at.topic == *topic)
            .flat_map(|(at, partition)| partition.queue.drain(..).map(|batch| (at.clone(), batch)))
            .collect();

        for (at, batch) in queued {
            let error = denial.to_refusal(batch.ambiguous);
            self.fail(at, batch, error, &mut done);
        }

        done
    }

    /// Fails the queued batches of a partition that does not exist.
    pub fn refuse_missing(&mut self, at: &TopicPartition, message: &str) -> Vec<Completion<T>> {
        let Some(partition) = self.partitions.get_mut(at) else {
            return Vec::new();
        };
        let queued = std::mem::take(&mut partition.queue);

        let mut done = Vec::new();
        for batch in queued {
            let error = ProduceError::Refused {
                code: ErrorCode::UnknownTopicOrPartition,
                message: Some(message.to_owned()),
                maybe_appended: batch.ambiguous,
            };
            self.fail(at.clone(), batch, error, &mut done);
        }
        done
    }

    /// When time alone gives `drain` or `expire` something to do.
    pub fn next_deadline(&self, now: Instant) -> Option<Instant> {
        let timeout = self.config.delivery_timeout;
        let mut first: Option<Instant> = None;
        let mut at =
            |instant: Instant| first = Some(first.map_or(instant, |first| first.min(instant)));
        for partition in self.partitions.values() {
            let in_flight = partition
                .in_flight
                .values()
                .filter(|batch| !batch.is_expired());
            in_flight.for_each(|batch| at(batch.created.after(timeout)));

            for batch in &partition.queue {
                at(batch.created.after(timeout));
                let sent = batch
                    .not_before
                    .max(batch.created.after(self.config.linger));
                if sent > now {
                    at(sent);
                }

                if batch.not_before > now {
                    at(batch.not_before);
                }
            }
        }

        first
    }
}

#[cfg(test)]
#[path = "core_test.rs"]
mod tests;
