//! Reads the compacted topic of transactions from its start, right after the cleaner has replaced a
//! segment. The next cleaning may come at once and hide what this one did wrong. `dirty` is the
//! topic's `min.cleanable.dirty.ratio` in percent. `draw/transactions.rs` draws it.

use milena_client::{ConfigChange, Configured};
use milena_runtime::Runtime;
use milena_types::Offset;

use crate::observation::OfTransaction;
use crate::plan::transactions::{KEYED, READ_CLEANED};
use crate::plan::typed::arguments;
use crate::probes::SEGMENT_CLEANED;
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::transaction::{AGAIN, Actor};

/// The size of a fetch, which is more than a segment has.
const FETCH_BYTES: i32 = 100_000;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: READ_CLEANED,
    what: "reads the compacted topic of transactions whenever the cleaner has replaced a segment",
    guarantees: &["L16", "X1", "X2"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct ReadCleanedArgs {
        dirty: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: ReadCleanedArgs) {
    let actor = Actor::new(&context, &runtime);
    set_dirty_ratio(&actor, args.dirty).await;

    while !actor.is_over() {
        context.cluster.world.next_mark(SEGMENT_CLEANED).await;
        read_all(&actor).await;

        // other logs are cleaned too, some of them all the time
        runtime.sleep(AGAIN).await;
    }
}

/// Tries until the topic exists, or the faults end.
async fn set_dirty_ratio(actor: &Actor, percent: u64) {
    let name = KEYED.topic_name();
    let ratio = format!("0.{:02}", percent.min(99));
    let changes = [ConfigChange::Set(
        "min.cleanable.dirty.ratio".to_owned(),
        ratio,
    )];

    while !actor.is_over() {
        let altered = actor.client.alter(Configured::Topic(&name), &changes).await;
        if altered.is_ok() {
            return;
        }
        actor.runtime.sleep(AGAIN).await;
    }
}

/// Reads up to the last stable offset, or until a fetch fails.
async fn read_all(actor: &Actor) {
    let mut position = Offset::ZERO;
    while let Ok(read) = actor.read(KEYED, position, FETCH_BYTES).await {
        let is_at_end = read.next == position || read.next >= read.stable;
        position = read.next;
        actor.report(OfTransaction::Read(read));

        if is_at_end {
            return actor.did(READ_CLEANED);
        }
    }
}
