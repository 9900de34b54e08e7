//! The client's side of TLS.

use std::fmt;
use std::sync::Arc;

use milena_config::TlsSettings;
use milena_runtime::{BoxFuture, Connection, Runtime};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection};

use crate::configs::Peers;
use crate::handshake::handshake;
use crate::reloading::Reloading;
use crate::{Expiry, HandshakeError, TlsError};

/// Encrypts outgoing connections. The stores are read at the first use. Clones share them.
#[derive(Clone)]
pub struct TlsConnector {
    stores: Arc<Reloading<ClientConfig>>,
}

impl TlsConnector {
    /// Trusts the trust store of `settings`, or the system's CAs if there is none.
    pub fn new(settings: TlsSettings) -> TlsConnector {
        TlsConnector::with(settings, Peers::Trusted)
    }

    /// As [`TlsConnector::new`], for a broker that connects to others: the trust store must accept
    /// the own certificate, now and after each change.
    pub fn between_nodes(settings: TlsSettings) -> TlsConnector {
        TlsConnector::with(settings, Peers::Nodes)
    }

    /// Trusts only a server that has the certificate in the key store of `settings`, under any host
    /// name.
    pub fn pinned(settings: TlsSettings) -> TlsConnector {
        let settings = TlsSettings {
            checks_host_name: false,
            ..settings
        };
        TlsConnector::with(settings, Peers::Itself)
    }

    /// Encrypts without checking the server's certificate, as Postgres does with `sslmode=require`.
    /// It does not protect against a false server.
    pub fn trusting_any(settings: TlsSettings) -> TlsConnector {
        let settings = TlsSettings {
            checks_host_name: false,
            ..settings
        };
        TlsConnector::with(settings, Peers::Unchecked)
    }

    fn with(settings: TlsSettings, peers: Peers) -> TlsConnector {
        TlsConnector {
            stores: Arc::new(Reloading::new(settings, peers)),
        }
    }

    /// Reads and checks the stores now, so that a mistake is reported before the first connection.
    pub async fn load(&self, runtime: &Runtime) -> Result<(), TlsError> {
        self.config(runtime).await.map(drop)
    }

    /// Boxed, so that the crates that connect do not each compile the reading of stores.
    fn config<'a>(
        &'a self,
        runtime: &'a Runtime,
    ) -> BoxFuture<'a, Result<Arc<ClientConfig>, TlsError>> {
        Box::pin(self.stores.config(runtime))
    }

    /// Does the handshake with the server `host`, a name or an address. There is no timeout; the
    /// future may be dropped, which closes the connection.
    ///
    /// With TLS 1.3, a server that refuses the client's certificate says so after the handshake:
    /// the first read fails with `PermissionDenied`.
    pub async fn connect(
        &self,
        runtime: &Runtime,
        connection: Connection,
        host: &str,
    ) -> Result<Connection, HandshakeError> {
        let config = self.config(runtime).await?;
        let Ok(name) = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()) else {
            let reason = format!("`{host}` is not a valid host name for TLS");
            return Err(HandshakeError::Refused(reason));
        };

        let session = ClientConnection::new(config, name)?;
        handshake(runtime, session.into(), connection).await
    }

    /// When the stores expire that a new connection would get.
    pub async fn expiry(&self, runtime: &Runtime) -> Expiry {
        self.stores.expiry(runtime).await
    }

    /// Uses the stores of `settings` for new connections. While they cannot be used, the earlier
    /// ones stay, and the reason is logged.
    pub async fn reconfigure(&self, runtime: &Runtime, settings: TlsSettings) {
        self.stores.reconfigure(runtime, settings).await;
    }
}

impl Default for TlsConnector {
    /// Trusts the system's CAs and has no certificate of its own.
    fn default() -> TlsConnector {
        TlsConnector::new(TlsSettings::default())
    }
}

impl fmt::Debug for TlsConnector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TlsConnector")
    }
}
