//! A node loses power and stays down until the other nodes have accepted records without it. Every
//! record that they acknowledged together must still be there, whenever the node went down.

use crate::fault::{Chance, Family, Kind};
use crate::plan::{Args, DataLoss, Plan};

/// The kind.
const NAME: &str = "absent";

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "a node loses power and stays down; once everything else is repaired, the others must \
           accept records without it",
    counter: "did: absent",
    chance: Chance::Between,
    draw: |schedule| {
        let at = schedule.moment();
        schedule.add(at, NAME, Args::new());
    },
    kinds: &[Kind {
        name: NAME,
        numbers: &[],
        words: &[],
        data_loss: DataLoss::Unsynced,
        needs_restart: false,
        affects_disk: false,
        act: |cluster, _| Box::pin(async move { cluster.power_off() }),
    }],
};

impl Plan {
    /// Whether a controller stays down until the others have shown that they go on. None of them
    /// may leave the quorum in the meantime.
    pub(crate) fn misses_a_voter(&self) -> bool {
        self.faults.iter().any(|fault| fault.kind == NAME)
    }
}
