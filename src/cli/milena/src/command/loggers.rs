//! `milena cluster loggers`: shows and changes the log levels of a running broker.

use clap::Args;
use milena_client::ClientError;
use milena_metadata::ConfigResource;
use milena_rpc::RpcClient;
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::NodeId;
use serde_json::Value;

use super::resource_settings::{self, Changes};
use super::{Bootstrap, settings};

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
    fn changes(&self) -> Result<Changes, Problem> {
        let mut changes = Changes::new();
        for (logger, level) in settings::pairs(&self.set)? {
            changes.push((logger, Some(level.to_uppercase())));
        }
        changes.extend(self.unset.iter().map(|logger| (logger.clone(), None)));
        Ok(changes)
    }
}

async fn alter(broker: &RpcClient, node: NodeId, changes: Changes) -> Result<(), Problem> {
    resource_settings::alter(
        broker,
        ConfigResource::BROKER_LOGGER,
        &node.to_string(),
        &changes,
    )
    .await
    .map_err(explain)?;

    output::line(format_args!("altered the loggers of broker {node}"));
    Ok(())
}

async fn show(broker: &RpcClient, node: NodeId, as_json: bool) -> Result<(), Problem> {
    let name = node.to_string();
    let loggers = resource_settings::describe(broker, ConfigResource::BROKER_LOGGER, &name).await;

    let mut rows = Vec::new();
    for logger in loggers.map_err(explain)? {
        let level = logger.value.unwrap_or_default();
        rows.push(vec![logger.name.to_string(), level.to_string()]);
    }

    if as_json {
        let levels = rows.iter().map(|row| (row[0].clone(), row[1].clone()));
        output::line(Value::from_iter(levels));
    } else {
        output::table(&["LOGGER", "LEVEL"], &rows);
    }
    Ok(())
}

fn explain(error: ClientError) -> Problem {
    match error {
        ClientError::Api {
            message: Some(message),
            ..
        } => message,
        other => other.to_string(),
    }
}
