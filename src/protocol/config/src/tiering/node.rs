//! A node's settings for tiered storage.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::time::Duration;

use super::aiven;
use super::prefixed::Prefixed;
use crate::keys::STORE_OPTION_PREFIX;
use crate::settings::{flag, long, millis, size};
use crate::{ConfigError, InvalidConfig, Roles, Secret, Settings, broker_key};

const URL: &str = "milena.remote.storage.url";
const ENABLE: &str = "remote.log.storage.system.enable";
const CLASS: &str = "remote.log.storage.manager.class.name";

/// The object store of a broker, and how the broker works with it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TieringConfig {
    /// `milena.remote.storage.url`, or the same from `rsm.config.*`.
    pub url: String,
    /// `milena.remote.storage.option.*`, and the same from `rsm.config.*`.
    pub options: BTreeMap<String, Secret>,
    /// `remote.log.manager.task.interval.ms`.
    pub task_interval: Duration,
    /// `remote.log.manager.task.retry.backoff.ms`.
    pub retry_backoff: Duration,
    /// `remote.log.manager.task.retry.backoff.max.ms`.
    pub retry_backoff_max: Duration,
    /// `remote.log.manager.copier.thread.pool.size`: the most segments that are copied at once.
    pub copiers: usize,
    /// `milena.remote.storage.cache.bytes`.
    pub cache_bytes: usize,
    /// `rlmm.config.remote.log.metadata.topic.num.partitions`.
    pub metadata_partitions: i32,
    /// `rlmm.config.remote.log.metadata.topic.replication.factor`.
    pub metadata_replication_factor: i16,
    /// `rlmm.config.remote.log.metadata.topic.min.isr`.
    pub metadata_min_isr: i32,
}

/// The settings of tiered storage that can change while a broker runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TieringLimits {
    /// `remote.log.manager.copy.max.bytes.per.second`. `None`: no limit.
    pub copy_bytes_per_second: Option<u64>,
    /// `remote.log.manager.fetch.max.bytes.per.second`. `None`: no limit.
    pub fetch_bytes_per_second: Option<u64>,
    /// `remote.fetch.max.wait.ms`.
    pub fetch_max_wait: Duration,
    /// `remote.list.offsets.request.timeout.ms`.
    pub list_offsets_timeout: Duration,
    /// `follower.fetch.last.tiered.offset.enable`.
    pub follower_starts_at_last_tiered: bool,
}

impl TieringConfig {
    /// The options in clear text, to open the store.
    pub fn exposed_options(&self) -> BTreeMap<String, String> {
        self.options
            .iter()
            .map(|(name, value)| (name.clone(), value.expose().to_owned()))
            .collect()
    }

    /// `None` if tiered storage is off, or if the node is only a controller and names no store.
    pub(crate) fn new(
        settings: &Settings,
        roles: Roles,
        warnings: &mut Vec<String>,
    ) -> Result<Option<TieringConfig>, ConfigError> {
        check_url(settings)?;

        let mut prefixed = Prefixed::new(settings);
        if !settings.has_tiering() {
            if url(settings).is_some() {
                let origin = settings.origin(URL);
                warnings.push(format!(
                    "{}`{URL}` has no effect, since `{ENABLE}` is false",
                    origin.prefix()
                ));
            }
            prefixed.warn_of_unread("has no effect, since tiered storage is off", warnings);
            return Ok(None);
        }

        refuse_other_plug_ins(settings)?;
        aiven::refuse_unsupported(&mut prefixed)?;

        let mut options = BTreeMap::new();
        let url = match (url(settings), prefixed.take(aiven::BACKEND)) {
            (Some(url), None) => url.to_owned(),
            (None, Some(backend)) => aiven::location(backend, &mut prefixed, &mut options)?,
            (Some(_), Some(_)) => {
                let reason = format!("and `{URL}` both name a store: remove one of them");
                return Err(prefixed.refuse(aiven::BACKEND, &reason));
            }
            (None, None) if roles.broker => {
                return Err(settings.refuse(ENABLE, format!("a broker also needs `{URL}`")));
            }
            (None, None) => return Ok(None),
        };

        // An environment variable gives dots where the name of an option has underscores.
        for (name, value) in prefixed.take_all(STORE_OPTION_PREFIX) {
            options.insert(name.replace('.', "_"), Secret::new(value));
        }

        let config = TieringConfig {
            url,
            options,
            task_interval: millis(settings, "remote.log.manager.task.interval.ms"),
            retry_backoff: millis(settings, "remote.log.manager.task.retry.backoff.ms"),
            retry_backoff_max: millis(settings, "remote.log.manager.task.retry.backoff.max.ms"),
            copiers: size(settings, "remote.log.manager.copier.thread.pool.size"),
            cache_bytes: size(settings, "milena.remote.storage.cache.bytes"),
            metadata_partitions: of_metadata_topic(&mut prefixed, "num.partitions", 50)?,
            metadata_replication_factor: of_metadata_topic(&mut prefixed, "replication.factor", 3)?,
            metadata_min_isr: of_metadata_topic(&mut prefixed, "min.isr", 2)?,
        };
        prefixed.warn_of_unread("has no effect in Milena yet", warnings);
        Ok(Some(config))
    }
}

