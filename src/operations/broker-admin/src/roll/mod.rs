//! `milena cluster roll`: restarts one node at a time. For each node it waits until the others can
//! do without it, has it restarted, and waits until it is in sync and leads again.

mod health;
mod node;
mod watch;

use std::collections::BTreeSet;
use std::time::Duration;

use milena_client::Client;
use milena_healing_rules::placement::{StopVerdict, summarize};
use milena_runtime::{BoxFuture, select};
use milena_types::NodeId;

pub use self::node::Node;
use self::watch::Watch;
use crate::error::Error;
use crate::operator::{Operator, Problem};

/// The time between two looks at the cluster.
pub const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A step that takes this long says what it waits for, and does so again after each such time.
const NOTICE_INTERVAL: Duration = Duration::from_secs(10);

/// What the operator has chosen.
pub struct Options {
    /// The nodes to restart; all if it is empty.
    pub nodes: Vec<i32>,
    /// How long to wait for each step.
    pub timeout: Duration,
    /// Whether to restart nodes that cannot be spared.
    pub allow_downtime: bool,
}

/// Restarts nodes, and hears how the roll goes.
pub trait Restarter: Sync {
    /// Has `node` restarted. It may return before the process has ended.
    fn restart<'a>(&'a self, node: &'a Node) -> BoxFuture<'a, Result<(), Problem>>;

    /// Hears of an `event`: `waiting`, `restarted` or `done`.
    fn tell(&self, event: &str, node: Option<&Node>, text: &str);
}

/// The nodes with these `ids`, or all, in the order of their restarts, and whether each may stop now.
pub async fn survey(client: &Client, ids: &[i32]) -> Result<(Vec<Node>, Vec<StopVerdict>), Error> {
    let nodes = selected(node::in_order(client).await?, ids)?;
    let verdicts = health::verdicts(client, &nodes).await?;
    Ok((nodes, verdicts))
}

/// Restarts the nodes.
pub fn run<'a>(
    client: &'a Client,
    operator: &'a dyn Operator,
    restarter: &'a dyn Restarter,
    options: &'a Options,
) -> BoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        // What no waiting can change ends the roll before the first restart.
        let (nodes, verdicts) = survey(client, &options.nodes).await?;
        for (node, verdict) in nodes.iter().zip(&verdicts) {
            let id = node.id;
            if !node.is_running && options.nodes.is_empty() {
                return Err(Error::Refused(format!(
                    "node {id} is not running: start it, or choose the nodes with --nodes"
                )));
            }
            check_avoidable(verdict, options)
                .map_err(|risks| Error::Refused(format!("node {id} cannot be spared: {risks}")))?;
        }

        let interruption = operator.interruption().map_err(Error::Operator)?;
        let mut rolling = Rolling {
            steps: Steps {
                client,
                operator,
                restarter,
                options,
            },
            left: nodes.iter().map(|node| node.id).collect(),
        };
        let done = select! {
            () = interruption => Err(Error::Interrupted),
            done = rolling.restart_all() => done,
        };
        done.map_err(|error| error.with_advice(&rolling.how_to_resume()))
    })
}

fn selected(mut nodes: Vec<Node>, ids: &[i32]) -> Result<Vec<Node>, Error> {
    for id in ids {
        if !nodes.iter().any(|node| node.id.get() == *id) {
            return Err(Error::Refused(format!(
                "node {id} is neither a broker nor a voter"
            )));
        }
    }

    nodes.retain(|node| ids.is_empty() || ids.contains(&node.id.get()));
    Ok(nodes)
}

fn check_avoidable(verdict: &StopVerdict, options: &Options) -> Result<(), Error> {
    match summarize(&verdict.unavoidable) {
        Some(risks) if !options.allow_downtime => Err(Error::Refused(format!(
            "{risks}; add replicas or voters, or accept that with --allow-downtime"
        ))),
        _ => Ok(()),
    }
}

/// A rolling restart in progress.
struct Rolling<'a> {
    steps: Steps<'a>,
    /// The nodes that are not known to have restarted and recovered.
    left: BTreeSet<NodeId>,
}

impl Rolling<'_> {
    async fn restart_all(&mut self) -> Result<(), Error> {
        let count = self.left.len();
        while !self.left.is_empty() {
            let node = self.steps.next_to_stop(&self.left).await?;
            let id = node.id;
            self.steps
                .restart(&node)
                .await
                .map_err(|error| error.in_step(format!("node {id}")))?;
            self.left.remove(&id);
        }

        let text = format!("{count} nodes have restarted");
        self.steps.restarter.tell("done", None, &text);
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
    operator: &'a dyn Operator,
    restarter: &'a dyn Restarter,
    options: &'a Options,
}

impl Steps<'_> {
    /// Waits until the first of the nodes that are `left` may stop. Which one that is can change,
    /// because another controller may become active.
    async fn next_to_stop(&self, left: &BTreeSet<NodeId>) -> Result<Node, Error> {
        self.until(None, "the next node may not stop", || async {
            let nodes = node::in_order(self.client).await?;
            let node = nodes
                .into_iter()
                .find(|node| left.contains(&node.id))
                .ok_or_else(|| Error::NotReady("it has left the cluster".to_owned()))?;

            for verdict in health::verdicts(self.client, std::slice::from_ref(&node)).await? {
                let without =
                    |risks: String| Error::NotReady(format!("without node {}, {risks}", node.id));
                if let Some(risks) = summarize(&verdict.temporary) {
                    return Err(without(risks));
                }
                check_avoidable(&verdict, self.options)
                    .map_err(|error| without(error.to_string()))?;
            }
            Ok(node)
        })
        .await
    }

    async fn restart(&self, node: &Node) -> Result<(), Error> {
        let id = node.id;
        let watch = Watch::begin(self.client, node).await?;
        if watch.is_indirect() {
            self.operator.warn(&format!(
                "the listener of controller {id} cannot be used from here, so its restart is seen \
                 only if it stays down for 3 s"
            ));
        }

        // The node is watched while the command runs, and a command that fails ends the wait.
        let ended = async {
            let check = || watch.check_ended(self.client);
            self.until(Some(node), "it has not restarted", check).await
        };
        let mut finished = self.restarter.restart(node);
        let mut ended = std::pin::pin!(ended);
        select! {
            outcome = &mut finished => {
                outcome.map_err(Error::Operator)?;
                ended.await?;
            }
            outcome = &mut ended => {
                outcome?;
                finished.await.map_err(Error::Operator)?;
            }
        }

        let since = self.client.runtime().shared(None);
        self.until(Some(node), "it has not recovered", || async {
            if node.is_voter {
                health::check_voter(self.client, id, &since).await?;
            }
            if node.is_broker {
                health::check_broker(self.client, id).await?;
            }
            Ok(())
        })
        .await?;

        self.restarter.tell(
            "restarted",
            Some(node),
            &format!("node {id} is back and in sync"),
        );
        Ok(())
    }

    /// Repeats `check` until it passes. After the timeout, it fails with `failure` and the last
    /// objection. Errors of requests count as objections, because nodes come and go here.
    async fn until<T, Checked: Future<Output = Result<T, Error>>>(
        &self,
        node: Option<&Node>,
        failure: &str,
        check: impl Fn() -> Checked,
    ) -> Result<T, Error> {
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
                return Err(objection.in_step(format!("after {timeout:?}, {failure}")));
            }
            if now.since(noticed_at) >= NOTICE_INTERVAL {
                noticed_at = now;
                self.restarter
                    .tell("waiting", node, &format!("waiting: {objection}"));
            }

            runtime.sleep(POLL_INTERVAL).await;
        }
    }
}
