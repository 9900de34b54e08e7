//! The security of a client's connections: TLS, SASL, both or neither.

use std::collections::BTreeMap;

use milena_config::{ClientSecuritySettings, InvalidConfig};
use milena_runtime::{Runtime, SecurityProtocol, Shared};
use milena_security::sasl::{SaslClient, SettingsError};
use milena_tls::{TlsConnector, TlsError};

/// How a client protects its connections and logs in. The default is `PLAINTEXT`. Clones are cheap,
/// and `Debug` shows no secret.
#[derive(Clone, Debug, Default)]
pub struct ClientSecurity {
    pub(super) tls: Option<TlsConnector>,
    pub(super) sasl: Option<SaslClient>,
    /// A login that has replaced `sasl` in all clones.
    replacement: Option<Shared<Option<SaslClient>>>,
}

/// Security settings that cannot be used. The message is one sentence without secrets.
#[derive(Debug, thiserror::Error)]
pub enum SecurityError {
    /// A key has an invalid value.
    #[error(transparent)]
    Config(#[from] InvalidConfig),
    /// A key store or trust store cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The SASL settings are incomplete or invalid.
    #[error(transparent)]
    Sasl(#[from] SettingsError),
}

impl ClientSecurity {
    /// Security with the given parts.
    pub fn new(tls: Option<TlsConnector>, sasl: Option<SaslClient>) -> ClientSecurity {
        ClientSecurity {
            tls,
            sasl,
            replacement: None,
        }
    }

    /// Reads `security.protocol`, `ssl.*` and `sasl.*` as Kafka's tools do, and the files that they
    /// name. Other keys are ignored. For tokens from an OAuth endpoint, add a source with
    /// [`ClientSecurity::map_sasl`].
    pub async fn from_properties(
        runtime: &Runtime,
        properties: &BTreeMap<String, String>,
    ) -> Result<ClientSecurity, SecurityError> {
        let settings = ClientSecuritySettings::from_properties(properties)?;
        let sasl = settings.sasl.as_ref().map(SaslClient::new).transpose()?;
        let tls = settings.tls.map(TlsConnector::new);
        if let Some(tls) = &tls {
            tls.load(runtime).await?;
        }
        Ok(ClientSecurity::new(tls, sasl))
    }

    /// The same TLS settings with another login.
    pub fn with_sasl(self, sasl: SaslClient) -> ClientSecurity {
        ClientSecurity::new(self.tls, Some(sasl))
    }

    /// Replaces the login, if there is one.
    pub fn map_sasl(
        self,
        change: impl FnOnce(SaslClient) -> Result<SaslClient, SettingsError>,
    ) -> Result<ClientSecurity, SecurityError> {
        let sasl = self.sasl.map(change).transpose()?;
        Ok(ClientSecurity::new(self.tls, sasl))
    }

    /// The same settings. Whenever `replacement` has a login, connections use that one.
    pub fn following(self, replacement: Shared<Option<SaslClient>>) -> ClientSecurity {
        ClientSecurity {
            replacement: Some(replacement),
            ..self
        }
    }

    /// The login to use now.
    pub(super) fn current_login(&self) -> Option<SaslClient> {
        let replacement = self.replacement.as_ref();
        let replaced = replacement.and_then(|shared| shared.with_now(|login| login.clone()));
        replaced.or_else(|| self.sasl.clone())
    }

    /// The login; `None` without SASL.
    pub fn sasl(&self) -> Option<&SaslClient> {
        self.sasl.as_ref()
    }

    /// Kafka's `security.protocol`.
    pub fn protocol(&self) -> SecurityProtocol {
        SecurityProtocol::of(self.tls.is_some(), self.sasl.is_some())
    }
}
