//! The seeds whose disks have prices.

use milena_world::{Ratio, Salt, Stream};

use crate::plan::disks::DiskKind;
use crate::plan::{Act, Plan};
use crate::workload::operation::price_disks::{OPERATION, PriceDisksArgs};

/// How many seeds are such.
const PRICED: Ratio = Ratio::new(1, 8);

pub(super) fn add_prices(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Workload, "priced");
    if !random.chance(PRICED) {
        return;
    }

    // The checks of progress allow for a slow disk only during a fault, so no disk spins.
    let like = if random.below(2) == 0 {
        DiskKind::Nvme
    } else {
        DiskKind::Cloud
    };
    plan.acts
        .push(Act::new(0, 0, OPERATION.name, PriceDisksArgs { like }));
}
