//! What the wire shows about the members of one group: for how long each is surely a member, and in
//! which epoch. A request without a successful answer may have taken effect or not.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_types::ErrorCode;
use milena_wire::Str;

use crate::observation::{Call, Reply};
use crate::oracle::group::requests::{Granted, GroupRequest, Protocol, Step, Work, granted};

/// A group.
#[derive(Default)]
pub(super) struct Group {
    /// All that a coordinator has admitted.
    pub(super) members: BTreeMap<Str, Member>,
    /// The protocols and assignors with which clients have tried to join.
    pub(super) protocols: BTreeSet<(Protocol, Vec<Str>)>,
    /// The attempts to take an instance id, by the number of their call.
    claims: BTreeMap<u64, Claim>,
    /// The calls without a reply that may change an epoch, each with its member id.
    open_calls: BTreeMap<u64, Str>,
    /// The ids with which classic members are to join, and when each was asked for.
    offered: BTreeMap<Str, Duration>,
    /// The member ids that were asked to leave.
    leaving: BTreeSet<Str>,
    /// The instance ids that an administrator has asked to remove.
    leaving_instances: BTreeSet<Str>,
    /// Whether the group may have timeouts of its own.
    pub(super) is_configured: bool,
}

/// A join that may give an instance id to a new member.
struct Claim {
    instance: Str,
    /// Empty until the coordinator has chosen the id.
    member: Str,
    /// The number of its reply.
    answered: Option<u64>,
    /// The number of the reply that let its member leave.
    released: Option<u64>,
}

/// A member that was admitted.
pub(super) struct Member {
    pub(super) protocol: Protocol,
    instance: Option<Str>,
    /// The number of the call that admitted it.
    admitted_by: u64,
    session: Duration,
    rebalance_timeout: Duration,
    /// Its session began at this time or later.
    heard_at: Duration,
    /// Its rebalance timeout began at this time or later, if it runs.
    idle_at: Duration,
    /// Whether it may have to join, sync or revoke.
    may_have_duty: bool,
    work: Work,
    /// `None` if a request may have changed it unseen.
    epoch: Option<i32>,
    /// The number of the last reply to a call that may change the epoch.
    last_change: u64,
    /// A classic generation is soft state until its assignment is written. While the member has not
    /// got that: how many loads of coordinators there had been when it joined.
    unrecorded_since: Option<u64>,
    /// Whether a record has the member, so that it survives a load.
    is_recorded: bool,
}

impl Member {
    /// Before this time, no timeout can remove the member. A broker's clock may run faster by half.
    pub(super) fn safe_until(&self) -> Duration {
        let session_ends = self.heard_at + self.session * 2 / 3;
        session_ends.min(self.idle_at + self.rebalance_timeout * 2 / 3)
    }

    fn may_be_forgotten(&self, loads: u64) -> bool {
        self.unrecorded_since.is_some_and(|before| loads > before)
    }

    /// Takes a successful heartbeat. If another call of the member `is_open`, that one may have
    /// given it a duty.
    fn renew(&mut self, call: &Call, is_open: bool) {
        self.heard_at = self.heard_at.max(call.at);
        if !self.may_have_duty && !is_open {
            self.idle_at = self.idle_at.max(call.at);
        }
    }

    /// Takes the answer to a call that may change the epoch. `None` if it has failed.
    fn changed(&mut self, step: &Step, reply: &Reply, granted: Option<Granted>) {
        let is_overtaken = self.last_change > reply.call.number;
        self.last_change = reply.number;

        let Some(granted) = granted.filter(|_| !is_overtaken) else {
            self.epoch = None;
            self.may_have_duty = true;
            return;
        };

        self.epoch = Some(granted.epoch);
        match (granted.work, step) {
            (Some(work), _) if work != self.work => {
                self.work = work;
                self.may_have_duty = true;
            }
            (_, Step::Reconcile(Some(owned))) => self.may_have_duty = !owned.is_subset(&self.work),
            (_, Step::Join(_)) => self.may_have_duty = true,
            _ => {}
        }
    }
}

