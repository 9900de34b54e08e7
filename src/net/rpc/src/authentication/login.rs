//! One SASL login in Kafka's protocol, frame by frame and without I/O: ApiVersions, SaslHandshake,
//! and then the mechanism's messages, in SaslAuthenticate or (after version 0 of SaslHandshake) in
//! bare frames. The same steps authenticate a client again (KIP-368). The texts for clients are
//! Kafka's, because applications match them.

use std::time::Duration;

use bytes::Bytes;
use milena_runtime::Runtime;
use milena_security::Identity;
use milena_security::sasl::{Failure, Mechanism, ServerExchange, ServerStep};
use milena_types::{ErrorCode, Timestamp};
use milena_wire::messages::api_versions_request::ApiVersionsRequest;
use milena_wire::messages::api_versions_response::ApiVersionsResponse;
use milena_wire::messages::sasl_authenticate_request::SaslAuthenticateRequest;
use milena_wire::messages::sasl_authenticate_response::SaslAuthenticateResponse;
use milena_wire::messages::sasl_handshake_request::SaslHandshakeRequest;
use milena_wire::messages::sasl_handshake_response::SaslHandshakeResponse;
use milena_wire::{ApiKey, Str, frame};

use super::SaslListener;
use super::audit::{Rejection, printable};
use crate::refused_versions::{RefusedVersion, short_client_id};
use crate::{Reply, Response, ResponsePiece, Ticket};

/// The limit for ApiVersions and SaslHandshake, and the size up to which a frame needs no claim for
/// memory.
pub(super) const SMALL_FRAME_BYTES: usize = 16 * 1024;
/// The frames of one login. Clients need up to five: two ApiVersions, the handshake and two
/// messages.
const FRAMES_MAX: u32 = 8;

/// The result of a login.
#[derive(Clone)]
pub(super) struct Authenticated {
    pub(super) identity: Identity,
    pub(super) mechanism: Mechanism,
    /// How long the session lasts. `None`: as long as the connection.
    pub(super) lifetime: Option<Duration>,
}

/// What to do after a frame.
pub(super) enum Step {
    /// The frame is an ApiVersions request, which the service answers.
    Versions(Bytes),
    /// Send the reply; the login goes on.
    Reply(Reply),
    /// Send the reply; the client is authenticated.
    Done(Reply, Authenticated),
    /// Send the reply after a pause, and close the connection.
    Failed(Reply, Rejection),
}

/// The state of a login.
pub(super) struct Login {
    runtime: Runtime,
    sasl: SaslListener,
    /// The login that this one renews.
    previous: Option<Authenticated>,
    /// Set by the handshake.
    exchange: Option<Exchange>,
    frames: u32,
}

struct Exchange {
    server: ServerExchange,
    /// Whether messages are frames of their own, without a header.
    is_bare: bool,
}

impl Login {
    pub(super) fn new(
        runtime: &Runtime,
        sasl: &SaslListener,
        previous: Option<Authenticated>,
    ) -> Login {
        Login {
            runtime: runtime.clone(),
            sasl: sasl.clone(),
            previous,
            exchange: None,
            frames: 0,
        }
    }

    /// The limit for the next frame.
    pub(super) fn max_frame_bytes(&self) -> usize {
        match self.exchange {
            Some(_) => self.sasl.max_receive_bytes,
            None => self.sasl.max_receive_bytes.min(SMALL_FRAME_BYTES),
        }
    }

    /// What to report if no further frame can be read. OAUTHBEARER reveals a refusal before its
    /// last message, so a client that leaves in the middle of an exchange counts as a failed login.
    pub(super) fn interrupted(&self, rejection: Rejection) -> Rejection {
        match (&self.exchange, rejection) {
            (Some(exchange), Rejection::Left) => Rejection::Failed {
                method: exchange.server.mechanism().name(),
                user: None,
                reason: "the client left before the end of the exchange".to_owned(),
            },
            (_, rejection) => rejection,
        }
    }

    /// Handles the next frame. It owns the login, so that it can run on another thread.
    pub(super) async fn step(mut self, frame: Bytes) -> (Login, Step) {
        let step = match self.handle(frame).await {
            Ok(step) => step,
            Err(mistake) => Step::Failed(Reply::Nothing, Rejection::Protocol(mistake)),
        };
        (self, step)
    }

