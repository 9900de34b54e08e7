//! What a lifetime does to its nodes: it restarts them, lets time pass, and reads their costs.

use std::error::Error;
use std::time::Duration;

use super::costs::{Costs, Footprint};
use crate::cluster::Cluster;
use crate::observation::Observation;
use crate::oracle::Judge;
use crate::plan::Last;
use crate::workload::RunContext;

/// The result of a step that must succeed, since no fault is under way.
pub(super) type Fallible<T = ()> = Result<T, Box<dyn Error>>;

/// Longer than the default interval of the checks for retention and expiry, and than any session.
const PERIOD: Duration = Duration::from_secs(61 * 60);
/// Time for the work that follows a start or a skip, such as loading coordinators.
const SETTLING: Duration = Duration::from_secs(2);
/// After a pause, coordinators let nothing expire for this long.
const GRACE: Duration = Duration::from_secs(5);
/// Time in which the others notice that a node has gone, and take over.
const FAILOVER: Duration = Duration::from_secs(8);
const TIMEOUT: Duration = Duration::from_secs(90);

pub(super) struct Nodes {
    pub(super) cluster: Cluster,
    pub(super) judge: Judge,
}

impl Nodes {
    pub(super) async fn start(context: &RunContext) -> Fallible<Nodes> {
        let cluster = context.cluster.clone();
        cluster.world.stop_expensive_checks();
        for member in cluster.nodes() {
            member.node.count_costs();
            member.node.let_calls_block();
        }
        cluster.supervise();

        let nodes = Nodes {
            cluster,
            judge: context.judge.clone(),
        };
        nodes.settle().await?;
        Ok(nodes)
    }

    /// Counts a step for the floors of a campaign.
    pub(super) fn did(&self, what: &'static str) {
        self.judge
            .observe(&self.cluster.node, &Observation::Did { what });
    }

    pub(super) async fn skip(&self, span: Duration) -> Fallible {
        self.cluster.world.skip(span).await;
        self.cluster.world.sleep(GRACE).await;
        self.settle().await
    }

    pub(super) async fn run_periodic_tasks(&self) -> Fallible {
        self.skip(PERIOD).await
    }

    /// Restarts all nodes, and returns what that has cost.
    pub(super) async fn restart(&self, how: Last) -> Fallible<Costs> {
        let before = self.costs();
        for member in self.cluster.nodes() {
            end(&member, how, Duration::ZERO);
            if how == Last::Stop {
                // A broker needs a controller in order to stop.
                self.settle().await?;
            }
        }
        self.settle().await?;
        Ok(self.costs().since(&before))
    }

    /// Takes one node after the other away, and returns what that has cost the others.
    pub(super) async fn fail_over(&self, how: Last) -> Fallible<Costs> {
        let mut sum = Costs::default();
        for member in self.cluster.nodes() {
            let before = self.costs();
            end(&member, how, TIMEOUT);
            self.cluster.world.sleep(FAILOVER).await;
            sum.add(&self.costs().since(&before));

            member.end_downtime();
            self.settle().await?;
        }
        Ok(sum)
    }

    /// Waits until all replicas have been in sync for a moment.
    pub(super) async fn settle(&self) -> Fallible {
        let cluster = &self.cluster;
        let deadline = cluster.world.now() + TIMEOUT;
        let mut was_whole = false;
        loop {
            cluster.world.sleep(SETTLING / 2).await;
            if cluster.has_failed_node() {
                return Err(format!("a node has ended: {}", cluster.recent_failures()).into());
            }

            let problem = cluster.members().find_map(|node| node.unserved_replica());
            match problem {
                None if was_whole => return Ok(()),
                Some(problem) if cluster.world.now() > deadline => return Err(problem.into()),
                _ => was_whole = problem.is_none(),
            }
        }
    }

    /// The sum over all nodes. Which of them leads or coordinates changes during a run.
    pub(super) fn costs(&self) -> Costs {
        let mut sum = Costs::default();
        for member in self.cluster.nodes() {
            sum.add(&Costs::of(&member.node));
        }
        sum
    }

    pub(super) fn footprint(&self) -> Footprint {
        Footprint::of(&self.cluster)
    }
}

fn end(member: &Cluster, how: Last, down: Duration) {
    match how {
        Last::Nothing => {}
        Last::Kill => member.kill(down),
        Last::Power => member.power_loss(down),
        Last::Stop => {
            member.stop(down);
        }
    }
}
