//! Seeds in which a share group reads a topic that loses the end of its log.

use milena_world::{Ratio, Salt, Stream};

use crate::plan::queues::LOSSY;
use crate::plan::{Act, Args, Fault, Plan};

/// How many of the seeds about queues are such.
const SHARE: Ratio = Ratio::new(1, 3);

/// Changes the plan if its seed is such.
pub(super) fn add_lossy_queue(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, LOSSY);
    if !random.chance(SHARE) {
        return;
    }

    plan.acts.push(Act::new(0, 0, LOSSY, Args::new()));
    let end_us = plan.safety_ms * 1_000;
    let loss_us = random.between(end_us / 2, end_us * 3 / 4);
    if plan.nodes == 1 {
        plan.topics[0].config = Args::new().with("flush.messages", 1_000);
        plan.faults.push(outage("power", loss_us, 100_000));
    } else {
        add_unclean_election(plan, loss_us, random);
    }
    plan.faults.sort_by_key(|fault| fault.at_us);
}

/// One broker misses records, and returns at `at_us` when all others have gone.
fn add_unclean_election(plan: &mut Plan, at_us: u64, random: &mut Stream) {
    plan.topics[0].config = Args::new().with("unclean.leader.election.enable", true);
    plan.controllers = plan.controllers.max(1);

    let behind = random.below(plan.nodes.into()) as u16;
    for node in 0..plan.nodes {
        let fault = if node == behind {
            outage("stop", at_us / 2, at_us / 2)
        } else {
            outage(
                "kill",
                at_us,
                random.between(at_us / 4, at_us / 2).min(5_000_000),
            )
        };
        plan.faults.push(fault.on_node(node));
    }
}

fn outage(kind: &str, at_us: u64, down_us: u64) -> Fault {
    Fault::new(at_us, kind, Args::new().with("down_us", down_us))
}
