//! Checks a change of the dynamic settings of brokers, with Kafka's messages. The controller checks
//! each key alone. The broker that gets the request checks the result, for which it needs its own
//! properties.

use crate::keys::{self, LISTENER_LIMITS, UpdateMode, is_store_key, update_mode};
use crate::network::configured_listeners;
use crate::node_limits::{check_local_retention, check_node};
use crate::settings::long;
use crate::sources::providers::refuse_variable;
use crate::value::Value;
use crate::{
    ConfigError, Dynamic, InvalidConfig, Origin, ServerConfig, Settings, TopicConfig, broker_key,
    dynamic_key, is_listener_setting, unknown_keys,
};

/// The sizes of thread pools. One change can at most halve or double them.
const THREAD_COUNTS: [&str; 9] = [
    "background.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
    "remote.log.manager.copier.thread.pool.size",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.follower.thread.pool.size",
    "remote.log.reader.threads",
];

impl Settings {
    /// The controller's check of the values that a request sets for a broker or for all brokers. As
    /// in a file, an unknown key is accepted unless it is a misspelling of a critical one.
    pub fn check_dynamic<'a>(
        &self,
        changed: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<(), InvalidConfig> {
        let changed: Vec<(&str, &str)> = changed.into_iter().collect();
        let with_mode = |mode| {
            let names = changed.iter().map(|(name, _)| *name);
            names.filter(move |name| broker_key(name).is_some() && update_mode(name) == mode)
        };
        refuse_keys(
            "Cannot update these configs dynamically",
            with_mode(UpdateMode::ReadOnly),
        )?;
        refuse_keys(
            "These security configs can be dynamically updated only per-listener using the \
             listener prefix",
            with_mode(UpdateMode::PerListener),
        )?;

        let mut all = self.clone();
        for &(name, value) in &changed {
            let Some(key) = dynamic_key(name) else {
                unknown_keys::ignore(name, &Origin::Cluster).map_err(without_origin)?;
                continue;
            };

            // The password of a store may look like a variable. It is taken as it is: the broker
            // opens the store before the change is stored, so a real variable fails there.
            if key.has_effect() && !is_store_key(key.name()) {
                refuse_variable(name, value).map_err(without_origin)?;
            }
            let parsed = Value::parse(key, value)?;

            // Nobody could connect any more to take the change back.
            if LISTENER_LIMITS.contains(&key.name()) && parsed.number() == Some(0) {
                return Err(InvalidConfig::Conflict(format!("Invalid {} 0", key.name())));
            }
            all.alter(name, key, value);
        }

        TopicConfig::new(&all, []).map(drop)
    }
}

/// Checks that the keys `names` can be set as defaults of all brokers.
pub fn check_cluster_wide<'a>(
    names: impl IntoIterator<Item = &'a str>,
) -> Result<(), InvalidConfig> {
    let is_per_broker = |name: &&str| match keys::listener_key(name) {
        Some(key) => !LISTENER_LIMITS.contains(&key.name()) && !is_store_key(key.name()),
        None => update_mode(name) == UpdateMode::PerBroker,
    };
    refuse_keys(
        "Cannot update these configs at default cluster level, broker id must be specified",
        names.into_iter().filter(is_per_broker),
    )
}

impl ServerConfig {
    /// The broker's check of a change of its dynamic settings from `before` to `after`. No file is
    /// read and no port is opened here.
    pub fn check_change(
        &self,
        before: Dynamic<'_>,
        after: Dynamic<'_>,
    ) -> Result<(), InvalidConfig> {
        let old = self.settings.under(before);
        let new = self.settings.under(after);

        // A conflict among the stored values is no reason to refuse the change of another key.
        if let Err(conflict) = check_together(&new)
            && check_together(&old).as_ref() != Err(&conflict)
        {
            return Err(conflict);
        }
        check_thread_counts(&old, &new)?;

        // Deletions that leave nothing are always possible, so that a broker can return to its file.
        let changes_listeners = after.changed_since(before).any(is_listener_setting);
        let has_listeners = after.iter().any(|(name, _)| is_listener_setting(name));
        if changes_listeners && has_listeners {
            self.check_listeners(&old, &new, after)
                .map_err(without_origin)?;
        }
        Ok(())
    }

