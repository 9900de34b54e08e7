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
use super::partition::{Identity, IdentityState, Partition};
use crate::{Acks, ClientError, ProduceError, ProducerConfig};

/// An offset or an append time that the broker has not reported.
pub const UNKNOWN: i64 = -1;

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

/// A request that has not ended.
#[derive(Debug)]
struct InFlight {
    node: NodeId,
    /// The partition and the number of each of its batches.
    batches: Vec<(TopicPartition, u64)>,
}

/// The partitions with a batch that may be sent to a broker.
#[derive(Default)]
struct Sendable {
    partitions: Vec<TopicPartition>,
    /// Whether one of the batches should not wait any longer. The others are then sent with it.
    is_due: bool,
}

/// The state machine.
#[derive(Debug)]
pub struct Core<T> {
    config: ProducerConfig,
    partitions: BTreeMap<TopicPartition, Partition<T>>,
    requests: BTreeMap<u64, InFlight>,
    identity: IdentityState,
    next_request: u64,
    next_record: u64,
    /// The last partition that was sent to. The next request starts after it, so that every
    /// partition gets its turn.
    cursor: Option<TopicPartition>,
    /// The bytes of all records that are queued or in flight.
    buffered: usize,
    /// The number of flushes in progress.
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
        match &self.failure {
            Some(error) => Some(Err(error.clone())),
            None if self.is_idle() => Some(Ok(())),
            None => None,
        }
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
            .map(|(topic_partition, _)| topic_partition)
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
    pub fn append(
        &mut self,
        topic_partition: TopicPartition,
        payload: Payload,
        token: T,
        now: Instant,
    ) {
        always!(
            !self.has_ended,
            "a producer that has ended accepts no records"
        );

        let size = payload.size_max();
        let number = self.next_record;
        self.next_record += 1;
        self.buffered += size;
        let partition = self.partitions.entry(topic_partition).or_default();

        // Batches may end anywhere, because order and sequences do not depend on it.
        if let Some(batch) = partition.queue.back_mut()
            && batch.is_open()
            && batch.bytes + size <= self.config.batch_bytes
            && !buggify!("producer: a batch is closed early")
        {
            batch.push(payload, token);
        } else {
            let mut batch = Batch::new(number, now);
            batch.push(payload, token);
            partition.enqueue(batch);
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
        if let Some(cursor) = &self.cursor {
            let start = order.partition_point(|partition| partition <= cursor);
            order.rotate_left(start);
        }

        let mut by_node: BTreeMap<NodeId, Sendable> = BTreeMap::new();
        for partition in order {
            if let Some(node) = leader(&partition)
                && let Some(batch) = self.sendable(&partition, now)
            {
                let sendable = by_node.entry(node).or_default();
                sendable.is_due |= self.is_due(&partition, batch, now);
                sendable.partitions.push(partition);
            }
        }

        let mut outgoing = Vec::new();
        for (node, sendable) in by_node {
            let in_flight = self
                .requests
                .values()
                .filter(|request| request.node == node)
                .count();
            if sendable.is_due && in_flight < self.config.max_in_flight {
                outgoing.push(self.send(node, sendable.partitions, now));
            }
        }

        outgoing
    }

    /// The batch of `topic_partition` that may be sent now.
    fn sendable(&self, topic_partition: &TopicPartition, now: Instant) -> Option<&Batch<T>> {
        let partition = &self.partitions[topic_partition];
        let index = partition.sendable(now, self.identity, self.sends_one_at_a_time())?;
        Some(&partition.queue[index])
    }

    /// Whether `batch` of `partition` should not wait for more records.
    fn is_due(&self, partition: &TopicPartition, batch: &Batch<T>, now: Instant) -> bool {
        let is_full =
            self.partitions[partition].queue.len() > 1 || batch.bytes >= self.config.batch_bytes;
        let has_lingered = now >= batch.created.after(self.config.linger);
        let is_urgent = !self.has_room(1) || self.flushing > 0 || batch.attempts > 0;
        is_full || has_lingered || is_urgent
    }

    /// The partition of a batch that was just taken from its queue or its request.
    fn partition_mut(&mut self, partition: &TopicPartition) -> &mut Partition<T> {
        self.partitions
            .get_mut(partition)
            .expect("a partition with a batch is kept")
    }

    fn sends_one_at_a_time(&self) -> bool {
        self.config.max_in_flight == 1
    }

    /// Makes a request with one batch of each of `partitions`, as far as they fit.
    fn send(&mut self, node: NodeId, partitions: Vec<TopicPartition>, now: Instant) -> Outgoing {
        let one_at_a_time = self.sends_one_at_a_time();

        let mut batches = Vec::new();
        let mut in_flight = Vec::new();
        let mut bytes = 0;
        for topic_partition in partitions {
            let partition = self
                .partitions
                .get_mut(&topic_partition)
                .expect("the partition has a queued batch");
            let index = partition
                .sendable(now, self.identity, one_at_a_time)
                .expect("the batch is still sendable");

            // The first batch always fits.
            if bytes > 0 && bytes + partition.queue[index].bytes > self.config.max_request_bytes {
                break;
            }

            let mut batch = partition.queue.remove(index).expect("the index is valid");
            if let IdentityState::Ready(identity) = self.identity
                && batch.stamp.is_none()
            {
                partition.stamp(&mut batch, identity);
            }

            batch.attempts += 1;
            bytes += batch.bytes;
            in_flight.push((topic_partition.clone(), batch.number));
            batches.push(OutgoingBatch {
                partition: topic_partition.clone(),
                stamp: batch.stamp,
                records: batch.records.clone(),
            });

            let other = partition.in_flight.insert(batch.number, batch);
            always!(other.is_none(), "a batch is in flight once");
            self.cursor = Some(topic_partition);
        }

        always!(!batches.is_empty(), "a request has at least one batch");
        let request = self.next_request;
        self.next_request += 1;
        self.requests.insert(
            request,
            InFlight {
                node,
                batches: in_flight,
            },
        );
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
        for (partition, mut batch) in self.end_request(request) {
            match answers.get(&partition) {
                Some(answer) => self.handle_answer(partition, batch, answer, now, &mut done),
                None => {
                    let error = ProduceError::Disconnected(
                        "the response does not contain the partition".to_owned(),
                    );
                    // The broker got the request, so it may have appended the batch.
                    batch.ambiguous = true;
                    self.retry_or_fail(partition, batch, error, now, &mut done);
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
        for (partition, mut batch) in self.end_request(request) {
            batch.ambiguous |= ambiguous;
            self.retry_or_fail(partition, batch, error.clone(), now, &mut done);
        }
        self.forget_idle();
        done
    }

    fn end_request(&mut self, request: u64) -> Vec<(TopicPartition, Batch<T>)> {
        let request = self
            .requests
            .remove(&request)
            .expect("each request ends once");

        let mut ended = Vec::new();
        for (partition, number) in request.batches {
            let batch = self
                .partition_mut(&partition)
                .in_flight
                .remove(&number)
                .expect("a batch is in flight until its request ends");
            ended.push((partition, batch));
        }

        ended
    }

    fn handle_answer(
        &mut self,
        topic_partition: TopicPartition,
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
            ErrorCode::None => self.accept(
                topic_partition,
                batch,
                answer.base_offset,
                answer.append_time,
                done,
            ),
            // An earlier attempt was appended, but the broker no longer knows where and when.
            ErrorCode::DuplicateSequenceNumber => {
                self.accept(topic_partition, batch, UNKNOWN, UNKNOWN, done)
            }
            ErrorCode::MessageTooLarge if batch.records.len() > 1 && !batch.is_expired() => {
                sometimes!("a batch is split because it is too large");
                batch.not_before = now;
                let partition = self.partition_mut(&topic_partition);
                for half in batch.split() {
                    partition.enqueue(half);
                }
            }
            ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId
                if batch.stamp.is_some() =>
            {
                let maybe_appended = true;
                self.out_of_order(topic_partition, batch, refused(maybe_appended), now, done);
            }
            code if code.is_retriable() => {
                // A leader that loses its leadership while it waits for replicas answers with the
                // same code as for a rejection. Only these codes guarantee that nothing was
                // appended.
                let maybe_appended = !matches!(
                    code,
                    ErrorCode::NotEnoughReplicas
                        | ErrorCode::CorruptMessage
                        | ErrorCode::LeaderNotAvailable
                );
                batch.ambiguous |= maybe_appended;
                batch.refusal = Some(code);

                let error = refused(batch.ambiguous);
                self.retry_or_fail(topic_partition, batch, error, now, done);
            }
            _ => {
                let maybe_appended =
                    batch.ambiguous || answer.code == ErrorCode::UnknownServerError;
                self.fail(topic_partition, batch, refused(maybe_appended), done);
            }
        }
    }

    fn accept(
        &mut self,
        partition: TopicPartition,
        batch: Batch<T>,
        base: i64,
        append_time: i64,
        done: &mut Vec<Completion<T>>,
    ) {
        self.partition_mut(&partition).accepted(&batch);
        self.release(&batch);

        // A broker answers a duplicate with its largest timestamp, also if the records keep theirs.
        let timestamps = batch.records.iter().map(|record| record.timestamp.0);
        let is_own_time = batch.attempts > 1 && timestamps.max() == Some(append_time);
        let append_time = if is_own_time { UNKNOWN } else { append_time };

        for (index, token) in batch.tokens.into_iter().enumerate() {
            let offset = if base < 0 {
                UNKNOWN
            } else {
                base + index as i64
            };
            let acknowledged = Acknowledged {
                offset,
                append_time,
            };
            done.push((token, Ok(acknowledged)));
        }

        self.close_gap(&partition);
    }

    /// The broker reports missing sequences before `batch`.
    fn out_of_order(
        &mut self,
        topic_partition: TopicPartition,
        mut batch: Batch<T>,
        error: ProduceError,
        now: Instant,
        done: &mut Vec<Completion<T>>,
    ) {
        let retry_at = now.after(self.backoff(batch.attempts));
        let is_transactional = self.is_transactional;
        let partition = self.partition_mut(&topic_partition);

        // While an earlier batch is unresolved, its retry may still fill the gap.
        let follows_unresolved = partition
            .first_unresolved()
            .is_some_and(|first| first < batch.number);
        if follows_unresolved && !batch.is_expired() {
            batch.not_before = retry_at;
            return partition.enqueue(batch);
        }

        sometimes!("a broker lacks sequences that come before a batch");
        if batch.ambiguous || batch.is_expired() || is_transactional {
            return self.fail(topic_partition, batch, error, done);
        }

        // The batch was certainly not appended, so it can wait for new sequences under the next
        // epoch.
        partition.gap = true;
        batch.held = true;
        partition.enqueue(batch);
        self.close_gap(&topic_partition);
    }

    /// An attempt failed, but a retry may succeed.
    fn retry_or_fail(
        &mut self,
        partition: TopicPartition,
        mut batch: Batch<T>,
        error: ProduceError,
        now: Instant,
        done: &mut Vec<Completion<T>>,
    ) {
        let out_of_time = now >= batch.created.after(self.config.delivery_timeout);
        if batch.is_expired() || out_of_time || batch.attempts > self.config.retries {
            return self.fail(partition, batch, error, done);
        }

        batch.not_before = now.after(self.backoff(batch.attempts));
        self.partition_mut(&partition).enqueue(batch);
    }

    fn backoff(&self, attempts: u32) -> Duration {
        exponential_backoff(
            self.config.retry_backoff,
            self.config.retry_backoff_max,
            attempts.saturating_sub(1),
        )
    }

    fn fail(
        &mut self,
        partition: TopicPartition,
        batch: Batch<T>,
        error: ProduceError,
        done: &mut Vec<Completion<T>>,
    ) {
        // The sequences of the batch are used up, although the broker may lack them.
        self.partition_mut(&partition).gap |= batch.stamp.is_some();
        self.failure.get_or_insert_with(|| error.clone());
        self.release(&batch);

        for token in batch.tokens {
            done.push((token, Err(error.clone())));
        }

        self.close_gap(&partition);
    }

    /// Frees the buffer space of `batch`.
    fn release(&mut self, batch: &Batch<T>) {
        let bytes: usize = batch.records.iter().map(Payload::size_max).sum();
        always!(bytes <= self.buffered, "only buffered bytes are released");
        self.buffered -= bytes;
    }

    /// Closes the gap of a partition, once all its batches with sequences are resolved. If the
    /// broker lacks sequences, that takes a new epoch.
    fn close_gap(&mut self, topic_partition: &TopicPartition) {
        if self.is_transactional {
            // The gap stays, so the transaction can only be aborted.
            return;
        }

        let partition = self
            .partitions
            .get_mut(topic_partition)
            .expect("the partition had a batch");

        if !partition.is_gap_decided() {
            return;
        }
        if !partition.broker_lacks_sequences() {
            partition.gap = false;
            return;
        }

        sometimes!("an idempotent producer raises its epoch");

        // Another partition may have raised the epoch already. When the epochs run out, the
        // producer asks for a new id.
        if let IdentityState::Ready((id, epoch)) = self.identity
            && partition.uses((id, epoch))
        {
            self.identity = match epoch.get().checked_add(1) {
                Some(next) if next < i16::MAX => IdentityState::Ready((id, ProducerEpoch(next))),
                _ => IdentityState::Missing,
            };
        }

        partition.reset_sequences();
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
        for (topic_partition, partition) in &mut self.partitions {
            for batch in partition.in_flight.values_mut().filter(|batch| due(batch)) {
                let error = ProduceError::TimedOut {
                    maybe_appended: true,
                    refusal: batch.refusal,
                };
                self.failure.get_or_insert_with(|| error.clone());
                for token in batch.tokens.drain(..) {
                    done.push((token, Err(error.clone())));
                }
            }

            while let Some(index) = partition.queue.iter().position(due) {
                let batch = partition.queue.remove(index).expect("the index is valid");
                failed.push((topic_partition.clone(), batch));
            }
        }

        for (topic_partition, batch) in failed {
            let error = ProduceError::TimedOut {
                maybe_appended: batch.ambiguous,
                refusal: batch.refusal,
            };
            self.fail(topic_partition, batch, error, &mut done);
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
        for (partition, batch) in self.take_queued(|_| true) {
            self.fail(partition, batch, error.clone(), &mut done);
        }
        done
    }

    /// Fails the queued batches of `topic`, which the user may not send.
    pub fn deny_queued(&mut self, topic: &TopicName, denial: &ClientError) -> Vec<Completion<T>> {
        let mut done = Vec::new();
        for (partition, batch) in self.take_queued(|partition| partition.topic == *topic) {
            let error = denial.to_refusal(batch.ambiguous);
            self.fail(partition, batch, error, &mut done);
        }

        done
    }

    /// Empties the queues of the selected partitions.
    fn take_queued(
        &mut self,
        is_selected: impl Fn(&TopicPartition) -> bool,
    ) -> Vec<(TopicPartition, Batch<T>)> {
        let mut queued = Vec::new();
        for (topic_partition, partition) in &mut self.partitions {
            if is_selected(topic_partition) {
                queued.extend(
                    partition
                        .queue
                        .drain(..)
                        .map(|batch| (topic_partition.clone(), batch)),
                );
            }
        }
        queued
    }

    /// Fails the queued batches of a partition that does not exist.
    pub fn refuse_missing(
        &mut self,
        topic_partition: &TopicPartition,
        message: &str,
    ) -> Vec<Completion<T>> {
        let Some(partition) = self.partitions.get_mut(topic_partition) else {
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
            self.fail(topic_partition.clone(), batch, error, &mut done);
        }
        done
    }

    /// When time alone gives `drain` or `expire` something to do.
    pub fn next_deadline(&self, now: Instant) -> Option<Instant> {
        let timeout = self.config.delivery_timeout;
        let mut earliest: Option<Instant> = None;
        let mut consider = |deadline: Instant| {
            if earliest.is_none_or(|earliest| deadline < earliest) {
                earliest = Some(deadline);
            }
        };

        for partition in self.partitions.values() {
            for batch in partition.in_flight.values() {
                if !batch.is_expired() {
                    consider(batch.created.after(timeout));
                }
            }

            for batch in &partition.queue {
                consider(batch.created.after(timeout));

                let linger_end = batch.created.after(self.config.linger);
                let due = batch.not_before.max(linger_end);
                if due > now {
                    consider(due);
                }

                // A retry does not linger, so the end of its backoff counts by itself.
                if batch.not_before > now {
                    consider(batch.not_before);
                }
            }
        }

        earliest
    }
}

#[cfg(test)]
#[path = "core_test.rs"]
mod tests;
