//! A topic of keyed records that is compacted while it is written and read: few keys, small segments,
//! tombstones. The model judges each cleaning and each read.

use std::time::Duration;

use milena_client::{
    Acks, Client, ClientError, FetchOptions, Producer, ProducerConfig, ProducerRecord,
};
use milena_runtime::{Lane, Runtime};
use milena_types::Offset;
use milena_world::{Salt, Stream};

use crate::observation::Observation;
use crate::plan::Plan;
use crate::plan::act::COMPACT;
use crate::plan::topics::COMPACTED;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::requests::{ensure_topic, new_topic};
use crate::workload::{RunContext, client};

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

    let settings: [(&str, &str); 4] = [
        ("cleanup.policy", "compact"),
        (
            "internal.segment.bytes",
            &args.segment_bytes.max(1).to_string(),
        ),
        ("delete.retention.ms", &args.retention_ms.to_string()),
        (
            "min.cleanable.dirty.ratio",
            &format!("0.{:02}", args.dirty.min(99)),
        ),
    ];
    let new = new_topic(&name, 1, &settings);

    let id = loop {
        match ensure_topic(&client, &new).await {
            Some(id) => break id,
            None => runtime.sleep(AGAIN).await,
        }
    };
    if !id.is_zero() {
        let topic = COMPACTED.topic;
        context.observe(&Observation::TopicMade { topic, id });
    }
}

/// The settings of an idempotent producer whose batches hold a few records.
pub(super) fn small_batches() -> ProducerConfig {
    ProducerConfig {
        acks: Acks::All,
        idempotent: true,
        max_in_flight: 5,
        batch_bytes: 300,
        max_block: Duration::from_secs(5),
        delivery_timeout: Duration::from_secs(20),
        request_timeout: REQUEST,
        retry_backoff: Duration::from_millis(20),
        retry_backoff_max: Duration::from_millis(500),
        ..ProducerConfig::default()
    }
}

async fn write(context: &RunContext, runtime: &Runtime, args: CompactArgs) {
    let plan = context.cluster.plan();
    let mut random = Stream::new(plan.seed, Salt::Workload, "keyed");
    let config = ProducerConfig {
        linger: Duration::from_millis(random.below(2)),
        delivery_timeout: Duration::from_millis(args.delivery_ms),
        ..small_batches()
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
