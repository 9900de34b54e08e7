//! StreamsGroupTopologyDescriptionUpdate (KIP-1331). Kafka hands the processors of a topology to a
//! Java plugin, and ships none. This is its answer without a plugin; no heartbeat asks a member for
//! the request.

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_types::ErrorCode;
use milena_wire::messages::streams_group_topology_description_update_request::StreamsGroupTopologyDescriptionUpdateRequest as Update;
use milena_wire::messages::streams_group_topology_description_update_response::StreamsGroupTopologyDescriptionUpdateResponse as Response;

use crate::handler::undecodable;

/// Refuses.
pub fn handle(access: &Access, request: &Request) -> ReplyFuture {
    let body: Update = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let response = match access.check(Operation::Read, ResourceType::Group, &body.group_id) {
        Ok(()) => Response {
            error_code: ErrorCode::UnsupportedVersion.code(),
            error_message: Some(
                "The broker has no streams group topology description plugin configured.".into(),
            ),
            ..Default::default()
        },
        Err(code) => Response {
            error_code: code.code(),
            ..Default::default()
        },
    };
    Reply::of(request, &response).ready()
}
