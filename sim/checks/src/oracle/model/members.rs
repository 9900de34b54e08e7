//! The model of the members of groups. Each timeout has two sides: a member stays until it has
//! passed on the coordinator's clock, and is gone once the coordinator has looked at it.
//!
//! | a member has | from | for |
//! | --- | --- | --- |
//! | a session | its last heartbeat, a load, or the answer to a request that has waited | its session timeout |
//! | the duty to join or to sync | the start of that phase of a classic rebalance | the longest rebalance timeout in the group |
//! | the duty to give up work | when it is told to | its rebalance timeout |
//!
//! Before that, only a request removes a member: one that asks for it, or the join of a successor.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_broker::Occasion;
use milena_group::{GroupView, Groups, MemberView, Protocol, Request, Stage};
use milena_types::{ErrorCode, Instant};
use milena_wire::Str;

use super::coordinators::{GroupDecision, Model, surroundings_of};
use super::member_answers::{against_refusal, against_success};
use super::member_requests::{AWAY, Asked, Step, error_in, granted, without_user};
use super::member_timers::{Duty, Timers, Window};
use super::owners;
use crate::oracle::state::written::Batches;

/// A coordinator checks the deadlines of one group at most every 10 ms.
const CHECK_DELAY: Duration = Duration::from_millis(20);
/// A member whose request waits needs no heartbeats. Kafka ends a first join after this time.
const WAITING_MAX: Duration = Duration::from_secs(300);

/// The ways in which a coordinator can be wrong about a member.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Problem {
    /// It refuses or removes one that must stay.
    Innocent(String),
    /// It accepts or keeps one that must go.
    Zombie(String),
    /// It gives a partition to one that must not have it.
    Owner(String),
}

/// The groups of one coordinator that have members.
#[derive(Default)]
pub(super) struct Members(BTreeMap<Str, Group>);

#[derive(Default)]
struct Group {
    view: GroupView,
    timers: BTreeMap<Str, Timers>,
    /// The member of each request that waits, by its token.
    waiting: BTreeMap<u64, Str>,
    /// When the last phase of a classic rebalance may have ended.
    phase_ends: Instant,
}

/// One decision, as it concerns one group.
struct Change<'a> {
    decision: &'a GroupDecision,
    group_id: &'a Str,
    /// The request with its immediate answer, which is `None` if it waits or has no code.
    asked: Option<(&'a Asked, Option<ErrorCode>)>,
    after: GroupView,
}

impl Model for Members {
    type Core = Groups;
    type Decision = GroupDecision;
    type Problem = Problem;

    fn load(_: Option<&Batches>) -> Option<Members> {
        Some(Members::default())
    }

    fn judge(&mut self, core: &Groups, decision: &GroupDecision) -> Result<(), Problem> {
        match &decision.occasion {
            Occasion::Activation => {
                let mut loaded = core.summary().groups.into_iter();
                loaded.try_for_each(|group| self.follow(core, decision, &group.id, None))
            }
            Occasion::Deadline => {
                let mut ids = Vec::from_iter(self.0.keys().cloned()).into_iter();
                ids.try_for_each(|id| self.follow(core, decision, &id, None))
            }
            Occasion::Request(token, request) => {
                let Some(asked) = Asked::of(request) else {
                    return Ok(());
                };
                let mut replies = decision.outcome.replies.iter();
                let reply = replies.find(|(answered, _)| answered == token);
                let code = reply.and_then(|(_, reply)| error_in(reply));
                self.follow(core, decision, &asked.group, Some((&asked, code)))
            }
            Occasion::Rest => {
                let now = decision.now.monotonic;
                let mut groups = self.0.iter();
                groups.try_for_each(|(id, group)| group.check_nobody_is_overdue(id, now))
            }
        }
    }
}

impl Members {
    fn follow(
        &mut self,
        core: &Groups,
        decision: &GroupDecision,
        group_id: &Str,
        asked: Option<(&Asked, Option<ErrorCode>)>,
    ) -> Result<(), Problem> {
        let change = Change {
            decision,
            group_id,
            asked,
            after: core.view(group_id),
        };

        let mut group = self.0.remove(group_id).unwrap_or_default();
        let verdict = group
            .check_answer(&change)
            .and(group.check_replies(&change))
            .and(group.check_members(&change))
            .and(group.check_owners(&change))
            .and(group.check_timeouts(&change));
        group.advance(change);

        // An empty group of another type than the classic one refuses other requests.
        if group.view.stage != Stage::Empty || group.view.protocol != Protocol::Classic {
            self.0.insert(group_id.clone(), group);
        }
        verdict
    }
}

