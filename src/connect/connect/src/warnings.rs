//! The warnings about keys without effect. Such a key is no error, since Kafka Connect accepts it
//! too. Pure.

use milena_client::SecuritySettings;
use milena_connect_api::{Config, Open, Plugin, Validator};
use milena_connect_convert::{Effect, effect};

use crate::keys::common_keys;

/// The most keys of a connector that are checked. Each check may read a long list of aliases.
const KEYS_MAX: usize = 1000;
/// The most keys that are named.
const WARNINGS_MAX: usize = 100;

/// One sentence for each key of a connector that nothing reads. `config` has no defaults.
pub(crate) fn of_connector(
    plugin: &Plugin,
    validator: Option<&dyn Validator>,
    config: &Config,
) -> Vec<String> {
    let mut warnings = Vec::new();
    for key in config.0.keys().take(KEYS_MAX) {
        let reason = match effect(config, key) {
            Some(Effect::Read) => continue,
            Some(Effect::Ignored(reason)) => reason,
            None if is_read_by_worker(plugin, config, key) => continue,
            None if plugin.keys.iter().any(|own| own.name == key) => continue,
            None if validator.is_some_and(|validator| validator.reads(key, config)) => continue,
            None => "this connector does not use it".to_owned(),
        };
        warnings.push(warning(key, &reason));
    }

    if let Some(validator) = validator {
        warnings.extend(validator.warnings(config));
        for problem in validator.check_submitted(config) {
            warnings.push(problem.message);
        }
    }

    if config.0.len() > KEYS_MAX || warnings.len() > WARNINGS_MAX {
        warnings.truncate(WARNINGS_MAX);
        warnings.push("further keys may have no effect; there are too many to name".to_owned());
    }
    warnings
}

/// The same for those keys of a worker that are under a converter or a config provider.
pub(crate) fn of_worker(config: &Config) -> Vec<String> {
    let providers = config.list("config.providers");
    let mut warnings = Vec::new();
    for key in config.0.keys() {
        if let Some(rest) = key.strip_prefix("config.providers.") {
            if !starts_with_one_of(rest, &providers) {
                warnings.push(warning(
                    key,
                    "its provider is not listed in `config.providers`",
                ));
            }
        } else if key.split('.').nth(1) == Some("converter")
            && let Some(Effect::Ignored(reason)) = effect(config, key)
        {
            warnings.push(warning(key, &reason));
        }
    }

    warnings
}

fn warning(key: &str, reason: &str) -> String {
    format!("`{key}` has no effect: {reason}")
}

/// Whether `key` starts with one of `names` and a dot.
fn starts_with_one_of(key: &str, names: &[&str]) -> bool {
    names.iter().any(|name| {
        key.strip_prefix(name)
            .is_some_and(|rest| rest.starts_with('.'))
    })
}

fn is_read_by_worker(plugin: &Plugin, config: &Config, key: &str) -> bool {
    if common_keys(plugin).any(|(_, common)| common.name == key) {
        return true;
    }

    // Validation refuses the other overrides that a client does not have.
    let overrides = [
        "producer.override.",
        "consumer.override.",
        "admin.override.",
    ];
    if let Some(name) = overrides.iter().find_map(|prefix| key.strip_prefix(prefix)) {
        return !SecuritySettings::is_misspelt(name);
    }

    match (plugin.open, key.strip_prefix("topic.creation.")) {
        (Open::Source(_), Some(rest)) => {
            rest.starts_with("default.")
                || starts_with_one_of(rest, &config.list("topic.creation.groups"))
        }
        _ => false,
    }
}
