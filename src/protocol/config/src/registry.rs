//! The settings of the Schema Registry and of schema id validation.

use milena_types::TopicName;

use crate::server::int;
use crate::{ConfigError, Settings, Value};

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
            topic: TopicName::new(&text(TOPIC)).map_err(|error| settings.refuse(TOPIC, error.to_string()))?,
            replication_factor: settings.get(FACTOR).map(|_| int(settings, FACTOR) as i16),
            compatibility_level: text("milena.registry.compatibility.level").to_ascii_uppercase(),
        })
    }
}

/// The class names of the strategies, in the order of [`SubjectStrategy`].
pub(crate) const STRATEGIES: [&str; 3] = [
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
];

/// How producers name the subjects of a topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SubjectStrategy {
    /// `TOPIC-key` and `TOPIC-value`.
    Topic,
    /// The full name of the record type.
    Record,
    /// `TOPIC-`, then the full name of the record type.
    TopicRecord,
}

impl SubjectStrategy {
    pub(crate) fn of(value: &Value) -> SubjectStrategy {
        match value.text() {
            Some(name) if name == STRATEGIES[1] => SubjectStrategy::Record,
            Some(name) if name == STRATEGIES[2] => SubjectStrategy::TopicRecord,
            _ => SubjectStrategy::Topic,
        }
    }
}
