//! The security settings of a node: TLS and SASL for each listener and for its own connections, the
//! authorizer, delegation tokens, and the windows of quotas.

mod client;
mod listener;
mod sasl;
mod secret;
mod source;
mod tls;
pub(crate) mod unused;

use std::collections::BTreeMap;
use std::time::Duration;

pub use client::ClientSecuritySettings;
pub use listener::ListenerSecuritySettings;
pub use sasl::SaslSettings;
pub(crate) use sasl::{MECHANISMS, mechanism};
pub use secret::Secret;
pub(crate) use tls::http_tls;
pub use tls::{ClientAuth, TlsSettings};

use self::listener::OfListener;
use self::source::Source;
use crate::network::Network;
use crate::settings::{flag, int, millis, size};
use crate::{ConfigError, SecurityProtocol, Settings};

const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The security settings of a node.
#[derive(Clone, PartialEq, Debug)]
pub struct SecurityConfig {
    /// The settings of each of `listeners`, by its name in upper case.
    pub listeners: BTreeMap<String, ListenerSecuritySettings>,
    /// For connections to other brokers: the settings of the inter-broker listener.
    pub inter_broker: ClientSecuritySettings,
    /// For connections to controllers: the settings of the first of `controller.listener.names`.
    pub controller: ClientSecuritySettings,
    /// `java.security.auth.login.config`: the JAAS file for mechanisms without `sasl.jaas.config`.
    pub jaas_file: Option<String>,
    /// `connection.failed.authentication.delay.ms`.
    pub failed_authentication_delay: Duration,
    /// `sasl.server.max.receive.size`: the largest request before authentication, in bytes.
    pub sasl_max_receive_size: usize,
    /// Set if `authorizer.class.name` is.
    pub authorizer: Option<AuthorizerSettings>,
    /// `delegation.token.*`.
    pub tokens: TokenSettings,
    /// `quota.window.*`.
    pub quota_window: QuotaWindow,
    /// `controller.quota.window.*`.
    pub controller_quota_window: QuotaWindow,
    /// `milena.allow.listener.fallback`.
    pub allows_listener_fallback: bool,
    /// `milena.allow.open.listeners`.
    pub allows_open_listeners: bool,
    /// `milena.audit.log`: the file for audit events. `None`: the node's log.
    pub audit_log: Option<String>,
}

/// The settings of Kafka's StandardAuthorizer.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AuthorizerSettings {
    /// `super.users`, each as `type:name`.
    pub super_users: Vec<String>,
    /// `allow.everyone.if.no.acl.found`.
    pub allow_everyone_if_no_acl_found: bool,
}

/// The settings of delegation tokens.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TokenSettings {
    /// `delegation.token.secret.key`. `None`: tokens are disabled.
    pub secret_key: Option<Secret>,
    /// `delegation.token.max.lifetime.ms`.
    pub max_lifetime: Duration,
    /// `delegation.token.expiry.time.ms`: how long a token is valid without renewal.
    pub expiry_time: Duration,
    /// `delegation.token.expiry.check.interval.ms`.
    pub expiry_check_interval: Duration,
}

/// The samples over which a quota measures a rate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QuotaWindow {
    /// The number of samples, at least 1.
    pub samples: u32,
    /// The length of one sample, at least a second.
    pub size: Duration,
}

impl SecurityConfig {
    /// Adds a warning for each security key that no listener uses, and fails if one should.
    pub(crate) fn new(
        settings: &Settings,
        network: &Network,
        warnings: &mut Vec<String>,
    ) -> Result<SecurityConfig, ConfigError> {
        let config = SecurityConfig::read(settings, network)?;
        config.check_unused(settings, network, warnings)?;
        Ok(config)
    }

    /// Fails for a key whose protection is missing, and adds a warning for each other key that no
    /// listener uses.
    pub(crate) fn check_unused(
        &self,
        settings: &Settings,
        network: &Network,
        warnings: &mut Vec<String>,
    ) -> Result<(), ConfigError> {
        unused::check(self, settings, network, warnings)
    }

