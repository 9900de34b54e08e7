//! The voter set (KIP-853). A voter is a node together with its directory id. All majorities are
//! computed here.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use milena_types::{DirectoryId, HighWatermark, NodeId, Offset, Uuid};
use milena_wire::Str;
use milena_wire::messages::voters_record::{self, KRaftVersionFeature, VotersRecord};

/// A replica of the metadata log, identified by node id and directory id. A node that returns with
/// another disk is a different replica, because that disk does not know its votes (KIP-853).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ReplicaKey {
    /// The node.
    pub id: NodeId,
    /// The id of its metadata log directory; zero when unknown (`kraft.version` 0).
    pub directory: DirectoryId,
}

impl ReplicaKey {
    /// Whether `other` is the same replica. An unknown directory id on this side matches any.
    pub(crate) fn is_same(self, other: ReplicaKey) -> bool {
        self.id == other.id && (self.directory == Uuid::ZERO || self.directory == other.directory)
    }
}

/// An endpoint of a voter, for the listener `name`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    /// The listener's name.
    pub name: String,
    /// The host name or address.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// Adds the endpoints of `more` for whose listeners `known` has none.
pub(crate) fn add_listeners(known: &mut Vec<Endpoint>, more: &[Endpoint]) {
    for endpoint in more {
        if known.iter().all(|other| other.name != endpoint.name) {
            known.push(endpoint.clone());
        }
    }
}

/// A member of the voter set.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Voter {
    /// Its node id and directory id.
    pub key: ReplicaKey,
    /// Its endpoints, the preferred listener first.
    pub endpoints: Vec<Endpoint>,
    /// The lowest and highest supported `kraft.version`.
    pub kraft_versions: (i16, i16),
}

/// The voters. Empty only while they are unknown.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VoterSet(BTreeMap<NodeId, Voter>);

/// Why a voter set is invalid.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvalidVoters {
    /// There are no voters.
    #[error("the voter set is empty: name at least one controller as a voter")]
    Empty,
    /// A node appears twice.
    #[error("node {0} is in the voter set twice: name each controller once")]
    Twice(NodeId),
    /// A node id is negative.
    #[error("{0} is not a valid node id: use ids from 0")]
    Id(NodeId),
    /// A voter has no endpoint.
    #[error("voter {0} has no endpoint: name the host and port of its controller listener")]
    NoEndpoint(NodeId),
}

/// The source of a voter set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VotersOrigin {
    /// The configuration (`kraft.version` 0), or the checkpoint written by formatting (`0-0`). The
    /// first leader copies the checkpoint's set into the log, so that every replica gets it.
    Bootstrap,
    /// The record at this offset of the log.
    Log(Offset),
}

/// The voter set in force.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Voters {
    /// The voters.
    pub set: VoterSet,
    /// The `kraft.version` in force: from 1 on, voters have directory ids and may change.
    pub kraft_version: i16,
    /// The source of the set.
    pub origin: VotersOrigin,
}

impl Voters {
    /// Whether this set is committed at `high_watermark`. A set without a record counts as
    /// committed, because no truncation can drop it.
    pub(crate) fn is_committed(&self, high_watermark: Option<HighWatermark>) -> bool {
        match self.origin {
            VotersOrigin::Bootstrap => true,
            VotersOrigin::Log(at) => high_watermark.is_some_and(|hw| at < hw.offset()),
        }
    }
}

impl VoterSet {
    /// Checks `voters` by Kafka's rules.
    pub fn new(voters: Vec<Voter>) -> Result<VoterSet, InvalidVoters> {
        let mut set = BTreeMap::new();
        for voter in voters {
            let id = voter.key.id;
            if id.get() < 0 {
                return Err(InvalidVoters::Id(id));
            }
            if voter.endpoints.is_empty() {
                return Err(InvalidVoters::NoEndpoint(id));
            }
            if set.insert(id, voter).is_some() {
                return Err(InvalidVoters::Twice(id));
            }
        }

        if set.is_empty() {
            Err(InvalidVoters::Empty)
        } else {
            Ok(VoterSet(set))
        }
    }

    /// The empty set of a replica that does not know any voter yet: its directory was formatted to
    /// join a running quorum (KIP-853). The replica is an observer and asks the bootstrap servers.
    pub fn unknown() -> VoterSet {
        VoterSet(BTreeMap::new())
    }

    /// This set with `voter` added, or replacing the voter with the same id.
    pub(crate) fn with(&self, voter: Voter) -> VoterSet {
        let mut set = self.0.clone();
        set.insert(voter.key.id, voter);
        VoterSet(set)
    }

    /// This set without the voter `id`. `None` when there is no such voter, or no other one.
    pub(crate) fn without(&self, id: NodeId) -> Option<VoterSet> {
        let mut set = self.0.clone();
        set.remove(&id)?;
        (!set.is_empty()).then_some(VoterSet(set))
    }

    /// How many voters differ between the two sets, where another directory id counts as a
    /// difference.
    pub(crate) fn difference(&self, other: &VoterSet) -> usize {
        let mut changed = BTreeSet::new();
        for (set, counterpart) in [(self, other), (other, self)] {
            for voter in set.iter() {
                let member = counterpart.get(voter.key.id);
                if member.is_none_or(|member| member.key != voter.key) {
                    changed.insert(voter.key.id);
                }
            }
        }

        changed.len()
    }

