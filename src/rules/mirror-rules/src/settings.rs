//! The settings that a copy gets from a source, which may be an old Kafka or another product.

use std::collections::BTreeMap;

use crate::definition::Options;

/// The values of one topic by their keys.
pub type Settings = BTreeMap<String, String>;

/// The settings that follow. They are copied as they are in effect, since the target's default may
/// delete what the source's default keeps. Replication, syncs and tiering belong to each cluster.
pub const FOLLOWED: &[&str] = &[
    "cleanup.policy",
    "compression.type",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.cleanable.dirty.ratio",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
    "segment.bytes",
    "segment.ms",
];

/// Kafka allowed smaller segments before 4.0.
pub const SEGMENT_BYTES_MIN: i64 = 1 << 20;

/// Before Kafka 3.6, this one key limited timestamps in both directions.
pub const TIMESTAMP_DIFFERENCE: &str = "message.timestamp.difference.max.ms";

const NO_LIMIT: &str = "9223372036854775807";

/// The [`FOLLOWED`] settings that mean here what `of_source` means there.
pub fn translated(of_source: &Settings) -> Settings {
    let mut settings = Settings::new();
    for (key, value) in of_source {
        if FOLLOWED.contains(&key.as_str()) {
            settings.insert(key.clone(), translated_value(key, value));
        }
    }

    // The default here refuses records that are an hour ahead, which such a source takes.
    let difference = of_source
        .get(TIMESTAMP_DIFFERENCE)
        .map_or(NO_LIMIT, String::as_str);
    for key in [
        "message.timestamp.after.max.ms",
        "message.timestamp.before.max.ms",
    ] {
        if settings.get(key).is_none_or(|value| value == NO_LIMIT) {
            settings.insert(key.to_owned(), translated_value(key, difference));
        }
    }
    settings
}

fn translated_value(key: &str, value: &str) -> String {
    let largest_size = i64::from(i32::MAX);
    match (key, value.parse::<i64>()) {
        ("segment.bytes", Ok(bytes)) => bytes.clamp(SEGMENT_BYTES_MIN, largest_size).to_string(),
        ("max.message.bytes", Ok(bytes)) => bytes.min(largest_size).to_string(),
        ("retention.ms" | "retention.bytes", Ok(..0)) => "-1".to_owned(),
        ("min.compaction.lag.ms" | "min.cleanable.dirty.ratio", Ok(..0)) => "0".to_owned(),
        // Redpanda switches a limit off with -1.
        (_, Ok(..0)) => NO_LIMIT.to_owned(),
        ("compression.type", _) if value == "none" => "uncompressed".to_owned(),
        _ => value.to_owned(),
    }
}

/// The settings of a copy: those of its source, and the mirror's overrides.
pub fn wanted(of_source: &Settings, options: &Options) -> Settings {
    let mut settings = translated(of_source);
    settings.extend(options.settings.clone());

    // A compacted topic cannot be tiered, and one mirror usually has both kinds.
    if is_compacted(&settings) {
        settings.remove("remote.storage.enable");
    }
    settings
}

/// Whether a topic with these settings is compacted.
pub fn is_compacted(settings: &Settings) -> bool {
    settings
        .get("cleanup.policy")
        .is_some_and(|policy| policy.contains("compact"))
}

/// For how long a source keeps tombstones, if it removes them.
pub fn tombstone_ms(of_source: &Settings) -> Option<i64> {
    let limit = of_source.get("delete.retention.ms")?.parse().ok()?;
    (is_compacted(of_source) && limit >= 0).then_some(limit)
}

/// Whether two values mean the same. A broker describes `0` as `0.0`, and lists without blanks.
pub fn is_same(one: &str, other: &str) -> bool {
    match (one.trim().parse::<f64>(), other.trim().parse::<f64>()) {
        (Ok(one), Ok(other)) => one == other,
        _ => one
            .replace(' ', "")
            .eq_ignore_ascii_case(&other.replace(' ', "")),
    }
}
