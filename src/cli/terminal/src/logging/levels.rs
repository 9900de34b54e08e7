//! The loggers and their levels. A logger is a `tracing` target, which is the path of a module, or
//! one of Kafka's names for some targets. Pure.

use std::collections::BTreeMap;

use milena_metadata::{LogLevel, ROOT_LOGGER};
use milena_rpc::REQUEST_LOG_TARGET;
use milena_security::acl::AUDIT_TARGET;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::{Directive, EnvFilter, ParseError, Targets};

/// The targets that inherit no level. So a quieter log keeps the audit lines, and a more detailed
/// one does not get a line for each request.
const OWN_DEFAULTS: [(&str, LogLevel); 2] = [
    (AUDIT_TARGET, LogLevel::Info),
    (REQUEST_LOG_TARGET, LogLevel::Warn),
];

/// Kafka's loggers, with the targets that log the same things. A logger shows the level of its
/// first target.
const KAFKA_LOGGERS: &[(&str, &[&str])] = &[
    ("kafka", &["milena"]),
    ("kafka.authorizer.logger", &[AUDIT_TARGET]),
    ("kafka.cluster.Partition", &["milena_broker::partition"]),
    (
        "kafka.cluster.Replica",
        &["milena_broker::partition::leader"],
    ),
    ("kafka.controller", &["milena_controller"]),
    ("kafka.coordinator", COORDINATORS),
    ("kafka.coordinator.group", GROUPS),
    ("kafka.coordinator.transaction", TRANSACTIONS),
    ("kafka.log", &["milena_log"]),
    ("kafka.log.LogCleaner", CLEANER),
    ("kafka.network", &["milena_rpc"]),
    ("kafka.network.Processor", &["milena_rpc::server"]),
    ("kafka.network.RequestChannel$", &[REQUEST_LOG_TARGET]),
    ("kafka.network.SocketServer", &["milena_rpc::server"]),
    ("kafka.request.logger", &[REQUEST_LOG_TARGET]),
    ("kafka.server", &["milena_broker"]),
    ("kafka.server.ControllerServer", &["milena_controller"]),
    ("kafka.server.KafkaApis", &["milena_broker::handler"]),
    (
        "kafka.server.KafkaRequestHandler",
        &["milena_broker::handler"],
    ),
    ("kafka.server.ReplicaFetcherThread", FETCHERS),
    (
        "kafka.server.ReplicaManager",
        &["milena_broker::replication", "milena_broker::partition"],
    ),
    ("org.apache.kafka", &["milena"]),
    ("org.apache.kafka.controller", &["milena_controller"]),
    ("org.apache.kafka.coordinator", COORDINATORS),
    ("org.apache.kafka.coordinator.group", GROUPS),
    ("org.apache.kafka.raft", &["milena_metalog"]),
    ("org.apache.kafka.server.quota.ClientQuotaManager", QUOTAS),
    (
        "org.apache.kafka.server.quota.ClientQuotaManager$ThrottledChannelReaper",
        QUOTAS,
    ),
    ("org.apache.kafka.storage.internals.log.LogCleaner", CLEANER),
    ("state.change.logger", STATE_CHANGES),
];

const CLEANER: &[&str] = &["milena_broker::maintenance::cleaner", "milena_log::clean"];
const COORDINATORS: &[&str] = &["milena_coordinator", "milena_broker::coordinators"];
const FETCHERS: &[&str] = &[
    "milena_broker::replication::fetcher",
    "milena_broker::partition::follower",
    "milena_broker::partition::truncation",
];
const GROUPS: &[&str] = &["milena_broker::coordinators::group_rules"];
const QUOTAS: &[&str] = &["milena_broker::quotas"];
const TRANSACTIONS: &[&str] = &[
    "milena_broker::coordinators::transaction_rules",
    "milena_broker::coordinators::transaction_requests",
    "milena_broker::coordinators::marker_sender",
    "milena_broker::coordinators::marker_writer",
];
const STATE_CHANGES: &[&str] = &[
    "milena_broker::metadata_updates",
    "milena_broker::replication::isr_changes",
    "milena_broker::partition::leader",
];

