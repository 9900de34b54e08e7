//! Faults of one kind of file, since the effect of a bad sector, a full quota or a flipped bit
//! depends on the file. `docs/simulate/disk-faults.md` says what must follow from each.

use std::time::Duration;

use milena_world::{DiskEffect, FileKind};

use super::{Op, repeated};
use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Kind, kind};
use crate::observation::{Observation, Rot};
use crate::plan::typed::{Argument, Arguments, arguments, words};
use crate::plan::{Args, DataLoss, PlanError};

/// How much longer a slow operation takes.
const SLOW: Duration = Duration::from_millis(500);

/// The next operations on one kind of file fail, or take long.
pub(super) const FILE_FAULT: Kind = Kind {
    data_loss: DataLoss::Unsynced,
    needs_restart: true,
    affects_disk: true,
    impact: |args| match FileFault::of(args).harm {
        // the slow operation may come at any time
        Harm::Slow => Impact::Unbounded,
        Harm::Eio | Harm::Enospc => Impact::Disk,
    },
    ..kind!("file-fault", FileFault, fail)
};

/// A bit flips in a file of one kind.
pub(super) const FILE_ROT: Kind = Kind {
    data_loss: DataLoss::Corruption,
    affects_disk: true,
    ..kind!("file-rot", FileRot, flip_bit)
};

words! {
    /// What happens to an operation.
    Harm {
        Eio = "eio",
        Enospc = "enospc",
        Slow = "slow",
    }
}

impl Harm {
    pub(super) fn effect(self) -> DiskEffect {
        match self {
            Harm::Eio => DiskEffect::Eio,
            Harm::Enospc => DiskEffect::Enospc,
            Harm::Slow => DiskEffect::Slow(SLOW),
        }
    }
}

impl Argument for FileKind {
    const WORDS: &[&str] = FileKind::NAMES;

    fn read(args: &Args, key: &str) -> Result<FileKind, PlanError> {
        Ok(FileKind::ALL[args.position(key, Self::WORDS)?].1)
    }

    fn text(&self) -> String {
        let named = FileKind::ALL.iter().find(|(_, kind)| kind == self);
        named.expect("every kind has a name").0.to_owned()
    }
}

arguments! {
    struct FileFault {
        times: u64,
        file: FileKind,
        op: Op,
        harm: Harm,
    }
}

async fn fail(cluster: Cluster, args: FileFault) {
    let fault = repeated(args.op, args.harm.effect(), args.times);
    cluster.disk().inject(fault.of(args.file));
}

arguments! {
    struct FileRot {
        which: usize,
        file: FileKind,
    }
}

async fn flip_bit(cluster: Cluster, args: FileRot) {
    let disk = cluster.disk();
    let files: Vec<String> = disk
        .files()
        .into_iter()
        .filter(|path| FileKind::of(path) == Some(args.file))
        .collect();
    let Some(path) = files.get(args.which % files.len().max(1)) else {
        return;
    };

    cluster.observe(&Observation::Rotted {
        tp: None,
        rot: Rot::Anywhere,
    });
    disk.flip_random_bit(path);
}
