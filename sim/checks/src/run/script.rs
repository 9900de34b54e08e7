//! A run whose faults come from the code of a test, for sequences that a plan cannot express. The
//! cluster, the clients and the oracles are those of its plan.

use std::sync::Arc;

use milena_client::Client;
use milena_sim_cluster::run::options_of;
use milena_world::{RunResult, run_with};

use super::phases::{repair_and_check, start_clients};
use super::wait::{last_client, until};
use super::{How, start_judged};
use crate::cluster::Cluster;
use crate::logs::keep_logs;
use crate::observation::Observation;
use crate::oracle::Judge;
use crate::plan::Plan;
use crate::workload::RunContext;

/// A cluster whose topics exist, and whose clients are at work.
pub struct ScriptedRun(RunContext);

/// Starts the cluster and the clients of `plan`, and calls `script`.
///
/// # Panics
/// If `plan` has faults.
pub fn execute_script(
    plan: Plan,
    how: How,
    script: impl AsyncFnOnce(ScriptedRun) + Send + 'static,
) -> RunResult {
    assert!(plan.faults.is_empty(), "the script causes all faults");

    run_with(options_of(&plan, how.record), move |world| async move {
        let _kept = how.log.map(|level| keep_logs(&world, level));
        let judge = Judge::new(&world, &plan, how.only.as_deref(), &Arc::default());
        // Only the faults of a plan can explain why a client waits.
        judge.suspend(&["delay"]);
        // The world cannot tell which of the files that a script writes are damaged.
        judge.suspend(&["bad-news"]);

        let cluster = Cluster::new(&world, &plan);
        start_judged(&cluster, judge.clone());
        let context = RunContext::new(cluster.clone(), judge);

        let start = async {
            // A broker that starts after a topic would not be in its first ISR.
            until(&context, "not all nodes serve", || cluster.serves()).await?;
            start_clients(&context, &plan);
            let are_made = || context.progress.topics_made() == plan.topics.len();
            until(&context, "topics are not made", are_made).await
        };
        let started = start.await;
        match started {
            Ok(()) => script(ScriptedRun(context)).await,
            Err(what) => context.observe(&Observation::Stuck { what }),
        }
    })
}

impl ScriptedRun {
    /// The cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.0.cluster
    }

    /// The judge.
    pub fn judge(&self) -> &Judge {
        &self.0.judge
    }

    /// A new client on the first client machine.
    pub fn client(&self) -> Client {
        let (_, client) = last_client(&self.0);
        client
    }

    /// Ends the run like that of a seed: repairs all faults, requires progress, and reads everything
    /// back.
    pub async fn finish(&self) {
        let cluster = self.cluster();
        cluster.nodes().for_each(|node| node.let_start());
        repair_and_check(&self.0, cluster.plan(), None, None).await;
    }
}
