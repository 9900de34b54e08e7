//! A transactional producer is refused only with a cause (D9):
//!
//! | it is told | only if |
//! | --- | --- |
//! | that it is fenced | another request may have raised its epoch, or its transaction may have timed out |
//! | that it cannot commit, or abort | no transaction has begun, or the opposite may have been decided |
//! | that a write is not in its transaction | it has not added the partition, or the transaction may have ended |
//! | that its id is unknown | the id may have expired |
//!
//! A request without a reply may take effect at any later time, so it counts as a cause.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::ErrorCode;
use milena_wire::messages::describe_transactions_request::DescribeTransactionsRequest;
use milena_wire::{ApiKey, Str};

use super::transaction_steps::{Action, Producer, Step};
use super::{Subject, errors_about, without_cause};
use crate::observation::{Observation, Reply};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "cause-transaction",
    promise: "A producer is fenced only by a successor or a timeout, and told that a transaction \
              is not committed only if it is not",
    guarantees: &["D9", "X10"],
    observes: &["Asked", "Answered"],
    holds: WITHIN_PROMISES,
};

/// The default of `transactional.id.expiration.ms`.
const EXPIRATION: Duration = Duration::from_secs(7 * 24 * 3_600);
/// Coordinators keep times in whole milliseconds, so a deadline may be this much too early.
const ROUNDING: Duration = Duration::from_millis(2);

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    let expirations = plan
        .knobs
        .iter()
        .filter_map(|knobs| knobs.get("transactional.id.expiration.ms").ok());
    let conditions = Conditions {
        expiration: expirations
            .map(Duration::from_millis)
            .fold(EXPIRATION, Duration::min),
        has_wrong_clocks: plan
            .faults
            .iter()
            .any(|fault| fault.kind.starts_with("clock-")),
        may_have_version_1: false,
    };
    Box::new(TransactionCause {
        conditions,
        steps: BTreeMap::new(),
        unanswered: BTreeMap::new(),
    })
}

struct TransactionCause {
    conditions: Conditions,
    /// The steps of each transactional id, in the order of their calls.
    steps: BTreeMap<Str, Vec<Step>>,
    /// The transactional id and the place among its steps, by the number of the call.
    unanswered: BTreeMap<u64, (Str, usize)>,
}

/// What coordinators work with.
struct Conditions {
    /// The shortest time after which one of them removes an unused id.
    expiration: Duration,
    /// With a clock that jumps or drifts, any deadline may have passed.
    has_wrong_clocks: bool,
    /// Whether `transaction.version` may have been lowered.
    may_have_version_1: bool,
}

impl Oracle for TransactionCause {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Asked(call) => {
                self.conditions.may_have_version_1 |= call.api == ApiKey::UpdateFeatures;
                if let Some((id, step)) = Step::of(call) {
                    let steps = self.steps.entry(id.clone()).or_default();
                    self.unanswered.insert(call.number, (id, steps.len()));
                    steps.push(step);
                }
                Ok(())
            }
            Observation::Answered(reply) if reply.call.api == ApiKey::DescribeTransactions => {
                self.check_description(reply)
            }
            Observation::Answered(reply) => self.check_step(reply),
            _ => Ok(()),
        }
    }
}

impl TransactionCause {
    fn check_step(&mut self, reply: &Reply) -> Result<(), String> {
        let Some((id, place)) = self.unanswered.remove(&reply.call.number) else {
            return Ok(());
        };
        let steps = self.steps.get_mut(&id).expect("its call was noted");
        steps[place].answer(reply);

        // a deposed coordinator knows nothing of what its successor has decided
        if reply.call.has_deposed_leader {
            return Ok(());
        }

        let history = History {
            conditions: &self.conditions,
            steps,
            now: reply.at,
        };
        let refused = &steps[place];
        for code in errors_about(reply, Subject::Transaction) {
            if let Some(fact) = history.contradiction(refused, code) {
                let Producer { id: number, epoch } = refused.producer;
                let although =
                    format!("{fact} (transactional id {id:?}, producer {number}, epoch {epoch})");
                return Err(without_cause(reply, code, &although));
            }
        }
        Ok(())
    }

    /// An id that a producer has initialized is found, until it expires.
    fn check_description(&self, reply: &Reply) -> Result<(), String> {
        let Some(response) = reply.response::<DescribeTransactionsRequest>() else {
            return Ok(());
        };

        let code = ErrorCode::TransactionalIdNotFound;
        for state in &response.transaction_states {
            let Some(steps) = self.steps.get(&state.transactional_id) else {
                continue;
            };
            let history = History {
                conditions: &self.conditions,
                steps,
                now: reply.at,
            };

            let known = steps
                .iter()
                .filter(|step| step.is_over_before(reply.call.number))
                .filter_map(|step| step.granted)
                .next_back();
            if state.error_code == code.code()
                && !reply.call.has_deposed_leader
                && known.is_some_and(|producer| !history.may_have_expired(producer.id))
            {
                let although = format!("{:?} is in use", state.transactional_id);
                return Err(without_cause(reply, code, &although));
            }
        }
        Ok(())
    }
}

