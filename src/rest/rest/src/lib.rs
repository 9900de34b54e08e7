//! The REST proxy: writes records that arrive by HTTP, with the produce calls of Confluent's REST
//! Proxy in versions 2 and 3. It is a client of the brokers, and has no state of its own.
//!
//! - [`route`] tells what the head of a request asks for.
//! - [`body`] reads the records of a body.
//! - [`answer`] writes the result of each record.
//! - [`RestProxy`] checks the user's rights and sends the records. Only it does I/O.
//!
//! These rules hold:
//!
//! 1. A record gets a success only after all in-sync replicas have it. A client forgets such a
//!    record, so an earlier answer would lose it in a crash.
//! 2. A request that is refused as a whole has written nothing, so a client can correct it and send
//!    it again without duplicates. The exception is the listener's own 503 after its time limit.
//! 3. The proxy's login is a super user. So each request is checked against the ACLs of its user,
//!    and the proxy never creates a topic.

pub mod answer;
pub mod body;
mod error;
pub mod route;
mod service;

pub use error::Error;
pub use service::{RestProxy, Settings};
