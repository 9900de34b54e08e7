//! The users of key stores and trust stores on a node, whose TLS settings can change while it runs
//! (KIP-226).

use std::collections::BTreeMap;

use milena_config::{ListenerSecuritySettings, TlsSettings};
use milena_runtime::Runtime;
use milena_tls::{Expiry, TlsAcceptor, TlsConnector};

/// The users of stores on a node, each with the name of its listener.
#[derive(Clone)]
pub(crate) struct TlsStores {
    runtime: Runtime,
    acceptors: Vec<(String, TlsAcceptor)>,
    connectors: Vec<(String, TlsConnector)>,
}

impl TlsStores {
    pub(crate) fn new(runtime: &Runtime) -> TlsStores {
        TlsStores {
            runtime: runtime.clone(),
            acceptors: Vec::new(),
            connectors: Vec::new(),
        }
    }

    /// Replaces the acceptor of `listener`.
    pub(crate) fn set_acceptor(&mut self, listener: &str, acceptor: Option<TlsAcceptor>) {
        self.acceptors.retain(|(name, _)| name != listener);
        self.acceptors
            .extend(acceptor.map(|acceptor| (listener.to_owned(), acceptor)));
    }

    pub(crate) fn add_connector(&mut self, listener: &str, connector: TlsConnector) {
        self.connectors.push((listener.to_owned(), connector));
    }

    pub(crate) fn acceptor(&self, listener: &str) -> Option<TlsAcceptor> {
        self.acceptors
            .iter()
            .find(|(name, _)| name == listener)
            .map(|(_, acceptor)| acceptor.clone())
    }

    /// When the stores of each listener expire. A listener and the node's connections to it have the
    /// same files, but not every side reads both stores.
    pub(crate) async fn expiries(&self) -> BTreeMap<&str, Expiry> {
        let mut all = BTreeMap::new();
        for (listener, acceptor) in &self.acceptors {
            // A listener without a usable key raises the same alerts as an expired certificate.
            let mut expiry = acceptor.expiry().await;
            expiry.keystore = expiry.keystore.or(Some(0));
            all.insert(listener.as_str(), expiry);
        }

        for (listener, connector) in &self.connectors {
            let expiry = connector.expiry(&self.runtime).await;
            let known: &mut Expiry = all.entry(listener.as_str()).or_default();
            known.keystore = known.keystore.or(expiry.keystore);
            known.truststore = known.truststore.or(expiry.truststore);
        }
        all
    }

    /// Whether `listener` could use the TLS settings of `wanted`. The error is one sentence.
    pub(crate) async fn check(
        &self,
        listener: &str,
        wanted: &ListenerSecuritySettings,
    ) -> Result<(), String> {
        let (Some(acceptor), Some(settings)) = (self.acceptor(listener), &wanted.tls) else {
            return Ok(());
        };
        let checked = acceptor.check(settings.clone()).await;
        checked.map_err(|error| format!("listener {listener}: {error}"))
    }

    /// Gives `listener` the TLS settings of `wanted`. After an error it keeps the earlier ones, until
    /// the files can be used.
    pub(crate) async fn change(
        &self,
        listener: &str,
        wanted: &ListenerSecuritySettings,
    ) -> Result<(), String> {
        let checked = self.check(listener, wanted).await;
        if let (Some(acceptor), Some(settings)) = (self.acceptor(listener), &wanted.tls) {
            acceptor.reconfigure(settings.clone()).await;
        }
        checked
    }

    /// Uses `settings` for new connections to `listener` of other nodes.
    pub(crate) async fn change_outgoing(&self, listener: &str, settings: &TlsSettings) {
        for (name, connector) in &self.connectors {
            if name == listener {
                connector.reconfigure(&self.runtime, settings.clone()).await;
            }
        }
    }
}
