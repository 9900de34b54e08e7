//! A member of a group is refused only with a cause (D9):
//!
//! | it is told | only if |
//! | --- | --- |
//! | that it is fenced | its instance id may have a successor |
//! | that its instance id is in use | another member may have it, and has not left |
//! | that it or its group is unknown | a timeout may have passed, it was asked to leave, or a failover lost it before it was written |
//! | that its generation or epoch is wrong | it may be unknown, or may have got a newer one |
//! | that its protocol does not fit | a client has tried to join with another one |
//! | that the group has members | a client has tried to join |

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::ErrorCode;
use milena_wire::Str;

use super::group_members::Group;
use super::{Subject, errors_about, without_cause};
use crate::observation::{Call, Observation, Reply};
use crate::oracle::group::requests::{GroupRequest, Protocol, Step, is_load, requests};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Kafka's session timeout of consumer, streams and share groups.
const SESSION_DEFAULT: Duration = Duration::from_secs(45);

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "cause-group",
    promise: "A member is fenced only if it may have a successor, and is unknown or has a wrong \
              epoch only if it may have been removed or has moved on",
    guarantees: &["D9"],
    observes: &["Asked", "Answered", "Coordinator"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(GroupCauses {
        consumer_session: shortest(plan, "group.consumer.session.timeout.ms="),
        streams_session: shortest(plan, "group.streams.session.timeout.ms="),
        share_session: shortest(plan, "group.share.session.timeout.ms="),
        ..GroupCauses::default()
    })
}

/// The shortest session timeout that brokers have in the setting that starts with `prefix`.
fn shortest(plan: &Plan, prefix: &str) -> Duration {
    let mut shortest = SESSION_DEFAULT;
    for start in 0..plan.knobs.len().max(1) as u64 {
        for line in plan.properties(0, start).lines() {
            if let Some(ms) = line.strip_prefix(prefix).and_then(|ms| ms.parse().ok()) {
                shortest = shortest.min(Duration::from_millis(ms));
            }
        }
    }
    shortest
}

#[derive(Default)]
struct GroupCauses {
    consumer_session: Duration,
    streams_session: Duration,
    share_session: Duration,
    groups: BTreeMap<Str, Group>,
    /// The calls without a reply, by their numbers.
    open: BTreeMap<u64, Vec<OpenRequest>>,
    /// How often a group coordinator has loaded its state.
    loads: u64,
}

/// A request, with what was known when it was sent. Later answers prove nothing about it, since it
/// may have been decided before them.
struct OpenRequest {
    request: GroupRequest,
    /// The members that it is about, each with the time until which no timeout can remove it.
    members: Vec<(Str, Duration)>,
    loads: u64,
}

impl Oracle for GroupCauses {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Asked(call) => self.called(call),
            Observation::Answered(reply) => return self.answered(reply),
            _ if is_load(seen) => self.loads += 1,
            _ => {}
        }
        Ok(())
    }
}

impl GroupCauses {
    fn called(&mut self, call: &Call) {
        for request in requests(call) {
            let group = self.groups.entry(request.group.clone()).or_default();
            let members = group
                .members
                .iter()
                .filter(|(id, member)| match request.step {
                    Step::Inspect(protocol) => protocol.is_none_or(|of| of == member.protocol),
                    _ => **id == request.member,
                })
                .map(|(id, member)| (id.clone(), member.safe_until()))
                .collect();

            group.called(&request, call);
            self.open.entry(call.number).or_default().push(OpenRequest {
                request,
                members,
                loads: self.loads,
            });
        }
    }

    fn answered(&mut self, reply: &Reply) -> Result<(), String> {
        let Some(all) = self.open.remove(&reply.call.number) else {
            return Ok(());
        };

        // A coordinator that was replaced and does not know it answers from an old state.
        let has_failover = all.iter().any(|asked| asked.loads != self.loads);
        let is_current = !has_failover && !reply.call.has_deposed_leader;
        let result = if is_current {
            self.check(&all, reply)
        } else {
            Ok(())
        };

        let session = |protocol| match protocol {
            Protocol::Streams => self.streams_session,
            Protocol::Share => self.share_session,
            Protocol::Classic | Protocol::Consumer => self.consumer_session,
        };
        for OpenRequest { request, .. } in &all {
            if let Some(group) = self.groups.get_mut(&request.group) {
                group.answered(request, reply, is_current.then_some(self.loads), session);
            }
        }
        result
    }

