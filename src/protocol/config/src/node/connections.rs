//! Limits on the connections of a node: on all listeners for clients and brokers, on one listener,
//! and from one address. Host names are not resolved here.

use std::collections::BTreeMap;

use crate::error::Unused;
use crate::network::Network;
use crate::settings::{int, size};
use crate::{Key, Settings, Value, keys};

/// The values of `max.connections` and the keys related to it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConnectionsConfig {
    /// `max.connections`: on all listeners together.
    pub max: usize,
    /// `max.connections.per.ip`.
    pub max_per_address: usize,
    /// `max.connections.per.ip.overrides`: IP addresses or host names, each with its limit.
    pub overrides: Vec<(String, usize)>,
    /// `max.connection.creation.rate`, in connections per second. `None`: no limit.
    pub rate: Option<u32>,
    /// The limits of single listeners, by name: `listener.name.NAME.max.connections`.
    listener_max: BTreeMap<String, usize>,
    /// `listener.name.NAME.max.connection.creation.rate`.
    listener_rate: BTreeMap<String, Option<u32>>,
}

impl ConnectionsConfig {
    pub(crate) fn of(settings: &Settings) -> ConnectionsConfig {
        let value = settings.value("max.connections.per.ip.overrides");
        let mut overrides = Vec::new();
        for entry in value.text().unwrap_or_default().split(',') {
            if let Some((host, limit)) = entry.trim().rsplit_once(':') {
                // a negative number allows no connections
                overrides.push((host.to_owned(), limit.trim().parse().unwrap_or(0)));
            }
        }

        let mut config = ConnectionsConfig {
            max: size(settings, "max.connections"),
            max_per_address: size(settings, "max.connections.per.ip"),
            overrides,
            rate: rate(i64::from(int(settings, "max.connection.creation.rate"))),
            listener_max: BTreeMap::new(),
            listener_rate: BTreeMap::new(),
        };

        for (name, text, _) in settings.of_listeners() {
            let Some((listener, key)) = limit_of_listener(name) else {
                continue;
            };

            let number = Value::parse(key, text)
                .ok()
                .and_then(|value| value.number())
                .unwrap_or(0);

            if key.name() == "max.connections" {
                let max = usize::try_from(number).unwrap_or(0);
                config.listener_max.insert(listener, max);
            } else {
                config.listener_rate.insert(listener, rate(number));
            }
        }

        config
    }

    /// The limits of listeners that this node does not have.
    pub(crate) fn unused(settings: &Settings, network: &Network) -> Vec<Unused> {
        let mut unused = Vec::new();
        for (name, _, origin) in settings.of_listeners() {
            if let Some((listener, _)) = limit_of_listener(name)
                && !network.listens_at(&listener)
            {
                unused.push(Unused {
                    name: name.to_owned(),
                    origin: origin.clone(),
                    reason: format!("`listeners` has no {listener}"),
                    loses_protection: false,
                });
            }
        }
        unused
    }

    /// The most connections of `listener`: its own limit, or `max.connections`.
    pub fn max_of(&self, listener: &str) -> usize {
        self.listener_max.get(listener).copied().unwrap_or(self.max)
    }

    /// The most new connections per second of `listener`.
    pub fn rate_of(&self, listener: &str) -> Option<u32> {
        self.listener_rate
            .get(listener)
            .copied()
            .unwrap_or(self.rate)
    }
}

/// The listener and the key, if the setting `name` limits the connections of a listener.
fn limit_of_listener(name: &str) -> Option<(String, &'static Key)> {
    let (listener, key) = keys::split_listener_key(name)?;
    key.name()
        .starts_with("max.")
        .then(|| (listener.to_ascii_uppercase(), key))
}

/// Kafka's default, the largest integer, means no limit.
fn rate(number: i64) -> Option<u32> {
    u32::try_from(number)
        .ok()
        .filter(|rate| *rate < i32::MAX as u32)
}
