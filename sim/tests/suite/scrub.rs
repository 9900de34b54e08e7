//! Corruption in a closed segment that no client reads is found within a time limit: one interval
//! of scrubbing plus the time to read the log. Without scrubbing it is not found.

use milena_sim::plan::Plan;
use milena_sim::run::{How, execute};
use milena_world::Data;

/// When a bit flips, in nanoseconds.
const ROT_NS: u64 = 10_000_000_000;
/// The interval is a second, and the log has a few kilobytes.
const BOUND_NS: u64 = 2_000_000_000;

/// A partition with many closed segments, written before a bit flips in one of its files, and no
/// consumer.
fn plan(which: u64, interval_ms: i64) -> Plan {
    crate::support::plan(&format!(
        "world seed=11 safety_ms=15000\n\
         knobs milena.log.scrub.interval.ms={interval_ms} milena.log.scrub.io.max.bytes.per.second=1000000\n\
         topic partitions=1 internal.segment.bytes=1000\n\
         producer records=60\n\
         fault at_us=10000000 kind=rot which={which}\n"
    ))
}

/// How long after the corruption the scrubber reported it, during the plan.
fn found_after(which: u64, interval_ms: i64) -> Option<u64> {
    let how = How {
        record: true,
        log: Some(tracing::Level::ERROR),
        ..How::default()
    };
    let outcome = execute(plan(which, interval_ms), &how);
    assert_eq!(outcome.result.failure, None);
    assert!(outcome.counts.acknowledged > 40, "the log has records");

    let reported = outcome.result.trace.iter().find(|event| {
        matches!(event.data, Data::Logged(_)) && event.detail.contains("the scrubber found damage")
    });
    reported.map(|event| {
        event
            .at_ns
            .checked_sub(ROT_NS)
            .expect("nothing was corrupted before")
    })
}

#[test]
fn a_corrupted_batch_is_found_within_one_interval() {
    // active segments and the metadata log are among the files, and are not scrubbed
    let found: Vec<u64> = (0..12)
        .filter_map(|which| found_after(which, 1_000))
        .collect();
    assert!(found.len() >= 8, "of twelve files: {found:?}");
    assert!(found.iter().all(|after| *after <= BOUND_NS), "{found:?}");
}

#[test]
fn without_scrubbing_it_is_not_found() {
    assert_eq!(found_after(1, -1), None);
    assert!(found_after(1, 1_000).is_some());
}
