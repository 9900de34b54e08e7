//! How much damage the guarantees promise to survive. Within the promises every oracle holds; beyond
//! them data may be lost, and only some oracles hold, because nothing may be silently wrong.
//!
//! The functions of [`Plan`] here give the worst case, if every fault strikes. They are for drawing
//! plans and for their clients. Checks ask `excuses` what has really struck.

use std::collections::BTreeSet;
use std::fmt;

use super::{Args, DataLoss, Last, Plan};

/// The damage of a run, or of one topic of it, from least to most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Damage {
    /// Milena promises to survive it.
    Tolerated,
    /// Too many replicas lost acknowledged records that were not synced (beyond P1).
    UnsyncedLost,
    /// Too many replicas are corrupted (beyond P3).
    Corrupted,
    /// Too many disks are lost (beyond P1 or P2).
    DisksLost,
}

impl Damage {
    /// All of them.
    pub const ALL: [Damage; 4] = [
        Damage::Tolerated,
        Damage::UnsyncedLost,
        Damage::Corrupted,
        Damage::DisksLost,
    ];
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Damage::Tolerated => "tolerated",
            Damage::UnsyncedLost => "unsynced lost",
            Damage::Corrupted => "corrupted",
            Damage::DisksLost => "disks lost",
        })
    }
}

/// A promise that the faults exceed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Exceeded {
    /// P1: acks=all with `min.insync.replicas` m survives m - 1 losses. A power loss does not count
    /// for records that are synced before they are acknowledged; the loss of a disk does.
    P1,
    /// P2: a majority of the voters keeps its disks.
    P2,
    /// P3: fewer than `min.insync.replicas` replicas are corrupted.
    P3,
}

/// What protects data against faults.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Redundancy {
    /// The number of voters with the metadata log.
    pub voters: usize,
    /// `min.insync.replicas`: an acknowledged record is on at least this many disks.
    pub min_isr: usize,
    /// Whether records are synced before they are acknowledged.
    pub durable: bool,
}

/// The nodes that lost data in a run, by kind of loss.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DamagedNodes {
    unclean: BTreeSet<usize>,
    unsynced: BTreeSet<usize>,
    rotten: BTreeSet<usize>,
    replaced: BTreeSet<usize>,
}

impl DamagedNodes {
    /// Adds a loss of `node`.
    pub fn add_loss(&mut self, node: usize, data_loss: DataLoss) {
        let nodes = match data_loss {
            DataLoss::Nothing => return,
            DataLoss::Unclean => &mut self.unclean,
            DataLoss::Unsynced => &mut self.unsynced,
            DataLoss::Corruption => &mut self.rotten,
            DataLoss::Disk => &mut self.replaced,
        };
        nodes.insert(node);
    }

    /// The promises that are exceeded with `shape`.
    pub fn broken(&self, shape: Redundancy) -> BTreeSet<Exceeded> {
        let spare = shape.min_isr.saturating_sub(1);
        let lost = if shape.durable {
            self.replaced.len()
        } else {
            self.may_have_lost()
        };
        let kept = shape.voters.saturating_sub(self.replaced.len());

        let mut exceeded = BTreeSet::new();
        if lost > spare {
            exceeded.insert(Exceeded::P1);
        }
        if kept * 2 <= shape.voters {
            exceeded.insert(Exceeded::P2);
        }
        if self.rotten.len() > spare {
            exceeded.insert(Exceeded::P3);
        }
        exceeded
    }

    /// The number of nodes that may have lost unsynced records, as far as the others can tell. A
    /// replica that does not come back from a clean stop is no longer eligible (KIP-966).
    fn may_have_lost(&self) -> usize {
        let lost: BTreeSet<usize> = self.unsynced.union(&self.replaced).copied().collect();
        if lost.is_empty() {
            0
        } else {
            lost.union(&self.unclean).count()
        }
    }

    /// The damage of these losses with `shape`.
    pub fn damage(&self, shape: Redundancy) -> Damage {
        let broken = self.broken(shape);
        let spare = shape.min_isr.saturating_sub(1);
        if broken.contains(&Exceeded::P2) || self.replaced.len() > spare {
            Damage::DisksLost
        } else if broken.contains(&Exceeded::P3) {
            Damage::Corrupted
        } else if broken.contains(&Exceeded::P1) {
            Damage::UnsyncedLost
        } else {
            Damage::Tolerated
        }
    }
}

impl Plan {
    /// The losses of the brokers by all faults of the plan.
    fn damaged_nodes(&self) -> DamagedNodes {
        let mut damaged_nodes = DamagedNodes::default();
        for fault in &self.faults {
            if self.is_broker(fault.machine()) {
                damaged_nodes.add_loss(usize::from(fault.node()), fault.data_loss());
            }
        }

        let last = match self.last {
            _ if self.recovers_quorum() => DataLoss::Unsynced,
            Last::Power => DataLoss::Unsynced,
            Last::Kill => DataLoss::Unclean,
            Last::Nothing | Last::Stop => DataLoss::Nothing,
        };
        for node in 0..self.nodes {
            damaged_nodes.add_loss(usize::from(node), last);
        }

        damaged_nodes
    }

    /// The protection against faults.
    pub(crate) fn shape(&self, durable: bool) -> Redundancy {
        Redundancy {
            voters: usize::from(self.nodes),
            min_isr: usize::from(self.min_insync_replicas()),
            durable,
        }
    }

    /// The damage of the run for topics that sync before they acknowledge.
    pub fn damage(&self) -> Damage {
        let of_brokers = self.damaged_nodes().damage(self.shape(true));
        of_brokers.max(self.damage_of_controllers())
    }

