//! What a leader does with the batch of an idempotent producer (KIP-98), and what it acknowledges.
//! The oracle `log-state` checks that the log's knowledge of producers is that of its history.

use std::collections::BTreeMap;

use milena_batch::BatchHeader;
use milena_broker::PartitionStep;
use milena_log::producers::ProducerEntry;
use milena_types::{ErrorCode, Offset, ProducerId, Sequence, TopicIdPartition};
use milena_wire::messages::produce_request::ProduceRequest;

use super::ledger::Ledger;
use super::partition::Partition;
use super::{Verdicts, log_rule, rule};
use crate::observation::{Call, Reply};
use crate::oracle::cause::logs::{SentBatch, batches};
use crate::oracle::{Audit, Rule};

pub(crate) const CAUSE_SEQUENCE: Rule = rule(
    "cause-sequence",
    &["D9", "I1"],
    "A leader takes the next batch of a producer, answers a retry with its first offset, and refuses \
     any other sequence or an old epoch",
);
pub(crate) const LEDGER: Rule = log_rule(
    "ledger",
    &["L8"],
    "A batch that is acknowledged with acks=all is committed at the offset in the answer",
);

/// The first version of Produce in which each transaction has an epoch of its own (KIP-890).
const EPOCH_PER_TRANSACTION_SINCE: i16 = 12;

/// What Kafka does with a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Due {
    Append,
    /// It may refuse the batch too, if an earlier one is still to come.
    AppendUnlessItOvertakes,
    Retry(Offset),
    Refuse,
}

#[derive(Default)]
pub(super) struct Writes {
    /// The batch that each replica is checking, by its machine.
    open: BTreeMap<(usize, TopicIdPartition), (BatchHeader, Due)>,
    /// The lowest version of Produce in which each producer has sent a part of a transaction.
    versions: BTreeMap<ProducerId, i16>,
}

impl Writes {
    pub(super) fn asked(&mut self, call: &Call) -> Option<()> {
        let request = call.request::<ProduceRequest>()?;
        for SentBatch { header, .. } in batches(&request) {
            if header.attributes.is_transactional() {
                let lowest = self.versions.entry(header.producer_id).or_insert(i16::MAX);
                *lowest = call.version.min(*lowest);
            }
        }
        Some(())
    }

    pub(super) fn audit(
        &mut self,
        ledger: &Ledger,
        audit: &Audit,
        verdicts: &mut Verdicts,
    ) -> Option<()> {
        let (id, step) = audit.of::<TopicIdPartition, PartitionStep>()?;
        let replica = (audit.node.index(), *id);

        match step {
            PartitionStep::Produces { header, known } => {
                let version = self.versions.get(&header.producer_id).copied();
                let is_transactional = header.attributes.is_transactional();
                let begins_at_zero =
                    is_transactional && version >= Some(EPOCH_PER_TRANSACTION_SINCE);
                let due = match due(header, known.as_ref(), begins_at_zero) {
                    // A batch of a transaction may still wait for its verification.
                    Due::Append if version.is_some() && !is_transactional => {
                        Due::AppendUnlessItOvertakes
                    }
                    due => due,
                };
                self.open.insert(replica, (*header, due));
            }
            // The node has ended in the middle of an append.
            PartitionStep::Opens(..) => _ = self.open.remove(&replica),
            PartitionStep::Answers(answer) => {
                let (header, due) = self.open.remove(&replica)?;

                // A copy of a log may have other records from another cluster's producer with this id.
                let may_differ = ledger.ignores_logs && matches!(due, Due::Retry(_));
                if !(may_differ && *answer == Err(ErrorCode::OutOfOrderSequenceNumber)) {
                    check_answer(&header, due, *answer, verdicts);
                }
            }
            _ => {}
        }
        Some(())
    }
}

