//! What the wire shows about each record of a queue: its deliveries and its acknowledgements.
//!
//! A request without a response may have taken effect or not. So a record may have had deliveries
//! that nobody has seen, and only the releases that coordinators store tell of them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_types::ErrorCode;

use crate::observation::{
    Job, Observation, OfQueue, PartitionAnswer, ShareCall, ShareReply, Term, Verdict,
};
use crate::plan::queues::Queue;
use crate::plan::{Plan, PlanPartition};

/// The records of all queues of a run.
pub(crate) struct Ledger {
    queues: Vec<Queue>,
    /// Whether the clock of a broker may run faster, by half at most.
    has_drift: bool,
    records: BTreeMap<Job, Record>,
}

/// The history of one record.
#[derive(Default)]
pub(crate) struct Record {
    /// In the order of their responses, which may differ from that in which they were decided.
    pub(crate) deliveries: Vec<Delivery>,
    pub(crate) acknowledgements: Vec<Acknowledgement>,
    /// The tick from which its last allowed delivery may have begun.
    pub(crate) last_chance: Option<u64>,
}

/// A member has acquired a record, at some time between a request and its response.
pub(crate) struct Delivery {
    pub(crate) call: Arc<ShareCall>,
    /// The number, the virtual time and the tick of the response.
    pub(crate) reply: u64,
    pub(crate) at: Duration,
    pub(crate) tick: u64,
    pub(crate) term: Term,
    pub(crate) count: i16,
    /// Its lock does not expire before this time.
    pub(crate) locked_until: Duration,
}

/// A member has said something about a record.
pub(crate) struct Acknowledgement {
    pub(crate) call: Arc<ShareCall>,
    pub(crate) tick: u64,
    pub(crate) verdict: Verdict,
    /// The count of the last delivery in the member's session; 0 if there was none.
    pub(crate) count: i16,
    pub(crate) outcome: Option<Outcome>,
}

/// The answer to an acknowledgement.
#[derive(Clone, Copy)]
pub(crate) struct Outcome {
    /// The number of the response.
    pub(crate) reply: u64,
    pub(crate) term: Term,
    pub(crate) code: ErrorCode,
    /// Whether the member surely held the record. Otherwise even a success may have changed
    /// nothing, because brokers ignore acknowledgements below the start offset.
    pub(crate) was_held: bool,
}

impl Ledger {
    pub(crate) fn new(plan: &Plan) -> Ledger {
        Ledger {
            queues: plan.queues(),
            has_drift: plan.faults.iter().any(|fault| fault.kind == "clock-drift"),
            records: BTreeMap::new(),
        }
    }

    /// Takes an observation, and returns the records that it delivers.
    pub(crate) fn observe(&mut self, seen: &Observation, tick: u64) -> Vec<Job> {
        let mut delivered = Vec::new();
        match seen {
            Observation::Queue(OfQueue::Asked(call)) => self.asked(call, tick),
            Observation::Queue(OfQueue::Answered(reply)) => {
                for answer in &reply.partitions {
                    self.acknowledged(reply, answer);
                    delivered.extend(self.delivered(reply, answer, tick));
                }
            }
            Observation::Queue(OfQueue::Released(jobs)) => {
                for (job, count) in jobs {
                    if count + 1 >= self.queue(job.tp).delivery_limit {
                        let record = self.records.entry(*job).or_default();
                        record.last_chance.get_or_insert(tick);
                    }
                }
            }
            _ => {}
        }
        delivered
    }

    /// The queue with the partition `tp`.
    pub(crate) fn queue(&self, tp: PlanPartition) -> &Queue {
        let queue = self.queues.iter().find(|queue| queue.topic() == tp.topic);
        queue.expect("only the queues of the plan are observed")
    }

    /// The history of `job`, which may be empty.
    pub(crate) fn record(&self, job: Job) -> &Record {
        static UNSEEN: Record = Record {
            deliveries: Vec::new(),
            acknowledgements: Vec::new(),
            last_chance: None,
        };
        self.records.get(&job).unwrap_or(&UNSEEN)
    }

    /// The least virtual time in which `span` passes for a broker.
    pub(crate) fn at_least(&self, span: Duration) -> Duration {
        if self.has_drift { span * 2 / 3 } else { span }
    }

    fn asked(&mut self, call: &Arc<ShareCall>, tick: u64) {
        for (job, verdict) in &call.verdicts {
            let record = self.records.entry(*job).or_default();
            let delivery = record.delivery_in(call).map(|at| &record.deliveries[at]);
            let count = delivery.map_or(0, |delivery| delivery.count);

            record.acknowledgements.push(Acknowledgement {
                call: call.clone(),
                tick,
                verdict: *verdict,
                count,
                outcome: None,
            });
        }
    }