    /// The damage of separate controllers. Their only disk has their votes and the metadata log,
    /// which no other node repairs.
    fn damage_of_controllers(&self) -> Damage {
        let faults = self
            .faults_of_nodes()
            .filter(|fault| !self.is_broker(fault.machine()));
        match faults.map(|fault| fault.data_loss()).max() {
            Some(DataLoss::Disk) => Damage::DisksLost,
            Some(DataLoss::Corruption) => Damage::Corrupted,
            _ => Damage::Tolerated,
        }
    }

    /// Whether topic `index` may lose acknowledged records: it does not sync them before, and too
    /// many nodes lost or may have lost unsynced data. Lost records may later appear at other
    /// offsets.
    pub fn may_lose_unsynced(&self, index: u16) -> bool {
        let durable = self
            .topics
            .get(usize::from(index))
            .is_none_or(|topic| topic.is_durable());
        !durable && self.damaged_nodes().damage(self.shape(false)) >= Damage::UnsyncedLost
    }

    /// Whether topic `index` may lose committed records, because they were not synced or by an
    /// unclean election.
    pub fn may_lose_records(&self, index: u16) -> bool {
        let topic = self.topics.get(usize::from(index));
        let allows = |knobs: &Args| knobs.get("unclean.leader.election.enable").unwrap_or(false);
        let elects_uncleanly =
            topic.is_some_and(|topic| topic.elects_uncleanly()) || self.knobs.iter().any(allows);
        (self.nodes > 1 && elects_uncleanly) || self.may_lose_unsynced(index)
    }

    /// Whether a file of one of several nodes is corrupted, which the others repair.
    pub fn repairs_corruption(&self) -> bool {
        self.nodes > 1
            && self
                .faults_of_nodes()
                .any(|fault| fault.data_loss() == DataLoss::Corruption)
    }

    /// Whether Milena promises to survive the faults of the plan.
    pub fn is_within_promises(&self) -> bool {
        self.damage() == Damage::Tolerated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn damaged_nodes(losses: &[(usize, DataLoss)]) -> DamagedNodes {
        let mut damaged_nodes = DamagedNodes::default();
        losses
            .iter()
            .for_each(|(node, data_loss)| damaged_nodes.add_loss(*node, *data_loss));
        damaged_nodes
    }

    const ALONE: Redundancy = Redundancy {
        voters: 1,
        min_isr: 1,
        durable: true,
    };
    const THREE: Redundancy = Redundancy {
        voters: 3,
        min_isr: 2,
        durable: true,
    };

    #[test]
    fn one_node_survives_power_losses_only() {
        assert_eq!(
            damaged_nodes(&[(0, DataLoss::Unsynced)]).damage(ALONE),
            Damage::Tolerated
        );

        let lazy = Redundancy {
            durable: false,
            ..ALONE
        };
        assert_eq!(
            damaged_nodes(&[(0, DataLoss::Unsynced)]).damage(lazy),
            Damage::UnsyncedLost
        );
        assert_eq!(
            damaged_nodes(&[(0, DataLoss::Corruption)]).damage(ALONE),
            Damage::Corrupted
        );
        assert_eq!(
            damaged_nodes(&[(0, DataLoss::Corruption), (0, DataLoss::Disk)]).damage(ALONE),
            Damage::DisksLost
        );
    }

    #[test]
    fn three_nodes_survive_one_loss_of_each_kind() {
        for data_loss in [DataLoss::Unsynced, DataLoss::Corruption, DataLoss::Disk] {
            assert_eq!(
                damaged_nodes(&[(1, data_loss), (1, data_loss)]).damage(THREE),
                Damage::Tolerated,
                "{data_loss:?}"
            );
        }

        assert_eq!(
            damaged_nodes(&[(0, DataLoss::Corruption), (1, DataLoss::Corruption)]).broken(THREE),
            [Exceeded::P3].into()
        );

        let gone = damaged_nodes(&[(0, DataLoss::Disk), (2, DataLoss::Disk)]);
        assert_eq!(gone.broken(THREE), [Exceeded::P1, Exceeded::P2].into());
        assert_eq!(gone.damage(THREE), Damage::DisksLost);
    }

    #[test]
    fn a_power_loss_of_all_nodes_loses_no_synced_record() {
        let dark = damaged_nodes(&[
            (0, DataLoss::Unsynced),
            (1, DataLoss::Unsynced),
            (2, DataLoss::Unsynced),
        ]);
        assert_eq!(dark.damage(THREE), Damage::Tolerated);

        let lazy = Redundancy {
            durable: false,
            ..THREE
        };
        assert_eq!(dark.damage(lazy), Damage::UnsyncedLost);

        // all were killed, and one of them lost power too: the others cannot tell which
        let killed = [
            (0, DataLoss::Unclean),
            (1, DataLoss::Unclean),
            (2, DataLoss::Unclean),
        ];
        assert_eq!(damaged_nodes(&killed).damage(lazy), Damage::Tolerated);
        assert_eq!(
            damaged_nodes(&[&killed[..], &[(2, DataLoss::Unsynced)]].concat()).damage(lazy),
            Damage::UnsyncedLost
        );
        assert_eq!(
            damaged_nodes(&[(2, DataLoss::Unsynced), (2, DataLoss::Unclean)]).damage(lazy),
            Damage::Tolerated
        );

        // two of five voters may be lost, and data on four of them survives three losses
        let four = Redundancy {
            voters: 5,
            min_isr: 4,
            durable: true,
        };
        let gone = damaged_nodes(&[
            (0, DataLoss::Disk),
            (1, DataLoss::Disk),
            (2, DataLoss::Disk),
        ]);
        assert_eq!(gone.broken(four), [Exceeded::P2].into());
    }
}
