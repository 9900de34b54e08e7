//! Operations on one file fail, and all others work: EIO from a bad sector, or ENOSPC from a quota.
//! Only what depends on that file may be out of service.

use milena_log::journal::{JOURNAL, is_marker_file};
use milena_world::{DiskEffect, DiskFault, FileKind, When};

use super::OP_NAMES;
use crate::fault::{Chance, Family, Kind};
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
            let times = schedule.random.between(1, 4);
            let args = Args::new()
                .with("op", op)
                .with("harm", effect)
                .with("which", which)
                .with("times", times);

            match schedule.random.below(3) {
                0 => {
                    let kinds = FileKind::NAMES;
                    let file = schedule.pick(kinds);
                    let effect = schedule.pick(&["eio", "enospc", "slow"]);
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
            name: "one-file",
            numbers: &["which", "times"],
            words: &[("op", OP_NAMES), ("harm", &["eio", "enospc"])],
            data_loss: DataLoss::Unsynced,
            needs_restart: true,
            affects_disk: true,
            act: |cluster, args| {
                Box::pin(async move {
                    let disk = cluster.disk();

                    // `which` means the same file with and without a journal, which has its own
                    // family
                    let mut files = disk.files();
                    files.retain(|path| path != JOURNAL && !is_marker_file(path));
                    if files.is_empty() {
                        return;
                    }

                    let under =
                        files[args.number("which").unsigned_abs() as usize % files.len()].clone();
                    let times = u32::try_from(args.number("times")).unwrap_or(1).max(1);
                    let effect: String = args.get("harm").expect("a fault has all its arguments");
                    let effect = if effect == "eio" {
                        DiskEffect::Eio
                    } else {
                        DiskEffect::Enospc
                    };
                    let op = super::op(&args);
                    disk.inject(DiskFault {
                        under,
                        when: When::Next(times),
                        ..DiskFault::once(op, effect)
                    });
                    disk.count(|stats| stats.one_file += 1);
                })
            },
        },
        super::file_kind::FILE_FAULT,
    ],
};
