//! The options of the JVM that secure a Kafka broker: `-Dname=value` in `KAFKA_OPTS`, and in the
//! variables that every JVM reads. Each becomes a setting or stops the start. All other options are
//! ignored.

use super::variables::{Variables, refuse};
use crate::network::Network;
use crate::sources::environment::layers::Layers;
use crate::{ConfigError, keys};

pub(super) const JAAS_FILE: &str = "java.security.auth.login.config";

/// The strongest is first.
const VARIABLES: [&str; 3] = ["KAFKA_OPTS", "JDK_JAVA_OPTIONS", "JAVA_TOOL_OPTIONS"];

/// The JAAS file among the `options` of the JVM.
pub fn jaas_file_in(options: &str) -> Option<&str> {
    // Java reads `-Dname==path` as "only this file".
    property(options, JAAS_FILE).map(|path| path.trim_start_matches('='))
}

/// Adds the settings that the options stand for.
pub(crate) fn apply(
    variables: &mut Variables<'_>,
    network: &Network,
    layers: &mut Layers,
) -> Result<(), ConfigError> {
    for variable in VARIABLES {
        let Some(options) = variables.read(variable)? else {
            continue;
        };

        match jaas_file_in(&options) {
            Some(path) if variable == "KAFKA_OPTS" => {
                layers.set_over_file(JAAS_FILE, path, variable)
            }
            Some(path) => layers.set_default(JAAS_FILE, path, variable),
            None => {}
        }
        if network.uses_tls() {
            apply_tls(&options, variable, layers)?;
        }

        for (name, value) in properties(&options) {
            let is_used = keys::security_key(name).is_some_and(|key| network.uses(key.name()));
            let is_lost =
                name != JAAS_FILE && !value.is_empty() && layers.value(name) != Some(value);
            if is_used && is_lost {
                let sentence = format!(
                    "-D{name} has no effect; set `{name}` in the file or in its own variable"
                );
                return Err(refuse(variable, &sentence));
            }
        }
    }

    Ok(())
}

fn apply_tls(options: &str, variable: &str, layers: &mut Layers) -> Result<(), ConfigError> {
    const REVOCATION: &str = "com.sun.net.ssl.checkRevocation";
    if property(options, REVOCATION).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        let sentence =
            format!("-D{REVOCATION} asks to refuse revoked certificates, which Milena cannot do");
        return Err(refuse(variable, &sentence));
    }

    if let Some(suites) = property(options, "jdk.tls.server.cipherSuites") {
        layers.set_default("ssl.cipher.suites", suites, variable);
    }

    // The JVM's trust store counts only if the broker has none. Without it, all CAs of the system
    // would be trusted.
    let has_trust_store = layers.get("ssl.truststore.location").is_some()
        || layers
            .all()
            .any(|setting| setting.key.ends_with("ssl.truststore.certificates"));
    if !has_trust_store && let Some(path) = property(options, "javax.net.ssl.trustStore") {
        layers.set_default("ssl.truststore.location", path, variable);
        if let Some(password) = property(options, "javax.net.ssl.trustStorePassword") {
            layers.set_default("ssl.truststore.password", password, variable);
        }
    }
    Ok(())
}

/// The last value of the system property `name`.
fn property<'o>(options: &'o str, name: &str) -> Option<&'o str> {
    properties(options)
        .rfind(|(other, _)| *other == name)
        .map(|(_, value)| value)
}

/// Names and values, without the quotes that a Compose file leaves in a variable.
fn properties(options: &str) -> impl DoubleEndedIterator<Item = (&str, &str)> {
    const QUOTES: [char; 2] = ['"', '\''];

    options.split_whitespace().filter_map(|option| {
        let (name, value) = option
            .trim_matches(QUOTES)
            .strip_prefix("-D")?
            .split_once('=')?;
        Some((name, value.trim_matches(QUOTES)))
    })
}
