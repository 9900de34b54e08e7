//! Converts between the core's messages and Kafka's, one file per API. Like Kafka, it rejects
//! requests for another cluster, another topic or several partitions before the core sees them.
//! Pure; it must never judge epochs, offsets or votes.

pub mod begin_epoch;
pub mod describe_quorum;
pub mod end_epoch;
mod endpoints;
mod epoch_responses;
pub mod fetch;
pub mod fetch_snapshot;
pub mod vote;
pub mod voters;

use milena_quorum::{Body, Endpoint, ReplicaKey, Response};
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Uuid};
use milena_wire::Str;

use crate::names::TOPIC;
use endpoints::WireNodeEndpoint;

/// The only partition.
const PARTITION: i32 = 0;

/// What the messages contain beside the core's fields.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// The cluster id, which both ends may send.
    pub cluster_id: &'a str,
    /// The listener between controllers.
    pub listener: &'a str,
}

/// A response that cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ResponseError {
    /// The request was rejected before the other core saw it.
    #[error("{}", match .0 {
        ErrorCode::InconsistentClusterId =>
            "it belongs to another cluster: check that `controller.quorum.bootstrap.servers` names \
             controllers of this cluster".to_owned(),
        other => format!("it rejects the request: {}", other.name()),
    })]
    Rejected(ErrorCode),
    /// The response does not fit the request.
    #[error("its response is invalid: {0}")]
    Invalid(&'static str),
}

impl Context<'_> {
    fn cluster_id(&self) -> Option<Str> {
        Some(Str::copy_from(self.cluster_id))
    }

    /// Checks that a request is for this cluster. Old versions do not send the cluster id.
    fn check_cluster(&self, cluster_id: Option<&Str>) -> Result<(), ErrorCode> {
        match cluster_id {
            Some(id) if id.as_ref() != self.cluster_id => Err(ErrorCode::InconsistentClusterId),
            _ => Ok(()),
        }
    }

    /// The leader in `response` and its endpoint: that of this listener, otherwise the first one.
    fn leader_endpoint<'r>(&self, response: &'r Response) -> Option<(NodeId, &'r Endpoint)> {
        let named = response
            .endpoints
            .iter()
            .find(|endpoint| endpoint.name == self.listener);
        let endpoint = named.or(response.endpoints.first())?;
        Some((response.leader?, endpoint))
    }

    /// The leader's endpoint for a response; empty unless the version `has_endpoints`.
    fn endpoints_to_wire<N: WireNodeEndpoint>(
        &self,
        response: &Response,
        has_endpoints: bool,
    ) -> Vec<N> {
        match self.leader_endpoint(response) {
            Some((node, endpoint)) if has_endpoints => vec![N::from_endpoint(node, endpoint)],
            _ => Vec::new(),
        }
    }

    /// Builds the core's response from `body` and the fields that Kafka's responses share. Of the
    /// endpoints in `nodes` it keeps the leader's.
    fn response<N: WireNodeEndpoint>(
        &self,
        error: i16,
        epoch: i32,
        leader_id: i32,
        nodes: &[N],
        body: Body,
    ) -> Response {
        let leader = leader(leader_id);
        let mut endpoints = Vec::new();
        for (node, host, port) in nodes.iter().filter_map(N::address) {
            if leader == Some(node) {
                endpoints.push(self.endpoint(host, port));
            }
        }

        Response {
            error: error_code(error),
            epoch: LeaderEpoch(epoch),
            leader,
            endpoints,
            body,
        }
    }

    fn endpoint(&self, host: &Str, port: u16) -> Endpoint {
        Endpoint {
            name: self.listener.to_owned(),
            host: host.to_string(),
            port,
        }
    }
}

/// The error for a response about several partitions or none.
const NOT_ONE_PARTITION: ResponseError =
    ResponseError::Invalid("it does not have exactly one partition");

/// Takes the only item out of `items`. Fails if there is not exactly one.
fn take_only<T>(items: Vec<T>) -> Result<T, ResponseError> {
    let [item] = <[T; 1]>::try_from(items).map_err(|_| NOT_ONE_PARTITION)?;
    Ok(item)
}

/// The only item of `items`. `None` if there is not exactly one.
fn only<T>(items: &[T]) -> Option<&T> {
    match items {
        [item] => Some(item),
        _ => None,
    }
}

/// Checks that a request is for the metadata partition.
fn check_partition(topic: &str, partition: i32) -> Result<(), ErrorCode> {
    if topic == TOPIC && partition == PARTITION {
        Ok(())
    } else {
        Err(ErrorCode::InvalidRequest)
    }
}

/// A replica's key. `None` if the id is negative.
fn key(id: i32, directory: Uuid) -> Option<ReplicaKey> {
    (id >= 0).then_some(ReplicaKey {
        id: NodeId(id),
        directory,
    })
}

/// A leader id. -1 means that there is no leader.
fn leader(id: i32) -> Option<NodeId> {
    (id >= 0).then_some(NodeId(id))
}

fn leader_id(leader: Option<NodeId>) -> i32 {
    leader.unwrap_or(NodeId::NONE).get()
}

/// An error code. Codes that this version does not know become `UNKNOWN_SERVER_ERROR`.
fn error_code(error: i16) -> ErrorCode {
    ErrorCode::from_wire(error).unwrap_or(ErrorCode::UnknownServerError)
}

/// Rejects a response with a top-level error code.
fn check_top_level(error: i16) -> Result<(), ResponseError> {
    match error_code(error) {
        ErrorCode::None => Ok(()),
        rejected => Err(ResponseError::Rejected(rejected)),
    }
}

#[cfg(test)]
mod tests;
