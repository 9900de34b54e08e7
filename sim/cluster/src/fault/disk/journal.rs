//! Faults that aim at the journal. Its syncs and its replay are short, so that other families
//! rarely meet them.

use std::time::Duration;

use milena_world::{DiskEffect, DiskFault, DiskOp, FileKind};

use super::{Op, POLL_INTERVAL, until_struck};
use crate::cluster::Cluster;
use crate::cluster::journal::durable_run;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, FaultSchedule, Kind, kind};
use crate::plan::typed::{Argument, arguments, words};
use crate::plan::{Args, DataLoss};

/// How long to wait for the operation. After that the node crashes in any case.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The files that a replay writes and syncs.
const FILES: &[&str] = &["segment", "journal"];

words! {
    /// How a replay ends.
    Crash {
        Kill = "kill",
        Power = "power",
    }
}

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "journal",
    what: "the power fails during a sync of the journal, a node crashes during its replay, or a \
           write or sync for it fails",
    counter: "did: journal-power",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();
            match schedule.random.below(5) {
                0 | 1 => add_power_loss(schedule, at),
                2 | 3 => add_replay_crash(schedule, at),
                _ => add_error(schedule, at),
            }
        }
    },
    kinds: &[
        Kind {
            data_loss: DataLoss::Unsynced,
            affects_disk: true,
            impact: |_| Impact::Slow(Duration::ZERO),
            ..kind!("journal-power", JournalPower, cut_power_during_sync)
        },
        Kind {
            words: &[
                ("file", FILES),
                ("op", &["write", "sync"]),
                ("how", Crash::WORDS),
            ],
            data_loss: DataLoss::Unsynced,
            affects_disk: true,
            impact: |_| Impact::Slow(Duration::ZERO),
            ..kind!("replay-crash", ReplayCrash, crash_during_replay)
        },
    ],
};

fn add_power_loss(schedule: &mut FaultSchedule<'_>, at: u64) {
    let args = Args::new()
        .with("us", schedule.span(1_000, 1_000_000))
        .with("down_us", schedule.span(1_000, 500_000));
    schedule.add(at, "journal-power", args);
}

fn add_replay_crash(schedule: &mut FaultSchedule<'_>, at: u64) {
    let args = Args::new()
        .with("file", schedule.pick(FILES))
        .with("op", schedule.pick(&["write", "sync"]))
        .with("how", schedule.pick(Crash::ALL))
        .with("down_us", schedule.span(1_000, 500_000));
    schedule.add(at, "replay-crash", args);
}

fn add_error(schedule: &mut FaultSchedule<'_>, at: u64) {
    // while logs use the journal, most syncs of their segments are in the background
    let (file, op, harm) = schedule.pick(&[
        ("journal", "sync", "eio"),
        ("journal", "write", "eio"),
        ("journal", "write", "enospc"),
        ("segment", "sync", "eio"),
    ]);
    let args = Args::new()
        .with("file", file)
        .with("op", op)
        .with("harm", harm)
        .with("times", 1);
    schedule.add(at, "file-fault", args);

    // without this, a replay finds in the page cache what a failed sync has dropped
    let later = at + schedule.span(100, 3_000_000);
    schedule.add(later, "evict", Args::new());
}

arguments! {
    struct JournalPower {
        us: Duration,
        down_us: Duration,
    }
}

/// Lets a sync of the journal hang, then cuts the power. Groups that are written in the meantime
/// may survive although an earlier one is lost or torn.
async fn cut_power_during_sync(cluster: Cluster, args: JournalPower) {
    let span = args.us;
    let hang = DiskFault::once(DiskOp::Sync, DiskEffect::Slow(span + 2 * POLL_INTERVAL));
    let hangs = until_struck(&cluster, hang.of(FileKind::Journal), TIMEOUT).await;
    cluster.world.sleep(span).await;
    if cluster.is_healed() {
        return;
    }

    cluster.power_loss(args.down_us);
    if hangs {
        cluster.did("journal-power");
    }
}

arguments! {
    struct ReplayCrash {
        down_us: Duration,
        file: FileKind,
        op: Op,
        how: Crash,
    }
}

/// Cuts the power, and lets the next start crash at its first such operation.
async fn crash_during_replay(cluster: Cluster, args: ReplayCrash) {
    let down = args.down_us;
    cluster.power_loss(down);

    let hang = DiskFault::once(args.op.into(), DiskEffect::Slow(2 * POLL_INTERVAL));
    let hangs = until_struck(&cluster, hang.of(args.file), down + TIMEOUT).await;
    if cluster.is_healed() {
        return;
    }

    // a replay ends by emptying the journal, before the node serves
    if hangs && !cluster.is_up() && durable_run(&cluster.disk()).is_some() {
        cluster.did("replay-crash");
    }

    match args.how {
        Crash::Kill => cluster.kill(down),
        Crash::Power => cluster.power_loss(down),
    }
}
