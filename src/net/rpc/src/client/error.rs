//! The errors of a call. After any error except `Connect`, `Authentication`, `Encode` and
//! `Unsupported`, the request may have taken effect.

use milena_runtime::{before_rewording, io};
use milena_types::ErrorCode;
use milena_wire::{DecodeError, EncodeError};

/// The reason why a call has no reply.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum RpcError {
    /// The connection could not be opened. Nothing was sent.
    #[error("cannot connect to {host}:{port}: {reason}")]
    Connect {
        /// The requested host.
        host: String,
        /// The requested port.
        port: u16,
        /// The system's error message.
        reason: String,
        /// Whether the connection was refused, because no process listens on the port.
        refused: bool,
    },
    /// The credentials, the mechanism, a certificate or the security protocol is wrong. Another
    /// attempt with the same settings fails in the same way. The request was not sent.
    #[error("authentication failed: {reason}")]
    Authentication {
        /// What is wrong, without secrets.
        reason: String,
    },
    /// The connection broke; the request may have taken effect.
    #[error("disconnected: {reason}")]
    Disconnected {
        /// What happened.
        reason: String,
    },
    /// The reply did not arrive in time, and the connection was closed.
    #[error("timed out: {what}")]
    TimedOut {
        /// What took too long.
        what: String,
    },
    /// The client and the server have no common version of the API. Nothing was sent.
    #[error(
        "{api} cannot be used with this server: it {theirs}, this client supports versions {ours}"
    )]
    Unsupported {
        /// The API.
        api: &'static str,
        /// The client's versions.
        ours: String,
        /// The server's versions.
        theirs: String,
    },
    /// The server rejected the connection.
    #[error("the server rejected the connection: {error}")]
    Refused {
        /// The error code.
        error: ErrorCode,
    },
    /// The reply is not valid.
    #[error("the reply cannot be decoded: {0}")]
    Decode(#[from] DecodeError),
    /// The request cannot be expressed in this version. Nothing was sent.
    #[error("the request cannot be encoded: {0}")]
    Encode(#[from] EncodeError),
}

impl RpcError {
    pub(crate) fn connect(host: &str, port: u16, error: &io::Error) -> RpcError {
        let refused = error.kind() == io::ErrorKind::ConnectionRefused;

        // The errors of the real network already contain the address.
        let reason = before_rewording(error);
        RpcError::Connect {
            host: host.to_owned(),
            port,
            reason,
            refused,
        }
    }

    /// Whether the connection was refused because no process listens on the port, so the server has
    /// probably stopped.
    pub fn is_refused(&self) -> bool {
        matches!(self, RpcError::Connect { refused: true, .. })
    }

    /// Whether the request certainly had no effect.
    pub fn is_unsent(&self) -> bool {
        matches!(
            self,
            RpcError::Connect { .. } | RpcError::Unsupported { .. } | RpcError::Encode(_)
        ) || self.is_authentication()
    }

    /// Whether authentication has failed. A client should report it instead of trying again.
    pub fn is_authentication(&self) -> bool {
        matches!(self, RpcError::Authentication { .. })
    }
}
