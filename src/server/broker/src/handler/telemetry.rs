//! GetTelemetrySubscriptions and PushTelemetry (KIP-714). As in Kafka, they need no permission.

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::host_text;
use milena_telemetry::Client;
use milena_types::Uuid;
use milena_wire::messages::get_telemetry_subscriptions_request::GetTelemetrySubscriptionsRequest;
use milena_wire::messages::push_telemetry_request::PushTelemetryRequest;
use milena_wire::messages::push_telemetry_response::PushTelemetryResponse;

use super::undecodable;
use crate::broker::Broker;

/// Answers GetTelemetrySubscriptions. A client without an instance id gets a new one.
pub async fn subscriptions(broker: &Broker, request: Request) -> ReplyFuture {
    let body: GetTelemetrySubscriptionsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let instance_id = if body.client_instance_id.is_zero() {
        broker.runtime.entropy.uuid()
    } else {
        body.client_instance_id
    };

    let client = sender(&request, instance_id);
    let response = broker.telemetry.subscribe(&client).await;
    Reply::of(&request, &response).ready()
}

/// Answers PushTelemetry.
pub async fn push(broker: &Broker, request: Request) -> ReplyFuture {
    let body: PushTelemetryRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let client = sender(&request, body.client_instance_id);
    let response = PushTelemetryResponse {
        error_code: broker.telemetry.push(&client, body).await.code(),
        ..Default::default()
    };
    Reply::of(&request, &response).ready()
}

fn sender(request: &Request, instance_id: Uuid) -> Client {
    let connection = &request.connection;
    let software = connection.software.get();
    Client {
        instance_id,
        client_id: request.client_id.as_deref().map(str::to_owned),
        software_name: software.map(|software| software.name.clone()),
        software_version: software.map(|software| software.version.clone()),
        host: host_text(connection.peer.ip()),
        port: connection.peer.port(),
        principal: connection.identity.principal.as_str().to_owned(),
    }
}
