//! Assigns the followers on this node to fetchers. There are up to `num.replica.fetchers` for each
//! leader, each with its own connection, so that one that waits does not delay the others. A
//! partition never has two fetchers. When it moves to another one, a late answer to the first is
//! stale, or has the records that the second asks for.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_probe::always;
use milena_runtime::{Runtime, Shared};
use milena_types::{NodeId, TopicIdPartition};

use crate::partition::Partition;
use crate::replication::fetcher::{self, FetcherContext};
use crate::replication::followed_partitions::FollowedPartitions;

/// A leader, and the number of one of its fetchers.
type Slot = (NodeId, usize);

/// All fetchers on this node.
pub(crate) struct Fetchers {
    assignment: Shared<Assignment>,
    /// `num.replica.fetchers`.
    per_leader: Shared<usize>,
    context: FetcherContext,
}

#[derive(Default)]
struct Assignment {
    /// Every fetcher that was ever started. Those without partitions wait.
    fetchers: BTreeMap<Slot, Arc<FollowedPartitions>>,
    /// The fetcher of each partition.
    slots: BTreeMap<TopicIdPartition, Slot>,
}

/// The fetcher that gets a partition.
struct Target {
    leader: NodeId,
    followed: Arc<FollowedPartitions>,
    /// Whether its task must still be started.
    is_new: bool,
}

impl Fetchers {
    /// No fetchers yet.
    pub(crate) fn new(context: FetcherContext) -> Fetchers {
        let per_leader = context.metadata.snapshot_now().config.replica_fetchers;
        Fetchers {
            per_leader: context.runtime.shared(per_leader),
            assignment: context.runtime.shared(Assignment::default()),
            context,
        }
    }

    /// Changes the number of fetchers for each leader. A partition moves when it is assigned again.
    pub(crate) fn resize(&self, per_leader: usize) {
        self.per_leader.with_now(|current| *current = per_leader);
    }

    /// Fetches `partition` from `leader` from now on; from no broker if that is `None`. This comes
    /// before the core learns the leader, so that it wakes the right fetcher.
    pub(crate) async fn assign(&self, partition: &Arc<Partition>, leader: Option<NodeId>) {
        let id = partition.id;
        let slot = leader.map(|leader| (leader, self.fetcher_number(id)));
        let (previous, target, has_same_leader) = self
            .assignment
            .with(|assignment| {
                let previous_slot = match slot {
                    Some(slot) => assignment.slots.insert(id, slot),
                    None => assignment.slots.remove(&id),
                };
                if previous_slot == slot {
                    return (None, None, true);
                }

                let previous =
                    previous_slot.and_then(|slot| assignment.fetchers.get(&slot).cloned());
                let target = slot.map(|slot| assignment.target(slot, &self.context.runtime));
                let previous_leader = previous_slot.map(|(leader, _)| leader);
                (previous, target, previous_leader == leader)
            })
            .await;

        if let Some(previous) = previous {
            previous.remove(id).await;
            partition.state.with(|state| state.fetcher = None).await;
            // That fetcher may wait for an answer that is not needed any more.
            previous.changed.notify_one();
        }

        if let Some(Target {
            leader,
            followed,
            is_new,
        }) = target
        {
            let changed = followed.changed.clone();
            partition
                .state
                .with(|state| state.fetcher = Some(changed))
                .await;

            let was_followed = followed.insert(partition).await;
            always!(!was_followed, "{} is fetched twice", partition.name);

            if is_new {
                fetcher::start(&self.context, leader, followed);
            } else if has_same_leader {
                // The core learns nothing new, so it will not wake the fetcher.
                followed.changed.notify_one();
            }
        }
    }

    /// The number of the fetcher for a partition. It changes only with the number of fetchers.
    fn fetcher_number(&self, id: TopicIdPartition) -> usize {
        let fetchers = self.per_leader.with_now(|current| *current);
        let topic_hash = id.topic_id.0.iter().fold(0u32, |hash, byte| {
            hash.wrapping_mul(31).wrapping_add(u32::from(*byte))
        });
        topic_hash.wrapping_add(id.partition.get() as u32) as usize % fetchers
    }
}

impl Assignment {
    /// The fetcher in `slot`, which is added if there is none yet.
    fn target(&mut self, slot: Slot, runtime: &Runtime) -> Target {
        let (leader, _) = slot;
        let is_new = !self.fetchers.contains_key(&slot);
        let followed = self
            .fetchers
            .entry(slot)
            .or_insert_with(|| Arc::new(FollowedPartitions::new(runtime)));
        Target {
            leader,
            followed: followed.clone(),
            is_new,
        }
    }
}