    /// The voters, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = &Voter> {
        self.0.values()
    }

    /// The voters other than node `id`, ordered by id.
    pub(crate) fn except(&self, id: NodeId) -> impl Iterator<Item = &Voter> {
        self.iter().filter(move |voter| voter.key.id != id)
    }

    /// The number of voters; 0 only while they are unknown.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// The number of voters in a majority.
    pub fn majority(&self) -> usize {
        self.0.len() / 2 + 1
    }

    /// Whether `key` is a voter. A voter with an unknown directory id matches by node id alone.
    pub fn contains(&self, key: ReplicaKey) -> bool {
        self.0
            .get(&key.id)
            .is_some_and(|voter| voter.key.is_same(key))
    }

    /// Whether `key` is the only voter.
    pub fn is_only(&self, key: ReplicaKey) -> bool {
        self.count() == 1 && self.contains(key)
    }

    /// The voter with this node id, whatever its directory id.
    pub fn get(&self, id: NodeId) -> Option<&Voter> {
        self.0.get(&id)
    }

    /// The endpoints of the voter with this id; empty when there is none.
    pub fn endpoints(&self, id: NodeId) -> &[Endpoint] {
        self.0.get(&id).map_or(&[], |voter| &voter.endpoints)
    }

    /// Encodes the set for logs and snapshots.
    pub fn to_wire(&self) -> VotersRecord {
        VotersRecord {
            version: 0,
            voters: self.iter().map(Voter::to_wire).collect(),
            ..VotersRecord::default()
        }
    }

    /// Decodes a set from a log or snapshot.
    pub fn from_wire(record: &VotersRecord) -> Result<VoterSet, InvalidVoters> {
        VoterSet::new(record.voters.iter().map(Voter::from_wire).collect())
    }
}

impl Voter {
    fn to_wire(&self) -> voters_record::Voter {
        let endpoints = self
            .endpoints
            .iter()
            .map(|endpoint| voters_record::Endpoint {
                name: Str::copy_from(&endpoint.name),
                host: Str::copy_from(&endpoint.host),
                port: endpoint.port,
                ..voters_record::Endpoint::default()
            });

        voters_record::Voter {
            voter_id: self.key.id.get(),
            voter_directory_id: self.key.directory,
            endpoints: endpoints.collect(),
            k_raft_version_feature: KRaftVersionFeature {
                min_supported_version: self.kraft_versions.0,
                max_supported_version: self.kraft_versions.1,
                ..KRaftVersionFeature::default()
            },
            ..voters_record::Voter::default()
        }
    }

    fn from_wire(voter: &voters_record::Voter) -> Voter {
        let endpoints = voter.endpoints.iter().map(|endpoint| Endpoint {
            name: endpoint.name.to_string(),
            host: endpoint.host.to_string(),
            port: endpoint.port,
        });

        Voter {
            key: ReplicaKey {
                id: NodeId(voter.voter_id),
                directory: voter.voter_directory_id,
            },
            endpoints: endpoints.collect(),
            kraft_versions: (
                voter.k_raft_version_feature.min_supported_version,
                voter.k_raft_version_feature.max_supported_version,
            ),
        }
    }
}

impl fmt::Display for ReplicaKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.id, self.directory)
    }
}

impl fmt::Display for VoterSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, voter) in self.iter().enumerate() {
            let comma = if i == 0 { "" } else { ", " };
            write!(f, "{comma}{}", voter.key)?;
        }
        Ok(())
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn voter(id: i32) -> Voter {
        Voter {
            key: ReplicaKey {
                id: NodeId(id),
                directory: Uuid::from_entropy(id as u64, 7),
            },
            endpoints: vec![Endpoint {
                name: "CONTROLLER".into(),
                host: "localhost".into(),
                port: 9093,
            }],
            kraft_versions: (0, 1),
        }
    }

    impl VoterSet {
        /// The set as a static configuration defines it, without directory ids.
        pub(crate) fn without_disks(&self) -> VoterSet {
            let mut set = self.clone();
            set.0
                .values_mut()
                .for_each(|voter| voter.key.directory = Uuid::ZERO);
            set
        }
    }

    #[test]
    fn a_majority_is_more_than_half() {
        for (count, majority) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3)] {
            let set = VoterSet::new((0..count).map(voter).collect()).unwrap();
            assert_eq!(set.majority(), majority, "{count} voters");
        }
    }

    #[test]
    fn invalid_sets_are_rejected() {
        assert_eq!(VoterSet::new(vec![]), Err(InvalidVoters::Empty));
        assert_eq!(
            VoterSet::new(vec![voter(1), voter(1)]),
            Err(InvalidVoters::Twice(NodeId(1)))
        );
        assert_eq!(
            VoterSet::new(vec![voter(-1)]),
            Err(InvalidVoters::Id(NodeId(-1)))
        );

        let unreachable = Voter {
            endpoints: vec![],
            ..voter(1)
        };
        assert_eq!(
            VoterSet::new(vec![unreachable]),
            Err(InvalidVoters::NoEndpoint(NodeId(1)))
        );
    }

    #[test]
    fn another_disk_is_another_voter() {
        let set = VoterSet::new(vec![voter(1)]).unwrap();
        let key = voter(1).key;
        assert!(set.is_only(key));
        assert!(!set.contains(ReplicaKey {
            directory: Uuid::ONE,
            ..key
        }));
        assert!(!set.contains(ReplicaKey {
            id: NodeId(2),
            ..key
        }));

        let mut unknown = voter(1);
        unknown.key.directory = Uuid::ZERO;
        assert!(VoterSet::new(vec![unknown]).unwrap().contains(key));
    }

    #[test]
    fn the_set_survives_encoding_and_decoding() {
        let set = VoterSet::new(vec![voter(3), voter(1)]).unwrap();
        assert_eq!(VoterSet::from_wire(&set.to_wire()), Ok(set));
    }
}
