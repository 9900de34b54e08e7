//! The checks on a topic's configuration, for single keys and for several together. The messages are Kafka's,
//! since clients show them.

use crate::node_limits::check_log;
use crate::value::Value;
use crate::{InvalidConfig, Settings, TopicConfig, topic_key};

/// Checks one topic key, for CreateTopics and AlterConfigs.
pub fn validate_topic_config(name: &str, value: &str) -> Result<(), InvalidConfig> {
    let key = topic_key(name).ok_or_else(|| InvalidConfig::UnknownKey(name.to_owned()))?;
    let value = Value::parse(key, value)?;
    if name == "remote.storage.enable" && value == Value::Boolean(true) {
        return Err(InvalidConfig::Conflict(
            "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote \
             log storage."
                .to_owned(),
        ));
    }
    Ok(())
}

/// Checks the rules that concern several values in effect, on a node with `settings`.
pub(crate) fn check_topic(settings: &Settings, config: &TopicConfig) -> Result<(), InvalidConfig> {
    check_log(settings)?;
    if config.min_compaction_lag_ms > config.max_compaction_lag_ms {
        return Err(InvalidConfig::Conflict(format!(
            "conflict topic config setting min.compaction.lag.ms ({}) > max.compaction.lag.ms ({})",
            config.min_compaction_lag_ms, config.max_compaction_lag_ms
        )));
    }
    Ok(())
}
