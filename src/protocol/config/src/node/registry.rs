//! The settings of the Schema Registry.

use milena_types::TopicName;

use crate::settings::int;
use crate::{ConfigError, Settings};

/// `milena.registry.*`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RegistryConfig {
    /// `milena.registry.topic`.
    pub topic: TopicName,
    /// `milena.registry.replication.factor`, if it is set.
    pub replication_factor: Option<i16>,
    /// `milena.registry.compatibility.level`, in upper case.
    pub compatibility_level: String,
}

impl RegistryConfig {
    /// Reads the settings. Fails for an invalid topic name.
    pub fn new(settings: &Settings) -> Result<RegistryConfig, ConfigError> {
        const TOPIC: &str = "milena.registry.topic";
        const FACTOR: &str = "milena.registry.replication.factor";

        let text = |key| settings.value(key).text().unwrap_or_default().to_owned();
        Ok(RegistryConfig {
            topic: TopicName::new(&text(TOPIC))
                .map_err(|error| settings.refuse(TOPIC, error.to_string()))?,
            replication_factor: settings.get(FACTOR).map(|_| int(settings, FACTOR) as i16),
            compatibility_level: text("milena.registry.compatibility.level").to_ascii_uppercase(),
        })
    }
}
