//! An operation of a client as a value, and what a plan's operations mean for the rest of a run.
//! `workload/operation` performs them.

use std::collections::BTreeSet;

use super::topics::{GROUPS, INTERRUPTED, PlanPartition, RECREATED_TOPICS};
use super::typed::Argument;
use super::{Args, Plan};

/// The operation that sends requests for the controller through any broker.
pub const ADMIN_REQUESTS: &str = "admin-requests";
/// The operation that is a stalling member of a classic group.
pub const CLASSIC_MEMBER: &str = "classic-member";
/// The operation that commits offsets without being a member.
pub const COMMIT_OFFSETS: &str = "commit-offsets";
/// The operation that uses a topic while it is compacted.
pub const COMPACT: &str = "compact";
/// The operation that has the state of group coordinators compacted.
pub const COMPACT_GROUPS: &str = "compact-groups";
/// The operation that pauses a member of a group, or cuts it off.
pub const DISTURB_MEMBER: &str = "disturb-member";
/// The operation that consumes as a member of a group.
pub const GROUP_MEMBER: &str = "group-member";
/// The operation that is an unreliable member of a KIP-848 group.
pub const HEARTBEATS: &str = "heartbeats";
/// The operation that reads the metrics and the health of nodes.
pub const MONITOR: &str = "monitor";
/// The operation that moves replicas to other log directories.
pub const MOVE_DIRECTORY: &str = "move-directory";
/// The operation that deletes or moves a log while a background task works on it.
pub const INTERRUPT_UPKEEP: &str = "interrupt-upkeep";
/// The operation that moves the replicas of transactions, queues and coordinators.
pub const MOVE_REPLICA: &str = "move-replica";
/// The operation that moves partitions to other brokers.
pub const REASSIGN: &str = "reassign";
/// The operation that deletes a topic and creates it again.
pub const RECREATE_TOPIC: &str = "recreate-topic";
/// The operation that draws single requests, and the `client.id` of its clients.
pub const STEPS: &str = "steps";
/// The operation that removes a voter and adds it again.
pub const VOTERS: &str = "voters";

/// One operation in a plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Act {
    /// The time in microseconds of virtual time.
    pub at_us: u64,
    /// The client machine.
    pub client: u16,
    /// The kind of operation.
    pub kind: String,
    /// The arguments.
    pub args: Args,
}

impl Act {
    /// The operation `kind` on the machine `client`.
    pub fn new(at_us: u64, client: u16, kind: &str, args: impl Into<Args>) -> Act {
        Act {
            at_us,
            client,
            kind: kind.to_owned(),
            args: args.into(),
        }
    }

    /// One argument. The struct of all arguments is with the operation, in a higher layer.
    pub(super) fn argument<T: Argument>(&self, key: &str) -> T {
        T::read(&self.args, key).unwrap_or_else(|error| panic!("the plan is invalid: {error}"))
    }
}

impl Plan {
    /// Whether the nodes serve metrics and health, because a client asks for them.
    pub fn is_monitored(&self) -> bool {
        self.acts.iter().any(|act| act.kind == MONITOR)
    }

    /// Whether clients draw single requests, for which they need every kind of coordinator.
    pub fn has_steps(&self) -> bool {
        self.acts.iter().any(|act| act.kind == STEPS)
    }

    /// Whether the active controller moves replicas by itself.
    pub fn heals(&self) -> bool {
        let mut knobs = self.knobs.iter().flat_map(Args::iter);
        knobs.any(|knob| knob == ("milena.healing.mode", "act"))
    }

    /// The directories of partitions that may leave a node or disk.
    pub fn moved(&self) -> BTreeSet<String> {
        let mut moved = BTreeSet::new();
        for act in &self.acts {
            let leaves_node = act.kind == REASSIGN && self.nodes > 1;
            let leaves_disk = act.kind == MOVE_DIRECTORY && self.disks > 1;
            if (leaves_node || leaves_disk)
                && let Some(partition) = self.chosen_partition(act.argument("which"))
            {
                moved.insert(partition.to_string());
            }
            if act.kind == INTERRUPT_UPKEEP && self.disks > 1 {
                moved.insert(INTERRUPTED.to_string());
            }
        }

        if self.moves_coordinators() {
            let all = self.group_partitions().chain(self.transaction_partitions());
            let internal = all.filter(|tp| tp.topic >= GROUPS);
            moved.extend(internal.map(|tp| tp.to_string()));
            moved.extend(self.queue_partitions().iter().map(ToString::to_string));
        }
        if self.heals() {
            moved.extend(self.partitions().map(|tp| tp.to_string()));
        }
        if self.heals() || self.acts.iter().any(|act| act.kind == MOVE_REPLICA) {
            moved.extend(self.further_partitions().iter().map(ToString::to_string));
        }

        moved
    }

    /// The partitions of transactions, queues and coordinators that are not among the plan's topics.
    pub fn further_partitions(&self) -> Vec<PlanPartition> {
        let mut all = BTreeSet::from_iter(self.queue_partitions());
        all.extend(self.transaction_partitions());
        all.extend(self.group_partitions());
        all.retain(|tp| usize::from(tp.topic) >= self.topics.len());
        all.into_iter().collect()
    }

    /// The partition that the argument `which` of an operation chooses.
    pub fn chosen_partition(&self, which: u64) -> Option<PlanPartition> {
        let partitions: Vec<PlanPartition> = self.partitions().collect();
        partitions
            .get(which as usize % partitions.len().max(1))
            .copied()
    }
}

/// The partition that `act` creates repeatedly, if it does, and whether it is compacted.
pub fn reborn(act: &Act) -> Option<(PlanPartition, bool)> {
    if act.kind == INTERRUPT_UPKEEP {
        return Some((
            INTERRUPTED,
            act.args
                .iter()
                .any(|argument| argument == ("task", "clean")),
        ));
    }
    if act.kind != RECREATE_TOPIC {
        return None;
    }

    let partition = PlanPartition {
        topic: RECREATED_TOPICS + act.argument::<u16>("number"),
        partition: 0,
    };
    Some((partition, act.argument("compacted")))
}

/// `delete.retention.ms` of the plan's compacted topic, if there is one.
pub fn retention_ms(plan: &Plan) -> Option<u64> {
    let act = plan.acts.iter().find(|act| act.kind == COMPACT)?;
    Some(act.argument("retention_ms"))
}
