//! The model of one share partition at one leader (KIP-932), from its load on. The oracle
//! `share-state` checks that it loads what its coordinator has stored.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_broker::{AcknowledgedRange, ShareDecision, ShareStep};
use milena_share::partition::{Acquired, Settings, SharePartition};
use milena_types::{Instant, Isolation, Offset};

use super::partition::{Fate, Partition};
use super::{Verdicts, rule};
use crate::oracle::Rule;

pub(crate) const ONE_HOLDER: Rule = rule(
    "one-holder",
    &["Q1"],
    "A member holds a record alone, until it answers, its lock expires or its session ends",
);
pub(crate) const FINAL_STATES: Rule = rule(
    "final-states",
    &["Q2"],
    "A record that was accepted or rejected is never delivered again, also after a failover",
);
pub(crate) const DELIVERY_COUNTS: Rule = rule(
    "delivery-counts",
    &["Q3"],
    "Each delivery raises the count of a record by one, until the limit of its group ends that",
);
pub(crate) const RETRY_BACKOFF: Rule = rule(
    "retry-backoff",
    &["Q7"],
    "A released record is not delivered again before its back-off has passed",
);
pub(crate) const KEY_ORDER: Rule = rule(
    "key-order",
    &["Q4"],
    "A share group that orders by key gets the records of a key one after the other",
);
pub(crate) const JOB_CONTENT: Rule = rule(
    "job-content",
    &["Q8"],
    "A share group gets only records of the log, and with read_committed only committed ones",
);
pub(crate) const STUCK_RECORD: Rule = rule(
    "stuck-record",
    &["Q6"],
    "A share group finishes every record, and passes over none",
);
pub(crate) const CAUSE_SHARE: Rule = rule(
    "cause-share",
    &["D9"],
    "An acknowledgement is refused only if its member does not hold one of the records",
);

// Kafka's numbers for the states of a stored record.
const AVAILABLE: i8 = 0;
const ARCHIVING: i8 = 3;

// Kafka's types of acknowledgements.
const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

/// A record of a share partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Job {
    pub state: State,
    /// How often it was delivered.
    pub count: i16,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum State {
    Waiting {
        until: Instant,
    },
    Held {
        member: String,
        until: Instant,
    },
    Done,
    /// It was rejected, or has reached the limit of deliveries.
    GivenUp {
        needs_letter: bool,
    },
}

const NEW: Job = Job {
    state: State::Waiting { until: Instant(0) },
    count: 0,
};

pub(super) struct Deliveries {
    /// For messages.
    name: String,
    start: Offset,
    pub jobs: BTreeMap<Offset, Job>,
    /// Whether it has ordered by key all the time.
    is_ordered: bool,
    /// Whether any of its fetches has skipped aborted records.
    has_read_committed: bool,
}

/// A decision with the facts about its log, if these are known.
struct Context<'a> {
    now: Instant,
    settings: &'a Settings,
    log: Option<&'a Partition>,
}

impl Deliveries {
    pub(super) fn load(name: String, core: &SharePartition, now: Instant) -> Deliveries {
        let mut jobs = BTreeMap::new();
        for batch in core.stored_form() {
            let count = batch.delivery_count;
            let state = match batch.delivery_state {
                AVAILABLE if count == 0 => NEW.state,
                // The time of a release is not stored, so its back-off begins again.
                AVAILABLE => State::Waiting {
                    until: now.after(backoff(core.settings(), count)),
                },
                ARCHIVING => State::GivenUp { needs_letter: true },
                _ => State::Done,
            };
            let job = Job { state, count };
            let offsets = batch.first_offset..=batch.last_offset;
            jobs.extend(offsets.map(|offset| (Offset(offset), job.clone())));
        }

        Deliveries {
            name,
            start: core.start_offset(),
            jobs,
            is_ordered: true,
            has_read_committed: false,
        }
    }

