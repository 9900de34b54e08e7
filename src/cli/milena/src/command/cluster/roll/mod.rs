//! `milena cluster roll`: restarts one node at a time. For each node it waits until the others can
//! do without it, has it restarted, and waits until it is in sync and leads again.

mod health;
mod node;
mod restart_command;
mod watch;

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use milena_client::Client;
use milena_host::Host;
use milena_maintenance::{StopVerdict, summarize};
use milena_runtime::select;
use milena_terminal::input::time::parse_duration;
use milena_terminal::{Problem, output};
use milena_types::NodeId;
use serde_json::json;

use self::node::Node;
use self::restart_command::RestartCommand;
use self::watch::Watch;
use crate::command::Bootstrap;

/// The time between two looks at the cluster.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A step that takes this long says what it waits for, and does so again after each such time.
const NOTICE_INTERVAL: Duration = Duration::from_secs(10);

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
    let nodes = selected(node::in_order(client).await?, &options.nodes)?;
    let verdicts = health::verdicts(client, &nodes).await?;
    if options.dry_run {
        preview(&nodes, &verdicts, options.json);
        return Ok(());
    }

    // What no waiting can change ends the command before the first restart.
    for (node, verdict) in nodes.iter().zip(&verdicts) {
        let id = node.id;
        if !node.is_running && options.nodes.is_empty() {
            return Err(format!(
                "node {id} is not running: start it, or choose the nodes with --nodes"
            ));
        }
        check_avoidable(verdict, &options)
            .map_err(|problem| format!("node {id} cannot be spared: {problem}"))?;
    }

    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;
    let mut rolling = Rolling {
        steps: Steps {
            client,
            options: &options,
        },
        left: nodes.iter().map(|node| node.id).collect(),
    };

    let done = select! {
        _ = signals.next() => Err("interrupted".to_owned()),
        done = rolling.restart_all() => done,
    };
    done.map_err(|problem| format!("{problem}; {}", rolling.how_to_resume()))
}

fn selected(mut nodes: Vec<Node>, ids: &[i32]) -> Result<Vec<Node>, Problem> {
    for id in ids {
        if !nodes.iter().any(|node| node.id.get() == *id) {
            return Err(format!("node {id} is neither a broker nor a voter"));
        }
    }

    nodes.retain(|node| ids.is_empty() || ids.contains(&node.id.get()));
    Ok(nodes)
}

fn check_avoidable(verdict: &StopVerdict, options: &Roll) -> Result<(), Problem> {
    match summarize(&verdict.unavoidable) {
        Some(risks) if !options.allow_downtime => Err(format!(
            "{risks}; add replicas or voters, or accept that with --allow-downtime"
        )),
        _ => Ok(()),
    }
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

/// A rolling restart in progress.
struct Rolling<'a> {
    steps: Steps<'a>,
    /// The nodes that are not known to have restarted and recovered.
    left: BTreeSet<NodeId>,
}

impl Rolling<'_> {
    async fn restart_all(&mut self) -> Result<(), Problem> {
        let count = self.left.len();
        while !self.left.is_empty() {
            let node = self.steps.next_to_stop(&self.left).await?;
            let id = node.id;
            self.steps
                .restart(&node)
                .await
                .map_err(|problem| format!("node {id}: {problem}"))?;
            self.left.remove(&id);
        }

        let text = format!("{count} nodes have restarted");
        self.steps.tell("done", None, &text);
        Ok(())
    }

    fn how_to_resume(&self) -> String {
        let ids: Vec<String> = self.left.iter().map(NodeId::to_string).collect();
        format!(
            "to resume, run the command again with --nodes {}",
            ids.join(",")
        )
    }
}

/// The steps for one node.
struct Steps<'a> {
    client: &'a Client,
    options: &'a Roll,
}

impl Steps<'_> {
    /// Waits until the first of the nodes that are `left` may stop. Which one that is can change,
    /// because another controller may become active.
    async fn next_to_stop(&self, left: &BTreeSet<NodeId>) -> Result<Node, Problem> {
        self.until(None, "the next node may not stop", async || {
            let nodes = node::in_order(self.client).await?;
            let node = nodes
                .into_iter()
                .find(|node| left.contains(&node.id))
                .ok_or("it has left the cluster")?;

            for verdict in health::verdicts(self.client, std::slice::from_ref(&node)).await? {
                let without = |risks| format!("without node {}, {risks}", node.id);
                if let Some(risks) = summarize(&verdict.temporary) {
                    return Err(without(risks));
                }
                check_avoidable(&verdict, self.options).map_err(without)?;
            }
            Ok(node)
        })
        .await
    }

    async fn restart(&self, node: &Node) -> Result<(), Problem> {
        let id = node.id;
        let watch = Watch::begin(self.client, node).await?;
        if watch.is_indirect() {
            output::problem(format_args!(
                "the listener of controller {id} cannot be used from here, so its restart is seen \
                 only if it stays down for 3 s"
            ));
        }

        let name = format!("node {id} ({} on {})", node.roles(), node.host());
        let command = match &self.options.restart_command {
            Some(script) => {
                self.tell("restarting", Some(node), &format!("restarting {name}"));
                Some(RestartCommand::start(script, node)?)
            }
            None => {
                self.tell("restart", Some(node), &format!("restart {name} now"));
                None
            }
        };

        // The node is watched while the command runs, and a command that fails ends the wait.
        let ended = async {
            let check = async || watch.check_ended(self.client).await;
            self.until(Some(node), "it has not restarted", check).await
        };
        let mut finished = std::pin::pin!(self.until_finished(command));
        let mut ended = std::pin::pin!(ended);
        select! {
            outcome = &mut finished => {
                outcome?;
                ended.await?;
            }
            outcome = &mut ended => {
                outcome?;
                finished.await?;
            }
        }

        let mut since = None;
        self.until(Some(node), "it has not recovered", async || {
            if node.is_voter {
                health::check_voter(self.client, id, &mut since).await?;
            }
            if node.is_broker {
                health::check_broker(self.client, id).await?;
            }
            Ok(())
        })
        .await?;

        self.tell(
            "restarted",
            Some(node),
            &format!("node {id} is back and in sync"),
        );
        Ok(())
    }

    async fn until_finished(&self, command: Option<RestartCommand>) -> Result<(), Problem> {
        let Some(mut command) = command else {
            return Ok(());
        };

        let runtime = self.client.runtime();
        let timeout = self.options.timeout;
        let start = runtime.clock.now();
        while !command.has_ended()? {
            if runtime.clock.now().since(start) >= timeout {
                return Err(format!("the restart command still runs after {timeout:?}"));
            }
            runtime.sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Repeats `check` until it passes. After the timeout, it fails with `failure` and the last
    /// objection. Errors of requests count as objections, because nodes come and go here.
    async fn until<T>(
        &self,
        node: Option<&Node>,
        failure: &str,
        mut check: impl AsyncFnMut() -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        let runtime = self.client.runtime();
        let timeout = self.options.timeout;
        let start = runtime.clock.now();
        let mut noticed_at = start;
        loop {
            let objection = match check().await {
                Ok(found) => return Ok(found),
                Err(objection) => objection,
            };

            let now = runtime.clock.now();
            if now.since(start) >= timeout {
                return Err(format!("after {timeout:?}, {failure}: {objection}"));
            }
            if now.since(noticed_at) >= NOTICE_INTERVAL {
                noticed_at = now;
                self.tell("waiting", node, &format!("waiting: {objection}"));
            }

            runtime.sleep(POLL_INTERVAL).await;
        }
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
