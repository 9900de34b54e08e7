//! The variables with which Kafka's images set the levels of Log4j. Pure.

use milena_metadata::{LogLevel, ROOT_LOGGER};

use super::levels::Levels;

/// Whose variables apply.
#[derive(Clone, Copy)]
pub enum Log4j {
    /// Those of a broker or controller.
    Node,
    /// Those of Kafka's command line tools.
    Tool,
}

/// Changes `levels` as `variables` ask, and returns a warning for each entry that cannot be read.
pub fn apply(whose: Log4j, variables: &[(String, String)], levels: &mut Levels) -> Vec<String> {
    let mut wanted = Vec::new();
    for (name, value) in variables {
        match (whose, name.as_str()) {
            _ if value.trim().is_empty() => {}
            (Log4j::Tool, "KAFKA_TOOLS_LOG4J_LOGLEVEL")
            | (Log4j::Node, "KAFKA_LOG4J_ROOT_LOGLEVEL") => {
                wanted.push((ROOT_LOGGER, value.as_str(), name));
            }
            (Log4j::Node, "KAFKA_LOG4J_LOGGERS") => {
                for entry in unquoted(value).split_terminator(',') {
                    let (logger, level) = entry.split_once('=').unwrap_or((entry, ""));
                    wanted.push((logger.trim(), level, name));
                }
            }
            _ => {}
        }
    }

    let mut warnings = Vec::new();
    for (logger, text, variable) in wanted {
        match level_named(unquoted(text)) {
            Some(level) => levels.set(logger, Some(level)),
            None => warnings.push(format!(
                "{variable}: `{text}` is not a level, so {logger} keeps its own"
            )),
        }
    }
    warnings
}

/// Compose leaves the quotes of `- NAME="value"` in the value.
fn unquoted(text: &str) -> &str {
    text.trim().trim_matches(['"', '\''])
}

fn level_named(name: &str) -> Option<LogLevel> {
    match name.to_ascii_uppercase().as_str() {
        "OFF" | "FATAL" => Some(LogLevel::Fatal),
        "ERROR" => Some(LogLevel::Error),
        "WARN" => Some(LogLevel::Warn),
        "INFO" => Some(LogLevel::Info),
        "DEBUG" => Some(LogLevel::Debug),
        "TRACE" | "ALL" => Some(LogLevel::Trace),
        _ => None,
    }
}
