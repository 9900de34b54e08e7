//! `milena cluster loggers`: shows and changes the log levels of a running broker.

use clap::Args;
use milena_metadata::ConfigResource;
use milena_rpc::RpcClient;
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use serde_json::Value;

use super::{Bootstrap, settings};

// Kafka's numbers of the operations in IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// The options of the command.
#[derive(Args)]
#[command(after_help = "Examples:
  milena cluster loggers 1
  milena cluster loggers 1 --set root=INFO --set kafka.request.logger=DEBUG
  milena cluster loggers 1 --unset kafka.request.logger")]
pub struct Loggers {
    /// The broker's node id
    id: i32,
    /// Set a level until the broker restarts: FATAL, ERROR, WARN, INFO, DEBUG or TRACE
    #[arg(long, value_name = "LOGGER=LEVEL")]
    set: Vec<String>,
    /// Let LOGGER inherit its level again
    #[arg(long, value_name = "LOGGER")]
    unset: Vec<String>,
    /// Print JSON
    #[arg(long, conflicts_with_all = ["set", "unset"])]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Makes the changes, or shows all levels if there are none.
pub async fn run(runtime: &Runtime, options: Loggers) -> Result<(), Problem> {
    let changes = options.changes()?;
    let node = NodeId(options.id);

    // Only the broker itself knows its levels.
    let client = options.bootstrap.client(runtime).await?;
    let connected = async {
        client.describe_cluster().await?;
        client.connection(node).await
    };
    let broker = connected.await.map_err(|error| error.to_string())?;

    if changes.is_empty() {
        show(&broker, node, options.json).await
    } else {
        alter(&broker, node, changes).await
    }
}

impl Loggers {
    fn changes(&self) -> Result<Vec<AlterableConfig>, Problem> {
        let change = |logger: &str, config_operation, value| AlterableConfig {
            name: Str::copy_from(logger),
            config_operation,
            value,
            ..Default::default()
        };

        let mut changes = Vec::new();
        for (logger, level) in settings::pairs(&self.set)? {
            changes.push(change(&logger, SET, Some(Str::from(level.to_uppercase()))));
        }
        for logger in &self.unset {
            changes.push(change(logger, DELETE, None));
        }
        Ok(changes)
    }
}

async fn alter(
    broker: &RpcClient,
    node: NodeId,
    configs: Vec<AlterableConfig>,
) -> Result<(), Problem> {
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: ConfigResource::BROKER_LOGGER,
            resource_name: Str::from(node.to_string()),
            configs,
            ..Default::default()
        }],
        ..Default::default()
    };

    let reply = broker.call(&request).await;
    for result in reply.map_err(|error| error.to_string())?.responses {
        check(result.error_code, result.error_message.as_deref())?;
    }

    output::line(format_args!("altered the loggers of broker {node}"));
    Ok(())
}

async fn show(broker: &RpcClient, node: NodeId, as_json: bool) -> Result<(), Problem> {
    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: ConfigResource::BROKER_LOGGER,
            resource_name: Str::from(node.to_string()),
            configuration_keys: None,
            ..Default::default()
        }],
        ..Default::default()
    };

    let reply = broker.call(&request).await;
    let mut rows = Vec::new();
    for result in reply.map_err(|error| error.to_string())?.results {
        check(result.error_code, result.error_message.as_deref())?;
        for logger in result.configs {
            let level = logger.value.unwrap_or_default();
            rows.push(vec![logger.name.to_string(), level.to_string()]);
        }
    }
    rows.sort();

    if as_json {
        let levels = rows.iter().map(|row| (row[0].clone(), row[1].clone()));
        output::line(Value::from_iter(levels));
    } else {
        output::table(&["LOGGER", "LEVEL"], &rows);
    }
    Ok(())
}

fn check(error_code: i16, message: Option<&str>) -> Result<(), Problem> {
    if error_code == ErrorCode::None.code() {
        return Ok(());
    }
    Err(message.map_or_else(
        || format!("the broker answers with error {error_code}"),
        str::to_owned,
    ))
}
