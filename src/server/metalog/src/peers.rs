//! The interface between the metadata log and other replicas: a port that sends requests, and the
//! messages for the driver. The port converts the core's messages to and from the wire format and
//! handles cluster id, topic and authorization. It must never judge a message.

use std::sync::Arc;

use bytes::Bytes;
use milena_machine::Now;
use milena_quorum::{
    Description, Endpoint, Peer, ReplicaKey, Request, Response, Timeouts, Voter, VoterSet,
};
use milena_runtime::BoxFuture;
use milena_runtime::sync::oneshot;
use milena_types::{ErrorCode, Offset, Timestamp};
use milena_wire::metadata_record::MetadataRecord;

/// Creates the records of a committed state.
pub(crate) type Records = Box<dyn FnOnce() -> Vec<MetadataRecord> + Send>;

/// The answer to a request between replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reply {
    /// The part that the core handles.
    pub response: Response,
    /// The fetched batches or the snapshot chunk, unchanged.
    pub records: Bytes,
}

/// Why a request got no answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SendError {
    /// The host refused the connection: no process listens there.
    Refused,
    /// Any other failure. The request may have arrived.
    Lost,
}

/// Sends requests to other replicas.
pub trait QuorumPort: Send + Sync + 'static {
    /// Sends `request` to `to` at one of `endpoints`, in order of preference. The port must give up
    /// after `controller.quorum.request.timeout.ms`, because the core ignores later answers.
    fn ask(
        &self,
        to: Peer,
        endpoints: Vec<Endpoint>,
        request: Request,
    ) -> BoxFuture<'static, Result<Reply, SendError>>;
}

/// How a metadata log works with other replicas.
#[derive(Clone)]
pub struct Peers {
    /// Sends requests to them.
    pub port: Arc<dyn QuorumPort>,
    /// The endpoints of this node for them.
    pub endpoints: Vec<Endpoint>,
    /// `controller.quorum.voters`: the voters if the disk names none (`kraft.version` 0). Their
    /// directory ids are unknown.
    pub configured: Vec<Voter>,
    /// The bootstrap servers, which are asked for the leader.
    pub bootstrap: Vec<Endpoint>,
    /// Whether all bootstrap servers are this node, perhaps under other names than `endpoints`.
    pub names_only_itself: bool,
    /// The timeouts of the quorum.
    pub timeouts: Timeouts,
    /// Whether this node requests to be added to the voter set.
    pub auto_join: bool,
}

/// The state of all replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumDescription {
    /// The progress of the replicas, as the leader knows it.
    pub description: Description,
    /// The voters and their endpoints.
    pub voters: VoterSet,
    /// The time of this description.
    pub at: Now,
}

/// A message for the driver.
pub(crate) enum Incoming {
    /// A request from another replica.
    Request {
        request: Request,
        reply: oneshot::Sender<Reply>,
    },
    /// A request for the state of all replicas.
    Describe {
        reply: oneshot::Sender<Option<QuorumDescription>>,
    },
    /// Asks whether the leader could add a voter, as far as it can tell without contacting that
    /// node.
    MayAdd {
        key: ReplicaKey,
        reply: oneshot::Sender<Result<(), ErrorCode>>,
    },
    /// The controller raises `kraft.version`.
    Upgrade {
        kraft_version: i16,
        reply: oneshot::Sender<Reply>,
    },
    /// Offers a snapshot of the committed state below `end`.
    Snapshot {
        end: Offset,
        newest: Timestamp,
        records: Records,
    },
    /// The response to a request of this node.
    Response {
        correlation: u64,
        reply: Result<Reply, SendError>,
    },
}
