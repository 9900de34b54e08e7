//! The model of a transaction coordinator (D9, X10):
//!
//! - Each answer is the one that the last record of its transactional id calls for, and a success
//!   has its effect.
//! - Each record has a cause: a request that may change the id, the last marker, or a timeout.
//! - A transaction is aborted, and an id expires, neither before its time nor after the next check.
//!
//! On the wire, a write or an EndTxn is refused only after a coordinator has refused its producer or
//! ended its transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_broker::{Decision, Occasion};
use milena_machine::{Now, Outcome};
use milena_transaction::{Job, Record, Reply, Request, Settings, Transactions};
use milena_types::{Instant, Offset};
use milena_wire::Str;
use milena_wire::messages::transaction_log_value::TransactionLogValue;
use milena_wire::transaction_record::TransactionRecord;

use super::coordinators::{Model, Models};
use super::transaction_answers::*;
use crate::observation::Observation;
use crate::oracle::cause::refused_producer;
use crate::oracle::state::replay::records_in;
use crate::oracle::state::written::Batches;
use crate::oracle::state::{AUDIT, Audit, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "cause-transaction",
    promise: "A transaction coordinator answers as Kafka does, ends a transaction only on request \
              or after its timeout, and keeps an id until it expires",
    guarantees: &["D9", "X10"],
    observes: &[AUDIT, "Answered"],
    holds: WITHIN_PROMISES,
};

pub(in crate::oracle) type TransactionDecision =
    Decision<Request, Outcome<Record, u64, Reply, Job>>;

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(TransactionCause::default())
}

#[derive(Default)]
struct TransactionCause {
    models: Models<Coordinator>,
    /// Whether a coordinator has decided without a model.
    has_missed_decisions: bool,
}

impl Oracle for TransactionCause {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        let verdict = self.models.follow(audit);
        let is_decision = audit.of::<Transactions, TransactionDecision>().is_some();
        self.has_missed_decisions |= is_decision && verdict.is_none();
        verdict
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        if let Observation::Answered(reply) = seen
            && let Some(producer) = refused_producer(reply)
            && !self.has_missed_decisions
            && !(self.models.0.values()).any(|model| model.stopped.contains(&producer))
        {
            return Err(format!(
                "{reply}, although no coordinator has refused {producer:?} or ended its transaction"
            ));
        }
        Ok(())
    }
}

#[derive(Default)]
struct Coordinator {
    ids: BTreeMap<Str, Id>,
    /// The level of `transaction.version`.
    level: i16,
    /// The requests without a reply, by their tokens.
    open: BTreeMap<u64, Asked>,
    /// The producers that it has refused, or of which a transaction or an epoch has ended.
    stopped: BTreeSet<Producer>,
}

/// A transactional id.
struct Id {
    last: TransactionLogValue,
    /// When its transaction times out, or it expires.
    due: Option<Instant>,
    /// The decision for which markers are written, and the partitions that have theirs.
    markers: Option<(Offset, Partitions)>,
}

impl Model for Coordinator {
    type Core = Transactions;
    type Decision = TransactionDecision;
    type Problem = String;

    fn load(log: Option<&Batches>) -> Option<Coordinator> {
        let mut model = Coordinator::default();
        for record in log?.iter().flat_map(|batch| records_in(batch)) {
            let decoded = TransactionRecord::decode(&record.key?, record.value.as_ref());
            let TransactionRecord::TransactionLog(key, value) = decoded.ok()?;
            model.set(&key.transactional_id, value, None);
        }
        Some(model)
    }

