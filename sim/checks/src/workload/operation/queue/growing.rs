//! A share group that starts at the end of its topic, as groups do by default, while the topic gets
//! more partitions. Once the group has finished a job, it must get every later one, in any partition.

use std::time::Duration;

use milena_client::{Producer, ProducerConfig, ProducerRecord, ShareConsumer, ShareConsumerConfig};
use milena_runtime::{Lane, Runtime};

use super::{REQUEST, configure_patient_group};
use crate::plan::PlanPartition;
use crate::plan::queues::{GROWING, GROWING_TOPIC};
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::requests::create_partitions;
use crate::workload::transaction::{AGAIN, Actor};
use crate::workload::{RunContext, client};

const GROUP: &str = "growing";
/// The most partitions that the topic gets.
const PARTITIONS_MAX: u16 = 4;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: GROWING,
    what: "adds partitions to the topic of a share group that starts at the end, and writes to them",
    guarantees: &["Q6"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct GrowingArgs {
        pause_us: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: GrowingArgs) {
    let actor = Actor::new(&context, &runtime);
    configure_patient_group(&actor.client, &runtime, GROUP, "latest").await;
    actor.create(partition(0), &[]).await;
    drop(runtime.spawn(Lane::Data, "growing-worker", work(actor.clone())));

    let producer = Producer::new(&actor.client, ProducerConfig::default());
    let mut partitions = 1;
    while !context.progress.is_over() {
        // Until then the group may still choose where it starts.
        let has_begun = context.progress.has_finished_growing_job();
        if has_begun && partitions < PARTITIONS_MAX && actor.one_in(2) {
            partitions += 1;
            grow(&actor, partitions).await;
        }

        let tp = partition(partitions - 1);
        let value = format!("growing{}", context.judge.tick());
        let job = ProducerRecord::new(tp.topic(), value.clone()).partition(tp.index());
        if let Ok(delivery) = producer.send(job).await
            && let Ok(delivered) = delivery.await
            && let Some(offset) = delivered.offset.filter(|_| has_begun)
        {
            context.progress.owe_job(tp, offset, value.into());
            actor.did(GROWING);
        }

        let pause = Duration::from_micros(args.pause_us);
        runtime.sleep(pause.max(AGAIN)).await;
    }
    producer.close().await;
}

fn partition(partition: u16) -> PlanPartition {
    PlanPartition {
        topic: GROWING_TOPIC,
        partition,
    }
}

/// Returns when the topic has `count` partitions, or the writers must end.
async fn grow(actor: &Actor, count: u16) {
    let topic = partition(0).topic();
    let request = create_partitions((&topic).into(), count.into(), REQUEST.as_millis() as i32);

    // An earlier attempt may have succeeded, so the errors of this client need no cause.
    let raw = client(&actor.context, &actor.runtime, "raw", REQUEST);
    while !actor.context.progress.is_over() {
        if let Ok(connection) = raw.any_connection().await {
            drop(connection.call(&request).await);
        }

        let cluster = actor.client.list_topics().await;
        let has_grown = cluster.is_ok_and(|cluster| {
            let shown = cluster.topics.get(&topic);
            shown.is_some_and(|shown| shown.partitions.len() >= count.into())
        });
        if has_grown {
            return;
        }
        actor.runtime.sleep(AGAIN).await;
    }
}

/// Accepts every job until the run ends.
async fn work(actor: Actor) {
    let progress = &actor.context.progress;
    let config = ShareConsumerConfig::new(GROUP);
    let mut consumer = ShareConsumer::new(&actor.client, config, [partition(0).topic_name()])
        .expect("the default settings are valid");

    while !progress.readers_end() {
        match actor.runtime.timeout(REQUEST, consumer.next()).await {
            Ok(Ok(job)) => {
                progress.got_job(job.offset, job.value.clone());
                let accepted = job.accept();
                if !progress.has_finished_growing_job() && accepted.await.is_ok() {
                    progress.finished_growing_job();
                }
            }
            Ok(Err(_)) => actor.runtime.sleep(AGAIN).await,
            Err(_) => {}
        }
    }
}
