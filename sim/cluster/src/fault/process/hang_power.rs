//! A sync of records hangs, and the power fails before it ends. Other operations in the meantime,
//! such as a roll, a compaction or a checkpoint, may be durable while the records are not. The time
//! windows of such operations are narrow, so the power fails at one of them and not at a random
//! time.

use std::time::Duration;

use milena_runtime::select;
use milena_world::{DiskEffect, DiskFault, DiskOp, FileKind};

use crate::cluster::Cluster;
use crate::fault::disk::{Op, POLL_INTERVAL, until_struck};
use crate::fault::impact::Impact;
use crate::fault::{Act, Chance, Family, Kind};
use crate::plan::act::retention_ms;
use crate::plan::topics::COMPACTED;
use crate::plan::typed::{Arguments, arguments};
use crate::plan::{Args, DataLoss};

/// How long to wait for a sync of records. After that the power fails at the operation in any case.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The operations at which the power may fail.
const BESIDE: &[Op] = &[Op::Open, Op::Write, Op::Name, Op::Sync, Op::SyncDir];

/// More operations than happen while a sync hangs.
const NEVER: u64 = 100_000;

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: "hang-power",
    what: "a sync of records hangs, and the power fails at another disk operation",
    counter: "disk: power losses while a sync hung",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() {
            let at = schedule.moment();

            // at an early operation, or after everything that does not need the sync
            let nth = if schedule.random.below(3) == 0 {
                schedule.span(1, 64)
            } else {
                NEVER
            };
            let op = schedule.pick(BESIDE);
            let args = Args::new()
                .with("us", schedule.span(500_000, 5_000_000))
                .with("op", op)
                .with("nth", nth)
                .with("down_us", schedule.span(1_000, 1_000_000));
            let kind = if schedule.random.below(2) == 0 {
                "hang-power"
            } else {
                "hang-keyed-power"
            };
            schedule.add(at, kind, args);
        }
    },
    kinds: &[
        kind("hang-power", |cluster, args| {
            let under = cluster.topic_prefix().to_owned();
            Box::pin(strike(cluster, HangPower::of(&args), under))
        }),
        // a compaction that takes uncommitted records for committed is only found if the sync of
        // the compacted topic hangs
        kind("hang-keyed-power", |cluster, args| {
            let has_keyed = retention_ms(cluster.plan()).is_some();
            let under = if has_keyed {
                COMPACTED.topic_name()
            } else {
                cluster.topic_prefix().to_owned()
            };
            Box::pin(strike(cluster, HangPower::of(&args), under))
        }),
    ],
};

const fn kind(name: &'static str, act: Act) -> Kind {
    Kind {
        data_loss: DataLoss::Unsynced,
        affects_disk: true,
        impact: |_| Impact::Slow(Duration::ZERO),
        ..Kind::new(name, act).taking::<HangPower>()
    }
}

arguments! {
    struct HangPower {
        us: Duration,
        nth: u64,
        down_us: Duration,
        op: Op,
    }
}

/// Lets a sync hang of a segment whose path begins with `under`, then cuts the power.
async fn strike(cluster: Cluster, args: HangPower, under: String) {
    let disk = cluster.disk();
    let span = args.us;
    let hang = DiskFault::once(DiskOp::Sync, DiskEffect::Slow(span + 2 * POLL_INTERVAL));
    let hang = hang.under(&under).of(FileKind::Segment);
    let hangs = until_struck(&cluster, hang, TIMEOUT).await;

    select! {
        () = disk.operated(args.op.into(), args.nth) => {}
        () = cluster.world.sleep(span) => {}
    }

    if !cluster.is_healed() {
        disk.count(|stats| stats.hung += u64::from(hangs));
        cluster.power_loss(args.down_us);
    }
}