    fn judge(&mut self, _: &Transactions, decision: &TransactionDecision) -> Result<(), String> {
        let settings: &Settings = decision.surroundings.downcast_ref().expect("it shows them");
        let now = decision.now;
        match &decision.occasion {
            Occasion::Activation => {
                self.level = settings.transaction_version;
                for id in self.ids.values_mut() {
                    id.due = due(&id.last, settings, now);
                }
            }
            Occasion::Request(token, request) => self.take_request(*token, request),
            Occasion::Deadline => {}
            Occasion::Rest => return self.check_nothing_is_overdue(settings, now.monotonic),
        }

        // Requests that have waited are decided between the records, so each id has several states.
        let mut states: BTreeMap<Str, Vec<Option<TransactionLogValue>>> = BTreeMap::new();
        for record in &decision.outcome.records {
            let TransactionRecord::TransactionLog(key, after) = &record.record;
            let id = &key.transactional_id;
            let before = self.last(id).cloned();
            if !self.has_cause(id, after.as_ref(), now.monotonic) {
                let [before, after] = [&before, after].map(|state| described(state.as_ref()));
                return Err(format!(
                    "{id} goes from {before} to {after} without a cause"
                ));
            }

            let next_due = after.as_ref().and_then(|after| due(after, settings, now));
            self.set(id, after.clone(), next_due);
            states.entry(id.clone()).or_default().push(before);
        }

        for job in &decision.outcome.jobs {
            if let Job::WriteMarkers {
                transactional_id,
                decision,
                ..
            } = job
                && let Some(id) = self.ids.get_mut(transactional_id)
            {
                id.markers = Some((*decision, Partitions::new()));
            }
        }

        for (token, reply) in &decision.outcome.replies {
            if let Some(asked) = self.open.remove(token) {
                let mut states = states.get(&asked.id).cloned().unwrap_or_default();
                states.push(self.last(&asked.id).cloned());
                self.check_reply(&asked, reply, &states)?;
            }
        }
        Ok(())
    }
}

impl Coordinator {
    fn last(&self, id: &Str) -> Option<&TransactionLogValue> {
        self.ids.get(id).map(|known| &known.last)
    }

    fn take_request(&mut self, token: u64, request: &Request) {
        match request {
            Request::TransactionVersion(level) => self.level = *level,
            Request::MarkersWritten {
                transactional_id,
                decision,
                partitions,
            } => {
                let id = self.ids.get_mut(transactional_id);
                if let Some((current, marked)) = id.and_then(|id| id.markers.as_mut())
                    && current == decision
                {
                    let written = partitions.iter();
                    marked.extend(written.map(|tp| (Str::from(&tp.topic), tp.partition.get())));
                }
            }
            _ => {
                let asked = Asked::of(request, self.level);
                self.open.extend(asked.map(|asked| (token, asked)));
            }
        }
    }

    /// Takes a record. A transaction that goes on keeps the time at which it is `due`.
    fn set(&mut self, id: &Str, after: Option<TransactionLogValue>, mut due: Option<Instant>) {
        let stays_open = after.as_ref().is_some_and(is_open);
        if let Some(before) = self.ids.remove(id) {
            if stays_open && is_open(&before.last) {
                due = before.due;
            } else if !stays_open && !is_decided(&before.last) {
                self.stopped.insert(producer_in(&before.last));
            }
        }

        if let Some(last) = after {
            let markers = None;
            self.ids.insert(id.clone(), Id { last, due, markers });
        }
    }

    /// Whether the record `after` may follow the last one of `id`.
    fn has_cause(&self, id: &Str, after: Option<&TransactionLogValue>, now: Instant) -> bool {
        let known = self.ids.get(id);
        let before = self.last(id);
        let is_asked = |answer: Answer, is_action: &dyn Fn(&Action) -> bool| {
            let mut open = self.open.values().filter(|asked| asked.id == *id);
            open.any(|asked| is_action(&asked.action) && asked.answer(before) == answer)
        };
        let init_gets = |answer| is_asked(answer, &|action| *action == Action::Init);
        let is_ended = |wanted: bool| {
            let ends = |action: &Action| matches!(action, Action::End { commits, .. } if *commits == wanted);
            is_asked(Answer::Yes, &ends)
        };
        let is_due = known.and_then(|id| id.due).is_some_and(|due| due <= now);

        let loses_partitions = (before.zip(after))
            .is_some_and(|(before, after)| !partitions_in(before).is_subset(&partitions_in(after)));

        let status = |record: &TransactionLogValue| record.transaction_status;
        match (before.map(status), after.map(status)) {
            (Some(PREPARE_COMMIT), Some(COMPLETE_COMMIT))
            | (Some(PREPARE_ABORT), Some(COMPLETE_ABORT)) => {
                let marked = known.and_then(|id| id.markers.clone()).unwrap_or_default();
                before.is_some_and(|before| partitions_in(before).is_subset(&marked.1))
            }
            (Some(PREPARE_COMMIT | PREPARE_ABORT), _) | (Some(ONGOING), None) => false,
            (Some(ONGOING), _) if loses_partitions => false,
            (_, None) => is_due,
            (_, Some(EMPTY)) => init_gets(Answer::Yes),
            (_, Some(ONGOING)) => {
                let goes_on = before.zip(after).filter(|(before, _)| is_open(before));
                let keeps_start = goes_on.is_none_or(|(before, after)| {
                    before.transaction_start_timestamp_ms == after.transaction_start_timestamp_ms
                });
                keeps_start && is_asked(Answer::Yes, &|action| matches!(action, Action::Add(_)))
            }
            (Some(ONGOING), Some(PREPARE_COMMIT | COMPLETE_COMMIT)) => is_ended(true),
            (Some(ONGOING), _) => is_ended(false) || init_gets(Answer::AbortsFirst) || is_due,

            // A producer that asks for its epoch again may bring another timeout.
            (same, other) if same == other && init_gets(Answer::Yes) => true,
            (_, other) => other == Some(COMPLETE_ABORT) && is_ended(false),
        }
    }

