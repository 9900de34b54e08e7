//! The settings of replication: how followers fetch, and when a leader removes them from the ISR.

use std::time::Duration;

use crate::settings::long;
use crate::{ConfigError, Settings};

/// The `replica.*` keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplicationConfig {
    /// `replica.lag.time.max.ms`: a follower that has not been caught up for this long is removed
    /// from the ISR.
    pub lag_time_max: Duration,
    /// `replica.fetch.wait.max.ms`: the longest time that a leader holds a fetch without new
    /// records.
    pub fetch_wait_max: Duration,
    /// `replica.fetch.min.bytes`: the number of bytes that a leader waits for.
    pub fetch_min_bytes: i32,
    /// `replica.fetch.max.bytes`: the most bytes of one partition in a response.
    pub fetch_max_bytes: i32,
    /// `replica.fetch.response.max.bytes`: the most bytes in a response.
    pub fetch_response_max_bytes: i32,
    /// `replica.fetch.backoff.ms`: the pause of a partition after an error.
    pub fetch_backoff: Duration,
    /// `replica.socket.timeout.ms`: how long a follower waits for a response.
    pub socket_timeout: Duration,
    /// `milena.replica.sick.time.ms`: how long a symptom must last. `None` if none is reported.
    pub sick_time: Option<Duration>,
}

/// In a shorter time, the controller would not hear whether other brokers have the same symptom.
const SICK_TIME_MIN: Duration = Duration::from_secs(2);

impl ReplicationConfig {
    pub(crate) fn new(settings: &Settings) -> Result<ReplicationConfig, ConfigError> {
        let bytes = |key: &str| {
            i32::try_from(long(settings, key))
                .unwrap_or(i32::MAX)
                .max(0)
        };
        let span =
            |key: &str| Duration::from_millis(u64::try_from(long(settings, key)).unwrap_or(0));

        let lag_time_max = span("replica.lag.time.max.ms");
        if lag_time_max.is_zero() {
            return Err(settings.refuse("replica.lag.time.max.ms", "Value must be at least 1"));
        }

        let sick_ms = u64::try_from(long(settings, "milena.replica.sick.time.ms")).ok();
        Ok(ReplicationConfig {
            lag_time_max,
            fetch_wait_max: span("replica.fetch.wait.max.ms"),
            fetch_min_bytes: bytes("replica.fetch.min.bytes"),
            fetch_max_bytes: bytes("replica.fetch.max.bytes"),
            fetch_response_max_bytes: bytes("replica.fetch.response.max.bytes"),
            fetch_backoff: span("replica.fetch.backoff.ms"),
            socket_timeout: span("replica.socket.timeout.ms"),
            sick_time: sick_ms.map(|ms| Duration::from_millis(ms).max(SICK_TIME_MIN)),
        })
    }
}
