//! A small model of Kafka, which judges each answer on the facts of the node that gives it.
//!
//! The [`ledger`] has the facts about logs: what is committed, what cleaners and retention have
//! removed, and from which state each replica has answered. Coordinators and the leaders of queues
//! show every decision with its request and the time on their own clocks. So the model needs no
//! excuses: a late request, a deposed leader or a clock that jumps changes which answer is right, and
//! the model sees all three as the node does. It expects nothing of the clients.
//!
//! | part | judges |
//! | --- | --- |
//! | `writes` | what a leader does with a batch, and what it acknowledges |
//! | `fetches`, `searches` | what consumers get |
//! | `cleaning`, `deletion` | what a log removes, and what it must remove |
//! | `asked_deletions` | that a client has asked for what a broker deletes on request |
//! | `queues`, `deliveries` | the records of share groups |
//! | `groups`, `offsets`, `transactions` | the decisions of coordinators |

mod asked_deletions;
pub(super) mod cleaning;
pub(super) mod coordinators;
pub(super) mod deletion;
pub(super) mod deliveries;
pub(super) mod fetches;
pub(super) mod groups;
pub(super) mod ledger;
mod member_answers;
mod member_requests;
mod member_timers;
mod members;
pub(super) mod offsets;
pub(super) mod owners;
mod partition;
pub(super) mod queues;
pub(super) mod searches;
#[cfg(test)]
mod story;
mod transaction_answers;
pub(super) mod transactions;
pub(super) mod writes;

use std::sync::Arc;
use std::time::Duration;

use milena_types::{Offset, PartitionIndex, TopicIdPartition, TopicPartition};

use super::cause::logs::LogName;
use super::{Audit, Oracle, Rule, UNLESS_DISKS_LOST, Unjudged, WITHIN_PROMISES};
use crate::excuses::Excuses;
use crate::observation::{Observation, OfQueue};
use crate::plan::Plan;

/// The model of one cluster. The models of offsets and transactions have one rule each, and so are oracles.
pub(super) struct Kafka {
    ledger: ledger::Ledger,
    writes: writes::Writes,
    cleanings: cleaning::Cleanings,
    clocks: deletion::Clocks,
    queues: queues::Queues,
    groups: groups::Coordinators,
}

impl Kafka {
    pub(super) fn new(plan: &Plan) -> Kafka {
        Kafka {
            ledger: ledger::Ledger::new(plan),
            writes: Default::default(),
            cleanings: Default::default(),
            clocks: Default::default(),
            queues: Default::default(),
            groups: Default::default(),
        }
    }

    /// From now on no partition is known, because the cluster may get copies from another one.
    pub(super) fn ignore_logs(&mut self) {
        self.ledger.ignores_logs = true;
    }

    /// From now on `topic` may lose committed records.
    pub(super) fn allow_loss(&mut self, topic: &str) {
        self.ledger.given_up.insert(topic.to_owned());
    }

    pub(super) fn distrust_partition(&mut self, id: TopicIdPartition) {
        self.ledger.forget(id);
    }

