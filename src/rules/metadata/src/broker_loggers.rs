//! The resource `BROKER_LOGGER` (KIP-412): the log levels of one node. The node answers these
//! requests itself. Nothing is written to the metadata log, so a restart ends every change.

use std::collections::BTreeMap;
use std::fmt;

use milena_config::ConfigSource;
use milena_security::acl::{self, Access};
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::describe_configs_request::DescribeConfigsResource;
use milena_wire::messages::describe_configs_response::DescribeConfigsResourceResult;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use milena_wire::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;

use crate::api_error::ApiError;
use crate::decide::configs::alter_configs::{Operation, answer, check_form, invalid_request};
use crate::image::ConfigResource;
use crate::permissions::check_config;

/// The logger whose level all others inherit.
pub const ROOT_LOGGER: &str = "root";

/// The loggers of a process. The program that starts a node implements this.
pub trait Loggers: Send + Sync + fmt::Debug {
    /// Every logger, with the level that is in effect for it.
    fn levels(&self) -> BTreeMap<String, LogLevel>;

    /// Sets the level of one of these loggers. With `None` it inherits its level again.
    fn set_level(&self, logger: &str, level: Option<LogLevel>);
}

/// For a program whose log cannot be changed.
#[derive(Debug)]
pub struct NoLoggers;

impl Loggers for NoLoggers {
    fn levels(&self) -> BTreeMap<String, LogLevel> {
        BTreeMap::new()
    }

    fn set_level(&self, _logger: &str, _level: Option<LogLevel>) {}
}

/// Kafka's log levels. Each includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LogLevel {
    /// Only the reason why the process ends.
    Fatal,
    /// Failures.
    Error,
    /// What may need an operator.
    Warn,
    /// Changes of state.
    Info,
    /// Single connections and requests.
    Debug,
    /// Everything.
    Trace,
}

impl LogLevel {
    const ALL: [LogLevel; 6] = [
        LogLevel::Fatal,
        LogLevel::Error,
        LogLevel::Warn,
        LogLevel::Info,
        LogLevel::Debug,
        LogLevel::Trace,
    ];

    /// Kafka's name of the level.
    pub const fn name(self) -> &'static str {
        match self {
            LogLevel::Fatal => "FATAL",
            LogLevel::Error => "ERROR",
            LogLevel::Warn => "WARN",
            LogLevel::Info => "INFO",
            LogLevel::Debug => "DEBUG",
            LogLevel::Trace => "TRACE",
        }
    }
}

/// Removes the resources of loggers from `request`, applies their changes, and returns their
/// results. What remains in the request is for the active controller.
pub fn alter_loggers(
    loggers: &dyn Loggers,
    node: NodeId,
    access: &Access,
    request: &mut IncrementalAlterConfigsRequest,
) -> Vec<AlterConfigsResourceResponse> {
    let resources: Vec<AlterConfigsResource> = request
        .resources
        .extract_if(.., |resource| {
            resource.resource_type == ConfigResource::BROKER_LOGGER
        })
        .collect();

    let mut occurrences = BTreeMap::new();
    for resource in &resources {
        *occurrences.entry(&resource.resource_name).or_insert(0) += 1;
    }

    let mut responses = Vec::new();
    for resource in &resources {
        let altered = if occurrences[&resource.resource_name] > 1 {
            Err(invalid_request("Each resource must appear at most once."))
        } else {
            alter(loggers, node, access, resource, request.validate_only)
        };
        responses.push(answer(resource, altered.as_ref().err()));
    }
    responses
}

/// The levels of the loggers that `resource` asks for. The error is Kafka's message for
/// `INVALID_REQUEST`.
pub(crate) fn describe_loggers(
    loggers: &dyn Loggers,
    node: NodeId,
    resource: &DescribeConfigsResource,
) -> Result<Vec<DescribeConfigsResourceResult>, String> {
    let name = resource.resource_name.as_str();
    if name.is_empty() {
        return Err("Broker id must not be empty".to_owned());
    }
    let Ok(id) = name.parse::<i32>() else {
        return Err(format!("Broker id must be an integer, but it is: {name}"));
    };
    if id != node.get() {
        return Err(format!(
            "Unexpected broker id, expected {node} but received {name}"
        ));
    }

    let wanted = resource.configuration_keys.as_deref().unwrap_or_default();
    let mut entries = Vec::new();
    for (logger, level) in loggers.levels() {
        if wanted.is_empty() || wanted.iter().any(|key| key.as_str() == logger) {
            entries.push(DescribeConfigsResourceResult {
                name: Str::from(logger),
                value: Some(Str::from(level.name())),
                config_source: ConfigSource::DynamicBrokerLogger as i8,
                documentation: None,
                ..Default::default()
            });
        }
    }
    Ok(entries)
}

/// Makes all changes of `resource`, or none.
fn alter(
    loggers: &dyn Loggers,
    node: NodeId,
    access: &Access,
    resource: &AlterConfigsResource,
    validate_only: bool,
) -> Result<(), ApiError> {
    let name = resource.resource_name.as_str();
    check_form(resource)?;
    check_config(
        access,
        acl::Operation::AlterConfigs,
        resource.resource_type,
        name,
    )?;
    check_node(node, name)?;

    let known = loggers.levels();
    let mut changes = Vec::new();
    for config in &resource.configs {
        changes.push((config.name.as_str(), new_level(&known, config)?));
    }

    if !validate_only {
        for (logger, level) in changes {
            loggers.set_level(logger, level);
        }
    }
    Ok(())
}

fn check_node(node: NodeId, name: &str) -> Result<(), ApiError> {
    match name.parse::<i32>() {
        Ok(id) if id == node.get() => Ok(()),
        Ok(id) => Err(invalid_request(format!(
            "Unexpected node id. Expected {node}, but received {id}"
        ))),
        Err(_) => Err(invalid_request(format!(
            "Node id must be an integer, but it is: {name}"
        ))),
    }
}

/// The level of a logger after the change; `None` if it is to inherit one.
fn new_level(
    known: &BTreeMap<String, LogLevel>,
    config: &AlterableConfig,
) -> Result<Option<LogLevel>, ApiError> {
    let logger = config.name.as_str();
    let operation = Operation::of(config.config_operation)?;
    if matches!(operation, Operation::Append | Operation::Subtract) {
        return Err(invalid_request(format!(
            "{} operation is not allowed for the BROKER_LOGGER resource",
            operation.name()
        )));
    }

    if !known.contains_key(logger) {
        let message = format!("Logger {logger} does not exist!");
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    }

    if operation == Operation::Delete {
        if logger == ROOT_LOGGER {
            return Err(invalid_request(
                "Removing the log level of the root logger is not allowed",
            ));
        }
        return Ok(None);
    }

    let name = config.value.as_deref().unwrap_or_default();
    let Some(level) = LogLevel::ALL.into_iter().find(|level| level.name() == name) else {
        let message = format!(
            "Cannot set the log level of {logger} to {name} as it is not a supported log level. \
             Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN"
        );
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    };
    Ok(Some(level))
}
