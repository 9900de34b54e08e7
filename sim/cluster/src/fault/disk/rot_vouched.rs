//! A bit flips among records below the durable recovery point, and the node restarts later. One
//! replica cannot survive that, but reads must never return wrong data, and records below the
//! recovery point must never be truncated silently.

use std::time::Duration;

use crate::cluster::{Cluster, durable_claims, records_below};
use crate::fault::{Chance, Family, Kind, Target, kind};
use crate::observation::{Observation, Rot};
use crate::plan::typed::arguments;
use crate::plan::{Args, DataLoss};

/// How long to wait for a recovery point above zero.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How often it is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Its name.
pub const NAME: &str = "rot-vouched";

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
    kinds: &[Kind {
        data_loss: DataLoss::Corruption,
        affects_disk: true,
        target: Target::PartOfPlan,
        ..kind!(NAME, VouchedBit, flip_bit)
    }],
};

arguments! {
    struct VouchedBit {
        which: u64,
    }
}

async fn flip_bit(cluster: Cluster, args: VouchedBit) {
    let until = cluster.world.now() + TIMEOUT;
    while cluster.world.now() < until {
        let disk = cluster.disk();
        let claims = durable_claims(&disk, &cluster.plan().moved());

        for tp in cluster.plan().partitions() {
            if let Some(recovery_point) = claims.get(&tp.to_string())
                && let Some((path, bit)) = records_below(&disk, tp, *recovery_point, args.which)
            {
                cluster.observe(&Observation::Rotted {
                    tp: Some(tp),
                    rot: Rot::Vouched,
                });
                disk.flip_bit(&path, bit);
                return;
            }
        }

        cluster.world.sleep(POLL_INTERVAL).await;
    }
}