    /// Takes what must be allowed from now on.
    pub(super) fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.ledger.excuse(excuses);
    }

    /// The name of the partition `id`, if a replica has opened it.
    pub(super) fn name_of(&self, id: TopicIdPartition) -> Option<&TopicPartition> {
        self.ledger.name_of(id)
    }

    /// The partition that a request to `machine` means by `log`.
    pub(super) fn id_of(&self, machine: usize, log: &LogName) -> Option<TopicIdPartition> {
        if log.topic_id.is_zero() {
            let name = format!("{}-{}", log.topic, log.partition);
            return self.ledger.opened_on(machine, name);
        }
        Some(TopicIdPartition {
            topic_id: log.topic_id,
            partition: PartitionIndex(log.partition),
        })
    }

    /// How many partitions it has stopped following.
    pub(super) fn forgotten(&self) -> usize {
        self.ledger.forgotten()
    }

    /// The partitions that have lost records since the last call, each with the first one.
    pub(super) fn take_losses(&mut self) -> Vec<(TopicIdPartition, Offset)> {
        std::mem::take(&mut self.ledger.losses)
    }

    /// Why it does not judge the records of the partition `id`, if it does not.
    pub(super) fn why_unjudged(&self, id: TopicIdPartition) -> Option<Unjudged> {
        let ledger = &self.ledger;
        if ledger.ignores_logs {
            return Some(Unjudged::Copies);
        }
        if ledger.get(id).is_some() {
            return None;
        }

        let excuses = &ledger.excuses;
        Some(match ledger.name_of(id) {
            Some(name) if excuses.is_beyond_promises(&name.to_string()) => Unjudged::BeyondPromises,
            Some(name) if excuses.may_be_gone_from(name).is_some() => Unjudged::Lost,
            _ => Unjudged::UnknownLog,
        })
    }

    /// Whether the replica of `id` on `machine` may still have records that were lost.
    pub(super) fn is_outdated(&self, id: TopicIdPartition, machine: usize) -> bool {
        let partition = self.ledger.get(id);
        partition.is_some_and(|partition| partition.outdated.contains(&machine))
    }

    /// Takes what a component shows at the virtual `time`.
    pub(super) fn audit(&mut self, audit: &Audit, time: Duration, verdicts: &mut Verdicts) {
        self.ledger.audit(audit, time, verdicts);
        self.writes.audit(&self.ledger, audit, verdicts);
        self.cleanings.audit(&mut self.ledger, audit, verdicts);
        self.clocks.audit(&mut self.ledger, audit, verdicts);
        self.queues.audit(&self.ledger, audit, verdicts);
        self.groups.audit(audit, verdicts);
    }

    /// Takes what was seen on the `machine` with this index. For a reply, that is its broker.
    pub(super) fn observe(&mut self, machine: usize, seen: &Observation, verdicts: &mut Verdicts) {
        let ledger = &self.ledger;
        match seen {
            Observation::Asked(call) => {
                self.writes.asked(call);
                self.groups.asked(call);
                self.ledger.deletions.note(call);
            }
            Observation::Answered(reply) => {
                writes::check_reply(ledger, machine, reply, verdicts);
                fetches::check_reply(ledger, machine, reply, verdicts);
                searches::check_reply(ledger, machine, reply, verdicts);
                deletion::check_reply(ledger, machine, reply, verdicts);
                self.queues.check_reply(machine, reply, verdicts);
                self.groups.check_reply(ledger, reply, verdicts);
            }
            Observation::Queue(OfQueue::Got(job, value)) => {
                queues::check_job(ledger, *job, value, verdicts);
            }
            _ => {}
        }
    }

    /// The end of what is committed in the partition `id`, as far as that is known.
    pub(super) fn committed_end(&self, id: TopicIdPartition) -> Offset {
        let partition = self.ledger.get_unless_rewound(id);
        partition.map_or(Offset::ZERO, |partition| partition.end())
    }
}

/// The results of the checks of one step.
#[derive(Default)]
pub(super) struct Verdicts(pub(super) Vec<(&'static Rule, Result<(), String>)>);

impl Verdicts {
    fn check(&mut self, rule: &'static Rule, result: Result<(), String>) {
        self.0.push((rule, result));
    }

    /// `rule` is broken unless the condition `holds`.
    fn require(&mut self, rule: &'static Rule, holds: bool, problem: impl FnOnce() -> String) {
        self.check(rule, if holds { Ok(()) } else { Err(problem()) });
    }
}

/// A rule of [`Kafka`]. It has no oracle of its own, and so observes nothing.
const fn rule(
    id: &'static str,
    guarantees: &'static [&'static str],
    promise: &'static str,
) -> Rule {
    Rule {
        id,
        promise,
        guarantees,
        observes: &[],
        holds: WITHIN_PROMISES,
    }
}

/// Such a rule about a single log. It holds even if other logs are corrupted beyond the promises,
/// since the ledger forgets those.
const fn log_rule(
    id: &'static str,
    guarantees: &'static [&'static str],
    promise: &'static str,
) -> Rule {
    Rule {
        holds: UNLESS_DISKS_LOST,
        ..rule(id, guarantees, promise)
    }
}

/// What stands for such a rule in the list of oracles.
pub(super) fn no_oracle(_: &Plan) -> Box<dyn Oracle> {
    struct Modelled;
    impl Oracle for Modelled {}

    Box::new(Modelled)
}
