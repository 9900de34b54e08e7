//! An idempotent producer that sends its last batch again after a long time. Meanwhile a second
//! producer has replaced the record, compaction has removed it, and another replica may lead. The
//! answer must still be the first offset. `draw/transactions.rs` draws it.

use milena_runtime::Runtime;
use milena_types::Sequence;

use crate::observation::OfTransaction;
use crate::plan::limits::Limit;
use crate::plan::transactions::{KEYED, RESEND};
use crate::plan::typed::arguments;
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::requests::{Sender, new_producer};
use crate::workload::transaction::wire::Batch;
use crate::workload::transaction::{AGAIN, Actor};

/// How many records the second producer writes in between.
const BETWEEN: i32 = 5;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: RESEND,
    what: "sends a batch again after compaction and elections",
    guarantees: &["I1", "L14"],
    ..performed_by!(repeat)
};

arguments! {
    pub(crate) struct ResendArgs {
        pause_us: u64,
    }
}

async fn repeat(context: RunContext, runtime: Runtime, args: ResendArgs) {
    loop {
        // with new keys, because a batch of the last producers may still arrive
        let actor = Actor::new(&context, &runtime);
        if actor.is_over() {
            return;
        }
        run(&actor, args.pause_us).await;
        runtime.sleep(AGAIN).await;
    }
}

/// Returns at the first error that a retry cannot help.
async fn run(actor: &Actor, pause_us: u64) -> Option<()> {
    let quiet = sender(actor).await?;
    let busy = sender(actor).await?;

    for round in 0..i32::MAX / BETWEEN {
        let batch = write(actor, &quiet, round).await?;
        for next in 0..BETWEEN {
            write(actor, &busy, round * BETWEEN + next).await?;
            actor.pause(pause_us).await;
        }

        batch.deliver(actor).await?;
        actor.did(RESEND);
    }

    Some(())
}

async fn sender(actor: &Actor) -> Option<Sender> {
    new_producer(&actor.client.any_connection().await.ok()?).await
}

/// Writes a record. For the oracles, it is a transaction that is committed by sending it.
async fn write(actor: &Actor, sender: &Sender, number: i32) -> Option<Batch> {
    // A log takes any sequence from a producer that it does not know (KIP-360).
    let wraps = actor.context.cluster.plan().is_near(Limit::Sequences);
    let first = Sequence(if wraps { i32::MAX - 2 } else { 0 });
    let sequence = first.plus(number).get();

    let transaction = actor.begin("an idempotent producer");
    let batch = Batch::new(actor, sender, transaction, KEYED, sequence);
    actor.report(OfTransaction::Committing(transaction));
    batch.deliver(actor).await?;
    actor.report(OfTransaction::Committed(transaction));
    Some(batch)
}
