//! Watches tiered partitions during a run, and at its end gives the brokers time to clean up.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_runtime::sync::oneshot;

use super::wait::{TIMEOUT, in_time, last_client};
use crate::cluster::{Cluster, TierAudit};
use crate::observation::{Observation, TieredPartition};
use crate::oracle::is_cleaned_up;
use crate::workload::{RunContext, read_restored};

/// How often the bucket and the disks are read.
const INTERVAL: Duration = Duration::from_millis(250);

/// The task that watches.
pub(super) struct TierWatch {
    stop: oneshot::Sender<()>,
    audit: oneshot::Receiver<TierAudit>,
}

impl TierWatch {
    /// Begins to report each change of a tiered partition, if the plan has a store.
    pub(super) fn start(context: &RunContext) -> Option<TierWatch> {
        let cluster = context.cluster.clone();
        if !cluster.plan().has_tiering() {
            return None;
        }

        let (stop, mut stopped) = oneshot::channel();
        let (finished, audit) = oneshot::channel();
        context.cluster.spawn("watch-tiers", async move {
            let mut audit = TierAudit::default();
            let mut reported = BTreeMap::new();
            while stopped.try_recv().is_err() {
                for state in audit.look(&cluster).await {
                    if reported.get(&state.tp) != Some(&state) {
                        reported.insert(state.tp, state.clone());
                        cluster.observe(&Observation::Tier(state));
                    }
                }
                cluster.world.sleep(INTERVAL).await;
            }
            let _ = finished.send(audit);
        });

        Some(TierWatch { stop, audit })
    }

    /// Reads the restored topics. Then waits until nothing is left to copy or delete, or the time is
    /// over, and reports that state.
    pub(super) async fn check_at_rest(self, context: &RunContext) -> Result<(), String> {
        let cluster = &context.cluster;
        let _ = self.stop.send(());
        let mut audit = self.audit.await.expect("its machine never goes down");

        // A `buggify!` site lets writes of the metadata time out. After a few in a row, a leader
        // backs off for half a minute, so a long backlog would never be copied in time.
        cluster.world.stop_buggify();
        undo_backward_jumps(cluster);

        let (runtime, client) = last_client(context);
        let read = async || read_restored(context, &client).await;
        in_time(true, &runtime, "a restored topic", read).await?;

        let deadline = cluster.world.now() + TIMEOUT;
        let mut states = audit.look(cluster).await;
        while !states.iter().all(is_cleaned_up) && cluster.world.now() < deadline {
            cluster.world.sleep(INTERVAL).await;
            states = audit.look(cluster).await;
        }

        for state in states {
            cluster.observe(&Observation::Tier(TieredPartition {
                is_at_rest: true,
                ..state
            }));
        }

        let stats = cluster.bucket().stats();
        cluster.observe(&Observation::Downloaded {
            peak_bytes: stats.peak_download_bytes,
        });
        if stats.reads > 0 {
            cluster.did("store: was read");
        }
        if stats.cut_bodies > 0 {
            cluster.did("store: a body was cut");
        }
        cluster.did("tiering: came to rest");
        Ok(())
    }
}

/// A segment that was written before its broker's clock went back seems to be from the future, and
/// stays until the clock has caught up, as in Kafka. So the operator sets that clock forward again.
fn undo_backward_jumps(cluster: &Cluster) {
    for (node, member) in (0..).zip(cluster.members()) {
        let jumps = cluster.plan().faults_of_nodes().filter(|fault| {
            fault.kind == "clock-jump" && fault.node() == node && fault.args.get("client") == Ok(-1)
        });
        let back_ms: i64 = jumps
            .filter_map(|jump| jump.args.get::<i64>("ms").ok())
            .map(|ms| -ms.min(0))
            .sum();
        if back_ms > 0 {
            member.node.jump_wall(back_ms);
        }
    }
}
