//! Operations on one file fail, and all others work: EIO from a bad sector, or ENOSPC from a quota.
//! Only what depends on that file may be out of service. A few operations fail, or all until the
//! repair.

use milena_log::journal::{JOURNAL, is_marker_file};
use milena_world::FileKind;

use super::file_kind::Harm;
use super::{Op, UNTIL_REPAIR, repeated};
use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, kind};
use crate::plan::typed::{Argument, arguments};
use crate::plan::{Args, DataLoss};

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "one-file",
    what: "EIO or ENOSPC for one file, while all others work",
    counter: "disk: faults of one file",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            let op = schedule.pick(&["read", "write", "write", "sync", "open", "set-len"]);
            let effect = if schedule.random.below(3) == 0 {
                "enospc"
            } else {
                "eio"
            };
            let which = schedule.random.below(1_000);
            let few = schedule.random.between(1, 4);
            let times = schedule.pick(&[few, few, UNTIL_REPAIR]);
            let args = Args::new()
                .with("op", op)
                .with("harm", effect)
                .with("which", which)
                .with("times", times);

            match schedule.random.below(3) {
                0 => {
                    let kinds = FileKind::NAMES;
                    let file = schedule.pick(kinds);
                    let effect = schedule.pick(Harm::ALL);
                    let args = Args::new()
                        .with("file", file)
                        .with("op", op)
                        .with("harm", effect)
                        .with("times", times);
                    schedule.add(at, "file-fault", args);
                }
                _ => schedule.add(at, "one-file", args),
            }
        }
    },
    kinds: &[
        Kind {
            words: &[("op", Op::WORDS), ("harm", &["eio", "enospc"])],
            data_loss: DataLoss::Unsynced,
            needs_restart: true,
            affects_disk: true,
            impact: |_| Impact::Disk,
            ..kind!("one-file", OneFile, fail)
        },
        super::file_kind::FILE_FAULT,
    ],
};

arguments! {
    struct OneFile {
        which: usize,
        times: u64,
        op: Op,
        harm: Harm,
    }
}

async fn fail(cluster: Cluster, args: OneFile) {
    let disk = cluster.disk();

    // `which` means the same file with and without a journal, which has its own family
    let mut files = disk.files();
    files.retain(|path| path != JOURNAL && !is_marker_file(path));
    if files.is_empty() {
        return;
    }

    let path = &files[args.which % files.len()];
    disk.inject(repeated(args.op, args.harm.effect(), args.times).under(path));
    disk.count(|stats| stats.one_file += 1);
}
