//! A topic's settings for tiered storage, and Kafka's rules for them.

use std::fmt;
use std::str::FromStr;

use milena_types::{TopicId, TopicName};

use crate::InvalidConfig;

/// The topic key that names a [`RestoreSource`].
pub const RESTORE_FROM: &str = "milena.remote.restore.from";

/// The value of a local limit that stands for the total one.
const SAME_AS_TOTAL: i64 = -2;

/// How a topic uses the object store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicTiering {
    /// `remote.storage.enable`.
    pub is_enabled: bool,
    /// `remote.log.copy.disable`.
    pub is_copy_disabled: bool,
    /// `remote.log.delete.on.disable`.
    pub deletes_on_disable: bool,
    /// `local.retention.ms`, or `retention.ms` in place of -2. -1 means no limit.
    pub local_retention_ms: i64,
    /// `local.retention.bytes`, or `retention.bytes` in place of -2. -1 means no limit.
    pub local_retention_bytes: i64,
    /// `remote.copy.lag.ms`: 0 means at once, and -1 the local retention.
    pub copy_lag_ms: i64,
    /// `remote.copy.lag.bytes`: 0 means at once, and -1 the local retention.
    pub copy_lag_bytes: i64,
    /// `milena.remote.restore.from`.
    pub restored_from: Option<RestoreSource>,
}

/// A topic whose segments lie in the brokers' store. Its text is the name of their directory.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RestoreSource {
    /// The name that the topic had.
    pub topic: TopicName,
    /// The id that it had.
    pub id: TopicId,
}

impl fmt::Display for RestoreSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.topic, self.id)
    }
}

impl FromStr for RestoreSource {
    type Err = InvalidConfig;

    fn from_str(text: &str) -> Result<RestoreSource, InvalidConfig> {
        parse_source(text.trim()).ok_or_else(|| InvalidConfig::Value {
            key: RESTORE_FROM,
            value: text.to_owned(),
            expected: "Value must be the directory of a topic in the store: NAME-TOPICID"
                .to_owned(),
        })
    }
}

/// Both the name and the id may contain dashes, but an id has a fixed length.
fn parse_source(text: &str) -> Option<RestoreSource> {
    const ID_LENGTH: usize = 22;

    let (name, id) = text.split_at_checked(text.len().checked_sub(ID_LENGTH)?)?;
    Some(RestoreSource {
        topic: TopicName::new(name.strip_suffix('-')?).ok()?,
        id: id.parse().ok()?,
    })
}

/// The local limit in effect, where the topic has the limit `total` for both tiers.
pub(crate) fn local_limit(local: i64, total: i64) -> i64 {
    match local {
        SAME_AS_TOTAL => total.max(-1),
        _ => local,
    }
}

impl TopicTiering {
    /// Checks these settings against the topic's total retention.
    pub(crate) fn check_retention(&self, ms: i64, bytes: i64) -> Result<(), InvalidConfig> {
        let by_size = Limits {
            total: ("retention.bytes", bytes.max(-1)),
            local: ("local.retention.bytes", self.local_retention_bytes),
            lag: ("remote.copy.lag.bytes", self.copy_lag_bytes),
        };
        let by_time = Limits {
            total: ("retention.ms", ms),
            local: ("local.retention.ms", self.local_retention_ms),
            lag: ("remote.copy.lag.ms", self.copy_lag_ms),
        };

        by_size.check(self.is_copy_disabled)?;
        by_time.check(self.is_copy_disabled)
    }

    /// Checks that an existing topic may go from these settings to `after`.
    pub(crate) fn check_change(&self, after: &TopicTiering) -> Result<(), InvalidConfig> {
        if self.is_enabled && !after.is_enabled && !after.deletes_on_disable {
            return Err(InvalidConfig::Conflict(
                "It is invalid to disable remote storage without deleting remote data. If you want \
                 to keep the remote data and turn to read only, please set \
                 `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable \
                 remote storage and delete all remote data, please set \
                 `remote.storage.enable=false,remote.log.delete.on.disable=true`."
                    .to_owned(),
            ));
        }

        // The key tells brokers where the restored segments are, and that they must not be deleted.
        if self.restored_from != after.restored_from {
            return Err(InvalidConfig::Conflict(format!(
                "{RESTORE_FROM} is set when a topic is created, and cannot be changed or removed."
            )));
        }
        Ok(())
    }
}

/// The keys and values of one unit: bytes or milliseconds.
struct Limits {
    total: (&'static str, i64),
    local: (&'static str, i64),
    lag: (&'static str, i64),
}

impl Limits {
    /// The messages are Kafka's.
    fn check(&self, is_copy_disabled: bool) -> Result<(), InvalidConfig> {
        let (total_key, total) = self.total;
        let (local_key, local) = self.local;
        let (lag_key, lag) = self.lag;
        let refuse = |key, value: i64, expected| {
            let value = value.to_string();
            Err(InvalidConfig::Value {
                key,
                value,
                expected,
            })
        };

        if total >= 0 && local == -1 {
            let expected = format!("Value must not be -1 as {total_key} value is set as {total}.");
            return refuse(local_key, local, expected);
        }
        if total >= 0 && local > total {
            let expected =
                format!("Value must not be more than {total_key} property value: {total}");
            return refuse(local_key, local, expected);
        }
        if local >= 0 && lag > local {
            let expected = format!("Value must not exceed {local_key} (effective value: {local})");
            return refuse(lag_key, lag, expected);
        }

        if is_copy_disabled && local != total {
            return Err(InvalidConfig::Conflict(format!(
                "When `remote.log.copy.disable` is set to true, the `{local_key}` and \
                 `{total_key}` must be set to the identical value because there will be no more \
                 logs copied to the remote storage."
            )));
        }
        Ok(())
    }
}
