//! `milena cluster roll`: its options and its output.

mod restart_command;

use std::time::Duration;

use clap::Args;
use milena_broker_admin::roll::{self, Node, Restarter};
use milena_healing_rules::placement::{StopVerdict, summarize};
use milena_host::Host;
use milena_runtime::{BoxFuture, Runtime};
use milena_terminal::input::time::parse_duration;
use milena_terminal::{Problem, output};
use serde_json::json;

use self::restart_command::RestartCommand;
use crate::command::Bootstrap;
use crate::command::operator::Terminal;

/// The options.
#[derive(Args)]
#[command(after_help = "Examples:
  milena cluster roll --dry-run
  milena cluster roll --restart-command 'ssh \"$MILENA_NODE_HOST\" sudo systemctl restart milena'")]
pub struct Roll {
    /// The shell command that restarts a node, which it finds in $MILENA_NODE_ID,
    /// $MILENA_NODE_HOST and $MILENA_NODE_ROLES. Without it, you are asked to restart each node
    #[arg(long, value_name = "COMMAND")]
    restart_command: Option<String>,
    /// Restart only these nodes, separated by commas
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    nodes: Vec<i32>,
    /// How long to wait for each step: until a node may stop, has stopped, and is in sync
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = parse_duration)]
    timeout: Duration,
    /// Also restart nodes that cannot be spared, because a topic has too few replicas or the quorum
    /// too few voters
    #[arg(long)]
    allow_downtime: bool,
    /// Show the order of the nodes and whether each may stop now, and restart none
    #[arg(long)]
    dry_run: bool,
    /// Print JSON, one object on each line
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Runs the command.
pub async fn run(host: &Host, options: Roll) -> Result<(), Problem> {
    let client = &options.bootstrap.client(&host.runtime()).await?;
    if options.dry_run {
        let (nodes, verdicts) = roll::survey(client, &options.nodes).await?;
        preview(&nodes, &verdicts, options.json);
        return Ok(());
    }

    let shell = Shell {
        runtime: host.runtime(),
        options: &options,
    };
    let choices = roll::Options {
        nodes: options.nodes.clone(),
        timeout: options.timeout,
        allow_downtime: options.allow_downtime,
    };
    Ok(roll::run(client, &Terminal(host), &shell, &choices).await?)
}

fn preview(nodes: &[Node], verdicts: &[StopVerdict], as_json: bool) {
    let mut rows = Vec::new();
    for (node, verdict) in nodes.iter().zip(verdicts) {
        let temporary = summarize(&verdict.temporary);
        let unavoidable = summarize(&verdict.unavoidable);
        if as_json {
            output::line(json!({
                "event": "plan",
                "node": node.id.get(),
                "host": node.host(),
                "roles": node.roles(),
                "active_controller": node.is_active,
                "running": node.is_running,
                "safe": verdict.is_safe(),
                "temporary": temporary,
                "unavoidable": unavoidable,
            }));
            continue;
        }

        let may_stop = match (temporary, unavoidable) {
            _ if !node.is_running => "it is not running".to_owned(),
            (_, Some(risks)) => format!("only with --allow-downtime: {risks}"),
            (Some(risks), None) => format!("not yet: {risks}"),
            (None, None) => "yes".to_owned(),
        };
        let active = if node.is_active { " (active)" } else { "" };
        let roles = format!("{}{active}", node.roles());
        rows.push(vec![
            node.id.to_string(),
            node.host().to_owned(),
            roles,
            may_stop,
        ]);
    }

    if !as_json {
        output::table(&["NODE", "HOST", "ROLES", "MAY STOP"], &rows);
    }
}

/// Restarts nodes with the user's command, or asks the user to.
struct Shell<'a> {
    runtime: Runtime,
    options: &'a Roll,
}

impl Restarter for Shell<'_> {
    fn restart<'a>(&'a self, node: &'a Node) -> BoxFuture<'a, Result<(), Problem>> {
        Box::pin(async move {
            let name = format!("node {} ({} on {})", node.id, node.roles(), node.host());
            let Some(script) = &self.options.restart_command else {
                self.tell("restart", Some(node), &format!("restart {name} now"));
                return Ok(());
            };

            self.tell("restarting", Some(node), &format!("restarting {name}"));
            let mut command = RestartCommand::start(script, node)?;

            let timeout = self.options.timeout;
            let start = self.runtime.clock.now();
            while !command.has_ended()? {
                if self.runtime.clock.now().since(start) >= timeout {
                    return Err(format!("the restart command still runs after {timeout:?}"));
                }
                self.runtime.sleep(roll::POLL_INTERVAL).await;
            }
            Ok(())
        })
    }

    fn tell(&self, event: &str, node: Option<&Node>, text: &str) {
        if self.options.json {
            output::line(json!({
                "event": event,
                "node": node.map(|node| node.id.get()),
                "host": node.map(Node::host),
                "message": text,
            }));
        } else {
            output::line(output::printable(text));
        }
    }
}
