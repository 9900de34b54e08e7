//! One task stands still after a mark, between a check and its act, while all else goes on.
//!
//! No list has all marks, so a plan names them by a hash: the marks fall into `among` classes, and
//! the fault waits for class number `mark`. With few classes it meets some mark soon, and a rare
//! mark has nearly the chance of a frequent one. With [`EXACT`] classes it names one mark.
//!
//! Most waits of a task have no mark. So [`HOLD_IN_WAIT`] names tasks in the same way, and holds one
//! when it wakes up from any wait: for a disk, a lock, a timer or another node.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_world::{Hold, digest};

use crate::cluster::{Cluster, Hindered};
use crate::fault::impact::Impact;
use crate::fault::{Chance, Family, Kind, Target, kind};
use crate::plan::typed::arguments;
use crate::plan::{DataLoss, Fault, Machine};

/// The task goes on afterwards.
pub const HOLD: &str = "hold-task";
/// The machine loses power while the task is held.
pub const HOLD_THEN_POWER: &str = "hold-task-power";
/// The task is held in a wait, and goes on afterwards.
const HOLD_IN_WAIT: &str = "hold-wait";

/// The task in a node's process that reads the metadata for the checks.
const OF_CHECKS: &str = "watch";
/// So many classes that two marks hardly share one.
const EXACT: u64 = 1_000_000_000;
/// How long the machine is without power.
const DOWN: Duration = Duration::from_millis(100);

/// The family.
pub(crate) const FAMILY: Family = Family {
    name: HOLD,
    what: "one task stands still after a mark or in a wait while all others go on; the power may \
           fail meanwhile",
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
            if schedule.random.below(3) == 0 {
                let args = HoldWait {
                    task: schedule.random.below(8),
                    among: 8,
                    nth: schedule.span(1, 64),
                    within_us: args.within_us,
                    us: args.us,
                };
                schedule.add(at, HOLD_IN_WAIT, args.into());
                continue;
            }

            let kind = schedule.pick(&[HOLD, HOLD, HOLD, HOLD, HOLD, HOLD_THEN_POWER]);
            schedule.add(at, kind, args.into());
        }
    },
    kinds: &[
        Kind {
            target: Target::PartOfPlan,
            impact: |_| Impact::Nothing,
            ..kind!(HOLD, HoldTask, hold_and_release)
        },
        Kind {
            target: Target::PartOfPlan,
            impact: |_| Impact::Nothing,
            data_loss: DataLoss::Unsynced,
            ..kind!(HOLD_THEN_POWER, HoldTask, hold_and_cut_power)
        },
        Kind {
            target: Target::PartOfPlan,
            impact: |_| Impact::Nothing,
            ..kind!(HOLD_IN_WAIT, HoldWait, hold_in_wait)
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

arguments! {
    struct HoldWait {
        task: u64,
        among: u64,
        /// It holds the first task of that class whose name has had so many turns.
        nth: u64,
        within_us: Duration,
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
    drop(hold_at_mark(&cluster, args).await);
}

async fn hold_and_cut_power(cluster: Cluster, args: HoldTask) {
    if let Some(_held) = hold_at_mark(&cluster, args).await {
        cluster.power_loss(DOWN);
    }
}

async fn hold_at_mark(cluster: &Cluster, args: HoldTask) -> Option<Hold> {
    let is_wanted = move |mark: &str| class_of(mark, args.among) == args.mark;
    let caught = cluster.node.hold_at_mark(is_wanted);
    hold(cluster, caught, args.within_us, args.us).await
}

async fn hold_in_wait(cluster: Cluster, args: HoldWait) {
    let mut turns = BTreeMap::<&str, u64>::new();
    let is_wanted = move |task: &'static str| {
        if task == OF_CHECKS || class_of(task, args.among) != args.task {
            return false;
        }
        let count = turns.entry(task).or_default();
        *count += 1;
        *count >= args.nth
    };

    let caught = cluster.node.hold_in_wait(is_wanted);
    if hold(&cluster, caught, args.within_us, args.us)
        .await
        .is_some()
    {
        cluster.did(HOLD_IN_WAIT);
    }
}

/// Returns when the task has been held for `span`, or the fault phase ends. `None` if no task is
/// `caught` within `patience`.
async fn hold(
    cluster: &Cluster,
    caught: impl Future<Output = Hold>,
    patience: Duration,
    span: Duration,
) -> Option<Hold> {
    let world = &cluster.world;
    let end = cluster.plan().safety();
    let wait = |span| world.sleep_until(end.min(world.now() + span));

    let held = milena_runtime::select! {
        held = caught => held,
        () = wait(patience) => return None,
    };

    cluster.did("held a task");
    if matches!(cluster.machine(), Machine::Node(_)) {
        let span = span.min(end.saturating_sub(world.now()));
        cluster.hinder(Hindered::UsersOfSlowNode, span);
    }
    wait(span).await;
    Some(held)
}
