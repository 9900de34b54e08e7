//! The faults that choose their own moment inside a node, and nodes with several cores.

use milena_sim::cluster::{CallResult, NodeCall};
use milena_sim::run::{How, Outcome, examine};
use milena_wire::ApiKey;

use crate::support::{passes, passes_twice, plan, recorded};

const THREE_NODES: &str = "world seed=1 nodes=3 safety_ms=7000\ntopic partitions=3\n\
                           producer records=100 pause_us=120000\nreader wait_ms=200";
const ONE_NODE: &str =
    "world seed=1 safety_ms=3000\ntopic partitions=2\nproducer records=60 pause_us=90000\nreader";
const BROKEN: &str = "broken-invariant";

fn times(outcome: &Outcome, mark: &str) -> u64 {
    outcome.result.marks.get(mark).copied().unwrap_or(0)
}

#[test]
fn a_broken_log_or_replica_stops_one_partition() {
    for of in ["log", "replica"] {
        for world in [ONE_NODE, THREE_NODES] {
            let at_us = if world == ONE_NODE {
                1_000_000
            } else {
                5_500_000
            };
            let fault = format!("fault at_us={at_us} kind=broken-partition of={of} which=0");
            let outcome = passes(plan(&format!("{world}\n{fault}")), &[BROKEN]);

            // The rule has seen the failure, and the partition that stops.
            assert!(outcome.counts.looks["contained"] >= 2);
        }
    }
}

#[test]
fn a_broken_metadata_log_ends_one_process() {
    let fault = "fault at_us=0 kind=broken-metadata-log which=0";
    for world in [ONE_NODE, THREE_NODES] {
        let (outcome, _) = recorded(plan(&format!("{world}\n{fault}")));
        assert_eq!(outcome.result.failure, None);

        let events = outcome.result.trace.iter().map(ToString::to_string);
        let ends = events.filter(|text| text.contains("failed: ") && text.contains("invariant"));
        assert_ne!(ends.count(), 0);
    }
}

#[test]
fn a_coordinator_serves_again_when_its_invariant_holds_again() {
    let lines = "act at_us=0 client=0 kind=group-member group=0 member=0 topic=0 topics=1 \
                 session_ms=3000 instance=0 commit_ms=100 work_us=0 us=60000000 assignor=range end=close\n\
                 fault at_us=0 kind=broken-state of=coordinator which=0 us=1000000";
    let outcome = passes(plan(&format!("{ONE_NODE}\n{lines}")), &[BROKEN]);

    // It pauses ever longer between its attempts.
    let attempts = times(&outcome, "a coordinator started over after an error");
    assert!((2..10).contains(&attempts), "{attempts}");
}

#[test]
fn a_fault_strikes_during_a_rare_call_between_nodes() {
    // The broker beside the active controller registers without the network.
    let api = ApiKey::BrokerRegistration;
    let mut lines = THREE_NODES.to_owned();
    for node in 0..3 {
        lines += &format!(
            "\nfault at_us=0 node={node} kind=mid-call api={} one_in=1 us=0 side=caller \
             during=request how=reset",
            api.code()
        );
    }

    let examined = examine(plan(&lines), &How::default());
    assert_eq!(examined.outcome.rule(), None);
    assert!(examined.outcome.counts.did.contains_key("mid-call"));

    let call = NodeCall {
        api,
        is_to_controller: true,
    };
    let results = &examined.extent.between_nodes;
    assert!(results.contains_key(&(call, CallResult::Unanswered)));
    assert!(results.contains_key(&(call, CallResult::Success)));
}

#[test]
fn a_run_with_several_cores_repeats() {
    let cores = "act at_us=0 client=0 kind=cores count=3";
    passes_twice(plan(&format!("{THREE_NODES}\n{cores}")), &["cores"]);
}

#[test]
fn a_failure_in_a_roll_or_in_a_new_share_partition_is_contained() {
    for text in [
        include_str!("../../../scenarios/found/log-appends-after-broken-invariant.plan"),
        include_str!("../../../scenarios/found/new-share-partition-ignores-broken-invariant.plan"),
    ] {
        passes(text.parse().unwrap(), &[BROKEN]);
    }
}