    /// Takes a decision. Returns the records that it has passed, and that need a dead letter.
    pub(super) fn follow(
        &mut self,
        core: &SharePartition,
        decision: &ShareDecision,
        log: Option<&Partition>,
        verdicts: &mut Verdicts,
    ) -> Vec<Offset> {
        let now = decision.now.monotonic;
        let settings = core.settings();
        let context = Context { now, settings, log };
        self.is_ordered &= settings.orders_by_key;

        match &decision.step {
            ShareStep::Acquired(member, isolation, ranges) => {
                self.has_read_committed |= *isolation == Isolation::ReadCommitted;
                for range in ranges {
                    self.acquire(member, range, *isolation, &context, verdicts);
                }
            }
            ShareStep::Acknowledged {
                member,
                ranges,
                is_accepted,
            } => self.acknowledge(member, ranges, *is_accepted, &context, verdicts),
            ShareStep::Left(left) => self.release_all(&context, |member, _| member == left),
            ShareStep::Timer => self.release_all(&context, |_, until| until <= now),
            ShareStep::Loaded | ShareStep::Informed => {}
        }

        let mut held = 0;
        for job in self.jobs.values_mut() {
            match &mut job.state {
                State::Held { .. } => held += 1,
                State::GivenUp { needs_letter } => *needs_letter &= settings.has_dead_letter_topic,
                State::Waiting { .. } | State::Done => {}
            }
        }
        verdicts.require(&ONE_HOLDER, held == core.acquired_count(), || {
            let actual = core.acquired_count();
            format!(
                "{} has {actual} locks instead of {held} after {decision:?}",
                self.name
            )
        });

        self.pass(core.start_offset(), &context, verdicts)
    }

    fn acquire(
        &mut self,
        member: &str,
        range: &Acquired,
        isolation: Isolation,
        context: &Context,
        verdicts: &mut Verdicts,
    ) {
        for offset in (range.first_offset.get()..=range.last_offset.get()).map(Offset) {
            let count = range.delivery_count;
            let job = self.job(offset);
            let problem = || {
                format!(
                    "{}@{offset} is {job:?}, and has delivery {count}",
                    self.name
                )
            };
            match job.state {
                State::Waiting { until } => {
                    verdicts.require(&RETRY_BACKOFF, context.now >= until, problem);
                    verdicts.require(&DELIVERY_COUNTS, count == job.count + 1, problem);
                }
                State::Held { .. } => verdicts.check(&ONE_HOLDER, Err(problem())),
                State::GivenUp { .. } if job.count >= context.settings.delivery_count_limit => {
                    verdicts.check(&DELIVERY_COUNTS, Err(problem()));
                }
                State::Done | State::GivenUp { .. } => {
                    verdicts.check(&FINAL_STATES, Err(problem()))
                }
            }
            if let Some(log) = context.log {
                self.check_record(log, offset, isolation, verdicts);
            }

            let state = State::Held {
                member: member.to_owned(),
                until: context.now.after(context.settings.lock_duration),
            };
            self.jobs.insert(offset, Job { state, count });
        }
    }

    /// Checks that the record at `offset` may be delivered now.
    fn check_record(
        &self,
        log: &Partition,
        offset: Offset,
        isolation: Isolation,
        verdicts: &mut Verdicts,
    ) {
        let fate = log.fate(offset);
        let is_readable = match fate {
            Some(Fate::Aborted | Fate::Open) => isolation == Isolation::ReadUncommitted,
            fate => fate.is_some(),
        };
        verdicts.require(&JOB_CONTENT, is_readable, || {
            format!("{}@{offset} is delivered, and is {fate:?}", self.name)
        });

        let key = log.record(offset).and_then(|record| record.key.as_ref());
        if self.is_ordered && key.is_some() && fate != Some(Fate::Marker) {
            let mut earlier = log.kept_within(self.start..offset);
            let overtaken = earlier.find(|record| {
                record.key.as_ref() == key && self.is_unfinished(log, record.offset)
            });
            verdicts.require(&KEY_ORDER, overtaken.is_none(), || {
                format!("{}@{offset} overtakes a record with its key", self.name)
            });
        }
    }

