//! Answers the requests of other replicas with this node's metadata log. The service of the
//! listener passes them on and checks authorization.

use std::ops::RangeInclusive;

use bytes::Bytes;
use milena_batch::Batch;
use milena_quorum::{Change, ChangeVotersRequest, Request as CoreRequest};
use milena_rpc::{Reply as RpcReply, Request, Ticket};
use milena_types::ErrorCode;
use milena_wire::messages::add_raft_voter_request::AddRaftVoterRequest;
use milena_wire::messages::describe_quorum_request::DescribeQuorumRequest;
use milena_wire::messages::describe_quorum_response::DescribeQuorumResponse;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::fetch_snapshot_request::FetchSnapshotRequest;
use milena_wire::{ApiKey, DecodeError, Message, Request as WireRequest};

use crate::wire::{
    Context, begin_epoch, describe_quorum, end_epoch, fetch, fetch_snapshot, vote, voters,
};
use crate::{MetaLog, Reply, RpcPort};

/// The supported versions if `key` is an API of the quorum, otherwise `None`.
pub fn supports(key: ApiKey) -> Option<RangeInclusive<i16>> {
    match key {
        ApiKey::Vote
        | ApiKey::BeginQuorumEpoch
        | ApiKey::EndQuorumEpoch
        | ApiKey::Fetch
        | ApiKey::FetchSnapshot
        | ApiKey::DescribeQuorum
        | ApiKey::AddRaftVoter
        | ApiKey::RemoveRaftVoter
        | ApiKey::UpdateRaftVoter => Some(key.versions()),
        _ => None,
    }
}

/// Answers `request`, whose API must be one that [`supports`] accepts. The answer to a fetch may
/// wait for new records. `port` sends requests to other replicas.
pub async fn serve(metalog: &MetaLog, port: &RpcPort, request: Request) -> RpcReply {
    let answered = answer(metalog, port, &request).await;
    answered.unwrap_or_else(|error| RpcReply::Close {
        reason: format!("a request cannot be read: {error}"),
    })
}

async fn answer(
    metalog: &MetaLog,
    port: &RpcPort,
    request: &Request,
) -> Result<RpcReply, DecodeError> {
    let version = request.version;
    let ticket = request.ticket();

    // The peer reaches the leader as it has reached this node, which may prefer another listener.
    let context = Context {
        listener: &request.connection.listener,
        ..port.context()
    };

    Ok(match request.key {
        ApiKey::Vote => {
            let request = vote::request_from_wire(context, &decode(request)?);
            let to_wire = |reply: Reply| vote::response_to_wire(context, version, &reply.response);
            exchange(metalog, ticket, request, vote::error_response, to_wire).await
        }
        ApiKey::BeginQuorumEpoch => {
            let request = begin_epoch::request_from_wire(context, &decode(request)?);
            let to_wire =
                |reply: Reply| begin_epoch::response_to_wire(context, version, &reply.response);
            exchange(
                metalog,
                ticket,
                request,
                begin_epoch::error_response,
                to_wire,
            )
            .await
        }
        ApiKey::EndQuorumEpoch => {
            let request = end_epoch::request_from_wire(context, &decode(request)?);
            let to_wire =
                |reply: Reply| end_epoch::response_to_wire(context, version, &reply.response);
            exchange(metalog, ticket, request, end_epoch::error_response, to_wire).await
        }
        ApiKey::Fetch => {
            let request: FetchRequest = decode(request)?;
            let max_bytes = usize::try_from(request.max_bytes).unwrap_or(0);
            let request = fetch::request_from_wire(context, version, &request);
            let to_wire = |mut reply: Reply| {
                limit_batches(&mut reply.records, max_bytes);
                fetch::response_to_wire(context, version, reply, metalog.log_start_offset())
            };
            exchange(metalog, ticket, request, fetch::error_response, to_wire).await
        }
        ApiKey::FetchSnapshot => {
            let request: FetchSnapshotRequest = decode(request)?;
            let max_bytes = usize::try_from(request.max_bytes).unwrap_or(0);
            let request = fetch_snapshot::request_from_wire(context, &request);
            let to_wire = |mut reply: Reply| {
                reply.records.truncate(max_bytes);
                fetch_snapshot::response_to_wire(context, version, reply)
            };

            exchange(
                metalog,
                ticket,
                request,
                fetch_snapshot::error_response,
                to_wire,
            )
            .await
        }
        ApiKey::DescribeQuorum => {
            let request: DescribeQuorumRequest = decode(request)?;
            RpcReply::of(ticket, &describe(metalog, &request, version).await)
        }
        ApiKey::AddRaftVoter => {
            let request: AddRaftVoterRequest = decode(request)?;
            let request = add_voter_request(metalog, port, &request).await;
            let respond = |error| voters::add_response(error, voters::error_message(error));
            let to_wire = |reply: Reply| respond(reply.response.error);
            exchange(metalog, ticket, request, respond, to_wire).await
        }
        ApiKey::RemoveRaftVoter => {
            let request = voters::remove_from_wire(context, &decode(request)?);
            let respond = |error| voters::remove_response(error, voters::error_message(error));
            let to_wire = |reply: Reply| respond(reply.response.error);
            exchange(metalog, ticket, request, respond, to_wire).await
        }
        ApiKey::UpdateRaftVoter => {
            let mut request = voters::update_from_wire(context, &decode(request)?);
            if let Ok(update) = &request
                && let Err(error) = check_new_address(metalog, port, update).await
            {
                request = Err(error);
            }

            let to_wire = |reply: Reply| voters::update_response_to_wire(context, &reply.response);
            exchange(
                metalog,
                ticket,
                request,
                voters::update_error_response,
                to_wire,
            )
            .await
        }
        other => RpcReply::Close {
            reason: format!("{other:?} is not an API of the metadata log"),
        },
    })
}

