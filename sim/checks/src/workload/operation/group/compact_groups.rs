//! An administrator who keeps the segments of `__consumer_offsets` small, so that it is compacted
//! at any moment. `draw/groups.rs` draws it.

use std::time::Duration;

use milena_client::{ConfigChange, Configured};

use crate::observation::Observation;
use crate::plan::act::COMPACT_GROUPS;
use crate::plan::topics::GROUPS_TOPIC;
use crate::workload::client;
use crate::workload::operation::Operation;

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// How long it waits before it tries again, for example until the topic exists.
const AGAIN: Duration = Duration::from_millis(200);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: COMPACT_GROUPS,
    what: "lets the cleaner compact the state of group coordinators all the time",
    guarantees: &["G6", "G11"],
    numbers: &["segment_bytes"],
    words: &[],
    draw: |_| {},
    act: |context, runtime, args| {
        Box::pin(async move {
            let client = client(&context, &runtime, "compact-groups", REQUEST);
            let segment_bytes: u64 = args.get("segment_bytes").unwrap_or(1);
            let changes = [
                ("internal.segment.bytes", segment_bytes.max(1).to_string()),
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
        })
    },
};
