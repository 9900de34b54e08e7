//! Turns a node's SASL settings into servers for its listeners and clients for its own connections.
//! It adds what the settings only point to: the JAAS file, key sets and token endpoints.

use milena_config::{SaslSettings, ServerConfig};
use milena_runtime::Runtime;
use milena_security::sasl::{
    Jaas, KeySetSettings, SaslClient, SaslServer, ServerParts, SettingsError, TokenKey,
};

use crate::quorum::controller_listener;

const JAAS: &str = "sasl.jaas.config";

/// What the listeners of a node share.
pub(crate) struct NodeSasl {
    runtime: Runtime,
    /// The text of the JAAS file.
    jaas: Option<String>,
    parts: ServerParts,
}

impl NodeSasl {
    /// Reads the JAAS file if a mechanism may need it.
    pub async fn new(
        runtime: &Runtime,
        config: &ServerConfig,
        cluster_id: &str,
    ) -> Result<NodeSasl, SettingsError> {
        let security = &config.security;
        let controller = controller_listener(config);

        // A mechanism without its own `sasl.jaas.config` reads the file.
        let mut readers: Vec<&str> = Vec::new();
        for (name, listener) in &security.listeners {
            for settings in &listener.sasl {
                if !settings.values.contains_key(JAAS) {
                    readers.push(name);
                }
            }
        }
        if let Some(settings) = &security.controller.sasl
            && !settings.values.contains_key(JAAS)
        {
            readers.push(&controller);
        }

        let jaas = match &security.jaas_file {
            Some(path) if !readers.is_empty() => Some(read_jaas(runtime, path, &readers).await?),
            _ => None,
        };

        let secret = security
            .tokens
            .secret_key
            .as_ref()
            .map(|secret| secret.expose());
        // a peer learns the cluster id only after a login, unless another listener is open
        let salt_seed = format!("{cluster_id} {}", secret.unwrap_or_default());
        let parts = ServerParts {
            token_key: secret.map(TokenKey::new),
            salt_seed,
            keys: None,
        };

        Ok(NodeSasl {
            runtime: runtime.clone(),
            jaas,
            parts,
        })
    }

    /// The server of the listener `listener`. Loads its key set, if it has one, and logs its
    /// warnings.
    pub async fn server(
        &self,
        mechanisms: &[SaslSettings],
        listener: &str,
    ) -> Result<SaslServer, SettingsError> {
        let mechanisms: Vec<SaslSettings> = mechanisms
            .iter()
            .map(|settings| self.with_jaas(settings))
            .collect();

        let mut parts = self.parts.clone();
        if let Some(key_set) = KeySetSettings::of_listener(listener, &mechanisms)? {
            let keys = milena_oauth::load_key_set(&self.runtime, key_set)
                .await
                .map_err(|error| SettingsError(format!("listener {listener}: {error}")))?;
            parts.keys = Some(keys);
        }

        let server = SaslServer::new(listener, &mechanisms, parts)?;
        for warning in server.warnings() {
            tracing::warn!("{warning}");
        }

        Ok(server)
    }

    /// The client for the listener `listener` of other nodes.
    pub fn client(
        &self,
        settings: &SaslSettings,
        listener: &str,
    ) -> Result<SaslClient, SettingsError> {
        let client = SaslClient::of_listener(&self.with_jaas(settings), listener)?;
        milena_oauth::attach(&self.runtime, client)
    }

    fn with_jaas(&self, settings: &SaslSettings) -> SaslSettings {
        let mut settings = settings.clone();
        if let Some(text) = &self.jaas {
            settings
                .values
                .entry(JAAS.to_owned())
                .or_insert_with(|| text.clone());
        }
        settings
    }
}

/// The text of the JAAS file, whose sections for `listeners` can be used as they stand.
async fn read_jaas(
    runtime: &Runtime,
    path: &str,
    listeners: &[&str],
) -> Result<String, SettingsError> {
    let wrong = |reason: String| SettingsError(format!("the JAAS file {path} {reason}"));
    let bytes = milena_tls::read_file(runtime, path)
        .await
        .map_err(|error| wrong(format!("cannot be read: {error}")))?;
    let text = String::from_utf8(bytes).map_err(|_| wrong("is not UTF-8".to_owned()))?;
    let jaas = Jaas::parse(&text).map_err(|error| wrong(format!("is not valid: {error}")))?;

    if let Some(listener) = listeners
        .iter()
        .find(|listener| jaas.has_placeholder(Some(listener)))
    {
        return Err(wrong(format!(
            "has a value with ${{…}} for listener {listener}, but Java's system properties are not \
             supported"
        )));
    }

    Ok(text)
}
