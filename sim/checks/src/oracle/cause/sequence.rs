//! A leader refuses a batch because of its sequence or epoch only with a cause (D9): the batch
//! before it may be missing, it is too old to be known as a retry, its producer has gone on to a
//! later epoch, or the log may have lost the producer's state.

use std::collections::BTreeMap;

use milena_log::producers::BATCHES_RETAINED;
use milena_mirror_rules::cut_over::PRODUCER_ID_RANGE;
use milena_types::{ErrorCode, ProducerEpoch, ProducerId};
use milena_wire::messages::produce_request::ProduceRequest;

use super::logs::{LogName, Removals, SentBatch, batches};
use super::{Subject, errors_about, has_transactional_id, without_cause};
use crate::observation::{Observation, Reply};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "cause-sequence",
    promise: "A batch is out of sequence only if one before it or its producer's state may be \
              missing",
    guarantees: &["D9", "I1"],
    observes: &["Asked", "Answered"],
    holds: WITHIN_PROMISES,
};

/// The first version of Produce in which each transaction has an epoch of its own.
const EPOCH_PER_TRANSACTION_SINCE: i16 = 12;

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(SequenceCause {
        removals: Removals::new(plan),
        sent: BTreeMap::new(),
        epochs: BTreeMap::new(),
    })
}

/// The batches of one epoch of a producer in one partition, by their first and last sequence, with
/// the number of the first reply that acknowledged each.
type Sent = BTreeMap<(i32, i32), Option<u64>>;

struct SequenceCause {
    removals: Removals,
    sent: BTreeMap<(ProducerId, ProducerEpoch, LogName), Sent>,
    /// The highest epoch that each producer has used.
    epochs: BTreeMap<ProducerId, ProducerEpoch>,
}

impl Oracle for SequenceCause {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Asked(call) => {
                self.removals.note(call);
                let request = call.request::<ProduceRequest>().unwrap_or_default();
                for batch in idempotent_batches(&request) {
                    let epoch = batch.header.producer_epoch;
                    let highest = self.epochs.entry(batch.header.producer_id).or_insert(epoch);
                    *highest = epoch.max(*highest);
                    self.sent_with(&batch).entry(sequences(&batch)).or_default();
                }
                Ok(())
            }
            Observation::Answered(reply) => self.check(reply),
            _ => Ok(()),
        }
    }
}

impl SequenceCause {
    fn sent_with(&mut self, batch: &SentBatch) -> &mut Sent {
        let header = &batch.header;
        let key = (header.producer_id, header.producer_epoch, batch.log.clone());
        self.sent.entry(key).or_default()
    }

    fn check(&mut self, reply: &Reply) -> Result<(), String> {
        let Some(response) = reply.response::<ProduceRequest>() else {
            return Ok(());
        };

        let request = reply.call.request::<ProduceRequest>().unwrap_or_default();
        for batch in idempotent_batches(&request) {
            let got = batch.answer_in(&response).map(|answer| answer.error_code);
            if got == Some(0) && request.acks == -1 {
                let acknowledged = self.sent_with(&batch).entry(sequences(&batch)).or_default();
                acknowledged.get_or_insert(reply.number);
            }

            let mut errors = errors_about(reply, Subject::Sequence);
            if let Some(code) = errors.find(|code| got == Some(code.code()))
                && let Some(although) = self.contradiction(reply, &batch, code)
            {
                return Err(without_cause(reply, code, &although));
            }
        }
        Ok(())
    }

    /// What shows that `batch` must not get `code`, if anything does.
    fn contradiction(
        &mut self,
        reply: &Reply,
        batch: &SentBatch,
        code: ErrorCode,
    ) -> Option<String> {
        let topic = batch.log.topic_in(reply.metadata.as_ref()?)?;
        let partition = batch.log.partition;
        if reply.call.has_deposed_leader || self.removals.may_be_truncated(topic, partition) {
            return None;
        }

        // A replica that was filled after records were deleted knows only the later batches.
        let may_lack_state = self.removals.highest_start(topic, partition) > 0;
        let (id, epoch) = (batch.header.producer_id, batch.header.producer_epoch);
        let (first, last) = sequences(batch);

        // A producer from the source of a mirror may have the same id.
        if code == ErrorCode::OutOfOrderSequenceNumber
            && reply.metadata.as_ref()?.supports_mirrors()
            && id.get() < PRODUCER_ID_RANGE
        {
            return None;
        }

        let (has_cause, fact) = match code {
            ErrorCode::InvalidProducerEpoch => {
                let has_gone_on = self.epochs.get(&id).is_some_and(|highest| *highest > epoch);
                (has_gone_on, "is of its latest epoch")
            }
            _ => {
                // The cleaner keeps only the last batch of each producer, as in Kafka. A state that
                // is rebuilt from such a log does not know the retry of an earlier one.
                let may_lack_earlier = may_lack_state || self.removals.may_be_compacted(topic);
                let sent = self.sent_with(batch);
                let asked = reply.call.number;
                let must_start_at_zero = has_transactional_id(&reply.call)
                    && reply.call.version >= EPOCH_PER_TRANSACTION_SINCE;
                let has_cause = may_be_out_of_order(
                    sent,
                    (first, last),
                    asked,
                    may_lack_earlier,
                    must_start_at_zero,
                );
                (has_cause, "is the next one, or a retry of a recent one")
            }
        };
        (!has_cause).then(|| {
            format!(
                "the batch with sequence {first} of producer {id}, epoch {epoch}, to \
                 {}-{partition} {fact}",
                topic.name
            )
        })
    }
}

