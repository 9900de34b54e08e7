//! A worker of a topic that may lose records. The oracles of other queues know a job by its offset,
//! which here can be used again. So this worker only notes what it gets.

use milena_client::{ShareConsumer, ShareConsumerConfig};
use milena_runtime::Runtime;

use super::REQUEST;
use crate::plan::Plan;
use crate::plan::queues::{LOSSY, LOSSY_GROUP};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::transaction::AGAIN;
use crate::workload::{RunContext, client};

/// The number of its topic.
pub(crate) const TOPIC: u16 = 0;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: LOSSY,
    what: "accepts all records of the first topic in a share group, although it may lose some",
    guarantees: &["Q6"],
    ..performed_by!(run)
};

/// Whether `plan` has this operation.
pub(crate) fn is_in(plan: &Plan) -> bool {
    plan.acts.iter().any(|act| act.kind == LOSSY)
}

async fn run(context: RunContext, runtime: Runtime, (): ()) {
    let client = client(&context, &runtime, LOSSY, REQUEST);
    let config = ShareConsumerConfig::new(LOSSY_GROUP);
    let mut consumer = ShareConsumer::new(&client, config, [Plan::topic_name(TOPIC)])
        .expect("the default settings are valid");
    context.cluster.did(LOSSY);

    while !context.progress.readers_end() {
        match runtime.timeout(REQUEST, consumer.next()).await {
            Ok(Ok(job)) => {
                context.progress.got_job(job.offset, job.value.clone());
                drop(job.accept());
            }
            Ok(Err(_)) => runtime.sleep(AGAIN).await,
            Err(_) => {}
        }
    }
}
