//! Where key sets and tokens come from. `milena-oauth` fetches them.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use milena_config::SaslSettings;

use super::jaas::Side;
use super::settings::{LOGIN_HANDLER, Settings, TOKEN_LOGIN_HANDLER};
use super::{Mechanism, SettingsError};

pub(super) const KEY_SET_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
/// The wait for a connection and for an answer if no setting gives one. Kafka waits as long for a
/// key set.
const DEFAULT_TIMEOUT_MS: u64 = 20_000;
const MIN_BACKOFF: Duration = Duration::from_millis(10);
const MIN_REFRESH: Duration = Duration::from_secs(1);

/// A URL of an identity provider, or a file. `Debug` shows only the name of the setting.
#[derive(Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// The setting that has the URL.
    pub key: &'static str,
    /// The URL as it was written.
    pub url: String,
    /// The `ssl.*` options of the login module, which is where Kafka takes the trust for `https`
    /// from.
    pub tls: BTreeMap<String, String>,
    /// The limit for one request.
    pub timeout: Duration,
}

impl Endpoint {
    fn read(settings: &Settings<'_>, key: &'static str) -> Result<Option<Endpoint>, SettingsError> {
        let Some(url) = settings.value(key) else {
            return Ok(None);
        };

        // To Java, 0 means no limit. Here every wait has one.
        let span = |millis: u64| match millis {
            0 => Duration::from_millis(DEFAULT_TIMEOUT_MS),
            _ => Duration::from_millis(millis),
        };
        let connect = span(settings.number("sasl.login.connect.timeout.ms", 0)?);
        let read = span(settings.number("sasl.login.read.timeout.ms", 0)?);

        Ok(Some(Endpoint {
            key,
            url: url.to_owned(),
            tls: settings
                .options_after("ssl.")
                .map(|(name, value)| (format!("ssl.{name}"), value.to_owned()))
                .collect(),
            timeout: connect.saturating_add(read),
        }))
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Endpoint").field(&self.key).finish()
    }
}

/// Where a listener gets the keys that sign tokens.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeySetSettings {
    /// The location.
    pub endpoint: Endpoint,
    /// The time between two regular loads; at least a second.
    pub refresh: Duration,
    /// The first pause after a failed load. It doubles each time.
    pub backoff: Duration,
    /// The longest pause, and how long a starting node tries.
    pub max_backoff: Duration,
}

impl KeySetSettings {
    /// `None` unless one of the listener's mechanisms is OAUTHBEARER with a key set.
    pub fn of_listener(
        listener: &str,
        mechanisms: &[SaslSettings],
    ) -> Result<Option<KeySetSettings>, SettingsError> {
        for settings in mechanisms {
            let settings = Settings::new(settings, Side::Listener(listener))?;
            if settings.mechanism != Mechanism::OAuthBearer {
                continue;
            }
            let Some(endpoint) = Endpoint::read(&settings, KEY_SET_URL)? else {
                return Ok(None);
            };

            let span = |name: &str, default| {
                let key = format!("sasl.oauthbearer.jwks.endpoint.{name}.ms");
                settings.number(&key, default).map(Duration::from_millis)
            };
            return Ok(Some(KeySetSettings {
                endpoint,
                refresh: span("refresh", 3_600_000)?.max(MIN_REFRESH),
                backoff: span("retry.backoff", 100)?.max(MIN_BACKOFF),
                max_backoff: span("retry.backoff.max", 10_000)?.max(MIN_BACKOFF),
            }));
        }

        Ok(None)
    }
}

/// Where a client gets its tokens.
#[derive(Clone, PartialEq, Debug)]
pub struct TokenSettings {
    /// The token endpoint, or a file with a token.
    pub endpoint: Endpoint,
    /// `None` for a file.
    pub client: Option<ClientCredentials>,
    /// The part of a token's lifetime after which a new one is requested: 0.5 to 1.
    pub refresh_factor: f64,
}

/// The client credentials grant (RFC 6749, section 4.4). `Debug` shows only the id.
#[derive(Clone, PartialEq, Eq)]
pub struct ClientCredentials {
    /// The client's id.
    pub id: String,
    /// Its secret.
    pub secret: String,
    /// The scopes to ask for, separated by spaces.
    pub scope: Option<String>,
    /// Whether id and secret are percent-encoded before they enter the Authorization header.
    pub is_encoded: bool,
}

impl fmt::Debug for ClientCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientCredentials")
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

impl TokenSettings {
    /// `None` if the client makes unsecured tokens itself.
    pub(super) fn read(settings: &Settings<'_>) -> Result<Option<TokenSettings>, SettingsError> {
        let Some(endpoint) = Endpoint::read(settings, TOKEN_URL)? else {
            if settings.is_class(LOGIN_HANDLER, TOKEN_LOGIN_HANDLER) {
                return Err(settings.error(&format!("{TOKEN_LOGIN_HANDLER} needs {TOKEN_URL}")));
            }
            return Ok(None);
        };

        for key in [
            "sasl.oauthbearer.assertion.file",
            "sasl.oauthbearer.assertion.private.key.file",
        ] {
            if settings.value(key).is_some() {
                return Err(settings.error(&format!(
                    "{key} is not supported: use a client secret or a token file"
                )));
            }
        }

        let refresh_factor = settings.number("sasl.login.refresh.window.factor", 0.8)?;
        if !(0.5..=1.0).contains(&refresh_factor) {
            return Err(
                settings.error("sasl.login.refresh.window.factor must be between 0.5 and 1")
            );
        }

        let client = if endpoint.url.starts_with("file:") {
            None
        } else {
            Some(ClientCredentials::read(settings)?)
        };
        Ok(Some(TokenSettings {
            endpoint,
            client,
            refresh_factor,
        }))
    }
}

impl ClientCredentials {
    fn read(settings: &Settings<'_>) -> Result<ClientCredentials, SettingsError> {
        let find = |key: &str, option: &str| {
            let value = settings.value(key).or_else(|| settings.option(option))?;
            let value = value.trim();
            (!value.is_empty()).then(|| value.to_owned())
        };

        let need = |key: &str, option: &str| {
            find(key, option).ok_or_else(|| {
                settings.error(&format!(
                    "{TOKEN_URL} needs {key}, or the JAAS option {option}"
                ))
            })
        };

        Ok(ClientCredentials {
            id: need("sasl.oauthbearer.client.credentials.client.id", "clientId")?,
            secret: need(
                "sasl.oauthbearer.client.credentials.client.secret",
                "clientSecret",
            )?,
            scope: find("sasl.oauthbearer.scope", "scope"),
            is_encoded: settings.flag("sasl.oauthbearer.header.urlencode")?,
        })
    }
}
