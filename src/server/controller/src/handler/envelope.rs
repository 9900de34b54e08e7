//! Envelope: a client's request that a broker forwards (KIP-590). The inner request is answered
//! like a direct one of the client that the Envelope names, and its response is returned in an
//! Envelope as well. If this node is not the active controller, the Envelope itself has the error,
//! so that the broker looks for the active one.

use bytes::{Bytes, BytesMut};
use milena_metadata::Requester;
use milena_rpc::{Reply, Request, Response, ResponsePiece};
use milena_types::ErrorCode;
use milena_wire::frame::{self, LENGTH_BYTES};
use milena_wire::messages::envelope_request::EnvelopeRequest;
use milena_wire::messages::envelope_response::EnvelopeResponse;
use milena_wire::{ApiKey, DecodeError};

use super::{Outcome, node_metrics, questions, undecodable};
use crate::apis::{self, is_leaders};
use crate::authorization::requester_of;
use crate::messages::is_forwarded;
use crate::principal_data::{decode_address, decode_identity};

/// The inner request of an Envelope whose sender was authorized, and its client. The error is the
/// reply to an invalid Envelope.
pub(crate) fn unwrap(request: &Request) -> Result<(Request, Requester), Reply> {
    let envelope = request.decode().map_err(undecodable)?;
    open(request, envelope).map_err(|error| Reply::of(request, &error_response(error)))
}

/// The reply to the Envelope `request`, whose inner request had this `outcome`.
pub(crate) fn wrap(request: &Request, outcome: Outcome) -> Reply {
    let response = match outcome {
        Outcome::NotController(_) => error_response(ErrorCode::NotController),
        Outcome::Reply(Reply::Send(reply)) => match without_length(reply) {
            Some(data) => EnvelopeResponse {
                response_data: Some(data),
                ..Default::default()
            },
            None => error_response(ErrorCode::UnknownServerError),
        },
        // The body is invalid. This closes the client's connection, not that of the broker.
        Outcome::Reply(_) => error_response(ErrorCode::InvalidRequest),
    };
    Reply::of(request, &response)
}

fn error_response(error: ErrorCode) -> EnvelopeResponse {
    EnvelopeResponse {
        error_code: error.code(),
        ..Default::default()
    }
}

/// Decodes the inner request and its sender, if its API may be forwarded.
fn open(outer: &Request, envelope: EnvelopeRequest) -> Result<(Request, Requester), ErrorCode> {
    let identity = envelope
        .request_principal
        .as_ref()
        .and_then(decode_identity);
    let identity = identity.ok_or(ErrorCode::PrincipalDeserializationFailure)?;
    let address = decode_address(&envelope.client_host_address).ok_or(ErrorCode::InvalidRequest)?;

    let mut data = envelope.request_data;
    let invalid = |_: DecodeError| ErrorCode::InvalidRequest;
    let header = frame::decode_request_header(&mut data).map_err(invalid)?;
    let key = ApiKey::from_wire(header.api_key).ok_or(ErrorCode::InvalidRequest)?;
    let versions = apis::versions(key).ok_or(ErrorCode::InvalidRequest)?;
    if !versions.contains(&header.api_version) {
        return Err(ErrorCode::UnsupportedVersion);
    }

    let inner = Request {
        key,
        version: header.api_version,
        correlation_id: header.correlation_id,
        client_id: header.client_id,
        body: data,
        connection: outer.connection.clone(),
    };

    let is_question =
        questions::question_in(&inner).is_some() || node_metrics::addressee(&inner).is_some();
    if !is_forwarded(key) && !is_leaders(key) && !is_question {
        return Err(ErrorCode::InvalidRequest);
    }

    let client = Requester {
        identity,
        address,
        ..requester_of(&inner)
    };
    Ok((inner, client))
}

/// Header and body of a response in one buffer. `None` if a part of it is in a file.
fn without_length(reply: Response) -> Option<Bytes> {
    let mut whole = BytesMut::new();
    for piece in reply.pieces {
        match piece {
            ResponsePiece::Bytes(bytes) => whole.extend_from_slice(&bytes),
            ResponsePiece::File { .. } => return None,
        }
    }

    (whole.len() >= LENGTH_BYTES).then(|| whole.freeze().slice(LENGTH_BYTES..))
}
