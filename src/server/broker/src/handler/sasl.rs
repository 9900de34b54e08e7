//! SaslHandshake and SaslAuthenticate outside of a login, which `milena-rpc` handles: rejected as
//! in Kafka, so that a client with SASL settings gets a clear error from a listener without SASL.

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_types::ErrorCode;
use milena_wire::messages::sasl_authenticate_response::SaslAuthenticateResponse;
use milena_wire::messages::sasl_handshake_response::SaslHandshakeResponse;
use milena_wire::{ApiKey, Str};

/// Answers.
pub async fn handle(request: Request) -> ReplyFuture {
    let error_code = ErrorCode::IllegalSaslState.code();
    if request.key == ApiKey::SaslHandshake {
        let response = SaslHandshakeResponse {
            error_code,
            ..Default::default()
        };
        return Reply::of(&request, &response).ready();
    }

    let message = if request.connection.security.protocol.uses_sasl() {
        "SaslAuthenticate request received after successful authentication"
    } else {
        "This listener does not authenticate clients."
    };
    let response = SaslAuthenticateResponse {
        error_code,
        error_message: Some(Str::from(message)),
        ..Default::default()
    };
    Reply::of(&request, &response).ready()
}
