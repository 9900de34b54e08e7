//! Whether a single stored value can be applied, and as what.

use std::borrow::Cow;

use crate::key::{Check, Key};
use crate::value::Value;
use crate::{InvalidConfig, topic_keys};

/// The topic keys that determine which records are deleted, and when.
pub(super) const DELETING: [&str; 5] = [
    "cleanup.policy",
    "delete.retention.ms",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];

/// Returns `text` if it is valid for `key`. A number outside the limits, which another version may
/// not have had, is replaced by the limit.
pub(super) fn readable<'a>(
    key: &'static Key,
    text: &'a str,
) -> Result<Cow<'a, str>, InvalidConfig> {
    let gives = |topic: &&Key| {
        topic.name() == key.name() || topic.broker_synonyms().contains(&(key.name(), 1))
    };
    let topic = topic_keys().find(gives).unwrap_or(key);
    let refused = Value::parse(key, text).err();

    if DELETING.contains(&topic.name()) {
        // a retention time of 0 is valid for a topic, but not as the default of a broker
        let is_zero = key.name() == "log.retention.ms" && text.trim().parse() == Ok(0);
        let expected = || "-1, or at least 1".to_owned();
        let zero = || InvalidConfig::Value {
            key: key.name(),
            value: text.to_owned(),
            expected: expected(),
        };
        return refused
            .or_else(|| is_zero.then(zero))
            .map_or(Ok(text.into()), Err);
    }

    match text
        .trim()
        .parse()
        .ok()
        .and_then(|number| nearest(topic.check(), number))
    {
        Some(limit) => Ok(limit.to_string().into()),
        None => refused.map_or(Ok(text.into()), Err),
    }
}

/// The limit that `number` exceeds, if any.
fn nearest(check: Check, number: i64) -> Option<i64> {
    match check {
        Check::AtLeast(min) | Check::Between(min, _) if number < min => Some(min),
        Check::Between(_, max) if number > max => Some(max),
        _ => None,
    }
}
