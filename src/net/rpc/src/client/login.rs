//! The client's side of authentication: the TLS handshake, and SASL in SaslHandshake and
//! SaslAuthenticate.

use std::sync::Arc;
use std::time::Duration;

use milena_runtime::{Connection, Runtime};
use milena_security::sasl::{ClientError, ClientStep, SaslClient};
use milena_tls::{HandshakeError, TlsConnector};
use milena_types::{ErrorCode, Instant};
use milena_wire::messages::sasl_authenticate_request::SaslAuthenticateRequest;
use milena_wire::messages::sasl_handshake_request::SaslHandshakeRequest;
use milena_wire::{ApiKey, Str};

use super::security::ClientSecurity;
use super::{RpcClient, RpcError, Versions};
use crate::off_lane;

/// A session is renewed after this many percent of its lifetime, as in Kafka's clients. The rest is
/// for requests that are on their way; the range spreads the logins of connections that were opened
/// together.
const RENEW_PERCENT: std::ops::Range<u64> = 85..95;
/// Servers accept one re-authentication in a second. The excess is for the difference between the
/// two clocks.
const RENEWAL_INTERVAL: Duration = Duration::from_millis(1100);

const NO_SASL: &str =
    "the server does not use SASL on this port: check security.protocol and the port";

/// When and how a session is renewed (KIP-368).
#[derive(Clone)]
pub(super) struct Renewal {
    /// The first request after this time waits for a new login.
    pub(super) due: Instant,
    /// The server refuses a login before this time.
    allowed: Instant,
    sasl: SaslClient,
    pub(super) versions: Arc<Versions>,
}

impl Renewal {
    /// Logs in again on `client`.
    pub(super) async fn run(
        self,
        runtime: &Runtime,
        client: &RpcClient,
    ) -> Result<Option<Renewal>, RpcError> {
        runtime.sleep_until(self.allowed).await;
        let next = match log_in(runtime, client, &self.sasl).await {
            // Renewed keys of a role may have another principal, which only a new connection takes.
            Err(RpcError::Authentication { reason }) if self.sasl.is_aws_iam() => {
                return Err(RpcError::Disconnected { reason });
            }
            other => other?,
        };
        Ok(next.map(|next| Renewal {
            allowed: runtime.clock.now().after(RENEWAL_INTERVAL),
            ..next
        }))
    }
}

impl ClientSecurity {
    /// Starts TLS on a connection to `host:port`, if these settings ask for it.
    pub(super) async fn encrypt(
        &self,
        runtime: &Runtime,
        connection: Connection,
        host: &str,
        port: u16,
    ) -> Result<Connection, RpcError> {
        match &self.tls {
            Some(tls) => start_tls(runtime, tls, connection, host, port).await,
            None => Ok(connection),
        }
    }

    /// Logs in on `client`, if these settings ask for it. Returns `None` if there is no session to
    /// renew.
    pub(super) async fn log_in(
        &self,
        runtime: &Runtime,
        client: &RpcClient,
        host: &str,
    ) -> Result<Option<Renewal>, RpcError> {
        match self.current_login() {
            Some(sasl) => log_in(runtime, client, &sasl.for_host(host)).await,
            None => Ok(None),
        }
    }
}

/// Starts TLS on a connection to `host:port`.
async fn start_tls(
    runtime: &Runtime,
    tls: &TlsConnector,
    connection: Connection,
    host: &str,
    port: u16,
) -> Result<Connection, RpcError> {
    let handshake = {
        let runtime = runtime.clone();
        let tls = tls.clone();
        let host = host.to_owned();
        async move { tls.connect(&runtime, connection, &host).await }
    };

    let connected = off_lane::run(runtime, None, handshake).await;
    connected.map_err(|error| match error {
        // A server without TLS just closes the connection, and so does one that stops.
        HandshakeError::Io(error) => RpcError::connect(host, port, &error),
        HandshakeError::NotTls => failed(format!(
            "{host}:{port} does not use TLS: check security.protocol and the port"
        )),
        HandshakeError::Refused(reason) => failed(format!("TLS with {host}:{port}: {reason}")),
    })
}

