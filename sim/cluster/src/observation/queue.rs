//! Observations of queues. Only [`OfQueue::Got`] is reported: the model sees the rest where a leader
//! decides it, and the other types stay for programs that name them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Offset};
use milena_wire::Str;

use crate::plan::PlanPartition;

/// An event of a queue.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfQueue {
    /// A member sends ShareFetch or ShareAcknowledge.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    Asked(Arc<ShareCall>),
    /// A broker answers it, in a share session that is still open. The member may never get that.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    Answered(ShareReply),
    /// A share coordinator is about to store that these records were released, each after so many
    /// deliveries.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    Released(Vec<(Job, i16)>),
    /// The application of a worker got a record with this value.
    Got(Job, Option<Bytes>),
    /// The group had time to finish all records, and the logs were read.
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    End(QueueEnd),
}

/// A record of a queue.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Job {
    /// Its partition.
    pub tp: PlanPartition,
    /// Its offset.
    pub offset: Offset,
}

/// What a member says about a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// There is no record at this offset.
    Gap,
    /// It is done.
    Accept,
    /// It is to be delivered again.
    Release,
    /// It cannot be done.
    Reject,
    /// The member needs more time.
    Renew,
}

/// A request of a member to a leader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShareCall {
    /// Its place in the order of all calls and replies.
    pub number: u64,
    /// The virtual time.
    pub at: Duration,
    /// The number of its connection. A worker opens a new connection for each share session.
    pub connection: u64,
    /// The member's id.
    pub member: Str,
    /// Its acknowledgements.
    pub verdicts: Vec<(Job, Verdict)>,
}

/// The response to a [`ShareCall`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShareReply {
    /// The request.
    pub call: Arc<ShareCall>,
    /// Its place in the order of all calls and replies.
    pub number: u64,
    /// The virtual time.
    pub at: Duration,
    /// The answers for the partitions.
    pub partitions: Vec<PartitionAnswer>,
}

/// The part of a [`ShareReply`] for one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionAnswer {
    /// The partition.
    pub tp: PlanPartition,
    /// Who has decided.
    pub term: Term,
    /// The result of all its acknowledgements.
    pub acknowledged: ErrorCode,
    /// The offsets that the member has acquired, each with its delivery count.
    pub acquired: Vec<(Offset, i16)>,
}

/// The leadership in which a request was decided. Responses do not name it, so it has the range of
/// the leader epochs that are possible.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Term {
    /// The broker.
    pub broker: NodeId,
    /// How many times it was started.
    pub process: u64,
    /// The epoch that the broker knew when the request was sent.
    pub earliest: LeaderEpoch,
    /// The committed epoch when it was answered.
    pub latest: LeaderEpoch,
}

impl Term {
    /// Whether both surely are one leadership, which knows all locks of the other.
    pub fn is_same(self, other: Term) -> bool {
        self == other && self.earliest == self.latest
    }

    /// Whether it surely is no predecessor of `other`, and so knows all that `other` has stored. A
    /// deposed leader that has not heard of its successor still hands out records, as in Kafka.
    pub fn follows(self, other: Term) -> bool {
        self.earliest >= other.latest
    }
}

/// The logs of a queue, and how far its group has come.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct QueueEnd {
    /// The partitions of jobs.
    pub partitions: Vec<JobLog>,
    /// The dead letters, each with the job that it names and its value.
    pub letters: Vec<(Job, Option<Bytes>)>,
}

/// A partition of jobs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JobLog {
    /// The partition.
    pub tp: PlanPartition,
    /// The start offset of the group.
    pub group_start: Offset,
    /// The end of the log.
    pub end: Offset,
    /// Records below this offset may have been removed.
    pub whole_from: Offset,
    /// The records that the group must get. It lacks those that may have been removed, and those
    /// that the group's isolation level hides.
    pub records: BTreeMap<Offset, JobContent>,
}

/// The key and the value of a job.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JobContent {
    /// The key.
    pub key: Option<Bytes>,
    /// The value.
    pub value: Option<Bytes>,
}

impl JobLog {
    /// The jobs that the group must get, in order.
    pub fn jobs(&self) -> impl Iterator<Item = (Job, &JobContent)> {
        let tp = self.tp;
        let records = self.records.iter();
        records.map(move |(&offset, content)| (Job { tp, offset }, content))
    }
}

impl fmt::Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.tp, self.offset)
    }
}

impl fmt::Display for OfQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OfQueue::Got(job, _) => write!(f, "got {job}"),
            other => write!(f, "{other:?}"),
        }
    }
}

impl fmt::Display for ShareReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}
