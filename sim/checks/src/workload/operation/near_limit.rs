//! Brings a limit close. Offsets and sequences are near theirs from the start of the run, whatever
//! the time of the operation: `run/first_offset.rs` and `resend` ask the plan.

use milena_runtime::Runtime;

use crate::plan::limits::{Limit, NEAR_LIMIT};
use crate::plan::typed::arguments;
use crate::probes::{FEW_EPOCHS_LEFT, SMALL_METADATA_BATCHES};
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: NEAR_LIMIT,
    what: "starts offsets, sequences or producer epochs near their limits, or splits the \
           controller's decisions into several batches",
    guarantees: &["L1", "I1", "X1", "C8"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct NearLimitArgs {
        of: Limit,
    }
}

async fn run(context: RunContext, _: Runtime, args: NearLimitArgs) {
    let world = &context.cluster.world;
    match args.of {
        Limit::ProducerEpochs => world.start_site(FEW_EPOCHS_LEFT),
        Limit::MetadataBatch => world.start_site(SMALL_METADATA_BATCHES),
        Limit::SignedOffsets | Limit::UnsignedOffsets | Limit::Sequences => {}
    }
    context.cluster.did(NEAR_LIMIT);
}
