//! Creates the topics for transactions, keeps the cleaner busy on them and on the topics of
//! coordinators, and reads them with `read_committed`. `stuck=1` adds a check at the end of the
//! run. If the brokers have a store, the topics that are not compacted are tiered.
//! `draw/transactions.rs` draws it.

use milena_client::{ConfigChange, Configured, Isolation, OffsetSpec};
use milena_runtime::{Lane, Runtime};
use milena_types::Offset;

use crate::observation::{Awaited, OfTransaction};
use crate::plan::PlanPartition;
use crate::plan::tiering::{ENABLE, LOCAL_BYTES};
use crate::plan::topics::GROUPS_TOPIC;
use crate::plan::transactions::{INPUT, KEYED, OUTPUT, PARTITIONS, SETUP, STATE_TOPIC};
use crate::plan::typed::arguments;
use crate::workload::RunContext;
use crate::workload::operation::queue::jobs::configure_group_of;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::transaction::{AGAIN, Actor};

/// The longest pause between two fetches of a partition, in microseconds.
const PAUSE_US: u64 = 400_000;
/// The smallest segments: a batch of a producer must fit, or one of a coordinator.
const SEGMENT_BYTES_MIN: u64 = 600;
const STATE_SEGMENT_BYTES_MIN: u64 = 4_000;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: SETUP,
    what: "reads the records of transactions with read_committed, while they are compacted",
    guarantees: &["X1", "X2", "X3", "L7"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct SetupArgs {
        segment_bytes: u64,
        retention_ms: u64,
        stuck: bool,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: SetupArgs) {
    let actor = Actor::new(&context, &runtime);

    let configs = |least: u64| {
        let segment_bytes = args.segment_bytes.clamp(least, 1 << 30);
        [
            ("internal.segment.bytes", segment_bytes.to_string()),
            ("retention.ms", "-1".to_owned()),
            ("cleanup.policy", "compact".to_owned()),
            ("min.cleanable.dirty.ratio", "0".to_owned()),
            ("delete.retention.ms", args.retention_ms.to_string()),
        ]
    };

    let compacted = configs(SEGMENT_BYTES_MIN);
    let mut not_compacted = compacted[..2].to_vec();
    if context.cluster.plan().has_tiering() {
        not_compacted.push((ENABLE, "true".to_owned()));
        not_compacted.push((LOCAL_BYTES, "1".to_owned()));
    }

    for topic in [INPUT[0].topic, KEYED.topic] {
        configure_group_of(&context, &actor.client, &runtime, topic).await;
    }
    actor.create(INPUT[1], &not_compacted).await;
    actor.create(OUTPUT, &not_compacted).await;
    actor.create(KEYED, &compacted).await;

    for tp in PARTITIONS {
        drop(runtime.spawn(Lane::Data, "read-committed", follow(actor.clone(), tp)));
    }

    actor.did(SETUP);
    let changes = configs(STATE_SEGMENT_BYTES_MIN)
        .map(|(key, value)| ConfigChange::Set(key.to_owned(), value));

    for topic in [STATE_TOPIC, GROUPS_TOPIC] {
        while !actor.is_over() {
            let altered = actor.client.alter(Configured::Topic(topic), &changes).await;
            if altered.is_ok() {
                break;
            }
            runtime.sleep(AGAIN * 5).await;
        }
    }
}

/// Follows the end of a partition, and sometimes reads from an earlier offset, which may be inside
/// a transaction.
async fn follow(actor: Actor, tp: PlanPartition) {
    let topic = tp.topic();
    let mut position = Offset::ZERO;
    let world = &actor.context.cluster.world;
    let timeout = actor.context.cluster.plan().transaction_timeout();

    // the highest last stable offset, and since when it is known to hold back records
    let mut stable = Offset::ZERO;
    let mut open_since = None;
    while !actor.context.progress.readers_end() {
        let earlier = Offset(actor.runtime.random_below(position.get() as u64 + 1) as i64);
        let from = if actor.one_in(3) { earlier } else { position };
        let sent = world.now();

        let max_bytes = if actor.one_in(3) { 200 } else { 10_000 };
        if let Ok(read) = actor.read(tp, from, max_bytes).await {
            position = position.max(read.next);
            if read.stable > stable {
                stable = read.stable;
                open_since = None;
            }

            // a late reply says nothing about now
            let is_fresh = world.now() - sent < AGAIN;
            if is_fresh && read.stable == stable && stable < read.high_watermark {
                let since = *open_since.get_or_insert(world.now());
                actor.waited(Awaited::StableOffset(tp, timeout), since);
            }

            actor.report(OfTransaction::Read(read));
        }

        // The model judges the answer.
        let client = &actor.client;
        let latest = OffsetSpec::Latest;
        let _ = client
            .list_offsets(&topic, tp.index(), latest, Isolation::ReadCommitted)
            .await;

        let pause_us = if actor.is_over() {
            PAUSE_US * 4
        } else {
            PAUSE_US
        };
        actor.pause(pause_us).await;
    }
}
