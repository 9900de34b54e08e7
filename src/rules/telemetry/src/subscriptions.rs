//! Combines the subscriptions that match a client into the one that the client is told.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_batch::crc32c;
use milena_config::{ClientMetricsConfig, ClientProperty};
use milena_text::pattern::TooMuchWork;

use crate::client::Client;

/// The longest interval. A client without a subscription asks again after this time.
const INTERVAL_MAX: Duration = Duration::from_secs(5 * 60);
/// The prefix that stands for all metrics.
const ALL_METRICS: &str = "*";

/// The subscriptions of a cluster.
#[derive(Default, Debug)]
pub struct Subscriptions(pub Vec<ClientMetricsConfig>);

/// What one client is asked to push.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Subscription {
    /// A checksum of the other fields and the client's instance id. So it is the same on every
    /// broker and after a restart, and it changes when the client must ask again.
    pub id: i32,
    /// The prefixes of the metrics. Empty: nothing.
    pub metrics: BTreeSet<String>,
    /// The time between two pushes.
    pub interval: Duration,
}

impl Subscriptions {
    /// The metrics of all subscriptions that match `client`, at the shortest of their intervals.
    pub fn of_client(&self, client: &Client) -> Result<Subscription, TooMuchWork> {
        let mut metrics = BTreeSet::new();
        let mut interval = INTERVAL_MAX;
        for config in &self.0 {
            if matches(config, client)? {
                metrics.extend(config.metrics.iter().cloned());
                interval = interval.min(config.interval);
            }
        }

        // Java's clients understand `*` only if it is alone.
        if metrics.contains(ALL_METRICS) {
            metrics.retain(|prefix| prefix == ALL_METRICS);
        }

        let mut summary = format!("{} {}", client.instance_id, interval.as_millis());
        for prefix in &metrics {
            summary.push(',');
            summary.push_str(prefix);
        }

        Ok(Subscription {
            id: crc32c(summary.as_bytes()).cast_signed(),
            metrics,
            interval,
        })
    }
}

impl Subscription {
    /// Whether the client was asked for the metric `name`.
    pub(crate) fn includes(&self, name: &str) -> bool {
        let mut prefixes = self.metrics.iter();
        prefixes.any(|prefix| prefix == ALL_METRICS || name.starts_with(prefix.as_str()))
    }
}

/// A property that the client has not told matches no pattern.
fn matches(config: &ClientMetricsConfig, client: &Client) -> Result<bool, TooMuchWork> {
    for (property, pattern) in &config.patterns {
        let Some(value) = value_of(client, *property) else {
            return Ok(false);
        };
        if !pattern.matches(&value)? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn value_of(client: &Client, property: ClientProperty) -> Option<String> {
    match property {
        ClientProperty::InstanceId => Some(client.instance_id.to_string()),
        ClientProperty::ClientId => client.client_id.clone(),
        ClientProperty::SoftwareName => client.software_name.clone(),
        ClientProperty::SoftwareVersion => client.software_version.clone(),
        ClientProperty::SourceAddress => Some(client.host.clone()),
        ClientProperty::SourcePort => Some(client.port.to_string()),
    }
}
