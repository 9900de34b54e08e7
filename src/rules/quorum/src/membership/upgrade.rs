//! Raises `kraft.version` from 0 to 1 (KIP-853). From then on a voter is identified by its node id
//! and directory id, and voters may be added and removed. At level 0 no record holds the directory
//! ids, so each voter reports its directory and its supported levels to every new leader. An
//! upgrade never changes which nodes vote.

use std::collections::BTreeMap;

use milena_machine::Now;
use milena_probe::{always, reachable};
use milena_types::{ErrorCode, Instant, LeaderEpoch, NodeId, Uuid};
use milena_wire::messages::k_raft_version_record::KRaftVersionRecord;

use crate::role::{Leader, Role};
use crate::state::Pending;
use crate::state::waiting::VoterChange;
use crate::{Action, Body, ControlRecord, Endpoint, Quorum, Voter, VoterSet, Voters, VotersOrigin};

impl Quorum {
    /// Raises the level. A request for the current level is answered at once if that level is
    /// committed.
    pub(crate) fn on_upgrade(
        &mut self,
        token: u64,
        kraft_version: i16,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let set = match self.upgraded(kraft_version, now.monotonic) {
            Ok(Some(set)) => set,
            Ok(None) => return self.answer(token, ErrorCode::None, Body::ChangeVoters, actions),
            Err(error) => return self.answer(token, error, Body::ChangeVoters, actions),
        };

        let ids = |set: &VoterSet| set.iter().map(|voter| voter.key.id).collect::<Vec<_>>();
        always!(
            ids(&set) == ids(&self.voters.set),
            "an upgrade does not change which nodes vote"
        );
        always!(
            self.pending.is_none(),
            "the shell already has a pending log operation"
        );
        reachable!("quorum: kraft.version was raised");

        let level = KRaftVersionRecord {
            version: 0,
            k_raft_version: kraft_version,
            ..Default::default()
        };
        let records = vec![
            ControlRecord::KRaftVersion(level),
            ControlRecord::Voters(set.to_wire()),
        ];

        // The voters record is the second of the batch.
        let origin = VotersOrigin::Log(self.log.end.next());
        let next = Voters {
            set,
            kraft_version,
            origin,
        };
        let until = now.monotonic.after(self.timeouts.request);
        let mut voter_change = VoterChange::new(token, next, until, false);

        // A voter without the record still matches nodes by id alone, and would accept the same
        // node with a new disk.
        voter_change.needs_all_voters = true;
        self.voter_change = Some(voter_change);

        self.pending = Some(Pending::Control);
        actions.push(Action::AppendControl {
            epoch: self.epoch(),
            records,
        });
    }

    /// The voter set at `kraft_version`; `None` when the quorum is already at that level.
    fn upgraded(&self, kraft_version: i16, now: Instant) -> Result<Option<VoterSet>, ErrorCode> {
        if kraft_version == self.voters.kraft_version
            && self.leadership().is_self
            && self.is_voter_set_committed()
        {
            return Ok(None);
        }

        self.may_write_voters(None)?;
        let Role::Leader(leader) = &self.role else {
            return Err(ErrorCode::NotLeaderOrFollower);
        };
        if kraft_version < self.voters.kraft_version
            || !self.unready(leader, kraft_version, now).is_empty()
        {
            return Err(ErrorCode::InvalidUpdateVersion);
        }

        let mut voters = Vec::new();
        for voter in self.voters.set.iter() {
            voters.push(self.with_reported_info(&leader.reported_voters, voter));
        }

        match VoterSet::new(voters) {
            Ok(set) => Ok(Some(set)),
            Err(_) => Err(ErrorCode::InvalidUpdateVersion),
        }
    }

    /// Stores the endpoints, directory id and levels that a voter reported. At kraft.version 0 no
    /// record holds them, so they last as long as this leader.
    pub(crate) fn store_voter_info(
        &mut self,
        voter: &Voter,
        epoch: Option<LeaderEpoch>,
    ) -> ErrorCode {
        always!(
            self.voters.kraft_version < 1,
            "the log already holds this information"
        );

        let error = self.check_leads(epoch.unwrap_or(self.epoch()));
        if error.is_error() {
            return error;
        }
        if self.voters.set.get(voter.key.id).is_none() {
            return ErrorCode::VoterNotFound;
        }

        if voter.key.directory == Uuid::ZERO
            || self.check_voter(voter).is_err()
            || self.has_new_loopback_address(voter)
        {
            return ErrorCode::InvalidRequest;
        }

        let Role::Leader(leader) = &mut self.role else {
            return ErrorCode::NotLeaderOrFollower;
        };

        leader.reported_voters.insert(voter.key.id, voter.clone());
        ErrorCode::None
    }

    /// Whether `voter` reports a loopback address although the other voters reach it at another
    /// address now. With that address in the voter set they would connect to their own machines,
    /// and no leader could be elected again.
    pub(crate) fn has_new_loopback_address(&self, voter: &Voter) -> bool {
        let is_loopback = |endpoint: &Endpoint| {
            endpoint.host == "localhost"
                || endpoint.host.starts_with("127.")
                || endpoint.host == "::1"
        };

        let known = self.voters.set.endpoints(voter.key.id);
        let is_known_remote = !known.is_empty() && !known.iter().any(is_loopback);
        is_known_remote && voter.endpoints.iter().any(is_loopback)
    }

    /// The voters that block `kraft_version`: they have not reported to this leader, do not support
    /// the level, or do not fetch with the reported directory id.
    pub(crate) fn unready(&self, leader: &Leader, kraft_version: i16, now: Instant) -> Vec<NodeId> {
        if kraft_version <= self.voters.kraft_version {
            return Vec::new();
        }

        let supports = |(min, max): (i16, i16)| (min..=max).contains(&kraft_version);
        let is_ready = |id: NodeId| {
            if id == self.local.id {
                return supports(self.kraft_versions);
            }
            let Some(reported) = leader.reported_voters.get(&id) else {
                return false;
            };
            let Some((_, progress)) = leader.replicas().find(|(key, _)| **key == reported.key)
            else {
                return false;
            };

            let is_fetching = now.since(progress.fetched_at) < self.timeouts.check_quorum();
            is_fetching && supports(reported.kraft_versions)
        };

        let ids = self.voters.set.iter().map(|voter| voter.key.id);
        ids.filter(|id| !is_ready(*id)).collect()
    }

    /// The entry of `voter` as that voter describes itself, with its directory id.
    fn with_reported_info(&self, reported: &BTreeMap<NodeId, Voter>, voter: &Voter) -> Voter {
        if voter.key.id != self.local.id {
            return reported.get(&voter.key.id).unwrap_or(voter).clone();
        }

        // A sole voter may have no listener for other nodes. Then it keeps the configured address.
        let mut own = self.own_voter();
        if own.endpoints.is_empty() || self.has_new_loopback_address(&own) {
            own.endpoints.clone_from(&voter.endpoints);
        }

        own
    }
}
