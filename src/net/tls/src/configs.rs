//! Builds the configurations of rustls from settings and the contents of their stores.
//!
//! Sessions are never resumed, so every connection is checked with the current trust store.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use milena_config::{ClientAuth, TlsSettings};
use milena_runtime::Clock;
use rustls::client::Resumption;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::UnixTime;
use rustls::server::NoServerSessionStorage;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::time_provider::TimeProvider;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ServerConfig, SupportedCipherSuite, SupportedProtocolVersion};

use crate::expiry::{self, Expiry};
use crate::files::Contents;
use crate::keys::ClientKeys;
use crate::own_chain::OwnChain;
use crate::stores::Store;
use crate::verifier::{OfClients, OfServers};
use crate::x509::certificate::Purpose;
use crate::x509::chain::Source;
use crate::x509::trust::Trust;
use crate::{TlsError, keys};

/// Versions that Java knows and has disabled. Old configurations list them beside TLSv1.2.
const OLD_VERSIONS: [&str; 4] = ["SSLv2Hello", "SSLv3", "TLSv1", "TLSv1.1"];

/// Which certificates a side expects of the other.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Peers {
    /// Those of the trust store.
    Trusted,
    /// Those of the trust store, and the other side is a node with the same trust store.
    Nodes,
    /// Only the own certificate.
    Itself,
    /// Every certificate.
    Unchecked,
}

/// The configuration of a server or a client.
pub(crate) trait Side: Sized + Send + Sync + 'static {
    const IS_SERVER: bool;

    /// Whether this side needs a trust store to check the other one.
    fn checks_others(settings: &TlsSettings) -> Result<bool, TlsError>;
    fn build(settings: &TlsSettings, parts: Parts) -> Result<Self, TlsError>;
}

/// What both sides are built from.
pub(crate) struct Parts {
    /// A server uses the first.
    pub(crate) keys: Vec<Arc<CertifiedKey>>,
    pub(crate) expiry: Expiry,
    trust: Option<Trust>,
    provider: Arc<CryptoProvider>,
    versions: Vec<&'static SupportedProtocolVersion>,
    time: Arc<WallClock>,
}

impl Parts {
    /// Takes milliseconds: the keys of encrypted stores are derived slowly on purpose.
    pub(crate) fn new(
        settings: &TlsSettings,
        contents: &Contents,
        peers: Peers,
        clock: Arc<dyn Clock>,
    ) -> Result<Parts, TlsError> {
        let time = Arc::new(WallClock(clock));
        let provider = Arc::new(provider(settings)?);
        let versions = versions(settings, &provider)?;
        let keys = match &contents.keystore {
            Some(bytes) => {
                let store = Store::of_keys(settings, bytes)?;
                keys::certified_keys(&store, time.now())?
            }
            None => Vec::new(),
        };

        let mut expiry = Expiry::default();
        if let Some(key) = keys.first() {
            // Peers need each intermediate CA, so one that has expired counts.
            let needed = OwnChain::of(key)?.expiry();
            expiry.keystore = expiry::next_of(&key.cert, time.now()).map(|next| next.min(needed));
        }

        let own_chain = keys.first().and_then(|key| key.cert.split_first());
        let trust = match (&contents.truststore, own_chain) {
            (Some(bytes), _) => {
                let store = Store::of_trust(settings, bytes)?;
                let revocations = store.revocations()?;
                let certificates = store.certificates;
                let source = if has_trust_store(settings) {
                    expiry.truststore = expiry::next_of(&certificates, time.now());
                    Source::Settings
                } else {
                    Source::System
                };
                Some(Trust::new(certificates, source, &provider).revoking(revocations))
            }
            (None, Some((leaf, _))) if peers == Peers::Itself => {
                Some(Trust::only(leaf.clone(), &provider))
            }
            (None, _) if peers == Peers::Unchecked => Some(Trust::everything(&provider)),
            (None, _) => None,
        };

        // Nodes share a trust store, so each must pass its own check, in every role that it has.
        if peers == Peers::Nodes
            && let Some(trust) = &trust
            && let Some((leaf, intermediates)) = own_chain
        {
            let check = |purpose| {
                trust
                    .verify(leaf, intermediates, purpose, time.now())
                    .map_err(|error| {
                        TlsError(format!(
                            "brokers would not accept each other with this key store: {error}"
                        ))
                    })
            };
            check(Purpose::Server)?;
            if settings.client_auth != ClientAuth::None {
                check(Purpose::Client)?;
            }
        }

        Ok(Parts {
            keys,
            expiry,
            trust,
            provider,
            versions,
            time,
        })
    }

    pub(crate) fn now(&self) -> UnixTime {
        self.time.now()
    }
}

impl Side for ServerConfig {
    const IS_SERVER: bool = true;

    fn checks_others(settings: &TlsSettings) -> Result<bool, TlsError> {
        if settings.client_auth == ClientAuth::None {
            return Ok(false);
        }

        // Java would take the system's CAs, and so accept a certificate that anyone can get.
        if !has_trust_store(settings) && settings.client_auth == ClientAuth::Required {
            return Err(TlsError(
                "ssl.client.auth needs ssl.truststore.location with the CA of the clients".into(),
            ));
        }
        Ok(has_trust_store(settings))
    }

