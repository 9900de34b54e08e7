//! AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter (KIP-853, KIP-1186). Only UpdateRaftVoter has
//! an epoch in the request and the leader in the response.

use milena_quorum::{
    Body, Change, ChangeVotersRequest, Endpoint, ReplicaKey, Request, Response, Voter,
};
use milena_types::{ErrorCode, LeaderEpoch, NodeId};
use milena_wire::Str;
use milena_wire::messages::add_raft_voter_request::AddRaftVoterRequest;
use milena_wire::messages::add_raft_voter_response::AddRaftVoterResponse;
use milena_wire::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use milena_wire::messages::remove_raft_voter_response::RemoveRaftVoterResponse;
use milena_wire::messages::update_raft_voter_request::{
    KRaftVersionFeature, UpdateRaftVoterRequest,
};
use milena_wire::messages::update_raft_voter_response::{CurrentLeader, UpdateRaftVoterResponse};

use super::endpoints::{listeners_from_wire, listeners_to_wire};
use super::{Context, error_code, leader, leader_id};

/// A request to change the voter set.
#[derive(Clone, PartialEq, Debug)]
pub enum WireRequest {
    /// Adds a voter.
    Add(AddRaftVoterRequest),
    /// Removes a voter.
    Remove(RemoveRaftVoterRequest),
    /// Updates endpoints and supported versions of a voter.
    Update(UpdateRaftVoterRequest),
}

/// Converts the core's request.
pub fn request_to_wire(
    context: Context,
    request: &ChangeVotersRequest,
    timeout_ms: i32,
) -> WireRequest {
    match &request.change {
        Change::Add(voter) => WireRequest::Add(AddRaftVoterRequest {
            cluster_id: context.cluster_id(),
            timeout_ms,
            voter_id: voter.key.id.get(),
            voter_directory_id: voter.key.directory,
            listeners: listeners_to_wire(&voter.endpoints),
            ack_when_committed: request.ack_when_committed,
            ..Default::default()
        }),
        Change::Remove(key) => WireRequest::Remove(RemoveRaftVoterRequest {
            cluster_id: context.cluster_id(),
            voter_id: key.id.get(),
            voter_directory_id: key.directory,
            ..Default::default()
        }),
        Change::Update(voter) => {
            let (min_supported_version, max_supported_version) = voter.kraft_versions;
            WireRequest::Update(UpdateRaftVoterRequest {
                cluster_id: context.cluster_id(),
                current_leader_epoch: request.epoch.map_or(-1, LeaderEpoch::get),
                voter_id: voter.key.id.get(),
                voter_directory_id: voter.key.directory,
                listeners: listeners_to_wire(&voter.endpoints),
                k_raft_version_feature: KRaftVersionFeature {
                    min_supported_version,
                    max_supported_version,
                    ..Default::default()
                },
                ..Default::default()
            })
        }
    }
}

/// Converts AddRaftVoter for the core. The request does not contain the versions that the voter
/// supports; the caller asks the voter for them (ApiVersions).
pub fn add_from_wire(
    context: Context,
    request: &AddRaftVoterRequest,
    kraft_versions: (i16, i16),
) -> Result<Request, ErrorCode> {
    context.check_cluster(request.cluster_id.as_ref())?;
    let voter = Voter {
        key: ReplicaKey {
            id: NodeId(request.voter_id),
            directory: request.voter_directory_id,
        },
        endpoints: listeners(request),
        kraft_versions,
    };

    Ok(Request::ChangeVoters(ChangeVotersRequest {
        change: Change::Add(voter),
        epoch: None,
        ack_when_committed: request.ack_when_committed,
    }))
}

/// The endpoints of the new voter.
pub fn listeners(request: &AddRaftVoterRequest) -> Vec<Endpoint> {
    listeners_from_wire(&request.listeners)
}

/// The error message for operators. Empty without an error.
pub fn error_message(error: ErrorCode) -> &'static str {
    match error {
        ErrorCode::None => "",
        ErrorCode::NotLeaderOrFollower | ErrorCode::NotController => {
            "This node does not lead the quorum."
        }
        ErrorCode::DuplicateVoter => {
            "The voter set already has a voter with that id; remove it first."
        }
        ErrorCode::VoterNotFound => {
            "No voter has that id and directory id, or it is the only voter."
        }
        ErrorCode::RequestTimedOut => {
            "Not now: the voter does not answer or has not caught up with the leader, the \
             remaining voters would have no majority that answers, or an earlier change is not \
             committed. A change that takes long may still succeed: check the voter set before you \
             try again."
        }
        ErrorCode::UnsupportedVersion => {
            "The quorum's kraft.version is 0, so the voters are defined by \
             controller.quorum.voters."
        }
        ErrorCode::InvalidRequest => {
            "The voter does not support the quorum's kraft.version, or the request has no endpoint."
        }
        ErrorCode::InvalidVoterKey => "Another node answers at the voter's endpoint.",
        ErrorCode::InconsistentClusterId => "The request is for another cluster.",
        _ => "The voter set was not changed.",
    }
}

