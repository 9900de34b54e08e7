//! Outages that grow: one broker goes down, and misses what clients and operators do meanwhile. Often
//! the others go down too before it is back. Then they all start with what their disks have, and one
//! of them is far behind.

use milena_world::{Ratio, Salt, Stream};

use crate::plan::{Args, Fault, Plan};

/// How many seeds of a subject have such outages.
const CASCADES: Ratio = Ratio::new(1, 2);
/// How many of the outages reach each other broker.
const FOLLOWS: Ratio = Ratio::new(3, 4);
/// The ways in which a broker goes down.
const KINDS: [&str; 4] = ["kill", "kill", "power", "stop"];

/// Adds such outages to some seeds, one after the other.
pub(super) fn add_cascades(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Faults, "cascades");
    if !random.chance(CASCADES) {
        return;
    }

    let end_us = plan.safety_ms * 1_000;
    let mut from_us = random.between(end_us / 10, end_us / 2);
    loop {
        let until_us = from_us + random.between(500_000, (end_us / 2).min(5_000_000));
        if until_us > end_us {
            return;
        }

        let first = random.below(u64::from(plan.nodes)) as u16;
        plan.faults.push(outage(first, from_us, until_us, random));

        // they come back in any order
        for node in (0..plan.nodes).filter(|node| *node != first) {
            if random.chance(FOLLOWS) {
                let down_at_us = until_us - random.below((until_us - from_us) / 4);
                let back_at_us = down_at_us + random.between(1_000, (end_us / 8).min(1_000_000));
                plan.faults
                    .push(outage(node, down_at_us, back_at_us, random));
            }
        }

        from_us = until_us + random.between(2_000_000, 8_000_000);
    }
}

fn outage(node: u16, from_us: u64, until_us: u64, random: &mut Stream) -> Fault {
    let kind = KINDS[random.below(KINDS.len() as u64) as usize];
    let args = Args::new().with("down_us", until_us - from_us);
    Fault::new(from_us, kind, args).on_node(node)
}
