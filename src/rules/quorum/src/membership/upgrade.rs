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

        // the voters record is the second of the batch
        let origin = VotersOrigin::Log(self.log.end.next());
        let until = now.monotonic.after(self.timeouts.request);
        let mut voter_change = VoterChange::new(
            token,
            Voters {
                set,
                kraft_version,
                origin,
            },
            until,
            false,
        );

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

        let voters = self
            .voters
            .set
            .iter()
            .map(|voter| self.with_reported_info(&leader.reported_voters, voter));

        match VoterSet::new(voters.collect()) {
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
        let is_local = |endpoint: &Endpoint| {
            endpoint.host == "localhost"
                || endpoint.host.starts_with("127.")
                || endpoint.host == "::1"
        };
        let known = self.voters.set.endpoints(voter.key.id);
        voter.endpoints.iter().any(is_local) && !known.is_empty() && !known.iter().any(is_local)
    }

    /// The voters that block `kraft_version`: they have not reported to this leader, do not support
    /// the level, or do not fetch with the reported directory id.
    pub(crate) fn unready(&self, leader: &Leader, kraft_version: i16, now: Instant) -> Vec<NodeId> {
        if kraft_version <= self.voters.kraft_version {
            return Vec::new();
        }

        let speaks = |(least, most): (i16, i16)| (least..=most).contains(&kraft_version);
        let fetches = |voter: &Voter| {
            let heard = leader.replicas().find(|(key, _)| **key == voter.key);
            heard.is_some_and(|(_, heard)| {
                now.since(heard.fetched_at) < self.timeouts.check_quorum()
            })
        };

        let is_ready = |id: NodeId| {
            if id == self.local.id {
                speaks(self.kraft_versions)
            } else {
                leader
                    .reported_voters
                    .get(&id)
                    .is_some_and(|reported| speaks(reported.kraft_versions) && fetches(reported))
            }
        };

        self.voters
            .set
            .iter()
            .map(|voter| voter.key.id)
            .filter(|id| !is_ready(*id))
            .collect()
    }

    fn with_reported_info(&self, reported: &BTreeMap<NodeId, Voter>, voter: &Voter) -> Voter {
        if voter.key.id != self.local.id {
            return reported.get(&voter.key.id).unwrap_or(voter).clone();
        }

        let own = Voter {
            key: self.local,
            endpoints: self.endpoints.clone(),
            kraft_versions: self.kraft_versions,
        };

        // A sole voter may have no listener for other nodes. Then it keeps the configured address.
        let is_known_better = own.endpoints.is_empty() || self.has_new_loopback_address(&own);
        Voter {
            endpoints: if is_known_better {
                voter.endpoints.clone()
            } else {
                own.endpoints.clone()
            },
            ..own
        }
    }
}
