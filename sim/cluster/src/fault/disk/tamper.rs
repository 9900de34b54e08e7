//! Another program changes files in the logs of a running node. An offset index is only a hint, and
//! an unknown file means nothing, so all guarantees hold.

use crate::cluster::Cluster;
use crate::fault::{Chance, Family, Kind, Target, kind};
use crate::plan::typed::{arguments, words};

const NAME: &str = "tamper";

/// The length of an entry of an offset index. Its last byte is the lowest of a position.
const ENTRY_BYTES: usize = 8;

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: NAME,
    what: "offset indexes of a running node are cut or falsified, or its logs get unknown files",
    counter: "did: tamper",
    chance: Chance::Aimed,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let how = schedule.pick(Change::ALL);
            schedule.add(at, NAME, Tampering { how }.into());
        }
    },
    kinds: &[Kind {
        affects_disk: true,
        may_be_silent: false,
        target: Target::PartOfPlan,
        ..kind!(NAME, Tampering, tamper)
    }],
};

arguments! {
    struct Tampering {
        how: Change,
    }
}

words! {
    /// What happens to each segment of the plan's topics that has an offset index.
    Change {
        ShortIndex = "short-index",
        WrongIndex = "wrong-index",
        UnknownFile = "unknown-file",
    }
}

async fn tamper(cluster: Cluster, args: Tampering) {
    let disk = cluster.disk();
    let dirs: Vec<String> = cluster
        .plan()
        .partitions()
        .map(|tp| format!("{tp}/"))
        .collect();
    let mut indexes = disk.files();
    indexes.retain(|path| path.ends_with(".index") && dirs.iter().any(|dir| path.starts_with(dir)));

    for path in indexes {
        let entries = disk.contents(&path).unwrap_or_default().len() / ENTRY_BYTES;
        if entries == 0 {
            continue;
        }

        match args.how {
            Change::ShortIndex => disk.write_durable(&path, &[]),
            Change::UnknownFile => disk.write_durable(&format!("{path}.bak"), &[]),
            Change::WrongIndex => {
                let byte = (entries / 2 + 1) * ENTRY_BYTES - 1;
                disk.flip_bit(&path, byte as u64 * 8);
            }
        }
        cluster.did(NAME);
    }
}
