//! An administrator who keeps the segments of `__consumer_offsets` small, so that it is compacted
//! at any moment. `draw/groups.rs` draws it.

use std::time::Duration;

use milena_client::{ConfigChange, Configured};
use milena_runtime::Runtime;

use crate::observation::Observation;
use crate::plan::act::COMPACT_GROUPS;
use crate::plan::topics::GROUPS_TOPIC;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, client};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// How long it waits before it tries again, for example until the topic exists.
const AGAIN: Duration = Duration::from_millis(200);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: COMPACT_GROUPS,
    what: "lets the cleaner compact the state of group coordinators all the time",
    guarantees: &["G6", "G11"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct CompactGroupsArgs {
        segment_bytes: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: CompactGroupsArgs) {
    let client = client(&context, &runtime, "compact-groups", REQUEST);
    let changes = [
        (
            "internal.segment.bytes",
            args.segment_bytes.max(1).to_string(),
        ),
        ("min.cleanable.dirty.ratio", "0".to_owned()),
    ]
    .map(|(key, value)| ConfigChange::Set(key.to_owned(), value));

    while !context.progress.is_over() {
        let altered = client
            .alter(Configured::Topic(GROUPS_TOPIC), &changes)
            .await;
        if altered.is_ok() {
            return context.observe(&Observation::Did {
                what: COMPACT_GROUPS,
            });
        }

        runtime.sleep(AGAIN).await;
    }
}
