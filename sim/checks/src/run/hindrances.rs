//! Which waits are explained by the faults that choose their own moment and victim.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_broker::Hosted;
use milena_types::{NodeId, TopicPartition};

use crate::cluster::Hindered;
use crate::excuses::METADATA_LOG;
use crate::fault::process::broken_invariant;
use crate::oracle::progress::disruptions::Scope;
use crate::plan::PlanPartition;
use crate::workload::RunContext;

/// How long a broker takes to hand over a partition that it has stopped.
const HANDOVER: Duration = Duration::from_secs(1);

/// An operator may have to repair what was destroyed. Until then, the users of that log wait, and so may
/// any transaction or group.
fn note_destroyed_data(context: &RunContext) {
    let excuses = context.cluster.excuses.now();
    if !excuses.has_destroyed_data() {
        return;
    }
    if excuses.has_destroyed_data_of(METADATA_LOG) {
        return context.disrupt(Scope::All, HANDOVER);
    }

    context.disrupt(Scope::Coordinators, HANDOVER);
    for tp in context.cluster.plan().partitions() {
        if excuses.has_destroyed_data_of(&tp.to_string()) {
            context.disrupt(Scope::Partition(tp), HANDOVER);
        }
    }
}

/// Follows those faults.
#[derive(Default)]
pub(super) struct Hindrances {
    /// The replicas that a broken invariant had stopped at the last look.
    stopped: BTreeSet<(TopicPartition, NodeId)>,
}

impl Hindrances {
    /// Notes what has struck since the last call.
    pub(super) fn note(&mut self, context: &RunContext) {
        for (who, span) in context.cluster.take_hindrances() {
            match who {
                // A node whose call is late may be fenced.
                Hindered::Everybody => {
                    context.disrupt(Scope::All, span + context.failover());
                    context.disrupt(Scope::Silence, span);
                }
                Hindered::UsersOfSlowNode => context.disrupt(Scope::All, span + context.failover()),
                Hindered::UsersOfCoordinators => context.disrupt(Scope::Coordinators, span),
            }
        }

        note_destroyed_data(context);
        if context.cluster.times_done(broken_invariant::NAME) > 0 {
            self.note_stopped_replicas(context);
        }
    }

    /// A stopped replica explains the waits for its partition until another one can lead. It explains
    /// none for other partitions, except that transactions and coordinators may need any.
    fn note_stopped_replicas(&mut self, context: &RunContext) {
        let cluster = &context.cluster;
        let before = std::mem::take(&mut self.stopped);
        for member in cluster.members() {
            let Some(broker) = member.broker() else {
                continue;
            };
            for hosted in broker.snapshot_now().hosted.values() {
                if let Hosted::Online(partition) = hosted
                    && partition.is_stopped()
                {
                    self.stopped
                        .insert((partition.name.clone(), member.node_id()));
                }
            }
        }

        for replica in &self.stopped {
            let (name, _) = replica;
            if before.contains(replica) && self.has_enough_replicas(context, name) {
                continue;
            }

            context.disrupt(Scope::Coordinators, HANDOVER);
            if let Some(tp) = PlanPartition::named(name) {
                context.disrupt(Scope::Partition(tp), HANDOVER);
            }
        }
    }

    fn has_enough_replicas(&self, context: &RunContext, name: &TopicPartition) -> bool {
        let metadata = context.cluster.metadata();
        let topic = name.topic.as_str();
        let Some(partition) = metadata.partition(topic, name.partition) else {
            return true;
        };

        let serves = |node: &&NodeId| !self.stopped.contains(&(name.clone(), **node));
        let min_isr = metadata.with_image(|image| image.min_insync_replicas(topic));
        partition.isr.iter().filter(serves).count() >= min_isr.max(1)
    }
}
