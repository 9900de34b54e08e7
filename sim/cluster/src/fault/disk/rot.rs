//! A bit flips in a file of records. One replica cannot survive that: acknowledged records may be
//! lost if the damage looks like a torn tail. But reads must never return wrong data, and records
//! below the recovery point must never be truncated silently.
//!
//! Two cases cannot be detected: a base offset, which no checksum covers, that changes to another
//! one within a gap that compaction left before it; and one that changes between a fetch's check of
//! the headers and the sending of the bytes.

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, kind};
use crate::observation::{Observation, Rot};
use crate::plan::typed::arguments;
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "rot",
    what: "a bit flips in a file of records",
    counter: "disk: rotten bits",
    chance: Chance::Beyond(2),
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let which = schedule.random.below(1_000);
            schedule.add(at, "rot", Args::new().with("which", which));
        }
    },
    kinds: &[
        Kind {
            data_loss: DataLoss::Corruption,
            affects_disk: true,
            ..kind!("rot", AnyBit, flip_bit)
        },
        super::file_kind::FILE_ROT,
    ],
};

arguments! {
    struct AnyBit {
        which: usize,
    }
}

async fn flip_bit(cluster: Cluster, args: AnyBit) {
    let disk = cluster.disk();
    let files: Vec<String> = disk
        .files()
        .into_iter()
        .filter(|path| path.ends_with(".log") && cluster.may_rot(path))
        .collect();
    if files.is_empty() {
        return;
    }

    let path = &files[args.which % files.len()];
    let tp = cluster
        .plan()
        .partitions()
        .find(|tp| path.starts_with(&format!("{tp}/")));
    cluster.observe(&Observation::Rotted {
        tp,
        rot: Rot::Anywhere,
    });
    disk.flip_random_bit(path);
}