fn due(header: &BatchHeader, known: Option<&ProducerEntry>, begins_at_zero: bool) -> Due {
    let is_first = header.base_sequence == Sequence(0);
    let Some(known) = known else {
        // A log takes any sequence from a producer that it does not know (KIP-360).
        return match (is_first, begins_at_zero) {
            (true, _) => Due::Append,
            (false, true) => Due::Refuse,
            (false, false) => Due::AppendUnlessItOvertakes,
        };
    };

    let has_epoch = header.producer_epoch == known.epoch();
    let sequences = (header.base_sequence, header.last_sequence());
    let mut earlier = known.batches().filter(|_| has_epoch);
    if let Some(same) = earlier.find(|one| (one.first_sequence, one.last_sequence) == sequences) {
        return Due::Retry(same.first_offset);
    }

    let is_next = match known.batches().last().filter(|_| has_epoch) {
        Some(last) => header.base_sequence == last.last_sequence.plus(1),
        None => is_first && header.producer_epoch >= known.epoch(),
    };
    if is_next { Due::Append } else { Due::Refuse }
}

fn check_answer(
    header: &BatchHeader,
    due: Due,
    answer: Result<Offset, ErrorCode>,
    verdicts: &mut Verdicts,
) {
    let is_right = match (due, answer) {
        (Due::Retry(first), Ok(offset)) => offset == first,
        (Due::Refuse, Ok(_)) => false,
        (Due::Append | Due::Retry(_), Err(ErrorCode::OutOfOrderSequenceNumber)) => false,
        // The model of transactions judges the epochs of their batches.
        (Due::Append | Due::Retry(_), Err(ErrorCode::InvalidProducerEpoch)) => {
            header.attributes.is_transactional()
        }
        _ => true,
    };

    verdicts.require(&CAUSE_SEQUENCE, is_right, || {
        format!(
            "the batch with sequence {} of producer {}, epoch {}, gets {answer:?} instead of {due:?}",
            header.base_sequence, header.producer_id, header.producer_epoch
        )
    });
}

/// Checks the acknowledgements of the broker on `machine`.
pub(super) fn check_reply(
    ledger: &Ledger,
    machine: usize,
    reply: &Reply,
    verdicts: &mut Verdicts,
) -> Option<()> {
    let request = reply.call.request::<ProduceRequest>()?;
    let response = reply.response::<ProduceRequest>()?;

    // If a request names a partition twice, the last entry counts.
    let all = batches(&request).into_iter().filter(|_| request.acks == -1);
    for (log, sent) in BTreeMap::from_iter(all.map(|batch| (batch.log.clone(), batch))) {
        let named = (log.topic.as_str(), log.topic_id);
        if let Some(answer) = sent.answer_in(&response).filter(|one| one.error_code == 0)
            && let Some((partition, _)) =
                ledger.asked_of(machine, reply.call.at, named, log.partition)
        {
            check_acknowledged(
                partition,
                &sent.header,
                Offset(answer.base_offset),
                verdicts,
            );
        }
    }
    Some(())
}

fn check_acknowledged(
    partition: &Partition,
    sent: &BatchHeader,
    offset: Offset,
    verdicts: &mut Verdicts,
) {
    let identity = |header: &BatchHeader| {
        let producer = (header.producer_id, header.producer_epoch);
        (producer, header.base_sequence, header.last_offset_delta)
    };
    let stored = partition.header(offset);
    let is_there = stored
        .is_some_and(|stored| stored.base_offset == offset && identity(stored) == identity(sent));

    verdicts.require(&LEDGER, is_there, || {
        let name = &partition.name;
        format!("a batch is acknowledged at {name}@{offset}, where it is not committed")
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::model::story::{Log, broken, in_transaction, plain};

    #[test]
    fn the_first_batch_of_a_transaction_with_its_own_epoch_is_not_overtaken() {
        let log = Log::of([in_transaction(7, "a")]);
        let second = BatchHeader {
            base_sequence: Sequence(1),
            ..log.partition().batches[0].header
        };
        let fires = |begins_at_zero| {
            let due = due(&second, None, begins_at_zero);
            broken(|verdicts| check_answer(&second, due, Ok(Offset::ZERO), verdicts))
        };

        assert!(fires(false).is_empty());
        assert_eq!(fires(true), ["cause-sequence"]);
    }

    #[test]
    fn only_a_committed_batch_is_acknowledged() {
        let log = Log::of([plain("a"), in_transaction(7, "b")]);
        let partition = log.partition();
        let sent = &partition.batches[1].header;
        let fires = |offset| broken(|all| check_acknowledged(partition, sent, Offset(offset), all));

        assert!(fires(1).is_empty());
        assert_eq!(fires(0), ["ledger"]);
        assert_eq!(fires(2), ["ledger"]);
    }
}
