//! An operator who moves partitions in use to other brokers and sometimes cancels that (KIP-455),
//! in some cases with a limited replication rate (KIP-73). At the end of a run the replicas must be
//! on the brokers that the metadata names.

use std::time::Duration;

use milena_client::{ConfigChange, Configured};
use milena_runtime::Runtime;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use milena_world::{Ratio, Salt, Stream};

use crate::observation::Observation;
use crate::plan::act::REASSIGN;
use crate::plan::typed::arguments;
use crate::plan::{DataLoss, Fault, Plan, PlanPartition};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, call_any_broker, client};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// The pause before a retry.
const AGAIN: Duration = Duration::from_millis(100);
/// The number of tries.
const TRIES: u32 = 20;

/// How long the replication rate is limited.
const HELD: Duration = Duration::from_secs(3);
/// The configurations that limit it, for topics with throttled replicas.
const RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: REASSIGN,
    what: "moves partitions in use to other brokers, and sometimes cancels that",
    guarantees: &["L2", "L8", "L12"],
    draw: |work| {
        for _ in 0..work.times() {
            let is_taken_back = work.random.chance(Ratio::new(1, 4));
            let back_us = if is_taken_back {
                work.random.between(1_000, 2_000_000)
            } else {
                0
            };
            let args = ReassignArgs {
                which: work.random.below(1_000),
                order: work.random.below(1_000),
                back_us,
                // even the lowest rate lets replication finish within the time limit at the end of
                // a run
                rate: work.pick(&[0, 50_000, 1_000_000]),
            };
            work.add(REASSIGN, args.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct ReassignArgs {
        which: u64,
        order: u64,
        back_us: u64,
        rate: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: ReassignArgs) {
    let plan = context.cluster.plan();
    let Some(tp) = plan.chosen_partition(args.which) else {
        return;
    };

    let is_throttled = args.rate > 0;
    if is_throttled {
        let rates = RATES.map(|name| ConfigChange::Set(name.to_owned(), args.rate.to_string()));
        alter(&context, &runtime, &rates).await;
    }

    send(&context, &runtime, tp, Some(brokers(plan, args.order))).await;
    if args.back_us > 0 {
        runtime.sleep(Duration::from_micros(args.back_us)).await;
        send(&context, &runtime, tp, None).await;
    }

    if is_throttled {
        runtime.sleep(HELD).await;
        let rates = RATES.map(|name| ConfigChange::Unset(name.to_owned()));
        alter(&context, &runtime, &rates).await;
    }
}

/// Alters the configuration of all brokers. An operator who reaches no broker goes on.
async fn alter(context: &RunContext, runtime: &Runtime, changes: &[ConfigChange]) {
    let altered = client(context, runtime, "throttle", REQUEST)
        .alter(Configured::Brokers, changes)
        .await;
    if altered.is_ok() {
        context.observe(&Observation::Did {
            what: "reassign: throttle",
        });
    }
}

/// Random nodes, at least as many as `min.insync.replicas`.
fn brokers(plan: &Plan, order: u64) -> Vec<i32> {
    let mut random = Stream::new(plan.seed, Salt::Workload, &format!("reassign {order}"));
    let mut left: Vec<i32> = (1..=i32::from(plan.nodes)).collect();

    // a log that was created again while its directory was offline is there twice later, and for an
    // only replica an operator must choose between them
    let may_be_twice = plan.disks > 1 && plan.faults.iter().any(Fault::needs_restart);
    let fewest = plan
        .min_insync_replicas()
        .max(if may_be_twice { 2 } else { 1 })
        .min(plan.replicas());
    let count = random.between(u64::from(fewest), u64::from(plan.replicas()));
    (0..count)
        .map(|_| left.remove(random.below(left.len() as u64) as usize))
        .collect()
}

/// Whether a cancellation would leave records on too few disks, of which the plan destroys one.
fn is_risky_to_cancel(context: &RunContext, tp: PlanPartition) -> bool {
    let plan = context.cluster.plan();
    let destroys_records = |fault: &Fault| fault.data_loss() >= DataLoss::Corruption;

    let decided = context
        .cluster
        .metadata()
        .partition(&tp.topic_name(), tp.index());
    let has_enough = decided.is_some_and(|partition| {
        let staying = partition
            .isr
            .iter()
            .filter(|id| !partition.adding.contains(id));
        staying.count() >= usize::from(plan.min_insync_replicas())
    });
    !has_enough && plan.faults.iter().any(destroys_records)
}

/// Retries until the reply is not a temporary error.
async fn send(
    context: &RunContext,
    runtime: &Runtime,
    tp: PlanPartition,
    replicas: Option<Vec<i32>>,
) {
    let client = client(context, runtime, "reassign", REQUEST);
    let is_cancellation = replicas.is_none();
    let partition = ReassignablePartition {
        partition_index: i32::from(tp.partition),
        replicas,
        ..Default::default()
    };
    let name = Str::from(tp.topic_name());
    let topic = ReassignableTopic {
        name,
        partitions: vec![partition],
        ..Default::default()
    };
    let request = AlterPartitionReassignmentsRequest {
        timeout_ms: REQUEST.as_millis() as i32,
        topics: vec![topic],
        ..Default::default()
    };

    for _ in 0..TRIES {
        if is_cancellation && is_risky_to_cancel(context, tp) {
            return;
        }

        let response = call_any_broker(&client, &request).await;
        let code = response
            .and_then(|response| Some(response.responses.first()?.partitions.first()?.error_code));
        match code.and_then(ErrorCode::from_wire) {
            Some(ErrorCode::None) => {
                return context.observe(&Observation::Did { what: "reassign" });
            }
            // the reassignment to cancel was completed before, or cannot be cancelled
            Some(ErrorCode::NoReassignmentInProgress) => return,
            _ => runtime.sleep(AGAIN).await,
        }
    }
}
