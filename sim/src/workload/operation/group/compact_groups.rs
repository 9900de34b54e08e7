//! An administrator who keeps the segments of `__consumer_offsets` small, so that it is compacted at any moment.
//! `plan/groups.rs` draws it.

use std::time::Duration;

use milena_client::{ConfigChange, Configured};

use super::Operation;
use crate::oracle::Observation;
use crate::workload::{GROUPS_TOPIC, client};

/// The operation's name.
pub(crate) const NAME: &str = "compact-groups";
/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// How long it waits before it tries again, for example until the topic exists.
const AGAIN: Duration = Duration::from_millis(200);

/// The operation.
pub(super) const OPERATION: Operation = Operation {
    name: NAME,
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
                if client.alter(Configured::Topic(GROUPS_TOPIC), &changes).await.is_ok() {
                    return context.observe(&Observation::Did { what: NAME });
                }
                runtime.sleep(AGAIN).await;
            }
        })
    },
};
