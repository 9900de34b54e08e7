//! Draws the faults of one family, and aims them at a machine.

use milena_world::Stream;

use super::{FAMILIES, FaultSchedule};
use crate::plan::{Fault, Machine, Plan};

/// A few faults of the family `name` within the first `duration_us`.
pub fn draw_family(plan: &Plan, name: &str, duration_us: u64, random: &mut Stream) -> Vec<Fault> {
    let family = FAMILIES.iter().find(|family| family.name == name);
    let family = family.expect("seeds name families that exist");

    let mut faults = Vec::new();
    (family.draw)(&mut FaultSchedule {
        random,
        duration_us,
        clients: plan.clients,
        nodes: plan.node_count(),
        intensity: 2,
        faults: &mut faults,
    });
    faults
}

/// Lets a fault that was drawn for the first node strike `machine`.
pub fn aim(fault: Fault, machine: Machine, random: &mut Stream) -> Fault {
    let mut fault = fault.on_machine(machine);

    // the machine's own clock, and not that of a client
    if fault.kind.starts_with("clock") {
        fault.args = fault.args.with("client", -1);
    }

    // a service would go on through another broker if only one link were cut
    if fault.args.get::<u16>("other").is_ok() && random.below(2) == 0 {
        fault.args = fault.args.with("other", -1);
    }
    fault
}
