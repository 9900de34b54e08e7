//! A follower keeps its own entry in the voter set up to date. Every fetch timeout it checks the
//! entry and sends a request to the leader when one is needed:
//!
//! - A voter whose endpoints or versions differ from its entry updates it (KIP-853).
//! - Under `kraft.version` 0 no record holds this information, so a voter reports it to each new
//!   leader.
//! - A controller that is not a voter joins, if `controller.quorum.auto.join.enable` is set
//!   (KIP-1186). After a disk was replaced this takes two steps, remove and add, because the voter
//!   set holds one directory per node. A process joins only once, or it would undo its own removal.

use milena_machine::Now;
use milena_probe::reachable;
use milena_types::Instant;

use crate::message::{Change, ChangeVotersRequest};
use crate::role::Role;
use crate::{Quorum, Request, Voter};

impl Quorum {
    /// The voter change to request from the leader instead of the next fetch, if any.
    pub(crate) fn wanted_change(&mut self, now: Now) -> Option<Request> {
        if self.has_joined() {
            self.auto_join = false;
        }

        let change = self.own_change(now.monotonic);
        let timeout = self.timeouts.fetch;
        let Role::Follower(follower) = &mut self.role else {
            return None;
        };

        if follower
            .update_deadline
            .is_some_and(|deadline| deadline <= now.monotonic)
        {
            follower.update_deadline = Some(now.monotonic.after(timeout));
        }

        let change = change?;
        reachable!("quorum: a follower asked for a change of its own place among the voters");

        // The follower needs no acknowledgement, because it sees the result in the log.
        Some(Request::ChangeVoters(ChangeVotersRequest {
            change,
            epoch: Some(self.epoch()),
            ack_when_committed: false,
        }))
    }

    /// Whether this follower is a voter for certain. A log that is behind may lack its removal, and
    /// a record that is not committed may be truncated.
    fn has_joined(&self) -> bool {
        let committed = self.leader_high_watermark;
        let has_caught_up = committed.is_some_and(|end| end.offset() <= self.log.end);
        self.is_voter() && has_caught_up && self.voters.is_committed(committed)
    }

    /// The change that this follower's own entry needs, if the next check is due.
    fn own_change(&self, now: Instant) -> Option<Change> {
        let Role::Follower(follower) = &self.role else {
            return None;
        };

        let is_due = follower
            .update_deadline
            .is_some_and(|deadline| deadline <= now);
        if !is_due {
            return None;
        }

        let own = self.own_voter();
        if self.voters.kraft_version < 1 {
            let must_report = self.is_voter() && !follower.has_updated;
            return must_report.then_some(Change::Update(own));
        }

        match self.voters.set.get(self.local.id) {
            Some(member) if member.key.is_same(self.local) => {
                let is_outdated = *member != own && !follower.has_updated;
                is_outdated.then_some(Change::Update(own))
            }
            Some(other_disk) => self.auto_join.then_some(Change::Remove(other_disk.key)),
            None => self.auto_join.then_some(Change::Add(own)),
        }
    }

    /// The entry that this replica should have in the voter set.
    pub(super) fn own_voter(&self) -> Voter {
        Voter {
            key: self.local,
            endpoints: self.endpoints.clone(),
            kraft_versions: self.kraft_versions,
        }
    }

    /// The leader accepted the update.
    pub(crate) fn on_change_answer(&mut self) {
        let is_voter = self.is_voter();
        if let Role::Follower(follower) = &mut self.role {
            follower.has_updated |= is_voter;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use milena_machine::React;
    use milena_types::{HighWatermark, LeaderEpoch, NodeId, Offset, Timestamp, Uuid};

    use super::*;
    use crate::voters::tests::voter;
    use crate::{Action, ElectionState, Event, Setup, VoterSet, Voters, VotersOrigin};

    fn asked(change: impl Fn(&mut Setup)) -> Option<Change> {
        asked_after(change, |_, _| {})
    }

    /// The change that a follower of voter 1 requests after `meanwhile` and the fetch timeout. The
    /// voters are 1 to 3.
    fn asked_after(
        change: impl Fn(&mut Setup),
        meanwhile: impl Fn(&mut Quorum, Now),
    ) -> Option<Change> {
        let set = VoterSet::new((1..=3).map(voter).collect()).unwrap();
        let voters = Voters {
            set,
            kraft_version: 1,
            origin: VotersOrigin::Bootstrap,
        };
        let saved = ElectionState {
            epoch: LeaderEpoch(1),
            leader: Some(NodeId(1)),
            voted: None,
        };
        let mut setup = Setup {
            saved: Some(saved),
            endpoints: voter(2).endpoints,
            auto_join: true,
            ..Setup::new(voter(2).key, voters)
        };
        change(&mut setup);

        let mut quorum = Quorum::new(setup);
        let mut actions = Vec::new();
        let at = |millis| Now {
            monotonic: Instant::default().after(Duration::from_millis(millis)),
            wall: Timestamp(0),
        };
        quorum.on_event(Event::Started, at(0), &mut actions);
        meanwhile(&mut quorum, at(1));

        let Role::Follower(follower) = &mut quorum.role else {
            panic!("not a follower")
        };

        follower.fetched(
            at(1500).monotonic,
            Duration::from_millis(2000),
            Duration::ZERO,
        );

        quorum.on_event(
            Event::Response {
                correlation: 0,
                response: None,
            },
            at(1990),
            &mut actions,
        );

        actions.clear();
        quorum.on_event(Event::Timer, at(2500), &mut actions);

        actions.into_iter().find_map(|action| match action {
            Action::Send {
                request: Request::ChangeVoters(request),
                ..
            } => Some(request.change),
            _ => None,
        })
    }

    #[test]
    fn a_follower_updates_its_entry_in_the_voter_set() {
        assert_eq!(asked(|_| {}), None, "the entry is up to date");
        let moved = asked(|setup| setup.endpoints[0].port = 1);
        assert!(matches!(moved, Some(Change::Update(own)) if own.endpoints[0].port == 1));
        let joins = asked(|setup| setup.local = voter(4).key);
        assert!(matches!(joins, Some(Change::Add(own)) if own.key == voter(4).key));
        let replaced = asked(|setup| setup.local.directory = Uuid::ONE);
        assert_eq!(replaced, Some(Change::Remove(voter(2).key)));
    }

    #[test]
    fn a_removed_voter_joins_again_only_if_it_was_behind_since_its_start() {
        for (committed, joins) in [(0, false), (5, true)] {
            let remove = |quorum: &mut Quorum, now| {
                quorum.leader_high_watermark = Some(HighWatermark(Offset(committed)));
                assert_eq!(quorum.wanted_change(now), None);
                quorum.voters.set = quorum.voters.set.without(NodeId(2)).unwrap();
            };
            assert_eq!(asked_after(|_| {}, remove).is_some(), joins);
        }
    }

    #[test]
    fn at_kraft_version_0_a_voter_reports_itself_to_the_leader() {
        let reported = asked(|setup| setup.voters.kraft_version = 0);
        assert!(matches!(reported, Some(Change::Update(own)) if own.key == voter(2).key));
    }

    #[test]
    fn a_controller_joins_only_with_auto_join_and_kraft_version_1() {
        assert_eq!(
            asked(|setup| (setup.local, setup.auto_join) = (voter(4).key, false)),
            None
        );
        assert_eq!(
            asked(|setup| (setup.local, setup.voters.kraft_version) = (voter(4).key, 0)),
            None
        );
    }
}