impl Group {
    fn check_answer(&self, change: &Change) -> Result<(), Problem> {
        let Some((asked, code)) = change.asked else {
            return Ok(());
        };

        let waits = code.is_none() && asked.step == Step::Sync;
        if code == Some(ErrorCode::None) || waits {
            if let Some(fact) = against_success(&self.view, &change.after, asked) {
                let problem = format!("{asked} succeeds, although its sender {fact}");
                return Err(Problem::Zombie(problem));
            }
        } else if let Some(code) = code
            && let Some(fact) = against_refusal(&self.view, &change.after, asked, code)
        {
            let problem = format!("{asked} gets {}, although {fact}", code.name());
            return Err(Problem::Innocent(problem));
        }
        Ok(())
    }

    /// Checks what members are told, also in the replies to requests that have waited.
    fn check_replies(&self, change: &Change) -> Result<(), Problem> {
        use ErrorCode::{FencedInstanceId, IllegalGeneration, UnknownMemberId};

        let before = &self.view;
        let after = &change.after;
        for (token, reply) in &change.decision.outcome.replies {
            if let Some(id) = self.waiting.get(token)
                && after.members.contains_key(id)
                && let Some(code @ (UnknownMemberId | FencedInstanceId | IllegalGeneration)) =
                    error_in(reply)
            {
                let problem = format!("member {id} waits for {}, although it stays", code.name());
                return Err(Problem::Innocent(problem));
            }

            // A join that converts the group is answered before that.
            let is_converted =
                before.protocol != after.protocol && after.protocol == Protocol::Classic;
            if let Some((id, epoch)) = granted(reply)
                && let Some(member) = after.members.get(id)
                && (change.asked.is_some() || self.waiting.contains_key(token))
                && member.epoch != epoch
                && !is_converted
            {
                let problem = format!(
                    "member {id} is told epoch {epoch}, and has {}",
                    member.epoch
                );
                return Err(Problem::Innocent(problem));
            }
        }

        let has_rebalanced = before.stage == Stage::Joining && after.stage == Stage::Syncing;
        if has_rebalanced && after.generation <= before.generation {
            let problem = format!(
                "group {} rebalances without a new generation",
                change.group_id
            );
            return Err(Problem::Zombie(problem));
        }
        Ok(())
    }

    /// Checks who is gone, and who is still there.
    fn check_members(&self, change: &Change) -> Result<(), Problem> {
        let group = change.group_id;
        for (id, member) in &self.view.members {
            let is_gone = !change.after.members.contains_key(id);
            if is_gone && !self.may_lose(id, member, change) {
                let problem = format!("member {id} of group {group} is removed without a cause");
                return Err(Problem::Innocent(problem));
            }

            if let Some((asked, Some(ErrorCode::None))) = change.asked
                && asked.removes(id, member.instance_id.as_ref())
                && !is_gone
            {
                let problem = format!("member {id} of group {group} stays after it has left");
                return Err(Problem::Zombie(problem));
            }
        }

        let mut instances = BTreeSet::new();
        let members = change.after.members.values();
        for instance in members.filter_map(|member| member.instance_id.as_ref()) {
            if !instances.insert(instance) {
                let problem =
                    format!("two members of group {group} have the instance id {instance}");
                return Err(Problem::Zombie(problem));
            }
        }
        Ok(())
    }

    /// A new member has the timeouts that it has asked for, and not those of its predecessor.
    fn check_timeouts(&self, change: &Change) -> Result<(), Problem> {
        let Occasion::Request(_, request) = &change.decision.occasion else {
            return Ok(());
        };
        let (session_ms, rebalance_ms) = match without_user(request) {
            Request::JoinGroup { request, .. } => (
                Some(request.session_timeout_ms),
                request.rebalance_timeout_ms,
            ),
            Request::ConsumerHeartbeat { request, .. } => (None, request.rebalance_timeout_ms),
            _ => return Ok(()),
        };

        let millis = |span: Duration| span.as_millis() as i32;
        let members = change.after.members.iter();
        for (id, member) in members.filter(|(id, _)| !self.view.members.contains_key(*id)) {
            let has_rebalance =
                rebalance_ms <= 0 || millis(member.rebalance_timeout) == rebalance_ms;
            if member.session_timeout.map(millis) != session_ms || !has_rebalance {
                let problem =
                    format!("member {id} has other timeouts than it asks for: {member:?}");
                return Err(Problem::Innocent(problem));
            }
        }
        Ok(())
    }

    fn check_owners(&self, change: &Change) -> Result<(), Problem> {
        let request = match &change.decision.occasion {
            Occasion::Request(_, request) => Some(without_user(request)),
            _ => None,
        };
        let reply = change.decision.outcome.replies.last();
        let reply = reply.map(|(_, reply)| reply);
        owners::check(&self.view, &change.after, request, reply).map_err(Problem::Owner)
    }

