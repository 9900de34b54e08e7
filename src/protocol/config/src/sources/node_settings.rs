//! Puts the settings of a node together from its file, its environment and its flags.
//!
//! What a variable means can depend on the listeners: `KAFKA_TLS_CLIENT_AUTH` is an unused default
//! on a node without TLS, and `…_SASL_SSL_…` may name the listener `SASL_SSL`. So the listeners are
//! read first.

use crate::network::Network;
use crate::roles::roles;
use crate::sources::environment::first_start::{FirstStart, first_start};
use crate::sources::environment::layers::Layers;
use crate::sources::environment::{EnvironmentSettings, Variables, bitnami, java_options};
use crate::sources::providers::unsupported_providers;
use crate::{ConfigError, ConfigSources, Setting, Settings, resolve_providers};

/// The settings of a node from all sources, for [`ServerConfig::new`](crate::ServerConfig::new).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeSettings {
    /// The settings, with the values of providers. Later ones override earlier ones.
    pub settings: Vec<Setting>,
    /// One sentence each.
    pub warnings: Vec<String>,
    /// What the environment says about formatting.
    pub first_start: FirstStart,
}

impl NodeSettings {
    /// Variables override the file, and flags override both. Fails if a variable asks for
    /// protection that would not apply.
    pub fn new(
        file: Vec<Setting>,
        variables: impl IntoIterator<Item = (String, String)>,
        flags: Vec<Setting>,
        sources: &dyn ConfigSources,
    ) -> Result<NodeSettings, ConfigError> {
        let mut variables = Variables::new(variables, sources);
        let mut environment = EnvironmentSettings::new(variables.all());
        environment.keep_protection_of(&file);
        environment.listen_as_advertised(&[file.as_slice(), flags.as_slice()].concat());

        let all = [
            file.as_slice(),
            environment.settings.as_slice(),
            flags.as_slice(),
        ]
        .concat();
        let network = network_of(all, sources)?;
        environment.adapt_to(&network);
        // A key with a corrected prefix may now be one of the file.
        environment.keep_protection_of(&file);

        let mut layers = Layers::new(file, environment.settings, flags);
        let mut warnings = Vec::new();
        java_options::apply(&mut variables, &network, &mut layers)?;
        let scram_users = bitnami::apply(&mut variables, &network, &mut layers, &mut warnings)?;
        let first_start = first_start(&mut variables, scram_users)?;
        variables.check(&network, &layers)?;

        let mut ignored = environment.unknown;
        ignored.retain(|name| !variables.was_read(name));
        if !ignored.is_empty() {
            let names = ignored.join(", ");
            warnings.push(format!(
                "ignored environment variables whose names look like broker settings: {names}"
            ));
        }

        let written: Vec<Setting> = layers.all().cloned().collect();
        warnings.extend(unsupported_providers(&written)?);
        let settings = resolve_providers(written, sources)?;
        Ok(NodeSettings {
            settings,
            warnings,
            first_start,
        })
    }
}

/// The listeners that `settings` describe. The keys of TLS and SASL are not complete yet, and are
/// not checked.
fn network_of(
    mut settings: Vec<Setting>,
    sources: &dyn ConfigSources,
) -> Result<Network, ConfigError> {
    const INCOMPLETE: [&str; 3] = ["listener.name.", "sasl.", "ssl."];
    settings.retain(|setting| {
        !INCOMPLETE
            .iter()
            .any(|prefix| setting.key.starts_with(prefix))
    });

    let (settings, _) = Settings::from(resolve_providers(settings, sources)?)?;
    Network::new(&settings, roles(&settings))
}
