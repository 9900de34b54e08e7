//! The rules of the model of [members](super::members), and the way between a group coordinator and
//! its clients: it decides about what they have sent, and they get what it has decided and committed.

use std::collections::{BTreeMap, BTreeSet};

use milena_broker::Occasion;
use milena_group::{Groups, Request};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;

use super::coordinators::{GroupDecision, Models};
use super::ledger::Ledger;
use super::member_requests::{error_in, without_user};
use super::members::{Members, Problem};
use super::owners::{Partitions, RECONCILIATION, claimed};
use super::{Verdicts, rule};
use crate::observation::{Call, Reply};
use crate::oracle::cause::refusal_of_member;
use crate::oracle::{Audit, Rule};
use crate::plan::topics::GROUPS_TOPIC;

pub(crate) const CAUSE_GROUP: Rule = rule(
    "cause-group",
    &["D9"],
    "A member is removed only on request, by its successor or after a timeout, and is refused only if \
     it is no member or has another epoch",
);
pub(crate) const ZOMBIES: Rule = rule(
    "zombies",
    &["G12"],
    "A member that has left, was replaced or has missed a timeout cannot commit, get an assignment or \
     stay",
);
pub(crate) const COMMITTED_OFFSET: Rule = rule(
    "committed-offset",
    &["G6"],
    "A commit of an offset is acknowledged only once its record is committed",
);

#[derive(Default)]
pub(super) struct Coordinators {
    models: Models<Members>,
    /// How often coordinators have refused a member with each error, less how often a client has got it.
    undelivered: BTreeMap<ErrorCode, u64>,
    /// The epochs and partitions in the heartbeats of each member of a consumer group.
    heartbeats: BTreeMap<Str, BTreeSet<(i32, Option<Partitions>)>>,
}

impl Coordinators {
    pub(super) fn asked(&mut self, call: &Call) {
        if let Some(heartbeat) = call.request::<ConsumerGroupHeartbeatRequest>() {
            let sent = self.heartbeats.entry(heartbeat.member_id.clone());
            sent.or_default()
                .insert((heartbeat.member_epoch, claimed(&heartbeat)));
        }
    }

    pub(super) fn audit(&mut self, audit: &Audit, verdicts: &mut Verdicts) -> Option<()> {
        if let Some((_, decision)) = audit.of::<Groups, GroupDecision>() {
            let replies = decision.outcome.replies.iter().map(|(_, reply)| reply);
            for code in replies
                .filter(|one| is_about_membership(one))
                .filter_map(error_in)
            {
                *self.undelivered.entry(code).or_default() += 1;
            }
            self.check_heartbeat(decision, verdicts);
        }

        match self.models.follow(audit)? {
            Ok(()) => {
                verdicts.check(&CAUSE_GROUP, Ok(()));
                verdicts.check(&ZOMBIES, Ok(()));
                verdicts.check(&RECONCILIATION, Ok(()));
            }
            Err(Problem::Innocent(problem)) => verdicts.check(&CAUSE_GROUP, Err(problem)),
            Err(Problem::Zombie(problem)) => verdicts.check(&ZOMBIES, Err(problem)),
            Err(Problem::Owner(problem)) => verdicts.check(&RECONCILIATION, Err(problem)),
        }
        Some(())
    }

    fn check_heartbeat(&self, decision: &GroupDecision, verdicts: &mut Verdicts) {
        if let Occasion::Request(_, request) = &decision.occasion
            && let Request::ConsumerHeartbeat { request, .. } = without_user(request)
            && let Some(sent) = self.heartbeats.get(&request.member_id)
            && request.member_epoch > 0
        {
            let is_sent = sent.contains(&(request.member_epoch, claimed(request)));
            verdicts.require(&RECONCILIATION, is_sent, || {
                format!("a coordinator decides about {request:?}, which its member has not sent")
            });
        }
    }