    fn check_listeners(
        &self,
        old: &Settings,
        new: &Settings,
        after: Dynamic<'_>,
    ) -> Result<(), ConfigError> {
        let refuse = |sentence| Err(ConfigError::Contradiction(sentence));
        let names = &self.controller_listener_names;
        let wanted = configured_listeners(new, names)?;
        let named = |name: &str| wanted.iter().find(|listener| listener.name == name);

        for existing in configured_listeners(old, names).unwrap_or_default() {
            let name = &existing.name;
            if named(name).is_some_and(|listener| listener.security != existing.security) {
                return refuse(format!(
                    "Security protocol cannot be updated for existing listener {name}"
                ));
            }
        }

        let network = self.network_with(new)?;
        for listener in &network.listeners {
            if named(&listener.name) != Some(listener) {
                return refuse(format!(
                    "listeners must keep {listener}, where clients or other nodes expect it: only \
                     the properties file can change that"
                ));
            }
        }
        for listener in &wanted {
            if !network.listens_at(&listener.name) {
                return refuse(format!(
                    "only the properties file can add the controller listener {listener}"
                ));
            }
        }

        let changed = self.with_listeners_of(after)?;
        changed
            .security
            .check_unused(new, &network, &mut Vec::new())
    }

    /// One sentence for each value in `now` that is new since `before` and has no effect on this
    /// node. It shows no value.
    pub fn without_effect(&self, before: Dynamic<'_>, now: Dynamic<'_>) -> Vec<String> {
        let changed: Vec<&str> = now
            .changed_since(before)
            .filter(|name| now.get(name).is_some())
            .collect();
        let settings = self.settings.under(now);
        let Ok(network) = self.network_with(&settings) else {
            return Vec::new();
        };

        let mut sentences = Vec::new();
        let mut others = Vec::new();
        for name in changed {
            let reason = match dynamic_key(name) {
                None if broker_key(name).is_some() => "it cannot change while the broker runs",
                // The notes of the commands that throttle moves are not meant for brokers.
                None if name.starts_with("milena.throttle.") => continue,
                None => "it is not a key of brokers",
                Some(key) if !key.has_effect() || name == "config.providers" => {
                    "Milena has no use for it"
                }
                Some(_) if !network.uses(name) => "no listener has its protocol",
                Some(_) => {
                    others.push(name);
                    continue;
                }
            };
            sentences.push(format!(
                "{}: `{name}` has no effect, as {reason}",
                Origin::Cluster
            ));
        }

        // The keys of single listeners get the warnings that they would get in the file.
        let mut unused = crate::ConnectionsConfig::unused(&settings, &network);
        if let Ok(config) = self.with_listeners_of(now) {
            unused.extend(crate::security::unused::find(
                &config.security,
                &settings,
                &network,
            ));
        }

        for name in others {
            if let Some(setting) = unused.iter().find(|setting| setting.name == name) {
                sentences.push(setting.warning());
            }
        }
        sentences
    }
}

fn check_together(settings: &Settings) -> Result<(), InvalidConfig> {
    check_node(settings).map_err(without_origin)?;
    check_local_retention(settings)?;
    TopicConfig::new(settings, []).map(drop)
}

fn check_thread_counts(old: &Settings, new: &Settings) -> Result<(), InvalidConfig> {
    const CLEANERS: &str = "log.cleaner.threads";

    for name in THREAD_COUNTS {
        check_step(name, long(old, name), long(new, name))?;
    }
    for (name, text, _) in new.of_listeners() {
        if name.ends_with(".num.network.threads") {
            let before = old
                .of_listener(name)
                .and_then(|(text, _)| text.parse().ok());
            let before = before.unwrap_or_else(|| long(old, "num.network.threads"));
            check_step("num.network.threads", before, text.parse().unwrap_or(0))?;
        }
    }

    let before = long(old, CLEANERS);
    let after = long(new, CLEANERS);
    let problem = if after < before / 2 {
        "reduced to less than half"
    } else if before > 0 && after > before * 2 {
        "increased to more than double"
    } else {
        return Ok(());
    };
    Err(InvalidConfig::Conflict(format!(
        "Log cleaner threads cannot be {problem} the current value {before}"
    )))
}