    fn acknowledged(&mut self, reply: &ShareReply, answer: &PartitionAnswer) {
        let call = &reply.call;
        let lock = self.at_least(self.queue(answer.tp).lock);

        for (job, verdict) in call.verdicts.iter().filter(|(job, _)| job.tp == answer.tp) {
            let record = self.records.entry(*job).or_default();
            let held = record.delivery_in(call).filter(|at| {
                let delivery = &record.deliveries[*at];
                delivery.term.is_same(answer.term)
                    && reply.at < delivery.locked_until
                    && !record.may_be_given_back(delivery, call)
            });

            if let Some(at) = held
                && *verdict == Verdict::Renew
                && answer.acknowledged == ErrorCode::None
            {
                record.deliveries[at].locked_until = call.at + lock;
            }

            let mut sent = record.acknowledgements.iter_mut();
            let sent = sent.rfind(|sent| sent.call.number == call.number);
            sent.expect("a response follows its request").outcome = Some(Outcome {
                reply: reply.number,
                term: answer.term,
                code: answer.acknowledged,
                was_held: held.is_some(),
            });
        }
    }

    fn delivered(&mut self, reply: &ShareReply, answer: &PartitionAnswer, tick: u64) -> Vec<Job> {
        let tp = answer.tp;
        let lock = self.at_least(self.queue(tp).lock);

        let mut jobs = Vec::new();
        for &(offset, count) in &answer.acquired {
            let job = Job { tp, offset };
            let delivery = Delivery {
                call: reply.call.clone(),
                reply: reply.number,
                at: reply.at,
                tick,
                term: answer.term,
                count,
                locked_until: reply.call.at + lock,
            };
            self.records
                .entry(job)
                .or_default()
                .deliveries
                .push(delivery);
            jobs.push(job);
        }
        jobs
    }
}

impl Record {
    /// The newest delivery, and those before it.
    pub(crate) fn newest(&self) -> (&Delivery, &[Delivery]) {
        self.deliveries.split_last().expect("it was delivered")
    }

    /// The acknowledgements that were stored before `delivery` was decided, and that its leader
    /// must know.
    pub(crate) fn stored_before<'a>(
        &'a self,
        delivery: &'a Delivery,
    ) -> impl Iterator<Item = &'a Acknowledgement> {
        self.acknowledgements.iter().filter(move |sent| {
            sent.outcome.is_some_and(|outcome| {
                // A fetch acquires records only once its own acknowledgements are stored.
                let is_earlier =
                    outcome.reply < delivery.call.number || outcome.reply == delivery.reply;
                outcome.code == ErrorCode::None && is_earlier && delivery.term.follows(outcome.term)
            })
        })
    }

    /// Whether a request other than `except` may have ended `delivery`.
    pub(crate) fn may_be_given_back(&self, delivery: &Delivery, except: &ShareCall) -> bool {
        let fetch = &delivery.call;
        self.acknowledgements.iter().any(|sent| {
            let is_over = sent.outcome.is_some_and(|known| known.reply < fetch.number);
            sent.call.member == fetch.member
                && sent.verdict != Verdict::Renew
                && ![fetch.number, except.number].contains(&sent.call.number)
                && !is_over
        })
    }

    /// The tick from which one of `verdicts` may have taken effect.
    pub(crate) fn may_have_from(&self, verdicts: &[Verdict]) -> Option<u64> {
        let first = self.acknowledgements.iter().find(|sent| {
            let code = sent.outcome.map(|outcome| outcome.code);
            verdicts.contains(&sent.verdict) && code != Some(ErrorCode::InvalidRecordState)
        });
        first.map(|sent| sent.tick)
    }

    /// The tick from which it may be finished: accepted, rejected, or given up.
    pub(crate) fn may_be_finished_from(&self) -> Option<u64> {
        let by_member = self.may_have_from(&[Verdict::Accept, Verdict::Reject]);
        by_member.into_iter().chain(self.last_chance).min()
    }

    /// The place of the last delivery in the session of `call`.
    fn delivery_in(&self, call: &ShareCall) -> Option<usize> {
        let mut deliveries = self.deliveries.iter();
        deliveries.rposition(|delivery| delivery.call.connection == call.connection)
    }
}

impl Delivery {
    /// Whether it was surely decided after `other`, by a leader that knows what was stored then.
    pub(crate) fn follows(&self, other: &Delivery) -> bool {
        other.reply < self.call.number && self.term.follows(other.term)
    }
}
