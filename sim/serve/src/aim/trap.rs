//! A breakpoint on the wire. It stops one request or its reply, so that `milena-sim test` can cause
//! a fault at exactly that point, however slow the machine is.

use bytes::Bytes;
use milena_metadata::Image;
use milena_runtime::sync::oneshot;
use milena_types::NodeId;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::produce_request::ProduceRequest;

use super::Effect;
use super::listen::{batch_of, place};
use super::traffic::{Call, offsets_in};
use crate::judge::{Peer, Transcript};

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
    /// An OffsetCommit that moves an offset, or an EndTxn that commits.
    BeforeCommit,
    AfterCommit,
}

pub(crate) struct Trap {
    pub point: Point,
    /// Requests to this node pass.
    pub spared: Option<NodeId>,
    /// A Produce passes unless it has one of these topics, or there are none.
    pub topics: Vec<String>,
    pub caught: oneshot::Sender<Caught>,
}

/// An exchange that waits. It goes on unharmed when this is dropped.
pub(crate) struct Caught {
    pub peer: Peer,
    pub node: NodeId,
    pub(super) effect: oneshot::Sender<Effect>,
}

impl Caught {
    /// Lets the exchange go on with `effect`. Once the node has replied, any effect drops the reply.
    pub fn release(self, effect: Effect) {
        // Sending fails if the connection has ended meanwhile.
        let _ = self.effect.send(effect);
    }
}

impl Trap {
    /// Whether it stops `call` now. There is no `reply` before the node has the request.
    pub(super) fn stops(
        &self,
        call: &Call,
        reply: Option<&Bytes>,
        image: &Image,
        transcript: &Transcript,
    ) -> bool {
        match (self.point, reply) {
            (Point::AfterFetch, Some(_)) => {
                let topics = call
                    .response::<FetchRequest>(reply)
                    .unwrap_or_default()
                    .responses;
                let mut partitions = topics.into_iter().flat_map(|topic| topic.partitions);
                partitions.any(|data| data.records.and_then(offsets_in).is_some())
            }
            (Point::BeforeProduce | Point::BeforeLaterProduce, None)
            | (Point::AfterProduce, Some(_)) => self.stops_produce(call, image),
            (Point::BeforeCommit, None) | (Point::AfterCommit, Some(_)) => {
                is_commit(call, image, transcript)
            }
            _ => false,
        }
    }

    fn stops_produce(&self, call: &Call, image: &Image) -> bool {
        let Some(request) = call.request::<ProduceRequest>() else {
            return false;
        };

        if self.point == Point::BeforeLaterProduce && request.transactional_id.is_none() {
            let partitions = request
                .topic_data
                .into_iter()
                .flat_map(|topic| topic.partition_data);
            let mut headers = partitions.filter_map(|data| Some(batch_of(data.records)?.header));
            if headers.any(|batch| batch.producer_id.get() >= 0 && batch.base_sequence.get() == 0) {
                return false;
            }
        }
        self.topics.is_empty()
            || call
                .topics(image)
                .iter()
                .any(|topic| self.topics.contains(topic))
    }
}

fn is_commit(call: &Call, image: &Image, transcript: &Transcript) -> bool {
    let Some(request) = call.request::<OffsetCommitRequest>() else {
        return call
            .request::<EndTxnRequest>()
            .is_some_and(|end| end.committed);
    };

    for topic in &request.topics {
        for commit in &topic.partitions {
            let place = place(image, &topic.name, topic.topic_id, commit.partition_index);
            let key = place.map(|place| (request.group_id.to_string(), place));
            let before = key.and_then(|key| transcript.commits.get(&key).copied());
            if commit.committed_offset > before.unwrap_or(0) {
                return true;
            }
        }
    }
    false
}