/// Whether the batch with these sequences may not fit when call `asked` arrives.
fn may_be_out_of_order(
    sent: &Sent,
    (first, last): (i32, i32),
    asked: u64,
    may_lack_state: bool,
    must_start_at_zero: bool,
) -> bool {
    let is_known = |acknowledged: &Option<u64>| acknowledged.is_some_and(|number| number < asked);
    let follows_known = sent
        .iter()
        .any(|((_, end), acknowledged)| distance(*end, first) == 1 && is_known(acknowledged));
    if first > 0 && !follows_known {
        return true;
    }

    let is_reused = sent
        .keys()
        .any(|(start, end)| *start == first && *end != last);
    let is_later = |start: i32| (1..i32::MAX / 2).contains(&distance(first, start));
    let later = sent.keys().filter(|(start, _)| is_later(*start)).count();
    if is_reused || later >= BATCHES_RETAINED {
        return true;
    }

    // A log that does not know a producer takes any batch as its first (KIP-360), so a later one
    // may have overtaken this one. That does not hold for the transactions of KIP-890.
    let is_producer_known = first > 0 || sent.get(&(first, last)).is_some_and(is_known);
    let may_be_overtaken = !is_producer_known && !must_start_at_zero;
    later > 0 && (may_lack_state || may_be_overtaken)
}

/// How far `to` is after `from`. The highest sequence is followed by 0.
fn distance(from: i32, to: i32) -> i32 {
    to.wrapping_sub(from) & i32::MAX
}

fn idempotent_batches(request: &ProduceRequest) -> impl Iterator<Item = SentBatch> + use<> {
    let all = batches(request).into_iter();
    all.filter(|batch| batch.header.producer_id.is_idempotent())
}

/// The first and the last sequence.
fn sequences(batch: &SentBatch) -> (i32, i32) {
    let header = &batch.header;
    (header.base_sequence.get(), header.last_sequence().get())
}

#[cfg(test)]
mod tests {
    use ErrorCode::{InvalidProducerEpoch, OutOfOrderSequenceNumber, UnknownProducerId};

    use super::*;
    use crate::oracle::cause::history::*;

    const FIRES: [&str; 1] = ["cause-sequence"];

    fn written(count: i32) -> Wire {
        (0..count).fold(Wire::default(), |wire, sequence| wire.produce(sequence, OK))
    }

    #[test]
    fn the_next_batch_and_a_recent_retry_are_in_sequence() {
        let refused = |sequence| {
            written(6)
                .produce(sequence, OutOfOrderSequenceNumber)
                .fires()
        };
        assert_eq!(refused(6), ["cause-sequence"]);
        assert_eq!(refused(1), FIRES);
        assert!(refused(7).is_empty(), "one is missing");
        assert!(refused(0).is_empty(), "five have followed it");
    }

    #[test]
    fn a_compacted_log_knows_only_the_last_batch_for_sure() {
        let refused = |sequence| {
            written(3)
                .compact()
                .produce(sequence, OutOfOrderSequenceNumber)
                .fires()
        };
        assert!(refused(1).is_empty());
        assert_eq!(refused(2), FIRES);
        assert_eq!(refused(3), FIRES);
    }

    #[test]
    fn a_producer_stays_known_with_its_epoch() {
        assert_eq!(written(1).produce(1, InvalidProducerEpoch).fires(), FIRES);

        let deleted = written(1).delete_records(1);
        assert_eq!(
            deleted.produce(1, UnknownProducerId).fires(),
            [crate::oracle::cause::unknown::RULE.id]
        );
    }

    #[test]
    fn the_first_batch_of_a_transaction_with_its_own_epoch_is_not_overtaken() {
        let overtaken = |version| {
            Wire::default()
                .write_at(version, 1, OK)
                .write_at(version, 0, OutOfOrderSequenceNumber)
                .fires()
        };
        assert!(overtaken(11).is_empty());
        assert_eq!(overtaken(12), FIRES);
    }
}
