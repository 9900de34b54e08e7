//! A SASL session that expires (KIP-368). The client may authenticate again at any time, even after
//! the end of the session. Any other request after the end closes the connection.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_runtime::{BoxFuture, Shared};
use milena_types::Instant;
use milena_wire::ApiKey;

use super::login::{Authenticated, Login, Step};
use super::{Authenticator, SaslListener};
use crate::{Call, ConnectionInfo, Reply};

/// As in Kafka, a client may start to authenticate again only once in this time. An earlier
/// SaslHandshake goes to the service, which refuses it.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);

/// The session of one connection. Clones share it.
#[derive(Clone)]
pub(crate) struct Session {
    authenticator: Arc<Authenticator>,
    info: Arc<ConnectionInfo>,
    state: Shared<State>,
}

struct State {
    sasl: SaslListener,
    current: Authenticated,
    expires: Instant,
    /// When the last re-authentication began.
    renewed: Option<Instant>,
    /// The re-authentication that waits for its next frame.
    login: Option<Login>,
    has_failed: bool,
}

/// What to do with a frame.
pub(crate) enum Verdict {
    /// Pass it to the service.
    Request(Bytes),
    /// It is part of a re-authentication, which this call continues.
    Login(BoxFuture<'static, Call>),
    /// Close the connection.
    Expired,
}

impl Session {
    /// `None` if the session never expires.
    pub(super) fn new(
        authenticator: &Arc<Authenticator>,
        sasl: &SaslListener,
        info: &Arc<ConnectionInfo>,
        current: Authenticated,
    ) -> Option<Session> {
        let runtime = &authenticator.runtime;
        let expires = runtime.clock.now().after(current.lifetime?);
        let state = State {
            sasl: sasl.clone(),
            current,
            expires,
            renewed: None,
            login: None,
            has_failed: false,
        };

        Some(Session {
            authenticator: authenticator.clone(),
            info: info.clone(),
            state: runtime.shared(state),
        })
    }

    /// Whether a re-authentication has failed. The connection must end after the reply.
    pub(crate) fn has_failed(&self) -> bool {
        self.state.with_now(|state| state.has_failed)
    }

    /// Brings the identity in `info` up to date. A user may change between a password and a
    /// delegation token, and has the rights of the latest login.
    pub(crate) fn update(&self, info: &mut Arc<ConnectionInfo>) {
        let is_token = self.state.with_now(|state| state.current.identity.is_token);
        if info.identity.is_token != is_token {
            Arc::make_mut(info).identity.is_token = is_token;
        }
    }

    /// Whether a frame of `len` bytes can only be refused, so that it must not get memory.
    pub(crate) fn forbids(&self, len: usize) -> bool {
        let now = self.authenticator.runtime.clock.now();
        self.state.with_now(|state| {
            len > state.sasl.max_receive_bytes && (state.login.is_some() || now >= state.expires)
        })
    }

    /// Decides about the next frame. The call of the previous one must be complete.
    pub(crate) fn check(&self, frame: Bytes) -> Verdict {
        let runtime = &self.authenticator.runtime;
        let now = runtime.clock.now();
        let is_handshake = frame.starts_with(&ApiKey::SaslHandshake.code().to_be_bytes());
        let (login, is_expired) = self.state.with_now(|state| {
            let may_renew = state
                .renewed
                .is_none_or(|renewed| now.since(renewed) >= RENEWAL_INTERVAL);
            if state.login.is_none() && is_handshake && may_renew {
                state.renewed = Some(now);
                // A user who was removed from the listener must not renew a session.
                if let Some(sasl) = self.authenticator.current_sasl() {
                    state.sasl = sasl;
                }
                let previous = state.current.clone();
                state.login = Some(Login::new(runtime, &state.sasl, Some(previous)));
            }

            (state.login.take(), now >= state.expires)
        });

        match login {
            Some(login) => Verdict::Login(Box::pin(self.clone().step(login, frame))),
            None if is_expired => Verdict::Expired,
            None => Verdict::Request(frame),
        }
    }

    async fn step(self, login: Login, frame: Bytes) -> Call {
        let Authenticator {
            runtime,
            audit,
            security,
            ..
        } = &*self.authenticator;

        let (login, step) = self.authenticator.compute(login.step(frame)).await;
        match step {
            Step::Versions(_) => {
                let reason = "ApiVersions during re-authentication".to_owned();
                Call::ready(Reply::Close { reason })
            }
            Step::Reply(reply) => {
                self.state.with(|state| state.login = Some(login)).await;
                Call::ready(reply)
            }
            Step::Done(reply, renewed) => {
                let lifetime = renewed.lifetime.unwrap_or(Duration::MAX);
                let expires = runtime.clock.now().after(lifetime);
                self.state
                    .with(|state| {
                        state.current = renewed;
                        state.expires = expires;
                    })
                    .await;
                Call::ready(reply)
            }
            Step::Failed(reply, rejection) => {
                self.state.with(|state| state.has_failed = true).await;
                audit.report(&self.info, &rejection).await;
                let pause = runtime.sleep(security.failure_delay);
                Call::barrier(Box::pin(async move {
                    pause.await;
                    reply
                }))
            }
        }
    }
}
