//! A coordinator refuses zombies (G12): members that have left, that were replaced by a successor
//! with their instance id, whose classic generation is over, or that have not asked for their
//! assignment in time. None of their commits, heartbeats and SyncGroup requests succeeds.
//!
//! A classic group writes nothing while it rebalances, so the next coordinator may take such a
//! member back. What one coordinator has shown therefore counts only until the next load.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::{ApiKey, Str};

use super::requests::{GroupRequest, Protocol, Step, granted, is_load, requests};
use crate::observation::{Call, Observation, Reply};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "zombies",
    promise: "A member that has left, was replaced or has missed a rebalance cannot commit, \
              get an assignment or stay",
    guarantees: &["G12"],
    observes: &["Asked", "Answered", "Coordinator"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Zombies::default())
}

#[derive(Default)]
struct Zombies {
    groups: BTreeMap<Str, Group>,
    /// The requests without a reply whose replies will count, by the number of their call.
    open: BTreeMap<u64, Vec<GroupRequest>>,
}

#[derive(Default)]
struct Group {
    /// Whether it may be of another type than the classic one, so that each member has an epoch of
    /// its own.
    has_member_epochs: bool,
    /// The member ids in joins without a reply, by the number of their call.
    joining: BTreeMap<u64, Str>,
    /// The longest rebalance timeout that a member has asked for.
    rebalance_timeout: Duration,
    /// The members and the generations for which they have sent SyncGroup.
    synced: BTreeSet<(Str, i32)>,
    shown: Shown,
}

/// A classic generation whose leader was asked for an assignment.
struct Generation {
    number: i32,
    leader: Str,
    /// When members must have sent SyncGroup, even by a clock that runs at half speed.
    sync_until: Duration,
    /// The number of the first reply to a call after that time. A broker that was paused may answer
    /// one call before it looks at its deadlines.
    overdue_since: Option<u64>,
}

