//! One task stands still after a mark, between a check and its act, while all else goes on.
//!
//! No list has all marks, so a plan names them by a hash: the marks fall into `among` classes, and
//! the fault waits for class number `mark`. With few classes it meets some mark soon, and a rare
//! mark has nearly the chance of a frequent one. With [`EXACT`] classes it names one mark.

use std::time::Duration;

use milena_world::{Hold, digest};

use crate::cluster::Cluster;
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, Target, kind};
use crate::plan::typed::arguments;
use crate::plan::{DataLoss, Fault};

/// The task goes on afterwards.
pub const HOLD: &str = "hold-task";
/// The machine loses power while the task is held.
pub const HOLD_THEN_POWER: &str = "hold-task-power";

/// So many classes that two marks hardly share one.
const EXACT: u64 = 1_000_000_000;
/// How long the machine is without power.
const DOWN: Duration = Duration::from_millis(100);

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: HOLD,
    what: "one task stands still after a mark while all others go on; the power may fail meanwhile",
    counter: "did: held a task",
    chance: Chance::Usual,
    draw: |schedule| {
        for _ in 0..schedule.times() * 2 {
            let among = schedule.pick(&[4, 16, 16, 64]);
            let args = HoldTask {
                mark: schedule.random.below(among),
                among,
                within_us: Duration::from_micros(schedule.span(500_000, 4_000_000)),
                us: Duration::from_micros(schedule.span(1_000, 4_000_000)),
            };

            let at = schedule.moment();
            let kind = schedule.pick(&[HOLD, HOLD, HOLD, HOLD, HOLD, HOLD_THEN_POWER]);
            schedule.add(at, kind, args.into());
        }
    },
    kinds: &[
        Kind {
            target: Target::PartOfPlan,
            impact: |_| Impact::Slow(Duration::ZERO),
            ..kind!(HOLD, HoldTask, hold_and_release)
        },
        Kind {
            target: Target::PartOfPlan,
            impact: |_| Impact::Slow(Duration::ZERO),
            data_loss: DataLoss::Unsynced,
            ..kind!(HOLD_THEN_POWER, HoldTask, hold_and_cut_power)
        },
    ],
};

arguments! {
    struct HoldTask {
        mark: u64,
        among: u64,
        /// How long the fault waits for the mark.
        within_us: Duration,
        /// How long it holds the task.
        us: Duration,
    }
}

/// A fault of this family that holds for `span` the first task to reach `mark` before `end`.
pub fn at_mark(kind: &str, mark: &str, end: Duration, span: Duration) -> Fault {
    let args = HoldTask {
        mark: class_of(mark, EXACT),
        among: EXACT,
        within_us: end,
        us: span,
    };
    Fault::new(0, kind, args.into())
}

fn class_of(mark: &str, classes: u64) -> u64 {
    digest(mark.as_bytes()) % classes.max(1)
}

async fn hold_and_release(cluster: Cluster, args: HoldTask) {
    drop(hold(&cluster, args).await);
}

async fn hold_and_cut_power(cluster: Cluster, args: HoldTask) {
    if let Some(_held) = hold(&cluster, args).await {
        cluster.power_loss(DOWN);
    }
}

/// Returns when the task has been held long enough, or the fault phase ends. `None` if no task has
/// reached the mark.
async fn hold(cluster: &Cluster, args: HoldTask) -> Option<Hold> {
    let world = &cluster.world;
    let end = cluster.plan().safety();
    let wait = |span| world.sleep_until(end.min(world.now() + span));

    let is_wanted = move |mark: &str| class_of(mark, args.among) == args.mark;
    let held = milena_runtime::select! {
        held = cluster.node.hold_at_mark(is_wanted) => held,
        () = wait(args.within_us) => return None,
    };

    cluster.did("held a task");
    wait(args.us).await;
    Some(held)
}