    /// Checks `reply` against the `states` that its id has had during the decision.
    fn check_reply(
        &mut self,
        asked: &Asked,
        reply: &Reply,
        states: &[Option<TransactionLogValue>],
    ) -> Result<(), String> {
        let Some(answer) = answer_in(reply) else {
            return Ok(());
        };
        if answer != Answer::Yes {
            self.stopped.insert(asked.producer);
        }

        let first = states[0].as_ref();
        if !states
            .iter()
            .any(|state| asked.answer(state.as_ref()) == answer)
        {
            let right = asked.answer(first);
            return Err(format!(
                "{asked} gets {answer} instead of {right}; the id is {}",
                described(first)
            ));
        }

        // Kafka cannot answer a repeated InitProducerId if the id had expired, or at level 0.
        let is_repeatable = first.is_some() && self.level > 0;
        let has_effect = |state| has_effect(asked, reply, state, is_repeatable);
        if answer == Answer::Yes && !states.iter().flatten().any(has_effect) {
            let last = described(self.last(&asked.id));
            return Err(format!(
                "{asked} succeeds without its effect; the id is {last}"
            ));
        }
        Ok(())
    }

    fn check_nothing_is_overdue(&self, settings: &Settings, now: Instant) -> Result<(), String> {
        for (name, id) in &self.ids {
            let (what, interval) = if is_open(&id.last) {
                ("its timeout", settings.timeout_check_interval)
            } else {
                ("it has expired", settings.expiration_check_interval)
            };

            // To fence the last epoch, the coordinator must first get a new producer id.
            let needs_new_id = is_open(&id.last) && id.last.producer_epoch == LAST_EPOCH;
            if let Some(due) = id
                .due
                .filter(|due| now > due.after(interval) && !needs_new_id)
            {
                return Err(format!(
                    "{name} is unchanged {:?} after {what}",
                    now.since(due)
                ));
            }
        }
        Ok(())
    }
}

/// Whether `state` shows that `asked` has succeeded with `reply`.
fn has_effect(
    asked: &Asked,
    reply: &Reply,
    state: &TransactionLogValue,
    is_repeatable: bool,
) -> bool {
    let status = state.transaction_status;
    match (&asked.action, reply) {
        (Action::Add(added), _) => is_open(state) && added.is_subset(&partitions_in(state)),
        (Action::End { commits: true, .. }, _) => {
            [PREPARE_COMMIT, COMPLETE_COMMIT].contains(&status)
        }
        (Action::End { .. }, _) => [PREPARE_ABORT, COMPLETE_ABORT].contains(&status),
        (_, Reply::InitProducerId(granted)) => {
            // If the reply is lost, the same request must succeed again.
            let can_repeat = !is_repeatable || asked.answer(Some(state)) == Answer::Yes;
            producer_in(state) == (granted.producer_id, granted.producer_epoch) && can_repeat
        }
        _ => true,
    }
}

