//! SaslHandshake and SaslAuthenticate that are not part of a login, which `rpc` performs: rejected
//! as in Kafka.

use milena_rpc::{Reply, Request};
use milena_types::ErrorCode;
use milena_wire::messages::sasl_authenticate_response::SaslAuthenticateResponse;
use milena_wire::messages::sasl_handshake_response::SaslHandshakeResponse;
use milena_wire::{ApiKey, Str};

/// Answers one of these requests.
pub(crate) fn answer(request: &Request) -> Reply {
    let error_code = ErrorCode::IllegalSaslState.code();
    if request.key == ApiKey::SaslHandshake {
        let response = SaslHandshakeResponse {
            error_code,
            ..Default::default()
        };
        return Reply::of(request, &response);
    }

    let response = SaslAuthenticateResponse {
        error_code,
        error_message: Some(Str::from("This connection expects no authentication.")),
        ..Default::default()
    };
    Reply::of(request, &response)
}