/// The targets of a node that Kafka has no name for.
const OTHER_TARGETS: [&str; 6] = [
    "milena_broker::maintenance",
    "milena_broker::placement",
    "milena_http",
    "milena_node",
    "milena_oauth",
    "milena_tls",
];

/// The levels that are set. A target has the level of its longest prefix here, or that of the root.
#[derive(Clone, Debug)]
pub struct Levels {
    root: LogLevel,
    targets: BTreeMap<String, LogLevel>,
    /// The entries of `RUST_LOG` that name a span or a field. They belong to no logger.
    conditions: Vec<Directive>,
}

impl Default for Levels {
    fn default() -> Levels {
        Levels {
            root: LogLevel::Warn,
            targets: BTreeMap::from(OWN_DEFAULTS.map(|(target, level)| (target.to_owned(), level))),
            conditions: Vec::new(),
        }
    }
}

impl Levels {
    /// Reads a list such as `info,kafka.request.logger=debug,milena_log[{directory}]=debug`.
    pub fn parse(text: &str) -> Result<Levels, ParseError> {
        let mut levels = Levels::default();
        for entry in text.split(',').map(str::trim) {
            if entry.is_empty() {
                continue;
            }

            let directive: Directive = entry.parse()?;
            if entry.contains('[') {
                levels.conditions.push(directive);
                continue;
            }

            // A directive does not show its parts.
            let selected: Targets = directive.to_string().parse()?;
            if let Some(filter) = selected.default_level() {
                levels.root = from_filter(filter);
            }
            for (logger, filter) in &selected {
                levels.set(logger, Some(from_filter(filter)));
            }
        }

        Ok(levels)
    }

    /// Sets the level of `logger`. With `None` it inherits its level again.
    pub fn set(&mut self, logger: &str, level: Option<LogLevel>) {
        if logger == ROOT_LOGGER {
            self.root = level.unwrap_or(self.root);
            return;
        }

        let itself = [logger];
        let of_kafka = KAFKA_LOGGERS.iter().find(|(name, _)| *name == logger);
        let targets = of_kafka.map_or(&itself[..], |(_, targets)| *targets);
        for target in targets {
            let own_default = OWN_DEFAULTS.iter().find(|(name, _)| name == target);
            match level.or(own_default.map(|(_, level)| *level)) {
                Some(level) => self.targets.insert((*target).to_owned(), level),
                None => self.targets.remove(*target),
            };
        }
    }

    /// The level in effect for `target`.
    pub fn of_target(&self, target: &str) -> LogLevel {
        // The prefixes of a text sort by their length.
        let mut longest_first = self.targets.iter().rev();
        let found = longest_first.find(|(prefix, _)| target.starts_with(prefix.as_str()));
        found.map_or(self.root, |(_, level)| *level)
    }

    /// Every logger, with the level in effect for it.
    pub fn all(&self) -> BTreeMap<String, LogLevel> {
        let mut all = self.targets.clone();
        all.insert(ROOT_LOGGER.to_owned(), self.root);

        for (logger, targets) in KAFKA_LOGGERS {
            all.insert((*logger).to_owned(), self.of_target(targets[0]));
            for target in *targets {
                all.insert((*target).to_owned(), self.of_target(target));
            }
        }
        for target in OTHER_TARGETS {
            all.insert(target.to_owned(), self.of_target(target));
        }
        all
    }

    /// The same levels as a filter for `tracing`.
    pub fn filter(&self) -> EnvFilter {
        let mut entries = vec![to_filter(self.root).to_string()];
        for (target, level) in &self.targets {
            entries.push(format!("{target}={}", to_filter(*level)));
        }

        let mut filter = EnvFilter::new(entries.join(","));
        for condition in &self.conditions {
            filter = filter.add_directive(condition.clone());
        }
        filter
    }
}

fn to_filter(level: LogLevel) -> LevelFilter {
    match level {
        LogLevel::Fatal => LevelFilter::OFF,
        LogLevel::Error => LevelFilter::ERROR,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Trace => LevelFilter::TRACE,
    }
}

