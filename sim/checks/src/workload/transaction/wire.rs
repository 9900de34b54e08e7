//! Batches that a client builds itself, so that it decides when they are sent, and how often.

use milena_types::{ErrorCode, Offset};
use milena_wire::messages::produce_request::ProduceRequest;

use super::{AGAIN, Actor};
use crate::observation::OfTransaction;
use crate::plan::PlanPartition;
use crate::workload::leader;
use crate::workload::requests::{Partition, Sender, produced};

/// A batch of one record.
pub(crate) struct Batch {
    record: u64,
    tp: PlanPartition,
    version: i16,
    request: ProduceRequest,
}

impl Batch {
    /// Reports a new record of `sender`, and builds its batch.
    pub(crate) fn new(
        actor: &Actor,
        sender: &Sender,
        transaction: u64,
        tp: PlanPartition,
        sequence: i32,
    ) -> Batch {
        let (record, content) = actor.record(transaction, tp, None);
        let mut batch = sender.batch(sequence);
        let now = actor.runtime.clock.wall();
        batch.append(now, content.key.as_deref(), content.value.as_deref(), &[]);

        let mut request = Partition::from(tp).produce(&[batch.build(Offset::ZERO)], 0);
        request
            .transactional_id
            .clone_from(&sender.transactional_id);
        Batch {
            record,
            tp,
            version: sender.version::<ProduceRequest>(),
            request,
        }
    }

    /// Sends it once. `None` without an answer.
    pub(crate) async fn send(&self, actor: &Actor) -> Option<ErrorCode> {
        // without time, the leader appends the batch and does not wait for its followers
        let request = ProduceRequest {
            timeout_ms: if actor.one_in(6) { 0 } else { 1_000 },
            ..self.request.clone()
        };

        let connection = leader(&actor.context, &actor.client, self.tp).await?;
        let answer = produced(connection.call_at(self.version, &request).await.ok()?)?;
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
