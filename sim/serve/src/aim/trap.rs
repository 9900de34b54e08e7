//! A breakpoint on the wire. It stops requests or their replies, so that `milena-sim test` can look
//! around or cause a fault at exactly that point, however slow the machine is.

use std::ops::Range;

use bytes::Bytes;
use milena_metadata::Image;
use milena_runtime::sync::{mpsc, oneshot};
use milena_types::NodeId;
use milena_wire::ApiKey;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::produce_request::ProduceRequest;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;

use super::Effect;
use super::listen::batch_of;
use super::traffic::{Call, offsets_in, place};
use crate::judge::{Action, Peer, Place, Transcript};

/// Where a trap stops an exchange: before the node has the request, or after it has replied.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Point {
    /// A Fetch that brings records.
    AfterFetch,
    BeforeProduce,
    /// As `BeforeProduce`, except for the first batch of an idempotent producer. A broker takes any
    /// sequence number from a new producer, so no setting keeps that batch from being overtaken.
    BeforeLaterProduce,
    AfterProduce,
    /// An OffsetCommit or an EndTxn that moves an offset, or an acknowledgement in a share group.
    BeforeCommit,
    AfterCommit,
    /// The heartbeat of a classic group.
    BeforeHeartbeat,
    /// A heartbeat whose reply tells of a rebalance.
    AfterRebalanceNotice,
}

/// It stops each exchange at its point, until the receiver is dropped.
pub(crate) struct Trap {
    pub point: Point,
    pub caught: mpsc::UnboundedSender<Caught>,
}

/// An exchange that waits. It goes on unharmed when this is dropped.
pub(crate) struct Caught {
    pub peer: Peer,
    pub node: NodeId,
    pub api: ApiKey,
    pub topics: Vec<String>,
    /// The records that it commits.
    pub covered: Vec<(Place, Range<i64>)>,
    pub(super) decision: oneshot::Sender<Decision>,
}

pub(super) struct Decision {
    pub effect: Effect,
    /// The only topic of a Produce that an error is for.
    pub topic: Option<String>,
}

impl Caught {
    /// Lets the exchange go on with `effect`. Once the node has replied, any effect drops the reply.
    pub fn release(self, effect: Effect) {
        self.release_for(None, effect);
    }

    /// As [`Caught::release`], but the other topics of a Produce get no error.
    pub fn release_for(self, topic: Option<String>, effect: Effect) {
        // Sending fails if the connection has ended meanwhile.
        let _ = self.decision.send(Decision { effect, topic });
    }
}

impl Point {
    /// Whether `call` is at this point. There is no `reply` before the node has the request.
    pub(super) fn stops(self, call: &Call, reply: Option<&Bytes>, is_commit: bool) -> bool {
        match (self, reply) {
            (Point::AfterFetch, Some(_)) => brings_records(call, reply),
            (Point::BeforeProduce, None) | (Point::AfterProduce, Some(_)) => {
                call.api == ApiKey::Produce
            }
            (Point::BeforeLaterProduce, None) => call.request().is_some_and(is_later_produce),
            (Point::BeforeCommit, None) | (Point::AfterCommit, Some(_)) => is_commit,
            (Point::BeforeHeartbeat, None) => call.api == ApiKey::Heartbeat,
            (Point::AfterRebalanceNotice, Some(_)) => {
                matches!(call.api, ApiKey::Heartbeat | ApiKey::ConsumerGroupHeartbeat)
                    && !call.is_idle(reply)
            }
            _ => false,
        }
    }
}

fn brings_records(call: &Call, reply: Option<&Bytes>) -> bool {
    if let Some(response) = call.response::<ShareFetchRequest>(reply) {
        let mut partitions = response
            .responses
            .iter()
            .flat_map(|topic| &topic.partitions);
        return partitions.any(|data| !data.acquired_records.is_empty());
    }

    let response = call.response::<FetchRequest>(reply).unwrap_or_default();
    let mut partitions = response
        .responses
        .into_iter()
        .flat_map(|topic| topic.partitions);
    partitions.any(|data| data.records.and_then(offsets_in).is_some())
}

fn is_later_produce(request: ProduceRequest) -> bool {
    let partitions = request
        .topic_data
        .into_iter()
        .flat_map(|topic| topic.partition_data);
    let mut headers = partitions.filter_map(|data| Some(batch_of(data.records)?.header));
    request.transactional_id.is_some()
        || !headers.any(|batch| batch.producer_id.get() >= 0 && batch.base_sequence.get() == 0)
}

/// The records that `call` commits, and that were not committed before.
pub(super) fn covered(
    call: &Call,
    peer: Peer,
    image: &Image,
    transcript: &Transcript,
) -> Vec<(Place, Range<i64>)> {
    let mut covered = call.acknowledged(image);
    let mut cover = |group: &str, place: Place, offset: i64| {
        let key = (group.to_owned(), place.clone());
        let before = transcript.commits.get(&key).copied().unwrap_or(0);
        if offset > before {
            covered.push((place, before..offset));
        }
    };

    let request = call.request::<OffsetCommitRequest>().unwrap_or_default();
    for topic in &request.topics {
        for commit in &topic.partitions {
            if let Some(place) = place(image, &topic.name, topic.topic_id, commit.partition_index) {
                cover(&request.group_id, place, commit.committed_offset);
            }
        }
    }

    if let Some(end) = call.request::<EndTxnRequest>().filter(|end| end.committed)
        && let Some(commits) = transcript.open_commits.get(&(peer, end.producer_id))
    {
        for commit in commits {
            if let Action::Committed { group, offset, .. } = &commit.action {
                cover(group, commit.place.clone(), *offset);
            }
        }
    }
    covered
}
