//! How producers name the subjects of a topic, for schema id validation.

use crate::Value;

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