impl Group {
    /// Notes what `request` may do from now on.
    pub(super) fn called(&mut self, request: &GroupRequest, call: &Call) {
        match &request.step {
            Step::Join(join) => {
                self.protocols.insert((join.protocol, join.names.clone()));
                let is_new = join.protocol != Protocol::Classic || request.member.is_empty();
                if is_new && let Some(instance) = request.instance.clone() {
                    let claim = Claim {
                        instance,
                        member: request.member.clone(),
                        answered: None,
                        released: None,
                    };
                    self.claims.insert(call.number, claim);
                }
            }
            Step::Leave if request.member.is_empty() => {
                self.leaving_instances.extend(request.instance.clone());
            }
            Step::Leave => {
                self.leaving.insert(request.member.clone());
            }
            Step::Configure => self.is_configured = true,
            _ => {}
        }

        if let Step::Join(_) | Step::Reconcile(_) = request.step {
            self.open_calls.insert(call.number, request.member.clone());
        }
    }

    /// Takes the `reply` to `request`. `loads` is the number of loads so far, or `None` if the
    /// reply may come from a coordinator that was replaced. `session` is that of the brokers.
    pub(super) fn answered(
        &mut self,
        request: &GroupRequest,
        reply: &Reply,
        loads: Option<u64>,
        session: impl Fn(Protocol) -> Duration,
    ) {
        let call = &reply.call;
        let loads = loads.filter(|_| reply.errors.is_empty());
        let is_success = loads.is_some();

        if let Step::Join(_) | Step::Reconcile(_) = request.step {
            return self.change_answered(request, reply, loads, session);
        }

        let is_open = self.has_open_call(&request.member);
        let Some(member) = self.members.get_mut(&request.member) else {
            return;
        };
        match request.step {
            Step::Sync if is_success && member.epoch == Some(request.epoch) => {
                member.may_have_duty = false;
                member.unrecorded_since = None;
                member.is_recorded = true;
                member.idle_at = member.idle_at.max(call.at);
            }
            Step::Heartbeat if is_success => {
                // As in Kafka, a coordinator that loads accepts every heartbeat. So a member that
                // may have timed out before can be missing when that load ends.
                if call.at >= member.safe_until() {
                    member.is_recorded = false;
                    member.unrecorded_since = member.unrecorded_since.or(loads);
                }
                member.renew(call, is_open);
            }
            Step::Sync | Step::Heartbeat => {
                member.may_have_duty |= reply.errors.contains(&ErrorCode::RebalanceInProgress);
            }
            Step::Leave if is_success => {
                let claims = self.claims.values_mut();
                for claim in claims.filter(|claim| claim.member == request.member) {
                    let is_earlier = claim.answered.is_some_and(|number| number < call.number);
                    if is_earlier {
                        claim.released.get_or_insert(reply.number);
                    }
                }
            }
            _ => {}
        }
    }

    /// Takes the reply to a request that may admit a member or change its epoch. `loads` is `None`
    /// unless the reply is a success that counts.
    fn change_answered(
        &mut self,
        request: &GroupRequest,
        reply: &Reply,
        loads: Option<u64>,
        session: impl Fn(Protocol) -> Duration,
    ) {
        let call = &reply.call;
        self.open_calls.remove(&call.number);
        if reply.errors == [ErrorCode::MemberIdRequired] {
            let offer = granted(reply).map(|offer| (offer.member, call.at));
            self.offered.extend(offer);
        }

        let granted = loads.and_then(|_| granted(reply));
        let id = granted
            .as_ref()
            .map_or(&request.member, |new| &new.member)
            .clone();
        if let Some(claim) = self.claims.get_mut(&call.number) {
            claim.answered = Some(reply.number);
            claim.member = id.clone();
        }

        if let (Step::Join(join), Some(loads)) = (&request.step, loads) {
            let session = join.session.unwrap_or_else(|| session(join.protocol));
            let member = self.admit(&id, join.protocol, request, call);
            member.session = member.session.min(session);
            member.rebalance_timeout = member.rebalance_timeout.min(join.rebalance_timeout);
            if join.protocol == Protocol::Classic {
                member.unrecorded_since.get_or_insert(loads);
            }
        }

        let is_open = self.has_open_call(&id);
        if let Some(member) = self.members.get_mut(&id) {
            member.changed(&request.step, reply, granted);
            // JoinGroup does not always renew a session.
            if loads.is_some() && member.protocol != Protocol::Classic {
                member.renew(call, is_open);
            }
        }
    }