/// Everything that was asked about one transactional id until now.
struct History<'a> {
    conditions: &'a Conditions,
    steps: &'a [Step],
    now: Duration,
}

impl History<'_> {
    /// What shows that `refused` must not get `code`, if anything does.
    fn contradiction(&self, refused: &Step, code: ErrorCode) -> Option<&'static str> {
        if refused.producer.id < 0 {
            return Some("a producer that starts takes the id over from any other");
        }

        match (code, refused.commits()) {
            (ErrorCode::InvalidProducerIdMapping, _) => {
                let has_cause = self.may_have_expired(refused.producer.id);
                (!has_cause).then_some("the id is in use and cannot have expired")
            }
            (ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch, _) => {
                let has_cause = self.may_be_fenced(refused);
                (!has_cause).then_some("it has no successor, and no transaction has timed out")
            }
            (_, Some(true)) => {
                let has_cause = self.may_lack_transaction(refused);
                (!has_cause).then_some("its transaction had begun, and nobody aborted it")
            }
            (_, Some(false)) => {
                let has_cause = self.may_lack_transaction(refused);
                (!has_cause).then_some("nobody has committed its transaction")
            }
            (_, None) => {
                let has_cause = self.may_be_outside(refused) || self.may_be_fenced(refused);
                (!has_cause).then_some("it belongs to a transaction that is open")
            }
        }
    }

    fn of_producer(&self, producer: Producer) -> impl DoubleEndedIterator<Item = &Step> {
        self.steps
            .iter()
            .filter(move |step| step.producer == producer)
    }

    /// Whether the epoch of `refused` may have been raised by something else than its own request.
    fn may_be_fenced(&self, refused: &Step) -> bool {
        let producer = refused.producer;

        // After its last epoch, a producer goes on with a new id.
        let new_id = self
            .of_producer(producer)
            .find_map(|step| step.granted.filter(|granted| granted.id != producer.id));
        let has_gone_on = |step: &Step| {
            Some(step.producer) == new_id
                || (step.producer.id == producer.id && step.producer.epoch > producer.epoch)
        };

        self.steps.iter().any(has_gone_on)
            || self.may_have_raised_epoch(refused)
            || self.may_have_successor(producer)
            || self.may_have_timed_out(producer)
            || self.may_have_expired(producer.id)
    }

    /// Whether the producer itself has asked for the next epoch. A request that is sent again does
    /// not count: it must get the answer of the first one (KIP-360, KIP-890).
    fn may_have_raised_epoch(&self, refused: &Step) -> bool {
        let own = || self.of_producer(refused.producer);

        // With `transaction.version` 1, an InitProducerId that has to abort a transaction fences
        // its own sender. Kafka 4.3 says so to the retry; a request that waits for the abort learns
        // it itself. An AddPartitionsToTxn that came late may have opened that transaction.
        let init_may_fence = self.conditions.may_have_version_1 && own().any(Step::adds);

        own().any(|step| match step.action {
            Action::Init(_) => step.action != refused.action || init_may_fence,
            Action::End { raises_epoch, .. } => raises_epoch && step.action != refused.action,
            Action::Add(_) | Action::Write(_) => false,
        })
    }

    /// Whether another producer may have started after `producer` got its epoch.
    fn may_have_successor(&self, producer: Producer) -> bool {
        let Some(grant) = self
            .steps
            .iter()
            .rfind(|step| step.granted == Some(producer))
        else {
            // nobody gave out this epoch
            return true;
        };

        let is_not_later =
            |other: Producer| other.id == producer.id && other.epoch <= producer.epoch;
        self.steps.iter().any(|step| {
            step.producer.id < 0
                && !step.is_over_before(grant.asked)
                && !step.granted.is_some_and(is_not_later)
        })
    }

    /// Whether a transaction of `producer` may have been open for as long as its timeout.
    fn may_have_timed_out(&self, producer: Producer) -> bool {
        let Some(first) = self.of_producer(producer).find(|step| step.adds()) else {
            return false;
        };

        // with version 1 an epoch has many transactions
        let last_end = self
            .of_producer(producer)
            .rfind(|step| step.has_succeeded && step.commits().is_some());
        let earliest_begin = last_end.map_or(first.at, |end| end.at.max(first.at));

        self.steps.iter().any(|step| match step.action {
            Action::Init(timeout) => self.may_have_passed(earliest_begin + timeout),
            _ => false,
        })
    }

    /// Whether the transactional id may have been unused for too long while it had this producer
    /// id. An epoch is written down after the first request that may have asked for it, and so is
    /// the first transaction in it.
    fn may_have_expired(&self, id: i64) -> bool {
        let used = self.steps.iter().filter_map(|step| {
            if step.producer.id < 0 && step.granted.is_some_and(|granted| granted.id == id) {
                Some(step.at)
            } else if step.producer.id == id && step.adds() && step.has_succeeded {
                let first = self.of_producer(step.producer).find(|step| step.adds());
                first.map(|first| first.at)
            } else {
                None
            }
        });
        self.may_have_passed(used.max().unwrap_or_default() + self.conditions.expiration)
    }

    fn may_have_passed(&self, deadline: Duration) -> bool {
        self.conditions.has_wrong_clocks || self.now + ROUNDING >= deadline
    }

    /// Whether the EndTxn `refused` may have found no transaction, or the opposite decision. A
    /// coordinator that aborts raises the epoch, so that is no cause here.
    fn may_lack_transaction(&self, refused: &Step) -> bool {
        let own = || self.of_producer(refused.producer);
        let begun = own()
            .rfind(|step| step.adds() && step.has_succeeded && step.is_over_before(refused.asked));
        let Some(begun) = begun else {
            // With version 2, a producer may abort although nothing has begun.
            let needs_none = refused.commits() == Some(false)
                && matches!(
                    refused.action,
                    Action::End {
                        raises_epoch: true,
                        ..
                    }
                )
                && !self.conditions.may_have_version_1;
            return !needs_none || own().any(|step| step.commits() == Some(true));
        };

        let opposite = refused.commits().map(|commits| !commits);
        own().any(|step| step.commits() == opposite && !step.is_over_before(begun.asked))
    }

    /// Whether the write `refused` may lie outside of a transaction. With version 1 the marker of
    /// any earlier transaction in its epoch may come late, and end the verification of the write.
    fn may_be_outside(&self, refused: &Step) -> bool {
        let own = || self.of_producer(refused.producer);
        if own().any(|step| step.commits().is_some()) {
            return true;
        }

        let Action::Write(targets) = &refused.action else {
            return false;
        };
        let is_added = |target| {
            own().any(|step| {
                matches!(&step.action, Action::Add(added) if added.contains(target))
                    && step.has_succeeded
                    && step.is_over_before(refused.asked)
            })
        };
        !targets.iter().all(is_added)
    }
}

