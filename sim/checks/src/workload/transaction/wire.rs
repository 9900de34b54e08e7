//! Batches that a client builds itself, so that it decides when they are sent, and how often.

use milena_batch::{BatchBuilder, Compression};
use milena_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Sequence};
use milena_wire::messages::produce_request::{
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use milena_wire::{Records, Str};

use super::{AGAIN, Actor};
use crate::observation::OfTransaction;
use crate::plan::PlanPartition;
use crate::workload::leader;

/// A producer as its batches name it.
#[derive(Clone)]
pub(crate) struct Sender {
    /// `None` for a producer that is only idempotent.
    pub(crate) transactional_id: Option<Str>,
    pub(crate) id: i64,
    pub(crate) epoch: i16,
    /// Whether it uses version 2 of transactions (KIP-890).
    pub(crate) raises_epoch: bool,
}

/// A batch of one record.
pub(crate) struct Batch {
    record: u64,
    tp: PlanPartition,
    version: i16,
    request: ProduceRequest,
}

impl Sender {
    /// Reports a new record, and builds its batch.
    pub(crate) fn batch(
        &self,
        actor: &Actor,
        transaction: u64,
        tp: PlanPartition,
        sequence: i32,
    ) -> Batch {
        let (record, content) = actor.record(transaction, tp, None);
        let mut batch = BatchBuilder::new(Compression::None)
            .producer(
                ProducerId(self.id),
                ProducerEpoch(self.epoch),
                Sequence(sequence),
            )
            .transactional(self.transactional_id.is_some());

        batch.append(
            actor.runtime.clock.wall(),
            content.key.as_deref(),
            content.value.as_deref(),
            &content.headers,
        );

        let records = Some(Records::from(batch.build(Offset::ZERO)));
        let partition_data = vec![PartitionProduceData {
            index: tp.index().get(),
            records,
            ..Default::default()
        }];

        let request = ProduceRequest {
            transactional_id: self.transactional_id.clone(),
            acks: -1,
            topic_data: vec![TopicProduceData {
                name: Str::from(&tp.topic()),
                partition_data,
                ..Default::default()
            }],
            ..Default::default()
        };

        Batch {
            record,
            tp,
            version: if self.raises_epoch { 12 } else { 11 },
            request,
        }
    }
}

impl Batch {
    /// Sends it once. `None` without an answer.
    pub(crate) async fn send(&self, actor: &Actor) -> Option<ErrorCode> {
        // without time, the leader appends the batch and does not wait for its followers
        let request = ProduceRequest {
            timeout_ms: if actor.one_in(6) { 0 } else { 1_000 },
            ..self.request.clone()
        };

        let connection = leader(&actor.context, &actor.client, self.tp).await?;
        let reply = connection.call_at(self.version, &request).await.ok()?;
        let answer = reply.responses.first()?.partition_responses.first()?;
        if answer.error_code == 0 {
            actor.report(OfTransaction::Appended(
                self.record,
                Offset(answer.base_offset),
            ));
        }

        ErrorCode::from_wire(answer.error_code)
    }

    /// Sends it until it is acknowledged, as all earlier batches of its producer are. `None` if it
    /// is refused, or producers must stop.
    pub(crate) async fn deliver(&self, actor: &Actor) -> Option<()> {
        // a replaced leader lacks what its successor has acknowledged
        let may_be_old = || actor.context.cluster.excuses.now().has_had_two_leaders();
        while !actor.is_over() {
            match self.send(actor).await {
                Some(ErrorCode::None) => return Some(()),
                Some(ErrorCode::RequestTimedOut) => {
                    actor.did("sent a batch again that had timed out")
                }
                Some(ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId)
                    if !may_be_old() =>
                {
                    actor.report(OfTransaction::OutOfSequence(self.record));
                    break;
                }
                Some(code) if !code.is_retriable() => break,
                _ => {}
            }

            actor.runtime.sleep(AGAIN).await;
        }

        None
    }
}
