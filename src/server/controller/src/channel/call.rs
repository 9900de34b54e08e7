//! One request to one controller over a connection. Requests of the node itself are sent directly,
//! and those of clients in an Envelope, which names the client (KIP-590). This file must never
//! retry.

use bytes::{Bytes, BytesMut};
use milena_metadata::{Reply, Request, Requester};
use milena_rpc::{Reply as Sent, Request as Received, Response, ResponsePiece, RpcClient};
use milena_types::{ErrorCode, Offset};
use milena_wire::frame::{self, LENGTH_BYTES};
use milena_wire::messages::describe_quorum_request::{
    DescribeQuorumRequest, PartitionData, TopicData,
};
use milena_wire::messages::describe_quorum_response::PartitionData as DescribedQuorum;
use milena_wire::messages::envelope_request::EnvelopeRequest;
use milena_wire::messages::request_header::RequestHeader;
use milena_wire::{Request as WireRequest, Str};

use super::{CallError, invalid, joined, of_active};
use crate::authorization::requester_of;
use crate::principal_data::{encode_address, encode_identity};

/// The correlation id inside an Envelope, which has only one request.
const CORRELATION: i32 = 0;

/// Sends a request. Fails if the node is not the active controller.
pub(super) async fn call(
    client: &RpcClient,
    request: &Request,
    requester: Option<&Requester>,
) -> Result<Reply, CallError> {
    macro_rules! dispatch {
        (clients: $($forwarded:ident)*; nodes: $($own:ident)*;) => {
            match request {
                $(Request::$forwarded(request) => {
                    Reply::$forwarded(call_for(client, request, requester).await?)
                })*
                $(Request::$own(request) => {
                    let reply = client.call(request).await?;
                    of_active(reply.error_code, Reply::$own(reply))?
                })*
            }
        };
    }

    let reply = dispatch! {
        clients: CreateTopics DeleteTopics AlterConfigs ReplaceConfigs CreatePartitions ElectLeaders
            UnregisterBroker UnregisterController UpdateFeatures AlterReassignments
            ListReassignments CreateAcls DeleteAcls AlterClientQuotas AlterScramCredentials
            CreateToken RenewToken ExpireToken;
        nodes: AlterPartition AssignDirectories RegisterBroker Heartbeat AllocateProducerIds
            RegisterController;
    };

    // A node creates internal topics itself, without an Envelope that could have the error.
    let code = match &reply {
        Reply::CreateTopics(response) => {
            response.topics.first().map_or(0, |topic| topic.error_code)
        }
        _ => 0,
    };
    of_active(code, reply)
}

/// Sends a request of `requester` in an Envelope, or one of this node directly.
async fn call_for<R: WireRequest>(
    client: &RpcClient,
    request: &R,
    requester: Option<&Requester>,
) -> Result<R::Response, CallError> {
    let Some(requester) = requester else {
        return Ok(client.call(request).await?);
    };

    // Quotas depend on the version and the client id, so both are the client's.
    let version = client.versions().pick_up_to::<R>(requester.version)?;
    let client_id = Some(requester.client_id.as_str());
    let encoded =
        frame::encode_request(CORRELATION, client_id, version, request).map_err(invalid)?;
    let request_data = joined(encoded)?.slice(LENGTH_BYTES..);

    let mut data = send_envelope(client, request_data, requester).await?;
    frame::decode_response_header(&mut data, R::KEY, version).map_err(invalid)?;
    milena_wire::decode(data, version).map_err(invalid)
}

/// Sends a client's request in an Envelope, unchanged, and returns the response unchanged.
pub(super) async fn forward(client: &RpcClient, received: &Received) -> Result<Sent, CallError> {
    let header = RequestHeader {
        request_api_key: received.key.code(),
        request_api_version: received.version,
        correlation_id: received.correlation_id,
        client_id: received.client_id.clone(),
        ..Default::default()
    };

    let version = received.key.request_header_version(received.version);
    let header = milena_wire::encode(&header, version).map_err(invalid)?;
    let mut data = BytesMut::from(&header[..]);
    data.extend_from_slice(&received.body);

    let data = send_envelope(client, data.freeze(), &requester_of(received)).await?;
    let len = u32::try_from(data.len()).map_err(invalid)?.to_be_bytes();
    let pieces = vec![
        ResponsePiece::Bytes(Bytes::copy_from_slice(&len)),
        ResponsePiece::Bytes(data),
    ];
    Ok(Sent::Send(Response::encoded(pieces)))
}

/// Sends header and body of a request from a client. Returns header and body of the response.
async fn send_envelope(
    client: &RpcClient,
    request_data: Bytes,
    requester: &Requester,
) -> Result<Bytes, CallError> {
    let envelope = EnvelopeRequest {
        request_data,
        request_principal: Some(encode_identity(&requester.identity).map_err(invalid)?),
        client_host_address: encode_address(requester.address),
        ..Default::default()
    };

    let answer = client.call(&envelope).await?;
    match ErrorCode::from_wire(answer.error_code) {
        Some(ErrorCode::None) => answer.response_data.ok_or_else(|| invalid("it is empty")),
        Some(ErrorCode::NotController) => Err(CallError::NotController),
        Some(code) => Err(CallError::Envelope(code)),
        None => Err(CallError::Envelope(ErrorCode::UnknownServerError)),
    }
}

/// The high watermark of the metadata log at its leader. Zero if this node may not describe the
/// cluster: its clients then may not see their changes at once, as in Kafka.
pub(super) async fn high_watermark(client: &RpcClient) -> Result<Offset, CallError> {
    let described = describe_quorum(client).await?;
    Ok(described.map_or(Offset::ZERO, |quorum| Offset(quorum.high_watermark)))
}

/// The quorum as its leader sees it, with a high watermark. `None` if this node may not describe the
/// cluster.
pub(super) async fn describe_quorum(
    client: &RpcClient,
) -> Result<Option<DescribedQuorum>, CallError> {
    let partition = PartitionData {
        partition_index: 0,
        ..Default::default()
    };
    let topic = TopicData {
        topic_name: Str::from(milena_metalog::names::TOPIC),
        partitions: vec![partition],
        ..Default::default()
    };
    let request = DescribeQuorumRequest {
        topics: vec![topic],
        ..Default::default()
    };

    let response = client.call(&request).await?;
    if response.error_code == ErrorCode::ClusterAuthorizationFailed.code() {
        return Ok(None);
    }

    let partition = response
        .topics
        .first()
        .and_then(|topic| topic.partitions.first());
    let partition = partition.ok_or_else(|| invalid("it has no partition"))?;
    if partition.error_code == ErrorCode::None.code() && partition.high_watermark >= 0 {
        Ok(Some(partition.clone()))
    } else {
        Err(CallError::NotController)
    }
}