fn check_step(name: &str, before: i64, after: i64) -> Result<(), InvalidConfig> {
    let expected = if after == before {
        return Ok(());
    } else if after < 1 {
        "be at least 1".to_owned()
    } else if after < before / 2 {
        format!("be at least half the current value {before}")
    } else if after > before.max(1) * 2 {
        format!("not be greater than double the current value {before}")
    } else {
        return Ok(());
    };
    Err(InvalidConfig::Conflict(format!(
        "Dynamic thread count update validation failed for {name}={after}, value should {expected}"
    )))
}

/// Fails with `sentence` and the list of `names`, unless there are none.
fn refuse_keys<'a>(
    sentence: &str,
    names: impl Iterator<Item = &'a str>,
) -> Result<(), InvalidConfig> {
    let names: Vec<&str> = names.collect();
    if names.is_empty() {
        return Ok(());
    }

    let names = names.join(", ");
    Err(InvalidConfig::Conflict(format!("{sentence}: [{names}]")))
}

/// The sender of a request knows where its values come from.
fn without_origin(error: ConfigError) -> InvalidConfig {
    match error {
        ConfigError::Invalid { invalid, .. } => invalid,
        ConfigError::UnknownKey {
            key, suggestion, ..
        } => InvalidConfig::Conflict(format!("unknown key `{key}`; did you mean `{suggestion}`?")),
        other => InvalidConfig::Conflict(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::is_listener_rule;

    #[test]
    fn stores_and_cordons_can_be_set_for_all_brokers_but_rules_cannot() {
        for name in [
            "cordoned.log.dirs",
            "listener.name.client.ssl.keystore.location",
            "listener.name.client.ssl.truststore.password",
            "sasl.kerberos.service.name",
        ] {
            assert_eq!(check_cluster_wide([name]), Ok(()));
            assert!(!is_listener_rule(name), "{name}");
        }

        for name in [
            "listeners",
            "listener.name.client.plain.sasl.jaas.config",
            "listener.name.client.ssl.client.auth",
            "ssl.client.auth",
        ] {
            assert!(check_cluster_wide([name]).is_err(), "{name}");
            assert!(is_listener_rule(name), "{name}");
        }
    }

    #[test]
    fn only_the_values_of_stores_may_look_like_variables() {
        let check = |key: &str| {
            let name = format!("listener.name.client.{key}");
            Settings::default().check_dynamic([(name.as_str(), "x${a:b}y")])
        };

        for key in [
            "ssl.key.password",
            "ssl.keystore.location",
            "ssl.keystore.password",
            "ssl.truststore.password",
        ] {
            assert_eq!(check(key), Ok(()), "{key}");
        }

        let refused = check("plain.sasl.jaas.config").unwrap_err().to_string();
        assert!(refused.contains("configuration provider"), "{refused}");
    }

    #[test]
    fn changes_that_a_running_broker_cannot_apply_are_refused() {
        let said = |changed: &[_]| {
            Settings::default()
                .check_dynamic(changed.iter().copied())
                .map_err(|error| error.to_string())
        };

        assert_eq!(
            said(&[
                ("log.retention.ms", "5"),
                ("leader.replication.throttled.rate", "0")
            ]),
            Ok(())
        );

        let refused = |changed: &[_]| said(changed).expect_err("it is refused");
        assert_eq!(
            refused(&[
                ("log.retention.hours", "5"),
                ("log.retention.ms", "5"),
                ("num.partitions", "4")
            ]),
            "Cannot update these configs dynamically: [log.retention.hours, num.partitions]"
        );

        assert_eq!(
            refused(&[("leader.replication.throttled.rate", "abc")]),
            "Invalid value abc for configuration leader.replication.throttled.rate: Not a number \
             of type LONG"
        );
        assert_eq!(
            refused(&[("leader.replication.throttled.rate", "-1")]),
            "Invalid value -1 for configuration leader.replication.throttled.rate: Value must be \
             at least 0"
        );

        let lags = [
            ("log.cleaner.min.compaction.lag.ms", "9"),
            ("log.cleaner.max.compaction.lag.ms", "8"),
        ];
        assert!(refused(&lags).starts_with("conflict topic config setting"));
        assert!(
            refused(&[("log.retention.ms", "0")]).starts_with("log.retention.ms must be unlimited")
        );
    }
}
