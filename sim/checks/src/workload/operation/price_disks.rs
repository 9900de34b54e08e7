//! Gives the disks of all brokers prices for the rest of the run. Their committers then block as real
//! ones do, and a sync takes longer the more files and bytes it has.

use milena_runtime::Runtime;

use crate::plan::disks::DiskKind;
use crate::plan::typed::arguments;
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "price-disks",
    what: "makes the brokers' disks charge for each synced file, each operation and each byte",
    guarantees: &["D1", "L15"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct PriceDisksArgs {
        like: DiskKind,
    }
}

async fn run(context: RunContext, _: Runtime, args: PriceDisksArgs) {
    for broker in context.cluster.members() {
        for disk in broker.disks() {
            disk.set_prices(args.like.prices());
        }
    }
    context.cluster.did(OPERATION.name);
}
