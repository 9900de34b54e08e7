//! What holds for a share partition across its leaders: what a member was told is stored, and a record
//! that was given up has its dead letter. [`Deliveries`] is the model of each leader.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use milena_broker::{
    AcknowledgedRange, CoordinatorEntry, CoordinatorStep, Leadership, ShareDecision, ShareStep,
};
use milena_share::partition::SharePartition;
use milena_share::state::{ShareKey, ShareStates};
use milena_types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicIdPartition};
use milena_wire::Str;
use milena_wire::messages::share_acknowledge_request::ShareAcknowledgeRequest;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;
use milena_wire::share_record::ShareRecord;

use super::deliveries::{
    CAUSE_SHARE, DELIVERY_COUNTS, Deliveries, FINAL_STATES, JOB_CONTENT, Job, ONE_HOLDER, State,
};
use super::ledger::{GroupOffset, Ledger};
use super::partition::Partition;
use super::{Verdicts, rule};
use crate::fault::process::broken_invariant::{Owner, Spoiled};
use crate::observation::{self, Call, Reply};
use crate::oracle::cause::errors_of_queue;
use crate::oracle::{Audit, Rule};

pub(crate) const DEAD_LETTERS: Rule = rule(
    "dead-letters",
    &["Q5"],
    "Each record that was rejected or given up has its dead letter, and no other record",
);

/// A machine, a share partition, a member and what it has sent.
type Acknowledgement = (usize, ShareKey, String, Vec<AcknowledgedRange>);

/// A machine, a share partition, a member, an offset and the count of its delivery.
type Handout = (usize, ShareKey, String, i64, i16);

/// The state epoch and the leader epoch in which a record got a state.
type Change = (i32, LeaderEpoch, Offset, Job);

#[derive(Default)]
pub(super) struct Queues {
    /// The model of the newest leader on each machine.
    leaders: BTreeMap<(usize, ShareKey), (LeaderEpoch, Deliveries)>,
    /// How often leaders have decided each delivery, less how often a member has got it.
    unsent: BTreeMap<Handout, u32>,
    /// What acknowledgements have changed whose answers have not left yet.
    unanswered: BTreeMap<Acknowledgement, Vec<Change>>,
    /// What members were told to be stored, by the state epoch and the offset.
    confirmed: BTreeMap<(ShareKey, i32, Offset), (LeaderEpoch, Job)>,
    given_up: BTreeSet<GroupOffset>,
    /// How many letters were held against `given_up`.
    checked_letters: usize,
    /// The groups that have lost the state of a partition.
    deleted: BTreeSet<Str>,
    /// The machines on which a fault has broken an invariant of a share partition.
    broken: BTreeSet<usize>,
}

