//! Takes the place of `security` and `login` in a build without the feature `security`. Nothing
//! here can be told to use TLS or SASL, so a program that asks for them does not compile.

use std::convert::Infallible;
use std::sync::Arc;

use milena_runtime::{Connection, Runtime, SecurityProtocol};
use milena_types::Instant;

use super::{RpcClient, RpcError, Versions};

/// How a client protects its connections: not at all, in this build.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ClientSecurity;

impl ClientSecurity {
    /// Kafka's `security.protocol`.
    pub fn protocol(&self) -> SecurityProtocol {
        SecurityProtocol::Plaintext
    }

    pub(super) async fn encrypt(
        &self,
        _runtime: &Runtime,
        connection: Connection,
        _host: &str,
        _port: u16,
    ) -> Result<Connection, RpcError> {
        Ok(connection)
    }

    pub(super) async fn log_in(
        &self,
        _runtime: &Runtime,
        _client: &RpcClient,
        _host: &str,
    ) -> Result<Option<Renewal>, RpcError> {
        Ok(None)
    }
}

/// The renewal of a SASL session. No value of this type can exist.
#[derive(Clone)]
pub(super) struct Renewal {
    pub(super) due: Instant,
    pub(super) versions: Arc<Versions>,
    never: Infallible,
}

impl Renewal {
    pub(super) async fn run(
        self,
        _runtime: &Runtime,
        _client: &RpcClient,
    ) -> Result<Option<Renewal>, RpcError> {
        match self.never {}
    }
}
