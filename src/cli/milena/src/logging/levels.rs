//! The loggers and their levels. A logger is a `tracing` target, which is the path of a module, or
//! one of Kafka's names for some targets. Pure.

use std::collections::BTreeMap;

use milena_metadata::{LogLevel, ROOT_LOGGER};
use milena_rpc::REQUEST_LOG_TARGET;
use milena_security::acl::AUDIT_TARGET;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::{ParseError, Targets};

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
    ("kafka.controller", &["milena_controller"]),
    ("kafka.coordinator", COORDINATORS),
    ("kafka.log", &["milena_log"]),
    ("kafka.log.LogCleaner", CLEANER),
    ("kafka.network", &["milena_rpc"]),
    ("kafka.network.RequestChannel$", &[REQUEST_LOG_TARGET]),
    ("kafka.request.logger", &[REQUEST_LOG_TARGET]),
    ("kafka.server", &["milena_broker"]),
    ("kafka.server.ControllerServer", &["milena_controller"]),
    (
        "kafka.server.ReplicaManager",
        &["milena_broker::replication"],
    ),
    ("org.apache.kafka", &["milena"]),
    ("org.apache.kafka.controller", &["milena_controller"]),
    ("org.apache.kafka.coordinator", COORDINATORS),
    ("org.apache.kafka.raft", &["milena_metalog"]),
    ("org.apache.kafka.storage.internals.log.LogCleaner", CLEANER),
    ("state.change.logger", STATE_CHANGES),
];

const CLEANER: &[&str] = &["milena_broker::maintenance::cleaner", "milena_log::clean"];
const COORDINATORS: &[&str] = &["milena_coordinator", "milena_broker::coordinators"];
const STATE_CHANGES: &[&str] = &[
    "milena_broker::metadata_updates",
    "milena_broker::replication::isr_changes",
    "milena_broker::replication::leader",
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
}

impl Default for Levels {
    fn default() -> Levels {
        Levels {
            root: LogLevel::Warn,
            targets: BTreeMap::from(OWN_DEFAULTS.map(|(target, level)| (target.to_owned(), level))),
        }
    }
}

impl Levels {
    /// Reads a list such as `info,milena_log=debug,kafka.request.logger=debug`.
    pub fn parse(text: &str) -> Result<Levels, ParseError> {
        let mut levels = Levels::default();
        for entry in text.split(',').map(str::trim) {
            if entry.is_empty() {
                continue;
            }

            let selected: Targets = entry.parse()?;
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
    pub fn filter(&self) -> Targets {
        let mut filter = Targets::new().with_default(to_filter(self.root));
        for (target, level) in &self.targets {
            filter = filter.with_target(target, to_filter(*level));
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
    use tracing::Level;

    use super::*;

    #[test]
    fn a_logger_inherits_its_level_until_it_has_its_own() {
        let mut levels = Levels::parse("info, kafka.log=error").unwrap();
        assert_eq!(levels.all()["kafka.log.LogCleaner"], LogLevel::Info);
        assert_eq!(levels.of_target("milena_log::clean::swap"), LogLevel::Error);

        levels.set("kafka.log.LogCleaner", Some(LogLevel::Trace));
        let filter = levels.filter();
        assert_eq!(levels.all()["milena_log::clean"], LogLevel::Trace);
        assert!(filter.would_enable("milena_log::clean::swap", &Level::TRACE));
        assert!(!filter.would_enable("milena_log::commit", &Level::WARN));

        levels.set("kafka.log.LogCleaner", None);
        levels.set("root", Some(LogLevel::Fatal));
        assert_eq!(levels.all()["kafka.log.LogCleaner"], LogLevel::Fatal);
        assert!(!levels.filter().would_enable("milena_node", &Level::ERROR));
    }

    #[test]
    fn the_audit_log_and_the_request_log_change_only_by_name() {
        let mut levels = Levels::parse("off,milena=off,milena_rpc=trace").unwrap();
        assert!(levels.filter().would_enable(AUDIT_TARGET, &Level::INFO));
        assert_eq!(levels.all()["kafka.request.logger"], LogLevel::Warn);

        levels.set("kafka.authorizer.logger", Some(LogLevel::Warn));
        assert!(!levels.filter().would_enable(AUDIT_TARGET, &Level::INFO));
        levels.set("kafka.authorizer.logger", None);
        assert!(levels.filter().would_enable(AUDIT_TARGET, &Level::INFO));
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