    fn acknowledge(
        &mut self,
        member: &str,
        ranges: &[AcknowledgedRange],
        is_accepted: bool,
        context: &Context,
        verdicts: &mut Verdicts,
    ) {
        let answers = self.answers_in(member, ranges, context.settings);
        let problem = |what| format!("{} {what} {ranges:?} of member {member}", self.name);
        verdicts.require(&ONE_HOLDER, answers.is_some() || !is_accepted, || {
            problem("takes")
        });
        verdicts.require(&CAUSE_SHARE, answers.is_none() || is_accepted, || {
            problem("refuses")
        });

        for (offset, answer) in answers.filter(|_| is_accepted).unwrap_or_default() {
            let job = self.job(offset);
            let state = match answer {
                RELEASE => context.released(job.count, backoff(context.settings, job.count)),
                REJECT => State::GivenUp { needs_letter: true },
                RENEW => State::Held {
                    member: member.to_owned(),
                    until: context.now.after(context.settings.lock_duration),
                },
                _ => State::Done,
            };
            self.jobs.insert(offset, Job { state, ..job });
        }
    }

    /// The type for each offset from the start on. `None` if Kafka refuses these acknowledgements.
    fn answers_in(
        &self,
        member: &str,
        ranges: &[AcknowledgedRange],
        settings: &Settings,
    ) -> Option<Vec<(Offset, i8)>> {
        let mut answers = Vec::new();
        let mut next = Offset::ZERO;
        for (first, last, types) in ranges {
            let is_ascending = next <= *first && first <= last;
            let has_types = types.len() == 1 || types.len() as i64 - 1 == last.since(*first);
            let is_allowed = |one: &i8| match *one {
                GAP | ACCEPT | RELEASE | REJECT => true,
                other => other == RENEW && settings.allows_renewal,
            };
            if !is_ascending || !has_types || !types.iter().all(is_allowed) {
                return None;
            }

            for offset in (self.start.max(*first).get()..=last.get()).map(Offset) {
                match self.job(offset).state {
                    State::Held { member: holder, .. } if holder == member => {}
                    _ => return None,
                }
                answers.push((offset, types[offset.since(*first) as usize % types.len()]));
            }
            next = last.next();
        }
        Some(answers)
    }

    /// Ends the locks whose member and end `is_over` accepts.
    fn release_all(&mut self, context: &Context, is_over: impl Fn(&String, Instant) -> bool) {
        for job in self.jobs.values_mut() {
            if matches!(&job.state, State::Held { member, until } if is_over(member, *until)) {
                job.state = context.released(job.count, Duration::ZERO);
            }
        }
    }

    /// Moves the start to `start`. Returns the records before it that need a dead letter.
    fn pass(&mut self, start: Offset, context: &Context, verdicts: &mut Verdicts) -> Vec<Offset> {
        if let Some(log) = context.log.filter(|_| start > self.start) {
            let mut passed = log.kept_within(self.start..start);
            let skipped = passed.find(|record| self.is_unfinished(log, record.offset));
            let result = skipped.map_or(Ok(()), |record| {
                Err(format!("{}@{} is passed over", self.name, record.offset))
            });
            verdicts.check(&STUCK_RECORD, result);
        }

        self.start = start;
        let later = self.jobs.split_off(&start);
        let passed = std::mem::replace(&mut self.jobs, later).into_iter();
        let given_up = passed.filter(|(_, job)| job.state == State::GivenUp { needs_letter: true });
        given_up.map(|(offset, _)| offset).collect()
    }

    /// Whether the group has yet to finish the record at `offset`.
    fn is_unfinished(&self, log: &Partition, offset: Offset) -> bool {
        let is_hidden = match log.fate(offset) {
            Some(Fate::Aborted) => self.has_read_committed,
            fate => fate == Some(Fate::Marker),
        };
        !is_hidden
            && matches!(
                self.job(offset).state,
                State::Waiting { .. } | State::Held { .. }
            )
    }