#[cfg(test)]
mod tests {
    use ErrorCode::{InvalidProducerIdMapping, InvalidTxnState, ProducerFenced};

    use super::*;
    use crate::oracle::cause::history::*;

    const FIRES: [&str; 1] = ["cause-transaction"];

    /// A producer with epoch 0 and an open transaction.
    fn begun() -> Wire {
        Wire::default().init(0).add(0, OK)
    }

    #[test]
    fn a_producer_is_fenced_only_by_a_successor_or_a_timeout() {
        let then_fenced = |wire: Wire| wire.end(V2, 0, true, ProducerFenced).fires();
        assert_eq!(then_fenced(begun()), ["cause-transaction"]);
        assert!(then_fenced(begun().init(1)).is_empty());
        assert!(then_fenced(begun().wait(TIMEOUT)).is_empty());

        let after_a_predecessor = Wire::default().init(0).init(1).add(1, ProducerFenced);
        assert_eq!(after_a_predecessor.fires(), FIRES);
    }

    #[test]
    fn a_producer_fences_itself_only_with_version_1_and_a_transaction() {
        let then_fenced = |wire: Wire| wire.init_again(0, ProducerFenced).fires();
        assert_eq!(then_fenced(begun()), FIRES);
        assert_eq!(
            then_fenced(Wire::default().init(0).change_features()),
            FIRES
        );
        assert!(then_fenced(begun().change_features()).is_empty());
    }

    #[test]
    fn a_commit_that_is_sent_again_is_not_refused() {
        for version in [V1, V2] {
            let committed = || begun().end(version, 0, true, OK);
            for code in [InvalidTxnState, ProducerFenced] {
                assert_eq!(committed().end(version, 0, true, code).fires(), FIRES);
            }
            let aborted_too = committed().end(version, 0, false, InvalidTxnState);
            assert!(aborted_too.fires().is_empty());
        }
    }

    #[test]
    fn an_abort_needs_a_transaction_only_in_version_1() {
        let refused = |version| {
            Wire::default()
                .init(0)
                .end(version, 0, false, InvalidTxnState)
                .fires()
        };
        assert!(refused(V1).is_empty());
        assert_eq!(refused(V2), FIRES);
    }

    #[test]
    fn an_earlier_abort_does_not_explain_a_refused_commit() {
        let aborted = || begun().end(V1, 0, false, OK);
        let then_refused = |wire: Wire| wire.end(V1, 0, true, InvalidTxnState).fires();
        assert!(then_refused(aborted()).is_empty());
        assert_eq!(then_refused(aborted().add(0, OK)), FIRES);
    }

    #[test]
    fn a_write_is_refused_only_outside_of_a_transaction() {
        let then_refused = |wire: Wire| wire.write(InvalidTxnState).fires();
        assert_eq!(then_refused(begun()), FIRES);
        assert!(then_refused(Wire::default().init(0)).is_empty());
        assert!(then_refused(begun().end(V1, 0, false, OK)).is_empty());
    }

    #[test]
    fn an_id_is_unknown_only_after_it_has_expired() {
        let then_unknown = |wire: Wire| wire.add(0, InvalidProducerIdMapping).fires();
        assert_eq!(then_unknown(begun()), FIRES);
        assert!(then_unknown(begun().wait(EXPIRATION)).is_empty());
    }
}
