//! A client that deletes compacted topics at the moment when the cleaner works on one of them. It
//! slows down one operation on the cleaner's output, and waits for it. So one topic is deleted in
//! the middle of a cleaning, and the others after the cleaner has measured them. Then all are
//! created again, and read.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_runtime::Runtime;
use milena_types::{Offset, TopicId};
use milena_world::{DiskControl, DiskEffect, DiskFault, DiskOp, FileKind};

use super::recreate_topic::{RecreatedTopic, RunEnded};
use crate::observation::Observation;
use crate::plan::topics::{CLEANED_TOPICS, CLEANED_TOPICS_MAX, cleaned_partitions};
use crate::plan::{Args, PlanPartition};
use crate::workload::operation::Operation;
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
/// The operations of the cleaner that may be slow.
const OPS: [(&str, DiskOp); 4] = [
    ("open", DiskOp::Open),
    ("write", DiskOp::Write),
    ("sync", DiskOp::Sync),
    ("name", DiskOp::Name),
];

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: NAME,
    what: "deletes several compacted topics, or first their records, while the cleaner works on \
           one of them",
    guarantees: &["L16", "L17", "L18"],
    numbers: &["topics", "slow_us"],
    words: &[
        ("op", &[OPS[0].0, OPS[1].0, OPS[2].0, OPS[3].0]),
        ("what", &["topics", "records"]),
    ],
    draw: |work| {
        // it takes long to simulate
        if work.random.below(2) == 0 {
            let topics = work.random.between(2, u64::from(CLEANED_TOPICS_MAX));
            let args = Args::new()
                .with("topics", topics)
                .with("slow_us", work.random.between(60_000, 600_000))
                .with("op", work.pick(&OPS).0)
                .with("what", work.pick(&["topics", "topics", "records"]));

            let from = work.acts.len();
            work.add(NAME, args);
            work.acts[from].at_us /= 2;
        }
    },
    act: |context, runtime, args| {
        Box::pin(async move {
            // it ends early with the run
            let _ = run(&context, &runtime, &args).await;
        })
    },
};

/// A topic that is deleted and created again.
struct Topic {
    tp: PlanPartition,
    client: RecreatedTopic,
    id: TopicId,
}

async fn run(context: &RunContext, runtime: &Runtime, args: &Args) -> Result<(), RunEnded> {
    let mut topics = Vec::new();
    for tp in cleaned_partitions().take(args.get("topics").unwrap_or(1)) {
        let mut client = RecreatedTopic::new(context, runtime, tp.topic, true);
        client.init_producer_id().await?;
        let id = client.create().await?;
        topics.push(Topic { tp, client, id });
    }

    for sequence in 0..BATCHES {
        for topic in &mut topics {
            topic.client.write(topic.id, sequence).await?;
        }
    }

    let slow = Duration::from_micros(args.get("slow_us").unwrap_or(0));
    if until_cleaning(context, args, slow, &mut topics).await? {
        context.observe(&Observation::Did { what: NAME });
    }

    let what: String = args.get("what").unwrap_or_default();
    if what == "records" {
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
        topic.client.delete(topic.id).await?;
    }

    for topic in &mut topics {
        let id = topic.client.create().await?;
        topic.client.write(id, 0).await?;
        topic.client.read(id).await;
    }

    Ok(())
}

/// Writes to the topics until a cleaner is in the slow operation on one of them. Returns whether
/// that happened in time.
async fn until_cleaning(
    context: &RunContext,
    args: &Args,
    slow: Duration,
    topics: &mut [Topic],
) -> Result<bool, RunEnded> {
    let world = &context.cluster.world;
    let name = args.get::<String>("op").unwrap_or_default();
    let op = OPS
        .iter()
        .find(|(known, _)| *known == name)
        .map_or(DiskOp::Write, |(_, op)| *op);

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
                topic.client.write(topic.id, sequence).await?;
            }
        }
    }

    let until = world.now() + TIMEOUT;
    while !is_cleaning() && world.now() < until {
        world.sleep(POLL_INTERVAL).await;
    }

    Ok(is_cleaning() && !context.cluster.is_healed())
}
