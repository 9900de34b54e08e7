//! Tries the settings of a Kafka node with the code that starts a node of Milena, so that the check
//! and a start cannot disagree. A start ends at the first refusal. To find all of them, each refused
//! setting is taken out, and the rest is tried again.

use milena_config::{ConfigError, ConfigSources, Origin, ServerConfig, Setting, resolve_providers};
use milena_security::sasl::check_listener_settings;

use crate::migration::Survey;

const MECHANISMS: &str = "sasl.enabled.mechanisms";
const SUPPORTED_MECHANISMS: &str = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER";

/// The most refusals that are reported for a node. Each costs a pass over all its settings.
const REFUSALS_MAX: usize = 50;

/// Adds what Milena makes of the `settings` of `node` to `survey`. Without `sources`, configuration
/// providers are not run.
pub(crate) fn examine(
    survey: &mut Survey,
    node: Option<&str>,
    mut settings: Vec<Setting>,
    sources: Option<&dyn ConfigSources>,
) {
    let zookeeper = value_of(&settings, "zookeeper.connect");
    survey.uses_zookeeper |= zookeeper.is_some_and(|address| !address.is_empty());

    // Kafka's default becomes a setting, so that it can be refused and replaced like any other.
    if value_of(&settings, MECHANISMS).is_none() {
        settings.push(Setting {
            key: MECHANISMS.to_owned(),
            value: "GSSAPI".to_owned(),
            origin: Origin::Default,
        });
    }

    for _ in 0..REFUSALS_MAX {
        let refusal = match configure(settings.clone(), sources) {
            Ok((config, warnings)) => {
                examine_logins(survey, node, &config);
                for warning in &warnings {
                    survey.ignored.add(node, warning);
                }
                return;
            }
            Err(error) => error,
        };

        survey.refused.add(node, &refusal.to_string());
        if !take_out(&mut settings, &refusal) {
            break;
        }
    }

    let rest = "the remaining settings, until the refused ones are corrected";
    survey.unchecked.add(node, rest);
}

/// The value of `key` that counts.
pub(crate) fn value_of<'a>(settings: &'a [Setting], key: &str) -> Option<&'a str> {
    let last = settings.iter().rfind(|setting| setting.key == key)?;
    Some(last.value.trim())
}

fn configure(
    mut settings: Vec<Setting>,
    sources: Option<&dyn ConfigSources>,
) -> Result<(ServerConfig, Vec<String>), ConfigError> {
    if let Some(sources) = sources {
        settings = resolve_providers(settings, sources)?;
    }
    ServerConfig::new(settings)
}

/// A start refuses SASL's Java classes later than other settings, when it opens its listeners.
fn examine_logins(survey: &mut Survey, node: Option<&str>, config: &ServerConfig) {
    let security = &config.security;
    let mut logins = Vec::new();
    for (name, listener) in &security.listeners {
        logins.extend(listener.sasl.iter().map(|mechanism| (name, mechanism)));
    }

    // A broker logs in at the controllers' listener, which it does not have itself.
    if !config.roles.controller {
        let name = config.controller_listener_names.first();
        logins.extend(name.zip(security.controller.sasl.as_ref()));
    }

    for (listener, mechanism) in logins {
        if let Err(error) = check_listener_settings(listener, mechanism) {
            survey.refused.add(node, &error.to_string());
        }
    }
}

/// Takes out the setting that `refusal` is about. Returns false if it is about no single one.
fn take_out(settings: &mut Vec<Setting>, refusal: &ConfigError) -> bool {
    // All defaults have the same origin. Only that of the mechanisms is here, and is replaced once.
    let is_refused = |setting: &Setting| {
        let is_replaced =
            setting.origin == Origin::Default && setting.value == SUPPORTED_MECHANISMS;
        refusal.origin() == Some(&setting.origin) && !is_replaced
    };
    let Some(index) = settings.iter().position(is_refused) else {
        return false;
    };

    // A listener with SASL cannot do without mechanisms.
    let refused = &mut settings[index];
    if refused.key.ends_with(MECHANISMS) && refused.value != SUPPORTED_MECHANISMS {
        refused.value = SUPPORTED_MECHANISMS.to_owned();
    } else {
        let key = refused.key.clone();
        settings.retain(|setting| setting.key != key);
    }
    true
}
