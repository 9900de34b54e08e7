//! Checks a frame before any handler gets it: decodes the header and checks the version. An
//! unsupported version of ApiVersions is answered with version 0 (KIP-511), so that newer clients
//! can find out which versions to use. Any other unsupported request closes the connection, as in
//! Kafka.

use std::sync::Arc;

use bytes::Bytes;
use milena_types::ErrorCode;
use milena_wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse};
use milena_wire::{ApiKey, frame};

use crate::refused_versions::{RefusedVersion, short_client_id};
use crate::{ConnectionInfo, Reply, Request, Service, Ticket};

/// The result of the check.
pub(crate) enum Admission {
    /// A request for the service.
    Call(Request),
    /// An answer without the service.
    Answer(Reply),
    /// The connection must be closed.
    Refuse(String),
    /// The connection must be closed because of the version of the request.
    RefuseVersion(RefusedVersion),
}

/// Checks the header of `frame`.
pub(crate) fn admit(
    mut frame: Bytes,
    connection: &Arc<ConnectionInfo>,
    service: &dyn Service,
) -> Admission {
    let header = match frame::decode_request_header(&mut frame) {
        Ok(header) => header,
        Err(error) => {
            return Admission::Refuse(format!("a request header cannot be decoded: {error}"));
        }
    };
    let Some(key) = ApiKey::from_wire(header.api_key) else {
        return Admission::Refuse(format!("unknown API key {}", header.api_key));
    };
    let Some(versions) = service.supports(key) else {
        return Admission::Refuse(format!(
            "client {:?} sent {}, which is not served on this listener",
            short_client_id(header.client_id.as_deref()),
            key.name()
        ));
    };

    if versions.contains(&header.api_version) {
        return Admission::Call(Request {
            key,
            version: header.api_version,
            correlation_id: header.correlation_id,
            client_id: header.client_id,
            body: frame,
            connection: connection.clone(),
        });
    }

    if key != ApiKey::ApiVersions {
        return Admission::RefuseVersion(RefusedVersion {
            client_id: short_client_id(header.client_id.as_deref()),
            key,
            version: header.api_version,
            supported: versions,
        });
    }

    // As in Kafka, this answer has only the versions of ApiVersions.
    let answer = ApiVersionsResponse {
        error_code: ErrorCode::UnsupportedVersion.code(),
        api_keys: vec![ApiVersion {
            api_key: key.code(),
            min_version: *versions.start(),
            max_version: *versions.end(),
            ..ApiVersion::default()
        }],
        ..ApiVersionsResponse::default()
    };
    let ticket = Ticket {
        key,
        version: 0,
        correlation_id: header.correlation_id,
    };
    Admission::Answer(Reply::of(ticket, &answer))
}
