//! The rebalance: all members join, the coordinator selects a protocol and a leader, and a new
//! generation begins.

use std::collections::BTreeMap;
use std::fmt::Arguments;
use std::time::Duration;

use bytes::Bytes;
use milena_machine::EventKind;
use milena_probe::{always, expensive, reachable, sometimes, verify};
use milena_types::{ErrorCode, Instant};
use milena_wire::Str;

use super::{Classic, Phase, sync_error};
use crate::Reply;
use crate::decision::Decision;
use crate::text::Members;

/// If none of the remaining members joins in time, the group waits again, for at least this long.
/// Clients choose the rebalance timeout, and may choose zero.
const WAIT_AGAIN_MIN: Duration = Duration::from_secs(1);

impl Classic {
    /// Begins a rebalance, or goes on with the one that the group is in.
    pub(super) fn rebalance(&mut self, decision: &mut Decision<'_>, reason: Arguments<'_>) {
        if !matches!(self.phase, Phase::Preparing { .. }) {
            self.begin_rebalance(decision, reason);
        }
        self.complete_join_if_ready(decision);
    }

    /// Begins a rebalance if a member was removed, or goes on with one that may have waited for it.
    pub(super) fn after_removal(
        &mut self,
        decision: &mut Decision<'_>,
        was_member: bool,
        reason: Arguments<'_>,
    ) {
        match self.phase {
            Phase::Empty => {}
            Phase::Preparing { .. } => self.complete_join_if_ready(decision),
            Phase::Completing { .. } | Phase::Stable { .. } if was_member => {
                self.rebalance(decision, reason)
            }
            Phase::Completing { .. } | Phase::Stable { .. } => {}
        }
    }

    fn begin_rebalance(&mut self, decision: &mut Decision<'_>, reason: Arguments<'_>) {
        always!(!matches!(self.phase, Phase::Preparing { .. }));
        decision.record(
            EventKind::RebalanceCause,
            format_args!("{reason} (in generation {})", self.generation),
        );

        // The interrupted generation has no assignment, and that of the one before it is over.
        if let Phase::Completing { .. } = self.phase {
            for member in self.members.values_mut() {
                member.assignment = Bytes::new();
            }
        }

        let now = decision.time();
        let timeout = self.rebalance_timeout();
        self.phase = match self.phase {
            Phase::Empty => {
                let delay = decision.settings.initial_rebalance_delay;
                Phase::Preparing {
                    until: now.after(delay),
                    extension: Some(timeout.saturating_sub(delay)),
                }
            }
            _ => Phase::Preparing {
                until: now.after(timeout),
                extension: None,
            },
        };
        self.check_phase();

        // Members that wait for an assignment must join again.
        self.refuse_syncs(decision, ErrorCode::RebalanceInProgress);
    }

    /// Refuses the requests of members that wait for an assignment. Their sessions begin again.
    pub(super) fn refuse_syncs(&mut self, decision: &mut Decision<'_>, code: ErrorCode) {
        let now = decision.time();
        for member in self.members.values_mut() {
            if let Some(token) = member.sync.take() {
                member.deadline = now.after(member.session());
                self.next_check = self.next_check.min(member.deadline);
                decision.reply(token, sync_error(code));
            }
        }
    }

    /// Completes the join phase when no member is missing. Groups that were empty wait for their
    /// delay.
    pub(super) fn complete_join_if_ready(&mut self, decision: &mut Decision<'_>) {
        if matches!(
            self.phase,
            Phase::Preparing {
                extension: None,
                ..
            }
        ) && self.has_all_joined()
        {
            self.complete_join(decision);
        }
    }

    /// Begins the next generation with the members that have joined.
    pub(super) fn complete_join(&mut self, decision: &mut Decision<'_>) {
        always!(matches!(self.phase, Phase::Preparing { .. }));

        // A static member keeps its place until its session ends, even if it does not join.
        let missing: Vec<Str> = self
            .members
            .iter()
            .filter(|(_, member)| member.join.is_none() && member.instance_id.is_none())
            .map(|(id, _)| id.clone())
            .collect();
        for member_id in &missing {
            self.remove_late(decision, member_id, "did not join the rebalance in time");
        }

        if !missing.is_empty() {
            reachable!("group: members did not join a rebalance in time");
        }

        if self.members.is_empty() {
            self.generation = next_generation(self.generation);
            self.become_empty(decision);
        } else if self.elect_joined_leader() {
            self.generation = next_generation(self.generation);
            self.begin_sync(decision);
        } else {
            sometimes!("only static members are left, and none of them joined");
            let wait = self.rebalance_timeout().max(WAIT_AGAIN_MIN);
            self.phase = Phase::Preparing {
                until: decision.time().after(wait),
                extension: None,
            };
            self.check_phase();
        }
    }

