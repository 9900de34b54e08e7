//! Starts a cluster under the eyes of the oracles. Seeds, drills and scenarios all begin here.

use std::time::Duration;

use super::wait::POLL_INTERVAL;
use crate::cluster::Cluster;
use crate::observation::Observation;
use crate::oracle::Judge;

/// How often the state of partitions is reported.
pub(super) const STATE_INTERVAL: Duration = Duration::from_millis(250);

/// Keeps the nodes of `cluster` running, and shows `judge` their traffic, their disks and the states
/// of their components. It starts neither the clients nor the faults of the plan.
pub fn start_judged(cluster: &Cluster, judge: Judge) {
    cluster.set_judge(&judge);
    judge.audit(cluster);
    cluster.supervise();

    for member in cluster.nodes() {
        watch_quorum(judge.clone(), member);
    }
    watch_replicas(cluster.clone());
}

/// Holds the answers of `cluster`, which has not started yet, against the model of Kafka. A wrong one
/// ends the run. The clients can be any.
pub fn watch_with_model(cluster: &Cluster) {
    let judge = Judge::new(&cluster.world, cluster.plan(), None, &Default::default());
    judge.keep_model();
    cluster.set_judge(&judge);
    judge.audit(cluster);
}

/// Reports the metadata quorum's epoch and high watermark, as a node knows them. An epoch counts
/// once it is on the node's disk. Until then the node tells nobody of it, and may forget it.
fn watch_quorum(judge: Judge, member: Cluster) {
    member.clone().spawn("watch-quorum", async move {
        let mut last = None;
        loop {
            let now = member.quorum();
            if let Some((epoch, high_watermark)) = now
                && now != last
                && member.has_saved_epoch(epoch)
            {
                let quorum = Observation::Quorum {
                    node: member.node.name(),
                    epoch,
                    high_watermark,
                };
                judge.observe(&member.node, &quorum);
                last = now;
            }

            member.world.sleep(POLL_INTERVAL).await;
        }
    });
}

/// Reports the state of replicated partitions.
fn watch_replicas(cluster: Cluster) {
    if cluster.plan().nodes == 1 {
        return;
    }

    cluster.clone().spawn("watch-replicas", async move {
        loop {
            cluster.report_standings();
            cluster.world.sleep(STATE_INTERVAL).await;
        }
    });
}
