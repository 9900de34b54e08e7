//! Fills a tiered topic, and waits until all of it lies in the store. Then it does a `damage` to one
//! `object`, at a `bit`, reads the topic, and brings the object back. At last it restores the topic
//! under another name and reads that. The oracle `tier-recalled` judges the reads.

use std::time::Duration;

use milena_client::{Client, ClientError, FetchOptions, NewTopic, OffsetSpec};
use milena_config::RESTORE_FROM;
use milena_runtime::Runtime;
use milena_types::{Offset, TopicName};

use super::archive::{Archive, RETRY_DELAY, SMALL, partition_of};
use crate::cluster::Cluster;
use crate::observation::{Observation, Recall, RecallStep};
use crate::plan::PlanPartition;
use crate::plan::tiering::{ENABLE, RESTORE};
use crate::plan::typed::{Arguments, arguments, words};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{BROKERS_CHOICE, RunContext};

/// How long an object stays damaged.
const DAMAGED_FOR: Duration = Duration::from_millis(600);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: RESTORE,
    what: "reads a tiered topic while one of its objects is damaged, and then restores the topic \
           from the store",
    guarantees: &["T7"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct RestoreArgs {
        number: u64,
        object: usize,
        bit: usize,
        damage: ObjectDamage,
    }
}

words! {
    /// What happens to an object for a while.
    ObjectDamage {
        None = "none",
        Flip = "flip",
        Shorten = "shorten",
        Remove = "remove",
    }
}

/// Reads the restored topics once more, after the faults.
pub(crate) async fn read_restored(
    context: &RunContext,
    client: &Client,
) -> Result<(), ClientError> {
    let cluster = &context.cluster;
    for act in cluster.plan().acts.iter().filter(|act| act.kind == RESTORE) {
        let source = partition_of(RestoreArgs::of(&act.args).number);
        let restored = restored_name(source);
        if cluster
            .metadata()
            .with_image(|image| image.topic(restored.as_str()).is_some())
        {
            read(context, client, source, &restored).await?;
            cluster.did("restore: read at the end");
        }
    }
    Ok(())
}

async fn run(context: RunContext, runtime: Runtime, args: RestoreArgs) {
    let archive = Archive::new(context, runtime, args.number, SMALL);
    let Archive {
        context,
        runtime,
        client,
        tp,
        ..
    } = &archive;
    if !archive.create(BROKERS_CHOICE).await {
        return;
    }
    archive.fill(0).await;
    if !until_stored(&archive).await {
        return;
    }

    // Reads may fail while there are faults.
    if damage(&context.cluster, *tp, args) {
        let repaired = runtime.sleep(DAMAGED_FOR + RETRY_DELAY);
        let _ = runtime
            .timeout(DAMAGED_FOR, read(context, client, *tp, &tp.topic()))
            .await;
        repaired.await;
    }
    if restore(&archive).await {
        context.cluster.did(RESTORE);
        let _ = read(context, client, *tp, &restored_name(*tp)).await;
    }
}

/// Returns whether the store has all records before the faults end, and reports them.
async fn until_stored(archive: &Archive) -> bool {
    let context = &archive.context;
    while !context.progress.is_over() {
        if let Some(batches) = context.cluster.settled_batches(archive.tp).await {
            let times = batches.iter().map(|batch| batch.header.max_timestamp);
            report(context, archive.tp, RecallStep::Stored(times.collect()));
            return true;
        }
        archive.runtime.sleep(RETRY_DELAY).await;
    }
    false
}

/// Returns whether an object of `tp` is now damaged, for [`DAMAGED_FOR`].
fn damage(cluster: &Cluster, tp: PlanPartition, args: RestoreArgs) -> bool {
    let bucket = cluster.bucket();
    let keys = cluster.stored_keys(tp);
    let key = keys[args.object % keys.len()].clone();
    let intact = bucket.contents(&key).expect("it was just listed");

    let position = args.bit / 8 % intact.len();
    match args.damage {
        ObjectDamage::Flip => {
            let mut damaged = intact.to_vec();
            damaged[position] ^= 1 << (args.bit % 8);
            bucket.write(&key, damaged);
        }
        ObjectDamage::Shorten => bucket.write(&key, intact.slice(..position)),
        ObjectDamage::Remove => bucket.remove(&key),
        ObjectDamage::None => return false,
    }
    cluster.did("restore: an object was damaged");

    // The client's machine may be frozen by then.
    let world = cluster.world.clone();
    cluster.spawn("repair-object", async move {
        world.sleep(DAMAGED_FOR).await;
        bucket.write(&key, intact);
    });
    true
}

/// Returns whether the restored topic exists before the faults end.
async fn restore(archive: &Archive) -> bool {
    let keys = archive.context.cluster.stored_keys(archive.tp);
    let Some(directory) = keys.first().and_then(|key| key.rsplit('/').nth(2)) else {
        return false;
    };

    let mut topic = NewTopic::new(restored_name(archive.tp).as_str(), 1, BROKERS_CHOICE);
    for (key, value) in [
        (ENABLE, "true"),
        (RESTORE_FROM, directory),
        ("retention.ms", "-1"),
    ] {
        topic.configs.push((key.to_owned(), value.to_owned()));
    }
    archive.create_topic(topic).await
}

/// Reads `topic`, which must have the records of `source`, from offset 0 to its end.
async fn read(
    context: &RunContext,
    client: &Client,
    source: PlanPartition,
    topic: &TopicName,
) -> Result<(), ClientError> {
    let options = FetchOptions::default();
    let mut from = Offset::ZERO;
    loop {
        let fetched = client.fetch(topic, source.index(), from, &options).await;
        if let Err(ClientError::Batch(reason)) = &fetched {
            report(context, source, RecallStep::BadBatch(reason.to_string()));
        }
        let fetched = fetched?;

        for record in &fetched.records {
            let step = RecallStep::Read {
                wanted: from,
                offset: record.offset,
                timestamp: record.timestamp,
            };
            report(context, source, step);
            from = record.offset.next();
        }
        if from < fetched.high_watermark.offset() {
            continue;
        }

        // A follower may have answered, and its high watermark lags. Only the leader knows the end.
        let end = client
            .list_offsets(topic, source.index(), OffsetSpec::Latest, options.isolation)
            .await?;
        if from >= end.offset {
            report(context, source, RecallStep::End(from));
            return Ok(());
        }
    }
}

fn restored_name(source: PlanPartition) -> TopicName {
    TopicName::new(&format!("restored{}", source.topic)).expect("it is a valid name")
}

fn report(context: &RunContext, source: PlanPartition, step: RecallStep) {
    context.observe(&Observation::Recall(Recall { source, step }));
}