/// Converts RemoveRaftVoter for the core.
pub fn remove_from_wire(
    context: Context,
    request: &RemoveRaftVoterRequest,
) -> Result<Request, ErrorCode> {
    context.check_cluster(request.cluster_id.as_ref())?;
    let key = ReplicaKey {
        id: NodeId(request.voter_id),
        directory: request.voter_directory_id,
    };

    Ok(Request::ChangeVoters(ChangeVotersRequest {
        change: Change::Remove(key),
        epoch: None,
        ack_when_committed: true,
    }))
}

/// Converts UpdateRaftVoter for the core.
pub fn update_from_wire(
    context: Context,
    request: &UpdateRaftVoterRequest,
) -> Result<Request, ErrorCode> {
    context.check_cluster(request.cluster_id.as_ref())?;
    let feature = &request.k_raft_version_feature;
    let voter = Voter {
        key: ReplicaKey {
            id: NodeId(request.voter_id),
            directory: request.voter_directory_id,
        },
        endpoints: listeners_from_wire(&request.listeners),
        kraft_versions: (feature.min_supported_version, feature.max_supported_version),
    };

    Ok(Request::ChangeVoters(ChangeVotersRequest {
        change: Change::Update(voter),
        epoch: Some(LeaderEpoch(request.current_leader_epoch)),
        ack_when_committed: false,
    }))
}

/// The response to AddRaftVoter. `message` is used only with an error.
pub fn add_response(error: ErrorCode, message: &str) -> AddRaftVoterResponse {
    AddRaftVoterResponse {
        error_code: error.code(),
        error_message: error.is_error().then(|| Str::copy_from(message)),
        ..Default::default()
    }
}

/// The response to RemoveRaftVoter. `message` is used only with an error.
pub fn remove_response(error: ErrorCode, message: &str) -> RemoveRaftVoterResponse {
    RemoveRaftVoterResponse {
        error_code: error.code(),
        error_message: error.is_error().then(|| Str::copy_from(message)),
        ..Default::default()
    }
}

/// Converts the core's response to UpdateRaftVoter.
pub fn update_response_to_wire(context: Context, response: &Response) -> UpdateRaftVoterResponse {
    let endpoint = context
        .leader_endpoint(response)
        .map(|(_, endpoint)| endpoint);
    let current_leader = CurrentLeader {
        leader_id: leader_id(response.leader),
        leader_epoch: response.epoch.get(),
        host: endpoint.map_or_else(Str::new, |endpoint| Str::copy_from(&endpoint.host)),
        port: endpoint.map_or(-1, |endpoint| i32::from(endpoint.port)),
        ..Default::default()
    };

    UpdateRaftVoterResponse {
        error_code: response.error.code(),
        current_leader,
        ..Default::default()
    }
}

/// The response to an UpdateRaftVoter that the core did not see.
pub fn update_error_response(error: ErrorCode) -> UpdateRaftVoterResponse {
    UpdateRaftVoterResponse {
        error_code: error.code(),
        ..Default::default()
    }
}

/// Converts the response to AddRaftVoter or RemoveRaftVoter, which has no epoch and no leader.
/// `epoch` is that of the request.
pub fn response_from_wire(error: i16, epoch: LeaderEpoch) -> Response {
    Response {
        error: error_code(error),
        epoch,
        leader: None,
        endpoints: Vec::new(),
        body: Body::ChangeVoters,
    }
}

/// Converts the response to UpdateRaftVoter.
pub fn update_response_from_wire(context: Context, response: &UpdateRaftVoterResponse) -> Response {
    let current = &response.current_leader;
    let leader = leader(current.leader_id);
    let endpoints = match u16::try_from(current.port) {
        Ok(port) if leader.is_some() => vec![context.endpoint(&current.host, port)],
        _ => Vec::new(),
    };

    Response {
        error: error_code(response.error_code),
        epoch: LeaderEpoch(current.leader_epoch),
        leader,
        endpoints,
        body: Body::ChangeVoters,
    }
}
