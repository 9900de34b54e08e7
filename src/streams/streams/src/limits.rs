//! Finds out what the output topics and changelogs accept, so that tasks can skip a record that a
//! broker would refuse. It does nothing unless `production.exception.handler` is `continue`.

use std::sync::Arc;
use std::time::Duration;

use milena_client::{
    ClientError, ConfigSetting, Configured, ProduceError, TopicName, TransactionError,
};
use milena_probe::reachable;
use milena_streams_core::{LimitsByTopic, Subtopology, TopicLimits};
use milena_types::ErrorCode;

use crate::instance::Instance;
use crate::{Handler, StreamsError};

/// How often the limits are read again.
const RELOAD_INTERVAL: Duration = Duration::from_secs(60);
/// The interval once a record was skipped, since an operator may be about to raise a limit.
const RELOAD_INTERVAL_AFTER_SKIP: Duration = Duration::from_secs(2);

fn limits_of(settings: &[ConfigSetting]) -> TopicLimits {
    let text = |name: &str| {
        let setting = settings.iter().find(|setting| setting.name == name)?;
        setting.value.as_deref()
    };
    let bytes = |name: &str| {
        text(name)
            .and_then(|text| text.parse().ok())
            .unwrap_or(usize::MAX)
    };
    let millis = |name: &str| {
        text(name)
            .and_then(|text| text.parse().ok())
            .unwrap_or(i64::MAX)
    };

    let mut limits = TopicLimits::default();
    limits.max_message_bytes = bytes("max.message.bytes").min(bytes("segment.bytes"));
    limits.is_compacted = text("cleanup.policy").is_some_and(|policy| policy.contains("compact"));
    if text("message.timestamp.type") != Some("LogAppendTime") {
        limits.timestamp_before_max_ms = millis("message.timestamp.before.max.ms");
        limits.timestamp_after_max_ms = millis("message.timestamp.after.max.ms");
    }
    limits
}

impl Instance {
    pub(crate) fn limits(&self) -> Arc<LimitsByTopic> {
        self.limits.with_now(|known| known.by_topic.clone())
    }

    /// Reads the limits of the topics that `subtopology` writes. Call it before a task starts.
    pub(crate) async fn load_limits(&self, subtopology: &Subtopology) -> Result<(), ClientError> {
        if self.config.on_production_error == Handler::Fail {
            return Ok(());
        }

        let topics = Vec::from_iter(subtopology.internal_outputs().chain(&subtopology.sinks));
        for topic in topics {
            if !self.limits().contains_key(topic) {
                self.read_limits(topic).await?;
            }
        }
        Ok(())
    }

    async fn read_limits(&self, topic: &TopicName) -> Result<(), ClientError> {
        let settings = self
            .client
            .settings(Configured::Topic(topic.as_str()))
            .await;
        let mut limits = match settings {
            Ok(settings) => limits_of(&settings),
            Err(error) if error.is_denied() => {
                reachable!("streams: the settings of an output topic may not be read");
                if !self.limits().contains_key(topic) {
                    tracing::warn!("a record that {topic} refuses may stop the instance: {error}");
                }

                // Repartition topics are never compacted, and changelogs always have keys.
                let subtopologies = self.topology.subtopologies();
                let is_sink = subtopologies
                    .iter()
                    .any(|subtopology| subtopology.sinks.contains(topic));
                let mut assumed = self.limits.with(|known| known.assumed).await;
                assumed.is_compacted &= is_sink;
                assumed
            }
            Err(error) => return Err(error),
        };
        limits.max_request_bytes = self.config.max_request_bytes;
        limits.compression = self.config.compression;

        self.limits
            .with(|known| {
                if known.by_topic.get(topic) != Some(&limits) {
                    Arc::make_mut(&mut known.by_topic).insert(topic.clone(), limits);
                }
            })
            .await;
        Ok(())
    }

    async fn reload_limits(&self) {
        for topic in self.limits().keys() {
            if let Err(error) = self.read_limits(topic).await {
                tracing::warn!("the limits of {topic} may be outdated: {error}");
            }
        }
    }

    /// Reloads the limits regularly, to notice changed topic settings.
    pub(crate) async fn watch_limits(self: Arc<Instance>) {
        let mut loaded_at = self.runtime.clock.now();
        loop {
            self.runtime.sleep(RELOAD_INTERVAL_AFTER_SKIP).await;
            let has_skipped = self
                .reports
                .with(|reports| reports.totals().records.serialization_errors > 0)
                .await;
            if has_skipped || self.runtime.clock.now().since(loaded_at) >= RELOAD_INTERVAL {
                self.reload_limits().await;
                loaded_at = self.runtime.clock.now();
            }
        }
    }

    /// Reloads the topics' limits if a broker has refused a record for its size, its timestamp or
    /// as invalid, such as a null key in a compacted topic. Returns whether they now differ from
    /// `used`, the limits of the failed attempt. If so, the next attempt may skip the record.
    pub(crate) async fn learn_from_refusal(
        &self,
        error: &StreamsError,
        used: &LimitsByTopic,
    ) -> bool {
        let StreamsError::Write(TransactionError::Produce(error)) = error else {
            return false;
        };
        let ProduceError::Refused { code, message, .. } = error else {
            return false;
        };

        // A topic that validates schemas answers with INVALID_RECORD too, and it does accept null
        // keys.
        let blames_compaction = message
            .as_ref()
            .is_some_and(|text| text.to_lowercase().contains("compacted"));

        // Assume that topics with unreadable settings have the limit that the error points to.
        let default = TopicLimits::of_default_topic();
        let assume = |assumed: &mut TopicLimits| {
            match code {
                ErrorCode::InvalidTimestamp => {
                    assumed.timestamp_after_max_ms = default.timestamp_after_max_ms
                }
                ErrorCode::InvalidRecord => assumed.is_compacted |= blames_compaction,
                ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => {
                    assumed.max_message_bytes = default.max_message_bytes;
                }
                _ => return false,
            }
            true
        };
        if !self.limits.with(|known| assume(&mut known.assumed)).await {
            return false;
        }

        self.reload_limits().await;
        *self.limits() != *used
    }
}
