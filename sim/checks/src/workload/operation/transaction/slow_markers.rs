//! The markers for one broker are held up on the network, while those for the others arrive. So a
//! transaction that has ended shows in some of its partitions long before it does in the rest. No
//! fault of a link does that: it would stop replication too, and with it the other markers.
//! `draw/companions.rs` draws it.

use std::time::Duration;

use milena_runtime::{Runtime, select};
use milena_wire::ApiKey;

use crate::observation::Observation;
use crate::oracle::progress::disruptions::Scope;
use crate::plan::transactions::SLOW_MARKERS;
use crate::plan::typed::arguments;
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// How long the markers that have waited may take afterwards.
const CATCH_UP: Duration = Duration::from_secs(2);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: SLOW_MARKERS,
    what: "holds up the markers that other brokers send to one broker, so that transactions end in \
           their partitions at times far apart",
    guarantees: &["K3", "K5"],
    ..performed_by!(hold_markers)
};

arguments! {
    pub(crate) struct SlowMarkersArgs {
        us: u64,
    }
}

/// It strikes the broker to which the next markers are sent.
async fn hold_markers(context: RunContext, _: Runtime, args: SlowMarkersArgs) {
    let span = Duration::from_micros(args.us);
    let cluster = &context.cluster;
    let world = &cluster.world;
    let end = cluster.plan().safety().min(world.now() + span);

    let mut struck = None;
    loop {
        let call = select! {
            call = cluster.client_traffic.next_call() => call,
            () = world.sleep_until(end) => return,
        };
        if call.api != ApiKey::WriteTxnMarkers || *struck.get_or_insert(call.broker) != call.broker
        {
            continue;
        }

        if world.hold_requests(call.connection, end) {
            let left = end.saturating_sub(world.now());
            context.disrupt(Scope::Coordinators, left + CATCH_UP);
            context.observe(&Observation::Did { what: SLOW_MARKERS });
        }
    }
}
