//! The variables and defaults with which Bitnami's image secures a broker. They follow its scripts
//! for Kafka 4.0, `kafka-env.sh` and `libkafka.sh`.
//!
//! The image exports defaults such as `KAFKA_TLS_CLIENT_AUTH=required` on every node, so a variable
//! is read only if a listener uses it. The defaults apply if a `KAFKA_CFG_…` variable sets the
//! listeners, or if one of the image's own variables for TLS or SASL is set.

mod sasl;
mod tls;

use super::java_options::JAAS_FILE;
use super::key_of;
use super::variables::{Variables, refuse};
use crate::network::Network;
use crate::sources::environment::layers::Layers;
use crate::{ConfigError, ScramUser, suggest};

/// The origin of the settings that no variable asks for.
const DEFAULT: &str = "the default of Bitnami's image";

/// Adds the settings that the image would write, and returns the SCRAM users of a new cluster.
pub(crate) fn apply(
    variables: &mut Variables<'_>,
    network: &Network,
    layers: &mut Layers,
    warnings: &mut Vec<String>,
) -> Result<Vec<ScramUser>, ConfigError> {
    let sets_listeners = ["listeners", "listener.security.protocol.map"]
        .iter()
        .filter_map(|key| layers.get(key)?.origin.variable())
        .any(|variable| variable.starts_with("KAFKA_CFG_"));

    let mounted = variables.read("KAFKA_MOUNTED_CONF_DIR")?;
    let uses_image = sets_listeners || mounted.is_some();
    let mounted = mounted.unwrap_or_else(|| "/bitnami/kafka/config".to_owned());
    let mut image = Image {
        variables,
        network,
        layers,
        mounted,
    };
    if uses_image {
        image.refuse_unread_file()?;
    }

    image.set_client_auth_of_listeners();
    if network.uses_tls() && (uses_image || tls::is_asked_for(image.variables)) {
        image.configure_tls()?;
    }

    if !network.uses_sasl() || !(uses_image || sasl::is_asked_for(image.variables)) {
        return Ok(Vec::new());
    }
    if let Some(path) = image.find("kafka_jaas.conf") {
        image.layers.set_default(JAAS_FILE, &path, DEFAULT);
    }
    image.configure_sasl(warnings)
}

/// What the image's scripts work with.
struct Image<'a, 's> {
    variables: &'a mut Variables<'s>,
    network: &'a Network,
    layers: &'a mut Layers,
    /// The directory whose files the image copies over those of its own.
    mounted: String,
}

impl Image<'_, '_> {
    /// The path of the configuration file `name`. A file that cannot be read counts, so that its
    /// error is shown.
    fn find(&self, name: &str) -> Option<String> {
        let directories = [self.mounted.as_str(), "/opt/bitnami/kafka/config"];
        let mut paths = directories
            .into_iter()
            .map(|directory| format!("{directory}/{name}"));
        paths.find(|path| self.variables.file(path) != Ok(None))
    }

    /// The image takes all settings from a mounted file. Without it the node would lack the
    /// protection there.
    fn refuse_unread_file(&self) -> Result<(), ConfigError> {
        let path = format!("{}/server.properties", self.mounted);
        if self.layers.has_file() || self.variables.file(&path) == Ok(None) {
            return Ok(());
        }

        Err(ConfigError::Contradiction(format!(
            "Bitnami's image would read {path}: name it with --config"
        )))
    }

    /// Fails if a variable that nothing has read looks like `variable`, whose key is `key`.
    fn refuse_misspelt(&self, variable: &str, key: &'static str) -> Result<(), ConfigError> {
        for (name, value) in self.variables.all() {
            let Some(written) = key_of(&name.to_ascii_uppercase()) else {
                continue;
            };

            let written = written.strip_suffix(".file").unwrap_or(&written);
            let is_near = suggest::nearest(written, [key].into_iter()).is_some();
            if is_near && !value.trim().is_empty() && !self.variables.was_read(name) {
                let sentence = format!("it has no effect; did you mean {variable}?");
                return Err(refuse(name, &sentence));
            }
        }

        Ok(())
    }
}
