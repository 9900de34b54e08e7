//! Starts the faults and the acts of a plan, each at its time and in a task of its own.

use milena_runtime::Lane;

use crate::facts;
use crate::plan::drills::OF_OPERATORS;
use crate::plan::{Act, Fault, Plan};
use crate::workload::operation::{incident, strain};
use crate::workload::{RunContext, perform};

pub(super) fn start_faults(context: &RunContext, plan: &Plan) {
    let cluster = &context.cluster;
    let context = context.clone();
    let start = move |fault| start_fault(context.clone(), fault);
    cluster.start_on_time(plan.faults.clone(), |fault| fault.at_us, start);
}

fn start_fault(context: RunContext, fault: Fault) {
    context.cluster.clone().spawn("fault", async move {
        facts::note_fault(&context.cluster.world, &fault);
        context.inject(&fault).await;
    });
}

/// Whether `act` waits until the other checks have passed.
pub(super) fn comes_last(act: &Act) -> bool {
    [strain::OPERATION.name, incident::OPERATION.name].contains(&act.kind.as_str())
}

pub(super) fn start_acts(context: &RunContext, plan: &Plan) {
    // These belong to the precautions, or to the last phase.
    let mut acts = plan.acts.clone();
    acts.retain(|act| !OF_OPERATORS.contains(&act.kind.as_str()) && !comes_last(act));

    let cluster = &context.cluster;
    let context = context.clone();
    let start = move |act: Act| start_act(context.on(act.client), act);
    cluster.start_on_time(acts, |act| act.at_us, start);
}

fn start_act(context: RunContext, act: Act) {
    // A fault may have ended the client machine for good.
    let Some(runtime) = context.cluster.client(context.client).runtime() else {
        return;
    };

    drop(runtime.clone().spawn(Lane::Data, "act", async move {
        facts::note_act(&context.cluster.world, &act);
        perform(&act, &context, &runtime).await;
    }));
}