    /// An error is a mistake of the client that gets no answer.
    async fn handle(&mut self, frame: Bytes) -> Result<Step, String> {
        self.frames += 1;
        if self.frames > FRAMES_MAX {
            return Err(format!(
                "it sent more than {FRAMES_MAX} requests without authenticating"
            ));
        }

        if frame.len() > self.max_frame_bytes() {
            return Err(format!(
                "during SASL, a request has more than {} bytes",
                self.max_frame_bytes()
            ));
        }

        let has_header = self
            .exchange
            .as_ref()
            .is_none_or(|exchange| !exchange.is_bare);
        if has_header && let Some(refused) = refused_version(frame.clone()) {
            return Ok(Step::Failed(Reply::Nothing, Rejection::Version(refused)));
        }

        let Some(mut exchange) = self.exchange.take() else {
            let (ticket, mut body) = header(frame.clone())?;
            return match ticket.key {
                ApiKey::ApiVersions => Ok(Step::Versions(frame)),
                ApiKey::SaslHandshake => {
                    let request = decode(ticket, &mut body)?;
                    Ok(self.handshake(ticket, &request))
                }
                key => Err(format!(
                    "it sent {} without authenticating, but this listener requires SASL: \
                     check the client's security.protocol",
                    key.name()
                )),
            };
        };

        let step = if exchange.is_bare {
            self.authenticate(&mut exchange.server, None, &frame).await
        } else {
            self.wrapped(&mut exchange.server, frame).await?
        };
        self.exchange = Some(exchange);
        Ok(step)
    }

    fn handshake(&mut self, ticket: Ticket, request: &SaslHandshakeRequest) -> Step {
        let enabled = self.sasl.server.mechanisms();
        let answer = |error: ErrorCode| {
            let mechanisms = enabled
                .iter()
                .map(|mechanism| Str::from(mechanism.name()))
                .collect();
            let response = SaslHandshakeResponse {
                error_code: error.code(),
                mechanisms,
            };
            Reply::of(ticket, &response)
        };

        let random = self.runtime.entropy.random();
        let Some(server) = self.sasl.server.start(&request.mechanism, random) else {
            let reason = format!(
                "the mechanism {:?} is not enabled",
                printable(&request.mechanism)
            );
            let rejection = Rejection::Failed {
                method: "SASL",
                user: None,
                reason,
            };
            return Step::Failed(answer(ErrorCode::UnsupportedSaslMechanism), rejection);
        };

        self.exchange = Some(Exchange {
            server,
            is_bare: ticket.version == 0,
        });
        Step::Reply(answer(ErrorCode::None))
    }

    /// Handles a request after version 1 of the handshake.
    async fn wrapped(&self, server: &mut ServerExchange, frame: Bytes) -> Result<Step, String> {
        let (ticket, mut body) = header(frame)?;
        let unexpected = format!(
            "it sent {} in the middle of the SASL exchange",
            ticket.key.name()
        );

        match ticket.key {
            ApiKey::SaslAuthenticate => {
                let request: SaslAuthenticateRequest = decode(ticket, &mut body)?;
                let message = &request.auth_bytes;
                Ok(self.authenticate(server, Some(ticket), message).await)
            }
            ApiKey::SaslHandshake => {
                decode::<SaslHandshakeRequest>(ticket, &mut body)?;
                let response = SaslHandshakeResponse {
                    error_code: ErrorCode::IllegalSaslState.code(),
                    mechanisms: Vec::new(),
                };
                let reply = Reply::of(ticket, &response);
                Ok(Step::Failed(reply, Rejection::Protocol(unexpected)))
            }
            ApiKey::ApiVersions => {
                decode::<ApiVersionsRequest>(ticket, &mut body)?;
                let response = ApiVersionsResponse {
                    error_code: ErrorCode::IllegalSaslState.code(),
                    ..ApiVersionsResponse::default()
                };
                let reply = Reply::of(ticket, &response);
                Ok(Step::Failed(reply, Rejection::Protocol(unexpected)))
            }
            _ => Err(unexpected),
        }
    }

    /// Passes `message` to the mechanism. `ticket` is `None` for a bare frame.
    async fn authenticate(
        &self,
        server: &mut ServerExchange,
        ticket: Option<Ticket>,
        message: &[u8],
    ) -> Step {
        let mechanism = server.mechanism();
        if let Some(previous) = &self.previous
            && previous.mechanism != mechanism
        {
            let text = format!(
                "SASL mechanism '{}' requested by client is not supported for \
                 re-authentication of mechanism '{}'",
                mechanism.name(),
                previous.mechanism.name()
            );
            // As in Kafka, the connection is closed without an answer.
            return self.fail(mechanism, None, public_failure(text));
        }

        server.prepare(message).await;
        let now = self.runtime.clock.wall();
        match server.step(message, &*self.sasl.credentials, now) {
            ServerStep::Challenge(challenge) => Step::Reply(answer(ticket, challenge, None)),
            ServerStep::Failed(failure) => self.fail(mechanism, ticket, failure),
            ServerStep::Done {
                reply,
                identity,
                expires,
            } => {
                if let Some(previous) = &self.previous
                    && previous.identity.principal != identity.principal
                {
                    let old = &previous.identity.principal;
                    let new = &identity.principal;
                    let text = format!(
                        "Cannot change principals during re-authentication from {}.{}: {}.{}",
                        old.kind(),
                        old.name(),
                        new.kind(),
                        new.name()
                    );
                    return self.fail(mechanism, ticket, public_failure(text));
                }

                let max_lifetime = self.sasl.max_reauth.get(mechanism.name()).copied();
                let lifetime = lifetime(max_lifetime, expires, now);
                let authenticated = Authenticated {
                    identity,
                    mechanism,
                    lifetime,
                };
                Step::Done(answer(ticket, reply, lifetime), authenticated)
            }
        }
    }

