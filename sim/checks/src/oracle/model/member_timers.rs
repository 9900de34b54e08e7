//! The timeouts of one member of a group, and the requests that start and stop them.

use milena_group::{GroupView, MemberView, Protocol};
use milena_types::{ErrorCode, Instant};

use super::member_requests::{AWAY, Asked, Step};

pub(super) struct Timers {
    pub session: Window,
    pub duty: Option<(Duty, Window)>,
    /// Whether it has renewed its session while it waits. In Kafka, a first join then ends with that.
    pub is_impatient: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Duty {
    Join,
    Sync,
    Revoke,
}

/// When a timeout ends. Kafka starts some of them again at steps where the model leaves that open.
#[derive(Clone, Copy)]
pub(super) struct Window {
    pub earliest: Instant,
    /// `None` if the timeout need not run at all.
    pub latest: Option<Instant>,
}

impl Timers {
    /// `own` is the member's request, if it has sent one. A session that begins now lasts until `end`.
    pub(super) fn follow_session(
        &mut self,
        own: Option<(&Asked, Option<ErrorCode>)>,
        is_heard: bool,
        group: &GroupView,
        end: Instant,
    ) {
        let accepted = own.filter(|(_, code)| {
            matches!(
                code,
                None | Some(ErrorCode::None | ErrorCode::RebalanceInProgress)
            )
        });
        let must_renew = accepted.is_some_and(|(asked, code)| match asked.step {
            Step::Heartbeat(_) => asked.epoch >= 0,
            Step::Commit => group.protocol == Protocol::Classic && code == Some(ErrorCode::None),
            _ => false,
        });

        if is_heard || must_renew {
            self.session = Window::at(end);
        } else if accepted.is_some() {
            self.session.earliest = self.session.earliest.min(end);
            self.session.latest = self.session.latest.max(Some(end));
        }
    }

    /// In a classic group, a join that waits and an accepted SyncGroup do their duty.
    pub(super) fn follow_duty_in_phase(&mut self, own: Option<(&Asked, Option<ErrorCode>)>) {
        let done = match own.map(|(asked, code)| (&asked.step, code)) {
            Some((Step::Join(..), None)) => Duty::Join,
            Some((Step::Sync, None | Some(ErrorCode::None))) => Duty::Sync,
            _ => return,
        };
        self.duty.take_if(|(duty, _)| *duty == done);
    }

    /// In other groups, each member has its own time for its next step.
    pub(super) fn follow_own_duty(
        &mut self,
        member: &MemberView,
        own: Option<(&Asked, Option<ErrorCode>)>,
        has_stepped: bool,
        now: Instant,
    ) {
        let end = now.after(member.rebalance_timeout);
        let running = self.duty.map(|(_, window)| window);
        let earliest = running.map_or(end, |window| window.earliest.min(end));

        // A classic member is told to join, and then to sync.
        if member.protocol == Protocol::Classic {
            let has_duty = match own.map(|(asked, code)| (&asked.step, code)) {
                Some((Step::Join(..), Some(ErrorCode::None))) => true,
                Some((_, Some(ErrorCode::RebalanceInProgress))) => true,
                Some((Step::Sync, Some(ErrorCode::None))) => false,
                _ => running.is_some(),
            };
            let latest = None;
            self.duty = (has_duty || member.is_revoking)
                .then_some((Duty::Join, Window { earliest, latest }));
            return;
        }

        // Each step of the member gives it the whole timeout again. For one that has left meanwhile,
        // the timeout runs only after a load.
        let latest = match running.and_then(|window| window.latest) {
            _ if member.epoch == AWAY => None,
            Some(latest) if has_stepped => Some(latest.max(end)),
            Some(latest) => Some(latest),
            None => Some(end),
        };
        self.duty = member
            .is_revoking
            .then_some((Duty::Revoke, Window { earliest, latest }));
    }
}

impl Window {
    pub(super) fn at(end: Instant) -> Window {
        Window {
            earliest: end,
            latest: Some(end),
        }
    }
}