    /// Whether `change` has a cause to remove the member `id`.
    fn may_lose(&self, id: &Str, member: &MemberView, change: &Change) -> bool {
        if let Some((asked, code)) = change.asked {
            // A member of the newer protocols says when its successor may come.
            let is_replaceable = member.protocol == Protocol::Classic
                || member.epoch == AWAY
                || !asked.is_modern_heartbeat();
            let is_successor = asked.instance.is_some() && asked.instance == member.instance_id;
            let is_refused = asked.member == *id && code == Some(ErrorCode::GroupMaxSizeReached);
            return asked.removes(id, member.instance_id.as_ref())
                || (asked.joins() && ((is_successor && is_replaceable) || is_refused));
        }

        let now = change.decision.now.monotonic;
        let Timers { session, duty, .. } = &self.timers[id];
        let grace = if self.is_waiting(id) && !self.timers[id].is_impatient {
            WAITING_MAX.saturating_sub(change.session_of(member))
        } else {
            Duration::ZERO
        };

        // Without a timeout, a rebalance ends in the decision that begins it.
        now >= session.earliest.after(grace)
            || duty.is_some_and(|(_, window)| now >= window.earliest)
            || (member.protocol == Protocol::Classic && member.rebalance_timeout.is_zero())
    }

    fn check_nobody_is_overdue(&self, group: &Str, now: Instant) -> Result<(), Problem> {
        let is_over = |window: Window| {
            window
                .latest
                .is_some_and(|end| now > end.after(CHECK_DELAY))
        };
        for (id, timers) in &self.timers {
            let what = match timers.duty {
                Some((duty, window)) if is_over(window) => format!("its time to {duty:?}"),
                _ if is_over(timers.session) && !self.is_waiting(id) => "its session".to_owned(),
                _ => continue,
            };
            let problem = format!("member {id} of group {group} stays after the end of {what}");
            return Err(Problem::Zombie(problem));
        }
        Ok(())
    }

    fn is_waiting(&self, id: &Str) -> bool {
        self.waiting.values().any(|member| member == id)
    }

    /// Starts and stops the timeouts after a decision.
    fn advance(&mut self, change: Change) {
        let now = change.decision.now.monotonic;
        let after = &change.after;
        let sender = change.sender(&self.view);

        // A load and a conversion give every member a new session.
        if self.view.protocol != after.protocol {
            self.timers.clear();
        }
        self.timers.retain(|id, _| after.members.contains_key(id));

        let mut answered = BTreeSet::new();
        for (token, _) in &change.decision.outcome.replies {
            answered.extend(self.waiting.remove(token));
        }
        if let Occasion::Request(token, _) = change.decision.occasion
            && let Some((asked, None)) = change.asked
            && matches!(asked.step, Step::Join(..) | Step::Sync)
        {
            self.waiting.extend(sender.clone().map(|id| (token, id)));
        }

        let phase = |view: &GroupView| (view.protocol, view.stage, view.generation);
        let begins_phase = phase(&self.view) != phase(after)
            && matches!(after.stage, Stage::Joining | Stage::Syncing);
        if begins_phase {
            self.phase_ends = now.after(longest_rebalance(after));
        }

        for (id, member) in &after.members {
            let own = change.asked.filter(|_| sender.as_ref() == Some(id));
            let mut timers = match self.timers.remove(id) {
                Some(timers) => timers,
                None => self.first_timers(member, &change),
            };

            let step = own.map(|(asked, _)| &asked.step);
            let renews = matches!(step, Some(Step::Heartbeat(_) | Step::Commit));
            timers.is_impatient = self.is_waiting(id) && (timers.is_impatient || renews);

            let is_heard = answered.contains(id) || (begins_phase && after.stage == Stage::Syncing);
            timers.follow_session(own, is_heard, after, now.after(change.session_of(member)));

            if after.protocol != Protocol::Classic {
                let has_stepped = own.is_some() && !change.decision.outcome.records.is_empty();
                timers.follow_own_duty(member, own, has_stepped, now);
            } else {
                if begins_phase {
                    timers.duty = Some(self.duty_in_phase(member, &change));
                }
                timers.follow_duty_in_phase(own);
            }
            self.timers.insert(id.clone(), timers);
        }
        self.view = change.after;
    }

    fn first_timers(&self, member: &MemberView, change: &Change) -> Timers {
        let now = change.decision.now.monotonic;
        let own = now.after(change.session_of(member));

        // A static member begins with the session timeout of its predecessor, and in its phase.
        let mut members = self.view.members.values();
        let predecessor = members
            .find(|other| other.instance_id.is_some() && other.instance_id == member.instance_id);
        let inherited = predecessor.map_or(own, |other| now.after(change.session_of(other)));
        let in_phase = Window {
            earliest: self.phase_ends,
            latest: None,
        };

        let is_classic = change.after.protocol == Protocol::Classic;
        Timers {
            session: Window {
                earliest: own.min(inherited),
                latest: Some(own.max(inherited)),
            },
            duty: (predecessor.is_some() && is_classic).then_some((Duty::Sync, in_phase)),
            is_impatient: false,
        }
    }

