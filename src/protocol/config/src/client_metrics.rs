//! A subscription to client metrics (KIP-714): which clients push which metrics, and how often.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use milena_text::pattern::Pattern;

use crate::Value;
use crate::keys::client_metrics_key;

/// The values of `interval.ms` that Kafka accepts.
const INTERVALS_MS: RangeInclusive<i64> = 100..=3_600_000;

/// One resource of the type `CLIENT_METRICS`.
#[derive(Clone, Debug)]
pub struct ClientMetricsConfig {
    /// `metrics`: prefixes of metric names, or `*`.
    pub metrics: Vec<String>,
    /// `interval.ms`.
    pub interval: Duration,
    /// `match`: a client is meant if each of these properties matches its pattern as a whole.
    pub patterns: BTreeMap<ClientProperty, Pattern>,
}

/// What `match` can ask of a client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ClientProperty {
    /// `client_instance_id`.
    InstanceId,
    /// `client_id`.
    ClientId,
    /// `client_software_name`.
    SoftwareName,
    /// `client_software_version`.
    SoftwareVersion,
    /// `client_source_address`.
    SourceAddress,
    /// `client_source_port`.
    SourcePort,
}

/// Why a subscription is refused, with Kafka's message.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvalidSubscription {
    /// Kafka answers `INVALID_REQUEST`.
    #[error("{0}")]
    Request(String),
    /// Kafka answers `INVALID_CONFIG`.
    #[error("{0}")]
    Config(String),
}

impl ClientMetricsConfig {
    /// Reads the keys that are set for a subscription.
    pub fn parse(
        own: &BTreeMap<String, String>,
    ) -> Result<ClientMetricsConfig, InvalidSubscription> {
        if let Some(name) = own.keys().find(|name| client_metrics_key(name).is_none()) {
            let message = format!("Unknown client metrics configuration: {name}");
            return Err(InvalidSubscription::Request(message));
        }

        let metrics = value(own, "metrics")?;
        let interval = value(own, "interval.ms")?;
        let entries = value(own, "match")?;

        let interval_ms = interval.number().expect("the key has an integer type");
        if !INTERVALS_MS.contains(&interval_ms) {
            return Err(InvalidSubscription::Request(format!(
                "Invalid value {interval_ms} for interval.ms, interval must be between 100 and \
                 3600000 (1 hour)"
            )));
        }

        let mut patterns = BTreeMap::new();
        for entry in entries.list() {
            let (property, pattern) = parse_match(entry).ok_or_else(|| {
                InvalidSubscription::Config(format!("Illegal client matching pattern: {entry}"))
            })?;
            patterns.insert(property, pattern);
        }

        Ok(ClientMetricsConfig {
            metrics: metrics.list().to_vec(),
            interval: Duration::from_millis(interval_ms.unsigned_abs()),
            patterns,
        })
    }
}

/// The value that is set for the key `name`, or its default.
fn value(own: &BTreeMap<String, String>, name: &str) -> Result<Value, InvalidSubscription> {
    let key = client_metrics_key(name).expect("the table has this key");
    let text = own.get(name).map(String::as_str).or(key.default().text());
    Value::parse(key, text.unwrap_or_default())
        .map_err(|error| InvalidSubscription::Config(error.to_string()))
}

/// Reads `PROPERTY=REGEX`.
fn parse_match(entry: &str) -> Option<(ClientProperty, Pattern)> {
    let (name, source) = entry.split_once('=')?;
    let property = match name.trim() {
        "client_instance_id" => ClientProperty::InstanceId,
        "client_id" => ClientProperty::ClientId,
        "client_software_name" => ClientProperty::SoftwareName,
        "client_software_version" => ClientProperty::SoftwareVersion,
        "client_source_address" => ClientProperty::SourceAddress,
        "client_source_port" => ClientProperty::SourcePort,
        _ => return None,
    };

    let pattern = Pattern::new(source.trim()).ok()?;
    Some((property, pattern))
}
