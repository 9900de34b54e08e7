//! A run near all limits gets past them, and every script of `provoke` reaches its end.

use milena_sim::workload::OPERATIONS;

use crate::support::{passes, plan};

const PLAN: &str = "\
world seed=1 safety_ms=3000 last=power
topic
producer records=30
act at_us=0 client=0 kind=near-limit of=offsets-31
act at_us=0 client=0 kind=near-limit of=producer-epochs
act at_us=0 client=0 kind=near-limit of=metadata-batch
act at_us=0 client=0 kind=transactions retention_ms=0 segment_bytes=8000 stuck=0
act at_us=500000 client=0 kind=transaction-requests pause_us=50000 timeout_ms=1500 version=2
";

#[test]
fn limits_are_reached_and_refusals_are_right() {
    let provoke = OPERATIONS.iter().find(|known| known.name == "provoke");
    let (_, scripts) = provoke.unwrap().words[0];
    let mut text = PLAN.to_owned();
    for script in scripts {
        text += &format!("act at_us=1000000 client=0 kind=provoke about={script}\n");
    }

    let outcome = passes(plan(&text), &[]);
    assert_eq!(outcome.counts.did["provoke"], scripts.len() as u64);
    for mark in [
        "a producer got a new id because its epochs were exhausted",
        "a decision was logged in several batches",
        "group: a member of a consumer group was fenced",
    ] {
        assert!(outcome.result.marks.contains_key(mark), "{mark}");
    }
}