    /// Makes a member the leader that has joined. Returns whether there is one.
    fn elect_joined_leader(&mut self) -> bool {
        if let Some(leader) = &self.leader
            && let Some(member) = self.members.get(leader)
            && member.join.is_some()
        {
            return true;
        }

        let joined = self
            .members
            .iter()
            .find(|(_, member)| member.join.is_some());
        let Some((member_id, _)) = joined else {
            return false;
        };
        self.leader = Some(member_id.clone());
        true
    }

    fn become_empty(&mut self, decision: &mut Decision<'_>) {
        expensive!(
            self.joining == 0 && self.static_members.is_empty(),
            "nothing is left of the members of an empty group"
        );

        self.phase = Phase::Empty;
        self.protocol = None;
        self.leader = None;
        self.subscriptions = self.read_subscriptions();

        decision.note(format_args!("is empty in generation {}", self.generation));
        let record = self.to_record(decision.now.wall, |_, _| Bytes::new());
        decision.write_classic(Some(record));
    }

    /// Tells the members about the new generation.
    fn begin_sync(&mut self, decision: &mut Decision<'_>) {
        always!(self.leader.is_some());
        expensive!(
            self.members
                .values()
                .all(|member| member.join.is_some() || member.instance_id.is_some()),
            "only a static member enters a generation without a join"
        );

        self.protocol = Some(self.select_protocol());
        self.subscriptions = self.read_subscriptions();
        self.has_unsynced_predecessor = false;
        self.phase = Phase::Completing {
            until: decision.time().after(self.rebalance_timeout()),
        };
        self.check_phase();
        decision.record(
            EventKind::Rebalanced,
            format_args!(
                "generation {} has {}",
                self.generation,
                Members(self.members.len())
            ),
        );

        let mut joined = Vec::with_capacity(self.joining);
        let now = decision.time();
        for (member_id, member) in self.members.iter_mut() {
            member.is_new = false;
            member.has_synced = false;
            member.deadline = now.after(member.session());
            self.next_check = self.next_check.min(member.deadline);
            if let Some(token) = member.join.take() {
                joined.push((token, member_id.clone()));
            }
        }

        verify!(
            joined.len() == self.joining,
            "every join that was counted is answered"
        );
        self.joining = 0;
        for (token, member_id) in joined {
            decision.reply(token, Reply::JoinGroup(self.joined(&member_id)));
        }
    }

    /// The protocol that most members prefer among those that all of them support.
    pub(super) fn select_protocol(&self) -> Str {
        let is_common = |name: &Str| self.supporters.get(name) == Some(&self.members.len());
        let mut votes: BTreeMap<&Str, usize> = BTreeMap::new();
        for member in self.members.values() {
            let preferred = member
                .protocols
                .iter()
                .find(|protocol| is_common(&protocol.name));
            if let Some(preferred) = preferred {
                *votes.entry(&preferred.name).or_default() += 1;
            }
        }

        // Of several with as many votes, the first in alphabetical order wins.
        let winner = votes.into_iter().rev().max_by_key(|(_, votes)| *votes);
        winner.map(|(name, _)| name.clone()).unwrap_or_default()
    }

    /// The longest time that a member asks for.
    pub(super) fn rebalance_timeout(&self) -> Duration {
        let timeouts = self.members.values().map(|member| member.rebalance_timeout);
        super::millis(timeouts.max().unwrap_or(0))
    }

    /// Requires a check when the phase is over.
    pub(super) fn check_phase(&mut self) {
        self.check_at(self.phase_deadline());
    }

    pub(super) fn phase_deadline(&self) -> Instant {
        match self.phase {
            Phase::Empty => super::NEVER,
            Phase::Preparing { until, .. } | Phase::Completing { until } => until,
            Phase::Stable { sync_until } => sync_until,
        }
    }
}

/// Starts again at 1 after the last number, which a group does not reach in practice.
fn next_generation(generation: i32) -> i32 {
    generation.checked_add(1).unwrap_or(1)
}
