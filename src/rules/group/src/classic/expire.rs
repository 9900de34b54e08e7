//! The deadlines of a group: sessions, joins that were announced, and the phases of a rebalance.

use std::time::Duration;

use milena_probe::sometimes;
use milena_types::Instant;
use milena_wire::Str;

use super::{Classic, NEVER, Phase};
use crate::decision::Decision;

/// The shortest time between two checks of a group, so that no choice of timeouts by clients keeps
/// the coordinator busy.
pub(super) const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(1);

impl Classic {
    /// Begins to serve a group that was loaded or converted. Every member gets a full session.
    pub(crate) fn activate(&mut self, now: Instant) {
        self.subscriptions = self.read_subscriptions();
        for member in self.members.values_mut() {
            member.deadline = now.after(member.session());
        }
        self.next_check = self.earliest_deadline();
    }

    /// Lets a group rebalance that has more members than allowed, since the limit was lowered.
    pub(crate) fn shrink(&mut self, decision: &mut Decision<'_>) {
        let size = self.members.len();
        let max = decision.settings.max_size;
        self.rebalance(
            decision,
            format_args!("it has {size} members, and the limit is {max}"),
        );
    }

    /// Does what is due.
    pub(crate) fn expire(&mut self, decision: &mut Decision<'_>) {
        let now = decision.time();
        self.next_check = NEVER;
        self.expire_pending(decision);
        self.expire_sessions(decision);
        if self.phase_deadline() <= now {
            self.expire_phase(decision);
        }

        self.next_check = self.earliest_deadline().max(now.after(CHECK_INTERVAL_MIN));
    }

    /// Forgets clients that were asked to join with an id and did not.
    fn expire_pending(&mut self, decision: &mut Decision<'_>) {
        let now = decision.time();
        let gone: Vec<Str> = self
            .pending
            .iter()
            .filter(|(_, until)| **until <= now)
            .map(|(id, _)| id.clone())
            .collect();
        for member_id in &gone {
            self.pending.remove(member_id);
        }

        if !gone.is_empty() {
            sometimes!("a client was given a member id and never joined");
            self.complete_join_after_timeout(decision);
        }
    }

    /// Removes members that sent no heartbeat in time.
    fn expire_sessions(&mut self, decision: &mut Decision<'_>) {
        let now = decision.time();
        let mut failed: Vec<Str> = Vec::new();
        for (member_id, member) in self.members.iter_mut() {
            if member.deadline > now {
                continue;
            }

            if member.is_waiting() {
                // Its session begins again when it gets its answer.
                member.deadline = NEVER;
            } else {
                failed.push(member_id.clone())
            }
        }

        for member_id in &failed {
            // The removal of another member may have begun a generation, and with it new sessions.
            let member = self.members.get(member_id);
            if member.is_some_and(|member| member.deadline <= now) {
                self.remove_late(decision, member_id, "sent no heartbeat in time");
                self.rebalance(decision, format_args!("a member sent no heartbeat in time"));
                self.complete_join_after_timeout(decision);
            }
        }
    }

    /// Completes the join phase when no member is missing. A timeout also ends an initial delay.
    fn complete_join_after_timeout(&mut self, decision: &mut Decision<'_>) {
        if matches!(self.phase, Phase::Preparing { .. }) && self.has_all_joined() {
            self.complete_join(decision);
        }
    }

    fn expire_phase(&mut self, decision: &mut Decision<'_>) {
        let now = decision.time();
        match &mut self.phase {
            // Members are still arriving, so the first rebalance waits for one more delay.
            Phase::Preparing {
                until,
                extension: Some(remaining),
            } if self.has_new_member && !remaining.is_zero() => {
                let delay = decision.settings.initial_rebalance_delay.min(*remaining);
                self.has_new_member = false;
                *remaining -= delay;
                *until = now.after(delay);
            }
            Phase::Preparing { .. } => self.complete_join(decision),
            Phase::Completing { .. } | Phase::Stable { .. } => self.expire_syncs(decision),
            Phase::Empty => {}
        }
    }

    /// Removes members that did not ask for their assignment in time. If the leader is one of them,
    /// no other member has got an assignment.
    fn expire_syncs(&mut self, decision: &mut Decision<'_>) {
        if let Phase::Stable { sync_until } = &mut self.phase {
            *sync_until = NEVER;
        }

        let absent: Vec<Str> = self
            .members
            .iter()
            .filter(|(_, member)| !member.has_synced)
            .map(|(id, _)| id.clone())
            .collect();
        for member_id in &absent {
            self.remove_late(
                decision,
                member_id,
                "did not ask for its assignment in time",
            );
        }

        let count = absent.len() + usize::from(self.has_unsynced_predecessor);
        if count > 0 {
            sometimes!("members did not ask for their assignment in time");
            self.rebalance(
                decision,
                format_args!("{count} members did not ask for their assignment in time"),
            );

            // A group without members has no rebalance timeout to wait for clients with an id.
            if self.members.is_empty() && !self.is_empty() {
                self.complete_join(decision);
            }
        }
    }

    pub(super) fn earliest_deadline(&self) -> Instant {
        let sessions = self.members.values().map(|member| member.deadline);
        let pending = self.pending.values().copied();
        let earliest = sessions.chain(pending).min().unwrap_or(NEVER);
        earliest.min(self.phase_deadline())
    }
}
