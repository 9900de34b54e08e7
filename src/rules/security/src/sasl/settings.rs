//! Reads the `sasl.*` settings of one mechanism together with the options of its login module.

use std::collections::BTreeMap;
use std::str::FromStr;

use milena_config::SaslSettings;

use super::jaas::{Module, Side};
use super::{Jaas, Mechanism};

/// The settings that name Java classes, and those of Kafka's classes whose behaviour is built in.
const CLASSES: [(&str, &[&str]); 6] = [
    (
        SERVER_HANDLER,
        &[
            VALIDATOR_HANDLER,
            UNSECURED_VALIDATOR_HANDLER,
            "PlainServerCallbackHandler",
            "ScramServerCallbackHandler",
        ],
    ),
    (
        LOGIN_HANDLER,
        &[
            TOKEN_LOGIN_HANDLER,
            "OAuthBearerUnsecuredLoginCallbackHandler",
        ],
    ),
    (
        "sasl.client.callback.handler.class",
        &[
            "SaslClientCallbackHandler",
            "OAuthBearerSaslClientCallbackHandler",
        ],
    ),
    (
        "sasl.login.class",
        &["DefaultLogin", "OAuthBearerRefreshingLogin"],
    ),
    (
        "sasl.oauthbearer.jwt.retriever.class",
        &[
            "DefaultJwtRetriever",
            "ClientCredentialsJwtRetriever",
            "FileJwtRetriever",
        ],
    ),
    (
        JWT_VALIDATOR,
        &[
            "DefaultJwtValidator",
            "BrokerJwtValidator",
            "ClientJwtValidator",
        ],
    ),
];
pub(super) const SERVER_HANDLER: &str = "sasl.server.callback.handler.class";
pub(super) const LOGIN_HANDLER: &str = "sasl.login.callback.handler.class";
pub(super) const JWT_VALIDATOR: &str = "sasl.oauthbearer.jwt.validator.class";
pub(super) const VALIDATOR_HANDLER: &str = "OAuthBearerValidatorCallbackHandler";
pub(super) const UNSECURED_VALIDATOR_HANDLER: &str = "OAuthBearerUnsecuredValidatorCallbackHandler";
pub(super) const TOKEN_LOGIN_HANDLER: &str = "OAuthBearerLoginCallbackHandler";

/// The SASL settings cannot be used. One sentence that contains no secret.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct SettingsError(pub String);

/// Checks that the mechanism, the classes and the login module of `settings` are built in.
pub fn check_listener_settings(
    listener: &str,
    settings: &SaslSettings,
) -> Result<(), SettingsError> {
    Settings::new(settings, Side::Listener(listener)).map(drop)
}

pub(super) struct Settings<'a> {
    pub mechanism: Mechanism,
    side: Side<'a>,
    values: &'a BTreeMap<String, String>,
    /// The options of the mechanism's login modules; `None` if there is no such module.
    options: Option<BTreeMap<String, String>>,
}

impl<'a> Settings<'a> {
    pub fn new(settings: &'a SaslSettings, side: Side<'a>) -> Result<Settings<'a>, SettingsError> {
        let name = settings.mechanism.trim().to_ascii_uppercase();
        let Some(mechanism) = Mechanism::from_name(&name) else {
            let place = match side {
                Side::Client => "sasl.mechanism".to_owned(),
                Side::Listener(listener) => format!("listener {listener}"),
            };
            let what = if name == "GSSAPI" {
                "GSSAPI (Kerberos, Kafka's default)"
            } else {
                &name
            };
            return Err(SettingsError(format!(
                "{place}: the SASL mechanism {what} is not supported: \
                 choose PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER"
            )));
        };

        let mut read = Settings {
            mechanism,
            side,
            values: &settings.values,
            options: None,
        };

        for (key, known) in CLASSES {
            if let Some(class) = read.value(key)
                && !known.contains(&kafka_class(class))
            {
                return Err(read.error(&format!(
                    "{key} is {class}, but Java classes other than Kafka's {} are not supported",
                    known.join(", ")
                )));
            }
        }