impl Queues {
    pub(super) fn audit(
        &mut self,
        ledger: &Ledger,
        audit: &Audit,
        verdicts: &mut Verdicts,
    ) -> Option<()> {
        if let Some((_, (_, CoordinatorStep::Writes(entries)))) =
            audit.of::<ShareStates, (Leadership, CoordinatorStep)>()
        {
            // A group with the id of a deleted one begins with the same state epochs.
            for key in entries.iter().filter_map(deleted_in) {
                self.unanswered.retain(|(_, other, ..), _| *other != key);
                self.confirmed.retain(|(other, ..), _| *other != key);
                self.deleted.insert(key.group_id);
            }
        }

        if let Some((spoiled, ())) = audit.of::<Spoiled, ()>()
            && spoiled.owner == Owner::Queue
        {
            self.broken.insert(audit.node.index());
        }

        let (core, decision) = audit.of::<SharePartition, ShareDecision>()?;
        let key = &decision.epochs.key;
        let leader_epoch = decision.epochs.leader_epoch;
        let state_epoch = decision.epochs.state_epoch;
        let log = ledger.get_unless_rewound(TopicIdPartition {
            topic_id: key.topic_id,
            partition: key.partition,
        });

        let leader = (audit.node.index(), key.clone());

        // A load that began in an earlier epoch may end after that of the current one.
        let current = self.leaders.get(&leader);
        if current.is_some_and(|(newest, _)| *newest > leader_epoch) {
            return None;
        }

        if let ShareStep::Loaded = decision.step {
            let name = log.map_or(key.to_string(), |log| log.name.to_string());
            let title = format!("for group {}, {name}", key.group_id);
            let model = Deliveries::load(title, core, decision.now.monotonic);
            self.leaders.insert(leader.clone(), (leader_epoch, model));
            self.unanswered
                .retain(|(machine, other, ..), _| (*machine, other) != (leader.0, key));
        }
        if let ShareStep::Acquired(member, _, ranges) = &decision.step {
            for range in ranges {
                let count = range.delivery_count;
                for offset in range.first_offset.get()..=range.last_offset.get() {
                    let handout = (leader.0, key.clone(), member.clone(), offset, count);
                    *self.unsent.entry(handout).or_default() += 1;
                }
            }
        }

        let (newest, model) = self.leaders.get_mut(&leader)?;
        if *newest != leader_epoch {
            return None;
        }

        let before = model.jobs.clone();
        let needing_letters = model.follow(core, decision, log, verdicts);
        let changed = before.keys().chain(model.jobs.keys()).copied();
        let changed = changed.filter(|offset| before.get(offset) != model.jobs.get(offset));
        let changes = Vec::from_iter(
            BTreeSet::from_iter(changed)
                .into_iter()
                .map(|offset| (state_epoch, leader_epoch, offset, model.job(offset))),
        );

        let log = log?;
        let place = |offset| (key.group_id.to_string(), log.name.to_string(), offset);
        let given_up = model.jobs.iter();
        let given_up = given_up.filter(|(_, job)| matches!(job.state, State::GivenUp { .. }));
        self.given_up
            .extend(given_up.map(|(offset, _)| place(*offset)));
        for offset in needing_letters {
            check_letter(ledger, log, &place(offset), verdicts);
        }
        self.check_new_letters(ledger, verdicts);

        match &decision.step {
            ShareStep::Acquired(..) => self.check_confirmed(key, &changes, verdicts),
            ShareStep::Acknowledged { member, ranges, .. } => {
                // Of two equal requests, the answer to the first promises less.
                let sent = (leader.0, key.clone(), member.clone(), ranges.clone());
                self.unanswered.entry(sent).or_insert(changes);
            }
            _ => {}
        }
        Some(())
    }

    /// A leader knows what its predecessors have confirmed. A deposed one goes on, as in Kafka.
    fn check_confirmed(&self, key: &ShareKey, changes: &[Change], verdicts: &mut Verdicts) {
        for (state_epoch, leader_epoch, offset, job) in changes {
            let confirmed = self.confirmed.get(&(key.clone(), *state_epoch, *offset));
            let (State::Held { .. }, Some((since, stored))) = (&job.state, confirmed) else {
                continue;
            };

            let (rule, holds) = match stored.state {
                State::Held { .. } => continue,
                State::Waiting { .. } => (&DELIVERY_COUNTS, job.count > stored.count),
                State::Done | State::GivenUp { .. } => (&FINAL_STATES, false),
            };
            verdicts.require(rule, holds || leader_epoch < since, || {
                format!(
                    "{key}@{offset} is {job:?}, although a member was told that it is {stored:?}"
                )
            });
        }
    }

    fn check_new_letters(&mut self, ledger: &Ledger, verdicts: &mut Verdicts) {
        if self.checked_letters == ledger.letters.len() {
            return;
        }
        self.checked_letters = ledger.letters.len();

        for place @ (group, name, offset) in ledger.letters.keys() {
            let holds = self.given_up.contains(place) || !ledger.knows(name);
            verdicts.require(&DEAD_LETTERS, holds, || {
                format!("{name}@{offset} has a dead letter, and group {group} has not given it up")
            });
        }
    }

