//! Whether a single stored value can be applied, and as what.

use std::borrow::Cow;

use crate::key::{Check, Key};
use crate::value::Value;
use crate::{InvalidConfig, topic_keys};

/// The topic keys that determine which records are deleted, and when.
pub(super) const DELETING: [&str; 9] = [
    "cleanup.policy",
    "delete.retention.ms",
    "local.retention.bytes",
    "local.retention.ms",
    "milena.remote.restore.from",
    "min.compaction.lag.ms",
    "remote.storage.enable",
    "retention.bytes",
    "retention.ms",
];

/// Returns `text` if it is valid for `key`. A number outside the limits, which another version may
/// not have had, is replaced by the limit.
pub(super) fn readable<'a>(
    key: &'static Key,
    text: &'a str,
) -> Result<Cow<'a, str>, InvalidConfig> {
    // A broker key has the limits of the topic key whose default it sets in the same unit.
    let topic = topic_keys()
        .find(|topic| {
            topic.name() == key.name() || topic.broker_synonyms().contains(&(key.name(), 1))
        })
        .unwrap_or(key);

    // No limit replaces a value that decides which records are deleted.
    if !DELETING.contains(&topic.name())
        && let Ok(number) = text.trim().parse()
        && let Some(limit) = nearest(topic.check(), number)
    {
        return Ok(limit.to_string().into());
    }
    Value::parse(key, text)?;

    // a retention time of 0 is valid for a topic, but not as the default of a broker
    if key.name() == "log.retention.ms" && text.trim().parse() == Ok(0) {
        return Err(InvalidConfig::Value {
            key: key.name(),
            value: text.to_owned(),
            expected: "-1, or at least 1".to_owned(),
        });
    }
    Ok(text.into())
}

/// The limit that `number` exceeds, if any.
fn nearest(check: Check, number: i64) -> Option<i64> {
    match check {
        Check::AtLeast(min) | Check::Between(min, _) if number < min => Some(min),
        Check::Between(_, max) if number > max => Some(max),
        _ => None,
    }
}
