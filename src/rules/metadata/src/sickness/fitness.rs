//! What the sicknesses of a cluster mean for one replica. The controller and the leaders must agree
//! on that, or a leader would ask again and again for an ISR that it cannot get.

use milena_types::{NodeId, Uuid};

use super::messages::{Sickness, Sidelined};
use crate::image::Partition;

/// How well a replica does its work, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Fitness {
    /// An ISR with this replica commits nothing.
    Stopped,
    /// It takes records, but is slow, cannot read old ones, or is on probation.
    Weak,
    Healthy,
}

impl Fitness {
    /// The fitness of a replica that `case` affects.
    pub(crate) fn under(case: &Sidelined) -> Fitness {
        match case.sickness {
            // Joining its ISRs is how it shows that the loop has ended.
            Sickness::Restarting => Fitness::Healthy,
            // It works wherever records still reach it. Each ISR is judged by its own links.
            Sickness::Unreachable => Fitness::Healthy,
            _ if case.may_be_slow => Fitness::Weak,
            Sickness::Slow | Sickness::Unreadable | Sickness::Recovering => Fitness::Weak,
            _ => Fitness::Stopped,
        }
    }

    /// How many other members an ISR needs to do without such a replica, whatever
    /// `min.insync.replicas` allows. A slow second copy is better than none.
    pub(crate) fn others_needed(self) -> usize {
        match self {
            Fitness::Stopped => 1,
            Fitness::Weak | Fitness::Healthy => 2,
        }
    }
}

/// The fitness of the replica of `partition` on `broker`.
pub(crate) fn fitness(all: &[Sidelined], partition: &Partition, broker: NodeId) -> Fitness {
    let mut worst = Fitness::Healthy;
    for sidelined in all
        .iter()
        .filter(|sidelined| sidelined.broker == broker.get())
    {
        let is_affected = match (sidelined.directory, partition.directory_of(broker)) {
            // A log whose creation hangs has not been assigned to its directory yet.
            (Some(sick), Some(assigned)) => assigned == Uuid(sick) || assigned.is_reserved(),
            _ => true,
        };

        if is_affected {
            worst = worst.min(Fitness::under(sidelined));
        }
    }
    worst
}

/// Whether `broker` is sidelined for its broken links. It gets no leadership then.
pub(crate) fn is_cut_off(all: &[Sidelined], broker: NodeId) -> bool {
    all.iter()
        .any(|case| case.broker == broker.get() && case.sickness == Sickness::Unreachable)
}

/// Whether the replica on `broker` stays out of an ISR that has enough members. A weak one may join
/// to take the place of one that is stopped or cut off, or as the second member.
pub fn is_kept_out(all: &[Sidelined], partition: &Partition, broker: NodeId) -> bool {
    let own = fitness(all, partition, broker);
    let is_worse = |&member: &NodeId| {
        fitness(all, partition, member) < own || (own == Fitness::Weak && is_cut_off(all, member))
    };
    own != Fitness::Healthy
        && partition.isr.len() >= own.others_needed()
        && !partition.isr.iter().any(is_worse)
}