    /// Takes what the broker on `machine` has told a member.
    pub(super) fn check_reply(
        &mut self,
        machine: usize,
        reply: &Reply,
        verdicts: &mut Verdicts,
    ) -> Option<()> {
        // A share coordinator that was replaced and does not know it lacks the newest state.
        if errors_of_queue(reply).any(|code| code == ErrorCode::UnknownServerError) {
            let group = group_of(&reply.call);
            let is_own = |deleted: &Str| group.as_ref().is_none_or(|group| group == deleted);
            let has_cause = self.deleted.iter().any(is_own)
                || reply.call.has_deposed_leader
                || self.broken.contains(&machine);
            verdicts.require(&CAUSE_SHARE, has_cause, || {
                format!("{reply}, although no state of its group was deleted")
            });
        }
        self.check_handouts(machine, reply, verdicts);

        // The messages have the same fields, but no common type.
        macro_rules! confirm {
            ($message:ty, $error:ident) => {{
                let request = reply.call.request::<$message>()?;
                let response = reply.response::<$message>()?;
                for topic in &request.topics {
                    for asked in &topic.partitions {
                        let key = ShareKey {
                            group_id: request.group_id.clone()?,
                            topic_id: topic.topic_id,
                            partition: PartitionIndex(asked.partition_index),
                        };
                        let ranges = asked.acknowledgement_batches.iter().map(|one| {
                            let types = one.acknowledge_types.clone();
                            (Offset(one.first_offset), Offset(one.last_offset), types)
                        });
                        let member = request.member_id.as_ref()?.to_string();

                        let topics = response.responses.iter();
                        let is_stored = topics
                            .filter(|one| one.topic_id == topic.topic_id)
                            .flat_map(|one| &one.partitions)
                            .any(|one| {
                                one.partition_index == asked.partition_index && one.$error == 0
                            });
                        self.answer((machine, key, member, ranges.collect()), is_stored);
                    }
                }
            }};
        }

        match reply.call.api {
            milena_wire::ApiKey::ShareFetch => confirm!(ShareFetchRequest, acknowledge_error_code),
            _ => confirm!(ShareAcknowledgeRequest, error_code),
        }
        Some(())
    }

    /// A member gets only the deliveries that a leader has decided, and each of them once.
    fn check_handouts(
        &mut self,
        machine: usize,
        reply: &Reply,
        verdicts: &mut Verdicts,
    ) -> Option<()> {
        let request = reply.call.request::<ShareFetchRequest>()?;
        let member = request.member_id.as_ref()?.to_string();

        for topic in &reply.response::<ShareFetchRequest>()?.responses {
            for data in &topic.partitions {
                let key = ShareKey {
                    group_id: request.group_id.clone()?,
                    topic_id: topic.topic_id,
                    partition: PartitionIndex(data.partition_index),
                };
                for range in &data.acquired_records {
                    let count = range.delivery_count;
                    let is_decided = (range.first_offset..=range.last_offset).all(|offset| {
                        self.send((machine, key.clone(), member.clone(), offset, count))
                    });
                    verdicts.require(&ONE_HOLDER, is_decided, || {
                        format!("member {member} gets {range:?} of {key}, which no leader gave it")
                    });
                }
            }
        }
        Some(())
    }

    /// Whether `handout` was unsent.
    fn send(&mut self, handout: Handout) -> bool {
        let Some(count) = self.unsent.remove(&handout) else {
            return false;
        };
        if count > 1 {
            self.unsent.insert(handout, count - 1);
        }
        true
    }

    fn answer(&mut self, sent: Acknowledgement, is_stored: bool) {
        let changes = self.unanswered.remove(&sent).filter(|_| is_stored);
        let (_, key, _, ranges) = sent;

        // The same step may have passed other records too.
        for (state_epoch, leader_epoch, offset, job) in changes.unwrap_or_default() {
            if ranges
                .iter()
                .any(|(first, last, _)| (*first..=*last).contains(&offset))
            {
                let place = (key.clone(), state_epoch, offset);
                self.confirmed.insert(place, (leader_epoch, job));
            }
        }
    }
}

