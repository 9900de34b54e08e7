//! Notes which disks have been busy. A controller compares a slow disk only with disks that had as
//! much work, and remembers that work for a while. So such a disk may be sidelined late.

use std::collections::VecDeque;
use std::time::Duration;

use crate::cluster::Cluster;
use crate::excuses::Circumstance;
use crate::fault::process::sickness;

/// A disk is busy if it has so many syncs within [`WINDOW`]. With a block for each, that is the
/// 256 KiB/s below which a disk is compared with all others.
const BUSY_SYNCS: u64 = 512;
const WINDOW: Duration = Duration::from_secs(8);

/// The recent counts of syncs of one node's disks.
pub(super) struct SyncRate {
    node: u16,
    member: Cluster,
    counts: VecDeque<(Duration, u64)>,
}

impl SyncRate {
    /// For the node whose disk the plan makes slow for good, if there is one.
    pub(super) fn of_sick_disk(cluster: &Cluster) -> Option<SyncRate> {
        let faults = &cluster.plan().faults;
        let fault = faults.iter().find(|fault| sickness::is_slow_disk(fault))?;
        Some(SyncRate {
            node: fault.node(),
            member: cluster.nodes().nth(fault.node().into())?,
            counts: VecDeque::new(),
        })
    }

    /// Takes the count of this moment.
    pub(super) fn look(&mut self) {
        let now = self.member.world.now();
        let syncs = self.member.disks().map(|disk| disk.stats().syncs).sum();
        self.counts.push_back((now, syncs));
        self.counts.retain(|(at, _)| *at + WINDOW >= now);

        let (_, oldest) = self.counts[0];
        if syncs.saturating_sub(oldest) >= BUSY_SYNCS {
            self.member
                .excuses
                .note(Circumstance::BusyDisk(self.node, now));
        }
    }
}