    /// Holds the errors of `reply` against the `parts` of its call. It is enough that one part
    /// explains an error.
    fn check(&self, parts: &[OpenRequest], reply: &Reply) -> Result<(), String> {
        for code in errors_about(reply, Subject::Group) {
            let objections = parts.iter().map(|part| self.objection(part, reply, code));
            if let Some(objections) = objections.collect::<Option<Vec<String>>>() {
                return Err(without_cause(reply, code, &objections.join(", and ")));
            }
        }
        Ok(())
    }

    /// What in the history contradicts `code`. `None` if the error may have a cause.
    fn objection(&self, asked: &OpenRequest, reply: &Reply, code: ErrorCode) -> Option<String> {
        use ErrorCode::*;

        let request = &asked.request;
        let name = &request.group;
        let group = &self.groups[name];
        let has_one_protocol = group.protocols.len() == 1;
        let is_outsider = request.member.is_empty() && request.epoch < 0;

        // A member that surely was in the group when the request was decided.
        let present = asked.members.iter().find(|(id, safe_until)| {
            reply.at < *safe_until && !group.is_configured && !group.may_be_removed(id, self.loads)
        });
        let present = present.map(|(id, _)| id);

        match (code, &request.step) {
            (FencedInstanceId, _) => {
                let (id, _) = asked.members.first()?;
                (!group.may_be_replaced(id, self.loads))
                    .then(|| format!("member {id} of group {name} has no successor"))
            }
            (UnreleasedInstanceId, _) => (!group.may_have_holder(request, &reply.call))
                .then(|| format!("no other member of group {name} has its instance id")),

            (InconsistentGroupProtocol | GroupIdNotFound, Step::Join(join)) => {
                // A classic member must name its protocol type and an assignor.
                let is_complete = join.protocol != Protocol::Classic
                    || (join.names.len() > 1 && !join.names[0].is_empty());
                (has_one_protocol && is_complete)
                    .then(|| format!("all members of group {name} have the same protocol"))
            }
            // Classic members stay when their group becomes a consumer group.
            (GroupIdNotFound, Step::Inspect(Some(Protocol::Classic))) if !has_one_protocol => {
                Option::None
            }

            (NonEmptyGroup | GroupSubscribedToTopic, _) | (UnknownMemberId, Step::Offsets)
                if is_outsider && request.instance.is_none() =>
            {
                let has_no_members = group.protocols.is_empty();
                has_no_members.then(|| format!("nobody has joined group {name}"))
            }
            (UnknownMemberId | GroupIdNotFound, _) => {
                let id = present?;
                Some(format!(
                    "nothing can have removed member {id} of group {name}"
                ))
            }
            // As in Kafka, a static member whose join causes a downgrade may get no generation.
            (IllegalGeneration, _)
                if request.epoch == 0 && request.instance.is_some() && !has_one_protocol =>
            {
                Option::None
            }
            (IllegalGeneration | FencedMemberEpoch | StaleMemberEpoch, _) => {
                let id = present?;
                let epoch = request.epoch;
                let has_epoch = group.surely_has(id, epoch, &reply.call, self.loads);
                has_epoch.then(|| format!("member {id} of group {name} still has epoch {epoch}"))
            }

            // REBALANCE_IN_PROGRESS is a step of the classic protocol.
            _ => Option::None,
        }
    }
}

#[cfg(test)]
mod tests {
    use ErrorCode::{FencedInstanceId, FencedMemberEpoch, IllegalGeneration, UnknownMemberId};
    use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
    use milena_wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
    use milena_wire::messages::heartbeat_request::HeartbeatRequest;
    use milena_wire::messages::join_group_request::JoinGroupRequest;
    use milena_wire::messages::join_group_response::JoinGroupResponse;
    use milena_wire::messages::sync_group_request::SyncGroupRequest;