    /// Reads the keys that the listeners of `network` use.
    pub(crate) fn read(
        settings: &Settings,
        network: &Network,
    ) -> Result<SecurityConfig, ConfigError> {
        let source = Source::Node(settings, &[]);
        for key in [
            "alter.config.policy.class.name",
            "client.quota.callback.class",
            "create.topic.policy.class.name",
        ] {
            source.class(key, None)?;
        }

        let mut listeners = BTreeMap::new();
        for listener in &network.listeners {
            let keys = OfListener {
                settings,
                name: &listener.name,
                protocol: listener.security,
            };
            listeners.insert(listener.name.clone(), keys.server()?);
        }

        let inter_broker = OfListener {
            settings,
            name: &network.inter_broker,
            protocol: listeners.get(&network.inter_broker).map_or(
                SecurityProtocol::Plaintext,
                ListenerSecuritySettings::protocol,
            ),
        };
        let controller = OfListener {
            settings,
            name: network.controller_names.first().map_or("", String::as_str),
            protocol: network.controller_protocol,
        };

        Ok(SecurityConfig {
            inter_broker: outgoing(
                inter_broker,
                "sasl.mechanism.inter.broker.protocol",
                &listeners,
            )?,
            controller: outgoing(controller, "sasl.mechanism.controller.protocol", &listeners)?,
            listeners,
            jaas_file: source.text("java.security.auth.login.config"),
            failed_authentication_delay: millis(
                settings,
                "connection.failed.authentication.delay.ms",
            ),
            sasl_max_receive_size: usize::try_from(int(settings, "sasl.server.max.receive.size"))
                .unwrap_or(size(settings, "socket.request.max.bytes")),
            authorizer: authorizer(settings)?,
            tokens: TokenSettings {
                secret_key: source.secret("delegation.token.secret.key"),
                max_lifetime: millis(settings, "delegation.token.max.lifetime.ms"),
                expiry_time: millis(settings, "delegation.token.expiry.time.ms"),
                expiry_check_interval: millis(
                    settings,
                    "delegation.token.expiry.check.interval.ms",
                ),
            },
            quota_window: window(settings, "quota.window"),
            controller_quota_window: window(settings, "controller.quota.window"),
            allows_listener_fallback: flag(settings, "milena.allow.listener.fallback"),
            allows_open_listeners: flag(settings, "milena.allow.open.listeners"),
            audit_log: source.text("milena.audit.log"),
        })
    }
}

/// The settings for connecting to `listener` on other nodes. If this node has that listener too,
/// it must accept the mechanism that `mechanism_key` names.
fn outgoing(
    listener: OfListener<'_>,
    mechanism_key: &str,
    own_listeners: &BTreeMap<String, ListenerSecuritySettings>,
) -> Result<ClientSecuritySettings, ConfigError> {
    let client = listener.client(mechanism_key)?;

    let name = listener.name;
    if let Some(login) = &client.sasl
        && let Some(own) = own_listeners.get(name)
        && own
            .sasl
            .iter()
            .all(|enabled| enabled.mechanism != login.mechanism)
    {
        let reason = format!("it must be in sasl.enabled.mechanisms of listener {name}");
        return Err(listener.settings.refuse(mechanism_key, reason));
    }
    Ok(client)
}

fn window(settings: &Settings, prefix: &str) -> QuotaWindow {
    let number = |name: &str| int(settings, &format!("{prefix}.{name}")).unsigned_abs();
    QuotaWindow {
        samples: number("num"),
        size: Duration::from_secs(number("size.seconds").into()),
    }
}

fn authorizer(settings: &Settings) -> Result<Option<AuthorizerSettings>, ConfigError> {
    const KEY: &str = "authorizer.class.name";

    match settings.get(KEY) {
        None | Some("") => return Ok(None),
        Some(STANDARD_AUTHORIZER) => {}
        Some(_) => {
            let expected =
                format!("Milena cannot load Java classes; only {STANDARD_AUTHORIZER} is built in");
            return Err(settings.refuse(KEY, expected));
        }
    }

    let users = settings
        .get("super.users")
        .unwrap_or_default()
        .split(';')
        .map(str::trim);
    let super_users: Vec<String> = users
        .filter(|user| !user.is_empty())
        .map(str::to_owned)
        .collect();
    if let Some(wrong) = super_users.iter().find(|user| !user.contains(':')) {
        let expected = format!(
            "`{wrong}` is not a principal such as User:ann; separate several with semicolons"
        );
        return Err(settings.refuse("super.users", expected));
    }

    Ok(Some(AuthorizerSettings {
        super_users,
        allow_everyone_if_no_acl_found: flag(settings, "allow.everyone.if.no.acl.found"),
    }))
}
