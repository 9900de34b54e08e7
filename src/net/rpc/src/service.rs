//! The interface between a server and its request handlers.

use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use milena_runtime::{BoxFuture, ConnectionSecurity};
use milena_security::Identity;
use milena_types::Instant;
use milena_wire::{ApiKey, DecodeError, Str};

use crate::{Call, Ticket};

/// The tracing target of the line that each request writes at the level DEBUG.
pub const REQUEST_LOG_TARGET: &str = "milena_rpc::requests";

/// Answers requests.
pub trait Service: Send + Sync + 'static {
    /// The supported versions of `key`; `None` if the API is not available on this listener.
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>>;

    /// Handles `request`. The outer future completes when the request is *sequenced*: its side
    /// effects are done or rejected. It always runs to completion, and the connection and the stop
    /// of the server wait for it, so it must not wait for long. Long waits belong in the returned
    /// [`Call`], which is dropped when the connection ends. The connection's next request starts at
    /// once if the call is pipelined, otherwise when its reply is ready. Replies are sent in order.
    ///
    /// The memory of the request is released when the last slice of `request.body` is dropped. Use
    /// a [`Ticket`] to remember what the reply needs.
    fn call<'a>(&'a self, request: Request) -> BoxFuture<'a, Call>;

    /// Whether `peer` may open a connection now: Kafka's `connection_creation_rate`. If not, the
    /// connection is left unread for the returned time, and then closed.
    fn admits(&self, _peer: IpAddr) -> Result<(), Duration> {
        Ok(())
    }

    /// Whether the client of `connection` may replicate, and so may use the file descriptors that
    /// are kept for brokers.
    fn has_broker_rights(&self, _connection: &ConnectionInfo) -> bool {
        true
    }

    /// A connection was opened, and its client has authenticated if the listener requires that.
    fn connected(&self, _connection: &Arc<ConnectionInfo>) {}

    /// A connection has ended, and nothing of it runs any more.
    fn disconnected(&self, _connection: &Arc<ConnectionInfo>) {}
}

/// The connection of a request.
#[derive(Clone, Debug)]
pub struct ConnectionInfo {
    /// The number of the connection on its listener, from 1.
    pub id: u64,
    /// The client's address.
    pub peer: SocketAddr,
    /// The server's address.
    pub local: SocketAddr,
    /// When it was accepted, or when the first login ended.
    pub opened_at: Instant,
    /// The security of the connection.
    pub security: ConnectionSecurity,
    /// The name of the listener.
    pub listener: String,
    /// The client's identity: `User:ANONYMOUS` without SASL and without a client certificate.
    pub identity: Identity,
    /// False only for ApiVersions before SASL authentication. The handler must change nothing
    /// outside the connection then: it may be dropped.
    pub is_authenticated: bool,
    /// Set by [`ConnectionInfo::mute_until`].
    pub mute: Mute,
    /// Set by a service that needs it, when the client sends ApiVersions. Clones share it.
    pub software: Arc<OnceLock<ClientSoftware>>,
}

/// The name and version of a client's software are kept if together they are no longer than this.
const SOFTWARE_BYTES_MAX: usize = 256;

/// The library that a client says it uses (KIP-511).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientSoftware {
    /// Such as `apache-kafka-java`.
    pub name: String,
    /// Such as `4.3.1`.
    pub version: String,
}

impl ConnectionInfo {
    /// Keeps the first software that the client names in ApiVersions. Metrics show it, and
    /// subscriptions to client metrics can select by it (KIP-714).
    pub fn note_software(&self, name: &str, version: &str) {
        if !name.is_empty() && name.len() + version.len() <= SOFTWARE_BYTES_MAX {
            self.software.get_or_init(|| ClientSoftware {
                name: name.to_owned(),
                version: version.to_owned(),
            });
        }
    }

    /// The same connection with another identity.
    pub fn with_identity(&self, identity: Identity) -> ConnectionInfo {
        ConnectionInfo {
            identity,
            ..self.clone()
        }
    }

    /// Starts no further request of this connection before `until`: Kafka's throttling. Replies are
    /// still sent. Call it from the handler or from its reply future. Of several times, the latest
    /// counts.
    pub fn mute_until(&self, until: Instant) {
        self.mute.0.fetch_max(until.0, Ordering::Relaxed);
    }
}

/// The time until which a connection is to be muted. The default is not muted. Clones share the
/// time.
#[derive(Clone, Debug, Default)]
pub struct Mute(Arc<AtomicU64>);

impl Mute {
    /// Returns the time if one was set since the last call.
    pub(crate) fn take(&self) -> Option<Instant> {
        // Almost always there is none, and a load is cheaper than a swap.
        if self.0.load(Ordering::Relaxed) == 0 {
            return None;
        }
        Some(Instant(self.0.swap(0, Ordering::Relaxed)))
    }
}

/// A request with a decoded header and a supported version.
#[derive(Clone, Debug)]
pub struct Request {
    /// The API.
    pub key: ApiKey,
    /// The version of the request and the reply.
    pub version: i16,
    /// The correlation id, which the reply repeats.
    pub correlation_id: i32,
    /// The client id.
    pub client_id: Option<Str>,
    /// The body, a slice of the frame.
    pub body: Bytes,
    /// The connection that the request came from.
    pub connection: Arc<ConnectionInfo>,
}

impl Request {
    /// Decodes the body as `R`, which must match `self.key`. As in Kafka, extra bytes after it are
    /// ignored, and the service should answer an error with [`crate::Reply::Close`].
    pub fn decode<R: milena_wire::Request>(&self) -> Result<R, DecodeError> {
        milena_probe::always!(R::KEY == self.key, "a handler decodes its own API");
        milena_wire::decode_prefix::<R>(&mut self.body.clone(), self.version)
    }

    /// Writes the request's line, which shows nothing of its body.
    pub(crate) fn log(&self) {
        tracing::debug!(
            target: REQUEST_LOG_TARGET,
            api = self.key.name(),
            version = self.version,
            correlation_id = self.correlation_id,
            client_id = self.client_id.as_deref(),
            principal = self.connection.identity.principal.as_str(),
            listener = self.connection.listener,
            peer = %self.connection.peer,
            bytes = self.body.len(),
            "request"
        );
    }

    /// The parts of the request that its reply needs, without the body.
    pub fn ticket(&self) -> Ticket {
        Ticket {
            key: self.key,
            version: self.version,
            correlation_id: self.correlation_id,
        }
    }
}

impl From<&Request> for Ticket {
    fn from(request: &Request) -> Ticket {
        request.ticket()
    }
}
