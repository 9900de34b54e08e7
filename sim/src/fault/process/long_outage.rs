//! A node loses power and stays down until the other nodes have accepted records without it. Every record that they
//! acknowledged together must still be there, whenever the node went down.

use super::{Chance, DataLoss, Family, Kind};
use crate::plan::Args;

/// The kind.
pub(crate) const NAME: &str = "absent";

/// The family.
pub(super) const FAMILY: Family = Family {
    name: NAME,
    what: "a node loses power and stays down; once everything else is repaired, the others must accept records without it",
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
