//! The parameters of MySQL's driver, Connector/J. Pure.
//!
//! MariaDB's driver also takes `jdbc:mysql:` URLs, so its parameters are judged too. Those that are
//! named neither here nor in `mysql_url` tune buffers, caches, logs, timeouts and failover, or calls
//! that the connectors never make.

use std::collections::BTreeMap;

use milena_connect_api::{Config, Problem};
use milena_connect_changes::tables::keys::Flavor;
use milena_connect_changes::tables::parameters::{self, Role, Support};
use milena_connect_changes::tables::zones::is_utc;
use milena_connect_mysql::connection::TLS_PARAMETERS;
use milena_text::date::iso::{format_offset, parse_offset};
use milena_zone::Zone;

const ZONE: [&str; 2] = ["connectionTimeZone", "serverTimezone"];
const FORCES_ZONE: &str = "forceConnectionTimeZoneToSession";

/// These choose another database, or another way to the server.
const ROUTES: &[&str] = &[
    "dbname",
    "database",
    "dnsSrv",
    "socksProxyHost",
    "localSocket",
    "pipe",
];
/// These run statements or Java classes, or convert values.
const CONVERSIONS: &[&str] = &[
    "initSql",
    "queryInterceptors",
    "statementInterceptors",
    "connectionLifecycleInterceptors",
    "customCharsetMapping",
    "clobCharacterEncoding",
    "timezone",
];
/// These ask for protection.
const PROTECTIONS: &[&str] = &[
    "tlsCiphersuites",
    "enabledSSLCipherSuites",
    "fipsCompliantJsse",
    "serverRSAPublicKeyFile",
    "disabledAuthenticationPlugins",
    "restrictedAuth",
    "credentialType",
    "serverSslCert",
    "trustStore",
    "keyStore",
];
const TLS_VERSIONS: &[&str] = &[
    "tlsVersions",
    "enabledTLSProtocols",
    "enabledSslProtocolSuites",
];
/// These change the types or values that the source reads.
const READ_CONVERSIONS: &[&str] = &[
    "blobsAreStrings",
    "functionsNeverReturnBlobs",
    "padCharsWithSpace",
    "transformedBitIsBoolean",
];

pub fn support(role: Role, name: &str, value: &str) -> Support {
    let is = |other: &str| other.eq_ignore_ascii_case(name);
    let is_in = |names: &[&str]| names.iter().any(|other| is(other));
    let value = value.to_lowercase();
    let is_off = ["false", "no", "disabled"].contains(&value.as_str());

    let is_refused_in_role = match role {
        Role::Source => {
            (is_in(READ_CONVERSIONS) && !is_off)
                || (is("yearIsDateType") && is_off)
                || (is("zeroDateTimeBehavior") && value == "round")
                || (is("maxRows") && !["-1", "0"].contains(&value.as_str()))
                || (is_in(&["databaseTerm", "useCatalogTerm"]) && value == "schema")
        }
        Role::Sink(Flavor::Debezium) if is("preserveInstants") => is_off,
        Role::Sink(_) => {
            is_in(&["sendFractionalSeconds", "sendFractionalSecondsForTime"]) && is_off
        }
    };
    let is_refused = is_refused_in_role
        || ([ROUTES, CONVERSIONS, PROTECTIONS].into_iter().any(is_in) && !is_off)
        || (is_in(TLS_VERSIONS) && !value.contains("tlsv1.2"))
        || (is("fallbackToSystemTrustStore") && is_off);
    if is_refused {
        return Support::Refused;
    }

    let of_role = match role {
        Role::Source => "zeroDateTimeBehavior",
        Role::Sink(_) => "jdbcCompliantTruncation",
    };
    if is_in(&["user", "password", FORCES_ZONE, of_role]) || is_in(&ZONE) || is_in(&TLS_PARAMETERS)
    {
        Support::Works
    } else {
        Support::Harmless
    }
}

/// The names are in lower case here. A misspelt `sslmode` must not leave a connection open.
pub struct Parameters(BTreeMap<String, String>);

/// The value of `connectionTimeZone`.
pub enum ConnectionZone {
    /// The zone of Java's process, which a worker does not have.
    Local,
    Server,
    Named(Zone),
}

impl Parameters {
    /// As with the driver, the keys under `connection.` win over the URL.
    pub fn of(config: &Config) -> Parameters {
        let mut values = BTreeMap::new();
        for (name, value) in parameters::of_url(config.get("connection.url").unwrap_or("")) {
            values.insert(name.to_lowercase(), value);
        }
        for (name, value) in config.under("connection.").0 {
            if !value.is_empty() {
                values.insert(name.to_lowercase(), value);
            }
        }
        Parameters(values)
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(&name.to_lowercase()).map(String::as_str)
    }

    /// Whether the parameter has one of `values`, in any case.
    pub fn has(&self, name: &str, values: &[&str]) -> bool {
        let given = self.get(name).unwrap_or("").trim();
        values.iter().any(|value| value.eq_ignore_ascii_case(given))
    }

    pub fn zone(&self) -> Result<ConnectionZone, Problem> {
        match ZONE.iter().find_map(|name| self.get(name)) {
            None | Some("" | "LOCAL") => Ok(ConnectionZone::Local),
            Some("SERVER") => Ok(ConnectionZone::Server),
            // A plus that was not encoded has become a space.
            Some(id) => Zone::parse(&id.replace(' ', "+"))
                .map(ConnectionZone::Named)
                .ok_or_else(|| problem("connectionTimeZone or serverTimezone is no time zone")),
        }
    }

    /// The literal for the session's `time_zone`, if the parameters force one. `database_zone` is
    /// the value of `db.timezone`.
    pub fn forced_zone(&self, database_zone: &Zone) -> Result<Option<String>, Problem> {
        if !self.has(FORCES_ZONE, &["true", "yes"]) {
            return Ok(None);
        }

        let zone = match self.zone()? {
            ConnectionZone::Named(zone) => zone,
            ConnectionZone::Server => return Ok(None),
            ConnectionZone::Local if is_utc(database_zone) => Zone::utc(),
            ConnectionZone::Local => {
                return Err(problem(
                    "forceConnectionTimeZoneToSession may mean UTC or db.timezone here; name the \
                     zone in connectionTimeZone",
                ));
            }
        };

        // The server knows names only if its tables of time zones are loaded.
        let offset = parse_offset(zone.id().trim_start_matches(char::is_alphabetic));
        let name = match offset {
            _ if is_utc(&zone) => "+00:00".to_owned(),
            Some(offset) => format_offset(offset),
            None => zone.id().to_owned(),
        };
        Ok(Some(format!("'{name}'")))
    }
}

fn problem(reason: &str) -> Problem {
    Problem::invalid("connection.url", "[hidden]", reason)
}
