//! The limits for the metrics that clients push (KIP-714).

use crate::Settings;
use crate::settings::size;

/// The limits of client telemetry on one broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TelemetryConfig {
    /// `telemetry.max.bytes`.
    pub max_bytes: usize,
    /// `milena.telemetry.max.series`.
    pub max_series: usize,
}

impl TelemetryConfig {
    pub(crate) fn new(settings: &Settings) -> TelemetryConfig {
        TelemetryConfig {
            max_bytes: size(settings, "telemetry.max.bytes"),
            max_series: size(settings, "milena.telemetry.max.series"),
        }
    }
}
