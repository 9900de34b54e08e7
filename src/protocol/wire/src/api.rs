//! Methods of [`ApiKey`]. The table behind them is generated.

use std::fmt;
use std::ops::RangeInclusive;

use crate::ApiKey;

/// The kind of server for an API.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ApiListener {
    /// Brokers.
    Broker,
    /// Controllers.
    Controller,
}

/// A row of the API table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ApiFacts {
    pub(crate) name: &'static str,
    pub(crate) version_min: i16,
    pub(crate) version_max: i16,
    /// Whether `version_max` is unstable. An unstable version is only served if the configuration
    /// enables it.
    pub(crate) latest_is_unstable: bool,
    pub(crate) request_flexible_from: i16,
    pub(crate) response_flexible_from: i16,
    pub(crate) listeners: &'static [ApiListener],
}

impl ApiKey {
    /// The API key on the wire.
    pub const fn code(self) -> i16 {
        self as i16
    }

    /// Kafka's name of the API.
    pub const fn name(self) -> &'static str {
        self.facts().name
    }

    /// The stable versions, which a broker of Kafka 4.4 serves.
    pub const fn versions(self) -> RangeInclusive<i16> {
        let facts = self.facts();
        let newest = if facts.latest_is_unstable {
            facts.version_max - 1
        } else {
            facts.version_max
        };
        RangeInclusive::new(facts.version_min, newest)
    }

    /// All versions that can be encoded and decoded, including unstable ones.
    pub const fn versions_known(self) -> RangeInclusive<i16> {
        let facts = self.facts();
        RangeInclusive::new(facts.version_min, facts.version_max)
    }

    /// The versions that a broker reports to clients. For Produce they start at 0, although 0 to 2
    /// are rejected, because librdkafka derives the broker's features from them (KAFKA-18659).
    pub const fn advertised_versions(self) -> RangeInclusive<i16> {
        let versions = self.versions();
        match self {
            ApiKey::Produce => RangeInclusive::new(0, *versions.end()),
            _ => versions,
        }
    }

    /// The kinds of servers that serve this API.
    pub const fn listeners(self) -> &'static [ApiListener] {
        self.facts().listeners
    }

    /// Whether this kind of server serves the API.
    pub fn is_served_by(self, listener: ApiListener) -> bool {
        self.listeners().contains(&listener)
    }

    /// The header version of a request with this `version`, known or not.
    pub const fn request_header_version(self, version: i16) -> i16 {
        if version >= self.facts().request_flexible_from {
            2
        } else {
            1
        }
    }

    /// The header version of a response with this `version`, known or not.
    pub const fn response_header_version(self, version: i16) -> i16 {
        match self {
            // The reader of this response may not know its version yet (KIP-511).
            ApiKey::ApiVersions => 0,
            _ if version >= self.facts().response_flexible_from => 1,
            _ => 0,
        }
    }
}

impl fmt::Display for ApiKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
