//! Counts the records that a topic would lose to new settings.

use std::collections::{BTreeMap, BTreeSet};

use milena_client::{Client, ClientError, ConfigSetting};
use milena_types::{Timestamp, TopicName, TopicPartition};

use crate::offsets::requests::look_up;

/// A change of these keys can make the broker delete records.
const RETENTION_KEYS: [&str; 3] = ["cleanup.policy", "retention.bytes", "retention.ms"];

/// Clauses that say what `changes` delete. A key without a value returns to its default.
pub async fn retention_effects(
    client: &Client,
    topic: &TopicName,
    current: &[ConfigSetting],
    changes: &BTreeMap<String, Option<String>>,
) -> Vec<String> {
    let old_value = |key: &str| {
        let setting = current.iter().find(|setting| setting.name == key);
        setting.and_then(|setting| setting.value.clone())
    };
    // The default that replaces a removed setting is not known here.
    let new_value = |key: &str| changes.get(key).cloned().unwrap_or_else(|| old_value(key));

    let mut clauses = Vec::new();
    for key in RETENTION_KEYS {
        let after = new_value(key);
        if after == old_value(key) {
            continue;
        }

        let is_counted = key == "retention.ms" && after.is_some();
        let remark = if is_counted {
            ""
        } else {
            "; the preview does not count all of them"
        };
        clauses.push(format!(
            "the broker deletes the records that the new {key} does not keep{remark}"
        ));
    }

    if (changes.contains_key("retention.ms") || changes.contains_key("cleanup.policy"))
        && new_value("cleanup.policy").is_none_or(|policy| policy.contains("delete"))
        && let Some(retention) = new_value("retention.ms")
        && let Ok(age_ms @ 0..) = retention.trim().parse::<i64>()
    {
        clauses.push(match count_older(client, topic, age_ms).await {
            Ok(0) => "no record is older than retention.ms now".to_owned(),
            Ok(count) => format!("up to {count} records are older than retention.ms now"),
            Err(error) => format!("the expired records cannot be counted: {error}"),
        });
    }
    clauses
}

async fn count_older(client: &Client, topic: &TopicName, age_ms: i64) -> Result<i64, ClientError> {
    let cluster = client.describe_topics(std::slice::from_ref(topic)).await?;
    let mut partitions = BTreeSet::new();
    if let Some(info) = cluster.topics.get(topic) {
        for &partition in info.partitions.keys() {
            partitions.insert(TopicPartition {
                topic: topic.clone(),
                partition,
            });
        }
    }

    let now = client.runtime().clock.wall();
    let oldest_kept = Timestamp(now.get().saturating_sub(age_ms).max(0));
    let logs = look_up(client, &partitions, Some(oldest_kept)).await?;

    let mut count: i64 = 0;
    for log in logs.into_values() {
        let log = log?;
        let first_kept = log.at_time.unwrap_or(log.end).clamp(log.start, log.end);
        count = count.saturating_add(first_kept.since(log.start));
    }
    Ok(count)
}
