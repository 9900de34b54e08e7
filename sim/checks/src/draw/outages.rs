//! Seeds of several nodes whose only faults are long outages, each of one node or one link. Other
//! faults follow each other so closely that they explain most stalls; here the rest of the cluster
//! must go on for many seconds.

use milena_world::{Ratio, Salt, Stream};

use crate::plan::act::{REASSIGN, VOTERS};
use crate::plan::{Args, Fault, Mode, Plan};

/// How many large seeds of several nodes are such.
const LONG_OUTAGES: Ratio = Ratio::new(1, 10);
/// Their fault phase, which has room for two outages.
pub(super) const OUTAGES_MS: u64 = 30_000;

/// Whether the seed is such.
pub(super) fn has_long_outages(seed: u64, nodes: u16) -> bool {
    let random = &mut Stream::new(seed, Salt::Faults, "long outages");
    nodes > 2 && super::is_large(seed) && random.chance(LONG_OUTAGES)
}

/// Replaces the faults of the plan if its seed is such. Timeouts become short, since the bounds of
/// stalls include them.
pub(super) fn with_long_outages(mut plan: Plan) -> Plan {
    if !has_long_outages(plan.seed, plan.nodes) {
        return plan;
    }

    let random = &mut Stream::new(plan.seed, Salt::Faults, "outages");

    // the first election has ended before
    plan.faults = [4_000_000, 18_000_000]
        .map(|from_us| outage(random, from_us, plan.node_count()))
        .into();
    plan.buggify = false;

    // after these no node can be spared
    plan.acts
        .retain(|act| act.kind != VOTERS && act.kind != REASSIGN);
    let mut settings = vec![
        ("broker.heartbeat.interval.ms", 200),
        ("broker.session.timeout.ms", 1_000),
    ];
    if plan.faults.iter().any(|fault| fault.kind == "node-cut") {
        settings.push(("replica.lag.time.max.ms", 2_000));
    }

    for knobs in &mut plan.knobs {
        for (key, value) in &settings {
            *knobs = std::mem::take(knobs).without(key).with(key, value);
        }
    }

    let steady = &mut plan.producers[0];
    steady.mode = Mode::Idempotent;
    steady.burst = 1;
    steady.request_ms = 500;
    steady.delivery_ms = 60_000;
    steady.pause_us = OUTAGES_MS * 2_000 / steady.records;
    plan
}

fn outage(random: &mut Stream, from_us: u64, nodes: u16) -> Fault {
    let at_us = from_us + random.below(1_000_000);
    let us = random.between(10_000_000, 11_000_000);
    let node = random.below(u64::from(nodes));
    let other = random.below(u64::from(nodes));
    let cut = |other: u64, way: u64| {
        Args::new()
            .with("us", us)
            .with("other", other)
            .with("way", ["both", "in", "out"][way as usize])
    };

    let (kind, args) = match random.below(8) {
        0..=2 => ("stop", Args::new().with("down_us", us)),
        3 => ("kill", Args::new().with("down_us", us)),
        4 => ("power", Args::new().with("down_us", us)),
        5 => ("pause", Args::new().with("us", us)),
        6 => ("node-cut", cut(node, random.below(3))),
        _ => ("node-cut", cut(other, random.below(3))),
    };
    Fault::new(at_us, kind, args).on_node(node as u16)
}
