//! The server's side of TLS.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use milena_config::TlsSettings;
use milena_runtime::{Connection, Runtime, Shared};
use milena_types::Instant;
use rustls::{ServerConfig, ServerConnection};

use crate::configs::Peers;
use crate::files::Contents;
use crate::handshake::handshake;
use crate::keys::is_mismatched;
use crate::mapping::MappingRules;
use crate::reloading::Reloading;
use crate::stores::Store;
use crate::{Expiry, HandshakeError, TlsError};

/// The least time between two warnings about refused handshakes: anyone who reaches the port can
/// cause them.
const WARNING_PAUSE: Duration = Duration::from_secs(1);

/// Encrypts accepted connections. Clones share the stores.
#[derive(Clone)]
pub struct TlsAcceptor {
    runtime: Runtime,
    stores: Arc<Reloading<ServerConfig>>,
    rules: Shared<Arc<MappingRules>>,
    alpn: Arc<[Vec<u8>]>,
    next_warning: Shared<Instant>,
}

impl TlsAcceptor {
    /// Reads the stores and checks them: format, passwords, and that the key belongs to the
    /// certificate. An expired certificate gets a warning.
    pub async fn load(runtime: &Runtime, settings: TlsSettings) -> Result<TlsAcceptor, TlsError> {
        TlsAcceptor::load_for(runtime, settings, Peers::Trusted).await
    }

    /// As [`TlsAcceptor::load`], for the listener between brokers: the trust store must accept the
    /// own certificate, now and after each change.
    pub async fn load_between_nodes(
        runtime: &Runtime,
        settings: TlsSettings,
    ) -> Result<TlsAcceptor, TlsError> {
        TlsAcceptor::load_for(runtime, settings, Peers::Nodes).await
    }

    /// As [`TlsAcceptor::load`], for a listener that no node needs. If a renewal has replaced only
    /// its key or only its certificate, it refuses all clients until the store is corrected.
    pub async fn load_for_clients(
        runtime: &Runtime,
        settings: TlsSettings,
    ) -> Result<TlsAcceptor, TlsError> {
        let acceptor = TlsAcceptor::new(runtime, settings.clone(), Peers::Trusted)?;
        let Err(error) = acceptor.stores.config(runtime).await else {
            return Ok(acceptor);
        };

        let Some(bytes) = Contents::read(runtime, &settings, false).await?.keystore else {
            return Err(error);
        };
        let is_half_renewed = runtime
            .blocking(move || Store::of_keys(&settings, &bytes).map(|store| is_mismatched(&store)));
        if !is_half_renewed.await? {
            return Err(error);
        }

        tracing::error!("a listener refuses all clients until this is corrected: {error}");
        Ok(acceptor)
    }

    async fn load_for(
        runtime: &Runtime,
        settings: TlsSettings,
        peers: Peers,
    ) -> Result<TlsAcceptor, TlsError> {
        let acceptor = TlsAcceptor::new(runtime, settings, peers)?;
        acceptor.stores.config(runtime).await?;
        Ok(acceptor)
    }

    fn new(
        runtime: &Runtime,
        settings: TlsSettings,
        peers: Peers,
    ) -> Result<TlsAcceptor, TlsError> {
        let rules = Arc::new(MappingRules::parse(&settings.principal_mapping_rules)?);
        let stores = Arc::new(Reloading::new(settings, peers));

        Ok(TlsAcceptor {
            runtime: runtime.clone(),
            stores,
            rules: runtime.shared(rules),
            alpn: Arc::new([]),
            next_warning: runtime.shared(Instant(0)),
        })
    }

    /// An acceptor with the same stores that offers these application protocols, the preferred one
    /// first.
    #[must_use]
    pub fn with_alpn(&self, protocols: &[&str]) -> TlsAcceptor {
        let names = protocols.iter().map(|name| name.as_bytes().to_vec());
        TlsAcceptor {
            alpn: names.collect(),
            ..self.clone()
        }
    }

    /// Does the handshake. The result has the distinguished name of the client's certificate, if it
    /// showed one. There is no timeout; the future may be dropped, which closes the connection.
    pub async fn accept(&self, connection: Connection) -> Result<Connection, HandshakeError> {
        let mut config = self.stores.config(&self.runtime).await?;
        if !self.alpn.is_empty() {
            Arc::make_mut(&mut config).alpn_protocols = self.alpn.to_vec();
        }

        let session = ServerConnection::new(config)?;
        handshake(&self.runtime, session.into(), connection).await
    }

    /// Logs why the handshake with `client` failed, for a server that has no audit log. A refusal
    /// is a warning, at most one a second; everything else is for debugging.
    pub fn log_failure(&self, client: impl fmt::Display, error: &HandshakeError) {
        let now = self.runtime.clock.now();
        let is_refusal = matches!(error, HandshakeError::Refused(_));
        if is_refusal && self.next_warning.with_now(|next| *next <= now) {
            self.next_warning
                .with_now(|next| *next = now.after(WARNING_PAUSE));
            tracing::warn!("no TLS with the client at {client}: {error}");
        } else {
            tracing::debug!("no TLS with the client at {client}: {error}");
        }
    }

    /// The user name that `ssl.principal.mapping.rules` gives to `distinguished_name`. Fails if no
    /// rule applies.
    pub fn principal_name(&self, distinguished_name: &str) -> Result<String, TlsError> {
        let rules = self.rules.with_now(|rules| rules.clone());
        rules.apply(distinguished_name)
    }

    /// When the stores expire that a new connection would get.
    pub async fn expiry(&self) -> Expiry {
        self.stores.expiry(&self.runtime).await
    }

    /// Whether `settings` could replace the current ones. Changes nothing.
    pub async fn check(&self, settings: TlsSettings) -> Result<(), TlsError> {
        MappingRules::parse(&settings.principal_mapping_rules)?;
        self.stores.check(&self.runtime, settings).await
    }

    /// Uses `settings` for new connections. While they cannot be used, the earlier ones stay, and
    /// the reason is logged.
    pub async fn reconfigure(&self, settings: TlsSettings) {
        match MappingRules::parse(&settings.principal_mapping_rules) {
            Ok(parsed) => self.rules.with(|rules| *rules = Arc::new(parsed)).await,
            Err(error) => return tracing::error!("the earlier TLS settings stay in use: {error}"),
        }
        self.stores.reconfigure(&self.runtime, settings).await;
    }
}

impl fmt::Debug for TlsAcceptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TlsAcceptor")
    }
}