    /// The duty of `member` in the phase of a classic rebalance that `change` begins.
    fn duty_in_phase(&self, member: &MemberView, change: &Change) -> (Duty, Window) {
        let now = change.decision.now.monotonic;
        let longest = longest_rebalance(&self.view).max(longest_rebalance(&change.after));
        let duty = match change.after.stage {
            Stage::Joining => Duty::Join,
            _ => Duty::Sync,
        };

        // A static member that does not join stays until its session ends.
        let may_stay = duty == Duty::Join && member.instance_id.is_some();
        let window = Window {
            earliest: if may_stay {
                Instant(u64::MAX)
            } else {
                self.phase_ends
            },
            latest: (!may_stay).then_some(now.after(longest)),
        };
        (duty, window)
    }
}

impl Change<'_> {
    /// The member that has sent the request. One that joins without an id has just got it.
    fn sender(&self, before: &GroupView) -> Option<Str> {
        let (asked, _) = self.asked?;
        if asked.joins() && asked.member.is_empty() {
            let mut ids = self.after.members.keys();
            return ids.find(|id| !before.members.contains_key(*id)).cloned();
        }
        Some(asked.member.clone())
    }

    fn session_of(&self, member: &MemberView) -> Duration {
        member.session_timeout.unwrap_or_else(|| {
            let (_, cluster) = surroundings_of(self.decision);
            let config = cluster.group_config(self.group_id);
            match member.protocol {
                Protocol::Share => config.share.session_timeout,
                Protocol::Streams => config.streams.session_timeout,
                Protocol::Classic | Protocol::Consumer => config.consumer.session_timeout,
            }
        })
    }
}

fn longest_rebalance(group: &GroupView) -> Duration {
    let timeouts = group
        .members
        .values()
        .map(|member| member.rebalance_timeout);
    timeouts.max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use milena_group::{Caller, Reply};
    use milena_wire::messages::heartbeat_request::HeartbeatRequest;
    use milena_wire::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};

    use super::*;
    use crate::oracle::model::story::{SECOND, Story, of_groups};

    /// The only member leads generation 1, and has not sent its assignment.
    fn joined(session_timeout_ms: i32, rebalance_timeout_ms: i32) -> Story<Members> {
        let mut story = of_groups();
        let join = Request::JoinGroup {
            caller: Caller {
                version: 3,
                client_id: Str::new(),
                client_host: Str::new(),
                client: None,
            },
            entropy: [0, 0],
            request: JoinGroupRequest {
                group_id: "g".into(),
                session_timeout_ms,
                rebalance_timeout_ms,
                protocol_type: "test".into(),
                protocols: vec![JoinGroupRequestProtocol::default()],
                ..Default::default()
            },
        };
        assert_eq!(story.ask(join), Ok(()));
        assert_eq!(story.pass(Duration::ZERO, Duration::ZERO), Ok(()));
        story
    }

    #[test]
    fn each_timeout_has_two_sides() {
        for (session_ms, rebalance_ms) in [(1_000, 9_000), (9_000, 1_000)] {
            let pass = |span, believed| joined(session_ms, rebalance_ms).pass(span, believed);
            assert_eq!(pass(2 * SECOND, 2 * SECOND), Ok(()));
            assert!(matches!(
                pass(SECOND / 2, 2 * SECOND),
                Err(Problem::Innocent(_))
            ));
            assert!(matches!(
                pass(2 * SECOND, SECOND / 2),
                Err(Problem::Zombie(_))
            ));
        }
    }

    #[test]
    fn only_the_current_generation_is_accepted() {
        let answer = |generation_id, code: ErrorCode| {
            let mut story = joined(1_000, 1_000);
            let (member_id, _) = story.core.view(&"g".into()).members.pop_first().unwrap();
            let heartbeat = HeartbeatRequest {
                group_id: "g".into(),
                member_id,
                generation_id,
                ..Default::default()
            };
            story.ask_and_falsify(Request::Heartbeat(heartbeat), |outcome| {
                if let Reply::Heartbeat(response) = &mut outcome.replies[0].1 {
                    response.error_code = code.code();
                }
            })
        };

        assert_eq!(answer(1, ErrorCode::None), Ok(()));
        assert_eq!(answer(2, ErrorCode::IllegalGeneration), Ok(()));
        assert!(matches!(
            answer(2, ErrorCode::None),
            Err(Problem::Zombie(_))
        ));
        for code in [ErrorCode::IllegalGeneration, ErrorCode::UnknownMemberId] {
            assert!(matches!(answer(1, code), Err(Problem::Innocent(_))));
        }
    }
}
