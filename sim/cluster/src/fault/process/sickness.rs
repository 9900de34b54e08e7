//! A node is half dead: it still sends heartbeats, but cannot do its work. It stays so until the
//! others have shown that they go on.

use std::time::Duration;

use milena_runtime::Lane;
use milena_world::{DiskProfile, Stream};

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Kind, Target, kind};
use crate::plan::typed::{Arguments, arguments, words};
use crate::plan::{DataLoss, Fault};

/// Its name in plans.
pub const NAME: &str = "sick";
/// How long a sync takes on the slow disk.
const SLOW_SYNC_NS: (u64, u64) = (1_000_000_000, 5_000_000_000);

pub(super) const KIND: Kind = Kind {
    data_loss: DataLoss::Unsynced,
    affects_disk: true,
    target: Target::PartOfPlan,
    impact: |_| Impact::Slow(Duration::ZERO),
    ..kind!(NAME, Sick, fall_sick)
};

words! {
    /// What is wrong with the node.
    #[non_exhaustive]
    Sickness {
        /// No call to a disk ends.
        HungDisk = "hung-disk",
        /// Each sync of a disk takes seconds.
        SlowDisk = "slow-disk",
        /// A disk has no free byte.
        FullDisk = "full-disk",
        /// The threads of the data lane are blocked.
        Blocked = "blocked",
        /// The node loses its connections, and only it can open new ones.
        Unreachable = "unreachable",
    }
}

arguments! {
    struct Sick {
        how: Sickness,
    }
}

/// Any sickness of the first node.
pub fn draw(at_us: u64, random: &mut Stream) -> Fault {
    let how = Sickness::ALL[random.below(Sickness::ALL.len() as u64) as usize];
    Fault::new(at_us, NAME, Sick { how }.into())
}

/// Whether `fault` is a sickness in which no follower gets records from the node.
pub fn stops_replication(fault: &Fault) -> bool {
    let is_stopped = |sick: Sick| matches!(sick.how, Sickness::Blocked | Sickness::Unreachable);
    fault.kind == NAME && Sick::read(&fault.args).is_ok_and(is_stopped)
}

/// Whether `fault` is the sickness in which each sync takes seconds.
pub fn is_slow_disk(fault: &Fault) -> bool {
    let is_slow = |sick: Sick| sick.how == Sickness::SlowDisk;
    fault.kind == NAME && Sick::read(&fault.args).is_ok_and(is_slow)
}

async fn fall_sick(cluster: Cluster, args: Sick) {
    if cluster.is_healed() {
        return;
    }

    let node = &cluster.node;
    let disk = cluster.disk();
    node.let_calls_block();
    match args.how {
        Sickness::HungDisk => disk.stall(),
        Sickness::SlowDisk => disk.set_profile(DiskProfile {
            sync_ns: SLOW_SYNC_NS,
            ..DiskProfile::default()
        }),
        Sickness::FullDisk => disk.set_capacity(Some(disk.used())),
        Sickness::Blocked => node.block_lane(Lane::Data),
        Sickness::Unreachable => {
            node.set_accept(|kernel| kernel.backlog = 0);
            for other in cluster.world.nodes() {
                cluster.world.reset_connections(node, &other);
            }
        }
    }

    cluster.did(NAME);
    cluster.stay_sick().await;
    node.unblock_lane(Lane::Data);
}
