//! A bit flips among records below the durable recovery point, and the node restarts later. One
//! replica cannot survive that, but reads must never return wrong data, and records below the
//! recovery point must never be truncated silently.

use std::time::Duration;

use crate::cluster::{Cluster, durable_claims, records_below};
use crate::excuses::METADATA_LOG;
use crate::fault::{Chance, Family, Kind, Target, kind};
use crate::observation::{Observation, Rot};
use crate::plan::companions::is_of_companion;
use crate::plan::typed::arguments;
use crate::plan::{Args, DataLoss};

/// How long to wait for a recovery point above zero.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How often it is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Its name.
pub const NAME: &str = "rot-vouched";
/// The kind for the logs in which coordinators and companions keep their state.
pub const OF_STATE: &str = "rot-state";

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "a bit flips among records below the recovery point, and the node restarts",
    counter: "rot: below the recovery point",
    chance: Chance::Beyond(4),
    draw: |schedule| {
        for _ in 0..schedule.times().min(2) {
            let at = schedule.moment();
            let which = schedule.random.below(1_000_000);
            schedule.add(at, NAME, Args::new().with("which", which));
            let kind = schedule.pick(&["kill", "power", "stop"]);
            let later = at + schedule.span(10_000, 5_000_000);
            let down = schedule.span(1_000, 500_000);
            schedule.add(later, kind, Args::new().with("down_us", down));
        }
    },
    kinds: &[
        Kind {
            data_loss: DataLoss::Corruption,
            affects_disk: true,
            target: Target::PartOfPlan,
            ..kind!(NAME, VouchedBit, flip_bit, logs_of_plan)
        },
        Kind {
            data_loss: DataLoss::Corruption,
            affects_disk: true,
            target: Target::PartOfPlan,
            ..kind!(OF_STATE, VouchedBit, flip_bit, logs_with_state)
        },
    ],
};

arguments! {
    struct VouchedBit {
        which: u64,
    }
}

/// The names of the logs that a fault may strike on a node, with the first choice first.
type Candidates = fn(&Cluster, u64) -> Vec<String>;

fn logs_of_plan(cluster: &Cluster, _: u64) -> Vec<String> {
    cluster
        .plan()
        .partitions()
        .map(|tp| tp.to_string())
        .collect()
}

fn logs_with_state(cluster: &Cluster, which: u64) -> Vec<String> {
    let has_state = |name: &String| name.starts_with("__") || is_of_companion(name);
    let mut names = cluster.disk().durable_names("");
    names.retain(|name| has_state(name) && name != METADATA_LOG);

    let first = which as usize % names.len().max(1);
    names.rotate_left(first);
    names
}

async fn flip_bit(cluster: Cluster, args: VouchedBit, candidates: Candidates) {
    let until = cluster.world.now() + TIMEOUT;
    while cluster.world.now() < until {
        let disk = cluster.disk();
        let claims = durable_claims(&disk, &cluster.plan().moved());

        for name in candidates(&cluster, args.which) {
            if let Some(recovery_point) = claims.get(&name)
                && let Some((path, bit)) = records_below(&disk, &name, *recovery_point, args.which)
            {
                let tp = cluster
                    .plan()
                    .partitions()
                    .find(|tp| tp.to_string() == name);
                let rot = Rot::Vouched;
                cluster.observe(&Observation::Rotted { tp, rot });
                disk.flip_bit(&path, bit);
                return;
            }
        }

        cluster.world.sleep(POLL_INTERVAL).await;
    }
}
