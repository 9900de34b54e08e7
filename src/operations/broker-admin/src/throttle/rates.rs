//! The replication rates of all brokers, and whose they are.
//!
//! The request that sets our rates also sets a note, such as `milena.throttle.rate.1000`. A rate is
//! ours only while a note names its value, so one that a user changes becomes the user's. The value
//! is part of the key, because brokers hide the values of keys that they do not know.

use std::collections::BTreeSet;

use milena_client::{Client, ConfigChange, ConfigSetting, Configured};
use milena_healing_rules::placement::throttle::RATES;

use crate::error::Error;

const NOTE_PREFIX: &str = "milena.throttle.rate.";

/// What is set for all brokers.
pub(super) struct Rates {
    rates: Vec<ConfigSetting>,
    /// The values that notes name.
    noted: BTreeSet<String>,
}

/// A rate that is set for all brokers.
pub struct ClusterRate(ConfigSetting);

impl Rates {
    pub(super) async fn read(client: &Client) -> Result<Rates, Error> {
        let settings = client.settings(Configured::Brokers).await?;

        let mut rates = Vec::new();
        let mut noted = BTreeSet::new();
        for setting in settings {
            if RATES.contains(&setting.name.as_str()) {
                rates.push(setting);
            } else if let Some(value) = setting.name.strip_prefix(NOTE_PREFIX) {
                noted.insert(value.to_owned());
            }
        }
        Ok(Rates { rates, noted })
    }

    /// One of the rates, whoever has set it.
    pub(super) fn first(&self) -> Option<ClusterRate> {
        self.rates.first().cloned().map(ClusterRate)
    }

    /// One of the rates that a user has set.
    pub(super) fn of_user(&self) -> Option<ClusterRate> {
        self.users_rates().next().cloned().map(ClusterRate)
    }

    /// Whether there is a rate or a note of ours.
    pub(super) fn has_ours(&self) -> bool {
        !self.noted.is_empty()
    }

    /// Takes the rates for ours, although they have no note.
    pub(super) fn claim_all(&mut self) {
        let values = self.rates.iter().filter_map(|rate| rate.value.clone());
        self.noted.extend(values);
    }

    /// The changes that set `rate` where no user has set one.
    pub(super) fn to_set(&self, rate: u64) -> Vec<ConfigChange> {
        let mut keys = self.free_keys();
        keys.push(format!("{NOTE_PREFIX}{rate}"));

        let keys = keys.into_iter();
        keys.map(|key| ConfigChange::Set(key, rate.to_string()))
            .collect()
    }

    /// The changes that remove our rates and notes. `just_set` is a rate that the broker may not
    /// have known yet when it answered.
    pub(super) fn to_remove(&self, just_set: Option<u64>) -> Vec<ConfigChange> {
        let mut noted = self.noted.clone();
        noted.extend(just_set.map(|rate| rate.to_string()));

        let mut keys = self.free_keys();
        keys.extend(noted.iter().map(|value| format!("{NOTE_PREFIX}{value}")));
        keys.into_iter().map(ConfigChange::Unset).collect()
    }

    fn users_rates(&self) -> impl Iterator<Item = &ConfigSetting> {
        self.rates.iter().filter(|rate| {
            let value = rate.value.as_deref().unwrap_or_default();
            !self.noted.contains(value)
        })
    }

    /// The keys of the rates that no user has set.
    fn free_keys(&self) -> Vec<String> {
        let mut keys = Vec::from(RATES.map(str::to_owned));
        keys.retain(|key| self.users_rates().all(|rate| rate.name != *key));
        keys
    }
}

impl ClusterRate {
    /// Why no other rate can be set.
    pub fn conflict(&self) -> Error {
        Error::Refused(format!(
            "{self}, perhaps for another move: wait until that is complete, or remove the setting \
             with milena cluster alter --unset {}",
            self.0.name
        ))
    }
}

impl std::fmt::Display for ClusterRate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let value = self.0.value.as_deref().unwrap_or("set");
        write!(f, "{} is already {value}", self.0.name)
    }
}
