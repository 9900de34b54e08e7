//! Assigns the followers on this node to fetchers. Each fetcher has its own task and connection, and
//! each response waits for all its reads. So partitions share a fetcher only if they have the same
//! leader and the same log directory, and are all in the ISR or all outside it. Then neither a slow
//! disk nor a replica that catches up on cold records holds back the fetches of the others. The one
//! exception is in `working_fetchers`.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_runtime::Shared;
use milena_types::{DirectoryId, NodeId, TopicIdPartition};

use crate::partition::Partition;
use crate::replication::fetcher::{self, FetcherContext};
use crate::replication::followed_partitions::Inbox;
use crate::snapshot::Snapshot;

/// A node starts one fetcher for this many cores. The other cores serve requests.
const CORES_PER_FETCHER: usize = 4;

/// All fetchers on this node.
pub(crate) struct Fetchers {
    /// Every fetcher that was ever started. Those without partitions wait, and have no connection.
    started: Shared<BTreeMap<Slot, Inbox>>,
    context: FetcherContext,
}

/// What the partitions of one fetcher have in common.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Slot {
    leader: NodeId,
    directory: DirectoryId,
    is_in_sync: bool,
    number: usize,
}

impl Fetchers {
    /// No fetchers yet.
    pub(crate) fn new(context: FetcherContext) -> Fetchers {
        Fetchers {
            started: context.runtime.shared(BTreeMap::new()),
            context,
        }
    }

    /// Fetches `partition` from its leader in `snapshot` from now on, if that is another broker.
    pub(crate) async fn assign(&self, partition: &Arc<Partition>, snapshot: &Snapshot) {
        let Some(slot) = self.slot(partition, snapshot) else {
            return self.release(partition).await;
        };

        let start = || fetcher::start(&self.context, slot.leader, slot.is_in_sync);
        let inbox = self
            .started
            .with(|started| started.entry(slot).or_insert_with(start).clone())
            .await;
        inbox.assign(partition).await;
    }

    /// Stops fetching `partition`.
    pub(crate) async fn release(&self, partition: &Partition) {
        partition.release_fetcher().await;
    }

    fn slot(&self, partition: &Partition, snapshot: &Snapshot) -> Option<Slot> {
        let id = partition.id;
        let node = self.context.registration.node_id;
        let registered = snapshot.image.partition(id.topic_id, id.partition)?;
        let leader = registered.leader.filter(|leader| *leader != node)?;

        let fetchers = per_leader_and_directory(
            snapshot.config.replica_fetchers,
            self.context.runtime.tasks.parallelism(),
            snapshot.image.brokers().count().saturating_sub(1),
            self.context.directories.online().count(),
        );
        Some(Slot {
            leader,
            directory: partition.directory_id(),
            is_in_sync: registered.isr.contains(&node),
            number: hash(id) % fetchers,
        })
    }
}

/// The number of fetchers for one leader and one log directory. Each leader gets at least the
/// `configured` number, `num.replica.fetchers`.
fn per_leader_and_directory(
    configured: usize,
    cores: usize,
    leaders: usize,
    directories: usize,
) -> usize {
    let for_cores = cores / CORES_PER_FETCHER / leaders.max(1);
    configured.max(for_cores).div_ceil(directories.max(1))
}

/// Leaders and directories get the partitions of a topic in turn. So the index is mixed: otherwise
/// all partitions of one leader could fall to the same fetcher.
fn hash(id: TopicIdPartition) -> usize {
    const GOLDEN_RATIO: u32 = 0x9e37_79b9;

    let topic_hash = id.topic_id.0.iter().fold(0u32, |hash, byte| {
        hash.wrapping_mul(31).wrapping_add(u32::from(*byte))
    });
    let sum = topic_hash.wrapping_add(id.partition.get() as u32);
    (sum.wrapping_mul(GOLDEN_RATIO) >> 16) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spare_cores_add_fetchers_to_the_configured_ones() {
        for (configured, cores, leaders, directories, expected) in [
            (1, 2, 2, 1, 1),
            (1, 2, 2, 8, 1),
            (3, 2, 2, 2, 2),
            (1, 32, 2, 1, 4),
            (1, 32, 2, 4, 1),
            (1, 32, 29, 1, 1),
        ] {
            let fetchers = per_leader_and_directory(configured, cores, leaders, directories);
            assert_eq!(fetchers, expected, "{cores} cores, {leaders} leaders");
        }
    }
}
