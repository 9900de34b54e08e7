//! `sim bench`. Its times are virtual, so tests can assert them.

use serde_json::Value;

use crate::support::sim;

#[test]
fn a_run_repeats_exactly_and_another_seed_differs() {
    let flags = "--nodes 4 --disks 2 --rate 500 --small-writer --read-live -d 200ms --warm-up 0s";
    let first = passed(flags);
    assert_eq!(first["small_writer"]["workload"]["replicas"], 3);
    assert_eq!(first, passed(flags));

    let other = passed(&format!("{flags} --seed 2"));
    assert_ne!(first["load"]["latency_ms"], other["load"]["latency_ms"]);
}

#[test]
fn a_lone_record_waits_for_one_sync_and_one_round_trip() {
    let report = passed("--sync 20ms --round-trip 5ms -p 1 --batch-records 1 --rate 10");
    let median = &report["load"]["latency_ms"]["acknowledgement"]["p50"];
    assert!((25.0..29.0).contains(&median.as_f64().unwrap()), "{median}");
}

#[test]
fn three_replicas_acknowledge_within_three_syncs() {
    // Followers that fetch and sync in turn need more than four.
    let load = "--rate 400 --batch-records 1 --connections 4 -d 1s --warm-up 2s";
    let report = passed(&format!("--nodes 3 --sync 15ms {load}"));
    let p99 = &report["load"]["latency_ms"]["acknowledgement"]["p99"];
    assert!(p99.as_f64().unwrap() < 45.0, "{p99}");
}

#[test]
fn the_disk_limits_the_rate() {
    let report = passed("--disk-rate 5 --connections 2 --warm-up 3s");
    let rate = report["load"]["bytes_per_second"].as_f64().unwrap();
    assert!(rate < 5.1e6, "{rate}");
}

#[test]
fn a_run_fails_if_it_stays_slow_after_a_pause() {
    // With one request in flight, the writer sends fewer than 100 a second.
    let flags = "--sync 10ms -p 1 --batch-records 1 --connections 1 --in-flight 1 --pause 500ms";
    passed(&format!("{flags} --rate 20"));

    let error = bench(&format!("{flags} --rate 75"), 1);
    assert!(error.contains("stayed slow"), "{error}");
}

#[test]
fn a_node_with_200_partitions_is_fast_again_after_a_pause() {
    // The pause leaves a backlog of 5 MB. A sync for each batch would take almost all operations of
    // this disk, so the node catches up only if it stays with the journal.
    let load = "-p 200 --request-batches 10 --rate 50000 --iops 6500";
    let report = passed(&format!("{load} --warm-up 2s -d 1s --pause 100ms"));

    // A node that was slow before the pause would pass too.
    let median = &report["load"]["latency_ms"]["acknowledgement"]["p50"];
    assert!(median.as_f64().unwrap() < 10.0, "{median}");
}

#[test]
fn a_run_that_cannot_work_says_why() {
    for (flags, code, expected) in [
        ("--pause 100ms", 2, "--rate"),
        ("--pause 1s --rate 100", 1, "a quarter of --duration"),
        ("--duration 0s", 1, "must not be zero"),
        ("--disk tape", 2, "nvme, cloud or spinning"),
        ("--set no.such.key=1", 1, "no.such.key"),
        ("--data-mb 5", 1, "raise --data-mb"),
    ] {
        let error = bench(flags, code);
        assert!(error.contains(expected), "{flags}: {error}");
    }
}

fn bench(flags: &str, code: i32) -> String {
    sim(
        &Vec::from_iter(["bench", "--json"].into_iter().chain(flags.split(' '))),
        code,
    )
}

fn passed(flags: &str) -> Value {
    serde_json::from_str(&bench(flags, 0)).unwrap()
}
