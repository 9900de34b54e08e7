//! A producer of the plan: sends its records one after the other to random partitions, with pauses.
//! Each result is reported to the judge at the moment when the client learns it.

use std::time::Duration;

use milena_batch::Compression;
use milena_client::{Acks, Delivery, Producer, ProducerConfig, ProducerRecord};
use milena_runtime::{Lane, Runtime};
use milena_world::{Salt, Stream};

use super::{RunContext, client};
use crate::cluster::Cluster;
use crate::observation::{Observation, Payload, RecordId};
use crate::plan::{self, Codec, Fault, Mode, PlanPartition};

/// The time limit of a request with a new record after the repair.
pub(super) const PROBE_REQUEST: Duration = Duration::from_secs(5);

/// Runs producer `index` of the plan on the machine of `runtime`.
pub(crate) async fn produce(context: RunContext, runtime: Runtime, index: u16) {
    let plan = context.cluster.plan();
    let own = &plan.producers[usize::from(index)];
    let name = format!("p{index}");
    let mut random = Stream::new(plan.seed, Salt::Workload, &name);
    let client = client(
        &context,
        &runtime,
        &name,
        Duration::from_millis(own.request_ms),
    );
    let producer = Producer::new(&client, config(own));
    let partitions = u64::from(plan.topics[usize::from(own.topic)].partitions);

    for number in 0..own.records {
        if context.progress.is_over() {
            break;
        }

        let tp = PlanPartition {
            topic: own.topic,
            partition: random.below(partitions) as u16,
        };

        let payload = Payload {
            record: RecordId {
                producer: index,
                number,
            },
            tp,
        };

        let filler = random.between(0, own.value_bytes) as usize;
        send(&context, &runtime, &producer, payload, filler).await;

        if random.below(own.burst) == 0 {
            runtime
                .sleep(Duration::from_micros(random.between(0, own.pause_us)))
                .await;
        }
    }

    producer.close().await;
    context.progress.producer_ends(index);
}

/// Sends a record. Another task waits for its result.
pub(super) async fn send(
    context: &RunContext,
    runtime: &Runtime,
    producer: &Producer,
    payload: Payload,
    filler: usize,
) {
    let node = context.client_of(runtime);
    let Payload { record, tp } = payload;
    let sent = context.cluster.world.now();
    context.judge.observe(&node, &Observation::Sent { payload });

    let value = ProducerRecord::new(tp.topic(), payload.encode(filler)).partition(tp.index());
    match producer.send(value).await {
        Err(error) => {
            waited(context, payload, sent, false);
            let reason = error.to_string();
            context
                .judge
                .observe(&node, &Observation::Failed { record, reason });
        }
        Ok(delivery) => {
            context.progress.sent(record.producer);
            let reporting = report_outcome(context.clone(), node, payload, sent, delivery);
            drop(runtime.spawn(Lane::Data, "delivery", reporting));
        }
    }
}

async fn report_outcome(
    context: RunContext,
    node: milena_world::Node,
    payload: Payload,
    sent: Duration,
    delivery: Delivery,
) {
    let Payload { record, tp } = payload;
    let result = delivery.await;
    waited(&context, payload, sent, result.is_ok());

    let seen = match result {
        Err(error) => Observation::Failed {
            record,
            reason: error.to_string(),
        },
        // the result does not matter without a promise
        Ok(_) if has_no_promise(&context, record.producer) => {
            return context.progress.answered(record.producer);
        }
        Ok(delivered) => {
            count_flow_under_faults(&context.cluster);
            let is_there = |offset| context.cluster.is_on_enough_disks(payload, offset, sent);
            let durable = delivered.offset.map_or(Ok(()), is_there);
            Observation::Acked {
                record,
                tp,
                offset: delivered.offset,
                durable,
            }
        }
    };
    context.judge.observe(&node, &seen);
    context.progress.answered(record.producer);
}

/// Counts the runs in which faults meet a cluster at work.
fn count_flow_under_faults(cluster: &Cluster) {
    const FLOW: &str = "records flowed between the first fault and the repair";
    if cluster.times_done(FLOW) > 0 || cluster.is_healed() {
        return;
    }

    let now = cluster.world.now();
    let has_begun = |fault: &Fault| Duration::from_micros(fault.at_us) <= now;
    if cluster.plan().faults.iter().any(has_begun) {
        cluster.did(FLOW);
    }
}

/// Reports how long a record with acks=all has waited for its result.
fn waited(
    context: &RunContext,
    Payload { record, tp }: Payload,
    sent: Duration,
    is_acknowledged: bool,
) {
    let producers = &context.cluster.plan().producers;
    let timeout = match producers.get(usize::from(record.producer)) {
        Some(own) if matches!(own.mode, Mode::Leader | Mode::NoAcks) => return,
        Some(own) => Duration::from_millis(own.request_ms),
        None => PROBE_REQUEST,
    };
    context.record_waited((record.producer, tp), sent, is_acknowledged, timeout);
}

/// Whether records of `producer` have no promise: with acks=0, or with acks=1 and several nodes.
fn has_no_promise(context: &RunContext, producer: u16) -> bool {
    let plan = context.cluster.plan();
    let own = plan.producers.get(usize::from(producer));
    own.is_some_and(|own| own.mode == Mode::NoAcks || (own.mode == Mode::Leader && plan.nodes > 1))
}

pub(super) fn config(own: &plan::Producer) -> ProducerConfig {
    ProducerConfig {
        acks: match own.mode {
            Mode::Idempotent | Mode::All => Acks::All,
            Mode::Leader => Acks::Leader,
            Mode::NoAcks => Acks::None,
        },
        idempotent: own.mode == Mode::Idempotent,
        max_in_flight: usize::from(own.in_flight),
        batch_bytes: own.batch_bytes as usize,
        linger: Duration::from_micros(own.linger_us),
        max_block: Duration::from_secs(5),
        delivery_timeout: Duration::from_millis(own.delivery_ms),
        request_timeout: Duration::from_millis(own.request_ms),
        retry_backoff: Duration::from_millis(20),
        retry_backoff_max: Duration::from_millis(500),
        compression: match own.codec {
            Codec::None => Compression::None,
            Codec::Gzip => Compression::Gzip,
            Codec::Snappy => Compression::Snappy,
            Codec::Lz4 => Compression::Lz4,
            Codec::Zstd => Compression::Zstd,
        },
        ..ProducerConfig::default()
    }
}