/// Kafka's name for a level of `tracing`.
pub fn from_filter(filter: LevelFilter) -> LogLevel {
    match filter {
        LevelFilter::OFF => LogLevel::Fatal,
        LevelFilter::ERROR => LogLevel::Error,
        LevelFilter::WARN => LogLevel::Warn,
        LevelFilter::INFO => LogLevel::Info,
        LevelFilter::DEBUG => LogLevel::Debug,
        _ => LogLevel::Trace,
    }
}

#[cfg(test)]
mod tests {
    use tracing::{Level, event_enabled};
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    /// Runs `check` under the filter of `levels`.
    fn under(levels: &Levels, check: impl FnOnce()) {
        let subscriber = tracing_subscriber::registry().with(levels.filter());
        tracing::subscriber::with_default(subscriber, check);
    }

    #[test]
    fn a_logger_inherits_its_level_until_it_has_its_own() {
        let mut levels = Levels::parse("info, kafka.log=error").unwrap();
        assert_eq!(levels.all()["kafka.log.LogCleaner"], LogLevel::Info);
        assert_eq!(levels.of_target("milena_log::clean::swap"), LogLevel::Error);

        levels.set("kafka.log.LogCleaner", Some(LogLevel::Trace));
        assert_eq!(levels.all()["milena_log::clean"], LogLevel::Trace);
        under(&levels, || {
            assert!(event_enabled!(target: "milena_log::clean::swap", Level::TRACE));
            assert!(!event_enabled!(target: "milena_log::commit", Level::WARN));
        });

        levels.set("kafka.log.LogCleaner", None);
        levels.set("root", Some(LogLevel::Fatal));
        assert_eq!(levels.all()["kafka.log.LogCleaner"], LogLevel::Fatal);
        under(&levels, || {
            assert!(!event_enabled!(target: "milena_node", Level::ERROR));
        });
    }

    #[test]
    fn the_audit_log_and_the_request_log_change_only_by_name() {
        let is_audited = || event_enabled!(target: AUDIT_TARGET, Level::INFO);

        let mut levels = Levels::parse("off,milena=off,milena_rpc=trace").unwrap();
        under(&levels, || assert!(is_audited()));
        assert_eq!(levels.all()["kafka.request.logger"], LogLevel::Warn);

        levels.set("kafka.authorizer.logger", Some(LogLevel::Warn));
        under(&levels, || assert!(!is_audited()));
        levels.set("kafka.authorizer.logger", None);
        under(&levels, || assert!(is_audited()));
    }

    #[test]
    fn fields_and_spans_select_events_also_after_a_change() {
        let text = "info,milena_log[{directory}]=debug,[request{id=7}]=trace";
        let mut levels = Levels::parse(text).unwrap();
        assert_eq!(levels.all()["root"], LogLevel::Info);
        assert!(levels.all().keys().all(|logger| !logger.contains('[')));

        levels.set("root", Some(LogLevel::Error));
        under(&levels, || {
            assert!(event_enabled!(target: "milena_log", Level::DEBUG, directory));
            assert!(!event_enabled!(target: "milena_log", Level::DEBUG, offset));

            for id in [7, 8] {
                let _entered = tracing::info_span!("request", id).entered();
                assert_eq!(event_enabled!(target: "library", Level::TRACE), id == 7);
            }
        });
    }

    /// A module that moves must not leave a logger that controls nothing.
    #[test]
    fn every_listed_target_is_a_module() {
        let sources = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for target in Levels::default().all().keys() {
            let Some(path) = target.strip_prefix("milena_") else {
                continue;
            };

            let (package, module) = path.split_once("::").unwrap_or((path, "lib"));
            let exists = ["server", "storage", "net"].iter().any(|layer| {
                let path =
                    sources.join(format!("{layer}/{package}/src/{module}").replace("::", "/"));
                path.is_dir() || path.with_extension("rs").is_file()
            });
            assert!(exists || target == REQUEST_LOG_TARGET, "{target}");
        }
    }
}
