//! A client that deletes compacted topics at the moment when the cleaner works on one of them. It
//! slows down one operation on the cleaner's output, and waits for it. So one topic is deleted in
//! the middle of a cleaning, and the others after the cleaner has measured them. Then all are
//! created again, and read.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_runtime::Runtime;
use milena_types::Offset;
use milena_world::{DiskControl, DiskEffect, DiskFault, DiskOp, FileKind};

use super::recreate_topic::RecreatedTopic;
use crate::observation::Observation;
use crate::plan::topics::{CLEANED_TOPICS, CLEANED_TOPICS_MAX, cleaned_partitions};
use crate::plan::typed::{arguments, words};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::transaction::named;
use crate::workload::{RunContext, client};

/// The operation's name.
const NAME: &str = "delete-cleaned";
/// So many batches fill more than one segment.
const BATCHES: i32 = 4;
/// How long it waits for the cleaner.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How often it looks at the disks.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: NAME,
    what: "deletes several compacted topics, or first their records, while the cleaner works on \
           one of them",
    guarantees: &["L16", "L17", "L18"],
    draw: |work| {
        // it takes long to simulate
        if work.random.below(2) == 0 {
            let topics = work.random.between(2, u64::from(CLEANED_TOPICS_MAX));
            let args = DeleteCleanedArgs {
                topics,
                slow_us: work.random.between(60_000, 600_000),
                op: work.pick(SlowOp::ALL),
                what: work.pick(&[Deleted::Topics, Deleted::Topics, Deleted::Records]),
            };

            let from = work.acts.len();
            work.add(NAME, args.into());
            work.acts[from].at_us /= 2;
        }
    },
    ..performed_by!(run)
};

arguments! {
    struct DeleteCleanedArgs {
        topics: u64,
        slow_us: u64,
        op: SlowOp,
        what: Deleted,
    }
}

words! {
    /// The operation of the cleaner that is slow.
    SlowOp {
        Open = "open",
        Write = "write",
        Sync = "sync",
        Name = "name",
    }
}

words! {
    /// What is deleted first.
    Deleted {
        Topics = "topics",
        Records = "records",
    }
}

async fn run(context: RunContext, runtime: Runtime, args: DeleteCleanedArgs) {
    // it ends early with the run
    delete(&context, &runtime, args).await;
}

async fn delete(context: &RunContext, runtime: &Runtime, args: DeleteCleanedArgs) -> Option<()> {
    let mut topics = Vec::new();
    for tp in cleaned_partitions().take(args.topics as usize) {
        let mut topic = RecreatedTopic::new(context, runtime, tp, true).await?;
        topic.create().await?;
        topics.push(topic);
    }

    for sequence in 0..BATCHES {
        for topic in &mut topics {
            topic.write(sequence).await?;
        }
    }

    let slow = Duration::from_micros(args.slow_us);
    if until_cleaning(context, args, slow, &mut topics).await? {
        context.observe(&Observation::Did { what: NAME });
    }

    if args.what == Deleted::Records {
        let below: BTreeMap<_, _> = topics
            .iter()
            .map(|topic| (named(topic.tp), Offset(BATCHES.into())))
            .collect();

        let deleted = client(context, runtime, NAME, TIMEOUT)
            .delete_records(&below)
            .await;
        if deleted.is_ok() {
            context.observe(&Observation::Did {
                what: "delete-cleaned: records",
            });
        }

        runtime.sleep(slow).await;
    }

    for topic in &mut topics {
        topic.delete().await?;
    }

    for topic in &mut topics {
        topic.create().await?;
        topic.write(0).await?;
        topic.read().await;
    }

    Some(())
}

/// Writes to the topics until a cleaner is in the slow operation on one of them. Returns whether
/// that happened in time.
async fn until_cleaning(
    context: &RunContext,
    args: DeleteCleanedArgs,
    slow: Duration,
    topics: &mut [RecreatedTopic],
) -> Option<bool> {
    let world = &context.cluster.world;
    let op = match args.op {
        SlowOp::Open => DiskOp::Open,
        SlowOp::Write => DiskOp::Write,
        SlowOp::Sync => DiskOp::Sync,
        SlowOp::Name => DiskOp::Name,
    };

    // all topics of this operation, and no other, begin with these characters
    let fault = DiskFault::once(op, DiskEffect::Slow(slow))
        .under(&format!("t{}", CLEANED_TOPICS / 10))
        .of(FileKind::Cleaned);
    let mut disks: Vec<DiskControl> = Vec::new();
    for member in context.cluster.members() {
        disks.extend(member.disks());
    }
    for disk in &disks {
        disk.inject(fault.clone());
    }
    let is_cleaning = || disks.iter().any(|disk| !disk.holds(&fault));

    // the cleaner may have finished with what was written so far
    for sequence in BATCHES..BATCHES + 2 {
        for topic in topics.iter_mut() {
            if !is_cleaning() {
                topic.write(sequence).await?;
            }
        }
    }

    let until = world.now() + TIMEOUT;
    while !is_cleaning() && world.now() < until {
        world.sleep(POLL_INTERVAL).await;
    }

    Some(is_cleaning() && !context.cluster.is_healed())
}
