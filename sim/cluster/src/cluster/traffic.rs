//! Reads the requests to controllers on the wire, so that checks and faults do not depend on what a
//! node knows of itself: the epochs, votes and fetch offsets that nodes name, and their
//! AlterPartition requests.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use milena_metalog::names::QUORUM_STATE;
use milena_metalog::quorum_state;
use milena_runtime::sync::oneshot;
use milena_types::{LeaderEpoch, NodeId, Offset};
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::vote_request::VoteRequest;
use milena_wire::messages::vote_response::VoteResponse;
use milena_wire::{ApiKey, frame};
use milena_world::{Frame, Node};

use super::Cluster;
use crate::observation::{Ballot, Observation, OfVoter};
use crate::plan::{CONTROLLER_PORT, MOVED_CONTROLLER_PORT};

/// The mark of a node that has just granted a vote.
pub(crate) const VOTE: &str = "a vote was granted";

/// The faults that wait for an AlterPartition request. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Traffic(Arc<Mutex<Vec<oneshot::Sender<Frame>>>>);

impl Traffic {
    fn waiting(&self) -> MutexGuard<'_, Vec<oneshot::Sender<Frame>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reports what the nodes of `cluster` say. None of them may run yet.
    pub(crate) fn watch(
        &self,
        cluster: &Cluster,
        report: impl Fn(&Node, &Observation) + Send + 'static,
    ) {
        let nodes = cluster.node_machines();
        let tap = cluster
            .world
            .tap(&[CONTROLLER_PORT, MOVED_CONTROLLER_PORT])
            .only_at(&nodes);
        let traffic = self.clone();
        let cluster = cluster.clone();
        cluster.clone().spawn("watch-traffic", async move {
            let mut reader = Reader {
                traffic,
                cluster,
                votes: BTreeMap::new(),
                last_ballots: BTreeMap::new(),
                last_fetches: BTreeMap::new(),
                seen: Vec::new(),
            };

            loop {
                let frame = tap.next_frame().await;
                let Some(node) = id_of(&frame.from, &nodes) else {
                    continue;
                };

                if id_of(&frame.to, &nodes).is_some() {
                    reader.cluster.node_calls.note(&frame, true);
                }
                if frame.is_request {
                    reader.request(node, &frame)
                } else {
                    reader.response(node, &frame)
                };

                for what in reader.seen.drain(..) {
                    report(&frame.from, &Observation::Voter { node, what });
                }
            }
        });
    }

    /// The next AlterPartition request of any node, before it arrives.
    pub(crate) async fn next_alter_partition(&self) -> Frame {
        let (waiter, sent) = oneshot::channel();
        self.waiting().push(waiter);
        sent.await.expect("a sender is kept until it is used")
    }
}

/// The `node.id` of the node on `machine`, if it is one of `nodes`.
fn id_of(machine: &Node, nodes: &[Node]) -> Option<NodeId> {
    let index = nodes
        .iter()
        .position(|node| node.index() == machine.index())?;
    Some(NodeId(index as i32 + 1))
}

struct Reader {
    traffic: Traffic,
    cluster: Cluster,
    /// The Vote requests without a response, by connection and correlation id: their version, and
    /// their candidate unless it is a pre-vote.
    votes: BTreeMap<(u64, i32), (i16, Option<NodeId>)>,
    /// What was reported last of each node, which is not reported again.
    last_ballots: BTreeMap<NodeId, (u64, Ballot)>,
    last_fetches: BTreeMap<NodeId, (LeaderEpoch, Offset)>,
    /// What is to be reported of the current frame.
    seen: Vec<OfVoter>,
}

impl Reader {
    /// `None` if the request says nothing of interest.
    fn request(&mut self, node: NodeId, sent: &Frame) -> Option<()> {
        let mut bytes = sent.bytes.clone();
        let header = frame::decode_request_header(&mut bytes).ok()?;
        match ApiKey::from_wire(header.api_key)? {
            ApiKey::Vote => {
                let request: VoteRequest = milena_wire::decode(bytes, header.api_version).ok()?;
                let partition = request.topics.first()?.partitions.first()?;
                let vote = (!partition.pre_vote).then_some(node);
                self.votes.insert(
                    (sent.connection, header.correlation_id),
                    (header.api_version, vote),
                );

                let epoch = LeaderEpoch(partition.replica_epoch);
                self.note_ballot(node, &sent.from, Ballot { epoch, vote });
            }
            ApiKey::Fetch => {
                let request: FetchRequest = milena_wire::decode(bytes, header.api_version).ok()?;
                if request.replica_id < 0 && request.replica_state.replica_id < 0 {
                    // A read that compares two logs names no replica, and promises nothing.
                    return None;
                }

                let partition = request.topics.first()?.partitions.first()?;
                let epoch = LeaderEpoch(partition.current_leader_epoch);
                let offset = Offset(partition.fetch_offset);
                self.note_ballot(node, &sent.from, Ballot { epoch, vote: None });

                let previous = self.last_fetches.insert(node, (epoch, offset));
                if previous != Some((epoch, offset)) {
                    self.seen.push(OfVoter::Fetches { epoch, offset });
                }
            }
            ApiKey::AlterPartition => {
                let waiter = self.traffic.waiting().pop()?;
                // The fault may have stopped waiting.
                drop(waiter.send(sent.clone()));
            }
            _ => {}
        }

        Some(())
    }

    /// `None` if the response says nothing of interest.
    fn response(&mut self, node: NodeId, sent: &Frame) -> Option<()> {
        let mut bytes = sent.bytes.clone();
        let correlation_id = i32::from_be_bytes(*bytes.first_chunk()?);
        let (version, candidate) = self.votes.remove(&(sent.connection, correlation_id))?;

        frame::decode_response_header(&mut bytes, ApiKey::Vote, version).ok()?;
        let response: VoteResponse = milena_wire::decode(bytes, version).ok()?;
        let partition = response.topics.first()?.partitions.first()?;

        let epoch = LeaderEpoch(partition.leader_epoch);
        let vote = if partition.vote_granted {
            candidate
        } else {
            None
        };
        self.note_ballot(node, &sent.from, Ballot { epoch, vote });
        if vote.is_some() {
            self.cluster.world.announce_mark(VOTE, &sent.from);
        }

        Some(())
    }

    /// Reports what a node has said on the wire, beside what its disk would say after a power loss.
    fn note_ballot(&mut self, node: NodeId, machine: &Node, ballot: Ballot) {
        let start = machine.incarnation();
        let previous = self.last_ballots.insert(node, (start, ballot));
        if previous == Some((start, ballot)) {
            return;
        }

        let (saved, knows_leader) = saved_ballot(&self.cluster.at(node.get() as u16 - 1));
        self.seen.push(OfVoter::Said {
            start,
            ballot,
            saved,
            knows_leader,
        });
    }
}

/// The epoch and the vote that the disk of `node` would have after a power loss, and whether it
/// would name a leader.
pub(super) fn saved_ballot(node: &Cluster) -> (Ballot, bool) {
    let file = node.metadata_disk().durable(QUORUM_STATE);
    let state = file.and_then(|file| quorum_state::decode(&String::from_utf8_lossy(&file)).ok());

    let ballot = Ballot {
        epoch: state.map_or(LeaderEpoch(0), |state| state.epoch),
        vote: state.and_then(|state| Some(state.voted?.id)),
    };
    let knows_leader = state.is_some_and(|state| state.leader.is_some());
    (ballot, knows_leader)
}