    pub(super) fn job(&self, offset: Offset) -> Job {
        if offset < self.start {
            let state = State::Done;
            return Job { state, ..NEW };
        }
        self.jobs.get(&offset).cloned().unwrap_or(NEW)
    }
}

impl Context<'_> {
    /// The state of a record whose delivery number `count` has failed.
    fn released(&self, count: i16, backoff: Duration) -> State {
        if count >= self.settings.delivery_count_limit {
            return State::GivenUp { needs_letter: true };
        }
        let until = self.now.after(backoff);
        State::Waiting { until }
    }
}

/// The wait after the delivery number `count`. It doubles with each delivery.
fn backoff(settings: &Settings, count: i16) -> Duration {
    let first = settings.retry_backoff;
    let doubled = first.saturating_mul(1 << (count - 1).clamp(0, 30));
    doubled.min(settings.retry_backoff_max.max(first))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::model::story::{Log, SECOND, at, broken, in_transaction, plain};

    const SETTINGS: Settings = Settings {
        lock_duration: SECOND,
        delivery_count_limit: 2,
        max_record_locks: 10,
        allows_renewal: true,
        has_dead_letter_topic: true,
        orders_by_key: true,
        retry_backoff: SECOND,
        retry_backoff_max: SECOND,
    };

    /// What a leader does with the record at an offset.
    enum Does {
        Deliver(i64, i16),
        Take(i64, i8),
        Refuse(i64),
        Pass(i64),
        Wait,
    }
    use Does::*;

    /// The log has two records with one key, and an open transaction.
    fn fires(steps: &[Does]) -> Vec<&'static str> {
        let log = Log::of([plain("a"), plain("a"), in_transaction(7, "b")]);
        let now = at(Duration::ZERO);
        let core = SharePartition::start_at(Offset::ZERO, SETTINGS, now, &mut Vec::new());
        let mut model = Deliveries::load(String::new(), &core, now.monotonic);
        let mut context = Context {
            now: Instant(0),
            settings: &SETTINGS,
            log: Some(log.partition()),
        };

        let range = |offset, answer| [(Offset(offset), Offset(offset), vec![answer])];
        broken(|all| {
            for step in steps {
                match *step {
                    Deliver(offset, delivery_count) => {
                        let acquired = Acquired {
                            first_offset: Offset(offset),
                            last_offset: Offset(offset),
                            delivery_count,
                        };
                        model.acquire("m", &acquired, Isolation::ReadCommitted, &context, all);
                    }
                    Take(offset, answer) => {
                        model.acknowledge("m", &range(offset, answer), true, &context, all)
                    }
                    Refuse(offset) => {
                        model.acknowledge("m", &range(offset, ACCEPT), false, &context, all)
                    }
                    Pass(offset) => _ = model.pass(Offset(offset).next(), &context, all),
                    Wait => context.now = context.now.after(SECOND),
                }
            }
        })
    }

    #[test]
    fn each_wrong_step_breaks_its_rule() {
        let retried = [
            Deliver(0, 1),
            Take(0, RELEASE),
            Wait,
            Deliver(0, 2),
            Take(0, RELEASE),
        ];
        assert!(fires(&retried).is_empty());

        for (steps, rule) in [
            (&[Deliver(0, 1), Deliver(0, 2)][..], "one-holder"),
            (&[Take(0, ACCEPT)], "one-holder"),
            (&[Deliver(0, 1), Refuse(0)], "cause-share"),
            (
                &[Deliver(0, 1), Take(0, ACCEPT), Deliver(0, 2)],
                "final-states",
            ),
            (&[Deliver(0, 2)], "delivery-counts"),
            (
                &[Deliver(0, 1), Take(0, RELEASE), Deliver(0, 2)],
                "retry-backoff",
            ),
            (&[Deliver(1, 1)], "key-order"),
            (&[Deliver(2, 1)], "job-content"),
            (&[Deliver(0, 1), Pass(0)], "stuck-record"),
        ] {
            assert_eq!(fires(steps), [rule]);
        }
    }
}