/// Drops the batches that end after `max_bytes`. The first one always stays, or the replica would
/// never get past it.
fn limit_batches(batches: &mut Bytes, max_bytes: usize) {
    let mut rest = batches.clone();
    let mut kept = 0;
    while let Ok(Some(_)) = Batch::split_first(&mut rest) {
        let end = batches.len() - rest.len();
        if kept > 0 && end > max_bytes {
            batches.truncate(kept);
            return;
        }
        kept = end;
    }
}

async fn describe(
    metalog: &MetaLog,
    request: &DescribeQuorumRequest,
    version: i16,
) -> DescribeQuorumResponse {
    if let Err(error) = describe_quorum::check_request(request) {
        return describe_quorum::error_response(request, error);
    }

    match metalog.describe().await {
        Some(description) => {
            describe_quorum::response_to_wire(&description, metalog.node_id().get(), version)
        }
        None => describe_quorum::error_response(request, ErrorCode::NotLeaderOrFollower),
    }
}

/// Converts AddRaftVoter for the core. The request does not contain the versions of `kraft.version`
/// that the voter supports, so this node asks the voter (KIP-853). It connects to an address from
/// the request, so it does that last, and only if it leads and that replica has already fetched
/// from it.
async fn add_voter_request(
    metalog: &MetaLog,
    port: &RpcPort,
    request: &AddRaftVoterRequest,
) -> Result<CoreRequest, ErrorCode> {
    let without_versions = voters::add_from_wire(port.context(), request, (0, 0))?;
    let CoreRequest::ChangeVoters(ChangeVotersRequest {
        change: Change::Add(voter),
        ..
    }) = &without_versions
    else {
        unreachable!("invariant broken: AddRaftVoter becomes another change");
    };

    metalog.may_add(voter.key).await?;
    let epoch = metalog.leadership().epoch;
    let versions = port.kraft_versions(voter, metalog.node_id(), epoch).await?;
    voters::add_from_wire(port.context(), request, versions)
}

/// Calls a voter at the address that it reports, if that is a new one. With a mistyped address in the
/// voter set, the others could not reach it, and might never elect a leader again (KAFKA-20661).
async fn check_new_address(
    metalog: &MetaLog,
    port: &RpcPort,
    update: &CoreRequest,
) -> Result<(), ErrorCode> {
    let CoreRequest::ChangeVoters(ChangeVotersRequest {
        change: Change::Update(voter),
        ..
    }) = update
    else {
        unreachable!("invariant broken: UpdateRaftVoter becomes another change");
    };

    // The core refuses the request if this node does not lead, or does not know the voter.
    let leadership = metalog.leadership();
    let Some(voters) = metalog.voters().filter(|_| leadership.is_self) else {
        return Ok(());
    };
    let known = voters.set.endpoints(voter.key.id);
    if known.is_empty() || port.is_same_address(known, &voter.endpoints) {
        return Ok(());
    }

    let probes = port.probes();
    let answers = probes.answers(port, voter, metalog.node_id(), leadership.epoch);
    answers
        .await
        .then_some(())
        .ok_or(ErrorCode::RequestTimedOut)
}

fn decode<R: WireRequest>(request: &Request) -> Result<R, DecodeError> {
    request.decode::<R>()
}

/// Passes a valid request to the core and converts its answer. An invalid request gets an error
/// response.
async fn exchange<M: Message>(
    metalog: &MetaLog,
    ticket: Ticket,
    request: Result<CoreRequest, ErrorCode>,
    error_response: impl FnOnce(ErrorCode) -> M,
    to_wire: impl FnOnce(Reply) -> M,
) -> RpcReply {
    let request = match request {
        Ok(request) => request,
        Err(error) => return RpcReply::of(ticket, &error_response(error)),
    };

    match metalog.ask(request).await {
        Some(reply) => RpcReply::of(ticket, &to_wire(reply)),
        // No error code fits, so the sender must retry here or at another replica.
        None => RpcReply::Close {
            reason: "the metadata log does not answer".to_owned(),
        },
    }
}
