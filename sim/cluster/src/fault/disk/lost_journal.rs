//! A node loses power, and its journal is removed or damaged before it starts again. A single node
//! may lose the last records of the logs that used it. With other replicas nothing acknowledged may
//! be lost, even if they all lost power too and the damaged node is back first.

use milena_log::journal::JOURNAL;
use milena_log::journal::format::BLOCK;
use milena_world::DiskControl;

use crate::cluster::Cluster;
use crate::cluster::journal::{bit_of_vouched_group, durable_markers};
use crate::fault::{Chance, Family, FaultSchedule, Kind, Target, kind};
use crate::observation::{Observation, Rot};
use crate::plan::typed::{arguments, words};
use crate::plan::{Args, DataLoss};

/// The kind.
pub const NAME: &str = "lost-journal";

words! {
    /// What happens to the file.
    Damage {
        /// The file is gone.
        Removed = "removed",
        /// The file loses its end.
        Cut = "cut",
        /// A bit flips in both headers.
        Headers = "headers",
        /// A bit flips in a group that was synced.
        Group = "group",
    }
}

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "the journal of a node without power is removed or corrupted",
    counter: "did: lost-journal",
    chance: Chance::Beyond(2),
    draw,
    kinds: &[Kind {
        data_loss: DataLoss::Corruption,
        affects_disk: true,
        target: Target::StoppedNode,
        ..kind!(NAME, LostJournal, strike)
    }],
};

fn draw(schedule: &mut FaultSchedule<'_>) {
    // leave enough time before and after the fault
    let at = schedule.duration_us / 4 + schedule.random.below(schedule.duration_us / 2 + 1);
    let damaged = schedule.node();
    let down = schedule.span(1_000, 500_000);
    let power = |node: u64, down: u64| Args::new().with("node", node).with("down_us", down);
    schedule.add(at, "power", power(damaged, down));

    let args = Args::new()
        .with("node", damaged)
        .with("how", schedule.pick(Damage::ALL))
        .with("which", schedule.random.below(1_000_000));

    // faults of nearly the same moment begin in any order, and the node is down for at least 1 ms
    schedule.add(at + 500, NAME, args);

    if schedule.random.below(2) == 0 {
        for other in (0..u64::from(schedule.nodes)).filter(|node| *node != damaged) {
            let longer = down + schedule.span(100_000, 5_000_000);
            schedule.add(at, "power", power(other, longer));
        }
    }
}

arguments! {
    struct LostJournal {
        which: u64,
        how: Damage,
    }
}

async fn strike(cluster: Cluster, args: LostJournal) {
    let disk = cluster.disk();
    if cluster.node.is_up() || !damage(&disk, args) {
        return;
    }

    disk.note_destroyed(JOURNAL);

    // the other logs must keep all their records
    let mut marked = disk.durable_names("");
    marked.retain(|dir| !durable_markers(&disk, dir).is_empty());
    for dir in &marked {
        let tp = cluster
            .plan()
            .partitions()
            .find(|tp| tp.to_string() == *dir);
        let rot = Rot::Anywhere;
        cluster.observe(&Observation::Rotted { tp, rot });
    }

    if !marked.is_empty() {
        cluster.did(NAME);
    }
}

/// Returns whether the journal had the part that is to be damaged.
fn damage(disk: &DiskControl, LostJournal { which, how }: LostJournal) -> bool {
    let Some(bytes) = disk.contents(JOURNAL).filter(|bytes| !bytes.is_empty()) else {
        return false;
    };

    match how {
        Damage::Removed => disk.remove_durable(JOURNAL),
        Damage::Cut => {
            disk.write_durable(JOURNAL, &bytes[..which as usize % bytes.len()]);
            true
        }
        Damage::Headers => {
            // a header has more than 256 bytes
            let bit = which % (256 * 8);
            disk.flip_bit(JOURNAL, BLOCK * 8 + bit);
            disk.flip_bit(JOURNAL, bit)
        }
        Damage::Group => {
            bit_of_vouched_group(disk, which).is_some_and(|bit| disk.flip_bit(JOURNAL, bit))
        }
    }
}