fn is_open(record: &TransactionLogValue) -> bool {
    record.transaction_status == ONGOING
}

/// When the transaction of `record` times out or its id expires, for a coordinator that gets it `now`.
fn due(record: &TransactionLogValue, settings: &Settings, now: Now) -> Option<Instant> {
    let millis = |ms: i64| Duration::from_millis(ms.try_into().unwrap_or(0));
    let (since, span) = match record.transaction_status {
        PREPARE_COMMIT | PREPARE_ABORT => return None,
        ONGOING => (
            record.transaction_start_timestamp_ms,
            millis(record.transaction_timeout_ms.into()),
        ),
        _ => (
            record.transaction_last_update_timestamp_ms,
            settings.id_expiration,
        ),
    };

    let age = millis(now.wall.get() - since);
    Some(now.monotonic.after(span.saturating_sub(age)))
}

#[cfg(test)]
mod tests {
    use milena_types::{ErrorCode, LeaderEpoch, PartitionIndex, ProducerId};
    use milena_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
    use milena_wire::messages::end_txn_request::EndTxnRequest;
    use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;

    use super::*;
    use crate::oracle::cause::history::Wire;
    use crate::oracle::model::story::{SECOND, Story};

    /// Producer 7 has an open transaction with a timeout of one second.
    fn begun() -> Story<Coordinator> {
        let settings = Settings {
            max_timeout: SECOND,
            id_expiration: 5 * SECOND,
            timeout_check_interval: SECOND / 10,
            expiration_check_interval: SECOND / 10,
            allows_two_phase_commit: false,
            transaction_version: 2,
        };
        let core = Transactions::new(settings, LeaderEpoch(0));
        let mut story = Story::new(core, Transactions::activate, move || Box::new(settings));

        let init = Request::InitProducerId {
            version: 4,
            request: InitProducerIdRequest {
                transactional_id: Some("x".into()),
                transaction_timeout_ms: 1_000,
                ..Default::default()
            },
            new_producer_id: ProducerId(7),
        };
        let add = Request::AddOffsets {
            version: 3,
            request: AddOffsetsToTxnRequest {
                transactional_id: "x".into(),
                producer_id: 7,
                ..Default::default()
            },
            partition: PartitionIndex(0),
        };
        assert_eq!(story.ask(init).and(story.ask(add)), Ok(()));
        story
    }

    fn commit(producer_epoch: i16) -> Request {
        let request = EndTxnRequest {
            transactional_id: "x".into(),
            producer_id: 7,
            producer_epoch,
            committed: true,
            ..Default::default()
        };
        Request::EndTxn {
            version: 5,
            request,
        }
    }

    #[test]
    fn a_wrong_answer_is_reported() {
        for (epoch, code) in [(0, ErrorCode::ProducerFenced), (3, ErrorCode::None)] {
            assert_eq!(begun().ask(commit(epoch)), Ok(()));

            let verdict = begun().ask_and_falsify(commit(epoch), |outcome| {
                if let Reply::EndTxn(response) = &mut outcome.replies[0].1 {
                    response.error_code = code.code();
                }
            });
            assert!(verdict.unwrap_err().contains("instead of"));
        }
    }

    #[test]
    fn a_commit_that_is_acknowledged_and_not_written_is_reported() {
        let verdict = begun().ask_and_falsify(commit(0), |outcome| outcome.records.clear());
        assert!(verdict.unwrap_err().contains("without its effect"));
    }

    #[test]
    fn a_transaction_times_out_neither_early_nor_late() {
        assert_eq!(begun().pass(2 * SECOND, 2 * SECOND), Ok(()));
        let early = begun().pass(SECOND / 2, 2 * SECOND).unwrap_err();
        assert!(early.contains("without a cause"), "{early}");
        let late = begun().pass(2 * SECOND, SECOND / 2).unwrap_err();
        assert!(late.contains("after its timeout"), "{late}");
    }

    #[test]
    fn a_write_that_only_its_partition_refuses_is_reported() {
        let refused = Wire::default().produce(0, ErrorCode::InvalidTxnState);
        assert_eq!(refused.fires(), ["cause-transaction"]);
    }
}