    fn build(settings: &TlsSettings, parts: Parts) -> Result<ServerConfig, TlsError> {
        let Some(key) = parts.keys.first().cloned() else {
            return Err(TlsError("a TLS server needs ssl.keystore.location".into()));
        };

        let builder = ServerConfig::builder_with_details(parts.provider, parts.time)
            .with_protocol_versions(&parts.versions)
            .map_err(unusable)?;
        let builder = match parts.trust {
            _ if settings.client_auth == ClientAuth::Requested && !has_trust_store(settings) => {
                tracing::warn!(
                    "ssl.client.auth=requested has no effect without ssl.truststore.location: no \
                     client is asked for a certificate"
                );
                builder.with_no_client_auth()
            }
            Some(trust) if settings.client_auth != ClientAuth::None => {
                let verifier = OfClients::new(trust, settings.client_auth == ClientAuth::Required);
                builder.with_client_cert_verifier(Arc::new(verifier))
            }
            _ => builder.with_no_client_auth(),
        };

        let mut config = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        config.ignore_client_order = !settings.cipher_suites.is_empty();
        Ok(config)
    }
}

impl Side for ClientConfig {
    const IS_SERVER: bool = false;

    fn checks_others(_: &TlsSettings) -> Result<bool, TlsError> {
        Ok(true)
    }

    fn build(settings: &TlsSettings, parts: Parts) -> Result<ClientConfig, TlsError> {
        let Some(trust) = parts.trust else {
            // Trust is missing only for `Peers::Itself`, which takes it from the key store.
            return Err(TlsError("ssl.keystore.location is not set".into()));
        };
        let verifier = Arc::new(OfServers {
            trust,
            checks_host_name: settings.checks_host_name,
        });

        let mut config = ClientConfig::builder_with_details(parts.provider, parts.time)
            .with_protocol_versions(&parts.versions)
            .map_err(unusable)?
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_client_cert_resolver(Arc::new(ClientKeys(parts.keys)));
        config.resumption = Resumption::disabled();
        Ok(config)
    }
}

/// Whether the settings name a trust store. Without one, the system's CAs are trusted.
fn has_trust_store(settings: &TlsSettings) -> bool {
    settings.truststore_location.is_some() || settings.truststore_certificates.is_some()
}

fn unusable(error: rustls::Error) -> TlsError {
    TlsError(format!("the TLS settings cannot be used: {error}"))
}

#[allow(
    deprecated,
    reason = "ring has no post-quantum key exchange, which the docs say"
)]
pub(crate) fn all_of_ring() -> CryptoProvider {
    ring::default_provider()
}

/// Suites of the list that rustls does not have are skipped: they only allow more.
fn provider(settings: &TlsSettings) -> Result<CryptoProvider, TlsError> {
    let mut provider = all_of_ring();
    if settings.cipher_suites.is_empty() {
        return Ok(provider);
    }

    let supported = std::mem::take(&mut provider.cipher_suites);
    for wanted in &settings.cipher_suites {
        if let Some(suite) = supported.iter().find(|suite| java_name(suite) == *wanted) {
            provider.cipher_suites.push(*suite);
        }
    }

    if provider.cipher_suites.is_empty() {
        let names = supported
            .iter()
            .map(java_name)
            .collect::<Vec<_>>()
            .join(", ");
        return Err(TlsError(format!(
            "ssl.cipher.suites has none of the supported suites, and those with CBC are not among \
             them. Remove the setting, or add one that the other side has too: {names}"
        )));
    }

    Ok(provider)
}

/// The name of `suite` in `ssl.cipher.suites`. rustls has another prefix for those of TLS 1.3.
fn java_name(suite: &SupportedCipherSuite) -> String {
    let name = suite.suite().as_str().unwrap_or_default();
    name.replace("TLS13_", "TLS_")
}

/// The enabled versions that have a cipher suite.
fn versions(
    settings: &TlsSettings,
    provider: &CryptoProvider,
) -> Result<Vec<&'static SupportedProtocolVersion>, TlsError> {
    let known = [("TLSv1.3", &TLS13), ("TLSv1.2", &TLS12)];
    let wanted = &settings.enabled_protocols;
    for name in wanted {
        let is_known = known.iter().any(|(known_name, _)| known_name == name);
        if !is_known && !OLD_VERSIONS.contains(&name.as_str()) {
            return Err(TlsError(format!(
                "ssl.enabled.protocols has `{name}`; the versions are TLSv1.2 and TLSv1.3"
            )));
        }
    }

    let mut versions = Vec::new();
    for (name, version) in known {
        if wanted.is_empty() || wanted.iter().any(|wanted| wanted == name) {
            versions.push(version);
        }
    }
    if versions.is_empty() {
        return Err(TlsError(
            "ssl.enabled.protocols must contain TLSv1.2 or TLSv1.3".into(),
        ));
    }

    let suites = &provider.cipher_suites;
    versions.retain(|version| suites.iter().any(|suite| suite.version() == *version));
    if versions.is_empty() {
        return Err(TlsError(
            "ssl.cipher.suites has no suite for the versions in ssl.enabled.protocols".into(),
        ));
    }
    Ok(versions)
}

/// The wall clock of the seam, for rustls.
struct WallClock(Arc<dyn Clock>);

impl WallClock {
    fn now(&self) -> UnixTime {
        let millis = u64::try_from(self.0.wall().0).unwrap_or(0);
        UnixTime::since_unix_epoch(Duration::from_millis(millis))
    }
}

impl TimeProvider for WallClock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(self.now())
    }
}

impl fmt::Debug for WallClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WallClock")
    }
}