    fn has_open_call(&self, id: &Str) -> bool {
        self.open_calls.values().any(|sender| sender == id)
    }

    /// Whether the member `id` had `epoch` all the time since `call`, after `loads` loads in all.
    pub(super) fn surely_has(&self, id: &Str, epoch: i32, call: &Call, loads: u64) -> bool {
        let member = &self.members[id];
        let mut open_calls = self.open_calls.iter();
        let is_changing = member.last_change > call.number
            || open_calls.any(|(number, sender)| sender == id && *number != call.number);
        member.epoch == Some(epoch) && !is_changing && !member.may_be_forgotten(loads)
    }

    /// Whether something other than a timeout may have removed the member `id`.
    pub(super) fn may_be_removed(&self, id: &Str, loads: u64) -> bool {
        let member = &self.members[id];
        let is_leaving = self.leaving.contains(id)
            || (member.instance.iter()).any(|instance| self.leaving_instances.contains(instance));
        is_leaving || self.may_be_replaced(id, loads)
    }

    /// Whether the instance id of the member `id` may belong to another member.
    pub(super) fn may_be_replaced(&self, id: &Str, loads: u64) -> bool {
        let member = &self.members[id];

        // As in Kafka, a classic member that joins during a rebalance is not written. The next
        // coordinator does not know it, or knows its predecessor.
        if !member.is_recorded && member.may_be_forgotten(loads) {
            return true;
        }

        self.claims.values().any(|claim| {
            let is_earlier = claim.answered.is_some_and(|n| n < member.admitted_by);
            member.instance.as_ref() == Some(&claim.instance) && claim.member != *id && !is_earlier
        })
    }

    /// Whether another member may have had the instance id in `request` at the time of `call`.
    pub(super) fn may_have_holder(&self, request: &GroupRequest, call: &Call) -> bool {
        self.claims.values().any(|claim| {
            let is_released = claim.released.is_some_and(|number| number < call.number);
            let is_other = claim.member != request.member;
            request.instance.as_ref() == Some(&claim.instance) && is_other && !is_released
        })
    }

    /// The member `id`, which is created if `call` is its first join.
    fn admit(
        &mut self,
        id: &Str,
        protocol: Protocol,
        request: &GroupRequest,
        call: &Call,
    ) -> &mut Member {
        // A classic member may have joined this generation before, with an answer that was lost,
        // or as its predecessor. Its timeouts then run already.
        let is_classic = protocol == Protocol::Classic;
        let offered_at = self.offered.remove(id).unwrap_or_default();
        let is_new = !is_classic || request.member.is_empty();

        self.members.entry(id.clone()).or_insert_with(|| Member {
            protocol,
            instance: request.instance.clone(),
            admitted_by: call.number,
            session: Duration::MAX,
            rebalance_timeout: Duration::MAX,
            heard_at: if is_new { call.at } else { offered_at },
            idle_at: if is_classic { offered_at } else { call.at },
            may_have_duty: true,
            work: Work::new(),
            epoch: None,
            last_change: 0,
            unrecorded_since: None,
            is_recorded: !is_classic,
        })
    }
}
