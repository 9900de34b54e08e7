//! TLS on the connections of the seam, with rustls. Stores, certificates and names work as in
//! Kafka's Java code.
//!
//! - [`TlsAcceptor`], [`TlsConnector`]: turn a connection into an encrypted one. Both are cheap to
//!   clone, and both notice changed files when they make a connection.
//! - [`read_file`]: a small file of the configuration, through the seam.
//!
//! The sending half of an encrypted connection buffers: **call `flush` after the last write of a
//! message**.

mod acceptor;
mod configs;
mod connector;
mod curve_p521;
mod der;
mod error;
mod expiry;
mod files;
mod fuzz;
mod handshake;
mod keys;
mod mapping;
mod own_chain;
mod reloading;
mod stores;
mod stream;
#[cfg(test)]
mod tests;
mod verifier;
mod x509;

pub use acceptor::TlsAcceptor;
pub use connector::TlsConnector;
pub use error::{HandshakeError, TlsError};
pub use expiry::Expiry;
pub use files::read_file;
#[doc(hidden)]
pub use fuzz::{open_untrusted, verify_untrusted};
