//! The replies to requests that authorization has not admitted, for all APIs.

use milena_metadata::ApiError;
use milena_rpc::{Reply, Request};
use milena_wire::messages::add_raft_voter_response::AddRaftVoterResponse;
use milena_wire::messages::begin_quorum_epoch_response::BeginQuorumEpochResponse;
use milena_wire::messages::describe_acls_response::DescribeAclsResponse;
use milena_wire::messages::describe_cluster_response::DescribeClusterResponse;
use milena_wire::messages::describe_delegation_token_response::DescribeDelegationTokenResponse;
use milena_wire::messages::describe_quorum_response::DescribeQuorumResponse;
use milena_wire::messages::describe_user_scram_credentials_response as scram_response;
use milena_wire::messages::end_quorum_epoch_response::EndQuorumEpochResponse;
use milena_wire::messages::envelope_response::EnvelopeResponse;
use milena_wire::messages::fetch_response::FetchResponse;
use milena_wire::messages::fetch_snapshot_response::FetchSnapshotResponse;
use milena_wire::messages::remove_raft_voter_response::RemoveRaftVoterResponse;
use milena_wire::messages::update_raft_voter_response::UpdateRaftVoterResponse;
use milena_wire::messages::vote_response::VoteResponse;
use milena_wire::{ApiKey, Str};

use super::{describe_configs, undecodable};
use crate::messages;

/// The reply to a request that was not admitted.
pub(crate) fn refusal(request: &Request, error: &ApiError) -> Reply {
    let error_code = error.code.code();
    let error_message = Some(Str::copy_from(&error.message));
    macro_rules! reply {
        ($response:path { $($field:ident),* }) => {{
            type Response = $response;
            Reply::of(request, &Response { $($field,)* ..Default::default() })
        }};
    }

    match request.key {
        ApiKey::Vote => reply!(VoteResponse { error_code }),
        ApiKey::BeginQuorumEpoch => reply!(BeginQuorumEpochResponse { error_code }),
        ApiKey::EndQuorumEpoch => reply!(EndQuorumEpochResponse { error_code }),
        ApiKey::Fetch => reply!(FetchResponse { error_code }),
        ApiKey::FetchSnapshot => reply!(FetchSnapshotResponse { error_code }),
        ApiKey::UpdateRaftVoter => reply!(UpdateRaftVoterResponse { error_code }),
        ApiKey::DescribeDelegationToken => reply!(DescribeDelegationTokenResponse { error_code }),
        ApiKey::Envelope => reply!(EnvelopeResponse { error_code }),
        ApiKey::DescribeQuorum => reply!(DescribeQuorumResponse {
            error_code,
            error_message
        }),
        ApiKey::AddRaftVoter => reply!(AddRaftVoterResponse {
            error_code,
            error_message
        }),
        ApiKey::RemoveRaftVoter => reply!(RemoveRaftVoterResponse {
            error_code,
            error_message
        }),
        ApiKey::DescribeCluster => reply!(DescribeClusterResponse {
            error_code,
            error_message
        }),
        ApiKey::DescribeAcls => reply!(DescribeAclsResponse {
            error_code,
            error_message
        }),
        ApiKey::DescribeUserScramCredentials => {
            reply!(scram_response::DescribeUserScramCredentialsResponse {
                error_code,
                error_message
            })
        }
        ApiKey::DescribeConfigs => match request.decode() {
            Ok(body) => Reply::of(request, &describe_configs::refused(&body, error)),
            Err(cause) => undecodable(cause),
        },
        key if milena_metadata::Request::KEYS.contains(&key) => match messages::decode(request) {
            Ok(decoded) => messages::encode(request.ticket(), decoded.error_reply(error)),
            Err(cause) => undecodable(cause),
        },
        _ => Reply::Close {
            reason: error.message.clone(),
        },
    }
}
