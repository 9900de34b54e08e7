//! A client that searches a partition by time: for the timestamps of records that it has just read,
//! for slightly later times, and for the newest record. So it knows the expected results, even if
//! producers' clocks were wrong.

use std::time::Duration;

use milena_client::{FetchOptions, OffsetSpec};
use milena_runtime::Runtime;
use milena_types::{Offset, Timestamp};
use milena_world::{Salt, Stream};

use crate::observation::Observation;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::read::{fetch, latest};
use crate::workload::{RunContext, client};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// The size of a read, which is a few records.
const READ_BYTES: i32 = 2_000;
/// The longest pause between two searches.
const PAUSE_US: u64 = 300_000;
/// How often it reads near the end of the log, in percent.
const AT_END_PERCENT: u64 = 40;
/// The distance from the end.
const NEAR_END: u64 = 20;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "search-by-time",
    what: "searches a partition by timestamps of records that it has read, and for the newest \
           record",
    guarantees: &["D7", "L14"],
    draw: |work| {
        for _ in 0..work.times() {
            let args = SearchByTimeArgs {
                which: work.random.below(1_000),
                rounds: work.random.between(1, 20),
                salt: work.random.below(1_000_000),
            };
            work.add("search-by-time", args.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    struct SearchByTimeArgs {
        which: u64,
        rounds: u64,
        salt: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: SearchByTimeArgs) {
    let plan = context.cluster.plan();
    let Some(tp) = plan.chosen_partition(args.which) else {
        return;
    };

    let name = format!("search-by-time {}", args.salt);
    let mut random = Stream::new(plan.seed, Salt::Workload, &name);
    let node = context.client_of(&runtime);
    let client = client(&context, &runtime, "by-time", REQUEST);
    let options = FetchOptions {
        max_bytes: READ_BYTES,
        max_wait: Duration::ZERO,
        ..FetchOptions::default()
    };

    for _ in 0..args.rounds {
        runtime
            .sleep(Duration::from_micros(random.between(0, PAUSE_US)))
            .await;

        let list_offset = async |spec| latest(&context, &node, &client, tp, spec).await.ok();
        let Some(start) = list_offset(OffsetSpec::Earliest).await else {
            continue;
        };
        let Some(end) = list_offset(OffsetSpec::Latest).await else {
            continue;
        };

        let len = u64::try_from(end.since(start)).unwrap_or(0);
        let back = if random.below(100) < AT_END_PERCENT {
            len.min(NEAR_END)
        } else {
            len
        };

        let from = Offset(end.get() - random.between(0, back) as i64);
        let read = fetch(&context, &node, &client, tp, from, None, &options).await;
        let records = match read {
            Ok(read) if !read.records.is_empty() => read.records,
            _ => continue,
        };

        let record = &records[random.below(records.len() as u64) as usize];
        let later = Timestamp(record.timestamp.get().max(0) + random.below(2) as i64);
        for spec in [OffsetSpec::At(later), OffsetSpec::MaxTimestamp] {
            if list_offset(spec).await.is_some() {
                context.observe(&Observation::Did {
                    what: "search-by-time",
                });
            }
        }
    }
}