/// The share partition whose state `entry` deletes.
fn deleted_in(entry: &CoordinatorEntry) -> Option<ShareKey> {
    let CoordinatorEntry::Plain(record) = entry else {
        return None;
    };
    match ShareRecord::decode(&record.key, record.value.as_ref()).ok()? {
        ShareRecord::ShareSnapshot(key, None) => Some(ShareKey {
            group_id: key.group_id,
            topic_id: key.topic_id,
            partition: PartitionIndex(key.partition),
        }),
        _ => None,
    }
}

/// The group of the member that makes `call`.
fn group_of(call: &Call) -> Option<Str> {
    match call.request::<ShareFetchRequest>() {
        Some(fetch) => fetch.group_id.clone(),
        None => call.request::<ShareAcknowledgeRequest>()?.group_id.clone(),
    }
}

/// Checks a record that was given up, and that its group has passed. Its letter need not have a value.
fn check_letter(ledger: &Ledger, log: &Partition, place: &GroupOffset, verdicts: &mut Verdicts) {
    let (group, name, offset) = place;
    let value = log.record(*offset).and_then(|record| record.value.as_ref());
    let letter = ledger.letters.get(place);
    let is_right = letter.is_some_and(|letter| letter.is_none() || letter.as_ref() == value);

    verdicts.require(&DEAD_LETTERS, is_right || !ledger.knows_all(), || {
        format!("group {group} has given up {name}@{offset}, and its dead letter is {letter:?}")
    });
}

/// Checks the value that the application of a worker has got.
pub(super) fn check_job(
    ledger: &Ledger,
    job: observation::Job,
    value: &Option<Bytes>,
    verdicts: &mut Verdicts,
) {
    if let Some(log) = ledger.named(job.tp) {
        let is_right = log
            .record(job.offset)
            .is_some_and(|one| one.value == *value);
        verdicts.require(&JOB_CONTENT, is_right, || {
            format!("a worker got another value of {job} than the log has")
        });
    }
}

#[cfg(test)]
mod tests {
    use milena_wire::messages::share_fetch_response::{
        PartitionData, ShareFetchResponse, ShareFetchableTopicResponse,
    };

    use super::*;
    use crate::oracle::cause::history::{OK, Wire};
    use crate::oracle::model::story::{Log, broken, plain};

    #[test]
    fn a_delivery_is_sent_once() {
        let request = ShareFetchRequest {
            group_id: Some("g".into()),
            member_id: Some("m".into()),
            ..Default::default()
        };
        let response = ShareFetchResponse {
            responses: vec![ShareFetchableTopicResponse {
                partitions: vec![PartitionData {
                    acquired_records: vec![Default::default()],
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let reply = Wire::default().exchange(1, &request, &response, OK).reply();

        let key = ShareKey {
            group_id: "g".into(),
            topic_id: milena_types::TopicId::ZERO,
            partition: PartitionIndex(0),
        };
        let mut queues = Queues::default();
        queues.unsent.insert((0, key, "m".into(), 0, 0), 1);

        let mut fires = || broken(|verdicts| _ = queues.check_reply(0, &reply, verdicts));
        assert!(fires().is_empty());
        assert_eq!(fires(), ["one-holder"]);
    }

    #[test]
    fn a_record_that_was_given_up_has_its_letter() {
        let place = ("g".to_owned(), "t0-0".to_owned(), Offset::ZERO);
        let fires = |letter: Option<&'static str>| {
            let mut log = Log::of([plain("a")]);
            let letters = letter.map(|value| (place.clone(), Some(Bytes::from(value))));
            log.ledger.letters.extend(letters);
            broken(|verdicts| check_letter(&log.ledger, log.partition(), &place, verdicts))
        };

        assert!(fires(Some("value")).is_empty());
        assert_eq!(fires(Some("other")), ["dead-letters"]);
        assert_eq!(fires(None), ["dead-letters"]);
    }
}
