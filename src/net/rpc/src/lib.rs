//! Connections with Kafka's protocol: a server with ordered replies, and a client with correlation
//! ids and version negotiation.
//!
//! The server guarantees for every connection:
//!
//! 1. Frames are slices of the read buffer. A request starts only after the previous one is
//!    *sequenced*: its side effects are done or rejected. That is when the outer future of
//!    [`Service::call`] completes. If its [`Call`] is a barrier, the next request also waits for
//!    its reply.
//! 2. Replies are sent in the order of their requests.
//! 3. A running outer future is never dropped, neither because of a disconnect, nor a malformed
//!    frame after it, nor [`Server::stop`]. Reply futures only wait, and are dropped with their
//!    connection.
//! 4. A client can only affect its own connection: every length, count and wait has a limit in
//!    [`Limits`].
//! 5. On a listener with TLS or SASL ([`ListenerSecurity`]), the service gets nothing but
//!    ApiVersions from a client that has not authenticated, and nothing from one whose session has
//!    expired.
//!
//! One task runs a connection. It reads, calls the service, waits and writes by polling, so a
//! request needs no spawn, channel, timer or thread switch. Small requests share one read, and
//! ready replies share one vectored write. This crate does not know the meaning of requests.

#![cfg_attr(
    not(feature = "security"),
    allow(dead_code, reason = "only the server uses some parts")
)]

#[cfg(feature = "security")]
mod admission;
#[cfg(feature = "security")]
mod authentication;
mod client;
#[cfg(feature = "security")]
mod connection;
#[cfg(feature = "security")]
mod control;
mod descriptors;
mod frame;
mod latch;
mod limits;
#[cfg(feature = "security")]
mod metrics;
mod observer;
#[cfg(feature = "security")]
mod off_lane;
mod open_connections;
mod outbox;
#[cfg(feature = "security")]
mod produce_window;
mod quotas;
#[cfg(feature = "security")]
mod refused_versions;
mod reply;
#[cfg(feature = "security")]
mod server;
mod service;

#[cfg(feature = "security")]
pub use authentication::{ListenerSecurity, SaslListener};
#[cfg(feature = "security")]
pub use client::SecurityError;
pub use client::{
    ClientSecurity, FetchSession, Pending, RpcClient, RpcConfig, RpcError, SessionRequest, Traffic,
    Versions, forgotten_topics,
};
#[cfg(feature = "security")]
pub use control::{ListenerLimits, ServerControl};
pub use descriptors::{ConnectionDescriptors, DescriptorShare, DescriptorUse};
pub use frame::{Cut, FrameCutter, FrameError};
pub use limits::{Limits, MemoryPermit, RequestMemory};
#[cfg(feature = "security")]
pub use metrics::ListenerMetrics;
pub use observer::{ConnectionObserver, Observer, Progress};
pub use quotas::{ConnectionLimits, ConnectionQuotas};
pub use reply::{Call, FileRange, Reply, ReplyFuture, Response, ResponsePiece, Ticket};
#[cfg(feature = "security")]
pub use server::{Server, serve, serve_secured};
pub use service::{ClientSoftware, ConnectionInfo, Mute, REQUEST_LOG_TARGET, Request, Service};
