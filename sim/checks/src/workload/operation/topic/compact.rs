//! A topic of keyed records that is compacted while it is written and read: few keys, small segments,
//! tombstones. The model judges each cleaning and each read.

use std::time::Duration;

use milena_client::{
    Acks, Client, ClientError, FetchOptions, NewTopic, Producer, ProducerConfig, ProducerRecord,
};
use milena_runtime::{Lane, Runtime};
use milena_types::{ErrorCode, Offset};
use milena_world::{Salt, Stream};

use crate::observation::Observation;
use crate::plan::Plan;
use crate::plan::act::COMPACT;
use crate::plan::topics::COMPACTED;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{BROKERS_CHOICE, RunContext, client};

/// The number of its producer, which no producer of a plan has.
const SENDER: u16 = u16::MAX;
/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// How long to wait before a retry.
const AGAIN: Duration = Duration::from_millis(50);
/// The pause between two complete reads.
const REREAD: Duration = Duration::from_millis(250);
/// The most filler bytes of a value.
const FILLER: u64 = 80;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: COMPACT,
    what: "writes and reads a topic with few keys while it is compacted",
    guarantees: &["L16"],
    draw: |work| {
        let records = work.random.between(50, 400);
        let args = CompactArgs {
            keys: work.pick(&[1, 3, 10, 40]),
            records,
            tombstones: work.pick(&[0, 10, 50]),
            segment_bytes: work.pick(&[400, 400, 400, 1_000, 4_000]),
            retention_ms: work.pick(&[0, 300, 3_000, 86_400_000]),
            dirty: work.pick(&[0, 1, 30]),
            pause_us: work.duration_us * 2 / records,
            // a producer that gives up soon does not send records again that a crash lost
            delivery_ms: work.pick(&[20_000, 20_000, 1_000, 300]),
        };

        // start early, so that most of the run has compaction
        let from = work.acts.len();
        work.add("compact", args.into());
        work.acts[from].at_us /= 8;
    },
    ..performed_by!(run)
};

arguments! {
    struct CompactArgs {
        keys: u64,
        records: u64,
        tombstones: u64,
        segment_bytes: u64,
        retention_ms: u64,
        dirty: u64,
        pause_us: u64,
        delivery_ms: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: CompactArgs) {
    create_topic(&context, &runtime, args).await;

    let rereading = reread(context.clone(), runtime.clone());
    drop(runtime.spawn(Lane::Data, "reread", rereading));

    write(&context, &runtime, args).await;
    context.observe(&Observation::Did { what: "compact" });
}

/// Creates the topic, however long it takes.
async fn create_topic(context: &RunContext, runtime: &Runtime, args: CompactArgs) {
    let name = Plan::topic_name(COMPACTED.topic);
    let client = client(context, runtime, "keyed-admin", REQUEST);

    let segment_bytes = args.segment_bytes.max(1);
    let dirty_ratio = format!("0.{:02}", args.dirty.min(99));
    let mut new = NewTopic::new(&name, 1, BROKERS_CHOICE);
    new.configs = [
        ("cleanup.policy", "compact".to_owned()),
        ("internal.segment.bytes", segment_bytes.to_string()),
        ("delete.retention.ms", args.retention_ms.to_string()),
        ("min.cleanable.dirty.ratio", dirty_ratio),
    ]
    .map(|(key, value)| (key.to_owned(), value))
    .into();

    loop {
        let created = client
            .create_topics(std::slice::from_ref(&new))
            .await
            .unwrap_or_default();
        match created.into_iter().next().map(|created| created.result) {
            Some(Ok(id)) => {
                if !id.is_zero() {
                    context.observe(&Observation::TopicMade {
                        topic: COMPACTED.topic,
                        id,
                    });
                }
                return;
            }
            Some(Err(error)) if error.code() == Some(ErrorCode::TopicAlreadyExists) => return,
            _ => runtime.sleep(AGAIN).await,
        }
    }
}

async fn write(context: &RunContext, runtime: &Runtime, args: CompactArgs) {
    let plan = context.cluster.plan();
    let mut random = Stream::new(plan.seed, Salt::Workload, "keyed");
    let config = ProducerConfig {
        acks: Acks::All,
        idempotent: true,
        max_in_flight: 5,
        batch_bytes: 300,
        linger: Duration::from_millis(random.below(2)),
        max_block: Duration::from_secs(5),
        delivery_timeout: Duration::from_millis(args.delivery_ms),
        request_timeout: REQUEST,
        retry_backoff: Duration::from_millis(20),
        retry_backoff_max: Duration::from_millis(500),
        ..ProducerConfig::default()
    };
    let producer = Producer::new(&client(context, runtime, "keyed", REQUEST), config);

    for number in 0..args.records {
        if context.progress.is_over() {
            break;
        }

        let key = random.below(args.keys.max(1)).to_string();
        let width = random.below(FILLER) as usize;
        let mut record = ProducerRecord::new(COMPACTED.topic(), format!("{number:width$}"))
            .partition(COMPACTED.index())
            .key(key);
        if random.below(100) < args.tombstones {
            record.value = None;
        }

        send(context, runtime, &producer, record).await;
        runtime
            .sleep(Duration::from_micros(random.between(0, args.pause_us)))
            .await;
    }

    producer.close().await;
}

/// Sends a record. Another task waits for its result.
async fn send(
    context: &RunContext,
    runtime: &Runtime,
    producer: &Producer,
    record: ProducerRecord,
) {
    let at = context.cluster.world.now();
    let Ok(delivery) = producer.send(record).await else {
        return;
    };

    let context = context.clone();
    drop(runtime.spawn(Lane::Data, "keyed-delivery", async move {
        let result = delivery.await;
        context.record_waited((SENDER, COMPACTED), at, result.is_ok(), REQUEST);
    }));
}

/// Reads everything repeatedly until consumers end.
async fn reread(context: RunContext, runtime: Runtime) {
    let client = client(&context, &runtime, "keyed-reader", REQUEST);
    while !context.progress.readers_end() {
        drop(read_back(&client).await);
        runtime.sleep(REREAD).await;
    }
}

/// Reads the topic from its start to its high watermark.
pub(crate) async fn read_back(client: &Client) -> Result<(), ClientError> {
    let options = FetchOptions {
        max_bytes: 10_000,
        max_wait: Duration::ZERO,
        ..FetchOptions::default()
    };
    let topic = COMPACTED.topic();

    let mut position = Offset::ZERO;
    loop {
        let fetched = client
            .fetch(&topic, COMPACTED.index(), position, &options)
            .await?;
        position = fetched.next_offset;
        if position >= fetched.high_watermark.offset() {
            return Ok(());
        }
    }
}