/// What the replies since the last load have shown. Each fact has the number of its reply.
#[derive(Default)]
struct Shown {
    /// The generation or epoch in which each member has joined last.
    generations: BTreeMap<Str, (i32, u64)>,
    /// The members and their generations that are over.
    outdated: BTreeMap<(Str, i32), u64>,
    /// The member that has each instance id.
    holders: BTreeMap<Str, (Str, u64)>,
    /// The members that are gone, and why.
    gone: BTreeMap<Str, (&'static str, u64)>,
    newest: Option<Generation>,
}

impl Oracle for Zombies {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Asked(call) => self.called(call),
            Observation::Answered(reply) => return self.answered(reply),
            _ if is_load(seen) => {
                self.open.clear();
                for group in self.groups.values_mut() {
                    group.shown = Shown::default();
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl Zombies {
    fn called(&mut self, call: &Call) {
        for request in requests(call) {
            let group = self.groups.entry(request.group.clone()).or_default();
            if let Step::Join(join) = &request.step {
                group.has_member_epochs |= join.protocol != Protocol::Classic;
                group.joining.insert(call.number, request.member.clone());
                group.rebalance_timeout = group.rebalance_timeout.max(join.rebalance_timeout);

                // Only a classic group gives a member that returns a new id.
                if group.has_member_epochs {
                    group.shown.gone.remove(&request.member);
                }
            } else if let Step::Sync = request.step {
                group.synced.insert((request.member.clone(), request.epoch));
            }

            if !call.has_deposed_leader {
                self.open.entry(call.number).or_default().push(request);
            }
        }
    }

    fn answered(&mut self, reply: &Reply) -> Result<(), String> {
        let call = &reply.call;
        for request in self.open.remove(&call.number).unwrap_or_default() {
            let group = self.groups.entry(request.group.clone()).or_default();
            group.joining.remove(&call.number);
            if !reply.errors.is_empty() {
                continue;
            }

            match request.step {
                Step::Join(_) => group.joined(&request, reply),
                Step::Leave => group.removed(&request.member, "has left", reply),
                Step::Offsets if call.api == ApiKey::OffsetFetch => {}
                Step::Offsets | Step::Sync | Step::Heartbeat | Step::Reconcile(_) => {
                    if let Some(fact) = group.objection(&request, call) {
                        let GroupRequest { member, group, .. } = request;
                        return Err(format!(
                            "{call} succeeded, although member {member} of group {group} {fact}"
                        ));
                    }
                    if let Some(newest) = &mut group.shown.newest
                        && call.at > newest.sync_until
                    {
                        newest.overdue_since.get_or_insert(reply.number);
                    }
                }
                Step::Inspect(_) | Step::Configure => {}
            }
        }
        Ok(())
    }
}

impl Group {
    fn joined(&mut self, request: &GroupRequest, reply: &Reply) {
        let Some(granted) = granted(reply) else {
            return;
        };
        self.shown.gone.remove(&granted.member);

        if let Some(instance) = request.instance.clone() {
            let holder = (granted.member.clone(), reply.number);
            if let Some((predecessor, since)) = self.shown.holders.insert(instance, holder)
                && predecessor != granted.member
                && since < reply.call.number
            {
                self.removed(&predecessor, "was replaced", reply);
            }
        }

        let shown = &mut self.shown;
        if let Some(response) = reply.response::<JoinGroupRequest>()
            && !response.members.is_empty()
            && !response.skip_assignment
        {
            shown.newest = Some(Generation {
                number: response.generation_id,
                leader: response.member_id,
                sync_until: reply.at + self.rebalance_timeout * 2,
                overdue_since: None,
            });
        }

        for (member, (generation, _)) in &shown.generations {
            if *generation < granted.epoch {
                let key = (member.clone(), *generation);
                shown.outdated.entry(key).or_insert(reply.number);
            }
        }
        let generation = (granted.epoch, reply.number);
        shown.generations.insert(granted.member, generation);
    }

    /// Notes that `reply` shows that `member` is gone, unless a join may bring it back.
    fn removed(&mut self, member: &Str, reason: &'static str, reply: &Reply) {
        let last_join = self.shown.generations.get(member);
        let may_be_back = last_join.is_some_and(|(_, number)| *number > reply.call.number)
            || self.joining.values().any(|joining| joining == member);
        if !may_be_back {
            let gone = (reason, reply.number);
            self.shown.gone.insert(member.clone(), gone);
        }
    }

    /// What was known before `call` that makes the sender of `request` a zombie.
    fn objection(&self, request: &GroupRequest, call: &Call) -> Option<String> {
        // Without a generation, a client does not act as a member.
        let generation = request.epoch;
        if generation < 0 {
            return None;
        }

        if let Some((reason, since)) = self.shown.gone.get(&request.member)
            && *since < call.number
        {
            return Some((*reason).to_owned());
        }

        if self.has_member_epochs {
            return None;
        }

        let key = (request.member.clone(), generation);
        let was_known = |since: &u64| *since < call.number;
        if self.shown.outdated.get(&key).is_some_and(was_known) {
            return Some(format!(
                "is in generation {generation}, and a later one has begun"
            ));
        }

        // The predecessor of a static member may have sent SyncGroup for it.
        let newest = self.shown.newest.as_ref()?;
        let must_sync = request.instance.is_none() || request.member == newest.leader;
        let is_overdue = newest.number == generation
            && newest.overdue_since.as_ref().is_some_and(was_known)
            && !self.synced.contains(&key);
        (must_sync && is_overdue).then(|| {
            format!("has sent no SyncGroup in generation {generation} within the rebalance timeout")
        })
    }
}

#[cfg(test)]
mod tests {
    use milena_wire::messages::heartbeat_request::HeartbeatRequest;
    use milena_wire::messages::join_group_response::{JoinGroupResponse, JoinGroupResponseMember};
    use milena_wire::messages::leave_group_request::LeaveGroupRequest;
    use milena_wire::messages::offset_commit_request::OffsetCommitRequest;

    use super::*;
    use crate::oracle::cause::history::{OK, Wire};

    const FIRES: [&str; 1] = ["zombies"];

    fn join(wire: Wire, member: &'static str, instance: &'static str, generation_id: i32) -> Wire {
        let request = JoinGroupRequest {
            group_instance_id: Some(instance.into()),
            ..Default::default()
        };
        let response = JoinGroupResponse {
            member_id: member.into(),
            generation_id,
            protocol_name: Some("range".into()),
            ..Default::default()
        };
        wire.exchange(5, &request, &response, OK)
    }

    /// Member `a` has the instance id `i` and generation 1.
    fn joined() -> Wire {
        join(Wire::default(), "a", "i", 1)
    }

    /// The oracles that are broken if `a` then commits in generation 1.
    fn then_commits(wire: Wire) -> Vec<&'static str> {
        let request = OffsetCommitRequest {
            member_id: "a".into(),
            generation_id_or_member_epoch: 1,
            ..Default::default()
        };
        wire.exchange(8, &request, &Default::default(), OK).fires()
    }

    #[test]
    fn a_commit_in_a_generation_that_is_over_is_reported() {
        assert!(then_commits(join(joined(), "b", "j", 1)).is_empty());
        assert_eq!(then_commits(join(joined(), "b", "j", 2)), FIRES);
        assert!(then_commits(join(joined(), "b", "j", 2).load()).is_empty());
    }

    #[test]
    fn a_leader_that_stays_without_an_assignment_is_reported() {
        let request = JoinGroupRequest {
            rebalance_timeout_ms: 1_000,
            ..Default::default()
        };
        let response = JoinGroupResponse {
            member_id: "a".into(),
            generation_id: 1,
            protocol_name: Some("range".into()),
            members: vec![JoinGroupResponseMember::default()],
            ..Default::default()
        };
        let heartbeat = HeartbeatRequest {
            member_id: "a".into(),
            generation_id: 1,
            ..Default::default()
        };

        let stays_for = |seconds| {
            let leading = Wire::default().exchange(5, &request, &response, OK);
            let late = leading.wait(Duration::from_secs(seconds));
            then_commits(late.exchange(3, &heartbeat, &Default::default(), OK))
        };
        assert!(stays_for(1).is_empty());
        assert_eq!(stays_for(3), FIRES);
    }

    #[test]
    fn a_commit_of_a_member_that_is_gone_is_reported() {
        assert_eq!(then_commits(join(joined(), "b", "i", 1)), FIRES);

        let leave = LeaveGroupRequest {
            member_id: "a".into(),
            ..Default::default()
        };
        let left = joined().exchange(2, &leave, &Default::default(), OK);
        assert_eq!(then_commits(left), FIRES);
    }
}