impl TieringLimits {
    pub(crate) fn new(settings: &Settings) -> TieringLimits {
        let rate = |key| match long(settings, key) {
            i64::MAX => None,
            bytes => Some(bytes.unsigned_abs()),
        };

        TieringLimits {
            copy_bytes_per_second: rate("remote.log.manager.copy.max.bytes.per.second"),
            fetch_bytes_per_second: rate("remote.log.manager.fetch.max.bytes.per.second"),
            fetch_max_wait: millis(settings, "remote.fetch.max.wait.ms"),
            list_offsets_timeout: millis(settings, "remote.list.offsets.request.timeout.ms"),
            follower_starts_at_last_tiered: flag(
                settings,
                "follower.fetch.last.tiered.offset.enable",
            ),
        }
    }
}

fn url(settings: &Settings) -> Option<&str> {
    settings.get(URL).filter(|url| !url.is_empty())
}

/// The URL is shown in logs and in DescribeConfigs, so it must not hold a secret. The errors do not
/// quote it, in case it does.
fn check_url(settings: &Settings) -> Result<(), ConfigError> {
    let Some(url) = url(settings) else {
        return Ok(());
    };

    let reason = if !url.contains("://") {
        "must look like s3://bucket/prefix, gs://bucket/prefix, az://container/prefix or \
         file:///directory"
            .to_owned()
    } else if url.contains(['@', '?']) && !url.starts_with("file://") {
        format!("must have no user and no query: keys belong in `{STORE_OPTION_PREFIX}*`")
    } else {
        return Ok(());
    };

    Err(ConfigError::Invalid {
        origin: settings.origin(URL),
        invalid: InvalidConfig::Conflict(format!("`{URL}` {reason}")),
    })
}

/// Another plug-in has another layout, so Milena would not find what it has stored.
fn refuse_other_plug_ins(settings: &Settings) -> Result<(), ConfigError> {
    if settings.get(CLASS).is_some_and(|set| set != aiven::CLASS) {
        let expected = format!(
            "Milena loads no classes, and only replaces {}",
            aiven::CLASS
        );
        return Err(settings.refuse(CLASS, expected));
    }

    for name in [
        "remote.log.metadata.manager.class.name",
        "remote.log.metadata.manager.impl.prefix",
        "remote.log.storage.manager.impl.prefix",
    ] {
        let default = broker_key(name).and_then(|key| key.default().text());
        if settings.get(name).is_some_and(|set| Some(set) != default) {
            return Err(settings.refuse(name, "Milena supports only the default"));
        }
    }
    Ok(())
}

/// A positive number that describes `__remote_log_metadata`.
fn of_metadata_topic<T>(
    prefixed: &mut Prefixed<'_>,
    name: &str,
    default: T,
) -> Result<T, ConfigError>
where
    T: FromStr + PartialOrd + From<i8>,
{
    let key = format!("rlmm.config.remote.log.metadata.topic.{name}");
    match prefixed.take(&key).map(str::parse) {
        None => Ok(default),
        Some(Ok(number)) if number >= T::from(1) => Ok(number),
        Some(_) => Err(prefixed.refuse(&key, "must be a number of at least 1")),
    }
}
