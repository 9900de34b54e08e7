//! TLS on the connections of the seam, with rustls. Stores, certificates and names work as in Kafka's Java code.
//!
//! - [`TlsAcceptor`], [`TlsConnector`]: turn a connection into an encrypted one. Both are cheap to clone, and both
//!   notice changed files when they make a connection.
//! - [`read_file`]: a small file of the configuration, through the seam.
//!
//! The sending half of an encrypted connection buffers: **call `flush` after the last write of a message**.

mod acceptor;
mod algorithms;
mod certificate;
mod chain;
mod configs;
mod connector;
mod der;
mod error;
mod files;
mod handshake;
mod jks;
mod keys;
mod mapping;
mod name_constraints;
mod names;
mod pbe;
mod pem;
mod pfx;
mod policies;
mod reloading;
mod signature;
mod stores;
mod stream;
#[cfg(test)]
mod tests;
mod trust;
mod verifier;

pub use acceptor::TlsAcceptor;
pub use connector::TlsConnector;
pub use error::{HandshakeError, TlsError};
pub use files::read_file;
