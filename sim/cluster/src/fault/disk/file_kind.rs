//! Faults of one kind of file, since the effect of a bad sector, a full quota or a flipped bit
//! depends on the file. `docs/simulate/disk-faults.md` says what must follow from each.

use std::time::Duration;

use milena_world::{DiskEffect, DiskFault, FileKind, When};

use super::OP_NAMES;
use crate::fault::Kind;
use crate::observation::{Observation, Rot};
use crate::plan::DataLoss;

/// How much longer a slow operation takes.
const SLOW: Duration = Duration::from_millis(500);

/// The next operations on one kind of file fail, or take long.
pub(super) const FILE_FAULT: Kind = Kind {
    name: "file-fault",
    numbers: &["times"],
    words: &[
        ("file", FileKind::NAMES),
        ("op", OP_NAMES),
        ("harm", &["eio", "enospc", "slow"]),
    ],
    data_loss: DataLoss::Unsynced,
    needs_restart: true,
    affects_disk: true,
    act: |cluster, args| {
        Box::pin(async move {
            let times = u32::try_from(args.number("times")).unwrap_or(1).max(1);
            let word = |key| {
                args.get::<String>(key)
                    .expect("a fault has all its arguments")
            };
            let effect = match word("harm").as_str() {
                "eio" => DiskEffect::Eio,
                "enospc" => DiskEffect::Enospc,
                _ => DiskEffect::Slow(SLOW),
            };
            let fault = DiskFault {
                when: When::Next(times),
                ..DiskFault::once(super::op(&args), effect)
            };
            let kind = FileKind::named(&word("file")).expect("plans have known kinds only");
            cluster.disk().inject(fault.of(kind));
        })
    },
};

/// A bit flips in a file of one kind.
pub(super) const FILE_ROT: Kind = Kind {
    name: "file-rot",
    numbers: &["which"],
    words: &[("file", FileKind::NAMES)],
    data_loss: DataLoss::Corruption,
    needs_restart: false,
    affects_disk: true,
    act: |cluster, args| {
        Box::pin(async move {
            let disk = cluster.disk();
            let kind: String = args.get("file").expect("a fault has all its arguments");
            let kind = FileKind::named(&kind);
            let files: Vec<String> = disk
                .files()
                .into_iter()
                .filter(|path| FileKind::of(path) == kind)
                .collect();
            let which = args.number("which").unsigned_abs() as usize;
            let Some(path) = files.get(which % files.len().max(1)) else {
                return;
            };

            cluster.observe(&Observation::Rotted {
                tp: None,
                rot: Rot::Anywhere,
            });
            disk.flip_random_bit(path);
        })
    },
};