    use super::*;
    use crate::oracle::cause::history::*;

    const FIRES: [&str; 1] = ["cause-group"];
    const SESSION: Duration = Duration::from_secs(3);

    /// A process of the only static member joins generation 1, and gets the id `member`.
    fn join(wire: Wire, member: &'static str) -> Wire {
        let request = JoinGroupRequest {
            group_instance_id: Some("i".into()),
            session_timeout_ms: SESSION.as_millis() as i32,
            rebalance_timeout_ms: 60_000,
            ..Default::default()
        };
        let response = JoinGroupResponse {
            member_id: member.into(),
            generation_id: 1,
            protocol_name: Some("range".into()),
            ..Default::default()
        };
        wire.exchange(5, &request, &response, OK)
    }

    /// Member `a` has its assignment. It has replaced a predecessor.
    fn synced() -> Wire {
        let request = SyncGroupRequest {
            member_id: "a".into(),
            generation_id: 1,
            ..Default::default()
        };
        let joined = join(join(Wire::default(), "before"), "a");
        joined.exchange(3, &request, &Default::default(), OK)
    }

    fn heartbeat(wire: Wire, generation_id: i32, code: ErrorCode) -> Wire {
        let request = HeartbeatRequest {
            member_id: "a".into(),
            generation_id,
            ..Default::default()
        };
        wire.exchange(3, &request, &Default::default(), code)
    }

    /// A member of a consumer group sends the epoch `sent`, and gets `code` or the next epoch.
    fn reconcile(wire: Wire, sent: i32, code: ErrorCode) -> Wire {
        let request = ConsumerGroupHeartbeatRequest {
            member_id: "a".into(),
            member_epoch: sent,
            rebalance_timeout_ms: 60_000,
            ..Default::default()
        };
        let response = ConsumerGroupHeartbeatResponse {
            member_id: Some("a".into()),
            member_epoch: sent + 1,
            ..Default::default()
        };
        wire.exchange(1, &request, &response, code)
    }

    #[test]
    fn a_member_is_fenced_only_by_a_successor() {
        let then_fenced = |wire| heartbeat(wire, 1, FencedInstanceId).fires();
        assert_eq!(then_fenced(synced().load().wait(SESSION)), FIRES);
        assert!(then_fenced(join(synced(), "after")).is_empty());
    }

    #[test]
    fn a_member_is_unknown_only_after_its_session_or_if_it_was_never_written() {
        let then_unknown = |wire| heartbeat(wire, 1, UnknownMemberId).fires();
        assert_eq!(then_unknown(synced().load()), FIRES);
        assert!(then_unknown(synced().wait(SESSION)).is_empty());
        assert!(then_unknown(join(Wire::default(), "a").load()).is_empty());

        let renewed = heartbeat(synced().wait(SESSION / 2), 1, OK);
        assert_eq!(then_unknown(renewed.wait(SESSION / 2)), FIRES);
    }

    #[test]
    fn a_heartbeat_during_a_load_does_not_prove_that_a_member_is_still_there() {
        let accepted_late = || heartbeat(synced().wait(SESSION), 1, OK);
        let then_unknown = |wire| heartbeat(wire, 1, UnknownMemberId).fires();

        assert!(then_unknown(accepted_late().load()).is_empty());
        assert_eq!(then_unknown(accepted_late()), FIRES);
    }

    #[test]
    fn only_another_generation_is_illegal() {
        assert_eq!(heartbeat(synced(), 1, IllegalGeneration).fires(), FIRES);
        assert!(heartbeat(synced(), 0, IllegalGeneration).fires().is_empty());
    }

    #[test]
    fn only_another_member_epoch_is_fenced() {
        let in_epoch_2 = || reconcile(reconcile(Wire::default(), 0, OK), 1, OK).load();
        assert_eq!(reconcile(in_epoch_2(), 2, FencedMemberEpoch).fires(), FIRES);
        let outdated = reconcile(in_epoch_2(), 1, FencedMemberEpoch);
        assert!(outdated.fires().is_empty());
    }
}