/// Logs in on `client`, which must carry no other request meanwhile. Returns `None` if the session
/// never expires.
async fn log_in(
    runtime: &Runtime,
    client: &RpcClient,
    sasl: &SaslClient,
) -> Result<Option<Renewal>, RpcError> {
    if client.versions.of_peer(ApiKey::SaslAuthenticate).is_none() {
        return Err(failed(NO_SASL.to_owned()));
    }

    let random = runtime.entropy.random();
    let (mut exchange, mut message) = sasl.start(runtime.clock.wall(), random).await?;
    handshake(client, sasl.mechanism().name()).await?;

    loop {
        // The session begins at the server, some time after this.
        let sent = runtime.clock.now();
        let request = SaslAuthenticateRequest {
            auth_bytes: message.into(),
            ..Default::default()
        };
        let answer = client.call(&request).await?;
        if answer.error_code != 0 {
            let reason = match answer.error_message {
                Some(text) if !text.is_empty() => text.to_string(),
                _ => name_of(answer.error_code),
            };
            // MSK throttles logins with the error code for wrong keys. Only its message differs.
            if sasl.is_aws_iam() && reason.contains("Too many connects") {
                return Err(RpcError::Disconnected { reason });
            }
            return Err(failed(reason));
        }

        // The step blocks, because SCRAM derives a key from the password.
        let compute = move || (exchange.step(&answer.auth_bytes), exchange);
        let step;
        (step, exchange) = runtime.blocking(compute).await;

        match step? {
            ClientStep::Send(next) => message = next,
            ClientStep::Done if answer.session_lifetime_ms <= 0 => return Ok(None),
            ClientStep::Done => {
                let percent = RENEW_PERCENT.start
                    + runtime.random_below(RENEW_PERCENT.end - RENEW_PERCENT.start);
                let lifetime_ms = answer.session_lifetime_ms.unsigned_abs();
                let millis = lifetime_ms.saturating_mul(percent) / 100;
                let due = sent.after(Duration::from_millis(millis));
                return Ok(Some(Renewal {
                    due,
                    allowed: sent,
                    sasl: sasl.clone(),
                    versions: client.versions.clone(),
                }));
            }
        }
    }
}

async fn handshake(client: &RpcClient, mechanism: &'static str) -> Result<(), RpcError> {
    let request = SaslHandshakeRequest {
        mechanism: Str::from(mechanism),
    };
    let answer = client.call(&request).await?;

    match ErrorCode::from_wire(answer.error_code) {
        Some(ErrorCode::None) => Ok(()),
        Some(ErrorCode::IllegalSaslState) => Err(failed(NO_SASL.to_owned())),
        Some(ErrorCode::UnsupportedSaslMechanism) => {
            let enabled: Vec<&str> = answer.mechanisms.iter().map(|name| &**name).collect();
            Err(failed(format!(
                "the server does not accept the SASL mechanism {mechanism}: \
                 set sasl.mechanism to one of {}",
                enabled.join(", ")
            )))
        }
        _ => Err(failed(name_of(answer.error_code))),
    }
}

fn name_of(code: i16) -> String {
    ErrorCode::from_wire(code)
        .unwrap_or(ErrorCode::UnknownServerError)
        .to_string()
}

fn failed(reason: String) -> RpcError {
    // The text may come from the server, and goes to logs and terminals.
    RpcError::Authentication {
        reason: reason.replace(char::is_control, " "),
    }
}

impl From<ClientError> for RpcError {
    fn from(error: ClientError) -> RpcError {
        match error {
            ClientError::Refused(reason) => failed(reason),
            ClientError::Unavailable(reason) => RpcError::Disconnected { reason },
        }
    }
}
