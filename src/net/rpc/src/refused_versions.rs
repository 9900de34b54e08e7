//! Requests whose version is not supported. Their clients see only a closed connection, so the node
//! must tell its operator who they are.

use std::collections::VecDeque;
use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use milena_metrics::{Metric, Report};
use milena_types::Timestamp;
use milena_wire::ApiKey;

/// A longer client id is cut.
const CLIENT_ID_CHARS_MAX: usize = 128;
/// The most refusals that a listener remembers.
const REMEMBERED_MAX: usize = 32;

const LAST_REFUSAL: Metric = Metric::gauge(
    "milena_refused_version_timestamp_seconds",
    "When a client last sent a request in a version that is not supported, in seconds since 1970.",
);

/// A client, and what it has sent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RefusedVersion {
    /// From [`short_client_id`].
    pub(crate) client_id: String,
    pub(crate) key: ApiKey,
    pub(crate) version: i16,
    pub(crate) supported: RangeInclusive<i16>,
}

/// The part of a client id that is logged and remembered.
pub(crate) fn short_client_id(client_id: Option<&str>) -> String {
    let characters = client_id.unwrap_or_default().chars();
    characters.take(CLIENT_ID_CHARS_MAX).collect()
}

impl RefusedVersion {
    fn is_too_old(&self) -> bool {
        self.version < *self.supported.start()
    }
}

impl fmt::Display for RefusedVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let advice = if self.is_too_old() {
            "upgrade the client's Kafka library to one that supports Kafka 4"
        } else {
            "upgrade Milena, or set the client to an older version of Kafka"
        };

        write!(
            f,
            "client {:?} sent {} version {}, but only versions {} to {} are supported: {advice}",
            self.client_id,
            self.key.name(),
            self.version,
            self.supported.start(),
            self.supported.end()
        )
    }
}

/// The latest distinct refusals of a listener, the newest first.
#[derive(Clone, Default)]
pub(crate) struct RefusedVersions(VecDeque<(RefusedVersion, IpAddr, Timestamp)>);

impl RefusedVersions {
    pub(crate) fn remember(&mut self, refused: RefusedVersion, host: IpAddr, now: Timestamp) {
        self.0
            .retain(|(earlier, earlier_host, _)| *earlier != refused || *earlier_host != host);
        self.0.truncate(REMEMBERED_MAX - 1);
        self.0.push_front((refused, host, now));
    }

    pub(crate) fn report_metrics(&self, listener: &str, report: &mut Report) {
        for (refused, host, time) in &self.0 {
            let reason = if refused.is_too_old() {
                "too_old"
            } else {
                "too_new"
            };
            let host = host.to_string();
            let version = refused.version.to_string();
            let labels = [
                ("listener", listener),
                ("client_id", &refused.client_id),
                ("host", &host),
                ("request", refused.key.name()),
                ("version", &version),
                ("reason", reason),
            ];
            report.add(&LAST_REFUSAL, &labels, time.get() / 1000);
        }
    }
}