    fn fail(&self, mechanism: Mechanism, ticket: Option<Ticket>, failure: Failure) -> Step {
        let method = mechanism.name();
        let message = failure.message.unwrap_or_else(|| {
            let during = if self.previous.is_some() {
                "re-authentication"
            } else {
                "authentication"
            };
            format!(
                "Authentication failed during {during} due to invalid credentials \
                 with SASL mechanism {method}"
            )
        });
        let response = SaslAuthenticateResponse {
            error_code: ErrorCode::SaslAuthenticationFailed.code(),
            error_message: Some(Str::copy_from(&message)),
            ..SaslAuthenticateResponse::default()
        };

        // A bare frame has no room for an error.
        let reply = ticket.map_or(Reply::Nothing, |ticket| Reply::of(ticket, &response));
        let rejection = Rejection::Failed {
            method,
            user: failure.user,
            reason: failure.reason,
        };
        Step::Failed(reply, rejection)
    }
}

/// A failure whose reason the client may know.
fn public_failure(text: String) -> Failure {
    Failure {
        message: Some(text.clone()),
        reason: text,
        user: None,
    }
}

/// A session ends with its credential, or after the configured maximum.
fn lifetime(max: Option<Duration>, expires: Option<Timestamp>, now: Timestamp) -> Option<Duration> {
    let max = max.filter(|max| !max.is_zero());
    let left = expires.map(|expires| {
        let millis_left = expires.get().saturating_sub(now.get());
        Duration::from_millis(millis_left.max(0).unsigned_abs())
    });
    max.into_iter().chain(left).min()
}

/// The reply with the mechanism's `message`.
fn answer(ticket: Option<Ticket>, message: Vec<u8>, lifetime: Option<Duration>) -> Reply {
    let Some(ticket) = ticket else {
        let len = Bytes::copy_from_slice(&(message.len() as u32).to_be_bytes());
        let pieces = [len, message.into()].map(ResponsePiece::Bytes);
        return Reply::Send(Response::encoded(pieces.into()));
    };

    // Version 0 cannot tell the lifetime, but the session ends all the same.
    let lifetime = match lifetime {
        Some(lifetime) if ticket.version > 0 => lifetime,
        _ => Duration::ZERO,
    };
    let response = SaslAuthenticateResponse {
        auth_bytes: message.into(),
        session_lifetime_ms: i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX),
        ..SaslAuthenticateResponse::default()
    };
    Reply::of(ticket, &response)
}

/// The refusal of `frame`, if it is a SASL request in a version that is not supported.
fn refused_version(mut frame: Bytes) -> Option<RefusedVersion> {
    let header = frame::decode_request_header(&mut frame).ok()?;
    let key = ApiKey::from_wire(header.api_key)?;
    let is_sasl = matches!(key, ApiKey::SaslHandshake | ApiKey::SaslAuthenticate);
    if !is_sasl || key.versions().contains(&header.api_version) {
        return None;
    }

    Some(RefusedVersion {
        client_id: short_client_id(header.client_id.as_deref()),
        key,
        version: header.api_version,
        supported: key.versions(),
    })
}

/// Splits a request into what its reply needs and its body.
fn header(mut frame: Bytes) -> Result<(Ticket, Bytes), String> {
    let header = frame::decode_request_header(&mut frame)
        .map_err(|error| format!("during SASL, a request header cannot be decoded: {error}"))?;
    let key = ApiKey::from_wire(header.api_key).ok_or_else(|| {
        format!(
            "during SASL, a request has the unknown API key {}",
            header.api_key
        )
    })?;

    let ticket = Ticket {
        key,
        version: header.api_version,
        correlation_id: header.correlation_id,
    };
    Ok((ticket, frame))
}

fn decode<R: milena_wire::Request>(ticket: Ticket, body: &mut Bytes) -> Result<R, String> {
    if !R::KEY.versions().contains(&ticket.version) {
        return Err(format!(
            "{} version {} is not supported",
            R::KEY.name(),
            ticket.version
        ));
    }

    milena_wire::decode_prefix(body, ticket.version)
        .map_err(|error| format!("{} cannot be decoded: {error}", R::KEY.name()))
}
