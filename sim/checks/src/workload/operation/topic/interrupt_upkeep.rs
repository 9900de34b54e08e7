//! A client that deletes or moves a log at the moment when a background task works on it. It slows
//! down one operation of that task, and waits for it. A deleted topic is created again at once, so a
//! task that outlived its log would meet the files of the new one.

use std::time::Duration;

use milena_runtime::Runtime;
use milena_world::{DiskControl, DiskEffect, DiskFault, DiskOp, FileKind};

use super::recreate_topic::RecreatedTopic;
use crate::observation::Observation;
use crate::plan::act::INTERRUPT_UPKEEP;
use crate::plan::topics::INTERRUPTED;
use crate::plan::typed::{arguments, words};
use crate::workload::RunContext;
use crate::workload::operation::placement::move_directory::move_log;
use crate::workload::operation::{Operation, performed_by};

/// So many batches fill more than one segment of a compacted topic.
const BATCHES: i32 = 4;
/// How long it waits for the task.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How often it looks at the disks.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: INTERRUPT_UPKEEP,
    what: "deletes or moves a log while it is cleaned, scrubbed or moved",
    guarantees: &["L2", "L15", "L18"],
    draw: |work| {
        let args = InterruptUpkeepArgs {
            task: work.pick(Task::ALL),
            then: work.pick(Interruption::ALL),
            slow_us: work.random.between(60_000, 400_000),
        };

        let added = work.acts.len();
        work.add(INTERRUPT_UPKEEP, args.into());
        work.acts[added].at_us /= 2;
    },
    ..performed_by!(run)
};

arguments! {
    struct InterruptUpkeepArgs {
        slow_us: u64,
        task: Task,
        then: Interruption,
    }
}

words! {
    /// The task that is interrupted.
    Task {
        Clean = "clean",
        Scrub = "scrub",
        Move = "move",
    }
}

words! {
    /// What happens to its log.
    Interruption {
        Delete = "delete",
        Move = "move",
    }
}

/// A disk, with the numbers that a move takes.
struct Place {
    node: u16,
    disk: u16,
    control: DiskControl,
}

async fn run(context: RunContext, runtime: Runtime, args: InterruptUpkeepArgs) {
    // It ends early with the run.
    interrupt(&context, &runtime, args).await;
}

async fn interrupt(
    context: &RunContext,
    runtime: &Runtime,
    args: InterruptUpkeepArgs,
) -> Option<()> {
    let is_compacted = args.task == Task::Clean;
    let mut topic = RecreatedTopic::new(context, runtime, INTERRUPTED, is_compacted).await?;
    topic.create().await?;
    for sequence in 0..BATCHES {
        topic.write(sequence).await?;
    }

    // No client reads this topic yet, so the next read of a segment is the task's.
    let slow = DiskEffect::Slow(Duration::from_micros(args.slow_us));
    let fault = match args.task {
        Task::Clean => DiskFault::once(DiskOp::Write, slow).of(FileKind::Cleaned),
        Task::Scrub | Task::Move => DiskFault::once(DiskOp::Read, slow).of(FileKind::Segment),
    };
    let fault = fault.under(&INTERRUPTED.to_string());
    let places = places_of_log(context);
    for place in &places {
        place.control.inject(fault.clone());
    }

    let mut sequence = BATCHES;
    match args.task {
        // The cleaner may have finished with what was written so far.
        Task::Clean => {
            while sequence < 2 * BATCHES && busy_place(&places, &fault).is_none() {
                topic.write(sequence).await?;
                sequence += 1;
            }
        }
        Task::Scrub => {}
        Task::Move => {
            let from = places.first()?;
            move_log(context, runtime, INTERRUPTED, from.node, from.disk + 1).await;
        }
    }

    let world = &context.cluster.world;
    let until = world.now() + TIMEOUT;
    while busy_place(&places, &fault).is_none() && world.now() < until {
        world.sleep(POLL_INTERVAL).await;
    }
    let busy = busy_place(&places, &fault).filter(|_| !context.cluster.is_healed())?;

    match args.then {
        Interruption::Delete => {
            topic.delete().await?;
            topic.create().await?;
            sequence = 0;
        }
        Interruption::Move => {
            // A move under way is redirected, or cancelled if the node has only two disks.
            let steps = if args.task == Task::Move { 2 } else { 1 };
            move_log(context, runtime, INTERRUPTED, busy.node, busy.disk + steps).await;
        }
    }
    context.observe(&Observation::Did {
        what: INTERRUPT_UPKEEP,
    });

    // The task goes on after this write, and must leave it alone.
    topic.write(sequence).await?;
    runtime.sleep(Duration::from_micros(args.slow_us)).await;
    topic.read().await;
    Some(())
}

/// The disks that have a replica of the topic.
fn places_of_log(context: &RunContext) -> Vec<Place> {
    let mut places = Vec::new();
    for (node, member) in (0..).zip(context.cluster.members()) {
        for (disk, control) in (0..).zip(member.disks()) {
            if control.is_populated(&INTERRUPTED.to_string()) {
                places.push(Place {
                    node,
                    disk,
                    control,
                });
            }
        }
    }
    places
}

/// The place where a task has begun the operation that `fault` slows down.
fn busy_place<'a>(places: &'a [Place], fault: &DiskFault) -> Option<&'a Place> {
    places.iter().find(|place| !place.control.holds(fault))
}