        read.options = read.read_options()?;
        Ok(read)
    }

    fn read_options(&self) -> Result<Option<BTreeMap<String, String>>, SettingsError> {
        let Some(text) = self.value("sasl.jaas.config") else {
            return Ok(None);
        };

        let jaas = Jaas::parse(text)
            .map_err(|error| self.error(&format!("sasl.jaas.config is not valid: {error}")))?;
        let modules = jaas.into_modules(&self.side.sections());
        let wanted = self.mechanism.login_module();
        let mut chosen: Vec<&Module> = modules
            .iter()
            .filter(|module| kafka_class(&module.class) == wanted)
            .collect();

        // In Kafka, the modules for PLAIN and SCRAM both only hand over `username` and `password`,
        // so either can stand in for the other.
        let is_stand_in = chosen.is_empty();
        if is_stand_in && self.mechanism != Mechanism::OAuthBearer {
            chosen.extend(modules.iter().find(|module| has_password(module)));
        }

        if chosen.is_empty() {
            let Some(other) = modules.first() else {
                return Ok(None);
            };
            // A section of a file may be meant for the other mechanisms only.
            if other.section.is_some() && modules.iter().any(is_kafkas) {
                return Ok(None);
            }

            // Any other word may be part of a password, so it is not shown.
            let class = if other.class.ends_with("LoginModule") {
                &other.class
            } else {
                "another class"
            };
            return Err(self.error(&format!(
                "the JAAS configuration needs Kafka's {wanted}, but has {class}"
            )));
        }

        // The first module that has an option wins.
        let mut options = BTreeMap::new();
        for module in chosen.iter().rev() {
            options.extend(module.options.clone());
        }
        if is_stand_in {
            options.retain(|name, _| !name.starts_with("user_"));
        }
        Ok(Some(options))
    }

    /// `text` with the place that it is about.
    pub fn sentence(&self, text: &str) -> String {
        match self.side {
            Side::Client => format!("SASL {}: {text}", self.mechanism),
            Side::Listener(listener) => {
                format!("listener {listener}, SASL {}: {text}", self.mechanism)
            }
        }
    }

    pub fn error(&self, text: &str) -> SettingsError {
        SettingsError(self.sentence(text))
    }

    /// The error for a login module that is missing or lacks `options`.
    pub fn missing_jaas(&self, options: &str) -> SettingsError {
        let (key, section) = match self.side {
            Side::Client => ("sasl.jaas.config".to_owned(), "KafkaClient"),
            Side::Listener(name) => (
                format!("listener.name.{name}.{}.sasl.jaas.config", self.mechanism).to_lowercase(),
                "KafkaServer",
            ),
        };

        let module = self.mechanism.login_module();
        self.error(&format!(
            "{key}, or the section {section} of the JAAS file, \
             must have `{module} required {options};`"
        ))
    }

    /// A setting without surrounding space; `None` if it is blank.
    pub fn value(&self, key: &str) -> Option<&'a str> {
        self.values
            .get(key)
            .map(|value| value.trim())
            .filter(|value| !value.is_empty())
    }

    pub fn number<T: FromStr>(&self, key: &str, default: T) -> Result<T, SettingsError> {
        let Some(value) = self.value(key) else {
            return Ok(default);
        };
        value
            .parse()
            .map_err(|_| self.error(&format!("{key} must be a number that is not negative")))
    }

    pub fn flag(&self, key: &str) -> Result<bool, SettingsError> {
        match self.value(key) {
            None => Ok(false),
            Some(value) if value.eq_ignore_ascii_case("true") => Ok(true),
            Some(value) if value.eq_ignore_ascii_case("false") => Ok(false),
            Some(_) => Err(self.error(&format!("{key} must be true or false"))),
        }
    }

    /// Whether the setting `key` names this class of Kafka.
    pub fn is_class(&self, key: &str, simple_name: &str) -> bool {
        self.value(key)
            .is_some_and(|class| kafka_class(class) == simple_name)
    }

    pub fn has_module(&self) -> bool {
        self.options.is_some()
    }

    /// An option of the login module.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.as_ref()?.get(name).map(String::as_str)
    }

    /// The options whose names start with `prefix`, without it.
    pub fn options_after(&self, prefix: &str) -> impl Iterator<Item = (&str, &str)> {
        let all = self.options.iter().flatten();
        all.filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value.as_str())))
    }

    /// From the login module, or else from librdkafka's settings.
    pub fn user_and_password(&self) -> Result<(&str, &str), SettingsError> {
        let find = |option, key| {
            self.option(option)
                .or_else(|| self.value(key))
                .filter(|value| !value.is_empty())
        };
        let user = find("username", "sasl.username");
        let password = find("password", "sasl.password");
        let (Some(user), Some(password)) = (user, password) else {
            return Err(self.missing_jaas("username=\"NAME\" password=\"PASSWORD\""));
        };

        if user.contains('\0') || password.contains('\0') {
            return Err(
                self.error("the user name and the password must not contain the character NUL")
            );
        }

        Ok((user, password))
    }
}

fn has_password(module: &Module) -> bool {
    matches!(
        kafka_class(&module.class),
        "PlainLoginModule" | "ScramLoginModule"
    )
}

/// Whether `module` is Kafka's login module for one of the supported mechanisms.
fn is_kafkas(module: &Module) -> bool {
    Mechanism::ALL
        .iter()
        .any(|mechanism| mechanism.login_module() == kafka_class(&module.class))
}

/// The simple name of a class of Kafka, also if it was moved by shading; any other name stays as it
/// is.
fn kafka_class(class: &str) -> &str {
    match class.rsplit_once('.') {
        Some((package, name)) if package.contains("kafka.common.security") => name,
        _ => class,
    }
}
