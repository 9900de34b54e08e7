//! A write goes to another place on the disk, while the page cache has it where it belongs. Old
//! data is overwritten and the new data is missing, which shows only after the pages are evicted or
//! the machine restarts. One replica cannot survive that, but it must detect it. The exception is a
//! whole batch that replaces one with the same offset and length in another partition's log,
//! because Kafka's format does not say which partition a batch belongs to.

use milena_world::DiskEffect;

use super::{Op, repeated};
use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, kind};
use crate::observation::{Observation, Rot};
use crate::plan::typed::arguments;
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "misdirect",
    what: "a write goes to another place on the disk, but not in the page cache",
    counter: "disk: misdirected writes",
    chance: Chance::Beyond(1),
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let times = schedule.random.between(1, 3);
            schedule.add(at, "misdirect", Args::new().with("times", times));

            // without this, reads see the page cache
            if schedule.random.below(2) == 0 {
                let later = at + schedule.span(1_000, 2_000_000);
                schedule.add(later, "evict", Args::new());
            }
        }
    },
    kinds: &[Kind {
        data_loss: DataLoss::Corruption,
        affects_disk: true,
        ..kind!("misdirect", Misdirect, misdirect)
    }],
};

arguments! {
    struct Misdirect {
        times: u64,
    }
}

async fn misdirect(cluster: Cluster, args: Misdirect) {
    // any file may be overwritten, and any log may miss a write
    cluster.observe(&Observation::Rotted {
        tp: None,
        rot: Rot::Anywhere,
    });
    cluster.observe(&Observation::Misdirected);

    let fault = repeated(Op::Write, DiskEffect::Misdirect, args.times);
    cluster.disk().inject(fault.under(cluster.topic_prefix()));
}
