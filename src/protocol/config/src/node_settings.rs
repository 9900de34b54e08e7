//! Puts the settings of a node together from its file, its environment and its flags.
//!
//! What a variable means can depend on the listeners: `KAFKA_TLS_CLIENT_AUTH` is an unused default on a node
//! without TLS, and `…_SASL_SSL_…` may name the listener `SASL_SSL`. So the listeners are read first.

use crate::environment::{EnvironmentSettings, Variables, bitnami, java_options};
use crate::network::Network;
use crate::{ConfigError, ConfigSources, Origin, Secret, Setting, Settings, resolve_providers, server};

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

/// How a node with empty directories formats them, as the scripts of container images do.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FirstStart {
    /// The id for a new cluster, with the variable that sets it.
    pub cluster_id: Option<(&'static str, String)>,
    /// `KAFKA_INITIAL_CONTROLLERS`, as written.
    pub initial_controllers: Option<String>,
    /// The users that a new cluster starts with.
    pub scram_users: Vec<ScramUser>,
}

/// A user for one SCRAM mechanism.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ScramUser {
    /// `SCRAM-SHA-256` or `SCRAM-SHA-512`.
    pub mechanism: &'static str,
    /// The name.
    pub name: String,
    /// The password.
    pub password: Secret,
}

impl NodeSettings {
    /// Variables override the file, and flags override both. Fails if a variable asks for protection that
    /// would not apply.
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

        let all = [file.as_slice(), environment.settings.as_slice(), flags.as_slice()].concat();
        let network = network_of(all, sources)?;
        environment.adapt_to(&network);
        // A key with a corrected prefix may now be one of the file.
        environment.keep_protection_of(&file);

        let mut layers = Layers { defaults: Vec::new(), file, variables: environment.settings, flags };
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

        let settings = resolve_providers(layers.all().cloned().collect(), sources)?;
        Ok(NodeSettings { settings, warnings, first_start })
    }
}

/// The listeners that `settings` describe. The keys of TLS and SASL are not complete yet, and are not checked.
fn network_of(mut settings: Vec<Setting>, sources: &dyn ConfigSources) -> Result<Network, ConfigError> {
    const INCOMPLETE: [&str; 3] = ["listener.name.", "sasl.", "ssl."];
    settings.retain(|setting| !INCOMPLETE.iter().any(|prefix| setting.key.starts_with(prefix)));

    let (settings, _) = Settings::from(resolve_providers(settings, sources)?)?;
    Network::new(&settings, server::roles(&settings))
}

fn first_start(
    variables: &mut Variables<'_>,
    scram_users: Vec<ScramUser>,
) -> Result<FirstStart, ConfigError> {
    let skip = variables.read("KAFKA_SKIP_KRAFT_STORAGE_INIT")?.unwrap_or_default();
    if ["true", "yes", "1"].iter().any(|yes| yes.eq_ignore_ascii_case(&skip)) {
        return Ok(FirstStart::default());
    }

    let mut cluster_id = None;
    for name in ["CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"] {
        if let Some(id) = variables.read(name)? {
            cluster_id = Some((name, id));
            break;
        }
    }

    let initial_controllers = variables.read("KAFKA_INITIAL_CONTROLLERS")?;
    Ok(FirstStart { cluster_id, initial_controllers, scram_users })
}

/// The settings of each source, from the weakest to the strongest.
pub(crate) struct Layers {
    defaults: Vec<Setting>,
    file: Vec<Setting>,
    variables: Vec<Setting>,
    flags: Vec<Setting>,
}

impl Layers {
    pub(crate) fn all(&self) -> impl DoubleEndedIterator<Item = &Setting> {
        self.defaults.iter().chain(&self.file).chain(&self.variables).chain(&self.flags)
    }

    /// The setting of `key` that counts.
    pub(crate) fn get(&self, key: &str) -> Option<&Setting> {
        self.all().rfind(|setting| setting.key == key)
    }

    /// The value of `key`, unless it is blank.
    pub(crate) fn value(&self, key: &str) -> Option<&str> {
        self.get(key).map(|setting| setting.value.trim()).filter(|value| !value.is_empty())
    }

    pub(crate) fn has_file(&self) -> bool {
        !self.file.is_empty()
    }

    /// Sets `key` if no source does. Messages name `variable` as its origin.
    pub(crate) fn set_default(&mut self, key: &str, value: &str, variable: &str) {
        if self.get(key).is_none() {
            self.defaults.push(of_variable(key, value, variable));
        }
    }

    /// Overrides the file's `key`, unless a variable with the key's own name does.
    pub(crate) fn set_over_file(&mut self, key: &str, value: &str, variable: &str) {
        if !self.variables.iter().any(|setting| setting.key == key && !setting.value.trim().is_empty()) {
            self.set_over_variables(key, value, variable);
        }
    }

    /// Overrides the `key` of the file and of other variables.
    pub(crate) fn set_over_variables(&mut self, key: &str, value: &str, variable: &str) {
        self.variables.push(of_variable(key, value, variable));
    }
}

fn of_variable(key: &str, value: &str, variable: &str) -> Setting {
    Setting { key: key.to_owned(), value: value.to_owned(), origin: Origin::Environment(variable.into()) }
}