    pub(super) fn check_reply(
        &mut self,
        ledger: &Ledger,
        reply: &Reply,
        verdicts: &mut Verdicts,
    ) -> Option<()> {
        if let Some(code) = refusal_of_member(reply) {
            let undelivered = self.undelivered.entry(code).or_default();
            verdicts.require(&CAUSE_GROUP, *undelivered > 0, || {
                format!("{reply}, which no coordinator has decided")
            });
            *undelivered = undelivered.saturating_sub(1);
        }

        let request = reply.call.request::<OffsetCommitRequest>()?;
        let response = reply.response::<OffsetCommitRequest>()?;
        let group = &request.group_id;
        for topic in &response.topics {
            // The newest versions have the id of a topic instead of its name.
            let has_topic =
                |all: &BTreeSet<Str>| topic.name.is_empty() || all.contains(&topic.name);
            let same = request.topics.iter();
            let same = same.filter(|one| one.name == topic.name && one.topic_id == topic.topic_id);
            let entries = Vec::from_iter(same.flat_map(|one| &one.partitions));

            for answer in topic.partitions.iter().filter(|one| one.error_code == 0) {
                // A request may name a partition twice, and only one of the entries may be valid.
                let index = answer.partition_index;
                let mut asked = entries.iter().filter(|one| one.partition_index == index);
                let is_committed = asked.any(|one| {
                    let commit = (group.clone(), index, one.committed_offset);
                    ledger.commits.get(&commit).is_some_and(has_topic)
                });

                let holds = is_committed || !ledger.knows_topic(GROUPS_TOPIC);
                verdicts.require(&COMMITTED_OFFSET, holds, || {
                    let name = &topic.name;
                    format!(
                        "{group} is told that {name}-{index} is committed, and no record says so"
                    )
                });
            }
        }
        Some(())
    }
}

fn is_about_membership(reply: &milena_group::Reply) -> bool {
    use milena_group::Reply::*;

    matches!(
        reply,
        JoinGroup(_)
            | SyncGroup(_)
            | Heartbeat(_)
            | ConsumerHeartbeat(_)
            | StreamsHeartbeat(_)
            | ShareHeartbeat(_)
    )
}

#[cfg(test)]
mod tests {
    use milena_wire::messages::heartbeat_request::HeartbeatRequest;
    use milena_wire::messages::offset_commit_request::OffsetCommitRequestTopic;
    use milena_wire::messages::offset_commit_response::{
        OffsetCommitResponse, OffsetCommitResponseTopic,
    };

    use super::*;
    use crate::oracle::cause::history::{OK, Wire};
    use crate::oracle::model::story::{Log, assert_breaks, broken};

    fn fires(wire: Wire) -> Vec<&'static str> {
        let ledger = Log::of([]).ledger;
        broken(|verdicts| _ = Coordinators::default().check_reply(&ledger, &wire.reply(), verdicts))
    }

    #[test]
    fn a_refusal_that_no_coordinator_has_decided_is_reported() {
        let heartbeat = HeartbeatRequest::default();
        let answered = |code| Wire::default().exchange(3, &heartbeat, &Default::default(), code);
        assert!(fires(answered(ErrorCode::NotCoordinator)).is_empty());
        assert_eq!(fires(answered(ErrorCode::UnknownMemberId)), ["cause-group"]);
    }

    #[test]
    fn a_commit_without_a_committed_record_is_reported() {
        let request = OffsetCommitRequest {
            topics: vec![OffsetCommitRequestTopic {
                partitions: vec![Default::default()],
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = OffsetCommitResponse {
            topics: vec![OffsetCommitResponseTopic {
                partitions: vec![Default::default()],
                ..Default::default()
            }],
            ..Default::default()
        };
        let wire = Wire::default().exchange(8, &request, &response, OK);
        assert_eq!(fires(wire), ["committed-offset"]);
    }

    #[test]
    fn a_heartbeat_of_a_stranger_that_succeeds_is_reported() {
        let success = milena_group::Reply::Heartbeat(Default::default());
        assert_breaks(Request::Heartbeat(Default::default()), success, "zombies");
    }
}
