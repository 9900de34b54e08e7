//! The logs on a disk are put back to an earlier state, as from a snapshot of the volume. Nothing
//! acknowledged may be lost, even if all nodes were down and this one is back first.

use std::time::Duration;

use super::side_file::{End, end_process};
use crate::cluster::Cluster;
use crate::fault::{Chance, Family, FaultSchedule, Kind, kind};
use crate::plan::typed::arguments;
use crate::plan::{Args, DataLoss};

const NAME: &str = "old-disk";

/// The family. It chooses the nodes of its faults itself.
pub const FAMILY: Family = Family {
    name: NAME,
    what: "all nodes stop or crash, and the first one returns with an older copy of its logs",
    counter: "did: old-disk",
    chance: Chance::Aimed,
    draw,
    kinds: &[Kind {
        data_loss: DataLoss::Disk,
        affects_disk: true,
        ..kind!(NAME, OldDisk, strike)
    }],
};

arguments! {
    struct OldDisk {
        age_us: Duration,
        down_us: Duration,
        end: End,
    }
}

fn draw(schedule: &mut FaultSchedule<'_>) {
    let quarter = schedule.duration_us / 4;
    let copied_at = quarter + schedule.random.below(quarter + 1);
    let age = schedule.random.between(quarter / 4, quarter);
    let restored = schedule.node();
    let outage = |node: u64, down: u64| Args::new().with("node", node).with("down_us", down);

    // Such a copy has the proof of a clean shutdown, but not of the last one.
    if schedule.random.below(3) == 0 {
        schedule.add(
            copied_at.saturating_sub(500_000),
            "stop",
            outage(restored, 600_000),
        );
    }

    let args = outage(restored, schedule.span(1_000, 500_000))
        .with("age_us", age)
        .with("end", schedule.pick(End::ALL));
    schedule.add(copied_at, NAME, args);

    // The others go down first, so that the restored node stays eligible.
    for other in (0..u64::from(schedule.nodes)).filter(|node| *node != restored) {
        let at = (copied_at + age).saturating_sub(schedule.span(1_000, 500_000));
        let kind = schedule.pick(&["stop", "kill", "power"]);
        let down = schedule.random.between(1_000_000, 8_000_000);
        schedule.add(at, kind, outage(other, down));
    }
}

async fn strike(cluster: Cluster, args: OldDisk) {
    if !cluster.has_run() {
        return;
    }

    let copy = cluster.copy_disk();
    cluster.world.sleep(args.age_us).await;
    if end_process(&cluster, args.end, args.down_us).await {
        cluster.restore_disk(copy);
        cluster.did(NAME);
    }
}
